//! Values as Java prints and stores them.

use crate::{DataError, Struct, Value, dates::DatePattern};
use base64::{Engine, prelude::BASE64_STANDARD};
use bigdecimal::{BigDecimal, num_bigint::BigInt};
use jiff::tz::TimeZone;
use std::fmt::LowerExp;

pub const DAY_MILLIS: i64 = 86_400_000;

/// `Double.toString` and `Float.toString`: the shortest digits, with an exponent outside of 0.001 to 10,000,000.
#[must_use]
pub fn float(number: impl LowerExp) -> String {
    let text = format!("{number:e}");
    let Some((mantissa, exponent)) = text.split_once('e') else { return text.replace("inf", "Infinity") };
    let exponent: i32 = exponent.parse().unwrap_or(0);
    let sign = if mantissa.starts_with('-') { "-" } else { "" };
    let digits = mantissa.replace(['-', '.'], "");
    let with_point = |whole: usize| {
        let digits = format!("{digits:0<width$}", width = whole + 1);
        format!("{sign}{}.{}", &digits[..whole], &digits[whole..])
    };
    match exponent {
        0..7 => with_point(exponent as usize + 1),
        -3..0 => format!("{sign}0.{}{digits}", "0".repeat((-exponent - 1) as usize)),
        _ => format!("{}E{exponent}", with_point(1)),
    }
}

/// `BigDecimal.toString`.
#[must_use]
pub fn decimal(number: &BigDecimal) -> String {
    let (unscaled, scale) = number.as_bigint_and_scale();
    let digits = unscaled.magnitude().to_string();
    let exponent = digits.len() as i64 - 1 - scale;
    if scale >= 0 && exponent >= -6 {
        return number.to_plain_string();
    }
    let sign = if *unscaled < BigInt::ZERO { "-" } else { "" };
    let point = if digits.len() > 1 { "." } else { "" };
    format!("{sign}{}{point}{}E{exponent:+}", &digits[..1], &digits[1..])
}

/// Reads a decimal. The limits keep the arithmetic on it short.
#[must_use]
pub fn parse_decimal(text: &str) -> Option<BigDecimal> {
    let is_plain = text.len() <= 1000 && text.bytes().all(|byte| b"0123456789+-.eE".contains(&byte));
    let number: BigDecimal = is_plain.then(|| text.parse().ok())??;
    (number.fractional_digit_count().unsigned_abs() <= 20_000).then_some(number)
}

/// The unscaled value in two's complement.
pub fn decimal_bytes(number: &BigDecimal, scale: i32) -> Result<Vec<u8>, DataError> {
    let scaled = number.with_scale(scale.into());
    if scaled != *number {
        return Err(DataError(format!("a decimal has more than the {scale} decimal places of its schema")));
    }
    Ok(scaled.as_bigint_and_scale().0.to_signed_bytes_be())
}

pub fn decimal_from_bytes(bytes: &[u8], scale: i32) -> Result<Value, DataError> {
    if bytes.is_empty() || bytes.len() > 65_536 || scale.unsigned_abs() > 20_000 {
        return Err(DataError("a decimal has no digits, or too many".to_owned()));
    }
    Ok(Value::Decimal(BigDecimal::new(BigInt::from_signed_bytes_be(bytes), scale.into())))
}

/// The milliseconds of a date, a time or a timestamp. Java has one class for the three.
#[must_use]
pub fn millis(value: &Value) -> Option<i64> {
    match value {
        Value::Date(days) => Some(i64::from(*days) * DAY_MILLIS),
        Value::Time(millis) => Some((*millis).into()),
        Value::Timestamp(millis) => Some(*millis),
        _ => None,
    }
}

/// `toString` in UTC. Bytes are in base64, where Java prints their address.
#[must_use]
pub fn text(value: &Value) -> String {
    let list = |items: Vec<String>| items.join(", ");
    match value {
        Value::Null => "null".to_owned(),
        Value::Boolean(flag) => flag.to_string(),
        Value::Int8(number) => number.to_string(),
        Value::Int16(number) => number.to_string(),
        Value::Int32(number) => number.to_string(),
        Value::Int64(number) => number.to_string(),
        Value::Float32(number) => float(number),
        Value::Float64(number) => float(number),
        Value::String(text) => text.clone(),
        Value::Bytes(bytes) => BASE64_STANDARD.encode(bytes),
        Value::Decimal(number) => decimal(number),
        Value::Date(_) | Value::Time(_) | Value::Timestamp(_) => {
            date("EEE MMM dd HH:mm:ss zzz yyyy", millis(value).unwrap_or(0))
        }
        Value::Array(items) => format!("[{}]", list(items.iter().map(text).collect())),
        Value::Map(entries) => {
            format!(
                "{{{}}}",
                list(entries.iter().map(|(key, one)| [text(key), text(one)].join("=")).collect())
            )
        }
        Value::Struct(fields) => structure(fields),
    }
}

fn structure(fields: &Struct) -> String {
    let present = fields.iter().filter(|(_, value)| !value.is_null());
    let parts: Vec<_> = present.map(|(field, value)| format!("{}={}", field.name, text(value))).collect();
    format!("Struct{{{}}}", parts.join(","))
}

pub(crate) fn date(pattern: &str, millis: i64) -> String {
    let pattern = DatePattern::new(pattern).expect("the callers have fixed patterns");
    pattern.format(millis, &TimeZone::UTC).expect("SimpleDateFormat prints each time")
}

/// The bits of `String.hashCode`.
#[must_use]
pub fn hash_code(text: &str) -> u32 {
    text.encode_utf16().fold(0, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()))
}

/// The bucket of a key in a `HashMap` with so many entries. Java lists the entries by their buckets.
#[must_use]
pub fn hash_bucket(key: &str, entries: usize) -> usize {
    let buckets = (entries * 4).div_ceil(3).next_power_of_two().max(16);
    let hash = hash_code(key);

    (hash ^ (hash >> 16)) as usize % buckets
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_look_as_in_java() {
        let floats = [0.0, -1.5, 100.0, 1e7, 0.001, 1.25e-4, f64::NEG_INFINITY].map(float);
        assert_eq!(floats, ["0.0", "-1.5", "100.0", "1.0E7", "0.001", "1.25E-4", "-Infinity"]);
        for text in ["0.00", "-12.50", "1E+3", "-1.2E-7", "0.000001", "0E-8"] {
            assert_eq!(decimal(&parse_decimal(text).unwrap()), text);
        }
    }
}
