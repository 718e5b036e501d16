//! The text of a header: Kafka guesses its type when it reads it.

use crate::{Data, Kind, Logical, Schema, Value, dates::DatePattern, java};
use bigdecimal::ToPrimitive;

const DATE: &str = "yyyy-MM-dd";
const TIME: &str = "HH:mm:ss.SSS'Z'";
const TIMESTAMP: &str = "yyyy-MM-dd'T'HH:mm:ss.SSS'Z'";

#[must_use]
pub fn print(value: &Value) -> String {
    let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    let inner = |value: &Value| match value {
        Value::String(_) | Value::Bytes(_) => quoted(&java::text(value)),
        _ => print(value),
    };
    let object = |members: Vec<String>| format!("{{{}}}", members.join(","));
    match (value, java::millis(value)) {
        (_, Some(millis @ ..java::DAY_MILLIS)) if millis >= 0 || matches!(value, Value::Time(_)) => {
            java::date(TIME, millis)
        }
        (_, Some(millis)) => {
            java::date(if millis % java::DAY_MILLIS == 0 { DATE } else { TIMESTAMP }, millis)
        }
        (Value::Array(items), _) => format!("[{}]", items.iter().map(inner).collect::<Vec<_>>().join(",")),
        (Value::Map(entries), _) => {
            object(entries.iter().map(|(key, one)| [inner(key), inner(one)].join(":")).collect())
        }
        (Value::Struct(fields), _) => {
            let members = fields.iter().map(|(field, one)| [quoted(&field.name), inner(one)].join(":"));
            object(members.collect())
        }
        _ => java::text(value),
    }
}

/// Reads booleans, numbers, dates and times. All else stays text, also arrays and maps.
#[must_use]
pub fn parse(text: &str) -> Data {
    let word = text.trim();
    let (schema, value) = match word {
        "null" => return Data::default(),
        "true" | "false" => (Schema::of(Kind::Boolean), Value::Boolean(word == "true")),
        _ => temporal(word)
            .or_else(|| number(word))
            .unwrap_or_else(|| (Schema::of(Kind::String), Value::String(text.to_owned()))),
    };
    Data::new(&schema.shared(), value)
}

fn temporal(word: &str) -> Option<(Schema, Value)> {
    let millis = |pattern: &str| {
        let millis = DatePattern::new(pattern).ok()?.parse(word).ok()?;
        (java::date(pattern, millis) == word).then_some(millis)
    };
    let (logical, value) = match word.len() {
        10 => (Logical::Date, Value::Date((millis(DATE)? / java::DAY_MILLIS) as i32)),
        13 => (Logical::Time, Value::Time(millis(TIME)? as i32)),
        24 => (Logical::Timestamp, Value::Timestamp(millis(TIMESTAMP)?)),
        _ => return None,
    };
    Some((Schema::of_logical(logical), value))
}

fn number(word: &str) -> Option<(Schema, Value)> {
    let number = java::parse_decimal(word).filter(|_| !word.starts_with('.'))?;
    let scale = number.fractional_digit_count() as i32;
    let (single, double) = (word.parse::<f32>().ok()?, word.parse::<f64>().ok()?);
    let (kind, value) = match number.to_i64().filter(|_| number.is_integer()) {
        Some(whole @ -0x80..0x80) => (Kind::Int8, Value::Int8(whole as i8)),
        Some(whole @ -0x8000..0x8000) => (Kind::Int16, Value::Int16(whole as i16)),
        Some(whole @ -0x8000_0000..0x8000_0000) => (Kind::Int32, Value::Int32(whole as i32)),
        Some(whole) => (Kind::Int64, Value::Int64(whole)),
        None if scale != 0 && single.is_finite() => (Kind::Float32, Value::Float32(single)),
        None if scale != 0 && double.is_finite() => (Kind::Float64, Value::Float64(double)),
        None => return Some((Schema::of_logical(Logical::Decimal { scale }), Value::Decimal(number))),
    };
    Some((Schema::of(kind), value))
}
