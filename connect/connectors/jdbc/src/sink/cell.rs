//! From a value to the parameter for its column. PostgreSQL gets only text, which it parses by the column's type.

use super::keys;
use crate::{
    database::{Address, Dialect, Parameter, SqlType},
    rest::{ANY_SCALE, Rest},
    time::{self, DAY, Times},
};
use base64::{Engine, prelude::BASE64_STANDARD};
use bigdecimal::{BigDecimal, RoundingMode};
use klamm_connect_core::{Settings, Value};
use serde_json::Value as Json;

pub struct Encoder {
    pub dialect: Dialect,
    pub times: Times,
    /// A date is the day that the zone has at midnight in UTC.
    pub has_zoned_dates: bool,
}

impl Encoder {
    pub fn new(settings: &Settings, address: &Address) -> Self {
        let has_zoned_dates = settings.choice(&keys::DATE_ZONE) == "DB_TIMEZONE";
        Self { dialect: address.dialect, times: Times::of(settings, address), has_zoned_dates }
    }

    pub fn parameter(&self, value: &Value, rest: Option<Rest>, target: SqlType) -> Result<Parameter, String> {
        // MySQL compares a number with a text as two floats, so a key must have the kind of its column.
        let is_typed = self.dialect == Dialect::MySql && !matches!(target, SqlType::Text | SqlType::Bytes);
        Ok(match value {
            Value::Null => Parameter::Null,
            Value::Bytes(bytes) if self.dialect == Dialect::MySql => Parameter::Bytes(bytes.to_vec()),
            Value::Boolean(flag) if self.dialect == Dialect::MySql && !is_typed => {
                Parameter::Text(u8::from(*flag).to_string())
            }
            _ if !is_typed => Parameter::Text(self.text(value, rest, target)?),
            Value::Boolean(flag) => Parameter::Signed((*flag).into()),
            Value::Int8(number) => Parameter::Signed((*number).into()),
            Value::Int16(number) => Parameter::Signed((*number).into()),
            Value::Int32(number) => Parameter::Signed((*number).into()),
            Value::Int64(bits) if rest == Some(Rest::Unsigned) => Parameter::Unsigned(bits.cast_unsigned()),
            Value::Int64(number) => Parameter::Signed(*number),
            // The drivers send the shortest digits.
            Value::Float32(number) if target != SqlType::Float32 => {
                finite(number.to_string().parse().unwrap_or(f64::NAN))?
            }
            Value::Float64(number) if target.is_integer() => finite(number.round())?,
            Value::Float32(number) => finite((*number).into())?,
            Value::Float64(number) => finite(*number)?,
            // MySQL's decimals have no room for that many zeros.
            Value::Decimal(number) if number.fractional_digit_count() == i64::from(ANY_SCALE) => {
                Parameter::Decimal(number.with_scale(number.normalized().fractional_digit_count().max(0)))
            }
            Value::Decimal(number) => Parameter::Decimal(number.clone()),
            Value::Date(days) if target == SqlType::Year => {
                Parameter::Signed(self.times.calendar.year_month_day((*days).into()).0)
            }
            Value::String(text) if target.is_integer() => match (text.parse(), text.parse()) {
                (Ok(number), _) => Parameter::Signed(number),
                (_, Ok(number)) => Parameter::Decimal(number),
                _ => return Err("the text is not a number".to_owned()),
            },
            _ => Parameter::Text(self.text(value, rest, target)?),
        })
    }

    fn text(&self, value: &Value, rest: Option<Rest>, target: SqlType) -> Result<String, String> {
        let calendar = self.times.calendar;
        let is_whole = matches!(target, SqlType::Integer(_));
        let micros = |millis: i64| {
            let rest = if let Some(Rest::Micros(micros)) = rest { micros } else { 0 };
            let sum = millis.checked_mul(1000).and_then(|micros| micros.checked_add(rest));
            sum.ok_or("the time is out of range")
        };
        Ok(match value {
            Value::Boolean(flag) if matches!(target, SqlType::Text | SqlType::Other) => flag.to_string(),
            Value::Boolean(flag) => u8::from(*flag).to_string(),
            Value::Int8(number) => number.to_string(),
            Value::Int16(number) => number.to_string(),
            Value::Int32(number) => number.to_string(),
            Value::Int64(bits) if rest == Some(Rest::Unsigned) => bits.cast_unsigned().to_string(),
            Value::Int64(number) => number.to_string(),
            // PostgreSQL converts a number so when it assigns one, but does not when it parses a text.
            Value::Float32(number) if is_whole => number.round_ties_even().to_string(),
            Value::Float64(number) if is_whole => number.round_ties_even().to_string(),
            Value::Decimal(number) if is_whole => decimal(&number.with_scale_round(0, RoundingMode::HalfUp)),
            Value::Float32(number) if target == SqlType::Float64 => f64::from(*number).to_string(),
            Value::Float32(number) => number.to_string(),
            Value::Float64(number) => number.to_string(),
            Value::Decimal(number) => decimal(number),
            Value::String(text) if self.dialect == Dialect::MySql => text.clone(),
            Value::String(text) if target == SqlType::Bytes => hex(text.as_bytes()),
            Value::String(text) if text.contains('\0') => {
                return Err("PostgreSQL cannot store a text with the character NUL".to_owned());
            }
            Value::String(text) => text.clone(),
            Value::Bytes(bytes) => hex(bytes),
            Value::Date(i32::MAX) | Value::Timestamp(time::INFINITY) => "infinity".to_owned(),
            Value::Date(i32::MIN) | Value::Timestamp(time::MINUS_INFINITY) => "-infinity".to_owned(),
            Value::Date(days) if target.is_integer() => {
                match self.times.calendar.year_month_day((*days).into()) {
                    (year, 1, 1) => year.to_string(),
                    _ => return Err("a date does not fit an integer column".to_owned()),
                }
            }
            Value::Date(days) if self.has_zoned_dates => {
                let midnight = micros(i64::from(*days) * (DAY / 1000))?;
                time::format_date(self.times.to_shown(SqlType::Local, midnight).div_euclid(DAY), calendar)
            }
            Value::Date(days) => time::format_date((*days).into(), calendar),
            Value::Time(millis) => {
                let offset = if target == SqlType::ZonedTime { 0 } else { self.times.time_offset() };
                let shown = if offset == 0 {
                    (*millis).into()
                } else {
                    (i64::from(*millis) + offset / 1000).rem_euclid(DAY / 1000)
                };
                time::format_time(micros(shown)?)
            }
            Value::Timestamp(millis) => {
                time::format_timestamp_in(self.times.to_shown(target, micros(*millis)?), calendar)
            }
            Value::Array(items) if target == SqlType::Array => {
                let items: Result<Vec<_>, _> = items.iter().map(|item| self.array_item(item)).collect();
                format!("{{{}}}", items?.join(","))
            }
            Value::Null | Value::Array(_) | Value::Map(_) | Value::Struct(_) => self.json(value)?.to_string(),
        })
    }

    fn array_item(&self, item: &Value) -> Result<String, String> {
        Ok(match item {
            Value::Null => "NULL".to_owned(),
            Value::Array(_) => self.text(item, None, SqlType::Array)?,
            _ => {
                let mut quoted = String::new();
                push_item(&mut quoted, &self.text(item, None, SqlType::Text)?);
                quoted
            }
        })
    }

    pub fn json(&self, value: &Value) -> Result<Json, String> {
        let text = |value| self.text(value, None, SqlType::Text);
        match value {
            Value::Null => Ok(Json::Null),
            Value::Boolean(flag) => Ok((*flag).into()),
            Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_) => Ok(number(text(value)?)),
            Value::Float32(_) | Value::Float64(_) => Ok(number(text(value)?)),
            Value::Bytes(bytes) => Ok(BASE64_STANDARD.encode(bytes).into()),
            Value::Array(items) => items.iter().map(|item| self.json(item)).collect(),
            Value::Map(entries) => {
                entries.iter().map(|(key, item)| Ok((text(key)?, self.json(item)?))).collect()
            }
            Value::Struct(fields) => {
                fields.iter().map(|(field, item)| Ok((field.name.clone(), self.json(item)?))).collect()
            }
            _ => Ok(text(value)?.into()),
        }
    }
}

/// Appends an array as PostgreSQL reads it.
pub fn push_array<'a>(out: &mut String, items: impl Iterator<Item = Option<&'a str>>) {
    out.push('{');
    for (at, item) in items.enumerate() {
        out.extend((at > 0).then_some(','));
        match item {
            Some(text) => push_item(out, text),
            None => out.push_str("NULL"),
        }
    }
    out.push('}');
}

fn push_item(out: &mut String, text: &str) {
    out.push('"');
    let mut start = 0;
    for (at, _) in text.bytes().enumerate().filter(|(_, byte)| matches!(byte, b'"' | b'\\')) {
        out.push_str(&text[start..at]);
        out.push('\\');
        start = at;
    }
    out.push_str(&text[start..]);
    out.push('"');
}

/// NaN and the infinities stay text.
fn number(text: String) -> Json {
    text.parse().map_or(Json::String(text), Json::Number)
}

fn finite(number: f64) -> Result<Parameter, String> {
    if number.is_finite() {
        Ok(Parameter::Float(number))
    } else {
        Err(format!("MySQL cannot store {number}"))
    }
}

/// A record chooses its scale, and so the length of the plain form.
pub fn decimal(number: &BigDecimal) -> String {
    if number.fractional_digit_count().abs() <= 1000 { number.to_plain_string() } else { number.to_string() }
}

pub fn hex(bytes: &[u8]) -> String {
    format!("\\x{}", hex::encode(bytes))
}
