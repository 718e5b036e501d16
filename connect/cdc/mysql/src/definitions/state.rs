//! The state that is stored with each offset. The names of its fields are a format.

use crate::{
    failure::{Failure, Result},
    server::shared_name,
    view::StoredView,
};
use klamm_cdc::journal::{self, Journal, MapEdit};
use klamm_cdc_mysql_schema::{Catalog, CatalogEdit, Change, ChangeKind, ColumnHistory, Reference, TableName};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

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

#[derive(Clone, Default, PartialEq)]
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

/// A further line of the state.
#[derive(Serialize, Deserialize)]
struct Edit {
    catalog: CatalogEdit,
    captures: MapEdit<TableName, Capture>,
    aliases: MapEdit<TableName, BTreeSet<String>>,
    helpers: MapEdit<TableName, ColumnHistory>,
    /// Set if one of these has changed.
    others: Option<Others>,
}

/// `vacated`, `is_inherited`, `selection` and `has_inputs`.
type Others = (BTreeSet<TableName>, bool, String, bool);

impl State {
    /// Returns the text to store.
    pub fn update(&self, journal: &mut Journal<Self>) -> Arc<str> {
        journal.update(|copy| copy.follow(self), || (self.encode(), self.clone()))
    }

    fn follow(&mut self, current: &Self) -> Option<Edit> {
        let Self { catalog, captures, vacated, is_inherited, selection, aliases, helpers, has_inputs } =
            current;
        let others = (vacated.clone(), *is_inherited, selection.clone(), *has_inputs);

        let edit = Edit {
            catalog: CatalogEdit::follow(&mut self.catalog, catalog),
            captures: MapEdit::follow(&mut self.captures, captures),
            aliases: MapEdit::follow(&mut self.aliases, aliases),
            helpers: MapEdit::follow(&mut self.helpers, helpers),
            others: (self.replace_others(others.clone()) != others).then_some(others),
        };
        let has_same_maps = edit.captures.is_empty() && edit.aliases.is_empty() && edit.helpers.is_empty();
        (!has_same_maps || !edit.catalog.is_empty() || edit.others.is_some()).then_some(edit)
    }

    fn apply(&mut self, Edit { catalog, captures, aliases, helpers, others }: Edit) {
        catalog.apply(&mut self.catalog);
        captures.apply(&mut self.captures);
        aliases.apply(&mut self.aliases);
        helpers.apply(&mut self.helpers);
        if let Some(others) = others {
            self.replace_others(others);
        }
    }

    fn replace_others(&mut self, (vacated, is_inherited, selection, has_inputs): Others) -> Others {
        (
            std::mem::replace(&mut self.vacated, vacated),
            std::mem::replace(&mut self.is_inherited, is_inherited),
            std::mem::replace(&mut self.selection, selection),
            std::mem::replace(&mut self.has_inputs, has_inputs),
        )
    }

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
        let (stored, edits) = journal::read(text).map_err(|error| {
            Failure::damaged(format!("the stored table definitions are damaged: {error}"))
        })?;
        let Stored { catalog, captures, vacated, is_inherited, selection, aliases, helpers, has_inputs } =
            stored;

        let mut state = Self {
            catalog: Catalog::decode(&catalog)?,
            captures: captures.into_iter().collect(),
            vacated,
            is_inherited,
            selection,
            has_inputs,
            helpers: helpers.into_iter().collect(),
            aliases: aliases.into_iter().collect(),
        };
        edits.into_iter().for_each(|edit| state.apply(edit));
        Ok(state)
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

    #[test]
    fn the_state_of_many_tables_grows_by_the_one_that_changes() {
        use super::{Journal, State, TableName};

        let fixture: Value = include_str!("../../../core/fixtures/mariadb-2.json").parse().unwrap();
        let mut state = State::decode(fixture["definitions"].as_str().unwrap()).unwrap();
        let name = |number: usize| TableName::new("many", format!("t{number}"));

        let (model, capture) = state.captures.clone().pop_first().unwrap();
        let table = (**state.catalog.table(&model).unwrap()).clone();
        for number in 0..400 {
            state.catalog.insert(name(number), table.clone());
            state.captures.insert(name(number), capture.clone());
        }

        let mut journal = Journal::default();
        let mut last = state.update(&mut journal);
        let edits: [&dyn Fn(&mut State); _] = [
            &|state| state.captures.get_mut(&name(1)).unwrap().foreign_keys += 1,
            &|state| state.catalog.insert_unknown(name(2)),
            &|state| drop(state.catalog.remove(&name(3))),
            &|state| state.catalog.insert(TableName::new("other", "t"), table.clone()),
            &|state| state.catalog.set_database_charset("many", "latin1"),
            &|state| _ = state.vacated.insert(name(3)),
            &|state| drop(state.aliases.insert(name(4), ["a".to_owned()].into())),
            &|state| drop(state.helpers.insert(name(5), capture.columns.clone())),
        ];

        for edit in edits {
            edit(&mut state);
            let text = state.update(&mut journal);
            assert!(text.strip_prefix(&*last).unwrap().len() < last.len() / 200);
            assert!(State::decode(&text).unwrap() == state);
            last = text;
        }
    }
}
