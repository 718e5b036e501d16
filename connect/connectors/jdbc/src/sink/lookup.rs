//! Finds the row of each record, and the columns in which they differ. Records are encoded as for a write.

use super::{
    cell::{Encoder, hex},
    compare,
    copy::{KeyedTable, show_key},
    keys,
    layout::{self, Part},
    plan::{Plan, find_column},
    planner::Planner,
    state::is_same_key,
    statement::{Action, Limits, MOST_BYTES, Row, Target},
    table::Table,
};
use crate::{
    database::{Cause, Connection, Dialect, Failure, Parameter, SqlType},
    rest::Rest,
};
use klamm_connect_api::{Depth, Lookup, SinkRecord};
use klamm_connect_core::{Settings, carried::Carried};

/// MySQL prepares one `SELECT` for each.
const MYSQL_ROWS: usize = 64;

pub struct Finder<'a> {
    pub settings: &'a Settings,
    pub planner: &'a mut Planner,
    pub encoder: &'a Encoder,
    pub copy: &'a KeyedTable,
    pub depth: Depth,
}

/// The records of one plan.
struct Group {
    plan: Plan,
    /// Each part has the name of its column.
    key: Vec<(String, Part)>,
    missing: Vec<(String, Part)>,
    /// The columns that find a row, and those that are compared. It has no key if no row can be found.
    target: Target,
    /// The positions of these columns in the plan.
    positions: Vec<usize>,
    rows: Vec<Row>,
}

impl Finder<'_> {
    /// The caller has begun a transaction.
    pub async fn look_up(
        &mut self,
        connection: &mut Connection,
        records: &[SinkRecord],
    ) -> Result<Vec<Lookup>, Failure> {
        let mut table = Table::new(connection, self.copy.name.clone(), self.copy.columns.clone()).await?;
        for same in records.chunk_by(|one, next| one.record.value.schema == next.record.value.schema) {
            let parts = self.parts(&same[0]).unwrap_or_default();
            let named = self.planner.locate(&self.copy.state.history, &same[0], &parts);
            self.planner.intervals.survey(&mut table, &named).await?;
        }

        let mut groups = Vec::new();
        let mut answers = Vec::new();
        for (index, record) in records.iter().enumerate() {
            answers.push(self.add(&table, &mut groups, record, index).unwrap_or_else(Lookup::Unreadable));
        }

        let most = if connection.dialect == Dialect::MySql { MYSQL_ROWS } else { usize::MAX };
        for Group { target, rows, .. } in &groups {
            let mut rows = rows.as_slice();
            while !rows.is_empty() {
                let (first, rest) =
                    rows.split_at(target.capacity(rows, Limits { rows: most, bytes: MOST_BYTES }));
                self.compare(connection, target, first, &mut answers).await?;
                rows = rest;
            }
        }
        Ok(answers)
    }

    /// Adds the record to its group, and returns what is known without its row.
    fn add(
        &self,
        table: &Table<'_>,
        groups: &mut Vec<Group>,
        record: &SinkRecord,
        index: usize,
    ) -> Result<Lookup, String> {
        let is_delete = record.record.value.value.is_null();
        if (is_delete && self.settings.choice(&keys::PK_MODE) != "record_key")
            || layout::is_known(self.settings, record)
        {
            return Ok(Lookup::Ignored);
        }

        let at = groups.iter().rposition(|group| group.plan.fits(record)).unwrap_or(groups.len());
        if at == groups.len() {
            groups.push(self.plan(table, record)?);
        }
        let group = &mut groups[at];
        let key = show_key(group.key.iter().map(|(name, part)| (name, self.show(part, record))));

        // A column is added with the first record that has it.
        let is_exact = self.depth == Depth::Exact;
        let missing = group.missing.iter().filter(|(_, part)| is_exact || !part.value(record).is_null());
        let mut differing: Vec<String> = missing.map(|(name, _)| name.clone()).collect();

        let carried = Carried::of(&record.record);
        let mut cells = Vec::new();
        for (at, column) in group.positions.iter().zip(&group.target.columns) {
            let found = group.plan.cell(*at, self.encoder, record, &carried);
            let (cell, is_misfit) =
                found.map_or((Parameter::Null, true), |(cell, why)| (cell, why.is_some()));
            differing.extend((is_misfit && self.depth != Depth::Keys).then(|| column.name.clone()));
            cells.push(cell);
        }
        if group.target.keys > 0 {
            group.rows.push(Row { index, cells });
        }

        Ok(if is_delete {
            Lookup::Delete { key, row: None }
        } else {
            let unavailable = group.plan.unavailable.iter().map(|part| part.name.clone()).collect();
            Lookup::Upsert { key, row: None, differing, unavailable }
        })
    }

    fn parts(&self, record: &SinkRecord) -> Result<Vec<Part>, String> {
        match record.record.value.value.is_null() {
            true => layout::key_parts(self.settings, record),
            false => layout::parts(self.settings, record),
        }
    }

    fn plan(&self, table: &Table<'_>, record: &SinkRecord) -> Result<Group, String> {
        let state = &self.copy.state;
        let parts = self.parts(record)?;
        let mut named = self.planner.locate(&state.history, record, &parts);
        let own = |(name, part): &(String, &Part)| (name.clone(), Part::clone(part));
        let key: Vec<_> = named.iter().filter(|(_, part)| part.is_key).map(own).collect();

        let has_column = |(name, part): &(String, &Part)| find_column(table, name, part).is_ok();
        let missing =
            named.iter().filter(|one| self.depth != Depth::Keys && !has_column(one)).map(own).collect();
        named.retain(has_column);

        let mut plan = Plan::new(self.settings, table, record, &parts, true);
        plan.is_exact = self.depth == Depth::Exact;
        plan.bind(table, &named, state, &self.planner.intervals).map_err(|failure| failure.message)?;

        // Any other key has no index.
        let own_key: Vec<String> = key.iter().map(|(name, _)| name.clone()).collect();
        let former = state.former_keys.iter().find(|former| is_same_key(former, &own_key));
        let is_whole = plan.target.keys == key.len() || state.follows_key(table);
        let found = plan.target.positions(former.unwrap_or(&plan.target.conflict)).filter(|_| is_whole);

        // The record is older than all keys that still have an index. Its row has the newest that the record has.
        let by_values = || state.former_keys.iter().find_map(|former| plan.target.positions(former));
        let finding = found.or_else(by_values).unwrap_or_default();

        let mut positions = finding.clone();
        if self.depth != Depth::Keys {
            positions.extend((0..plan.target.columns.len()).filter(|at| !finding.contains(at)));
        }

        // Like an insert, a comparison can have a key twice.
        let target = plan.target.select(Action::Insert, &positions, finding.len());
        Ok(Group { plan, key, missing, target, positions, rows: Vec::new() })
    }

    fn show(&self, part: &Part, record: &SinkRecord) -> String {
        let value = part.value(record);

        match self.encoder.parameter(&value, Rest::find(&record.record.headers, &part.name), SqlType::Text) {
            Ok(Parameter::Text(text)) => text,
            Ok(Parameter::Bytes(bytes)) => hex(&bytes),
            _ => format!("{value:?}"),
        }
    }

    /// A value that its column cannot hold fails the statement. That is halved until the row is alone, and then each
    /// column is tried by itself.
    async fn compare(
        &self,
        connection: &mut Connection,
        target: &Target,
        rows: &[Row],
        answers: &mut [Lookup],
    ) -> Result<(), Failure> {
        let mut pending = vec![rows];
        while let Some(rows) = pending.pop() {
            if self.attempt(connection, target, rows, answers).await? {
                continue;
            }
            let [row] = rows else {
                pending.extend(rows.chunks(rows.len().div_ceil(2)));
                continue;
            };

            let columns: Vec<Option<usize>> =
                [None].into_iter().chain((target.keys..row.cells.len()).map(Some)).collect();
            for column in columns {
                let positions: Vec<usize> = (0..target.keys).chain(column).collect();
                let single = target.select(target.action, &positions, target.keys);

                if !self.attempt(connection, &single, &[row.select(&positions)], answers).await? {
                    let Some(at) = column else { break };
                    add_difference(&mut answers[row.index], &target.columns[at].name);
                }
            }
        }
        Ok(())
    }

    /// Returns false if the database refuses a value.
    async fn attempt(
        &self,
        connection: &mut Connection,
        target: &Target,
        rows: &[Row],
        answers: &mut [Lookup],
    ) -> Result<bool, Failure> {
        let statement = compare::statement(target, rows, &self.copy.id_expressions());
        connection.set_savepoint().await?;
        let found = match connection.run(statement).await {
            Err(Failure { cause: Cause::Row, .. }) => None,
            found => Some(found?),
        };
        connection.end_savepoint(found.is_some()).await?;

        for result in found.iter().flatten() {
            let position: usize = result.text(0)?.parse().expect("the statement numbers its rows");
            let answer = &mut answers[rows[position].index];
            for (column, flag) in target.columns[target.keys..].iter().zip(result.text(1)?.chars()) {
                if flag == '0' {
                    add_difference(answer, &column.name);
                }
            }

            let id = self.copy.read_id(result, 2)?;
            if let Lookup::Upsert { key, row, .. } | Lookup::Delete { key, row } = answer {
                if row.is_some() && *row != id {
                    *answer = Lookup::Unreadable(format!("{} has several rows with {key}", self.copy.name));
                } else {
                    *row = id;
                }
            }
        }
        Ok(found.is_some())
    }
}

fn add_difference(answer: &mut Lookup, column: &String) {
    if let Lookup::Upsert { differing, .. } = answer
        && !differing.contains(column)
    {
        differing.push(column.clone());
    }
}
