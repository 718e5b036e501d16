//! Writes the rows of a batch in one transaction, and finds those that the database refuses.
//!
//! The statements are [merged](merge) or [sent together](pipeline). After a failure they go in smaller groups, and a
//! statement that fails for a row is halved, until that row is alone. PostgreSQL needs savepoints for this, which
//! triple the round trips, so it gets them only in a later attempt. Its deferred constraints are checked at the end,
//! which does not tell the row. Only if that fails too, a last attempt checks them after each statement.

use super::{
    carried, keys, merge, moves,
    pipeline::{self, Stop},
    plain,
    plan::Plan,
    statement::{Action, GUARD_ERROR, Limits, MOST_BYTES, Row, Target},
    steps::{Run, Step, in_order},
};
use crate::database::{Cause, Connection, Dialect, Failure, TableName, list_names};
use klamm_connect_api::{Rejected, SinkRecord, Tolerance, Trace};
use klamm_connect_core::{DataError, Distortion, Settings};
use std::collections::BTreeSet;

const CHECK_CONSTRAINTS: &str = "SET CONSTRAINTS ALL IMMEDIATE";
/// PostgreSQL keeps the plan that has scanned a small table until that is analyzed. The sink discards its plans after
/// so many rows.
const ROWS_OF_A_PLAN: usize = 10_000;
/// How PostgreSQL and MySQL begin the error of a unique index.
const DUPLICATES: [&str; 2] = ["duplicate key value", "Duplicate entry"];
const STALE_ROW: &str = ". If a stale row of the copy has that value, delete it or drop that unique index, and \
                         restart the task";

pub struct Writer {
    batch_rows: usize,
    /// The tables that have had no [proof](merge::Proof). It is only a saving not to ask again.
    watched: BTreeSet<TableName>,
    /// The last attempt has ended in an outage. That may be a time limit of the server which only a group exceeds.
    has_stalled: bool,
    rows_since_planning: usize,
}

impl Writer {
    pub fn new(settings: &Settings) -> Self {
        let batch_rows = usize::try_from(settings.number(&keys::BATCH)).unwrap_or(1);
        Self { batch_rows, watched: BTreeSet::new(), has_stalled: false, rows_since_planning: 0 }
    }

    pub fn forget_tables(&mut self) {
        self.watched.clear();
    }

    /// Leaves the transaction open. `opening` is its first statement. `largest` is the size of the largest request.
    pub async fn write(
        &mut self,
        connection: &mut Connection,
        opening: Option<&str>,
        largest: usize,
        runs: &[Run],
        rejects: &mut Rejects<'_>,
    ) -> Result<(), Failure> {
        let limits = Limits { rows: self.batch_rows, bytes: MOST_BYTES.min(largest / 2) };
        let groups = !self.has_stalled;
        let mut pass = Pass { connection, opening, limits, largest, rejects, groups, isolates: true };

        let outcome = self.attempts(&mut pass, runs).await;
        self.has_stalled = groups && matches!(outcome, Err(Failure { cause: Cause::Outage, .. }));
        outcome
    }

    async fn attempts(&mut self, pass: &mut Pass<'_, '_>, runs: &[Run]) -> Result<(), Failure> {
        // MySQL rolls back a failed statement by itself, and defers nothing.
        if pass.connection.dialect == Dialect::MySql {
            pass.begin(&[]).await?;
            return pass.write(&in_order(runs, pass.limits)).await;
        }

        pass.isolates = false;
        if pass.groups {
            let Err(failure) = self.write_at_once(pass, runs).await else { return Ok(()) };
            match failure.cause {
                Cause::Outage => return Err(failure),
                Cause::Row => pass.isolates = true,
                // The user may lack the right to PL/pgSQL. Any other failure comes again, and names its table.
                _ => pass.groups = false,
            }
        }

        let (steps, rejected) = (in_order(runs, pass.limits), pass.rejects.rejected.len());
        loop {
            pass.begin(&[]).await?;
            let mut outcome = pass.write(&steps).await;
            if outcome.is_ok() {
                outcome = pass.connection.command(CHECK_CONSTRAINTS).await;
            }
            if !matches!(outcome, Err(Failure { cause: Cause::Row, .. })) {
                return outcome;
            }

            pass.rejects.rejected.truncate(rejected);
            if std::mem::replace(&mut pass.isolates, true) {
                pass.begin(&[CHECK_CONSTRAINTS]).await?;
                return pass.write(&steps).await;
            }
        }
    }

    async fn write_at_once(&mut self, pass: &mut Pass<'_, '_>, runs: &[Run]) -> Result<(), Failure> {
        let tables = merge::candidates(runs, pass.limits, &self.watched);
        let lock = merge::lock(&tables);
        let mut first = Vec::from_iter(lock.as_deref());
        if self.rows_since_planning >= ROWS_OF_A_PLAN {
            self.rows_since_planning = 0;
            first.push("DISCARD PLANS");
        }
        self.rows_since_planning += runs.iter().map(|run| run.rows.len()).sum::<usize>();

        // That also holds if the server refuses the lock or the question.
        self.watched.extend(tables.iter().copied().cloned());
        pass.begin(&first).await?;
        let proofs = merge::prove(pass.connection, &tables).await?;
        self.watched.retain(|table| !proofs.contains_key(table));

        pass.write(&merge::steps(runs, pass.limits, &proofs)).await?;
        // A table with a proof has no deferred constraint.
        if runs.iter().all(|run| proofs.contains_key(&run.plan.target.table)) {
            return Ok(());
        }
        pass.connection.command(CHECK_CONSTRAINTS).await
    }
}

/// The way in which an attempt writes.
struct Pass<'a, 'b> {
    connection: &'a mut Connection,
    opening: Option<&'a str>,
    limits: Limits,
    largest: usize,
    rejects: &'a mut Rejects<'b>,
    /// Several steps share a request.
    groups: bool,
    /// A bad row is rejected. Otherwise it fails the transaction.
    isolates: bool,
}

impl Pass<'_, '_> {
    /// Ends the transaction of an earlier attempt.
    async fn begin(&mut self, first: &[&str]) -> Result<(), Failure> {
        self.rejects.orphans.clear();
        self.connection.roll_back().await?;

        let statements = Vec::from_iter(["BEGIN"].iter().chain(&self.opening).chain(first).copied());
        self.connection.begin_with(&statements.join("; ")).await
    }

    async fn write(&mut self, steps: &[Step<'_>]) -> Result<(), Failure> {
        for steps in steps.chunk_by(|_, next| next.preface.is_none()) {
            if let Some(run) = steps[0].preface {
                self.write_preface(run).await?;
            }

            let mut pending = vec![steps];
            while let Some(steps) = pending.pop() {
                let size = if self.groups { pipeline::capacity(steps, self.limits.bytes) } else { 1 };
                let (group, later) = steps.split_at(size);
                pending.extend((!later.is_empty()).then_some(later));

                // The halves keep a group with many bad rows from being sent again for each.
                if let [first, rest @ ..] = self.send(group).await? {
                    self.write_alone(first).await?;
                    pending.extend(rest.chunks(rest.len().div_ceil(2).max(1)).rev());
                }
            }
        }
        Ok(())
    }

    /// Returns the steps that are still to be written.
    async fn send<'s, 't>(&mut self, group: &'s [Step<'t>]) -> Result<&'s [Step<'t>], Failure> {
        if group.len() <= pipeline::few(self.connection.dialect) {
            return Ok(group);
        }

        if self.isolates {
            self.connection.set_savepoint().await?;
        }
        let done = match pipeline::send(self.connection, group, self.largest).await {
            Ok(()) => group.len(),
            Err(Stop { failure: Some(failure), .. }) if !self.isolates || failure.cause == Cause::Outage => {
                let tables = BTreeSet::from_iter(group.iter().map(|step| step.plan.target.table.to_string()));
                return Err(failure.during(format_args!("cannot write to {}", list_names(&tables))));
            }
            Err(Stop { done, .. }) => done,
        };
        if self.isolates {
            self.connection.end_savepoint(done == group.len()).await?;
        }
        Ok(&group[done..])
    }

    async fn write_preface(&mut self, Run { plan, rows, moving }: &Run) -> Result<(), Failure> {
        if let Some(statement) = moving {
            moves::execute(self.connection, statement.clone()).await?;
        }

        // This gives the existing rows their new key, so that the records replace them.
        let Some((target, positions)) = &plan.adoption else { return Ok(()) };
        let rows: Vec<Row> = rows.iter().map(|row| row.select(positions)).collect();

        let mut rows = rows.as_slice();
        while !rows.is_empty() {
            let (first, rest) = rows.split_at(target.capacity(rows, self.limits));
            if let Some(statement) = target.statement(first) {
                self.connection.execute(statement).await?;
            }
            rows = rest;
        }
        Ok(())
    }

    async fn write_alone(&mut self, step: &Step<'_>) -> Result<(), Failure> {
        let (plan, usual) = (step.plan, step.target());

        let mut rows = step.rows.as_slice();
        while !rows.is_empty() {
            let mut target = &*usual;
            let mut count = rows.len();
            while plan.is_partial() && count > 0 && !self.exist(target, &rows[..count]).await? {
                count /= 2;
            }
            if count == 0 {
                self.rejects.orphans.push(rows[0].index);
                target = &plan.target;
            }

            let (first, rest) = rows.split_at(count.max(1));
            if self.isolates {
                self.write_rows(plan, target, first).await?;
            } else if let Some(statement) = target.statement(first) {
                let outcome = self.connection.execute(statement).await;
                outcome
                    .map_err(|failure| failure.during(format_args!("cannot write to {}", target.table)))?;
            }
            rows = rest;
        }
        Ok(())
    }

    /// True if the table has the key of each row.
    async fn exist(&mut self, target: &Target, rows: &[&Row]) -> Result<bool, Failure> {
        let Some(statement) = target.with_action(Action::Count).statement(rows) else { return Ok(false) };

        Ok(self
            .connection
            .row(statement)
            .await?
            .text(0)?
            .parse()
            .is_ok_and(|found: usize| found >= rows.len()))
    }

    async fn write_rows(&mut self, plan: &Plan, target: &Target, rows: &[&Row]) -> Result<(), Failure> {
        let mut pending = vec![rows];
        while let Some(rows) = pending.pop() {
            let Some(statement) = target.statement(rows) else { continue };
            self.connection.set_savepoint().await?;
            let failure = match self.connection.execute(statement).await {
                Ok(_) => None,
                Err(failure) if failure.cause == Cause::Row => Some(failure),
                Err(failure) => return Err(failure.during(format_args!("cannot write to {}", target.table))),
            };
            self.connection.end_savepoint(failure.is_none()).await?;

            match (failure, rows) {
                (None, _) => {}
                (Some(failure), [row]) => self.reject(plan, target, row, failure).await?,
                (Some(_), _) => {
                    let (first, second) = rows.split_at(rows.len() / 2);
                    pending.extend([second, first]);
                }
            }
        }
        Ok(())
    }

    async fn reject(
        &mut self,
        plan: &Plan,
        target: &Target,
        row: &Row,
        mut failure: Failure,
    ) -> Result<(), Failure> {
        if target.is_guarded && failure.message == GUARD_ERROR {
            let why = format!("another row of {} has one of its unique values", target.table);
            let reason = DataError(format!("{why}. {}", Distortion::OtherRow.remedy()));
            return self.rejects.push(Rejected { index: row.index, reason, needs: Trace::DeadLetter });
        }

        let is_duplicate = DUPLICATES.iter().any(|start| failure.message.starts_with(start));
        if plan.is_plain()
            && !is_duplicate
            && let Some(column) = plain::blame(self.connection, target, row, &failure).await?
        {
            failure = failure.during(format_args!("column {}", column.name));
        }

        let hint = if is_duplicate && target.action == Action::Upsert { STALE_ROW } else { "" };
        self.rejects.add(row.index, failure.during(&target.table).message + hint)
    }
}

pub struct Rejects<'a> {
    records: &'a [SinkRecord],
    tolerance: Tolerance,
    pub rejected: Vec<Rejected>,
    /// The positions of the records with an unchanged value that have found no row to keep it, in their order.
    pub orphans: Vec<usize>,
}

impl<'a> Rejects<'a> {
    pub fn new(tolerance: Tolerance, records: &'a [SinkRecord]) -> Self {
        Self { records, tolerance, rejected: Vec::new(), orphans: Vec::new() }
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
