//! Holds back a table that may be a copy with the values of hidden columns, unless the user has named it.
//!
//! Masks go by name, so a copy escapes them, and no catalog tells where a table's values come from. A table is judged
//! at its first listing or its first change, whichever comes first, and again after an edit of what is hidden. Once it
//! is cleared, only its further columns are judged. So neither the loss of its key nor an upgrade stops it.

mod origins;

use crate::{Config, ListedTable, Table, TableName, alterations, health, plain_entry, settings::TABLE_LISTS};
use klamm_connect_api::{Error, Notice, Remarks, Result};
use klamm_connect_core::Problem;
use origins::{HiddenColumn, Origins};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
};

const NAMES_SHOWN: usize = 50;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Cause {
    /// `CREATE TABLE AS` makes no key, and can give a column any name.
    NoKey,
    /// It has most columns of another table, as after `CREATE TABLE LIKE`, and would show this one.
    Resembles(HiddenColumn),
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Hold {
    cause: Cause,
    /// It was sent before.
    has_records: bool,
    has_missed_changes: bool,
}

#[derive(Default)]
struct Clearance {
    /// All that it has had.
    columns: HashSet<String>,
    /// Those of its last listing, and the table of its last change. Matching is too slow to repeat for them.
    listed: Vec<String>,
    streamed: Option<Arc<Table>>,
}

/// It is stored with the offset, so a table whose changes were left out always gets a snapshot.
#[derive(Serialize, Deserialize)]
struct Stored {
    /// See [`Config::hiding_rules`].
    rules: u64,
    held: Vec<(TableName, Hold)>,
    undecided: BTreeSet<TableName>,
    origins: Origins,
}

pub(crate) struct HeldTables {
    config: Arc<Config>,
    hides_any_column: bool,
    /// Debezium has sent each table of the first listing that has a replica identity.
    pub follows_debezium: bool,
    /// By the name of a table that was sent before this task: true if that was with the same hidden columns.
    sent: HashMap<TableName, bool>,
    held: BTreeMap<TableName, Hold>,
    cleared: HashMap<TableName, Clearance>,
    /// They are listed, but their columns are unknown. So no row of them has been sent.
    undecided: BTreeSet<TableName>,
    origins: Origins,
    encoded: Option<Arc<str>>,
}

impl HeldTables {
    fn new(config: Arc<Config>) -> Self {
        Self {
            hides_any_column: config.hides_any_column(),
            config,
            follows_debezium: false,
            sent: HashMap::new(),
            held: BTreeMap::new(),
            cleared: HashMap::new(),
            undecided: BTreeSet::new(),
            origins: Origins::default(),
            encoded: None,
        }
    }

    /// `listed` are the tables of the same offset. f4136dd8 has stored no `state`.
    pub fn restore(
        config: Arc<Config>,
        state: Option<&str>,
        listed: impl Iterator<Item = TableName>,
    ) -> Result<Self> {
        let Some(state) = state else {
            return Ok(Self { sent: listed.map(|name| (name, true)).collect(), ..Self::new(config) });
        };
        let Stored { rules, held, undecided, origins } = serde_json::from_str(state).map_err(|error| {
            Error::Fatal(format!("cannot read the held tables of the stored offset: {error}"))
        })?;

        let held = BTreeMap::from_iter(held);
        let has_same_rules = rules == config.hiding_rules();
        let sent = listed.filter(|name| !undecided.contains(name) && !held.contains_key(name));
        Ok(Self {
            sent: sent.map(|name| (name, has_same_rules)).collect(),
            held,
            origins,
            ..Self::new(config)
        })
    }

    pub fn state(&mut self) -> Arc<str> {
        let encode = || {
            let stored = Stored {
                rules: self.config.hiding_rules(),
                held: self.held.clone().into_iter().collect(),
                undecided: self.undecided.clone(),
                origins: self.origins.clone(),
            };
            serde_json::to_string(&stored).expect("it has no map").into()
        };
        self.encoded.get_or_insert_with(encode).clone()
    }

    /// Gives each held table an obstacle.
    pub fn review(&mut self, tables: &mut [ListedTable]) -> Result<(), Problem> {
        if !self.hides_any_column && self.held.is_empty() {
            return Ok(());
        }
        let before = (self.held.clone(), std::mem::take(&mut self.undecided));

        let names: HashSet<_> = tables.iter().map(|table| &table.name).collect();
        self.held.retain(|name, _| names.contains(name));
        self.cleared.retain(|name, _| names.contains(name));
        self.sent.retain(|name, _| names.contains(name));
        if std::mem::take(&mut self.follows_debezium) {
            let sent = tables.iter().filter(|table| !table.is_insert_only);
            self.sent.extend(sent.map(|table| (table.name.clone(), true)));
        }

        let is_changed = |table: &&mut ListedTable| {
            table.obstacle.is_none()
                && self.cleared.get(&table.name).is_none_or(|one| one.listed != table.columns)
        };
        let changed = Vec::from_iter(tables.iter_mut().filter(is_changed));
        for table in &changed {
            self.learn(&table.name, &table.columns)?;
        }
        for table in changed {
            self.review_table(table)?;
        }

        self.encoded.take_if(|_| (&self.held, &self.undecided) != (&before.0, &before.1));
        Ok(())
    }

    fn review_table(&mut self, table: &mut ListedTable) -> Result<(), Problem> {
        let name = &table.name;

        if !table.columns.is_empty() {
            let earlier = self.held.get(name).cloned();
            if let Some(clearance) = self.judge(name, &table.columns, table.has_key || table.is_partition)? {
                clearance.listed.clone_from(&table.columns);

                if let Some(Hold { has_records, has_missed_changes, .. }) = earlier {
                    table.is_streamed_whole = false;
                    table.has_missed_changes = has_missed_changes;
                    table.cause =
                        has_records.then(|| alterations::RETURNED.to_owned()).or(table.cause.take());
                }
            }
        } else if !self.cleared.contains_key(name) && self.sent.get(name) != Some(&true) {
            self.undecided.insert(name.clone());
        }

        if let Some(hold) = self.held.get(name) {
            let Notice { problem, remedy } = explain(&hold.cause, &[name]);
            table.obstacle = Some(format!("{problem}. {}", remedy.trim_end_matches('.')));
        }
        Ok(())
    }

    /// Takes the table of each change, and returns false if the change must not be sent.
    pub fn admit(&mut self, table: &Arc<Table>) -> Result<bool, Problem> {
        let name = &table.name;
        let streamed = || self.cleared.get(name).and_then(|clearance| clearance.streamed.as_ref());
        if !self.hides_any_column || streamed().is_some_and(|last| Arc::ptr_eq(last, table)) {
            return Ok(true);
        }
        // Only a listing can release it, together with a snapshot.
        if self.held.get(name).is_some_and(|hold| hold.has_missed_changes) {
            return Ok(false);
        }
        // That is the truncation of a table whose definition is unknown.
        if table.columns.is_empty() {
            return Ok(!self.held.contains_key(name));
        }

        let columns = Vec::from_iter(table.columns.iter().map(|column| column.name.clone()));
        self.learn(name, &columns)?;
        self.encoded = None;
        if let Some(clearance) = self.judge(name, &columns, !table.key.is_empty() || table.is_partition)? {
            clearance.streamed = Some(table.clone());
            return Ok(true);
        }

        let hold = self.held.get_mut(name).expect("a table that is not cleared is held");
        // Its events are deleted at once, so no later snapshot would have them.
        if self.config.is_routed(name)? {
            let list = TABLE_LISTS[0].name;
            let message = format!(
                "the outbox {name} is not captured: {}. Name it in {list}, or exclude it.",
                hold.cause
            );
            return Err(Problem::error(list, message));
        }
        hold.has_missed_changes = true;
        Ok(false)
    }

    pub fn report(&self, remarks: &Remarks) {
        health::show(remarks, "held", self.notice());

        // Such a table has no copies that could differ from it.
        for (name, _) in self.held.iter().filter(|(_, hold)| !hold.has_records) {
            remarks.clear_drift(&name.to_string());
        }
    }

    fn notice(&self) -> Option<Notice> {
        let (_, first) = self.held.first_key_value()?;
        Some(explain(&first.cause, &Vec::from_iter(self.held.keys())))
    }

    fn learn(&mut self, name: &TableName, columns: &[String]) -> Result<(), Problem> {
        if self.origins.learn(&self.config, name, columns)? {
            self.encoded = None;
        }
        Ok(())
    }

    /// Clears the table or holds it. No `CREATE TABLE AS` has made one that `is_declared`.
    fn judge(
        &mut self,
        name: &TableName,
        columns: &[String],
        is_declared: bool,
    ) -> Result<Option<&mut Clearance>, Problem> {
        self.undecided.remove(name);
        let sent = self.sent.remove(name);
        let is_exempt = !self.hides_any_column || sent == Some(true) || self.config.names_table(name);

        let Some(cause) = (if is_exempt { None } else { self.find_cause(name, columns, is_declared)? })
        else {
            self.held.remove(name);
            let clearance = self.cleared.entry(name.clone()).or_default();
            clearance.columns.extend(columns.iter().cloned());
            return Ok(Some(clearance));
        };

        let has_records = self.cleared.remove(name).is_some() || sent.is_some();
        let first = Hold { cause: cause.clone(), has_records, has_missed_changes: false };
        self.held.entry(name.clone()).or_insert(first).cause = cause;
        Ok(None)
    }

    fn find_cause(
        &self,
        name: &TableName,
        columns: &[String],
        is_declared: bool,
    ) -> Result<Option<Cause>, Problem> {
        let cleared = self.cleared.get(name);
        // A copy stays one, however it has changed since.
        let recorded = self.held.get(name).and_then(|hold| match &hold.cause {
            Cause::Resembles(hidden) => Some(hidden),
            Cause::NoKey => None,
        });

        let is_new = |column: &String| cleared.is_none_or(|clearance| !clearance.columns.contains(column));
        if let Some(hidden) = self.origins.find_exposed(&self.config, (name, columns), recorded, is_new)? {
            return Ok(Some(Cause::Resembles(hidden)));
        }

        let has_key = is_declared || self.config.has_custom_key(name, columns);
        Ok((cleared.is_none() && !has_key).then_some(Cause::NoKey))
    }
}

impl std::fmt::Display for Cause {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NoKey => write!(
                f,
                "it has no key, only a pattern matches it, and it could have values of the columns that the connector \
                 hides"
            ),
            Self::Resembles(HiddenColumn { table, column }) => write!(
                f,
                "it looks like a copy of {table}, only a pattern matches it, and it would show the hidden column \
                 {column}"
            ),
        }
    }
}

/// `cause` is that of the first table.
fn explain(cause: &Cause, tables: &[&TableName]) -> Notice {
    let others =
        if tables.len() > 1 { format!(" (one of {} such tables)", tables.len()) } else { String::new() };
    Notice {
        problem: format!("the table {}{others} is not captured: {cause}", tables[0]),
        remedy: name_or_exclude(tables.iter()),
    }
}

/// The remedy for tables that only a pattern matches.
pub fn name_or_exclude(tables: impl Iterator<Item = impl ToString>) -> String {
    let names = Vec::from_iter(tables.take(NAMES_SHOWN).map(|name| plain_entry(&name.to_string())));
    format!(
        "To capture all its columns, add {} to table.include.list. A new list must also match your other tables, and \
         replaces table.exclude.list. If you do not need it, leave it out with either list.",
        names.join(",")
    )
}

/// Reports the tables that a new connector would hold back.
#[must_use]
pub fn check(config: &Arc<Config>, mut tables: Vec<ListedTable>) -> Option<Problem> {
    let mut held = HeldTables::new(config.clone());
    if let Err(problem) = held.review(&mut tables) {
        return Some(problem);
    }

    let Notice { problem, remedy } = held.notice()?;
    let exception = "A connector that already sends it goes on, unless you change what it hides.";
    Some(Problem::warning(TABLE_LISTS[0].name, format!("{problem}. {remedy} {exception}")))
}
