//! What a schema says about one field.

use super::ColumnType;
use crate::{Schema, Value};
use serde::{Deserialize, Serialize};

/// Identifies a field, or the column that holds it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    pub name: String,
    /// Its former names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    /// Survives a rename, such as the number of a Protobuf field with the name of its message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tag: Option<String>,
}

impl Identity {
    pub fn named(name: impl Into<String>) -> Self {
        Self { name: name.into(), ..Self::default() }
    }

    #[must_use]
    pub fn of(name: &str, schema: &Schema) -> Self {
        Self { aliases: schema.aliases.clone(), ..Self::named(name) }
    }

    pub fn names(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.name).chain(&self.aliases)
    }

    /// Case does not count, as in SQL.
    #[must_use]
    pub fn has_name(&self, name: &str) -> bool {
        let lower = || name.chars().flat_map(char::to_lowercase);
        self.names().any(|own| own.chars().flat_map(char::to_lowercase).eq(lower()))
    }

    /// True if this field is `column` under a new name. `siblings` are the names of all fields in its schema: a
    /// column that still has a field of its own was not renamed.
    pub fn continues<'a>(&self, column: &Self, mut siblings: impl Iterator<Item = &'a String>) -> bool {
        let has_tag = self.tag.is_some() && self.tag == column.tag;
        let has_alias = self.aliases.iter().any(|alias| column.has_name(alias));

        (has_tag || has_alias) && !siblings.any(|name| column.has_name(name))
    }

    /// Records of earlier schemas still find it.
    pub fn rename(&mut self, name: &str) {
        let former = std::mem::replace(&mut self.name, name.to_owned());
        self.aliases.retain(|alias| alias != name);
        self.add_alias(&former);
    }

    pub fn add_alias(&mut self, alias: &str) {
        if !self.has_name(alias) {
            self.aliases.push(alias.to_owned());
        }
    }
}

/// The value of a new column in the rows that are older than it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Backfill {
    #[default]
    Null,
    Default,
    Unknown,
}

impl Backfill {
    /// `default` is the text of the plain value. For a default such as `now()` or `gen_random_uuid()`, Debezium
    /// declares the zero of the type.
    #[must_use]
    pub fn new(kind: Option<ColumnType>, is_optional: bool, default: Option<&str>) -> Self {
        let Some(default) = default else { return if is_optional { Self::Null } else { Self::Unknown } };

        let is_computed = match kind {
            Some(ColumnType::Date | ColumnType::Time { .. } | ColumnType::Timestamp { .. }) => {
                default == "0" || default.starts_with("1970-01-01")
            }
            Some(_) => default == "00000000-0000-0000-0000-000000000000",
            None => true,
        };
        if is_computed { Self::Unknown } else { Self::Default }
    }

    #[must_use]
    pub fn of(schema: &Schema) -> Self {
        let default = schema.default.as_ref().filter(|value| !value.is_null()).map(|value| match value {
            Value::Int32(number) | Value::Date(number) | Value::Time(number) => number.to_string(),
            Value::Int64(number) | Value::Timestamp(number) => number.to_string(),
            Value::String(text) => text.clone(),
            _ => String::new(),
        });
        Self::new(ColumnType::of(schema), schema.optional, default.as_deref())
    }
}

/// Tells the columns apart that have had one name in a polled table. It is 0 for the first, and rises with each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Generation(pub i64);

impl Generation {
    /// The name of the parameter in the schema of the row.
    #[must_use]
    pub fn parameter(field: &str) -> String {
        format!("klamm.generation.{field}")
    }

    pub fn read<'a>(field: &str, parameter: impl Fn(&str) -> Option<&'a str>) -> Self {
        Self(parameter(&Self::parameter(field)).and_then(|text| text.parse().ok()).unwrap_or(0))
    }

    #[must_use]
    pub fn of(field: &str, row: &Schema) -> Self {
        Self::read(field, |name| row.parameters.get(name).map(String::as_str))
    }
}

/// A top-level field of a record's schema.
#[derive(Clone, Debug, Default)]
pub struct DeclaredField {
    pub identity: Identity,
    pub kind: Option<ColumnType>,
    pub generation: Generation,
    pub backfill: Backfill,
    pub is_required: bool,
    pub is_key: bool,
}
