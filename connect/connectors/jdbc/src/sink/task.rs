//! Writes a batch of records.
//!
//! 1. Each record gets a plan. Tables are created and altered here, because MySQL commits when it does so.
//! 2. One transaction writes all rows in their order. So a batch that is repeated after an outage is doubled only if
//!    the answer to its commit was lost.
//! 3. The rows that the database refuses are left out ([`transaction`]).
//! 4. The tables are described again before the commit, and before a record is called bad. A plan that is outdated
//!    may have cut values without an error, so the batch then starts again. The transaction's locks keep the tables
//!    as they are between this check and the commit.

use super::{
    cell::Encoder,
    keys,
    planner::Planner,
    statement::{Action, Target},
    transaction::{self, Rejects, Run},
};
use crate::{
    database::{Address, Cause, Connection, Database, Dialect, Failure},
    legacy::doubt::Doubt,
    mapping::Mapping,
};
use klamm_connect_api::{
    Context, Error, Misfit, Rejected, Remarks, Result, SinkRecord, SinkTask, async_trait,
};
use klamm_connect_core::Settings;
use std::{collections::BTreeMap, mem::take, sync::Arc};

const ROUNDED: Misfit = Misfit {
    cause: "rounded",
    remedy: "The database has rounded the values. Widen the column with ALTER TABLE, and restart the task. With \
             insert.mode=upsert, reset the offsets of the sink to correct the rows. If the rounding is intended, set \
             klamm.allow.rounding=true, and restart the task.",
};
const UNAVAILABLE: Misfit = Misfit {
    cause: "unavailable",
    remedy: "Debezium has left out an unchanged large value, and no row had it. Give the source's table REPLICA \
             IDENTITY FULL, and take a new snapshot.",
};
const UNMATCHED: Misfit = Misfit {
    cause: "unmatched",
    remedy: "An update has found no row with its key, or several. Use insert.mode=upsert and a unique key, and reset \
             the offsets of the sink. If this is intended, set klamm.check.keys=false, and restart the task.",
};

pub struct Task {
    settings: Settings,
    database: Database,
    encoder: Encoder,
    doubt: Option<Doubt>,
    planner: Planner,
    remarks: Remarks,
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
        if records.is_empty() && !self.must_recall {
            return Ok(Vec::new());
        }
        let rejected = self.write(records).await.map_err(|failure| {
            self.database.disconnect();
            self.planner.forget_plans();
            self.largest_request = None;
            // The first repetition only replaces the plans.
            Error::from(failure.counted(&mut self.changes, self.settings.number(&keys::RETRIES) + 1))
        })?;
        self.changes = 0;
        Ok(rejected)
    }

    fn writes_through(&self) -> bool {
        true
    }

    fn deletes_rows(&self) -> bool {
        self.settings.flag(&keys::DELETE)
    }
}

impl Task {
    pub fn new(settings: Settings, address: Address, doubt: Option<Doubt>, context: &Context) -> Self {
        let encoder = Encoder::new(&settings, &address, Mapping::given(&settings).unwrap_or(Mapping::JAVA));
        Self {
            planner: Planner::new(settings.clone(), context),
            remarks: context.remarks.clone(),
            must_recall: settings.flag(&keys::EVOLVE),
            settings,
            database: Database::new(address),
            encoder,
            doubt,
            largest_request: None,
            changes: 0,
        }
    }

    async fn write(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>, Failure> {
        if self.must_recall {
            self.planner.histories.recall(self.database.connection().await?).await?;
            self.must_recall = false;
        }

        loop {
            let mut rejects = Rejects::new(&self.settings, records);
            let mut runs = Vec::new();
            let outcome = self.attempt(records, &mut runs, &mut rejects).await;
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
                connection.commit().await?;
                rejects.rejected.sort_by_key(|rejected| rejected.index);
                self.report_misfits(&runs, &rejects.rejected);
                return Ok(rejects.rejected);
            }

            connection.roll_back().await?;
            self.planner.forget_plans();
        }
    }

    /// Leaves the transaction open. `runs` gets each plan that was used, also after a failure.
    async fn attempt(
        &mut self,
        records: &[SinkRecord],
        runs: &mut Vec<Run>,
        rejects: &mut Rejects<'_>,
    ) -> Result<(), Failure> {
        self.encode(records, runs, rejects).await?;
        if self.planner.has_altered {
            return Ok(());
        }
        transaction::write(self.database.connection().await?, &self.settings, runs, rejects).await
    }

    async fn encode(
        &mut self,
        records: &[SinkRecord],
        runs: &mut Vec<Run>,
        rejects: &mut Rejects<'_>,
    ) -> Result<(), Failure> {
        let largest = self.prepare_session().await?;
        let connection = self.database.connection().await?;

        for (index, record) in records.iter().enumerate() {
            let plan = match self.planner.plan(connection, &self.encoder, record).await {
                Err(Failure { cause: Cause::Row, message }) => {
                    rejects.add(index, message)?;
                    continue;
                }
                plan => plan?,
            };
            if !runs.last().is_some_and(|run| Arc::ptr_eq(&run.plan, &plan)) {
                runs.push(Run { plan, rows: Vec::new(), orphans: Vec::new(), unmatched: 0 });
            }
            let run = runs.last_mut().expect("there is one for the plan");
            match run.plan.row(&self.encoder, self.doubt.as_ref(), record, index) {
                Err(Failure { cause: Cause::Row, message }) => rejects.add(index, message)?,
                Err(failure) => return Err(failure),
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

    fn report_misfits(&self, runs: &[Run], rejected: &[Rejected]) {
        let mut counts = BTreeMap::new();
        for Run { plan, rows, orphans, unmatched } in runs {
            let target = &plan.target;
            if target.action == Action::Update && self.settings.flag(&keys::CHECK_KEYS) {
                *counts.entry((&target.table, &target.columns[0].name, UNMATCHED)).or_insert(0) += *unmatched;
            }

            for row in
                rows.iter().filter(|row| rejected.binary_search_by_key(&row.index, |one| one.index).is_err())
            {
                let is_lost = !plan.replaces_rows || orphans.binary_search(&row.index).is_ok();
                let lost = plan.unavailable.iter().filter(|_| is_lost).map(|part| (UNAVAILABLE, &part.name));
                let rounded = row.rounded.iter().map(|at| (ROUNDED, &plan.target.columns[*at].name));
                for (misfit, column) in lost.chain(rounded) {
                    *counts.entry((&plan.target.table, column, misfit)).or_insert(0) += 1;
                }
            }
        }

        for ((table, column, misfit), count) in counts {
            self.remarks.count_misfits(misfit, &format!("{}.{column}", table.name), count);
        }
    }

    /// Returns the size of the largest request.
    async fn prepare_session(&mut self) -> Result<usize, Failure> {
        const POSTGRES: usize = 1 << 29;
        if self.largest_request.is_none() && self.encoder.dialect == Dialect::MySql {
            let connection = self.database.connection().await?;
            let mapping = self.encoder.times.mapping;
            connection.set_mapping(mapping).await?;
            if let Some(mode) = mapping.sql_mode {
                connection.command(&format!("SET sql_mode = CONCAT(@@sql_mode, ',{mode}')")).await?;
            }
            if let Some(doubt) = &mut self.doubt {
                doubt.read_server_zone(connection).await?;
            }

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
