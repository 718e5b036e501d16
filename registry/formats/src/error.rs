//! Errors of schemas and of records.

use std::fmt;

use crate::limits::MAX_RECORD_DEPTH;

/// A text is not a valid schema.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct Invalid {
    reason: String,
    is_past_limit: bool,
}

impl Invalid {
    pub(crate) fn new(reason: impl Into<String>) -> Invalid {
        Invalid { reason: reason.into(), is_past_limit: false }
    }

    pub(crate) fn past_limit(what: &str, limit: usize) -> Invalid {
        Invalid { reason: format!("the limit of {limit} {what} is exceeded"), is_past_limit: true }
    }

    pub(crate) fn within(self, place: impl fmt::Display) -> Invalid {
        Invalid { reason: format!("{place}: {}", self.reason), ..self }
    }

    pub fn is_past_limit(&self) -> bool {
        self.is_past_limit
    }
}

/// A record does not fit its schema. The text has no value of the record, because it reaches logs.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct BadRecord {
    /// Innermost first.
    path: Vec<String>,
    fault: Fault,
    reason: String,
}

/// The kind of a [`BadRecord`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The record names no schema.
    NoSchemaId,
    /// The bytes are no value of the schema.
    Mismatch,
    /// The record may be valid, but is past one of the [`crate::limits`].
    PastLimit,
    /// Other records of the same writer would be misread, so it is wrong to skip this one and go on.
    Ambiguous,
}

impl BadRecord {
    pub fn new(reason: impl Into<String>) -> BadRecord {
        BadRecord::of(Fault::Mismatch, reason)
    }

    pub(crate) fn of(fault: Fault, reason: impl Into<String>) -> BadRecord {
        BadRecord { path: Vec::new(), fault, reason: reason.into() }
    }

    pub fn fault(&self) -> Fault {
        self.fault
    }

    pub(crate) fn too_deep() -> BadRecord {
        BadRecord::of(
            Fault::PastLimit,
            format!("the record is nested more than {MAX_RECORD_DEPTH} levels deep"),
        )
    }

    pub fn too_costly() -> BadRecord {
        BadRecord::of(Fault::PastLimit, "the record takes too many steps for its size")
    }

    pub(crate) fn ends_early() -> BadRecord {
        BadRecord::new("the record ends too early")
    }

    pub fn within(mut self, field: impl fmt::Display) -> BadRecord {
        self.path.push(shorten(&field.to_string()));
        self
    }

    pub(crate) fn depth(&self) -> usize {
        self.path.len()
    }
}

impl fmt::Display for BadRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.path.is_empty() {
            let path: Vec<&str> = self.path.iter().rev().take(20).map(String::as_str).collect();
            write!(f, "field {}: ", path.join("."))?;
        }
        f.write_str(&self.reason)
    }
}

/// Makes a user's text fit into one line of a message.
pub(crate) fn shorten(text: &str) -> String {
    let mut characters = text.chars().map(|c| if c.is_control() { '\u{fffd}' } else { c });
    let mut short: String = characters.by_ref().take(100).collect();
    short.extend(characters.next().map(|_| '…'));
    short
}
