//! From a value to the parameter for its column. PostgreSQL gets only text, which it parses by the column's type.

use crate::{
    database::{Dialect, Parameter, SqlType},
    rest::Rest,
    time::{self, Zone},
};
use base64::{Engine, prelude::BASE64_STANDARD};
use bigdecimal::BigDecimal;
use klamm_connect_core::Value;
use serde_json::Value as Json;

pub struct Encoder {
    pub dialect: Dialect,
    pub zone: Zone,
}

impl Encoder {
    pub fn parameter(&self, value: &Value, rest: Option<Rest>, target: SqlType) -> Result<Parameter, String> {
        // MySQL compares a number with a text as two floats, so a key must have the kind of its column.
        let is_typed = self.dialect == Dialect::MySql && !matches!(target, SqlType::Text | SqlType::Bytes);
        Ok(match value {
            Value::Null => Parameter::Null,
            Value::Bytes(bytes) if self.dialect == Dialect::MySql => Parameter::Bytes(bytes.to_vec()),
            _ if !is_typed => Parameter::Text(self.text(value, rest, target)?),
            Value::Boolean(flag) => Parameter::Signed((*flag).into()),
            Value::Int8(number) => Parameter::Signed((*number).into()),
            Value::Int16(number) => Parameter::Signed((*number).into()),
            Value::Int32(number) => Parameter::Signed((*number).into()),
            Value::Int64(bits) if rest == Some(Rest::Unsigned) => Parameter::Unsigned(bits.cast_unsigned()),
            Value::Int64(number) => Parameter::Signed(*number),
            Value::Float32(number) => finite((*number).into())?,
            Value::Float64(number) => finite(*number)?,
            Value::Decimal(number) => Parameter::Decimal(number.clone()),
            Value::Date(days) if target == SqlType::Year => {
                Parameter::Signed(time::year_month_day((*days).into()).0)
            }
            Value::String(text) if target.is_integer() => match (text.parse(), text.parse()) {
                (Ok(number), _) => Parameter::Signed(number),
                (_, Ok(number)) => Parameter::Decimal(number),
                _ => return Err("the text is no number".to_owned()),
            },
            _ => Parameter::Text(self.text(value, rest, target)?),
        })
    }

    fn text(&self, value: &Value, rest: Option<Rest>, target: SqlType) -> Result<String, String> {
        let micros = |millis: i64| {
            let rest = if let Some(Rest::Micros(micros)) = rest { micros } else { 0 };
            let sum = millis.checked_mul(1000).and_then(|micros| micros.checked_add(rest));
            sum.ok_or("the time is out of range")
        };
        Ok(match value {
            Value::Boolean(flag) if target == SqlType::Text => flag.to_string(),
            Value::Boolean(flag) => u8::from(*flag).to_string(),
            Value::Int8(number) => number.to_string(),
            Value::Int16(number) => number.to_string(),
            Value::Int32(number) => number.to_string(),
            Value::Int64(bits) if rest == Some(Rest::Unsigned) => bits.cast_unsigned().to_string(),
            Value::Int64(number) => number.to_string(),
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
            Value::Date(days) if target.is_integer() => match time::year_month_day((*days).into()) {
                (year, 1, 1) => year.to_string(),
                _ => return Err("a date does not fit an integer column".to_owned()),
            },
            Value::Date(days) => time::format_date((*days).into()),
            Value::Time(millis) => time::format_time(micros((*millis).into())?),
            Value::Timestamp(millis) if target == SqlType::Instant => {
                time::format_timestamp(micros(*millis)?)
            }
            Value::Timestamp(millis) => time::format_timestamp(self.zone.to_local(micros(*millis)?)),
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
            _ => format!(
                "\"{}\"",
                self.text(item, None, SqlType::Text)?.replace('\\', "\\\\").replace('"', "\\\"")
            ),
        })
    }

    fn json(&self, value: &Value) -> Result<Json, String> {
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
fn decimal(number: &BigDecimal) -> String {
    if number.fractional_digit_count().abs() <= 1000 { number.to_plain_string() } else { number.to_string() }
}

fn hex(bytes: &[u8]) -> String {
    let digit = |nibble: u8| char::from(b"0123456789abcdef"[usize::from(nibble)]);
    let mut text = String::with_capacity(2 + 2 * bytes.len());
    text.push_str("\\x");
    text.extend(bytes.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]));
    text
}
