//! Dates and times in ISO 8601, for the logical types of Avro, which store numbers.

use jiff::{
    SignedDuration, Timestamp,
    civil::{Date, DateTime, Time, date},
    fmt::temporal::Pieces,
};
use klamm_registry_formats::{
    avro::{Kind, Logical, Model, Primitive, Type, TypeId, Unit},
    json::{Json, Order, quote},
};

const EPOCH: Date = date(1970, 1, 1);

pub fn is_time(logical: Logical) -> bool {
    matches!(logical, Logical::Date | Logical::Time(_) | Logical::Timestamp(_) | Logical::LocalTimestamp(_))
}

pub fn nanos_in(unit: Unit) -> i128 {
    match unit {
        Unit::Millis => 1_000_000,
        Unit::Micros => 1000,
        Unit::Nanos => 1,
    }
}

/// Returns the number that Avro stores, or `None` if that would lose a part of the text. A timestamp without an offset
/// is in UTC.
pub fn to_number(logical: Logical, text: &str) -> Option<i64> {
    let since_epoch = |time: DateTime| time.duration_since(EPOCH.at(0, 0, 0, 0));
    let pieces = Pieces::parse(text).ok();
    let has_zone = pieces.is_some_and(|one| one.offset().is_some() || one.time_zone_annotation().is_some());

    let (duration, unit_nanos) = match logical {
        Logical::Timestamp(unit) if has_zone => {
            (text.parse::<Timestamp>().ok()?.as_duration(), nanos_in(unit))
        }
        _ if has_zone => return None,
        Logical::Timestamp(unit) | Logical::LocalTimestamp(unit) => {
            (since_epoch(text.parse().ok()?), nanos_in(unit))
        }
        Logical::Date => (since_epoch(text.parse().ok()?), SignedDuration::from_hours(24).as_nanos()),
        Logical::Time(unit) if text.bytes().all(|byte| byte.is_ascii_digit() || b":.".contains(&byte)) => (
            text.parse::<Time>().ok().filter(|_| text.contains(':'))?.duration_since(Time::MIN),
            nanos_in(unit),
        ),
        _ => return None,
    };

    let nanos = duration.as_nanos();
    (nanos % unit_nanos == 0).then(|| (nanos / unit_nanos).try_into().ok()).flatten()
}

/// Returns the types that a value of this type can have, without null.
pub fn branches(model: &Model, id: TypeId) -> Vec<&Type> {
    match &model.get(id).kind {
        Kind::Union(all) => all.iter().map(|id| model.get(*id)).filter(|one| !one.is_null()).collect(),
        _ => vec![model.get(id)],
    }
}

/// Prints the JSON with a number in place of each text that can only be a date or a time.
pub fn rewrite(model: &Model, types: &[&Type], json: &Json) -> String {
    let inner = |id: TypeId, json: &Json| rewrite(model, &branches(model, id), json);
    match json {
        Json::String(text)
            if !types.iter().any(|one| matches!(one.kind, Kind::Primitive(Primitive::String))) =>
        {
            let number = types.iter().find_map(|one| to_number(one.logical()?, text));
            number.map_or_else(|| quote(text), |number| number.to_string())
        }
        Json::Array(items)
            if let Some(Kind::Array(of)) = kinds(types).find(|kind| matches!(kind, Kind::Array(_))) =>
        {
            format!("[{}]", Vec::from_iter(items.iter().map(|item| inner(*of, item))).join(","))
        }
        Json::Object(_) => {
            let member = |(name, value): &(String, Json)| {
                format!("{}:{}", quote(name), rewrite(model, &types_of_member(model, types, name), value))
            };
            format!("{{{}}}", Vec::from_iter(json.members().iter().map(member)).join(","))
        }
        _ => json.print(Order::AsWritten),
    }
}

fn kinds<'a>(types: &[&'a Type]) -> impl Iterator<Item = &'a Kind> {
    types.iter().map(|one| &one.kind)
}

/// A member is a field, an entry of a map, or the name of a union's branch around its value.
fn types_of_member<'a>(model: &'a Model, types: &[&'a Type], name: &str) -> Vec<&'a Type> {
    let of_kind = |kind: &Kind| match kind {
        Kind::Record { fields, .. } => fields.iter().find(|field| field.name == name).map(|field| field.of),
        Kind::Map(of) => Some(*of),
        _ => None,
    };

    let members: Vec<_> = kinds(types).filter_map(of_kind).flat_map(|id| branches(model, id)).collect();
    if members.is_empty() {
        types.iter().copied().filter(|one| one.label() == name).collect()
    } else {
        members
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_becomes_its_number_unless_that_loses_something() {
        let millis = Unit::Millis;
        for (logical, text, expected) in [
            (Logical::Timestamp(millis), "1970-01-01T01:00:01.5+01:00", Some(1500)),
            (Logical::Timestamp(Unit::Micros), "1970-01-01 00:00:01", Some(1_000_000)),
            (Logical::Timestamp(millis), "1970-01-01T00:00:00.0001Z", None),
            (Logical::Timestamp(millis), "1970-01-01T00:00:00[Europe/Paris]", None),
            (Logical::LocalTimestamp(millis), "1970-01-01T00:00:01", Some(1000)),
            (Logical::LocalTimestamp(millis), "1970-01-01T00:00:01+01:00", None),
            (Logical::Date, "1969-12-31", Some(-1)),
            (Logical::Date, "1970-01-02T10:00", None),
            (Logical::Date, "01/02/1970", None),
            (Logical::Time(millis), "00:01:00.25", Some(60_250)),
            (Logical::Time(millis), "00:01+01:00", None),
            (Logical::Time(millis), "12", None),
        ] {
            assert_eq!(to_number(logical, text), expected, "{text}");
        }
    }
}
