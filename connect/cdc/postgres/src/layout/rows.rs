//! Rows from cells.

use super::Layout;
use crate::{
    pgoutput::{Cell, OldRow},
    types::{self, Refusal},
};
use klamm_cdc::{Cursor, Row};
use klamm_connect_api::{Error, Misfit, Result};
use klamm_connect_core::{Kind, Schema, Value};
use std::sync::Arc;

const NO_PLACEHOLDER: Misfit = Misfit {
    cause: "unchanged-toast",
    remedy: "Updates have null in place of an unchanged TOAST value, because its type has no placeholder. Run \
             ALTER TABLE ... REPLICA IDENTITY FULL.",
};

impl Layout {
    pub fn row(&mut self, cells: &[Cell<'_>]) -> Result<Row> {
        self.read_row(cells, true)
    }

    pub fn old_row(&mut self, old: &OldRow<'_>) -> Result<Row> {
        self.read_row(&old.cells, old.is_complete)
    }

    /// The fields whose values are unchanged TOAST values.
    pub fn unavailable(&self, cells: &[Cell<'_>]) -> Vec<usize> {
        (0..self.columns.len()).filter(|index| cells[self.columns[*index].cell] == Cell::Unchanged).collect()
    }

    /// The texts of the key as a JSON array.
    pub fn cursor(&self, cells: &[Cell<'_>]) -> Cursor {
        serde_json::Value::from_iter(self.key_cells().map(|cell| cells[cell].text())).to_string()
    }

    fn read_row(&mut self, cells: &[Cell<'_>], is_complete: bool) -> Result<Row> {
        let width = self.relation.columns.len();
        if cells.len() != width {
            let name = &self.table.name;
            return Err(Error::Fatal(format!(
                "a row of {name} has {} columns instead of {width}",
                cells.len()
            )));
        }

        let mut row = Vec::with_capacity(self.columns.len());
        for (index, column) in self.columns.iter().enumerate() {
            let schema = &self.table.columns[index].schema;
            let value = match cells[column.cell] {
                Cell::Text(text) => column.codec.read(text, schema, &self.options),
                Cell::Null if is_complete => Ok(Value::Null),
                Cell::Null => Ok(column.zero.clone()),
                Cell::Unchanged => types::placeholder(&column.codec, schema, &self.options)
                    .ok_or(Refusal::Misfit(NO_PLACEHOLDER)),
            };
            let value = value.or_else(|refusal| self.replace_or_refuse(index, refusal))?;

            if let Some(relaxed) = relax(schema, &value) {
                Arc::make_mut(&mut self.table).columns[index].schema = relaxed.shared();
            }
            row.push(value);
        }
        Ok(row)
    }

    fn replace_or_refuse(&self, index: usize, refusal: Refusal) -> Result<Value> {
        let field = format!("{}.{}", self.table.name, self.table.columns[index].name);

        match refusal {
            Refusal::Malformed => Err(Error::Fatal(format!("a value of {field} is not valid for its type"))),
            Refusal::Misfit(misfit) if self.refuses_misfits || self.table.key.contains(&index) => {
                let (_, advice) = misfit.remedy.split_once(". ").unwrap_or_default();
                Err(Error::Fatal(format!(
                    "a value of {field} does not fit its field ({}). {advice}",
                    misfit.cause
                )))
            }
            Refusal::Misfit(misfit) if misfit.cause == NO_PLACEHOLDER.cause && self.has_headers => {
                Ok(Value::Null)
            }
            Refusal::Misfit(misfit) => {
                self.remarks.count_misfits(misfit, &field, 1);
                Ok(Value::Null)
            }
        }
    }
}

/// Returns a wider schema for a null that this one forbids, as when a column became `NOT NULL` after the row.
fn relax(schema: &Schema, value: &Value) -> Option<Schema> {
    match (value, &schema.kind) {
        (Value::Null, _) if !schema.optional => {
            Some(Schema { optional: true, default: None, ..schema.clone() })
        }
        (Value::Array(items), Kind::Array(item)) if !item.optional && items.iter().any(Value::is_null) => {
            Some(Schema { kind: Kind::Array(relax(item, &Value::Null)?.shared()), ..schema.clone() })
        }
        _ => None,
    }
}
