//! Writes the rows of a batch in one transaction, and finds those that the database refuses.
//!
//! A statement that fails for a row is halved, until that row is alone. PostgreSQL needs savepoints for this, which
//! triple the round trips, so it gets them only in a second attempt. Its deferred constraints are checked at the end,
//! which does not tell the row. Only if that fails too, a third attempt checks them after each statement.

use super::{
    carried, keys, moves,
    plan::Plan,
    statement::{Action, GUARD_ERROR, Row, Target},
};
use crate::database::{Cause, Connection, Dialect, Failure, Statement};
use klamm_connect_api::{Rejected, SinkRecord, Tolerance, Trace};
use klamm_connect_core::{DataError, Distortion, Settings};
use std::sync::Arc;

const CHECK_CONSTRAINTS: &str = "SET CONSTRAINTS ALL IMMEDIATE";
/// How PostgreSQL and MySQL begin the error of a unique index.
const DUPLICATES: [&str; 2] = ["duplicate key value", "Duplicate entry"];
const STALE_ROW: &str = ". If a stale row of the copy has that value, delete it or drop that unique index, and \
                         restart the task";

/// Consecutive records with the same plan.
pub struct Run {
    pub plan: Arc<Plan>,
    pub rows: Vec<Row>,
    /// It precedes the rows.
    pub moving: Option<Statement>,
    /// The positions of the records with an unchanged value that have found no row to keep it.
    pub orphans: Vec<usize>,
}

/// Leaves the transaction open. `opening` is its first statement.
pub async fn write(
    connection: &mut Connection,
    settings: &Settings,
    opening: Option<&str>,
    runs: &mut [Run],
    rejects: &mut Rejects<'_>,
) -> Result<(), Failure> {
    let most = usize::try_from(settings.number(&keys::BATCH)).unwrap_or(1);
    begin(connection, opening).await?;

    // MySQL rolls back a failed statement by itself, and defers nothing.
    if connection.dialect == Dialect::Postgres {
        let rejected = rejects.rejected.len();
        for has_savepoints in [false, true] {
            let mut outcome =
                write_runs(connection, runs, most, has_savepoints.then_some(&mut *rejects)).await;
            if outcome.is_ok() {
                outcome = connection.command(CHECK_CONSTRAINTS).await;
            }
            if !matches!(outcome, Err(Failure { cause: Cause::Row, .. })) {
                return outcome;
            }

            rejects.rejected.truncate(rejected);
            connection.roll_back().await?;
            begin(connection, opening).await?;
        }
        connection.command(CHECK_CONSTRAINTS).await?;
    }
    write_runs(connection, runs, most, Some(rejects)).await
}

async fn begin(connection: &mut Connection, opening: Option<&str>) -> Result<(), Failure> {
    connection.begin().await?;
    match opening {
        Some(sql) => connection.command(sql).await,
        None => Ok(()),
    }
}

/// Without `rejects`, a bad row fails the transaction.
async fn write_runs(
    connection: &mut Connection,
    runs: &mut [Run],
    most: usize,
    mut rejects: Option<&mut Rejects<'_>>,
) -> Result<(), Failure> {
    for Run { plan, rows, moving, orphans } in runs {
        // An upsert that leaves out a NOT NULL column fails even if its row exists.
        let is_partial =
            plan.target.action == Action::Upsert && plan.replaces_rows && !plan.unavailable.is_empty();
        let update = is_partial.then(|| plan.target.with_action(Action::Update));
        orphans.clear();

        if let Some(statement) = moving {
            moves::execute(connection, statement.clone()).await?;
        }
        if let Some((target, positions)) = &plan.adoption {
            adopt(connection, target, positions, rows, most).await?;
        }

        let mut rows = rows.as_slice();
        while !rows.is_empty() {
            let mut target = update.as_ref().unwrap_or(&plan.target);
            let mut count = target.capacity(rows, most);
            while is_partial && count > 0 && !exist(connection, target, &rows[..count]).await? {
                count /= 2;
            }
            if count == 0 {
                orphans.push(rows[0].index);
                target = &plan.target;
            }

            let (first, rest) = rows.split_at(count.max(1));
            if let Some(rejects) = &mut rejects {
                write_rows(connection, target, first, rejects).await?;
            } else if let Some(statement) = target.statement(first) {
                let outcome = connection.execute(statement).await;
                outcome
                    .map_err(|failure| failure.during(format_args!("cannot write to {}", target.table)))?;
            }
            rows = rest;
        }
    }
    Ok(())
}

/// Gives the existing rows their new key, so that the records replace them.
async fn adopt(
    connection: &mut Connection,
    target: &Target,
    positions: &[usize],
    rows: &[Row],
    most: usize,
) -> Result<(), Failure> {
    let rows: Vec<Row> = rows.iter().map(|row| row.select(positions)).collect();

    let mut rows = rows.as_slice();
    while !rows.is_empty() {
        let (first, rest) = rows.split_at(target.capacity(rows, most));
        if let Some(statement) = target.statement(first) {
            connection.execute(statement).await?;
        }
        rows = rest;
    }
    Ok(())
}

/// True if the table has the key of each row.
async fn exist(connection: &mut Connection, target: &Target, rows: &[Row]) -> Result<bool, Failure> {
    let Some(statement) = target.with_action(Action::Count).statement(rows) else { return Ok(false) };

    Ok(connection.row(statement).await?.text(0)?.parse().is_ok_and(|found: usize| found >= rows.len()))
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
        connection.set_savepoint().await?;
        let failure = match connection.execute(statement).await {
            Ok(_) => None,
            Err(failure) if failure.cause == Cause::Row => Some(failure),
            Err(failure) => return Err(failure.during(format_args!("cannot write to {}", target.table))),
        };
        connection.end_savepoint(failure.is_none()).await?;
        match (failure, rows) {
            (None, _) => {}
            (Some(failure), [row]) if target.is_guarded && failure.message == GUARD_ERROR => {
                let why = format!("another row of {} has one of its unique values", target.table);
                let reason = DataError(format!("{why}. {}", Distortion::OtherRow.remedy()));
                rejects.push(Rejected { index: row.index, reason, needs: Trace::DeadLetter })?;
            }
            (Some(failure), [row]) => {
                let is_duplicate = DUPLICATES.iter().any(|start| failure.message.starts_with(start));
                let hint = if is_duplicate && target.action == Action::Upsert { STALE_ROW } else { "" };
                rejects.add(row.index, failure.during(&target.table).message + hint)?;
            }
            (Some(_), _) => {
                let (first, second) = rows.split_at(rows.len() / 2);
                pending.extend([second, first]);
            }
        }
    }
    Ok(())
}

pub struct Rejects<'a> {
    records: &'a [SinkRecord],
    tolerance: Tolerance,
    pub rejected: Vec<Rejected>,
}

impl<'a> Rejects<'a> {
    pub fn new(tolerance: Tolerance, records: &'a [SinkRecord]) -> Self {
        Self { records, tolerance, rejected: Vec::new() }
    }

    pub fn add(&mut self, index: usize, why: String) -> Result<(), Failure> {
        self.push(Rejected::new(index, DataError(why)))
    }

    /// A task that fails must not commit the other rows, because it gets them again after its restart.
    pub fn push(&mut self, Rejected { index, reason, needs }: Rejected) -> Result<(), Failure> {
        let record = &self.records[index];
        // As in Java, a row is left out only if it leaves a trace. One missing column would drop all rows.
        let needs = needs.max(if carried::has_values(record) { Trace::DeadLetter } else { Trace::Log });

        if !self.tolerance.skips(needs) {
            let ((topic, partition), offset) = (&record.origin.partition, record.origin.offset);
            return Err(Failure::other(format!(
                "cannot write offset {offset} of {topic}-{partition}: {reason} ({})",
                needs.hint()
            )));
        }
        self.rejected.push(Rejected { index, reason, needs });
        Ok(())
    }
}
