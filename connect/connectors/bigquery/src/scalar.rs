//! One value in the Protobuf type that the Storage Write API documents for its column. JSON without a schema has times
//! and decimals as strings or numbers, so those are taken too.

use base64::prelude::{BASE64_STANDARD, Engine};
use jiff::civil;
use klamm_connect_converters::json;
use klamm_connect_core::{
    Data, DataError, Value,
    logical::{DAY_NANOS, Exact, Meaning, Unit, iso},
};
use prost::encoding;
use prost_types::field_descriptor_proto::Type;
use std::borrow::Cow;

const DAY_MS: i64 = 86_400_000;
/// From the year 1 to the year 9999.
const DAYS: std::ops::RangeInclusive<i64> = -719_162..=2_932_896;
/// As seconds these are the years 1973 to 2286, and as milliseconds only January to April 1970.
const LIKELY_SECONDS: std::ops::Range<i64> = 100_000_000..10_000_000_000;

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

pub fn misfit(kind: &str) -> DataError {
    DataError(format!("the value does not fit the type {kind}"))
}

/// `meaning` counts only for a column of that meaning. An `INTEGER` or a `STRING` gets the plain value.
pub fn write(
    kind: &str,
    number: u32,
    value: &Value,
    meaning: Option<Meaning>,
    out: &mut Vec<u8>,
) -> Result<(), DataError> {
    let converted = match (kind, meaning) {
        ("DATE" | "TIME" | "DATETIME" | "TIMESTAMP", Some(meaning))
        | ("NUMERIC" | "BIGNUMERIC" | "FLOAT" | "FLOAT64", Some(meaning @ Meaning::VariableDecimal)) => {
            Some(from_exact(kind, meaning.read(value)?)?)
        }
        ("TIMESTAMP", None) => Some(from_exact(kind, Exact::Timestamp(timestamp(value)?))?),
        ("RANGE", _) => return Err(misfit(kind)),
        _ => None,
    };
    write_plain(kind, number, converted.as_ref().unwrap_or(value), out).ok_or_else(|| misfit(kind))
}

fn from_exact(kind: &str, exact: Exact) -> Result<Value, DataError> {
    if let Some(nanos) = exact.epoch_nanos() {
        let micros = Unit::Micros.count(nanos)?;
        let days = micros.div_euclid(DAY_MS * 1000);
        return match kind {
            _ if !DAYS.contains(&days) => Err(DataError("BigQuery has only the years 1 to 9999".to_owned())),
            "TIMESTAMP" => Ok(Value::Int64(micros)),
            "DATETIME" => Ok(Value::String(iso::format_timestamp(nanos, ' '))),
            "DATE" if nanos % DAY_NANOS == 0 => Ok(Value::Int64(days)),
            _ => Err(misfit(kind)),
        };
    }

    match (kind, exact) {
        (
            "TIME",
            Exact::Time(nanos @ 0..DAY_NANOS) | Exact::ZonedTime { nanos: nanos @ 0..DAY_NANOS, offset: 0 },
        ) => {
            Unit::Micros.count(nanos)?;
            Ok(Value::String(iso::format_time(nanos)))
        }
        (_, Exact::Decimal(number)) => Ok(Value::Decimal(number)),
        (_, Exact::Infinity | Exact::MinusInfinity) => {
            Err(DataError("BigQuery has no infinite time".to_owned()))
        }
        _ => Err(misfit(kind)),
    }
}

/// `None` if the value does not fit.
fn write_plain(kind: &str, number: u32, value: &Value, out: &mut Vec<u8>) -> Option<()> {
    match (proto_type(kind), value) {
        (Type::Bool, Value::Boolean(flag)) => encoding::bool::encode(number, flag, out),
        (Type::Int64, Value::String(text)) => encoding::int64::encode(number, &text.parse().ok()?, out),
        (Type::Int64, _) => encoding::int64::encode(number, &integer(value)?, out),
        (Type::Int32, _) => encoding::int32::encode(number, &days(value)?, out),
        (Type::Double, Value::Float64(double)) => encoding::double::encode(number, double, out),
        (Type::Double, _) => encoding::double::encode(number, &text(value)?.parse().ok()?, out),
        (Type::Bytes, Value::Bytes(bytes)) => delimited(number, bytes, out),
        (Type::Bytes, Value::String(text)) => delimited(number, &BASE64_STANDARD.decode(text).ok()?, out),
        (Type::String, _) if kind == "JSON" && !matches!(value, Value::String(_)) => {
            let (mut text, style) =
                (Vec::new(), json::Style { numeric_decimals: true, ..Default::default() });
            let schema = if let Value::Struct(fields) = value { Some(fields.schema.clone()) } else { None };
            json::write(&Data { schema, value: value.clone() }, style, &mut text).ok()?;
            delimited(number, &text, out);
        }
        // A field can have a larger scale than its column, such as the 127 of PostgreSQL's plain `numeric`.
        (Type::String, Value::Decimal(decimal)) if kind.ends_with("NUMERIC") => {
            delimited(number, text(&Value::Decimal(decimal.normalized()))?.as_bytes(), out);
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

/// Returns nanoseconds. A number has milliseconds, as everywhere in Kafka. The Java connector passes it on, and
/// BigQuery then reads seconds.
fn timestamp(value: &Value) -> Result<i128, DataError> {
    if integer(value).is_some_and(|number| LIKELY_SECONDS.contains(&number)) {
        let why = "the number may be seconds or milliseconds. Name its unit with TimestampConverter.";
        return Err(DataError(why.to_owned()));
    }

    let nanos = match value {
        Value::Timestamp(millis) => Some(to_nanos(*millis)),
        Value::String(text) => iso::parse_any_timestamp(text.trim_end_matches(" UTC")),
        _ => integer(value).map(to_nanos),
    };
    nanos.ok_or_else(|| misfit("TIMESTAMP"))
}

fn to_nanos(millis: i64) -> i128 {
    i128::from(millis) * Unit::Millis.nanos()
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
    Some(Cow::Owned(match value {
        Value::String(text) => return Some(text.into()),
        Value::Boolean(flag) => flag.to_string(),
        Value::Float32(number) => number.to_string(),
        Value::Float64(number) => number.to_string(),
        Value::Decimal(number) => {
            (number.fractional_digit_count().abs() <= 1000).then(|| number.to_plain_string())?
        }
        Value::Date(days) => iso::format_date((*days).into()),
        Value::Time(millis) if (0..DAY_MS).contains(&i64::from(*millis)) => {
            iso::format_time(to_nanos((*millis).into()))
        }
        Value::Timestamp(millis) => iso::format_timestamp(to_nanos(*millis), ' '),
        _ => integer(value)?.to_string(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use Value::{Int32, Int64};

    fn string(text: &str) -> Value {
        Value::String(text.to_owned())
    }

    #[test]
    fn a_time_has_the_unit_of_its_column_or_is_refused() {
        let micros = Some(Meaning::LocalTimestamp(Unit::Micros));
        let nanos = Some(Meaning::LocalTimestamp(Unit::Nanos));
        let clock = Some(Meaning::Time(Unit::Micros));

        for (kind, meaning, value, expected) in [
            ("TIMESTAMP", micros, Int64(63_072_000_000_001), Ok(Int64(63_072_000_000_001))),
            ("DATETIME", micros, Int64(-1), Ok(string("1969-12-31 23:59:59.999999"))),
            ("INTEGER", nanos, Int64(1), Ok(Int64(1))),
            ("STRING", clock, Int64(1), Ok(string("1"))),
            ("TIME", clock, Int64(1), Ok(string("00:00:00.000001"))),
            ("TIMESTAMP", Some(Meaning::Date), Int32(1), Ok(Int64(86_400_000_000))),
            ("TIMESTAMP", None, string("9999-12-31T00:00:00Z"), Ok(Int64(253_402_214_400_000_000))),
            ("TIMESTAMP", None, string("19700101T010001+01[Europe/Vienna]"), Ok(Int64(1_000_000))),
            ("DATETIME", None, Value::Timestamp(253_402_214_400_000), Ok(string("9999-12-31 00:00:00.000"))),
            ("STRING", None, Value::Date(2_932_896), Ok(string("9999-12-31"))),
            ("TIMESTAMP", nanos, Int64(1), Err("decimal places")),
            ("TIMESTAMP", nanos, Int64(i64::MAX), Err("infinite")),
            ("TIMESTAMP", None, Int64(1_700_000_000), Err("seconds")),
            ("TIME", clock, Int64(-1), Err("does not fit")),
            ("DATE", micros, Int64(1), Err("does not fit")),
        ] {
            let mut found = Vec::new();
            let outcome = write(kind, 1, &value, meaning, &mut found);

            let mut wanted = Vec::new();
            match expected {
                Ok(plain) => write_plain(kind, 1, &plain, &mut wanted).unwrap(),
                Err(reason) => assert!(outcome.unwrap_err().0.contains(reason), "{kind} {value:?}"),
            }
            assert_eq!(found, wanted, "{kind} {value:?}");
        }
    }
}
