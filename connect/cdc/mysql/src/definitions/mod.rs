//! The definitions of tables at the position of the stream.

mod cascades;
pub mod lookup;
mod online_change;
mod replacement;
mod review;
mod state;
#[cfg(test)]
mod stored_ids;
mod targets;

pub use targets::{Layout, Target};

use crate::{
    binlog::{Coordinates, reader::Origin, transaction::Transaction},
    client::Connection,
    failure::{Failure, Result},
    server::{Server, shared_name},
    view::Visible,
};
use klamm_cdc::{
    ListedTable, Resume, alterations, coverage::Coverage, journal::Journal, settings::DATABASE_LISTS,
};
use klamm_cdc_mysql_schema::{Change, ChangeKind, Error, Reference, Statement, Table, TableName};
use klamm_connect_api::Remarks;
use klamm_connect_core::evolution::ColumnChange;
use lookup::Doubt;
use state::{Capture, State};
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

/// So many uncaptured tables are followed too, because a rename can put any of them in place of a captured one.
const UNCAPTURED_MAX: usize = 200;

pub struct Definitions {
    server: Arc<Server>,
    remarks: Remarks,
    state: State,
    journal: Journal<State>,
    /// `None` if the state may have changed.
    encoded: Option<Arc<str>>,
    /// The captured tables without a definition.
    doubts: BTreeMap<TableName, Doubt>,
    layouts: BTreeMap<TableName, Arc<Layout>>,
    /// Tables that only the server lists, each with the end of the binlog when it first did.
    sighted: BTreeMap<TableName, Coordinates>,
    has_replayed_history: bool,
    /// A statement has changed the columns of a captured table. The stream resets it.
    pub has_altered_columns: bool,
    coverage: Coverage,
    /// The tables whose foreign keys this session knows, and those keys by their parents.
    reviewed: BTreeSet<TableName>,
    children: BTreeMap<TableName, cascades::Children>,
    /// The foreign keys of the tables that were looked up since the last review, which need not ask for them again.
    references: HashMap<TableName, Vec<Reference>>,
}

impl Definitions {
    pub fn restore(server: &Arc<Server>, resume: Option<Resume>, remarks: &Remarks) -> Result<Self> {
        let mut state = match resume.and_then(|resume| resume.state) {
            Some(text) => State::decode(text)?,
            None => State { is_inherited: resume.is_some(), has_inputs: true, ..State::default() },
        };
        for (name, capture) in std::mem::take(&mut state.captures) {
            if server.captures(&name)? {
                state.captures.insert(name, capture);
            } else {
                state.vacated.insert(name);
            }
        }

        Ok(Self {
            server: server.clone(),
            remarks: remarks.clone(),
            state,
            journal: Journal::default(),
            encoded: None,
            doubts: BTreeMap::new(),
            layouts: BTreeMap::new(),
            sighted: BTreeMap::new(),
            has_replayed_history: false,
            has_altered_columns: false,
            coverage: Coverage::default(),
            reviewed: BTreeSet::new(),
            children: BTreeMap::new(),
            references: HashMap::new(),
        })
    }

    pub fn encode(&mut self) -> Arc<str> {
        self.encoded.get_or_insert_with(|| self.state.update(&mut self.journal)).clone()
    }

    fn edit(&mut self) -> &mut State {
        self.encoded = None;
        &mut self.state
    }

    pub fn note_whole_read(&mut self, name: &TableName, view: &Visible) {
        let stored = view.store(&self.server);
        if let Some(capture) = self.edit().captures.get_mut(name) {
            capture.read = Some(stored);
        }
    }

    pub fn views(&self) -> impl Iterator<Item = (klamm_cdc::TableName, Visible)> {
        self.state.captures.iter().filter_map(|(name, capture)| {
            Some((shared_name(name), Visible::restore(capture.read.as_ref()?, &self.server)?))
        })
    }

    pub fn end_inheritance(&mut self) {
        if self.state.is_inherited {
            self.edit().is_inherited = false;
        }
    }

    pub fn table(&self, name: &TableName) -> Option<&Arc<Table>> {
        self.state.catalog.table(name).ok()
    }

    pub fn doubt(&self, name: &TableName) -> Option<&Doubt> {
        self.doubts.get(name)
    }

    /// Looks up the tables that the state lacks. Returns the `CREATE TABLE` statements of the newly captured ones.
    pub async fn complete(
        &mut self,
        connection: &mut Connection,
        origin: Origin<'_>,
    ) -> Result<Vec<(TableName, String)>> {
        self.learn_inputs(connection).await?;

        let mut names = self.server.list_tables(connection).await?;
        names.extend(self.state.catalog.names());
        names.sort();
        names.dedup();

        // Without an entry, a table would be defined by a `CREATE TABLE IF NOT EXISTS` that did nothing.
        let selection = DATABASE_LISTS.map(|key| self.server.config.settings.text(&key)).join("\n");
        if selection != self.state.selection {
            let state = self.edit();
            state.selection = selection;
            for name in names.iter().filter(|name| !state.captures.contains_key(name)) {
                state.catalog.insert_unknown(name.clone());
            }
        }

        let mut missing = Vec::new();
        let mut uncaptured = Vec::new();
        for name in names {
            match (self.server.captures(&name)?, self.table(&name)) {
                (true, Some(_)) => self.capture(&name)?,
                (true, None) => missing.push(name),
                (false, None) if self.server.captures_database(&name.database)? => uncaptured.push(name),
                (false, _) => {}
            }
        }

        if missing.is_empty() && !self.state.captures.is_empty() {
            return Ok(Vec::new());
        }
        missing.extend(uncaptured.into_iter().take(UNCAPTURED_MAX));
        self.learn(connection, missing, origin).await
    }

    /// Looks up the tables that have waited for the stream to get here, and returns their names.
    pub async fn settle(&mut self, connection: &mut Connection, at: &Coordinates) -> Result<Vec<TableName>> {
        let due =
            self.doubts.iter().filter(|(_, doubt)| matches!(doubt, Doubt::ChangedLater(end) if end <= at));
        let names: Vec<_> = due.map(|(name, _)| name.clone()).collect();

        if !names.is_empty() {
            self.learn(connection, names.clone(), Origin::At(at)).await?;
        }
        Ok(names)
    }

    /// Like [`Definitions::complete`], for these tables.
    async fn learn(
        &mut self,
        connection: &mut Connection,
        names: Vec<TableName>,
        origin: Origin<'_>,
    ) -> Result<Vec<(TableName, String)>> {
        let lookup = lookup::look_up(&self.server, connection, names, origin).await?;
        for (database, charset) in &lookup.charsets {
            if self.server.captures_database(database)? {
                self.edit().catalog.set_database_charset(database, charset);
            }
        }

        let mut added = Vec::new();
        for (name, found) in lookup.tables {
            match found {
                Ok((table, sql)) => {
                    let is_adopted = self.state.is_inherited && !self.state.captures.contains_key(&name);
                    if is_adopted && self.server.captures(&name)? {
                        self.report_booleans(&name, &sql);
                    }

                    let is_new = !self.may_have_records(&name) && self.server.captures(&name)?;
                    self.define(&name, table)?;
                    self.keep_references(&name, &sql);
                    added.extend(is_new.then_some((name, sql)));
                }
                Err(doubt) if self.server.captures(&name)? => {
                    if matches!(doubt, Doubt::Unreadable(_)) && self.is_no_table(connection, &name).await? {
                        self.edit().catalog.remove(&name);
                        self.forget(&name);
                    } else {
                        self.doubts.insert(name, doubt);
                    }
                }
                Err(_) => {}
            }
        }
        Ok(added)
    }

    /// Replaces a known definition by the server's. Returns `None` if DDL on the table lies ahead of the stream.
    pub async fn confirm(
        &mut self,
        connection: &mut Connection,
        name: &TableName,
        origin: Origin<'_>,
    ) -> Result<Option<Arc<Table>>> {
        let mut lookup = lookup::look_up(&self.server, connection, vec![name.clone()], origin).await?;

        match lookup.tables.remove(name) {
            Some(Ok((table, _))) => self.define(name, table)?,
            Some(Err(Doubt::Unreadable(cause))) => return Err(Failure::in_table(name, cause)),
            Some(Err(Doubt::ChangedLater(_))) | None => return Ok(None),
        }
        Ok(self.table(name).cloned())
    }

    fn define(&mut self, name: &TableName, table: Table) -> Result<()> {
        self.edit().catalog.insert(name.clone(), table);
        self.doubts.remove(name);

        if self.server.captures(name)? { self.capture(name) } else { Ok(()) }
    }

    /// For a table that already exists. One that the stream creates or renames is [renewed](Self::renew) instead.
    fn capture(&mut self, name: &TableName) -> Result<()> {
        if !self.state.captures.contains_key(name) {
            let cause = self.edit().vacated.remove(name).then(|| alterations::RETURNED.to_owned());
            if let Some(cause) = &cause {
                alterations::report_missed_deletes(
                    &self.server.config,
                    &self.remarks,
                    &shared_name(name),
                    cause,
                );
            }
            // It may have been created anew meanwhile.
            self.edit().captures.insert(
                name.clone(),
                Capture { successor: cause.as_ref().map(|_| rand::random()), cause, ..Capture::default() },
            );
        }
        self.describe(name)
    }

    /// Gives a table its first description, or follows a definition whose DDL the stream has not had.
    fn describe(&mut self, name: &TableName) -> Result<()> {
        let State { catalog, captures, .. } = &mut self.state;
        let (Ok(table), Some(capture)) = (catalog.table(name), captures.get_mut(name)) else { return Ok(()) };
        if capture.columns.stamp(table).is_some() {
            return Ok(());
        }

        capture.columns.begin(&self.server.config.writer(&shared_name(name)), table);
        let altered = capture.columns.follow_names(None, table, klamm_cdc::now_ms());
        self.note_columns(name, None, &altered)
    }

    fn may_have_records(&self, name: &TableName) -> bool {
        self.state.is_inherited || self.state.captures.contains_key(name)
    }

    /// Follows a statement, and returns what it did to captured tables.
    pub fn apply(&mut self, statement: &Statement, transaction: &Transaction) -> Result<Vec<Change>> {
        let Self { server, state, .. } = self;
        // An error of the filter comes up again below.
        let is_captured = |name: &TableName| server.captures(name).unwrap_or(true);

        let before = state.catalog.clone();
        let mut changes = match state.catalog.apply(statement, &server.dialect, &is_captured) {
            Err(Error::Ddl { .. } | Error::UnknownTable(_)) => statement.changes(&server.dialect)?,
            other => other?,
        };
        for change in &changes {
            state.follow_name(change, change.concerns(&is_captured));
        }
        changes.retain(|change| change.concerns(&is_captured));

        let altered = changes.iter().filter(|change| change.kind == ChangeKind::Altered);
        self.note_foreign_keys(statement, &Vec::from_iter(altered.map(|change| change.name.clone())));

        let changed_ms = u64::from(transaction.end_seconds) * 1000;
        let cut_over = self.cut_over(&changes, &before, changed_ms)?;
        if self.state.catalog != before {
            self.encoded = None;
            self.follow_helpers(statement, &before, changed_ms)?;
        }

        for change in &changes {
            let name = &change.name;
            match &change.kind {
                ChangeKind::Renamed { from } if cut_over.as_ref() == Some(name) => self.vacate(from),
                ChangeKind::Renamed { .. } if cut_over.is_some() => self.renew(name, None)?,
                _ => self.note_change(change, statement, transaction)?,
            }

            if let (ChangeKind::Altered, Ok(old)) = (&change.kind, before.table(name))
                && let (Ok(new), Some(capture)) =
                    (self.state.catalog.table(name), self.state.captures.get_mut(name))
            {
                let altered =
                    capture.columns.follow(statement, &self.server.dialect, old, new, changed_ms)?;
                self.note_columns(name, Some(old), &altered)?;
            }
            self.describe(name)?;
            self.has_altered_columns |= before
                .table(name)
                .ok()
                .zip(self.table(name))
                .is_some_and(|(old, new)| old.columns != new.columns);

            if self.table(name).is_some() {
                self.doubts.remove(name);
            } else if change.kind != ChangeKind::Dropped && self.server.captures(name)? {
                self.doubts.insert(name.clone(), Doubt::ChangedLater(transaction.end.clone()));
            }
        }

        self.note_replaced(&changes)?;
        Ok(changes)
    }

    fn note_columns(
        &mut self,
        name: &TableName,
        old: Option<&Table>,
        altered: &[(String, ColumnChange)],
    ) -> Result<()> {
        self.layouts.remove(name);

        // Sinks could not use the records without a key.
        let has_gained_key =
            old.zip(self.table(name)).is_some_and(|(old, new)| old.key().is_empty() && !new.key().is_empty());
        // No copy gets the values of these.
        let withheld = self.table(name).map(|new| self.withheld(name, new)).transpose()?.unwrap_or_default();
        let mut altered = altered.to_vec();
        altered.retain(|(column, change)| *change != ColumnChange::Filled || !withheld.contains(&column));

        alterations::report_columns(&self.server.config, &self.remarks, &shared_name(name), &altered)?;
        if has_gained_key { self.renew(name, Some(alterations::GAINED_KEY.to_owned())) } else { Ok(()) }
    }

    /// The stream has rows of the table, whose records declare the defaults of its new columns.
    pub fn note_rows(&mut self, name: &TableName) {
        if self.state.captures.get_mut(name).is_some_and(|capture| capture.columns.note_rows()) {
            self.encoded = None;
        }
    }

    fn note_change(
        &mut self,
        Change { name, kind }: &Change,
        statement: &Statement,
        transaction: &Transaction,
    ) -> Result<()> {
        match kind {
            ChangeKind::Altered | ChangeKind::Truncated => {}
            ChangeKind::Dropped => self.vacate(name),

            ChangeKind::Created => {
                // `CREATE OR REPLACE` drops a table too.
                if self.state.captures.contains_key(name) {
                    self.vacate(name);
                }
                self.renew(name, None)?;
                self.edit()
                    .captures
                    .entry(name.clone())
                    .and_modify(|capture| capture.is_streamed_whole = true);
            }
            ChangeKind::Renamed { from } => {
                self.vacate(from);
                self.renew(name, None)?;
            }
            ChangeKind::RowsReplaced => {
                let cause = format!("the DDL at {} moved rows without logging them", transaction.begin);

                // The other statements only remove rows, which a snapshot would not show.
                if lookup::has_word(statement, &["EXCHANGE", "IMPORT", "CONVERT"]) {
                    alterations::report_missed_deletes(
                        &self.server.config,
                        &self.remarks,
                        &shared_name(name),
                        &cause,
                    );
                    self.renew(name, Some(cause))?;
                } else {
                    alterations::report_dropped_partition(
                        &self.server.config,
                        &self.remarks,
                        &name.to_string(),
                        &cause,
                    );
                }
            }
        }
        Ok(())
    }

    fn vacate(&mut self, name: &TableName) {
        if self.may_have_records(name) {
            self.edit().vacated.insert(name.clone());
        }
        self.forget(name);
    }

    fn forget(&mut self, name: &TableName) {
        self.edit().captures.remove(name);
        self.doubts.remove(name);
        self.layouts.remove(name);
        self.remarks.withdraw(&targets::omissions_subject(name));
    }

    /// The table gets a new snapshot.
    fn renew(&mut self, name: &TableName, cause: Option<String>) -> Result<()> {
        if self.server.captures(name)? {
            let capture = self.edit().captures.entry(name.clone()).or_default();
            capture.identity = format!("{:x}", rand::random::<u64>());
            capture.cause = cause;
            capture.is_streamed_whole = false;
        }
        Ok(())
    }

    pub fn report_coverage(&mut self) -> Result<()> {
        // A pattern may match a column of a table whose definition is not known yet.
        if !self.doubts.is_empty() {
            return Ok(());
        }

        let mut inventory = BTreeMap::new();
        for name in self.state.catalog.names() {
            let columns = self.table(&name).into_iter().flat_map(|table| &table.columns);
            inventory.insert(shared_name(&name), columns.map(|column| column.name.clone()).collect());
        }
        Ok(self.coverage.report(&self.server.config, &self.remarks, inventory)?)
    }

    /// With the facts that its definition has.
    pub fn listed(&self, name: &TableName) -> ListedTable {
        let table = self.table(name);
        ListedTable {
            columns: table
                .iter()
                .flat_map(|table| &table.columns)
                .map(|column| column.name.clone())
                .collect(),
            ..ListedTable::new(shared_name(name), table.is_none_or(|table| !table.key().is_empty()))
        }
    }

    pub fn list(&self) -> Vec<ListedTable> {
        let waiting = self.doubts.keys().filter(|name| !self.state.captures.contains_key(name));
        let names = self.state.captures.keys().chain(waiting);

        let listed = names.filter(|name| self.table(name).is_none_or(|table| !table.sequence)).map(|name| {
            let Capture { identity, is_streamed_whole, cause, foreign_keys, successor, .. } =
                self.state.captures.get(name).cloned().unwrap_or_default();
            ListedTable { identity, is_streamed_whole, cause, foreign_keys, successor, ..self.listed(name) }
        });
        listed.collect()
    }
}
