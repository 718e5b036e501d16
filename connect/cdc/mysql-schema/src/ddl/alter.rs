//! Applies the clauses of a statement to a table, in the order in which the servers do it:
//!
//! 1. The table's new character set holds for all columns of the statement.
//! 2. `IF EXISTS` and `IF NOT EXISTS` look at the old table.
//! 3. Each old column is dropped, replaced or edited in its place. These clauses use old names, so two columns can
//!    swap theirs.
//! 4. Columns are added and moved in the order of their clauses. `AFTER` uses new names.
//! 5. Indexes follow their columns, get names, and are sorted.

use super::{
    Session,
    clauses::{Clauses, ColumnEdit, DEFAULT_CHARSET, Edit, IndexClause},
    column::{ColumnClause, Placement},
};
use crate::{
    error::{Error, Result},
    table::{Column, Index, Literal, PRIMARY, Table, Type, same_name},
    values::timestamp_in_utc,
};

const LONGEST_VARCHAR: u64 = 65_535;
const LONGEST_INNODB_KEY: u64 = 3072;

impl Table {
    pub(crate) fn altered(
        &self,
        mut clauses: Clauses,
        database_charset: Option<&str>,
        session: &Session,
    ) -> Result<Self> {
        for name in clauses.charset.iter_mut().chain(&mut clauses.convert_to) {
            if name == DEFAULT_CHARSET {
                *name = database_charset.ok_or(Error::UnknownCharset)?.to_owned();
            }
        }

        let mut table = Self {
            charset: clauses.charset.take().or(clauses.convert_to.clone()).or(self.charset.clone()),
            system_versioned: clauses.system_versioned.unwrap_or(self.system_versioned),
            sequence: clauses.sequence.unwrap_or(self.sequence),
            ..Self::default()
        };
        for ColumnClause { column, .. } in &mut clauses.columns {
            if clauses.convert_to.is_some() && !column.is_binary() {
                column.charset.clone_from(&clauses.convert_to);
            }
            column.complete(table.charset.as_deref(), session)?;
        }

        self.resolve_conditions(&mut clauses);

        let successors: Vec<_> =
            self.columns.iter().map(|column| column.successor(&mut clauses, session)).collect();
        table.indexes = self.remaining_indexes(&clauses, &successors);
        let new_names = self.columns.iter().zip(&successors);
        let new_names =
            Vec::from_iter(new_names.filter_map(|(old, new)| Some((&*old.name, new.as_ref()?.name.clone()))));
        table.columns = successors.into_iter().flatten().collect();

        for clause in clauses.columns {
            table.place_column(clause)?;
        }
        for edit in clauses.edits {
            table.edit_new_column(edit, session)?;
        }

        table.resolve_inputs(&new_names);

        for clause in clauses.indexes {
            table.add_index(clause)?;
        }
        table.settle_indexes(session);
        Ok(table)
    }

    pub(super) fn resolve_conditions(&self, clauses: &mut Clauses) {
        let has_index = |name: &str| self.indexes.iter().any(|index| same_name(&index.name, name));
        let is_dropped = |name: &str| clauses.dropped_indexes.iter().any(|dropped| same_name(dropped, name));
        clauses.indexes.retain(|IndexClause { index, if_not_exists, .. }| {
            !*if_not_exists || !has_index(&index.name) || is_dropped(&index.name)
        });
        clauses.edits.retain(|edit| !edit.if_exists || self.position(&edit.name).is_some());

        for clause in std::mem::take(&mut clauses.columns) {
            let name = &clause.column.name;
            let is_repeated = || clauses.columns.iter().any(|earlier| same_name(&earlier.column.name, name));
            let applies = match &clause.replaces {
                _ if !clause.conditional => true,
                Some(old_name) => self.position(old_name).is_some(),
                None => self.position(name).is_none() && !is_repeated(),
            };

            if applies {
                clauses.columns.push(clause);
            }
        }
    }

    fn require_column(&self, name: &str) -> Result<usize> {
        self.position(name).ok_or_else(|| Error::UnknownColumn(name.to_owned()))
    }

    fn place_column(&mut self, clause: ColumnClause) -> Result<()> {
        let mut position = self.columns.len();
        if let Some(name) = &clause.replaces {
            position = self.require_column(name)?;
            self.columns.remove(position);
        }
        if self.position(&clause.column.name).is_some() {
            return Err(Error::DuplicateColumn(clause.column.name));
        }

        let position = match &clause.placement {
            Some(Placement::First) => 0,
            Some(Placement::After(name)) => self.require_column(name)? + 1,
            None if clause.replaces.is_some() && !clause.is_in_place => self.columns.len(),
            None => position,
        };
        self.columns.insert(position, clause.column);
        Ok(())
    }

    /// Keeps the inputs that are columns. MariaDB lets an expression follow a rename, so a former name counts too.
    fn resolve_inputs(&mut self, new_names: &[(&str, String)]) {
        for index in 0..self.columns.len() {
            let mut inputs = std::mem::take(&mut self.columns[index].inputs);
            if inputs.is_empty() {
                continue;
            }

            let renamed =
                new_names.iter().filter(|(old, _)| inputs.iter().any(|input| same_name(input, old)));
            let renamed = Vec::from_iter(renamed.map(|(_, new)| new.clone()));
            inputs.extend(renamed);

            let names = self.columns.iter().map(|column| &column.name);
            self.columns[index].inputs =
                names.filter(|name| inputs.iter().any(|input| same_name(input, name))).cloned().collect();
        }
    }

    /// Handles an edit that no old column has taken.
    fn edit_new_column(&mut self, edit: ColumnEdit, session: &Session) -> Result<()> {
        match edit.edit {
            Edit::SetDefault(default) => {
                let position = self.require_column(&edit.name)?;
                self.columns[position].set_default(default, session);
                Ok(())
            }
            _ if edit.if_exists => Ok(()),
            _ => Err(Error::UnknownColumn(edit.name)),
        }
    }

    /// Dropping an unknown index is no error, because a foreign key makes one without a clause.
    fn remaining_indexes(&self, clauses: &Clauses, successors: &[Option<Column>]) -> Vec<Index> {
        let mut remaining = Vec::new();

        for index in &self.indexes {
            let is_in = |names: &[String]| names.iter().any(|name| same_name(name, &index.name));
            let is_dropped =
                is_in(&clauses.dropped_indexes) || (index.unique && is_in(&clauses.dropped_constraints));
            let new_name = |position: usize| Some(successors[position].as_ref()?.name.clone());
            let columns: Vec<_> = self.positions(index).filter_map(new_name).collect();

            if !is_dropped && !columns.is_empty() {
                let renamed = clauses.renamed_indexes.iter().find(|(from, _)| same_name(from, &index.name));
                let name = renamed.map_or(&index.name, |(_, to)| to).clone();
                remaining.push(Index { name, columns, ..*index });
            }
        }
        remaining
    }

    fn add_index(&mut self, IndexClause { mut index, if_not_exists, inline }: IndexClause) -> Result<()> {
        if if_not_exists && inline && self.positions(&index).next().is_none() {
            return Ok(());
        }
        for name in &mut index.columns {
            *name = self.columns[self.require_column(name)?].name.clone();
        }

        let Some(first_column) = index.columns.first() else { return Ok(()) };
        let is_taken = |name: &str| self.indexes.iter().any(|other| same_name(&other.name, name));
        if if_not_exists && is_taken(if index.name.is_empty() { first_column } else { &index.name }) {
            return Ok(());
        }

        if index.name.is_empty() {
            let numbered = (2..).map(|number| format!("{first_column}_{number}"));
            let mut names = std::iter::once(first_column.clone()).chain(numbered);
            index.name = names.find(|name| !is_taken(name) && !same_name(name, PRIMARY)).unwrap_or_default();
        }
        self.indexes.push(index);
        Ok(())
    }

    /// Makes the primary key `NOT NULL`, and sorts the best key to the front.
    fn settle_indexes(&mut self, session: &Session) {
        let mut indexes = std::mem::take(&mut self.indexes);

        if let Some(primary) = indexes.iter().find(|index| index.name == PRIMARY) {
            for column in self.columns.iter_mut().filter(|column| primary.columns.contains(&column.name)) {
                column.nullable = false;
            }
        }

        indexes.sort_by_key(|index| {
            let is_hashed = session.is_mariadb() && self.needs_hash(index, LONGEST_INNODB_KEY);
            let rank = (is_hashed, self.allows_null(index), index.name != PRIMARY, index.prefixed);
            (!index.unique, index.unique.then_some(rank))
        });
        self.indexes = indexes;
    }
}

impl Column {
    /// Fills in what a new definition takes from its table and its session.
    fn complete(&mut self, table_charset: Option<&str>, session: &Session) -> Result<()> {
        if self.name.contains(char::REPLACEMENT_CHARACTER) {
            return Err(Error::Damaged("name of a column"));
        }

        let default = self.default.take();
        self.set_default(default, session);

        let declared = self.charset.take();
        if self.kind.has_charset() {
            self.charset =
                Some(declared.as_deref().or(table_charset).ok_or(Error::UnknownCharset)?.to_owned());
            self.fit_type_to_length();
        }

        if !self.is_binary() {
            self.labels.iter_mut().for_each(|label| label.truncate(label.trim_end_matches(' ').len()));
        }
        Ok(())
    }

    /// Returns an old column as it is after the statement. It takes the clauses that it uses, or marks them.
    pub(super) fn successor(&self, clauses: &mut Clauses, session: &Session) -> Option<Self> {
        let is_mine = |edit: &ColumnEdit| same_name(&edit.name, &self.name);
        if let Some(drop) = clauses.edits.iter().position(|edit| is_mine(edit) && edit.edit == Edit::Drop) {
            clauses.edits.remove(drop);
            return None;
        }

        for clause in clauses.columns.iter_mut().filter(|clause| !clause.is_in_place) {
            if clause.replaces.as_ref().is_some_and(|name| same_name(name, &self.name)) {
                clause.replaces = Some(clause.column.name.clone());
                clause.is_in_place = true;
                return Some(clause.column.clone());
            }
        }

        let mut column = self.clone();
        match clauses.edits.iter().position(is_mine).map(|position| clauses.edits.remove(position).edit) {
            Some(Edit::Rename(name)) => column.name = name,
            Some(Edit::SetDefault(default)) => column.set_default(default, session),
            Some(Edit::Drop) | None => {}
        }

        if let Some(charset) =
            clauses.convert_to.as_ref().filter(|_| self.kind.has_charset() && !self.is_binary())
        {
            column.convert_to(charset);
        }
        Some(column)
    }

    fn set_default(&mut self, default: Option<Literal>, session: &Session) {
        let places = self.size() as usize;
        self.default = default;
        let Some(Literal::Text(text) | Literal::Number(text)) = &mut self.default else { return };

        if self.kind == Type::Timestamp
            && let Some(in_utc) = timestamp_in_utc(text, session.time_zone)
        {
            *text = in_utc;
        }

        // MariaDB cuts the fraction of a second, which is otherwise rounded.
        if session.is_mariadb()
            && matches!(self.kind, Type::Time | Type::DateTime | Type::Timestamp)
            && let Some(point) = text.rfind('.').filter(|point| text[..*point].contains(':'))
        {
            text.truncate(text.floor_char_boundary(point + places + usize::from(places > 0)));
        }
    }

    /// A `TEXT` column grows, so that it holds as many characters as before.
    fn convert_to(&mut self, charset: &str) {
        if let Type::Text(width @ 1..=4) = self.kind {
            self.length = Some((((1 << (8 * width)) - 1) / self.bytes_per_character()) as u32);
        }

        self.charset = Some(charset.to_owned());
        self.fit_type_to_length();
    }

    fn fit_type_to_length(&mut self) {
        let is_sized_text = matches!(self.kind, Type::Text(_)) && self.length.is_some();

        if is_sized_text || self.max_bytes() > LONGEST_VARCHAR {
            self.kind = Type::text_for(self.max_bytes());
            self.length = None;
        }
    }
}
