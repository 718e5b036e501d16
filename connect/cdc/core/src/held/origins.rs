//! The tables with hidden columns, of which another table can be a copy.

use crate::{Config, TableName};
use klamm_connect_core::Problem;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HiddenColumn {
    pub table: TableName,
    pub column: String,
}

/// One stands for all partitions or tenants.
#[derive(Clone, Serialize, Deserialize)]
struct Origin {
    tables: BTreeSet<TableName>,
    columns: Vec<String>,
    hidden: Vec<String>,
}

/// It has each set of columns that such a table has had, because a backup often precedes a `DROP`.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Origins(Vec<Origin>);

impl Origins {
    /// Returns true if it has changed.
    pub fn learn(&mut self, config: &Config, name: &TableName, columns: &[String]) -> Result<bool, Problem> {
        let by_smt = config.hidden_fields(name, true)?;
        let mut hidden = Vec::new();
        for column in columns {
            if by_smt.has(column) || config.visible_length(&format!("{name}.{column}"))? < usize::MAX {
                hidden.push(column.clone());
            }
        }
        if hidden.is_empty() {
            return Ok(false);
        }

        if let Some(known) =
            self.0.iter_mut().find(|known| known.hidden == hidden && known.columns == columns)
        {
            return Ok(known.tables.insert(name.clone()));
        }
        self.0.push(Origin { tables: [name.clone()].into(), columns: columns.to_vec(), hidden });
        Ok(true)
    }

    /// Returns a hidden column of a table that this one resembles, if one of `columns` would show more of it.
    /// `recorded` counts whatever the resemblance, and a column for which `is_judged` is false does not.
    pub fn find_exposed(
        &self,
        config: &Config,
        (name, columns): (&TableName, &[String]),
        recorded: Option<&HiddenColumn>,
        is_judged: impl Fn(&String) -> bool,
    ) -> Result<Option<HiddenColumn>, Problem> {
        // An old backup lacks the newest columns, and a history table has further ones.
        let similar = self.0.iter().filter(|origin| {
            let shared = origin.columns.iter().filter(|column| columns.contains(column));
            shared.count() * 5 >= origin.columns.len() * 4
        });
        let recorded = recorded.map(|hidden| (&hidden.column, BTreeSet::from([hidden.table.clone()])));
        let hidden = similar.flat_map(|origin| origin.hidden.iter().map(|column| (column, &origin.tables)));

        for (column, tables) in recorded.iter().map(|(column, tables)| (*column, tables)).chain(hidden) {
            if !columns.contains(column) || !is_judged(column) || !config.filter.has_column(name, column)? {
                continue;
            }

            let shown = visible_length(config, name, column, false)?;
            for table in tables.iter().filter(|table| shown > 0 && *table != name) {
                if visible_length(config, table, column, true)? < shown {
                    return Ok(Some(HiddenColumn { table: table.clone(), column: column.clone() }));
                }
            }
        }
        Ok(None)
    }
}

/// Where it is unknown whether an SMT applies, it hides the column of an origin, and not that of a copy.
fn visible_length(
    config: &Config,
    table: &TableName,
    column: &str,
    is_origin: bool,
) -> Result<usize, Problem> {
    if config.hidden_fields(table, is_origin)?.has(column) {
        return Ok(0);
    }
    config.visible_length(&format!("{table}.{column}"))
}
