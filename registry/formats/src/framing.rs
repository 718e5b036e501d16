//! The place where a record names its schema: a prefix of its key or value, or a header.
//!
//! Both have the same form: the byte 0 and an id of four bytes, or the byte 1 and a GUID of 16. For Protobuf the
//! message indexes follow.

use std::borrow::Cow;
use std::fmt;

use crate::{BadRecord, Fault};

pub const KEY_HEADER: &str = "__key_schema_id";
pub const VALUE_HEADER: &str = "__value_schema_id";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Key,
    Value,
}

impl Part {
    /// The header that may name the schema in place of the first bytes.
    #[inline]
    pub fn header(self) -> &'static str {
        if self == Part::Key { KEY_HEADER } else { VALUE_HEADER }
    }

    pub fn name(self) -> &'static str {
        if self == Part::Key { "key" } else { "value" }
    }

    /// Returns the subject of the default strategy.
    pub fn subject(self, topic: &str) -> String {
        format!("{topic}-{}", self.name())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SchemaId {
    Id(i32),
    Guid([u8; 16]),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Framed<'a> {
    pub id: SchemaId,
    indexes_of_header: &'a [u8],
    data: &'a [u8],
}

impl<'a> Framed<'a> {
    /// Returns the argument for [`crate::Schema::check`] and [`crate::Schema::to_json`].
    pub fn payload(&self) -> Cow<'a, [u8]> {
        match self.indexes_of_header {
            [] => Cow::Borrowed(self.data),
            indexes => Cow::Owned([indexes, self.data].concat()),
        }
    }
}

/// `header` is the value of the last [`KEY_HEADER`] or [`VALUE_HEADER`]. With it, the data has no prefix.
pub fn read<'a>(header: Option<&'a [u8]>, data: &'a [u8]) -> Result<Framed<'a>, BadRecord> {
    match header {
        Some(header) => split(header)
            .map(|(id, indexes_of_header)| Framed { id, indexes_of_header, data })
            .ok_or_else(|| BadRecord::of(Fault::NoSchemaId, "the header has no schema id")),
        None => split(data)
            .map(|(id, data)| Framed { id, indexes_of_header: &[], data })
            .ok_or_else(|| BadRecord::of(Fault::NoSchemaId, "it does not begin with a schema id")),
    }
}

/// Like [`read`], for a topic whose records need not have a schema. `headers` are all names and values of the record.
pub fn find<'a>(
    part: Part,
    mut headers: impl DoubleEndedIterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    data: &'a [u8],
) -> Option<Framed<'a>> {
    let header = headers.rfind(|(name, _)| *name == part.header().as_bytes()).and_then(|(_, value)| value);
    // Most records end here, without the cost of an error.
    split(header.unwrap_or(data)).filter(|(id, _)| !matches!(id, SchemaId::Id(..=0)))?;
    read(header, data).ok()
}

pub fn write(id: i32, payload: &[u8]) -> Vec<u8> {
    [&[0][..], &id.to_be_bytes(), payload].concat()
}

fn split(bytes: &[u8]) -> Option<(SchemaId, &[u8])> {
    match bytes.split_first()? {
        (0, rest) => rest.split_first_chunk().map(|(id, rest)| (SchemaId::Id(i32::from_be_bytes(*id)), rest)),
        (1, rest) => rest.split_first_chunk().map(|(guid, rest)| (SchemaId::Guid(*guid), rest)),
        _ => None,
    }
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SchemaId::Id(id) => write!(f, "{id}"),
            SchemaId::Guid(guid) => guid.iter().enumerate().try_for_each(|(at, byte)| {
                write!(f, "{}{byte:02x}", if matches!(at, 4 | 6 | 8 | 10) { "-" } else { "" })
            }),
        }
    }
}
