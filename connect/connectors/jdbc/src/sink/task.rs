//! Writes a batch of records.
//!
//! 1. Each record gets a plan. Tables are created and extended here, because MySQL commits when it does so.
//! 2. One transaction writes all rows in their order. So a batch that is repeated after an outage is doubled only if
//!    the answer to its commit was lost.
//! 3. A statement that fails for a row is halved, until that row is alone. PostgreSQL needs savepoints for this, which
//!    triple the round trips, so it gets them only in a second attempt.
//! 4. The tables are described again before the commit, and before a record is called bad. A plan that is outdated
//!    may have cut values without an error, so the batch then starts again. The transaction's locks keep the tables
//!    as they are between this check and the commit.

use super::{
    cell::Encoder,
    doubt::Doubt,
    keys,
    plan::Plan,
    statement::{Row, Target},
};
use crate::{
    database::{Address, Cause, Connection, Database, Dialect, Failure},
    style::Style,
};
use klamm_connect_api::{Error, Rejected, Result, SinkRecord, SinkTask, async_trait};
use klamm_connect_core::{DataError, Settings, common};
use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

const PLANS_OF_A_TOPIC: usize = 16;

pub struct Task {
    settings: Settings,
    database: Database,
    encoder: Encoder,
    doubt: Option<Doubt>,
    plans: HashMap<Arc<str>, Vec<Arc<Plan>>>,
    /// The bytes that the server accepts in a request. It closes the connection after more, which looks like an outage.
    largest_request: Option<usize>,
    /// The attempts at this batch that have missed a table or a column.
    changes: i64,
}

/// Consecutive records with the same plan.
struct Run {
    plan: Arc<Plan>,
    rows: Vec<Row>,
}

#[async_trait]
impl SinkTask for Task {
    async fn put(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>> {
        if records.is_empty() {
            return Ok(Vec::new());
        }
        let rejected = self.write(records).await.map_err(|failure| {
            self.database.disconnect();
            self.plans.clear();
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
}

impl Task {
    pub fn new(settings: Settings, address: Address, doubt: Option<Doubt>) -> Self {
        let encoder = Encoder::new(&settings, &address, Style::given(&settings).unwrap_or(Style::Java));
        Self {
            settings,
            database: Database::new(address),
            encoder,
            doubt,
            plans: HashMap::new(),
            largest_request: None,
            changes: 0,
        }
    }

    async fn write(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>, Failure> {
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
            if are_current(connection, &runs).await? {
                outcome?;
                connection.commit().await?;
                rejects.rejected.sort_by_key(|rejected| rejected.index);
                return Ok(rejects.rejected);
            }

            connection.roll_back().await?;
            self.plans.clear();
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
        let most = usize::try_from(self.settings.number(&keys::BATCH)).unwrap_or(1);
        let connection = self.database.connection().await?;

        // MySQL rolls back a failed statement by itself.
        if connection.dialect == Dialect::Postgres {
            match write_runs(connection, runs, most, None).await {
                Err(Failure { cause: Cause::Row, .. }) => connection.roll_back().await?,
                outcome => return outcome,
            }
        }
        write_runs(connection, runs, most, Some(rejects)).await
    }

    async fn encode(
        &mut self,
        records: &[SinkRecord],
        runs: &mut Vec<Run>,
        rejects: &mut Rejects<'_>,
    ) -> Result<(), Failure> {
        let largest = self.prepare_session().await?;

        for (index, record) in records.iter().enumerate() {
            let plan = match self.plan(record).await {
                Err(Failure { cause: Cause::Row, message }) => {
                    rejects.add(index, message)?;
                    continue;
                }
                plan => plan?,
            };
            if !runs.last().is_some_and(|run| Arc::ptr_eq(&run.plan, &plan)) {
                runs.push(Run { plan, rows: Vec::new() });
            }
            let run = runs.last_mut().expect("there is one for the plan");
            match run.plan.row(&self.encoder, self.doubt.as_ref(), record).map(|cells| Row { index, cells }) {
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

    async fn plan(&mut self, record: &SinkRecord) -> Result<Arc<Plan>, Failure> {
        let topic = &record.record.topic;
        if let Some(plan) =
            self.plans.get(topic).and_then(|plans| plans.iter().rfind(|plan| plan.fits(record)))
        {
            return Ok(plan.clone());
        }
        let plan = Arc::new(Plan::new(&self.settings, self.database.connection().await?, record).await?);
        if !plan.target.columns.is_empty() {
            let plans = self.plans.entry(topic.clone()).or_default();
            if plans.len() == PLANS_OF_A_TOPIC {
                plans.remove(0);
            }
            plans.push(plan.clone());
        }
        Ok(plan)
    }

    /// Returns the size of the largest request.
    async fn prepare_session(&mut self) -> Result<usize, Failure> {
        const POSTGRES: usize = 1 << 29;
        if self.largest_request.is_none() && self.encoder.dialect == Dialect::MySql {
            let connection = self.database.connection().await?;
            if self.encoder.times.style == Style::Legacy {
                connection.set_style(Style::Legacy).await?;
                connection.command("SET sql_mode = CONCAT(@@sql_mode, ',NO_AUTO_VALUE_ON_ZERO')").await?;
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
async fn are_current(connection: &mut Connection, runs: &[Run]) -> Result<bool, Failure> {
    let mut tables = BTreeMap::new();
    for Target { table, columns, .. } in runs.iter().map(|run| &run.plan.target) {
        if !tables.contains_key(table) {
            tables.insert(table, connection.columns(table).await?);
        }
        if !columns.iter().all(|column| tables[table].contains(column)) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Without `rejects`, a bad row fails the transaction.
async fn write_runs(
    connection: &mut Connection,
    runs: &[Run],
    most: usize,
    mut rejects: Option<&mut Rejects<'_>>,
) -> Result<(), Failure> {
    connection.begin().await?;
    if connection.dialect == Dialect::Postgres {
        // A deferred constraint would fail the commit, which does not tell the row.
        connection.command("SET CONSTRAINTS ALL IMMEDIATE").await?;
    }

    for Run { plan, rows } in runs {
        let target = &plan.target;
        let mut rows = rows.as_slice();
        while !rows.is_empty() {
            let (first, rest) = rows.split_at(target.capacity(rows, most));
            if let Some(rejects) = &mut rejects {
                write_rows(connection, target, first, rejects).await?;
            } else if let Some(statement) = target.statement(first) {
                let outcome = connection.run(statement).await;
                outcome
                    .map_err(|failure| failure.during(format_args!("cannot write to {}", target.table)))?;
            }
            rows = rest;
        }
    }
    Ok(())
}

async fn write_rows(
    connection: &mut Connection,
    target: &Target,
    rows: &[Row],
    rejects: &mut Rejects<'_>,
) -> Result<(), Failure> {
    let mut pending = vec![rows];
    while let Some(rows) = pending.pop() {
        let Some(statement) = target.statement(rows) else { continue };
        let needs_savepoint = target.dialect == Dialect::Postgres;
        if needs_savepoint {
            connection.command("SAVEPOINT statement").await?;
        }
        let failure = match connection.run(statement).await.map(drop) {
            Ok(()) => None,
            Err(failure) if failure.cause == Cause::Row => Some(failure),
            Err(failure) => return Err(failure.during(format_args!("cannot write to {}", target.table))),
        };
        if needs_savepoint {
            let undo = if failure.is_some() { "ROLLBACK TO statement; " } else { "" };
            connection.command(&format!("{undo}RELEASE statement")).await?;
        }
        match (failure, rows) {
            (None, _) => {}
            (Some(failure), [row]) => rejects.add(row.index, failure.during(&target.table).message)?,
            (Some(_), _) => {
                let (first, second) = rows.split_at(rows.len() / 2);
                pending.extend([second, first]);
            }
        }
    }
    Ok(())
}

struct Rejects<'a> {
    records: &'a [SinkRecord],
    is_tolerant: bool,
    /// As in Java, a row is left out only if it leaves a trace. One missing column would drop all rows.
    /// The legacy mapping is content with the worker's count and its sample in the log.
    is_reported: bool,
    rejected: Vec<Rejected>,
}

impl<'a> Rejects<'a> {
    fn new(settings: &Settings, records: &'a [SinkRecord]) -> Self {
        Self {
            records,
            is_tolerant: settings.choice(&common::TOLERANCE) == "all",
            is_reported: settings.flag(&common::LOG_ENABLE)
                || Style::given(settings) == Some(Style::Legacy)
                || !settings.text(&common::DEAD_LETTER_TOPIC).is_empty(),
            rejected: Vec::new(),
        }
    }

    /// A task that fails must not commit the other rows, because it gets them again after its restart.
    fn add(&mut self, index: usize, why: String) -> Result<(), Failure> {
        if !self.is_tolerant || !self.is_reported {
            let hint = if self.is_tolerant {
                " (errors.tolerance=all skips it only with a dead-letter topic or errors.log.enable=true, or with \
                 klamm.mapping=legacy for a sink of an earlier Klamm)"
            } else {
                ""
            };
            let origin = &self.records[index].origin;
            let ((topic, partition), offset) = (&origin.partition, origin.offset);
            return Err(Failure::other(format!(
                "cannot write offset {offset} of {topic}-{partition}: {why}{hint}"
            )));
        }
        self.rejected.push(Rejected { index, reason: DataError(why) });
        Ok(())
    }
}
