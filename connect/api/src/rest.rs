//! Values that Connect's types cannot hold: microseconds, times outside of one day, and integers from 2^63.
//!
//! The field keeps the type that the Java JDBC source gives it, and a header has the rest (ADR 56). A header says too
//! little to reveal a field that a transformation has masked or removed.

use klamm_connect_core::{Data, Header, Record, Value, logical::Unit};

const PREFIX: &str = "klamm.rest.";
const UNSIGNED: &str = "unsigned";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rest {
    /// To be added to a time or a timestamp.
    Micros(i64),
    /// The 64 bits have no sign.
    Unsigned,
}

impl Rest {
    /// The text is no number, so that no header converter gives it another type.
    #[must_use]
    pub fn header(self, field: &str) -> Header {
        let text = match self {
            Self::Micros(micros) => format!("{micros}us"),
            Self::Unsigned => UNSIGNED.to_owned(),
        };
        Header { name: format!("{PREFIX}{field}"), data: Data::schemaless(Value::String(text)) }
    }

    #[must_use]
    pub fn find(headers: &[Header], field: &str) -> Option<Self> {
        headers
            .iter()
            .rev()
            .filter_map(Self::of_header)
            .find(|(name, _)| *name == field)
            .map(|(_, rest)| rest)
    }

    /// The fields that lack more than microseconds, and so are wrong without their headers.
    pub fn overflows(record: &Record) -> impl Iterator<Item = &str> {
        let all = record.headers.iter().filter_map(Self::of_header);
        let wrong = all.filter(|(_, rest)| !matches!(rest, Self::Micros(0..1000))).map(|(field, _)| field);
        wrong.filter(|field| record.value.value.field(field).is_some_and(|value| !value.is_null()))
    }

    /// Returns the field and its rest, unless this is some other header.
    #[must_use]
    pub fn parse<'a>(header: &'a str, value: &[u8]) -> Option<(&'a str, Self)> {
        let field = header.strip_prefix(PREFIX)?;
        let rest = match str::from_utf8(value).ok()? {
            UNSIGNED => Self::Unsigned,
            text => Self::Micros(text.strip_suffix("us")?.parse().ok()?),
        };
        Some((field, rest))
    }

    fn of_header(header: &Header) -> Option<(&str, Self)> {
        match &header.data.value {
            Value::String(text) => Self::parse(&header.name, text.as_bytes()),
            Value::Bytes(bytes) => Self::parse(&header.name, bytes),
            _ => None,
        }
    }
}

/// A field of a record's value that has only a part of its time. A sink restores it if it can.
#[derive(Clone, Copy, Debug)]
pub struct SplitTime<'a> {
    pub field: &'a str,
    pub value: &'a Value,
    micros: i64,
}

impl<'a> SplitTime<'a> {
    pub fn all(record: &'a Record) -> impl Iterator<Item = Self> {
        record.headers.iter().filter_map(|header| {
            let (field, Rest::Micros(micros)) = Rest::of_header(header)? else { return None };
            let value = record.value.value.field(field).filter(|value| !value.is_null())?;
            Some(Self { field, value, micros })
        })
    }

    /// The whole time. Returns `None` for a time outside of one day, and for a field that has lost its type.
    #[must_use]
    pub fn nanos(&self) -> Option<i128> {
        let millis: i128 = match *self.value {
            Value::Time(millis) => millis.into(),
            Value::Timestamp(millis) => millis.into(),
            _ => return None,
        };
        let nanos = millis * Unit::Millis.nanos() + i128::from(self.micros) * Unit::Micros.nanos();
        (0..1000).contains(&self.micros).then_some(nanos)
    }
}
