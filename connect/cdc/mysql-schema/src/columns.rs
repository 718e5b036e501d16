//! The columns of a table as Connect fields, and their cells in snapshots.

use crate::{
    Column, Table,
    error::{Error, Result},
    values::Codec,
};
use klamm_connect_core::{Field, Key, Type, Value};
use std::sync::Arc;

/// The settings that choose among the representations of a type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mapping {
    pub modes: klamm_cdc::Mapping,
    /// `bigint.unsigned.handling.mode=precise`.
    pub precise_unsigned_bigint: bool,
    /// The user has chosen `long`, and so negative numbers from 2^63.
    pub wraps_unsigned_bigint: bool,
}

impl Mapping {
    pub const UNSIGNED_BIGINT: Key = Key::optional(
        "bigint.unsigned.handling.mode",
        Type::Choice(&["long", "precise"]),
        "The type for BIGINT UNSIGNED: int64, which is negative from 2^63, or a decimal. Without it, the type is \
         int64, and a header has the larger values.",
    );

    #[must_use]
    pub fn of(config: &klamm_cdc::Config) -> Self {
        let mode = config.settings.choice(&Self::UNSIGNED_BIGINT);
        Self {
            modes: config.mapping,
            precise_unsigned_bigint: mode == "precise",
            wraps_unsigned_bigint: mode == "long",
        }
    }
}

pub struct Columns {
    pub(crate) table: Arc<Table>,
    pub(crate) codecs: Vec<Codec>,
    fields: Vec<Field>,
}

impl Columns {
    /// A column that is neither `wanted` nor in the key is not converted, and always gives null.
    pub fn new(table: &Arc<Table>, mapping: &Mapping, wanted: &dyn Fn(&str) -> bool) -> Result<Self> {
        if table.system_versioned {
            // The binlog shows its history as inserted rows, and a deletion as an update.
            return Err(Error::Unsupported("a system-versioned table".to_owned()));
        }

        let key = table.key();
        let mut columns = Self { table: table.clone(), codecs: Vec::new(), fields: Vec::new() };

        for (position, column) in table.columns.iter().enumerate() {
            let is_wanted = key.contains(&position) || wanted(&column.name);
            let codec =
                Codec::new(column, *mapping, is_wanted).map_err(|error| error.in_column(&column.name))?;

            columns.fields.push(Field { name: column.name.clone(), schema: codec.schema.clone() });
            columns.codecs.push(codec);
        }
        Ok(columns)
    }

    #[must_use]
    pub fn fields(&self) -> &[Field] {
        &self.fields
    }

    #[must_use]
    pub fn lengths(&self) -> Vec<Option<u32>> {
        self.table.columns.iter().map(Column::reported_length).collect()
    }

    /// The expression with which a snapshot selects a column.
    #[must_use]
    pub fn select(&self, index: usize) -> String {
        self.codecs[index].select()
    }

    /// Converts a result of [`Columns::select`] in the text protocol. The session has `utf8mb4`, UTC and an empty
    /// `sql_mode`.
    pub fn snapshot_value(&self, index: usize, cell: Option<&[u8]>) -> Result<Value> {
        let codec = &self.codecs[index];
        let Some(cell) = cell.filter(|_| codec.is_wanted) else { return Ok(Value::Null) };

        codec.snapshot_value(cell).map_err(|error| error.in_column(&codec.column.name))
    }

    /// Turns such a result into a literal that compares with the column in the order of its index.
    pub fn key_literal(&self, index: usize, cell: &[u8]) -> Result<String> {
        let codec = &self.codecs[index];
        codec.key_literal(cell).map_err(|error| error.in_column(&codec.column.name))
    }
}
