//! The cells of snapshots, in the text protocol. Where the server's text would lose something, a snapshot selects
//! what the binlog has: all bits of a float, the stored bytes of a string, the number of a member.

use super::{
    Codec, json,
    time::{self, Civil},
};
use crate::{
    charset::{self, Charset},
    error::{Error, Result},
    table::Type,
};
use klamm_connect_core::{Value, java};
use std::str::FromStr;

const DAMAGED: Error = Error::Damaged("value in a query result");

impl Codec {
    pub fn select(&self) -> String {
        let name = format!("`{}`", self.column.name.replace('`', "``"));

        match (self.column.kind, self.charset) {
            _ if !self.is_wanted => "NULL".to_owned(),
            _ if self.has_uncertain_labels => format!("CONCAT(CAST({name} AS UNSIGNED), ',', {name})"),
            (Type::Float | Type::Double, _) => format!("{name} * 1e0"),
            (Type::Bit | Type::Enum | Type::Set, _) => format!("CAST({name} AS UNSIGNED)"),
            (Type::Year, _) if self.column.size() == 2 => format!("YEAR({name})"),
            (_, Some(Charset::Utf8)) if self.column.bytes_per_character() > 1 => name,
            (Type::Uuid | Type::Inet4 | Type::Inet6, _) | (_, Some(_)) => format!("CAST({name} AS BINARY)"),
            _ => name,
        }
    }

    pub fn snapshot_value(&self, cell: &[u8]) -> Result<Value> {
        match self.column.kind {
            Type::Integer(_) | Type::Year => self.integer(number(cell)?),
            Type::Float | Type::Double => Ok(self.float(number(cell)?)),
            Type::Decimal => self.decimal(java::parse_decimal(text(cell)?).ok_or(DAMAGED)?),
            Type::Bit => Ok(self.bits(number(cell)?)),
            Type::Enum | Type::Set => match text(cell)?.split_once(',') {
                Some((_, members)) => Ok(Value::String(members.to_owned())),
                None => self.members(number(cell)?),
            },
            Type::Json => json::from_text(text(cell)?).map(Value::String),
            Type::Time => self.time(time::parse_duration(text(cell)?).ok_or(DAMAGED)?),
            Type::Date | Type::DateTime | Type::Timestamp => {
                self.date(Civil::parse(text(cell)?).ok_or(DAMAGED)?)
            }
            _ => self.bytes(cell),
        }
    }

    pub fn key_literal(&self, cell: &[u8]) -> Result<String> {
        let plain = || {
            let first = text(cell)?.split(',').next().unwrap_or_default();
            first.bytes().all(|byte| b"0123456789-.: ".contains(&byte)).then_some(first).ok_or(DAMAGED)
        };

        Ok(match self.column.kind {
            Type::Integer(_) | Type::Year | Type::Decimal | Type::Bit | Type::Enum | Type::Set => {
                plain()?.to_owned()
            }
            Type::Float | Type::Double => format!("{:e}", number::<f64>(cell)?),
            Type::Date | Type::Time | Type::DateTime | Type::Timestamp => format!("'{}'", plain()?),
            Type::Uuid | Type::Inet4 | Type::Inet6 => format!("'{}'", java::text(&self.bytes(cell)?)),
            // A literal takes the collation of the column that it is compared with.
            _ => format!(
                "_{} X'{}'",
                self.column.charset.as_deref().unwrap_or(charset::BINARY),
                hex::encode(cell)
            ),
        })
    }
}

fn text(cell: &[u8]) -> Result<&str> {
    str::from_utf8(cell).map_err(|_| DAMAGED)
}

fn number<T: FromStr>(cell: &[u8]) -> Result<T> {
    text(cell)?.parse().map_err(|_| DAMAGED)
}
