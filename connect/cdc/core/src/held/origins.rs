//! The tables with hidden columns, of which another table can be a copy.

use crate::{Config, TableName};
use klamm_connect_core::{Problem, common::HiddenFields};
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
        // An SMT without a predicate also gets the records of a copy.
        let mut transforms = Vec::new();
        for transform in config.transforms_of(name, true)? {
            transforms.extend(config.matches_predicate(transform, name)?.map(|_| transform));
        }
        let by_smt = HiddenFields::of_transforms(&config.settings, &transforms);

        let mut hidden = Vec::new();
        for column in columns {
            if by_smt.may_have(column) || config.visible_length(&format!("{name}.{column}"))? < usize::MAX {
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

            let transforms = config.transforms_of(name, false)?;
            let shown = config.visible_length(&format!("{name}.{column}"))?;
            if shown == 0 || HiddenFields::of_transforms(&config.settings, &transforms).has(column) {
                continue;
            }

            for table in tables.iter().filter(|table| *table != name) {
                let mut escaped = config.transforms_of(table, true)?;
                escaped.retain(|transform| !transforms.contains(transform));

                if HiddenFields::of_transforms(&config.settings, &escaped).may_have(column)
                    || config.visible_length(&format!("{table}.{column}"))? < shown
                {
                    return Ok(Some(HiddenColumn { table: table.clone(), column: column.clone() }));
                }
            }
        }
        Ok(None)
    }
}
