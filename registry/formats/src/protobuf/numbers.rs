//! Refuses the numbers in the JSON of a record that the library would round, or refuse without naming their field.

use prost_reflect::{Kind, MessageDescriptor};

use super::type_name;
use crate::BadRecord;
use crate::json::{Json, Number, exact_float};
use crate::schema::Order;

pub fn check_message(message: &MessageDescriptor, json: &Json) -> Result<(), BadRecord> {
    match (message.parent_file().name(), message.get_field(1)) {
        ("google/protobuf/struct.proto", _) => return check(&Kind::Double, json, false),
        ("google/protobuf/wrappers.proto", Some(value)) => return check(&value.kind(), json, true),
        ("google/protobuf/any.proto", _) => return check_any(message, json).unwrap_or(Ok(())),
        _ => {}
    }

    for (name, value) in members(json) {
        let Some(field) = message.get_field_by_json_name(name).or_else(|| message.get_field_by_name(name))
        else {
            continue;
        };
        let checked = match field.kind() {
            Kind::Message(entry) if field.is_map() => members(value)
                .try_for_each(|(_, value)| check(&entry.map_entry_value_field().kind(), value, true)),
            kind => check(&kind, value, true),
        };
        checked.map_err(|bad| bad.within(name))?;
    }
    Ok(())
}

fn check_any(any: &MessageDescriptor, json: &Json) -> Option<Result<(), BadRecord>> {
    let object = json.as_object()?;
    let content =
        any.parent_pool().get_message_by_name(object.get("@type")?.as_str()?.rsplit('/').next()?)?;
    let is_wrapped = content.package_name() == "google.protobuf";
    Some(check_message(&content, if is_wrapped { object.get("value")? } else { json }))
}

/// `reads_quoted` is false within a `Struct`, where a text stays a text.
fn check(kind: &Kind, json: &Json, reads_quoted: bool) -> Result<(), BadRecord> {
    let is_exact = match (kind, json) {
        (_, Json::Array(items)) => return items.iter().try_for_each(|item| check(kind, item, reads_quoted)),
        (Kind::Message(message), _) => return check_message(message, json),
        (_, Json::Object(_)) => {
            return members(json).try_for_each(|(_, value)| check(kind, value, reads_quoted));
        }
        (_, Json::String(_)) if !reads_quoted => true,
        (Kind::Float, _) => json.as_digits().is_none_or(|digits| exact_float::<f32>(digits).is_some()),
        (Kind::Double, _) => json.as_digits().is_none_or(|digits| exact_float::<f64>(digits).is_some()),
        (Kind::Enum(symbols), Json::String(text)) if symbols.get_value_by_name(text).is_none() => {
            return Err(BadRecord::new(format!("found a string that is no value of {}", type_name(kind))));
        }
        _ if is_out_of_range(kind, json) == Some(true) => false,
        // Any other spelling of an integer passes through a double.
        (_, Json::Number(digits)) if digits.parse::<i64>().is_err() && digits.parse::<u64>().is_err() => {
            Number::new(digits)
                .scaled(0)
                .is_some_and(|value| value.unsigned_abs() < 1 << 63 && value as f64 as i128 == value)
        }
        _ => true,
    };
    if is_exact {
        return Ok(());
    }
    Err(BadRecord::new(format!(
        "found a number that is no value of {}; numbers are never rounded",
        type_name(kind)
    )))
}

fn is_out_of_range(kind: &Kind, json: &Json) -> Option<bool> {
    let range = match kind {
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => -(1 << 31)..1 << 31,
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => -(1 << 63)..1 << 63,
        Kind::Uint32 | Kind::Fixed32 => 0..1 << 32,
        Kind::Uint64 | Kind::Fixed64 => 0..1i128 << 64,
        _ => return None,
    };
    Some(!range.contains(&Number::new(json.as_digits()?).scaled(0)?))
}

fn members(json: &Json) -> impl Iterator<Item = (&str, &Json)> {
    json.as_object().into_iter().flat_map(|object| object.iter(Order::AsWritten))
}
