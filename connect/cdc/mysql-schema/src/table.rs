//! Table definitions. They are stored with offsets, so the names of fields and variants are a format.
//!
//! A column has the type that the server gives it, whichever synonym a statement used. A table therefore has the
//! same Connect schema after `SHOW CREATE TABLE` and after following its DDL.

use crate::charset;
use serde::{Deserialize, Serialize};
use std::{fmt, ops::Not};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TableName {
    pub database: String,
    pub table: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Table {
    pub columns: Vec<Column>,
    /// A sequence of MariaDB. The binlog has row events for it, but it holds no data.
    #[serde(skip_serializing_if = "Not::not")]
    pub sequence: bool,
    /// In the server's order. Plain indexes matter too, because they occupy names.
    pub(crate) indexes: Vec<Index>,
    pub(crate) charset: Option<String>,
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) system_versioned: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Column {
    pub name: String,
    pub(crate) kind: Type,
    /// Characters, bits, digits or fractional digits, depending on the type.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) length: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) scale: Option<u32>,
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) unsigned: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) zerofill: bool,
    /// `BINARY`, `VARBINARY` and `BLOB` are strings in the character set `binary`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) charset: Option<String>,
    /// The members of an `ENUM` or a `SET`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) labels: Vec<String>,
    #[serde(skip_serializing_if = "Not::not")]
    pub nullable: bool,
    /// `None` for `NULL` and for expressions too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) default: Option<Literal>,
    /// `AUTO_INCREMENT` or `ON UPDATE`.
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) automatic: bool,
    /// The columns from which a generated one is computed, in the table's order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub inputs: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Type {
    /// With its width in bytes.
    Integer(u8),
    Decimal,
    Float,
    Double,
    Bit,
    Year,
    Date,
    Time,
    DateTime,
    Timestamp,
    #[default]
    Char,
    VarChar,
    /// With the width of its length: 1 for `TINYTEXT`, 4 for `LONGTEXT`.
    Text(u8),
    Enum,
    Set,
    Json,
    /// With its position in [`GEOMETRIES`].
    Geometry(u8),
    Vector,
    Uuid,
    Inet4,
    Inet6,
}

/// In the order of their numbers in WKB and in row metadata.
pub(crate) const GEOMETRIES: [&str; 8] = [
    "GEOMETRY",
    "POINT",
    "LINESTRING",
    "POLYGON",
    "MULTIPOINT",
    "MULTILINESTRING",
    "MULTIPOLYGON",
    "GEOMETRYCOLLECTION",
];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Literal {
    /// `CURRENT_TIMESTAMP`.
    Now,
    Text(String),
    Number(String),
    /// Written in hexadecimal or binary digits.
    Bytes(Vec<u8>),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Index {
    /// Empty until a name is chosen.
    pub name: String,
    pub columns: Vec<String>,
    /// False for a unique index with an expression, which cannot be a key.
    #[serde(skip_serializing_if = "Not::not")]
    pub unique: bool,
    /// It has only the start of some column.
    #[serde(skip_serializing_if = "Not::not")]
    pub prefixed: bool,
    /// `USING HASH`.
    #[serde(skip_serializing_if = "Not::not")]
    pub hashed: bool,
}

pub(crate) const PRIMARY: &str = "PRIMARY";

/// The names of columns and indexes are never case-sensitive.
pub(crate) fn same_name(one: &str, other: &str) -> bool {
    one.chars().flat_map(char::to_lowercase).eq(other.chars().flat_map(char::to_lowercase))
}

impl TableName {
    pub fn new(database: impl Into<String>, table: impl Into<String>) -> Self {
        Self { database: database.into(), table: table.into() }
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.database, self.table)
    }
}

impl Table {
    /// The columns of the primary key, or else of the first unique index without nullable columns.
    #[must_use]
    pub fn key(&self) -> Vec<usize> {
        let index = self.indexes.iter().find(|index| index.unique && !self.allows_null(index));
        index.map(|index| self.positions(index).collect()).unwrap_or_default()
    }

    pub(crate) fn position(&self, column: &str) -> Option<usize> {
        self.columns.iter().position(|candidate| same_name(&candidate.name, column))
    }

    pub(crate) fn positions(&self, index: &Index) -> impl Iterator<Item = usize> {
        index.columns.iter().filter_map(|name| self.position(name))
    }

    pub(crate) fn allows_null(&self, index: &Index) -> bool {
        self.positions(index).any(|position| self.columns[position].nullable)
    }

    /// True if MariaDB enforces a unique index with a hidden hash column, given the longest key of the engine.
    pub(crate) fn needs_hash(&self, index: &Index, longest_key: u64) -> bool {
        let bytes: u64 = self.positions(index).map(|position| self.columns[position].max_bytes()).sum();
        let has_text =
            self.positions(index).any(|position| matches!(self.columns[position].kind, Type::Text(_)));
        let is_long = !index.prefixed && (has_text || bytes > longest_key);

        index.unique && index.name != PRIMARY && (index.hashed || is_long)
    }
}

impl Type {
    pub(crate) const POINT: Self = Self::Geometry(1);

    pub(crate) fn has_charset(self) -> bool {
        matches!(self, Self::Char | Self::VarChar | Self::Text(_) | Self::Enum | Self::Set)
    }

    /// The smallest `TEXT` or `BLOB` that holds so many bytes.
    pub(crate) fn text_for(bytes: u64) -> Self {
        Self::Text((1..4).find(|width| bytes < 1 << (8 * width)).unwrap_or(4))
    }
}

impl Column {
    pub(crate) fn is_binary(&self) -> bool {
        self.charset.as_deref() == Some(charset::BINARY)
    }

    pub(crate) fn size(&self) -> u32 {
        self.length.unwrap_or(0)
    }

    pub(crate) fn bytes_per_character(&self) -> u64 {
        self.charset.as_deref().map_or(1, charset::max_width)
    }

    /// The declared length of a string, in bytes.
    pub(crate) fn max_bytes(&self) -> u64 {
        u64::from(self.size()) * self.bytes_per_character()
    }
}
