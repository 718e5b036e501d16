//! Foreign keys whose cascades the server does not log. A change of a parent is the only sign of them.

use super::{Definitions, lookup};
use crate::{client::Connection, failure::Result, server::shared_name};
use klamm_cdc::{Event, Operation, Table};
use klamm_cdc_mysql_schema::{Reference, Statement, TableName};
use std::collections::{BTreeSet, HashMap};

/// Each costs a round trip, for which the stream waits.
const TABLES_PER_REVIEW: usize = 100;

/// The captured tables to which the changes of one table cascade.
#[derive(Default)]
pub struct Children(Vec<(TableName, Reference)>);

impl Children {
    /// Without `columns`, any column may have changed.
    pub fn of_update(&self, columns: Option<(&Table, &Operation)>) -> impl Iterator<Item = Event> {
        let is_changed = move |name: &String| {
            let Some((table, Operation::Update { before: Some(before), after })) = columns else {
                return true;
            };
            let place = table.columns.iter().position(|column| column.name.eq_ignore_ascii_case(name));
            place.is_none_or(|place| before[place] != after[place])
        };

        let affected = self.0.iter().filter(move |(_, reference)| reference.on_update.iter().any(is_changed));
        affected.map(|(child, _)| Event::Cascade(shared_name(child)))
    }

    pub fn of_delete(&self) -> impl Iterator<Item = Event> {
        let affected = self.0.iter().filter(|(_, reference)| reference.on_delete);
        affected.map(|(child, _)| Event::Cascade(shared_name(child)))
    }
}

impl Definitions {
    fn follows_cascades(&self) -> bool {
        !self.server.logs_cascades()
    }

    pub fn children(&self, parent: &TableName) -> Option<&Children> {
        self.children.get(parent)
    }

    /// Takes the `CREATE TABLE` statement that the server has just shown.
    pub(super) fn keep_references(&mut self, name: &TableName, sql: &str) {
        // The review reports an error.
        if self.follows_cascades()
            && let Ok(references) = Reference::parse_all(sql, &name.database, &self.server.dialect)
        {
            self.references.insert(name.clone(), references);
        }
    }

    /// Learns the parents of tables.
    pub async fn review_cascades(&mut self, connection: &mut Connection) -> Result<()> {
        let follows = self.follows_cascades();
        let due = self.state.captures.keys().filter(|name| follows && !self.reviewed.contains(name));
        let (mut names, unknown): (Vec<_>, Vec<_>) =
            due.cloned().partition(|name| self.references.contains_key(name));
        names.extend(unknown.into_iter().take(TABLES_PER_REVIEW));

        let mut references = std::mem::take(&mut self.references);
        for name in names {
            if !self.server.config.is_outbox(&shared_name(&name))? {
                self.learn_parents(connection, &name, &mut references).await?;
            }
            self.reviewed.insert(name);
        }

        self.children.clear();
        for (child, capture) in self.state.captures.iter().filter(|_| follows) {
            for reference in &capture.parents {
                self.children
                    .entry(reference.parent.clone())
                    .or_default()
                    .0
                    .push((child.clone(), reference.clone()));
            }
        }
        Ok(())
    }

    /// A cascade goes on through the parents' own foreign keys, which `references` caches.
    async fn learn_parents(
        &mut self,
        connection: &mut Connection,
        name: &TableName,
        references: &mut HashMap<TableName, Vec<Reference>>,
    ) -> Result<()> {
        let mut parents = BTreeSet::new();
        let mut open = vec![name.clone()];

        while let Some(table) = open.pop() {
            if !references.contains_key(&table) {
                let definition = lookup::read_definition(&self.server, connection, &table).await?;
                let sql = definition.map(|(_, sql)| sql).unwrap_or_default();
                references.insert(
                    table.clone(),
                    Reference::parse_all(&sql, &table.database, &self.server.dialect)?,
                );
            }

            let new = references[&table].iter().filter(|reference| parents.insert((*reference).clone()));
            open.extend(new.map(|reference| reference.parent.clone()));
        }

        // The server shows today's foreign keys. The stream may have passed changes of a new parent, or may still
        // have those of a former one ahead.
        if self.state.captures[name].parents != parents {
            self.suspect_cascade(name);
            self.edit().captures.entry(name.clone()).or_default().parents = parents;
        }
        Ok(())
    }

    fn suspect_cascade(&mut self, name: &TableName) {
        self.edit().captures.entry(name.clone()).and_modify(|capture| capture.foreign_keys += 1);
    }

    /// Takes each DDL statement, and the captured tables that it has altered.
    pub(super) fn note_foreign_keys(&mut self, statement: &Statement, altered: &[TableName]) {
        let has_word = |words: &[&str]| lookup::has_word(statement, words);
        if !self.follows_cascades() || !has_word(&["REFERENCES", "FOREIGN", "CONSTRAINT", "RENAME", "CHANGE"])
        {
            return;
        }
        self.reviewed.clear();
        self.references.clear();

        // No review may have seen the dropped key.
        for name in altered.iter().filter(|_| has_word(&["DROP"]) && has_word(&["FOREIGN", "CONSTRAINT"])) {
            self.suspect_cascade(name);
        }
    }
}
