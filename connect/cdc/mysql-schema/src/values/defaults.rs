//! The defaults of schemas. A literal is converted as the server would store it in its column.

use super::{
    Codec,
    time::{self, Civil},
};
use crate::{
    input::big_endian,
    table::{Literal, Type, same_name},
};
use bigdecimal::{BigDecimal, RoundingMode, ToPrimitive};
use klamm_connect_core::{Value, java};
use std::net::IpAddr;

impl Codec {
    /// A default that the field cannot hold is left out. Rows always have their own values.
    pub(super) fn default_value(&self) -> Option<Value> {
        let value = match (self.column.default.as_ref()?, self.column.kind) {
            // Debezium writes the epoch for the current time, and treats that as a zero date in a TIMESTAMP.
            (Literal::Now, Type::DateTime | Type::Date) => self.instant(0),
            (Literal::Now, Type::Timestamp) => Some(self.zero_date()),
            (Literal::Now, _) | (_, Type::Json | Type::Geometry(_) | Type::Vector) => None,

            (Literal::Bytes(bytes), Type::Enum | Type::Set) => {
                self.default_of_text(str::from_utf8(bytes).ok()?)
            }
            (Literal::Bytes(bytes), Type::Char | Type::VarChar | Type::Text(_)) => self.bytes(bytes).ok(),
            (Literal::Bytes(bytes), _) => self.default_of_text(&big_endian(bytes).to_string()),

            (Literal::Text(text), Type::Bit) => Some(self.bits(big_endian(text.as_bytes()))),
            (Literal::Number(number), Type::Enum | Type::Set) => self.members(number.parse().ok()?).ok(),
            (Literal::Number(number), Type::Year) if number == "0" => self.integer(0).ok(),
            (Literal::Text(text) | Literal::Number(text), _) => self.default_of_text(text),
        };

        value.filter(|value| !value.is_null())
    }

    fn default_of_text(&self, text: &str) -> Option<Value> {
        let trimmed = text.trim();

        match self.column.kind {
            Type::Integer(_) => self.integer(self.rounded(trimmed)?.to_i128()?).ok(),
            Type::Decimal => self.decimal(self.rounded(trimmed)?).ok(),
            Type::Float | Type::Double if self.column.scale.is_some() => {
                Some(self.float(self.rounded(trimmed)?.to_plain_string().parse().ok()?))
            }
            Type::Float | Type::Double => Some(self.float(trimmed.parse().ok()?)),
            Type::Bit => Some(self.bits(trimmed.parse().ok()?)),
            Type::Enum | Type::Set => self.members(self.member_number(text.trim_end_matches(' '))?).ok(),

            Type::Year if trimmed.len() <= 2 => {
                self.integer(time::full_year(trimmed.parse().ok()?).into()).ok()
            }
            Type::Year => self.integer(trimmed.parse().ok()?).ok(),
            Type::Time => self.time(self.rounded_time(time::parse_duration(trimmed)?)).ok(),
            Type::Date | Type::DateTime | Type::Timestamp => {
                let micros = Civil::parse(trimmed)?.instant().ok()?;
                micros
                    .map_or_else(|| Some(self.zero_date()), |micros| self.instant(self.rounded_time(micros)))
            }

            Type::Uuid => Some(Value::String(uuid::Uuid::try_parse(trimmed).ok()?.to_string())),
            Type::Inet4 | Type::Inet6 => Some(Value::String(trimmed.parse::<IpAddr>().ok()?.to_string())),
            _ if self.column.is_binary() => self.bytes(text.as_bytes()).ok(),
            _ => Some(self.text(text.to_owned())),
        }
    }

    fn rounded(&self, number: &str) -> Option<BigDecimal> {
        let scale = u8::try_from(self.column.scale.unwrap_or(0)).ok()?;
        Some(java::parse_decimal(number)?.with_scale_round(scale.into(), RoundingMode::HalfUp))
    }

    fn rounded_time(&self, micros: i64) -> i64 {
        let unit = 10_i64.pow(6 - self.column.size().min(6));
        let sign = if self.column.kind == Type::Time { micros.signum() } else { 1 };

        (sign * micros + unit / 2).div_euclid(unit) * unit * sign
    }

    /// A default may spell its members in another case and order.
    fn member_number(&self, text: &str) -> Option<u64> {
        let labels = &self.column.labels;
        let position = |member: &str| {
            let exact = labels.iter().position(|label| label == member);
            exact.or_else(|| labels.iter().position(|label| same_name(label, member)))
        };

        if self.column.kind == Type::Enum {
            return Some(position(text)? as u64 + 1);
        }
        text.split_terminator(',')
            .try_fold(0, |bits, member| Some(bits | 1_u64.checked_shl(position(member)? as u32)?))
    }
}
