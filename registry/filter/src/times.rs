//! Dates and times in Avro records. Their JSON keeps the stored numbers, which exports and edits need; the schema tells
//! what those mean.

use crate::json::{self, Kind as TokenKind};
use jiff::{
    SignedDuration,
    civil::{self, DateTime},
};
use klamm_registry_formats::{
    Reader, Schema,
    avro::{Kind, Logical, Model, Type, TypeId, Unit},
};
use std::ops::Range;

pub(crate) const EPOCH: DateTime = civil::datetime(1970, 1, 1, 0, 0, 0, 0);
pub(crate) const SECOND_NANOS: i128 = 1_000_000_000;
const DAY_NANOS: i128 = 86_400 * SECOND_NANOS;

/// A time in the JSON of a record.
pub struct Annotation {
    /// The bytes of its token.
    pub range: Range<usize>,
    /// In ISO 8601.
    pub text: String,
}

/// The Avro type of a value in the JSON of a record.
#[derive(Clone, Copy)]
pub(crate) struct ValueType<'a> {
    model: &'a Model,
    avro: &'a Type,
}

impl<'a> ValueType<'a> {
    pub fn root(schema: &'a Schema) -> Option<Self> {
        let Reader::Avro(model) = schema.reader() else { return None };
        Some(Self::new(model, model.root))
    }

    /// The JSON has no object around a union of one type and null.
    fn new(model: &'a Model, id: TypeId) -> Self {
        let mut avro = model.get(id);
        if let Kind::Union(branches) = &avro.kind {
            let mut others = branches.iter().map(|id| model.get(*id)).filter(|branch| !branch.is_null());
            if let (Some(only), None) = (others.next(), others.next()) {
                avro = only;
            }
        }
        Self { model, avro }
    }

    /// The name does not matter in an array or a map.
    pub fn child(self, name: &str) -> Option<Self> {
        let id = match &self.avro.kind {
            Kind::Record { fields, .. } => fields.iter().find(|field| field.name == name)?.of,
            Kind::Union(branches) => *branches.iter().find(|id| self.model.get(**id).label() == name)?,
            Kind::Array(inner) | Kind::Map(inner) => *inner,
            _ => return None,
        };
        Some(Self::new(self.model, id))
    }

    /// Like [`Self::child`], without a search through the fields of a wide record.
    fn child_at(self, position: usize, name: &str) -> Option<Self> {
        match &self.avro.kind {
            Kind::Record { fields, .. } => Some(Self::new(self.model, fields.get(position)?.of)),
            _ => self.child(name),
        }
    }

    /// Debezium names its types in `connect.name` instead of `logicalType`.
    pub fn logical(self) -> Option<Logical> {
        self.avro.logical().or_else(|| {
            Some(match self.avro.text("connect.name")?.strip_prefix("io.debezium.time.")? {
                "Date" => Logical::Date,
                "Time" => Logical::Time(Unit::Millis),
                "MicroTime" => Logical::Time(Unit::Micros),
                "NanoTime" => Logical::Time(Unit::Nanos),
                "Timestamp" => Logical::LocalTimestamp(Unit::Millis),
                "MicroTimestamp" => Logical::LocalTimestamp(Unit::Micros),
                "NanoTimestamp" => Logical::LocalTimestamp(Unit::Nanos),
                _ => return None,
            })
        })
    }
}

/// Returns the times that begin in the first `limit` bytes of JSON that `schema` has printed.
pub fn annotate(json: &str, schema: &Schema, limit: usize) -> Vec<Annotation> {
    let mut found = Vec::new();
    let Some(root) = ValueType::root(schema) else { return found };

    // Each open object or array, with the position of its current child.
    let mut parents: Vec<(Option<ValueType<'_>>, usize)> = Vec::new();
    let mut name = "";
    let mut end = 0;
    for token in json::tokens(json) {
        let start = end;
        end += token.text.len();
        if start >= limit {
            break;
        }

        let current = || match parents.last() {
            Some(&(parent, position)) => parent?.child_at(position, name),
            None => Some(root),
        };
        match token.kind {
            TokenKind::String if json[end..].starts_with(':') => name = token.text.trim_matches('"'),
            TokenKind::String | TokenKind::Number => {
                let text = current().and_then(|one| to_text(one.logical()?, token.text));
                found.extend(text.map(|text| Annotation { range: start..end, text }));
            }
            TokenKind::Open => parents.push((current(), 0)),
            TokenKind::Close => _ = parents.pop(),
            TokenKind::Comma => {
                if let Some((_, position)) = parents.last_mut() {
                    *position += 1;
                }
            }
            _ => {}
        }
    }
    found
}

/// Returns the JSON with strings in place of the annotated values.
pub fn substitute(json: &str, annotations: &[Annotation]) -> String {
    let mut out = String::new();
    let mut copied = 0;
    for Annotation { range, text } in annotations {
        out.extend([&json[copied..range.start], "\"", text, "\""]);
        copied = range.end;
    }
    out + &json[copied..]
}

/// Counts from 1970, or from midnight for a time of day.
pub(crate) fn to_nanos(logical: Logical, digits: &str) -> Option<i128> {
    let factor = match logical {
        Logical::Date => DAY_NANOS,
        Logical::Time(unit) | Logical::Timestamp(unit) | Logical::LocalTimestamp(unit) => match unit {
            Unit::Millis => 1_000_000,
            Unit::Micros => 1000,
            Unit::Nanos => 1,
        },
        Logical::Decimal(_) | Logical::Uuid | Logical::Duration => return None,
    };
    Some(i128::from(digits.parse::<i64>().ok()?) * factor)
}

/// Returns `None` outside the years -9999 to 9999, and for a time of day outside the day.
pub(crate) fn to_text(logical: Logical, token: &str) -> Option<String> {
    if logical == Logical::Duration {
        return duration_text(token);
    }

    // jiff's `Timestamp` ends before 9999-12-31, which databases use for "never". Its civil times include that day.
    let nanos = to_nanos(logical, token)?;
    let seconds = i64::try_from(nanos / SECOND_NANOS).ok()?;
    let time = EPOCH.checked_add(SignedDuration::new(seconds, (nanos % SECOND_NANOS) as i32)).ok()?;

    match logical {
        Logical::Date => Some(time.date().to_string()),
        Logical::Time(_) => (time.date() == EPOCH.date()).then(|| time.time().to_string()),
        Logical::Timestamp(_) => Some(format!("{time}Z")),
        _ => Some(time.to_string()),
    }
}

/// The string has one character for each byte of three little-endian numbers.
fn duration_text(token: &str) -> Option<String> {
    let bytes: Vec<u8> = json::unquote(token)?.chars().map(|letter| letter as u8).collect();
    let numbers: [[u8; 4]; 3] = bytes.as_chunks::<4>().0.try_into().ok()?;
    let [months, days, millis] = numbers.map(u32::from_le_bytes);

    Some(format!("P{months}M{days}DT{}.{:03}S", millis / 1000, millis % 1000))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use klamm_registry_formats::Format;

    /// Returns a schema with times in each kind of container, and the JSON that it prints for a record.
    pub fn nested() -> (Schema, String) {
        let schema = r#"{"type":"record","name":"A","fields":[
            {"name":"id","type":"long"},
            {"name":"at","type":["null",{"type":"long","logicalType":"timestamp-micros"}]},
            {"name":"days","type":{"type":"array","items":{"type":"int","logicalType":"date"}}},
            {"name":"opens","type":{"type":"map","values":{"type":"int","logicalType":"time-millis"}}},
            {"name":"local","type":["int",{"type":"long","connect.name":"io.debezium.time.Timestamp"}]},
            {"name":"next","type":["A","null"]}]}"#;
        let json = r#"{"id":5,"at":253402300799999999,"days":[-1,0],"opens":{"a":52200000},"local":{"long":-1},
            "next":{"id":6,"at":null,"days":[1],"opens":{},"local":{"int":7},"next":null}}"#;

        let schema = Schema::parse(Format::Avro, schema, &[]).unwrap();
        let json = schema.to_json(&schema.from_json(json, None).unwrap()).unwrap();
        (schema, json)
    }

    #[test]
    fn times_are_found_in_each_container() {
        let (schema, json) = nested();
        let expected = concat!(
            r#"{"id":5,"at":"9999-12-31T23:59:59.999999Z","days":["1969-12-31","1970-01-01"],"#,
            r#""opens":{"a":"14:30:00"},"local":{"long":"1969-12-31T23:59:59.999"},"#,
            r#""next":{"id":6,"at":null,"days":["1970-01-02"],"opens":{},"local":{"int":7},"next":null}}"#
        );

        assert_eq!(substitute(&json, &annotate(&json, &schema, usize::MAX)), expected);
    }

    #[test]
    fn extremes_are_exact_or_stay_numbers() {
        let duration = r#""\u0001\u0000\u0000\u0000\n\u0000\u0000\u0000é\u0003\u0000\u0000""#;

        for (logical, token, expected) in [
            (Logical::Timestamp(Unit::Nanos), "-9223372036854775808", Some("1677-09-21T00:12:43.145224192Z")),
            (Logical::Timestamp(Unit::Millis), "9223372036854775807", None),
            (Logical::LocalTimestamp(Unit::Micros), "-62135596800000000", Some("0001-01-01T00:00:00")),
            (Logical::Date, "2932896", Some("9999-12-31")),
            (Logical::Date, "-2147483648", None),
            (Logical::Time(Unit::Micros), "86399999999", Some("23:59:59.999999")),
            (Logical::Time(Unit::Millis), "86400000", None),
            (Logical::Duration, duration, Some("P1M10DT1.001S")),
        ] {
            assert_eq!(to_text(logical, token).as_deref(), expected, "{token}");
        }
    }
}
