//! Holds back a table that may be a copy with the values of hidden columns, unless the user has named it.
//!
//! Masks go by name, so a copy escapes them, and no catalog tells where a table's values come from. A table is judged
//! at its first listing or its first change, whichever comes first, and again after an edit of what is hidden. So
//! neither DDL nor an upgrade stops a table that is being sent.

use crate::{
    Config, ListedTable, Table, TableName, alterations, coverage, health, plain_entry, settings::TABLE_LISTS,
};
use klamm_connect_api::{Error, Notice, Remarks, Result};
use klamm_connect_core::Problem;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

const NAMES_SHOWN: usize = 50;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Cause {
    /// `CREATE TABLE AS` makes no key, and can give a column any name.
    NoKey,
    /// It has most columns of that table, as after `CREATE TABLE LIKE`, and would show this hidden one.
    Resembles { origin: TableName, column: String },
    /// The stream has not reached its definition.
    Unknown,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Hold {
    cause: Cause,
    /// It was sent under earlier settings.
    has_records: bool,
}

/// It is stored with the offset, so a table whose changes were left out always gets a snapshot.
#[derive(Serialize, Deserialize)]
struct Stored {
    /// See [`Config::hiding_rules`].
    rules: u64,
    held: Vec<(TableName, Hold)>,
}

/// A table with hidden columns.
struct Origin {
    name: TableName,
    columns: Vec<String>,
    hidden: Vec<String>,
}

pub(crate) struct HeldTables {
    config: Arc<Config>,
    hides_any_column: bool,
    /// Debezium has sent each table of the first listing that has a replica identity.
    pub follows_debezium: bool,
    held: BTreeMap<TableName, Hold>,
    cleared: HashSet<TableName>,
    /// They were cleared under earlier settings.
    sent: HashSet<TableName>,
    /// The columns at the last listing, because matching is slow.
    inventory: Vec<(TableName, Vec<String>)>,
    origins: Vec<Origin>,
    encoded: Option<Arc<str>>,
}

impl HeldTables {
    pub fn new(config: Arc<Config>) -> Self {
        Self {
            hides_any_column: config.hides_any_column(),
            config,
            follows_debezium: false,
            held: BTreeMap::new(),
            cleared: HashSet::new(),
            sent: HashSet::new(),
            inventory: Vec::new(),
            origins: Vec::new(),
            encoded: None,
        }
    }

    /// `sent` are the tables of the same offset. f4136dd8 has stored no `state`.
    pub fn restore(config: Arc<Config>, state: Option<&str>, sent: HashSet<TableName>) -> Result<Self> {
        let Some(state) = state else { return Ok(Self { cleared: sent, ..Self::new(config) }) };
        let Stored { rules, held } = serde_json::from_str(state).map_err(|error| {
            Error::Fatal(format!("cannot read the held tables of the stored offset: {error}"))
        })?;

        let cleared = if rules == config.hiding_rules() { sent.clone() } else { HashSet::new() };
        Ok(Self { held: held.into_iter().collect(), cleared, sent, ..Self::new(config) })
    }

    pub fn state(&mut self) -> Arc<str> {
        let encode = || {
            let stored =
                Stored { rules: self.config.hiding_rules(), held: self.held.clone().into_iter().collect() };
            serde_json::to_string(&stored).expect("it has no map").into()
        };
        self.encoded.get_or_insert_with(encode).clone()
    }

    /// Gives each held table an obstacle.
    pub fn review(&mut self, tables: &mut [ListedTable]) -> Result<(), Problem> {
        self.find_origins(tables)?;
        let (mut held, mut cleared) = (BTreeMap::new(), HashSet::new());

        for table in tables.iter_mut().filter(|table| table.obstacle.is_none()) {
            let name = &table.name;
            let earlier = self.held.get(name);
            let has_records = earlier.map_or(self.sent.contains(name), |hold| hold.has_records);

            let cause = if self.cleared.contains(name) || (self.follows_debezium && !table.is_insert_only) {
                None
            } else {
                let columns = table.columns.iter().map(String::as_str).collect();
                self.judge(name, &columns, table.has_key || table.is_partition)?
            };

            if let Some(cause) = cause {
                let Notice { problem, remedy } = explain(&cause, &[name]);
                table.obstacle = Some(format!("{problem}. {}", remedy.trim_end_matches('.')));
                held.insert(name.clone(), Hold { cause, has_records });
                continue;
            }
            if earlier.is_some() {
                table.is_streamed_whole = false;
                table.cause = has_records.then(|| alterations::RETURNED.to_owned()).or(table.cause.take());
            }
            cleared.insert(name.clone());
        }

        self.encoded.take_if(|_| held != self.held);
        (self.held, self.cleared) = (held, cleared);
        self.sent.clear();
        self.follows_debezium = false;
        Ok(())
    }

    /// Takes the table of each change, and returns false if the change must not be sent.
    pub fn admit(&mut self, table: &Table) -> Result<bool, Problem> {
        let name = &table.name;
        if !self.hides_any_column || self.cleared.contains(name) {
            return Ok(true);
        }
        if self.held.contains_key(name) {
            return Ok(false);
        }

        let columns = table.columns.iter().map(|column| column.name.as_str()).collect();
        let Some(cause) = self.judge(name, &columns, !table.key.is_empty() || table.is_partition)? else {
            self.cleared.insert(name.clone());
            return Ok(true);
        };
        self.held.insert(name.clone(), Hold { cause, has_records: false });
        self.encoded = None;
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

    /// No `CREATE TABLE AS` has made a table that `is_declared`.
    fn judge(
        &self,
        name: &TableName,
        columns: &HashSet<&str>,
        is_declared: bool,
    ) -> Result<Option<Cause>, Problem> {
        if !self.hides_any_column || self.config.names_table(name) {
            return Ok(None);
        }
        if columns.is_empty() {
            return Ok(Some(Cause::Unknown));
        }

        let cause = self.find_origin(name, columns)?.or((!is_declared).then_some(Cause::NoKey));
        match cause {
            // Its events are deleted at once, so no later snapshot would have them.
            Some(cause) if self.config.is_routed(name)? => {
                let list = TABLE_LISTS[0].name;
                let message =
                    format!("the outbox {name} is not captured: {cause}. Name it in {list}, or exclude it.");
                Err(Problem::error(list, message))
            }
            cause => Ok(cause),
        }
    }

    fn find_origin(&self, name: &TableName, columns: &HashSet<&str>) -> Result<Option<Cause>, Problem> {
        // A copy stays one, however its origin has changed since.
        let recorded = self.held.get(name).and_then(|hold| match &hold.cause {
            Cause::Resembles { origin, column } => Some((origin, column)),
            Cause::NoKey | Cause::Unknown => None,
        });

        // An old backup lacks the newest columns, and a history table has further ones.
        let is_similar = |origin: &&Origin| {
            let shared = origin.columns.iter().filter(|column| columns.contains(column.as_str())).count();
            shared * 5 >= origin.columns.len() * 4
        };
        let similar = self.origins.iter().filter(is_similar);
        let hidden = similar.flat_map(|origin| origin.hidden.iter().map(|column| (&origin.name, column)));

        for (origin, column) in recorded.into_iter().chain(hidden) {
            if columns.contains(column.as_str())
                && coverage::exposes(&self.config, name, column, &format!("{origin}.{column}"))?
            {
                return Ok(Some(Cause::Resembles { origin: origin.clone(), column: column.clone() }));
            }
        }
        Ok(None)
    }

    fn find_origins(&mut self, tables: &[ListedTable]) -> Result<(), Problem> {
        let inventory = tables.iter().map(|table| (&table.name, &table.columns));
        if !self.hides_any_column
            || inventory.clone().eq(self.inventory.iter().map(|(name, all)| (name, all)))
        {
            return Ok(());
        }

        self.origins.clear();
        for (name, columns) in inventory.clone() {
            let mut hidden = Vec::new();
            for column in columns {
                let is_hidden = self.config.visible_length(&format!("{name}.{column}"))? < usize::MAX;
                hidden.extend(is_hidden.then(|| column.clone()));
            }
            if !hidden.is_empty() {
                self.origins.push(Origin { name: name.clone(), columns: columns.clone(), hidden });
            }
        }
        self.inventory = inventory.map(|(name, columns)| (name.clone(), columns.clone())).collect();
        Ok(())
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
            Self::Resembles { origin, column } => write!(
                f,
                "it looks like a copy of {origin}, only a pattern matches it, and it would show the hidden column \
                 {column}"
            ),
            Self::Unknown => write!(f, "only a pattern matches it, and its columns are not known yet"),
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
