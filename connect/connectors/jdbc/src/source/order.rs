//! Finds the columns that order the rows.

use super::{
    cursor::Mode,
    keys,
    tables::{self, Input},
};
use crate::database::{Address, Column, SqlType, find_column, list_names};
use klamm_connect_core::{Key, Problem, Settings, pattern::Pattern};

pub struct Order<'a> {
    pub settings: &'a Settings,
    pub address: &'a Address,
    pub input: &'a Input,
    pub columns: &'a [Column],
}

impl Order<'_> {
    pub fn times(&self, mode: Mode) -> Result<Vec<usize>, Problem> {
        if !mode.has_time() {
            return Ok(Vec::new());
        }
        let (key, is_timestamp) =
            (&keys::TIMESTAMP, |kind| matches!(kind, SqlType::Local | SqlType::Instant));
        let names = self.names(key, &keys::TIMESTAMP_BY_TABLE)?;
        let found = names.iter().map(|name| self.find(key, name, "timestamp", is_timestamp));
        let found = found.collect::<Result<Vec<_>, _>>()?;
        if found.is_empty() {
            return Err(Problem::error(key.name, format!("is missing for {}", self.input)));
        }
        self.refuse_null(key, &found).map(|()| found)
    }

    /// In the mode `timestamp`, a primary key of one integer orders the rows of one time.
    pub fn id(&self, mode: Mode) -> Result<Option<usize>, Problem> {
        let key = &keys::INCREMENTING;
        if !mode.has_id() {
            let mut primary = self.columns.iter().enumerate().filter(|(_, column)| column.is_key);
            return Ok(match (mode, primary.next(), primary.next()) {
                (Mode::Timestamp, Some((index, column)), None) if column.kind.is_integer() => Some(index),
                _ => None,
            });
        }
        let index = match self.names(key, &keys::INCREMENTING_BY_TABLE)?.first() {
            Some(name) => self.find(key, name, "integer", SqlType::is_integer)?,
            None => self.columns.iter().position(|column| column.is_auto_increment).ok_or_else(|| {
                let (input, names) = (self.input, self.names_of(SqlType::is_integer));
                let why = format!(
                    "is missing, and {input} has no auto-increment column. Its integer columns: {names}"
                );
                Problem::error(key.name, why)
            })?,
        };
        self.refuse_null(key, &[index]).map(|()| Some(index))
    }

    fn names(&self, for_all: &Key, by_table: &Key) -> Result<Vec<&str>, Problem> {
        let names =
            if let Input::Table(table) = self.input { tables::names(table, self.address) } else { vec![] };
        let entries = self.settings.list(by_table).into_iter().filter_map(|entry| entry.rsplit_once(':'));
        for (pattern, columns) in entries {
            let pattern = Pattern::new(by_table.name, pattern)?;
            for name in &names {
                if pattern.matches(name)? {
                    return Ok(columns.trim_matches(['[', ']']).split('|').map(str::trim).collect());
                }
            }
        }
        Ok(self.settings.list(for_all))
    }

    /// Users of a query qualify a name with the alias of its table.
    fn find(&self, key: &Key, name: &str, what: &str, fits: fn(SqlType) -> bool) -> Result<usize, Problem> {
        let index =
            find_column(self.columns, name).or_else(|| find_column(self.columns, name.rsplit('.').next()?));
        index.filter(|index| fits(self.columns[*index].kind)).ok_or_else(|| {
            let (input, names) = (self.input, self.names_of(fits));
            Problem::error(
                key.name,
                format!("{input} has no {what} column {name}. Its {what} columns: {names}"),
            )
        })
    }

    fn names_of(&self, fits: fn(SqlType) -> bool) -> String {
        list_names(self.columns.iter().filter(|column| fits(column.kind)).map(|column| &column.name))
    }

    fn refuse_null(&self, key: &Key, indexes: &[usize]) -> Result<(), Problem> {
        let is_checked = self.settings.flag(&keys::NOT_NULL) && matches!(self.input, Input::Table(_));
        if !is_checked || indexes.iter().any(|index| !self.columns[*index].is_nullable) {
            return Ok(());
        }
        let (input, names) = (self.input, list_names(indexes.iter().map(|index| &self.columns[*index].name)));
        let why = format!(
            "{input} allows NULL in {names}, and such rows are never read. Make the column NOT NULL, or set \
             validate.non.null=false."
        );
        Err(Problem::error(key.name, why))
    }
}
