//! Gives the columns of a table their ids, from what the catalog shows at each poll.
//!
//! PostgreSQL numbers its columns. Elsewhere a column is known by its name, so a rename is a drop and an add.

use crate::database::Column;
use klamm_connect_api::Position;
use klamm_connect_core::evolution::{ColumnDescription, ColumnType, TableDescription};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const ENTRY: &str = "columns";

/// The name, number and default of a column.
type Place = (String, Option<i32>, Option<String>);

/// As of the last poll.
#[derive(Clone, Serialize, Deserialize)]
pub struct KnownColumns {
    pub description: TableDescription,
    /// In the order of the description.
    layout: Vec<Place>,
    /// PostgreSQL's id of the table to which the numbers belong.
    oid: Option<String>,
    next_id: u32,
}

fn layout_of(columns: &[Column]) -> Vec<Place> {
    columns.iter().map(|column| (column.name.clone(), column.number, column.default.clone())).collect()
}

impl KnownColumns {
    /// `table` also names the connector.
    pub fn first(table: &str, columns: &[Column], now_ms: u64) -> Self {
        let types = columns.iter().map(|column| (column.name.clone(), column.column_type()));
        Self::begin(table, layout_of(columns), types.collect(), now_ms)
    }

    /// `types` may also have dropped columns.
    fn begin(
        table: &str,
        layout: Vec<Place>,
        mut types: BTreeMap<String, Option<ColumnType>>,
        now_ms: u64,
    ) -> Self {
        let columns = layout.iter().zip(0..).map(|((name, ..), id)| ColumnDescription {
            id,
            name: name.clone(),
            kind: types.remove(name).flatten(),
            ..ColumnDescription::default()
        });

        let mut description = TableDescription::first(table, columns.collect(), now_ms);
        description.retired.extend(types.keys().map(|name| name.to_lowercase()));
        Self { description, next_id: layout.len() as u32, layout, oid: None }
    }

    /// A note of b3454a48 has no description.
    pub fn read(table: &str, note: &Position, now_ms: u64) -> Option<Self> {
        let text = |name: &str| note.get(name)?.as_str();
        if let Some(text) = text(ENTRY) {
            return serde_json::from_str(text).ok();
        }

        let layout = serde_json::from_str(text("layout")?).ok()?;
        Some(Self::begin(table, layout, serde_json::from_str(text("types")?).ok()?, now_ms))
    }

    pub fn write(&self, note: &mut Position) {
        note.insert(ENTRY.to_owned(), serde_json::json!(self).to_string().into());
    }

    /// The caller sets the initial values of new columns. With `is_wary`, any doubt counts as a conversion.
    pub fn next(&self, columns: &[Column], oid: Option<String>, is_wary: bool, now_ms: u64) -> Self {
        let places = self.find_places(columns, oid.is_some() && oid == self.oid);
        let mut next_id = self.next_id;
        let mut described = Vec::new();

        for (index, column) in columns.iter().enumerate() {
            let before = places[index].map(|place| &self.description.columns[place]);
            let is_converted = self.seems_converted(column, &places, index, is_wary);

            described.push(ColumnDescription {
                id: before.map_or(next_id, |before| before.id),
                name: column.name.clone(),
                kind: column.column_type(),
                revision: before.map_or(0, |before| before.revision + u32::from(is_converted)),
                ..ColumnDescription::default()
            });
            next_id += u32::from(before.is_none());
        }

        Self {
            description: self.description.next(described, now_ms),
            layout: layout_of(columns),
            oid,
            next_id,
        }
    }

    /// Returns the former position of each column.
    fn find_places(&self, columns: &[Column], is_same_table: bool) -> Vec<Option<usize>> {
        let by_number =
            |column: &Column| self.layout.iter().position(|(_, number, _)| *number == column.number);

        // A restored dump closes the gaps between the numbers, so only a higher one shows another column.
        let by_name = |column: &Column| {
            self.layout.iter().position(|(name, number, _)| *name == column.name && *number >= column.number)
        };
        let highest = self.layout.last().and_then(|(_, number, _)| *number);
        let keeps_gaps = columns.iter().all(|column| column.number > highest || by_number(column).is_some());

        let find = |column| if is_same_table && keeps_gaps { by_number(column) } else { by_name(column) };
        columns.iter().map(find).collect()
    }

    /// A new type can come with `USING`. MySQL shows the same after an `ALTER` that keeps the values as after a drop
    /// and an add. The latter is likely if the column stands where `ADD` puts one, and no new type explains it.
    fn seems_converted(
        &self,
        column: &Column,
        places: &[Option<usize>],
        index: usize,
        is_wary: bool,
    ) -> bool {
        let Some(place) = places[index] else { return false };
        let is_retyped = self.description.columns[place].kind != column.column_type();
        let (_, None, default @ Some(_)) = &self.layout[place] else { return is_wary && is_retyped };

        let is_overtaken = places[..index].iter().any(|ahead| *ahead > Some(place));
        let is_last = places[index + 1..].iter().all(Option::is_none);
        let has_new_default = *default != column.default;
        let follows_new_column = places[..index].last() == Some(&None);

        let is_likely = is_overtaken || (is_last && has_new_default && !is_retyped);
        is_likely || (is_wary && (follows_new_column || is_retyped || has_new_default))
    }
}
