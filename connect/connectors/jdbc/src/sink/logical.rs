//! Logical types of Debezium and Avro. Only a column of their meaning gets a converted value, so a `BIGINT` or a `TEXT` that an
//! earlier connector has created keeps getting the plain one (docs/internals/connect.md).

use crate::{
    database::{Column, Dialect, SqlType},
    time::{self, Times},
};
use klamm_connect_core::{
    DataError, Kind, Schema, Value,
    calendar::Calendar,
    logical::{Exact, Meaning, Unit},
};

/// Returns `None` if the plain type is the best. A number of nanoseconds stays one, because no column holds them.
pub fn column_type(dialect: Dialect, schema: &Schema, is_key: bool) -> Option<String> {
    let is_number = schema.kind == Kind::Int64;
    let (postgres, mysql) = match Meaning::with_hint(schema)? {
        Meaning::Time(Unit::Nanos) | Meaning::LocalTimestamp(Unit::Nanos) | Meaning::Instant(Unit::Nanos)
            if is_number =>
        {
            return None;
        }
        Meaning::Date => ("DATE", Some("DATE")),
        Meaning::Time(_) => ("TIME", Some("TIME(6)")),
        Meaning::ZonedTime => ("TIMETZ", None),
        Meaning::LocalTimestamp(_) => ("TIMESTAMP", Some("DATETIME(6)")),
        Meaning::Instant(_) => ("TIMESTAMPTZ", Some("DATETIME(6)")),
        Meaning::Duration(Unit::Micros) | Meaning::Interval => ("INTERVAL", None),
        Meaning::VariableDecimal => ("NUMERIC", Some("DECIMAL(65, 30)")),
        Meaning::Uuid => ("UUID", Some("CHAR(36)")),
        Meaning::Json if !is_key => ("JSON", None),
        Meaning::Bits { length: Some(length @ ..=64) } => return Some(format!("BIT({length})")),
        _ => return None,
    };
    (if dialect == Dialect::MySql { mysql } else { Some(postgres) }).map(str::to_owned)
}

/// Returns `None` if the column gets the value as it is.
pub fn convert(
    times: &Times,
    schema: &Schema,
    value: &Value,
    column: &Column,
) -> Result<Option<Value>, DataError> {
    match (&schema.kind, value) {
        (Kind::Array(schema), Value::Array(items))
            if column.kind == SqlType::Array && Meaning::with_hint(schema).is_some() =>
        {
            let column = column.item();
            let items = items
                .iter()
                .map(|item| Ok(convert(times, schema, item, &column)?.unwrap_or_else(|| item.clone())));
            Ok(Some(Value::Array(items.collect::<Result<_, DataError>>()?)))
        }
        _ => match Meaning::with_hint(schema).filter(|meaning| fits(*meaning, column)) {
            Some(meaning) => convert_scalar(times, meaning, value, column.kind),
            None => Ok(None),
        },
    }
}

/// Converts a value of a field's former type as the source has converted its rows.
pub fn widen(schema: &Schema, value: &Value, column: &Column) -> Option<Value> {
    match (value, column.kind) {
        (Value::Float32(number), SqlType::Float64) => Some(Value::Float64((*number).into())),
        (Value::Int32(days), SqlType::Text) if Meaning::of_plain(schema) == Some(Meaning::Date) => {
            Some(Value::String(time::format_date((*days).into(), Calendar::Gregorian)))
        }
        (Value::Struct(_), SqlType::Text)
            if let Ok(Exact::Decimal(number)) = Meaning::of_plain(schema)?.read(value) =>
        {
            Some(Value::Decimal(number))
        }
        (Value::Int64(_), SqlType::Text)
            if let Some(meaning @ Meaning::LocalTimestamp(_)) = Meaning::of_plain(schema) =>
        {
            let text =
                time::format_timestamp(Unit::Micros.count(meaning.read(value).ok()?.epoch_nanos()?).ok()?);
            Some(Value::String(text.trim_end_matches('0').trim_end_matches('.').to_owned()))
        }
        _ => None,
    }
}

fn fits(meaning: Meaning, column: &Column) -> bool {
    let kind = column.kind;
    match meaning {
        Meaning::Date | Meaning::LocalTimestamp(_) | Meaning::Instant(_) => {
            matches!(kind, SqlType::Date | SqlType::Local | SqlType::Instant)
        }
        Meaning::Time(_) | Meaning::Duration(_) => {
            matches!(kind, SqlType::Time | SqlType::Duration) || column.cast == "interval"
        }
        Meaning::ZonedTime => kind == SqlType::Duration,
        Meaning::VariableDecimal => {
            kind.is_integer()
                || matches!(
                    kind,
                    SqlType::Decimal { .. } | SqlType::Number | SqlType::Float32 | SqlType::Float64
                )
        }
        Meaning::Bits { .. } => {
            matches!(kind, SqlType::Bits(_) | SqlType::BitString(_)) || column.cast == "bit varying"
        }
        _ => false,
    }
}

pub fn convert_scalar(
    times: &Times,
    meaning: Meaning,
    value: &Value,
    target: SqlType,
) -> Result<Option<Value>, DataError> {
    let is_mysql = times.dialect == Dialect::MySql;

    let text = match meaning.read(value)? {
        Exact::Infinity | Exact::MinusInfinity if is_mysql => {
            return Err(DataError("MySQL has no infinite time".to_owned()));
        }
        Exact::Infinity => "infinity".to_owned(),
        Exact::MinusInfinity => "-infinity".to_owned(),
        Exact::Date(days) => time::format_date(days.into(), Calendar::Gregorian),
        // PostgreSQL reads ISO 8601 itself, unless the year has a sign or is 1 BC.
        Exact::Timestamp(_) if !is_mysql && has_usual_year(value) => return Ok(None),
        Exact::Timestamp(nanos) if matches!(meaning, Meaning::Instant(_)) => {
            time::format_timestamp(times.to_shown(target, Unit::Micros.count(nanos)?))
        }
        Exact::Timestamp(nanos) => time::format_timestamp(Unit::Micros.count(nanos)?),
        Exact::Time(nanos) | Exact::Duration(nanos) | Exact::ZonedTime { nanos, offset: 0 } => {
            time::format_time(Unit::Micros.count(nanos)?)
        }
        Exact::Decimal(number) => {
            let scale = if let SqlType::Decimal { scale, .. } = target {
                Some(scale)
            } else {
                target.is_integer().then_some(0)
            };
            if scale.is_some_and(|scale| number.with_scale(scale.into()) != number) {
                return Err(DataError("the number has more decimal places than its column".to_owned()));
            }
            return Ok(Some(Value::Decimal(number)));
        }
        Exact::Bits(bits) if is_mysql => return Ok(Some(Value::Bytes(bits.to_bytes_be().into()))),
        Exact::Bits(bits) => {
            let digits = bits.to_str_radix(2);
            let width = if let SqlType::BitString(width @ 1..) = target { width as usize } else { 0 };
            "0".repeat(width.saturating_sub(digits.len())) + &digits
        }
        _ => return Ok(None),
    };
    Ok(Some(Value::String(text)))
}

fn has_usual_year(value: &Value) -> bool {
    matches!(value, Value::String(text) if !text.starts_with(['+', '-']) && !text.starts_with("0000"))
}
