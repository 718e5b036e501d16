//! The state that is stored with each offset. The names of its fields are a format.

use crate::{
    failure::{Failure, Result},
    server::shared_name,
    view::StoredView,
};
use klamm_cdc_mysql_schema::{Catalog, Change, ChangeKind, ColumnHistory, Reference, TableName};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capture {
    /// It changes when the table is created, or gets rows that are not in the binlog.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub identity: String,
    /// Why it has changed, if the topic may have older rows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// See [`klamm_cdc::ListedTable::successor`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub successor: Option<u32>,
    /// The stream has created it with that identity.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_streamed_whole: bool,
    #[serde(default)]
    pub columns: ColumnHistory,
    /// The foreign keys whose cascades reach it.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub parents: BTreeSet<Reference>,
    /// See [`klamm_cdc::ListedTable::foreign_keys`].
    #[serde(default)]
    pub foreign_keys: u32,
    /// The view of the last query over all its rows. The stream passes that view only later, maybe in another session.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read: Option<StoredView>,
}

#[derive(Default)]
pub struct State {
    pub catalog: Catalog,
    /// The tables whose topics may have records.
    pub captures: BTreeMap<TableName, Capture>,
    /// The names whose topics may have rows of a table that was dropped, renamed or excluded.
    pub vacated: BTreeSet<TableName>,
    /// Debezium or the user wrote the offset, so any table's topic may have records. It ends with the backlog.
    pub is_inherited: bool,
    /// The settings that selected the databases. The catalog has an entry for every table in those.
    pub selection: String,
    /// The earlier names of tables, from the first that was captured.
    pub aliases: BTreeMap<TableName, BTreeSet<String>>,
    /// The helper tables of online schema changes, with the columns that their originals will have.
    pub helpers: BTreeMap<TableName, ColumnHistory>,
    /// The catalog has the inputs of generated columns.
    pub has_inputs: bool,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    catalog: String,
    captures: Vec<(TableName, Capture)>,
    vacated: BTreeSet<TableName>,
    is_inherited: bool,
    selection: String,
    #[serde(default)]
    aliases: Vec<(TableName, BTreeSet<String>)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    helpers: Vec<(TableName, ColumnHistory)>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_inputs: bool,
}

impl State {
    pub fn follow_name(&mut self, change: &Change, is_captured: bool) {
        match &change.kind {
            ChangeKind::Renamed { from } if is_captured || self.aliases.contains_key(from) => {
                let mut aliases = self.aliases.remove(from).unwrap_or_default();
                aliases.insert(shared_name(from).to_string());
                self.aliases.insert(change.name.clone(), aliases);
            }
            ChangeKind::Dropped => drop(self.aliases.remove(&change.name)),
            _ => {}
        }
    }

    pub fn encode(&self) -> String {
        let captures = self.captures.clone().into_iter().collect();
        let stored = Stored {
            catalog: self.catalog.encode(),
            captures,
            vacated: self.vacated.clone(),
            is_inherited: self.is_inherited,
            selection: self.selection.clone(),
            has_inputs: self.has_inputs,
            helpers: self.helpers.clone().into_iter().collect(),
            aliases: self.aliases.clone().into_iter().collect(),
        };

        serde_json::to_string(&stored).expect("it has no map")
    }

    pub fn decode(text: &str) -> Result<Self> {
        let Stored { catalog, captures, vacated, is_inherited, selection, aliases, helpers, has_inputs } =
            serde_json::from_str(text).map_err(|error| {
                Failure::damaged(format!("the stored table definitions are damaged: {error}"))
            })?;

        Ok(Self {
            catalog: Catalog::decode(&catalog)?,
            captures: captures.into_iter().collect(),
            vacated,
            is_inherited,
            selection,
            has_inputs,
            helpers: helpers.into_iter().collect(),
            aliases: aliases.into_iter().collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::offset::Offset;
    use serde_json::Value;

    #[test]
    fn the_offset_and_the_definitions_of_b3454a48_open_whole() {
        let fixture: Value = include_str!("../../../core/fixtures/mariadb-1.json").parse().unwrap();
        let mut stored = fixture["offset"].as_object().unwrap().clone();
        let offset = Offset::parse(&stored).unwrap();
        stored.remove("klamm");
        assert_eq!(offset.fields(), stored);

        let definitions = fixture["definitions"].as_str().unwrap();
        let state = super::State::decode(definitions).unwrap();
        assert_eq!(
            state.encode().replace(r#","foreign_keys":0"#, ""),
            definitions
                .replace(r#","added":["cost"]"#, "")
                .replace(r#","added":[]"#, "")
                .replace(r#","has_cascade":false"#, "")
                .replace(r#","has_cascade":null"#, "")
        );

        let items = super::TableName { database: "test".into(), table: "items".into() };
        let columns = &state.catalog.table(&items).unwrap().columns;
        assert_eq!(Vec::from_iter(columns.iter().map(|column| column.name.as_str())), ["id", "note", "cost"]);
    }
}
