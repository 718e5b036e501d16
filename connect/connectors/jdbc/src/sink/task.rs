//! Writes a batch of records.
//!
//! 1. Each record gets a plan. Tables are created and altered here, because MySQL commits when it does so.
//! 2. One transaction writes all rows, as if in their order. So a batch that is repeated after an outage is doubled only if
//!    the answer to its commit was lost.
//! 3. The rows that the database refuses are left out ([`transaction`]).
//! 4. The tables are described again before the commit, and before a record is called bad. A plan that is outdated
//!    may have cut values without an error, so the batch then starts again. The transaction's locks keep the tables
//!    as they are between this check and the commit.

mod copies;
#[cfg(test)]
mod tests;

use super::{
    carried::ALLOW_ZERO_DATES,
    cell::Encoder,
    claims::{self, Claims},
    copy::KeyedTable,
    keys, layout,
    misfits::Misfits,
    plan::stamp_text,
    planner::Planner,
    statement::Target,
    steps::Run,
    transaction::{Rejects, Writer},
};
use crate::database::{Address, Cause, Connection, Database, Dialect, Failure};
use klamm_connect_api::{
    ClaimStore, Copies, DriftKind, Error, Rejected, Remarks, Result, SinkRecord, SinkTask, Tolerance,
    async_trait,
};
use klamm_connect_core::Settings;
use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::Arc,
};

pub struct Task {
    settings: Settings,
    database: Database,
    encoder: Encoder,
    planner: Planner,
    writer: Writer,
    misfits: Misfits,
    claims: Claims,
    remarks: Remarks,
    /// The open transaction has locked rows of this table.
    locked: Option<KeyedTable>,
    /// The rows that the open transaction has left out of a repair.
    refused: Vec<Rejected>,
    /// The notices of earlier tasks are still to be read.
    must_recall: bool,
    /// The bytes that the server accepts in a request. It closes the connection after more, which looks like an outage.
    largest_request: Option<usize>,
    /// The attempts at this batch that have missed a table or a column.
    changes: i64,
}

#[async_trait]
impl SinkTask for Task {
    async fn put(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>> {
        if self.locked.is_some() {
            self.disconnect();
        }
        if records.is_empty() && !self.must_recall {
            return Ok(Vec::new());
        }
        let rejected = self.write_versions(records).await.map_err(|failure| {
            self.disconnect();
            // The first repetition only replaces the plans.
            Error::from(failure.counted(&mut self.changes, self.settings.number(&keys::RETRIES) + 1))
        })?;
        self.changes = 0;
        Ok(rejected)
    }

    fn writes_through(&self) -> bool {
        true
    }

    fn stores_keys(&self, _topic: &str) -> bool {
        self.settings.choice(&keys::PK_MODE) == "record_key"
    }

    fn stores_origins(&self) -> bool {
        self.settings.choice(&keys::PK_MODE) == "kafka"
    }

    fn replaces_rows(&self) -> bool {
        self.planner.replaces_rows
    }

    fn deletes_rows(&self) -> bool {
        self.settings.flag(&keys::DELETE)
    }

    fn copies(&mut self) -> Option<&mut dyn Copies> {
        Some(self)
    }
}

impl Task {
    pub fn new(settings: Settings, address: Address, connector: &str, remarks: &Remarks) -> Self {
        let encoder = Encoder::new(&settings, &address);
        Self {
            planner: Planner::new(settings.clone(), address.clone(), connector, remarks),
            writer: Writer::new(&settings),
            misfits: Misfits::new(remarks.clone()),
            claims: Claims::default(),
            remarks: remarks.clone(),
            locked: None,
            refused: Vec::new(),
            must_recall: settings.flag(&keys::EVOLVE),
            settings,
            database: Database::new(address),
            encoder,
            largest_request: None,
            changes: 0,
        }
    }

    fn disconnect(&mut self) {
        self.database.disconnect();
        self.planner.forget_plans();
        self.writer.forget_tables();
        self.claims = Claims::default();
        self.largest_request = None;
        self.locked = None;
    }

    /// Commits before each new version of a source's table. The earlier records may fill the column of its new key.
    async fn write_versions(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>, Failure> {
        let follows_versions = self.planner.replaces_rows && self.settings.flag(&keys::EVOLVE);
        let mut versions: BTreeMap<&str, BTreeSet<Option<&str>>> = BTreeMap::new();
        let mut ends = Vec::new();
        for (index, record) in records.iter().enumerate() {
            let seen = versions.entry(&record.record.topic).or_default();
            if follows_versions && seen.insert(stamp_text(record)) && seen.len() > 1 {
                ends.push(index);
            }
        }
        ends.push(records.len());

        let mut rejected = Vec::new();
        let mut start = 0;
        for end in ends {
            let own = self.write(&records[start..end]).await?;
            rejected.extend(own.into_iter().map(|one| Rejected { index: start + one.index, ..one }));
            start = end;
        }
        Ok(rejected)
    }

    async fn write(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>, Failure> {
        let (runs, rejects) = self.prepare_commit(records, Tolerance::of(&self.settings), None).await?;
        self.database.connection().await?.commit().await?;

        runs.iter().for_each(|run| self.misfits.report(run, &rejects.orphans, &rejects.rejected));
        Ok(rejects.rejected)
    }

    /// Leaves the transaction open. `opening` is its first statement.
    async fn prepare_commit<'a>(
        &mut self,
        records: &'a [SinkRecord],
        tolerance: Tolerance,
        opening: Option<&str>,
    ) -> Result<(Vec<Run>, Rejects<'a>), Failure> {
        if self.must_recall {
            self.planner.histories.recall(self.database.connection().await?).await?;
            self.must_recall = false;
        }

        loop {
            let mut rejects = Rejects::new(tolerance, records);
            let mut runs = Vec::new();
            let outcome = self.attempt(records, opening, &mut runs, &mut rejects).await;
            if let Err(failure @ Failure { cause: Cause::Outage | Cause::Login, .. }) = outcome {
                return Err(failure);
            }

            let connection = self.database.connection().await?;
            if outcome.is_err() {
                connection.roll_back().await?;
            }
            if !take(&mut self.planner.has_altered)
                && are_current(connection, &mut self.planner, &runs).await?
            {
                outcome?;
                rejects.rejected.sort_by_key(|rejected| rejected.index);
                return Ok((runs, rejects));
            }

            connection.roll_back().await?;
            self.planner.forget_plans();
            self.writer.forget_tables();
        }
    }

    /// Leaves the transaction open. `runs` gets each plan that was used, also after a failure.
    async fn attempt(
        &mut self,
        records: &[SinkRecord],
        opening: Option<&str>,
        runs: &mut Vec<Run>,
        rejects: &mut Rejects<'_>,
    ) -> Result<(), Failure> {
        let largest = self.prepare_session().await?;
        self.encode(records, largest, runs, rejects).await?;
        if self.planner.has_altered {
            return Ok(());
        }

        let connection = self.database.connection().await?;
        let claims =
            if self.settings.flag(&keys::DELETE) { claims::of_rows(runs, records) } else { BTreeMap::new() };
        for (table, entries) in &claims {
            self.claims.prepare(connection, &self.settings, table, entries).await?;
            if self.claims.take_closed(table) {
                let rows =
                    runs.iter().filter(|run| run.plan.target.table == *table).flat_map(|run| &run.rows);
                for topic in BTreeSet::from_iter(rows.map(|row| &records[row.index].origin.partition.0)) {
                    self.remarks.suspect(topic, DriftKind::ClosedClaims, ClaimStore::CLOSED.to_owned());
                }
            }
        }
        self.writer.write(connection, opening, largest, runs, rejects).await?;
        for (table, entries) in &claims {
            self.claims.store(connection, table, entries).await?;
        }
        Ok(())
    }

    async fn encode(
        &mut self,
        records: &[SinkRecord],
        largest: usize,
        runs: &mut Vec<Run>,
        rejects: &mut Rejects<'_>,
    ) -> Result<(), Failure> {
        let connection = self.database.connection().await?;

        for (index, record) in records.iter().enumerate() {
            if layout::is_known(&self.settings, record) {
                continue;
            }

            let plan = match self.planner.plan(connection, &self.encoder, record).await {
                Err(Failure { cause: Cause::Row, message }) => {
                    rejects.add(index, message)?;
                    continue;
                }
                plan => plan?,
            };
            let row = plan.row(&self.encoder, record, index);
            let moving = row.as_ref().ok().and_then(|row| plan.moving(&self.encoder, record, row));
            if moving.is_some() || !runs.last().is_some_and(|run| Arc::ptr_eq(&run.plan, &plan)) {
                runs.push(Run { plan, rows: Vec::new(), moving });
            }
            let run = runs.last_mut().expect("there is one for the plan");
            match row {
                Err(rejected) => rejects.push(rejected)?,
                Ok(row) if row.size() > largest => {
                    rejects.add(
                        index,
                        format!("the row is larger than the {largest} bytes that the server accepts"),
                    )?;
                }
                Ok(row) => run.rows.push(row),
            }
        }
        Ok(())
    }

    /// Returns the size of the largest request.
    async fn prepare_session(&mut self) -> Result<usize, Failure> {
        const POSTGRES: usize = 1 << 29;
        if self.largest_request.is_none() && self.encoder.dialect == Dialect::MySql {
            let connection = self.database.connection().await?;
            connection.command(ALLOW_ZERO_DATES).await?;
            let text = connection.text("SELECT CAST(@@max_allowed_packet AS CHAR)").await?;
            self.largest_request = text.parse().ok();
        }
        Ok(self.largest_request.unwrap_or(POSTGRES))
    }
}

/// True if each column that the plans write to is still as they have found it.
async fn are_current(
    connection: &mut Connection,
    planner: &mut Planner,
    runs: &[Run],
) -> Result<bool, Failure> {
    let mut tables = BTreeMap::new();
    for Target { table, columns, .. } in runs.iter().map(|run| &run.plan.target) {
        if !tables.contains_key(table) {
            if planner.histories.refresh(connection, table).await? {
                return Ok(false);
            }
            tables.insert(table, connection.columns(table).await?);
        }
        if !columns.iter().all(|column| tables[table].contains(column)) {
            return Ok(false);
        }
    }
    Ok(true)
}
