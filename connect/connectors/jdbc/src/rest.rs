//! Values that Connect's types cannot hold: microseconds, times outside of one day, and integers from 2^63.
//!
//! The field keeps the type that the Java connector gives it, and a header has the rest (ADR 56). A header says too
//! little to reveal a field that a transformation has masked or removed.

use klamm_connect_core::{Data, Header, Value};

/// The parameter that tells the sink which column to create. The legacy mapping has it in the field's schema.
pub const TYPE_PARAMETER: &str = "klamm.sql.type";
pub const UNSIGNED: &str = "unsigned";
pub const DURATION: &str = "duration";
pub const YEAR: &str = "year";

const PREFIX: &str = "klamm.rest.";

/// The same parameter in the schema of the row. From there `ValueToKey` does not copy it into the bytes of a key.
pub fn type_parameter(field: &str) -> String {
    format!("{TYPE_PARAMETER}.{field}")
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rest {
    /// To be added to a time or a timestamp.
    Micros(i64),
    /// The 64 bits have no sign.
    Unsigned,
}

impl Rest {
    /// The text is no number, so that no header converter gives it another type.
    pub fn header(self, field: &str) -> Header {
        let text = match self {
            Self::Micros(micros) => format!("{micros}us"),
            Self::Unsigned => UNSIGNED.to_owned(),
        };
        Header { name: format!("{PREFIX}{field}"), data: Data::schemaless(Value::String(text)) }
    }

    pub fn find(headers: &[Header], field: &str) -> Option<Self> {
        let header = headers.iter().rfind(|header| header.name.strip_prefix(PREFIX) == Some(field))?;
        let text = match &header.data.value {
            Value::String(text) => text,
            Value::Bytes(bytes) => str::from_utf8(bytes).ok()?,
            _ => return None,
        };
        if text == UNSIGNED {
            return Some(Self::Unsigned);
        }
        text.strip_suffix("us")?.parse().ok().map(Self::Micros)
    }
}
