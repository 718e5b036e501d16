//! The definitions of tables at one position of the binlog.

use crate::{
    Server, Statement, Table, TableName, charset,
    ddl::{self, Action, Definition, Session},
    error::{Error, Result},
};
use klamm_cdc::journal::MapEdit;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc};

const FORMAT: &str = "1";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Catalog {
    databases: BTreeMap<String, Database>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Database {
    charset: Option<String>,
    /// `None` for a table that exists with an unknown definition. `CREATE TABLE IF NOT EXISTS` must not define it.
    tables: BTreeMap<String, Option<Arc<Table>>>,
}

/// The difference between two catalogs. The names of its fields are a format.
#[derive(Serialize, Deserialize)]
pub struct CatalogEdit {
    dropped: Vec<String>,
    changed: Vec<DatabaseEdit>,
}

#[derive(Serialize, Deserialize)]
struct DatabaseEdit {
    name: String,
    charset: Option<String>,
    tables: MapEdit<String, Option<Arc<Table>>>,
}

impl CatalogEdit {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.dropped.is_empty() && self.changed.is_empty()
    }

    /// Makes `copy` equal to `current`, and returns what that took.
    pub fn follow(copy: &mut Catalog, current: &Catalog) -> Self {
        let dropped = copy.databases.extract_if(.., |name, _| !current.databases.contains_key(name));
        let dropped = dropped.map(|(name, _)| name).collect();

        let mut changed = Vec::new();
        for (name, database) in &current.databases {
            if copy.databases.get(name) != Some(database) {
                let known = copy.databases.entry(name.clone()).or_default();
                known.charset.clone_from(&database.charset);

                let tables = MapEdit::follow(&mut known.tables, &database.tables);
                changed.push(DatabaseEdit { name: name.clone(), charset: database.charset.clone(), tables });
            }
        }
        Self { dropped, changed }
    }

    pub fn apply(self, catalog: &mut Catalog) {
        catalog.databases.retain(|name, _| !self.dropped.contains(name));

        for DatabaseEdit { name, charset, tables } in self.changed {
            let database = catalog.databases.entry(name).or_default();
            database.charset = charset;
            tables.apply(&mut database.tables);
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub name: TableName,
    pub kind: ChangeKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    Created,
    Altered,
    Renamed {
        from: TableName,
    },
    Dropped,
    Truncated,
    /// Rows came or went without row events, such as those of a dropped partition.
    RowsReplaced,
}

impl Change {
    /// True if the table is selected under its old or its new name.
    pub fn concerns(&self, is_selected: &dyn Fn(&TableName) -> bool) -> bool {
        is_selected(&self.name) || matches!(&self.kind, ChangeKind::Renamed { from } if is_selected(from))
    }
}

impl Catalog {
    pub fn insert(&mut self, name: TableName, table: Table) {
        self.set(name, Some(Arc::new(table)));
    }

    /// Records that a table exists, and that its definition is unknown.
    pub fn insert_unknown(&mut self, name: TableName) {
        self.set(name, None);
    }

    pub fn remove(&mut self, name: &TableName) -> Option<Arc<Table>> {
        self.databases.get_mut(&name.database)?.tables.remove(&name.table)?
    }

    pub fn set_database_charset(&mut self, database: &str, charset: &str) {
        self.databases.entry(database.to_owned()).or_default().charset =
            Some(charset::canonical_name(charset));
    }

    pub fn names(&self) -> impl Iterator<Item = TableName> {
        self.databases
            .iter()
            .flat_map(|(name, database)| database.tables.keys().map(move |table| TableName::new(name, table)))
    }

    pub fn table(&self, name: &TableName) -> Result<&Arc<Table>> {
        self.entry(name).and_then(Option::as_ref).ok_or_else(|| Error::UnknownTable(name.clone()))
    }

    #[must_use]
    pub fn encode(&self) -> String {
        format!("{FORMAT}:{}", serde_json::to_string(self).expect("all maps have strings as keys"))
    }

    pub fn decode(text: &str) -> Result<Self> {
        let damaged = Error::Damaged("stored table definitions");

        match text.split_once(':') {
            Some((FORMAT, json)) => serde_json::from_str(json).map_err(|_| damaged),
            Some((format, _)) if format.parse::<u32>().is_ok() => Err(Error::NewerFormat),
            _ => Err(damaged),
        }
    }

    /// Follows a statement, and returns what it did to captured tables.
    ///
    /// A table whose statement cannot be followed becomes unknown. That is an error if the table is captured, and the
    /// catalog has then still taken the rest of the statement.
    pub fn apply(
        &mut self,
        statement: &Statement,
        server: &Server,
        captured: &dyn Fn(&TableName) -> bool,
    ) -> Result<Vec<Change>> {
        let session = Session::of_statement(statement, server)?;
        let mut changes = Vec::new();
        let mut outcome = Ok(());

        for action in ddl::parse(&session.decode(statement.sql), &session)? {
            let before = changes.len();
            match &action {
                Action::Create { name, if_not_exists: true, .. } if self.may_exist(name, captured) => {
                    continue;
                }
                Action::DropDatabase(database) => {
                    let dropped = self.names().filter(|name| name.database == *database && captured(name));
                    changes.extend(dropped.map(|name| Change { name, kind: ChangeKind::Dropped }));
                }
                _ => changes.extend(action.change().filter(|change| change.concerns(captured))),
            }

            let result = self.perform(action, &session);
            if changes.len() > before {
                outcome = outcome.and(result);
            }
        }
        outcome.map(|()| changes)
    }

    /// The caller has listed all captured tables, and all tables of the databases whose character set it gave.
    fn may_exist(&self, name: &TableName, captured: &dyn Fn(&TableName) -> bool) -> bool {
        self.entry(name).is_some() || (self.charset(&name.database).is_none() && !captured(name))
    }

    fn perform(&mut self, action: Action, session: &Session) -> Result<()> {
        match action {
            Action::Create { name, definition: Definition::Clauses(clauses), .. } => {
                let charset = self.charset(&name.database);
                let empty = Table { charset: charset.map(str::to_owned), ..Table::default() };
                let table = clauses.and_then(|clauses| empty.altered(*clauses, charset, session));
                return self.define(name, table);
            }
            Action::Create { name, definition: Definition::Like(model), .. } => {
                self.set(name, self.table(&model).ok().cloned());
            }
            Action::Create { name, definition: Definition::Sequence, .. } => {
                self.insert(name, Table { sequence: true, ..Table::default() });
            }
            Action::Alter(name, clauses) => {
                let Ok(old) = self.table(&name) else { return Ok(()) };
                let table =
                    clauses.and_then(|clauses| old.altered(clauses, self.charset(&name.database), session));
                return self.define(name, table);
            }
            Action::Rename { from, to } => {
                let table = self.remove(&from);
                self.set(to, table);
            }
            Action::Drop(name) => drop(self.remove(&name)),
            Action::Truncate(_) | Action::ReplaceRows(_) => {}
            Action::Write(name) => return Err(Error::StatementFormat(name)),

            Action::CreateDatabase { name, if_not_exists: true, .. }
                if self.databases.contains_key(&name) => {}
            Action::CreateDatabase { name, charset, .. } | Action::AlterDatabase { name, charset } => {
                self.set_database_charset(&name, &charset);
            }
            Action::DropDatabase(name) => drop(self.databases.remove(&name)),
        }
        Ok(())
    }

    fn define(&mut self, name: TableName, table: Result<Table>) -> Result<()> {
        match table {
            Ok(table) => {
                self.insert(name, table);
                Ok(())
            }
            Err(source) => {
                self.insert_unknown(name.clone());
                Err(Error::Ddl { table: name, source: Box::new(source) })
            }
        }
    }

    fn set(&mut self, name: TableName, table: Option<Arc<Table>>) {
        self.databases.entry(name.database).or_default().tables.insert(name.table, table);
    }

    fn entry(&self, name: &TableName) -> Option<&Option<Arc<Table>>> {
        self.databases.get(&name.database)?.tables.get(&name.table)
    }

    fn charset(&self, database: &str) -> Option<&str> {
        self.databases.get(database)?.charset.as_deref()
    }
}
