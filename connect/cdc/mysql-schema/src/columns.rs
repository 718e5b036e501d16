//! The columns of a table as Connect fields, and their cells in snapshots.

use crate::{
    Column, Table,
    error::{Error, Result},
    values::Codec,
};
use klamm_connect_api::Misfit;
use klamm_connect_core::{Field, Key, Type, Value};
use std::sync::Arc;

/// The settings that choose among the representations of a type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mapping {
    pub modes: klamm_cdc::Mapping,
    /// `bigint.unsigned.handling.mode=precise`.
    pub precise_unsigned_bigint: bool,
    pub allows_zero_dates: bool,
}

impl Mapping {
    pub const UNSIGNED_BIGINT: Key = Key::new(
        "bigint.unsigned.handling.mode",
        Type::Choice(&["long", "precise"]),
        "long",
        "The type for BIGINT UNSIGNED columns: int64, which refuses larger values, or a decimal.",
    );
    pub const ZERO_DATES: Key = Key::new(
        "klamm.allow.zero.dates",
        Type::Boolean,
        "false",
        "Accepts that a zero date becomes null, or in a NOT NULL column its default. Otherwise a health check fails.",
    );

    #[must_use]
    pub fn of(config: &klamm_cdc::Config) -> Self {
        let precise_unsigned_bigint = config.settings.choice(&Self::UNSIGNED_BIGINT) == "precise";
        let allows_zero_dates = config.settings.flag(&Self::ZERO_DATES);
        Self { modes: config.mapping, precise_unsigned_bigint, allows_zero_dates }
    }
}

/// Is told of each value that was replaced, with the name of its column.
pub(crate) type Observer = Arc<dyn Fn(Misfit, &str) + Send + Sync>;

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

    /// Reports each value that is replaced, such as a zero date, with the name of its column.
    #[must_use]
    pub fn on_misfit(mut self, observer: impl Fn(Misfit, &str) + Send + Sync + 'static) -> Self {
        let observer: Observer = Arc::new(observer);
        for codec in &mut self.codecs {
            codec.observer = Some(observer.clone());
        }
        self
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
