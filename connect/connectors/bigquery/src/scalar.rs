//! One value in the Protobuf type that the Storage Write API documents for its column. JSON without a schema has times
//! and decimals as strings or numbers, so those are taken too.

use base64::prelude::{BASE64_STANDARD, Engine};
use jiff::{Timestamp, civil, tz::TimeZone};
use klamm_connect_converters::json;
use klamm_connect_core::{Data, Value};
use prost::encoding;
use prost_types::field_descriptor_proto::Type;
use std::borrow::Cow;

const DAY_MS: i64 = 86_400_000;
/// From the year 1 to the year 9999.
const DAYS: std::ops::RangeInclusive<i64> = -719_162..=2_932_896;

pub fn proto_type(kind: &str) -> Type {
    match kind {
        "BOOLEAN" | "BOOL" => Type::Bool,
        "INTEGER" | "INT64" | "TIMESTAMP" => Type::Int64,
        "DATE" => Type::Int32,
        "FLOAT" | "FLOAT64" => Type::Double,
        "BYTES" => Type::Bytes,
        "RECORD" | "STRUCT" => Type::Message,
        _ => Type::String,
    }
}

/// `None` if the value does not fit.
pub fn write(kind: &str, number: u32, value: &Value, out: &mut Vec<u8>) -> Option<()> {
    match (proto_type(kind), value) {
        (Type::Bool, Value::Boolean(flag)) => encoding::bool::encode(number, flag, out),
        (Type::Int64, _) if kind == "TIMESTAMP" => encoding::int64::encode(number, &micros(value)?, out),
        (Type::Int64, Value::String(text)) => encoding::int64::encode(number, &text.parse().ok()?, out),
        (Type::Int64, _) => encoding::int64::encode(number, &integer(value)?, out),
        (Type::Int32, _) => encoding::int32::encode(number, &days(value)?, out),
        (Type::Double, Value::Float64(double)) => encoding::double::encode(number, double, out),
        (Type::Double, _) => encoding::double::encode(number, &text(value)?.parse().ok()?, out),
        (Type::Bytes, Value::Bytes(bytes)) => delimited(number, bytes, out),
        (Type::Bytes, Value::String(text)) => delimited(number, &BASE64_STANDARD.decode(text).ok()?, out),
        (Type::String, _) if kind == "JSON" && !matches!(value, Value::String(_)) => {
            let (mut text, style) = (Vec::new(), json::Style { numeric_decimals: true, defaults: false });
            let schema = if let Value::Struct(fields) = value { Some(fields.schema.clone()) } else { None };
            json::write(&Data { schema, value: value.clone() }, style, &mut text).ok()?;
            delimited(number, &text, out);
        }
        (Type::String, _) => delimited(number, text(value)?.as_bytes(), out),
        _ => return None,
    }
    Some(())
}

pub fn delimited(number: u32, bytes: &[u8], out: &mut Vec<u8>) {
    encoding::encode_key(number, encoding::WireType::LengthDelimited, out);
    encoding::encode_varint(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}

fn integer(value: &Value) -> Option<i64> {
    match *value {
        Value::Int8(number) => Some(number.into()),
        Value::Int16(number) => Some(number.into()),
        Value::Int32(number) => Some(number.into()),
        Value::Int64(number) => Some(number),
        _ => None,
    }
}

fn instant(text: &str) -> Option<Timestamp> {
    let text = text.trim_end_matches(" UTC");
    text.parse().ok().or_else(|| TimeZone::UTC.to_timestamp(text.parse::<civil::DateTime>().ok()?).ok())
}

/// A number has milliseconds, as everywhere in Kafka.
fn micros(value: &Value) -> Option<i64> {
    let micros = match value {
        Value::Timestamp(millis) => millis.checked_mul(1000)?,
        Value::String(text) => instant(text)?.as_microsecond(),
        _ => integer(value)?.checked_mul(1000)?,
    };
    DAYS.contains(&micros.div_euclid(DAY_MS * 1000)).then_some(micros)
}

fn days(value: &Value) -> Option<i32> {
    let days = match value {
        Value::Date(days) => (*days).into(),
        Value::String(text) => {
            text.parse::<civil::Date>().ok()?.duration_since(civil::date(1970, 1, 1)).as_hours() / 24
        }
        _ => integer(value)?,
    };
    DAYS.contains(&days).then_some(days as i32)
}

fn text(value: &Value) -> Option<Cow<'_, str>> {
    let format =
        |millis: i64, pattern| Some(Timestamp::from_millisecond(millis).ok()?.strftime(pattern).to_string());
    Some(Cow::Owned(match value {
        Value::String(text) => return Some(text.into()),
        Value::Boolean(flag) => flag.to_string(),
        Value::Float32(number) => number.to_string(),
        Value::Float64(number) => number.to_string(),
        Value::Decimal(number) => {
            (number.fractional_digit_count().abs() <= 1000).then(|| number.to_plain_string())?
        }
        Value::Date(days) => format(i64::from(*days) * DAY_MS, "%Y-%m-%d")?,
        Value::Time(millis) if (0..DAY_MS).contains(&i64::from(*millis)) => {
            format((*millis).into(), "%H:%M:%S%.3f")?
        }
        Value::Timestamp(millis) => format(*millis, "%Y-%m-%d %H:%M:%S%.3f")?,
        _ => integer(value)?.to_string(),
    }))
}
