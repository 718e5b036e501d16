//! Finds out what records would store in the columns as they are.

use super::{REST, Rows, Sealed, growth::Growth};
use crate::error::Result;
use iceberg::spec::PrimitiveType;
use klamm_connect_columns::Datum;
use std::collections::BTreeSet;

/// A field, and its column if the table has one.
#[derive(Clone, PartialEq, Eq)]
pub struct Compared {
    pub field: String,
    pub column: Option<String>,
}

impl Rows {
    /// Returns the rows for these values, and the `fields` without those whose columns a user has dropped.
    pub fn preview(
        mut self,
        values: &[&Datum<'_>],
        fields: &BTreeSet<&str>,
    ) -> Result<(Sealed, Vec<Compared>)> {
        const FROZEN: &str = "frozen columns need nothing";
        let mut growth = Growth::frozen(self.growth.dialect);
        growth.rules = self.growth.rules.clone();
        self.reserve(REST, Some(PrimitiveType::String));

        let mut compared = Vec::new();
        for &field in fields {
            if !growth.is_dropped(&self.root, field) {
                let at = growth.locate(&mut self.root, field, fields.iter().copied(), 0).expect(FROZEN);
                let column = at.map(|at| self.root.children()[at].name.clone());
                compared.push(Compared { field: field.to_owned(), column });
            }
        }

        for value in values {
            growth.nulls = 0;
            if let Some(json) =
                growth.push_members(&mut self.root, value.members(), 0).expect(FROZEN).finish()
            {
                self.root.children_mut()[self.rest].store(&Datum::Text(json.into()));
            }
            self.root.end();
        }
        Ok((self.seal()?, compared))
    }
}
