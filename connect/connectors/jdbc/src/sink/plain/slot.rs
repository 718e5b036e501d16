//! From a value without a schema to the parameter for its column.
//!
//! The database refuses a value that is too large or malformed. This refuses those that it would guess at or change.
//! No message repeats the value.

use crate::{
    database::{Column, Dialect, MOST_PLACES, Parameter, SqlType},
    sink::{
        cell::{Encoder, decimal, push_array},
        fit,
        statement::text,
    },
    time,
};
use base64::{Engine, prelude::BASE64_STANDARD};
use bigdecimal::{BigDecimal, ToPrimitive, Zero};
use klamm_connect_core::{
    DataError, Distortion, Value,
    calendar::Calendar,
    evolution::ColumnType,
    java,
    logical::{DAY_NANOS, iso},
};

const NO_TIME: &str =
    "a number has no unit. Send text in ISO 8601, or use the transformation TimestampConverter";

/// A parameter, and true if the column would round it.
type Converted = Result<(Parameter, bool), String>;

#[derive(Clone, Copy)]
pub struct Slot<'a> {
    pub encoder: &'a Encoder,
    pub column: &'a Column,
    /// As the database prints the column's type. It is empty if that is hidden.
    pub definition: &'a str,
}

impl Slot<'_> {
    /// Also returns the reason if the column would round the value.
    pub fn cell(
        self,
        value: &Value,
        allows_rounding: bool,
    ) -> Result<(Parameter, Option<DataError>), DataError> {
        let error = |why: &str| DataError(format!("column {}: {why}", self.column.name));
        let (parameter, is_rounded) = self.convert(value).map_err(|why| error(&why))?;

        Ok((parameter, (is_rounded && !allows_rounding).then(|| error(Distortion::Rounded.remedy()))))
    }

    fn is_mysql(self) -> bool {
        self.encoder.dialect == Dialect::MySql
    }

    /// MariaDB's `JSON` is a text with a check.
    fn is_json(self) -> bool {
        matches!(&*self.column.cast, "json" | "jsonb") || self.definition.contains(" CHECK (json_valid(")
    }

    /// The numbers behind the name of the type, such as a length, or a precision and a scale.
    fn size(self, at: usize) -> Option<u32> {
        self.definition.split_once('(')?.1.split_once(')')?.0.split(',').nth(at)?.parse().ok()
    }

    fn refuse<T>(self, value: &Value) -> Result<T, String> {
        let what = match value {
            Value::Boolean(_) => "a boolean",
            Value::String(_) => "this string",
            Value::Array(_) => "an array",
            Value::Map(_) | Value::Struct(_) => "an object",
            _ => "this number",
        };
        Err(format!("{what} does not fit the type {}", self.column.cast))
    }

    fn plain(self, value: &Value) -> Converted {
        Ok((self.encoder.parameter(value, None, self.column.kind)?, false))
    }

    /// `value` is of the column's kind.
    fn checked(self, value: &Value) -> Converted {
        let (parameter, _) = self.plain(value)?;
        let kind = self.column.fixed_point.or(self.column.column_type());

        let is_rounded = kind.is_some_and(|kind| fit::is_misfit(kind, value, &parameter));
        Ok((parameter, is_rounded))
    }

    fn convert(self, value: &Value) -> Converted {
        let is_nested = matches!(value, Value::Array(_) | Value::Map(_) | Value::Struct(_));

        match (self.column.kind, value) {
            (SqlType::Instant, Value::Null) if self.is_mysql() && !self.column.is_nullable => {
                Err("it allows no null".to_owned())
            }
            (_, Value::Null) => Ok((Parameter::Null, false)),
            _ if self.is_json() => self.json(value),
            // A transformation has given it a type.
            (_, Value::Date(_) | Value::Time(_) | Value::Timestamp(_) | Value::Bytes(_)) => {
                self.checked(value)
            }
            (SqlType::Array, Value::Array(items)) => self.array(items),
            (SqlType::Text | SqlType::Other, _) if is_nested => self.json(value),
            (SqlType::Text, _) => self.text(value),
            (SqlType::Other | SqlType::BitString(_), Value::String(_)) => self.plain(value),
            (SqlType::Bytes, Value::String(text)) => match BASE64_STANDARD.decode(text) {
                Ok(bytes) => self.plain(&Value::Bytes(bytes.into())),
                Err(_) => Err("the string is not Base64".to_owned()),
            },
            (
                SqlType::Boolean | SqlType::Flag { .. } | SqlType::Integer(8) | SqlType::Bits(_),
                Value::Boolean(_),
            )
            | (SqlType::Boolean, Value::Int64(0 | 1)) => self.plain(value),
            (SqlType::Date | SqlType::Local | SqlType::Instant, Value::String(text)) => self.timestamp(text),
            (SqlType::Time | SqlType::ZonedTime | SqlType::Duration, Value::String(text)) => self.time(text),
            (SqlType::Date | SqlType::Local | SqlType::Instant | SqlType::Time, Value::Int64(_)) => {
                Err(NO_TIME.to_owned())
            }
            (SqlType::Money, _) => {
                Err("the text of money depends on the server's locale. Make it numeric".to_owned())
            }
            // The usual numbers need no arithmetic.
            (kind, Value::Int64(number)) if kind.is_integer() && *number != 0 => self.plain(value),
            (SqlType::Float64, Value::Float64(number))
                if number.is_finite() && self.column.fixed_point.is_none() =>
            {
                self.plain(value)
            }
            _ => self.number(value),
        }
    }

    fn number(self, value: &Value) -> Converted {
        let kind = self.column.kind;
        let number = match value {
            Value::String(text) => java::parse_decimal(text),
            _ => fit::number_of(value),
        };
        let Some(number) = number else { return self.refuse(value) };
        let whole = number.is_integer().then(|| number.to_u64()).flatten();

        match kind {
            _ if self.is_mysql() && self.column.is_auto_increment && number.is_zero() => {
                Err("AUTO_INCREMENT would replace 0".to_owned())
            }
            SqlType::Bits(_) if let Some(bits) = whole => Ok((Parameter::Unsigned(bits), false)),
            // MySQL would add a century.
            SqlType::Year if let Some(year @ 1901..=2155) = whole => Ok((Parameter::Unsigned(year), false)),
            SqlType::Float32 | SqlType::Float64 => self.float(number),
            _ if kind.is_integer() || matches!(kind, SqlType::Decimal { .. } | SqlType::Number) => {
                // A negative scale rounds to tens.
                let is_coarse = matches!(kind, SqlType::Decimal { scale: scale @ ..0, .. }
                    if number.with_scale(scale.into()) != number);
                let number =
                    if kind.is_integer() && number.is_integer() { number.with_scale(0) } else { number };

                let (parameter, is_rounded) = self.checked(&Value::Decimal(number))?;
                Ok((parameter, is_rounded || is_coarse))
            }
            _ => self.refuse(value),
        }
    }

    fn float(self, number: BigDecimal) -> Converted {
        let nearest = Value::Float64(number.to_string().parse().unwrap_or(f64::NAN));
        if !matches!(nearest, Value::Float64(float) if float.is_finite()) {
            return self.refuse(&nearest);
        }

        let (_, is_rounded) = self.checked(&Value::Decimal(number))?;
        Ok((self.plain(&nearest)?.0, is_rounded))
    }

    fn text(self, value: &Value) -> Converted {
        let cast = self.column.cast.as_str();
        let text = match value {
            Value::String(text) => text.clone(),
            Value::Boolean(flag) => flag.to_string(),
            // The converter keeps no digits of a fraction as they were written, so 1.10 would become 1.1.
            Value::Float32(_) | Value::Float64(_) => return self.refuse(value),
            _ => fit::number_of(value)
                .as_ref()
                .map_or_else(|| self.refuse(value), |number| Ok(decimal(number)))?,
        };

        // Both databases cut spaces without an error.
        let is_cut = |length: u32| text.chars().count() > length as usize;
        if matches!(cast, "varchar" | "character varying")
            && text.ends_with(' ')
            && self.size(0).is_some_and(is_cut)
        {
            return Err("the string is too long".to_owned());
        }
        // MySQL takes digits for the position of a member.
        let is_position = matches!(cast, "enum" | "set") && text.trim().parse::<u64>().is_ok();
        if is_position && !self.definition.contains(&format!("'{text}'")) {
            return Err(format!("the value is no member of its {cast}"));
        }

        match text.contains('\0') {
            true => self.plain(&Value::String(text)),
            false => Ok((Parameter::Text(text), false)),
        }
    }

    /// A time without an offset is in `db.timezone`, and so is a column without a zone.
    fn timestamp(self, text: &str) -> Converted {
        let (kind, times) = (self.column.kind, &self.encoder.times);
        if !self.is_mysql() && matches!(text, "infinity" | "-infinity") {
            return Ok((Parameter::Text(text.to_owned()), false));
        }

        let nanos = iso::parse_timestamp(text).ok_or("the string is no date or timestamp in ISO 8601")?;
        let (date, clock) = text.split_once(['T', 't', ' ']).unwrap_or((text, ""));
        if kind == SqlType::Date {
            let days = iso::parse_date(date).ok_or("the string is no date in ISO 8601")?;
            let day = time::format_date(days, Calendar::Gregorian);
            return Ok((Parameter::Text(day), nanos != i128::from(days) * DAY_NANOS));
        }

        let micros = i64::try_from((nanos + 500).div_euclid(1000)).map_err(|_| "the time is out of range")?;
        let shown = match has_offset(clock) {
            true => times.to_shown(kind, micros),
            false if times.is_zoned(kind) => micros,
            false => times.to_instant(SqlType::Local, micros),
        };
        Ok((Parameter::Text(time::format_timestamp(shown)), self.rounds(nanos)))
    }

    fn time(self, text: &str) -> Converted {
        let kind = self.column.kind;
        let nanos = match iso::parse_time(text) {
            Some((nanos, _)) if has_offset(text) == (kind == SqlType::ZonedTime) => nanos,
            Some(_) if kind == SqlType::ZonedTime => return Err("the time has no offset".to_owned()),
            Some(_) => return Err("the column cannot keep the offset of the time".to_owned()),
            // MySQL's can be negative, or longer than a day.
            None if kind == SqlType::Duration && text.matches(':').count() == 2 => {
                let micros = time::parse_time(text).ok_or("the string is no time")?;
                return Ok((Parameter::Text(text.to_owned()), self.rounds(i128::from(micros) * 1000)));
            }
            None => return Err("the string is no time in ISO 8601".to_owned()),
        };

        let zone = text.find(['Z', 'z', '+', '-']).map_or("", |at| &text[at..]);
        let clock = time::format_time(((nanos + 500) / 1000) as i64);
        Ok((Parameter::Text(clock + zone), self.rounds(nanos)))
    }

    fn rounds(self, nanos: i128) -> bool {
        let places = self.column.time_places.or_else(|| self.size(0)).unwrap_or(MOST_PLACES).min(MOST_PLACES);
        nanos % 10_i128.pow(9 - places) != 0
    }

    fn array(self, items: &[Value]) -> Converted {
        let mut column = self.column.item();
        if let (SqlType::Number, Some(precision), Some(scale)) = (column.kind, self.size(0), self.size(1)) {
            column.fixed_point =
                Some(ColumnType::decimal(Some(precision.cast_signed()), scale.cast_signed()));
        }
        let slot = Slot { column: &column, ..self };

        // The items of an array with several dimensions are arrays without quotes.
        let is_nested =
            !slot.is_json() && !items.is_empty() && items.iter().all(|item| matches!(item, Value::Array(_)));
        let cells = items.iter().map(|item| match item {
            Value::Array(_) if is_nested => self.convert(item),
            Value::Array(_) if !slot.is_json() => Err("the array mixes arrays with other items".to_owned()),
            _ => slot.convert(item),
        });
        let cells = cells.collect::<Result<Vec<_>, _>>()?;
        let texts = cells.iter().map(|(cell, _)| text(cell));

        let mut array = String::new();
        if is_nested {
            array = format!("{{{}}}", Vec::from_iter(texts.flatten()).join(","));
        } else {
            push_array(&mut array, texts);
        }
        Ok((Parameter::Text(array), cells.iter().any(|(_, is_rounded)| *is_rounded)))
    }

    fn json(self, value: &Value) -> Converted {
        let (mut text, mut is_rounded) = (String::new(), false);
        self.push_json(&mut text, &mut is_rounded, value)?;
        Ok((Parameter::Text(text), is_rounded))
    }

    /// It keeps the order of members and all digits. MySQL's own type has only doubles and integers of 64 bits.
    fn push_json(self, out: &mut String, is_rounded: &mut bool, value: &Value) -> Result<(), String> {
        match value {
            Value::Array(items) => {
                out.push('[');
                for (at, item) in items.iter().enumerate() {
                    out.extend((at > 0).then_some(','));
                    self.push_json(out, is_rounded, item)?;
                }
                out.push(']');
            }
            Value::Map(members) => {
                out.push('{');
                for (at, (name, item)) in members.iter().enumerate() {
                    out.extend((at > 0).then_some(','));
                    self.push_json(out, is_rounded, name)?;
                    out.push(':');
                    self.push_json(out, is_rounded, item)?;
                }
                out.push('}');
            }
            Value::Decimal(number) => {
                let is_unsigned = number.fractional_digit_count() <= 0 && number.to_u64().is_some();
                *is_rounded |= self.is_mysql() && self.column.cast == "json" && !is_unsigned;
                out.push_str(&decimal(number));
            }
            Value::Float64(number) if number.is_finite() => out.push_str(&format!("{number:?}")),
            _ => out.push_str(&self.encoder.json(value)?.to_string()),
        }
        Ok(())
    }
}

fn has_offset(clock: &str) -> bool {
    clock.contains(['Z', 'z', '+', '-'])
}
