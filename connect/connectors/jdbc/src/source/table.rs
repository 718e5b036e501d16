//! Polls one table.

use super::{
    clock,
    columns::KnownColumns,
    contract::Contract,
    cursor::{Cursor, Mode},
    keys, resume,
    scan::Scan,
    snapshot::Snapshots,
    tables::Input,
    unread::UnreadRows,
};
use crate::{
    database::{Address, Column, Connection, Failure},
    mapping::{JAVA, mark_of},
    time::SECOND,
};
use klamm_connect_api::{
    Context, MemoryShare, Position, Remarks, Result, SnapshotEvent, SourceOffsets, SourceRecord,
};
use klamm_connect_core::{Record, Settings, Value};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};

const BATCH_BYTES: usize = 2 << 20;
/// One is being read, one waits, and the worker has one as records and as bytes.
const BATCHES_IN_MEMORY: usize = 4;
/// An open statement blocks `ALTER TABLE`, so it waits only so long for the worker. One that was expensive to start
/// waits ten times as long as its first row took.
const STALL_MIN: Duration = Duration::from_secs(10);
/// The subject of a notice.
pub const OPEN_STATEMENT: &str = "open statement";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Polled {
    Complete,
    /// The columns have changed during the poll, which has read nothing.
    Altered,
    /// All rows must be read again. Only a new task can reset the offset, because batches are still on their way.
    Rewritten,
    /// The worker takes no records. The caller must disconnect to end the statement.
    Stalled,
}

pub enum Batch {
    Records(Vec<SourceRecord>),
    Event(SnapshotEvent),
}

pub type Batches = mpsc::Sender<Result<Batch>>;

pub struct Table {
    pub input: Input,
    /// The last poll has not found it.
    pub is_missing: bool,
    pub snapshots: Snapshots,
    topic: Arc<str>,
    partition: Arc<Position>,
    offsets: Arc<dyn SourceOffsets>,
    /// As it was when the task started.
    offset: Option<Position>,
    contract: Contract,
    unread: UnreadRows,
    remarks: Remarks,
    /// Of the task, which reads one table at a time.
    memory: Arc<MemoryShare>,
    /// `None` before the first poll.
    progress: Option<Progress>,
}

struct Progress {
    /// As the database has described them for `scan`.
    columns: Vec<Column>,
    scan: Scan,
    /// After the last batch that the worker got.
    cursor: Cursor,
}

impl Table {
    pub async fn open(
        settings: &Settings,
        address: &Address,
        input: Input,
        context: &Context,
        memory: Arc<MemoryShare>,
    ) -> Result<Self> {
        let mut partitions = input.partitions(address);
        let mut offset = None;
        for partition in &partitions {
            if offset.is_none() {
                offset = context.offsets.get(partition).await?;
            }
        }

        let described = input.describe(settings, &context.connector);
        let contract = Contract::load(settings, context, &input, &partitions[0], offset.as_ref()).await?;
        Ok(Self {
            input,
            is_missing: false,
            snapshots: Snapshots::new(described.clone(), offset.as_ref()),
            topic: described.topic.as_str().into(),
            partition: Arc::new(partitions.swap_remove(0)),
            offsets: context.offsets.clone(),
            offset,
            contract,
            unread: UnreadRows::new(context, &described),
            remarks: context.remarks.clone(),
            memory,
            progress: None,
        })
    }

    pub async fn poll(
        &mut self,
        settings: &Settings,
        address: &Address,
        connection: &mut Connection,
        batches: &Batches,
    ) -> Result<Polled, Failure> {
        connection.pin().await?;
        let columns = self.input.columns(connection).await?;
        self.is_missing = columns.is_empty();
        if self.is_missing {
            return connection.commit().await.map(|()| Polled::Complete);
        }

        let mut progress = match &self.progress {
            None => self.resume(settings, address, connection, columns).await?,
            Some(old) if old.columns != columns => {
                let scan = self.scan(settings, address, &columns)?;
                let cursor = resume::carry_over(connection, old.cursor, &old.scan, &scan).await?;

                Progress { columns, scan, cursor }
            }
            Some(_) => return self.read(settings, address, connection, batches).await,
        };

        let (known, altered) =
            self.contract.describe(settings, connection, &progress.scan, progress.cursor).await?;
        if altered.is_empty() || !settings.flag(&keys::REREAD) {
            altered.iter().for_each(|column| self.unread.report_altered(&progress.scan, column));
        } else if self.progress.is_some() {
            return Ok(Polled::Rewritten);
        } else {
            // The offset is stored before the new columns, so a task that dies in between still starts over.
            progress.cursor = Cursor::default();
            self.snapshots.prepare_reread();
            let beginning = self.snapshots.mark(progress.scan.offset(progress.cursor));
            self.offsets.put(self.partition.clone(), beginning.clone()).await?;
            self.offset = Some(beginning);
        }

        if progress.cursor == Cursor::default() {
            self.snapshots.begin_reread();
        }
        self.adopt(settings, connection, known, progress).await?;
        self.read(settings, address, connection, batches).await
    }

    /// Returns the scan of a new task, with its cursor. It stores nothing, and leaves the columns locked.
    pub async fn inspect(
        &self,
        settings: &Settings,
        address: &Address,
        connection: &mut Connection,
    ) -> Result<(Scan, Cursor), Failure> {
        if let Input::Table(table) = &self.input {
            connection.lock_columns(table).await?;
        }

        let columns = self.input.columns(connection).await?;
        let Progress { mut scan, cursor, .. } = self.resume(settings, address, connection, columns).await?;
        let (known, _) = self.contract.describe(settings, connection, &scan, cursor).await?;
        self.contract.apply(settings, &known, &mut scan);
        Ok((scan, cursor))
    }

    /// Stores what the next records depend on.
    async fn adopt(
        &mut self,
        settings: &Settings,
        connection: &mut Connection,
        known: KnownColumns,
        mut progress: Progress,
    ) -> Result<(), Failure> {
        let Progress { scan, cursor, .. } = &mut progress;
        self.remarks.save_news().await?;
        self.contract.apply(settings, &known, scan);
        self.contract.settle(known, scan).await?;

        // This stores a converted offset, so that the connector then runs without `klamm.mapping`.
        let needs_mark = self.progress.is_none() && (self.offset.is_some() || scan.mode == Mode::Bulk);
        if needs_mark && mark_of(self.offset.as_ref()) != Some(JAVA) {
            let mut marked = self.offset.clone().unwrap_or_default();
            marked.extend(scan.offset(resume::shown(connection, scan, *cursor).await?));
            self.offsets.put(self.partition.clone(), marked).await?;
        }

        self.progress = Some(progress);
        Ok(())
    }

    fn scan(&self, settings: &Settings, address: &Address, columns: &[Column]) -> Result<Scan, Failure> {
        Scan::new(settings, address, &self.input, columns).map_err(|problems| {
            Failure::other(problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))
        })
    }

    async fn resume(
        &self,
        settings: &Settings,
        address: &Address,
        connection: &mut Connection,
        columns: Vec<Column>,
    ) -> Result<Progress, Failure> {
        let scan = self.scan(settings, address, &columns)?;
        let cursor = resume::stored(settings, address, connection, &scan, self.offset.as_ref()).await?;
        Ok(Progress { columns, scan, cursor })
    }

    async fn read(
        &mut self,
        settings: &Settings,
        address: &Address,
        connection: &mut Connection,
        batches: &Batches,
    ) -> Result<Polled, Failure> {
        let Progress { columns, scan, cursor: sent, .. } =
            self.progress.as_mut().expect("the poll has set it");
        if self.snapshots.begin_requested() {
            *sent = Cursor::default();
        }
        if let Some(event) = self.snapshots.take_announcement() {
            send(batches, Batch::Event(event)).await?;
        }

        let mode = scan.mode;
        let mut cursor = *sent;

        let mut end = 0;
        if mode.has_time() {
            let settled = clock::now(connection).await? - settings.number(&keys::DELAY) * 1000;
            // A column may have whole seconds. Rows can then get the current second until it is over.
            end = clock::earliest(connection, address, scan, settled).await?.div_euclid(SECOND) * SECOND;
        }
        let least_shown = clock::least_shown(connection, scan, cursor).await?;

        // A statement that waits for a migration would read its rows with the former columns. The lock follows the
        // clock, because the transaction's snapshot must have all rows before `end`.
        if let Input::Table(table) = &self.input {
            connection.lock_columns(table).await?;
            if connection.columns(table).await? != *columns {
                return connection.commit().await.map(|()| Polled::Altered);
            }
        }

        let most = usize::try_from(settings.number(&keys::BATCH)).unwrap_or(1);
        let ordered = (scan.statement(cursor, least_shown, end), true);
        let remainder = self.snapshots.is_running().then(|| scan.remainder(end)).flatten();
        let statements = [Some(ordered), remainder.map(|statement| (statement, false))];
        let (mut batch, mut bytes) = (Vec::new(), 0);

        // A new statement would continue exactly after the last batch.
        let mut is_resumable = true;
        for (statement, is_ordered) in statements.into_iter().flatten() {
            let mut rows = connection.stream(statement);
            let began = Instant::now();
            let mut next = rows.next().await?;
            let patience = STALL_MIN.max(began.elapsed() * 10);

            while let Some(row) = next {
                next = rows.next().await?;
                let reached = if is_ordered {
                    let following = next.as_ref().map(|row| scan.cursor(row)).transpose()?;
                    reached(mode, scan.cursor(&row)?, following, scan.may_be_limited())
                } else {
                    None
                };
                cursor = reached.unwrap_or(cursor);
                let (value, headers, size) = scan.record(&row, &self.remarks)?;
                let record = Record { topic: self.topic.clone(), value, headers, ..Record::default() };
                let time = scan.shown_time(&row)?;
                let offset =
                    reached.map(|cursor| self.snapshots.mark(scan.offset(Cursor { time, ..cursor })));
                batch.push(SourceRecord { record, partition: self.partition.clone(), offset });
                bytes += size + size_of::<SourceRecord>() + scan.columns.len() * size_of::<Value>();

                let most_bytes = BATCH_BYTES.min(self.memory.guaranteed() / BATCHES_IN_MEMORY);
                if next.is_some() && (batch.len() >= most || bytes >= most_bytes) {
                    if timeout(patience, batches.reserve()).await.is_err() {
                        if is_resumable {
                            return Ok(Polled::Stalled);
                        }
                        wait_within_statement(batches, &self.input, &self.remarks).await;
                    }

                    send(batches, Batch::Records(std::mem::take(&mut batch))).await?;
                    *sent = cursor;
                    is_resumable = reached.is_some();
                    bytes = 0;
                }
            }
        }
        connection.commit().await?;

        *sent = cursor;
        if !batch.is_empty() {
            send(batches, Batch::Records(batch)).await?;
        }
        if let Some(event) = self.snapshots.end() {
            send(batches, Batch::Event(event)).await?;
        }
        self.unread.check(settings, address, connection, scan, cursor).await?;
        Ok(Polled::Complete)
    }
}

async fn wait_within_statement(batches: &Batches, input: &Input, remarks: &Remarks) {
    remarks.notify(
        OPEN_STATEMENT,
        format!(
            "the statement for {input} stays open while its records cannot be written, and blocks ALTER TABLE"
        ),
        "Pause the connector to end the statement. It then repeats the rows since its last offset.",
    );
    drop(batches.reserve().await);
    remarks.withdraw(OPEN_STATEMENT);
}

/// The place at which a poll can continue after a row. There is none between rows that the order does not tell apart.
fn reached(mode: Mode, row: Cursor, following: Option<Cursor>, may_be_limited: bool) -> Option<Cursor> {
    if mode == Mode::Bulk || (mode.has_time() && row.time.is_none()) || following == Some(row) {
        return None;
    }
    let ends_its_time = following.map_or(!may_be_limited, |following| following.time != row.time);
    Some(if mode == Mode::Timestamp && ends_its_time { Cursor { id: None, ..row } } else { row })
}

async fn send(batches: &Batches, batch: Batch) -> Result<(), Failure> {
    batches.send(Ok(batch)).await.map_err(|_| Failure::other("the task has stopped"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_offset_skips_a_row_of_the_same_time() {
        let at = |time, id| Cursor { time: Some(time), id };
        for (row, following, may_be_limited, expected) in [
            (at(1, None), Some(at(1, None)), false, None),
            (at(1, None), Some(at(2, None)), false, Some(at(1, None))),
            (at(1, Some(5)), Some(at(1, Some(6))), false, Some(at(1, Some(5)))),
            (at(1, Some(5)), Some(at(2, Some(3))), false, Some(at(1, None))),
            (at(1, Some(5)), None, false, Some(at(1, None))),
            (at(1, Some(5)), None, true, Some(at(1, Some(5)))),
        ] {
            assert_eq!(reached(Mode::Timestamp, row, following, may_be_limited), expected);
        }
    }
}
