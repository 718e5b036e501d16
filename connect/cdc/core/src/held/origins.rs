//! The tables with hidden columns, of which another table can be a copy.

use crate::{Config, TableName};
use klamm_connect_core::{Problem, common::HiddenFields};
use serde::{Deserialize, Serialize};

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HiddenColumn {
    pub table: TableName,
    pub column: String,
}

#[derive(Clone, Serialize, Deserialize)]
struct Origin {
    name: TableName,
    columns: Vec<String>,
    hidden: Vec<String>,
}

/// It has each set of columns that such a table has had, because a backup often precedes a `DROP`.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Origins(Vec<Origin>);

/// What the settings show of a table's columns.
struct Exposure<'a> {
    config: &'a Config,
    table: &'a TableName,
    by_smt: HiddenFields,
}

impl<'a> Exposure<'a> {
    fn of(config: &'a Config, table: &'a TableName) -> Result<Self, Problem> {
        Ok(Self { config, table, by_smt: config.hidden_fields(table)? })
    }

    fn visible_length(&self, column: &str) -> Result<usize, Problem> {
        if self.by_smt.may_have(column) {
            return Ok(0);
        }
        self.config.visible_length(&format!("{}.{column}", self.table))
    }
}

impl HiddenColumn {
    /// True if the column of the same name in `table` would show more.
    pub fn is_exposed_by(&self, config: &Config, table: &TableName) -> Result<bool, Problem> {
        let length = |table| Exposure::of(config, table)?.visible_length(&self.column);
        Ok(length(&self.table)? < length(table)? && config.filter.has_column(table, &self.column)?)
    }
}

impl Origins {
    /// Returns true if it has changed.
    pub fn learn(&mut self, config: &Config, name: &TableName, columns: &[String]) -> Result<bool, Problem> {
        let exposure = Exposure::of(config, name)?;
        let mut hidden = Vec::new();
        for column in columns {
            hidden.extend((exposure.visible_length(column)? < usize::MAX).then(|| column.clone()));
        }

        // One stands for all partitions or tenants.
        let is_known = self.0.iter().any(|known| known.hidden == hidden && known.columns == columns);
        let is_new = !hidden.is_empty() && !is_known;
        self.0.extend(is_new.then(|| Origin { name: name.clone(), columns: columns.to_vec(), hidden }));
        Ok(is_new)
    }

    /// Returns the hidden columns of each origin that a table with these columns resembles.
    pub fn resembling<'a>(&'a self, columns: &'a [String]) -> impl Iterator<Item = HiddenColumn> + 'a {
        // An old backup lacks the newest columns, and a history table has further ones.
        let similar = self.0.iter().filter(|origin| {
            let shared = || origin.columns.iter().filter(|column| columns.contains(column)).count();
            origin.hidden.iter().any(|column| columns.contains(column))
                && shared() * 5 >= origin.columns.len() * 4
        });
        similar.flat_map(|origin| {
            origin
                .hidden
                .iter()
                .map(|column| HiddenColumn { table: origin.name.clone(), column: column.clone() })
        })
    }
}
