//! The record headers in which a source states the ids of its columns, and the values that an update has left out.
//!
//! They refer to fields by name, because an SMT can add, drop and move fields. Their text has none of the characters
//! from which `SimpleHeaderConverter` would infer a number, a list or a map. `docs/reference/cdc-events.md` has the
//! format.

use super::Backfill;
use crate::{Data, Header, Kind, Schema, Value};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt::Write};

pub const COLUMNS_HEADER: &str = "__klamm.columns";
pub const UNCHANGED_HEADER: &str = "__klamm.unchanged";
/// Only in the rows of a repair, which no topic has: the fields to write. All others count as unchanged.
pub const PATCH_HEADER: &str = "__klamm.patch";

const FORMAT: &str = "v1;";

/// Identifies a column within a lineage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ColumnId {
    /// Its name when the lineage began. So it also finds the column in a copy that is older than the lineage.
    First(String),
    Added(u32),
}

/// The part of a [`TableDescription`](super::TableDescription) that each record carries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stamp {
    /// See [`writer_of`].
    pub writer: String,
    /// Ids and versions compare only within it. A source that has lost its description begins a higher one.
    pub(super) lineage: u64,
    pub(super) version: u64,
    /// The renamed fields, and the added ones with their initial values. All others have their first name.
    pub(super) altered: BTreeMap<String, (ColumnId, Option<Backfill>)>,
}

impl Stamp {
    /// Returns `None` for a text of another format.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.strip_prefix(FORMAT)?.split(';');
        let writer = parts.next()?.to_owned();
        let lineage = u64::from_str_radix(parts.next()?, 16).ok()?;
        let version = u64::from_str_radix(parts.next()?, 16).ok()?;

        let altered = parts.map(|part| {
            if let Some((name, first)) = part.split_once('=') {
                return Some((unescape(name)?, (ColumnId::First(unescape(first)?), None)));
            }

            let (name, added) = part.split_once('+')?;
            let (initial, number) = match added.split_at_checked(1)? {
                ("n", number) => (Backfill::Null, number),
                ("d", number) => (Backfill::Default, number),
                (_, number) => (Backfill::Unknown, number),
            };
            Some((unescape(name)?, (ColumnId::Added(number.parse().ok()?), Some(initial))))
        });
        Some(Self { writer, lineage, version, altered: altered.collect::<Option<_>>()? })
    }

    #[must_use]
    pub fn header(&self) -> Header {
        let altered = self.altered.iter().map(|(name, column)| match column {
            (ColumnId::First(first), _) => format!("{}={}", escape(name, ""), escape(first, "")),
            (ColumnId::Added(number), Some(Backfill::Null)) => format!("{}+n{number}", escape(name, "")),
            (ColumnId::Added(number), Some(Backfill::Default)) => format!("{}+d{number}", escape(name, "")),
            (ColumnId::Added(number), _) => format!("{}+u{number}", escape(name, "")),
        });

        let start = format!("{};{:x};{:x}", self.writer, self.lineage, self.version);
        text_header(COLUMNS_HEADER, std::iter::once(start).chain(altered))
    }

    /// Spells all names as the fields of a source, or the columns of a sink, are spelled.
    #[must_use]
    pub fn with_names(&self, spell: impl Fn(&str) -> String) -> Self {
        let altered = self.altered.iter().map(|(name, (id, initial))| {
            let id = if let ColumnId::First(first) = id { ColumnId::First(spell(first)) } else { id.clone() };
            (spell(name), (id, *initial))
        });
        Self { altered: altered.collect(), ..self.clone() }
    }

    /// Tells this table from all others, and from an earlier one of its name.
    #[must_use]
    pub fn series(&self) -> String {
        format!("{}{:x}", self.writer, self.lineage)
    }

    /// Keeps the names of filtered columns out of the header.
    pub fn retain(&mut self, is_sent: impl Fn(&str) -> bool) {
        self.altered.retain(|name, _| is_sent(name));
    }

    /// True for a field that was added or renamed.
    #[must_use]
    pub fn has_altered(&self, field: &str) -> bool {
        self.altered.contains_key(field)
    }

    /// The present name of each renamed field, with its first one.
    pub fn renames(&self) -> impl Iterator<Item = (&str, &str)> {
        self.altered.iter().filter_map(|(name, (id, _))| match id {
            ColumnId::First(first) => Some((name.as_str(), first.as_str())),
            ColumnId::Added(_) => None,
        })
    }

    pub(super) fn id(&self, field: &str) -> ColumnId {
        self.altered.get(field).map_or_else(|| ColumnId::First(field.to_owned()), |(id, _)| id.clone())
    }
}

/// Takes the value of [`COLUMNS_HEADER`]. Returns the token of the connector and the table that have written the
/// record. Unlike the lineage, it outlasts a recreated table and a lost position.
#[must_use]
pub fn writer_of(header: &[u8]) -> Option<String> {
    // A header converter may have wrapped the text.
    let (_, rest) = std::str::from_utf8(header).ok()?.split_once(FORMAT)?;
    rest.split(';').next().filter(|writer| !writer.is_empty()).map(str::to_owned)
}

/// Says that these fields are null only because an update has not changed them.
pub fn unchanged_header<'a>(fields: impl Iterator<Item = &'a str>) -> Header {
    text_header(UNCHANGED_HEADER, fields.map(|field| escape(field, "")))
}

/// Returns the fields in the text of an [`unchanged_header`].
#[must_use]
pub fn unchanged_fields(text: &str) -> Vec<String> {
    let names = text.strip_prefix(FORMAT).into_iter().flat_map(|names| names.split(';'));
    names.filter_map(unescape).collect()
}

#[must_use]
pub fn header_text<'a>(headers: &'a [Header], name: &str) -> Option<&'a str> {
    match &headers.iter().rfind(|header| header.name == name)?.data.value {
        Value::String(text) => Some(text),
        Value::Bytes(bytes) => std::str::from_utf8(bytes).ok(),
        _ => None,
    }
}

/// The parts must be [escaped](escape).
pub fn text_header(name: &str, parts: impl Iterator<Item = String>) -> Header {
    let text = format!("{FORMAT}{}", parts.collect::<Vec<_>>().join(";"));
    Header { name: name.to_owned(), data: Data::new(&Schema::of(Kind::String).shared(), Value::String(text)) }
}

/// Percent-encodes ASCII, except for letters, digits, `_` and the characters of `kept`.
#[must_use]
pub fn escape(text: &str, kept: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for one in text.chars() {
        if one.is_ascii_alphanumeric() || one == '_' || !one.is_ascii() || kept.contains(one) {
            escaped.push(one);
        } else {
            write!(escaped, "%{:02X}", u32::from(one)).expect("a String takes any text");
        }
    }
    escaped
}

#[must_use]
pub fn unescape(text: &str) -> Option<String> {
    let mut parts = text.split('%');
    let mut name = parts.next()?.to_owned();

    for part in parts {
        let (code, rest) = part.split_at_checked(2)?;
        name.push(u8::from_str_radix(code, 16).ok()?.into());
        name.push_str(rest);
    }
    Some(name)
}
