//! One value as the number that a column stores. `None` means that it does not fit. Nothing is rounded, except integers
//! in a column of floating-point numbers.

use arrow_schema::{DataType, TimeUnit};
use bigdecimal::{BigDecimal, ToPrimitive};
use klamm_connect_core::Value;

fn integer(value: &Value) -> Option<i64> {
    match *value {
        Value::Int8(number) => Some(number.into()),
        Value::Int16(number) => Some(number.into()),
        Value::Int32(number) => Some(number.into()),
        Value::Int64(number) => Some(number),
        _ => None,
    }
}

fn in_unit(millis: i64, unit: TimeUnit) -> Option<i64> {
    match unit {
        TimeUnit::Second => (millis % 1000 == 0).then_some(millis / 1000),
        TimeUnit::Millisecond => Some(millis),
        TimeUnit::Microsecond => millis.checked_mul(1000),
        TimeUnit::Nanosecond => millis.checked_mul(1_000_000),
    }
}

pub(crate) fn whole(value: &Value, data_type: &DataType) -> Option<i64> {
    match (data_type, value) {
        (DataType::Int32 | DataType::Int64, _) => integer(value),
        (DataType::Date32, Value::Date(days)) => Some((*days).into()),
        (DataType::Time32(unit) | DataType::Time64(unit), Value::Time(millis)) => {
            in_unit((*millis).into(), *unit)
        }
        (DataType::Timestamp(unit, _), Value::Timestamp(millis)) => in_unit(*millis, *unit),
        _ => None,
    }
}

pub(crate) fn single(value: &Value) -> Option<f32> {
    match *value {
        Value::Float32(number) => Some(number),
        _ => integer(value).map(|number| number as f32),
    }
}

pub(crate) fn double(value: &Value) -> Option<f64> {
    match *value {
        Value::Float32(number) => Some(number.into()),
        Value::Float64(number) => Some(number),
        _ => integer(value).map(|number| number as f64),
    }
}

pub(crate) fn unscaled(value: &Value, precision: u8, scale: i8) -> Option<i128> {
    let number = match value {
        Value::Decimal(number) => number,
        _ => &BigDecimal::from(integer(value)?),
    };
    // Rescaling 1E+1000000000 would compute all its digits.
    if number.fractional_digit_count().abs() > 1000 {
        return None;
    }
    let scaled = number.with_scale(scale.into());
    let digits = scaled.as_bigint_and_scale().0.to_i128()?;
    (scaled == *number && digits.unsigned_abs() < 10_u128.checked_pow(precision.into())?).then_some(digits)
}

/// For messages, which must not repeat the value.
pub(crate) fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Boolean(_) => "boolean",
        Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_) => "integer",
        Value::Float32(_) | Value::Float64(_) => "floating-point number",
        Value::String(_) => "string",
        Value::Bytes(_) => "byte string",
        Value::Decimal(_) => "decimal",
        Value::Date(_) => "date",
        Value::Time(_) => "time",
        Value::Timestamp(_) => "timestamp",
        Value::Array(_) => "array",
        Value::Map(_) => "map",
        Value::Struct(_) => "struct",
    }
}
