//! One poll of a table (docs/internals/polling.md).
//!
//! 1. Lock the columns, go back if the ids have started again, and look at the open transactions.
//! 2. Read the overlap again, and send the rows that have committed late.
//! 3. Send the rows after the cursor. Stop while the overlap is full and a writer holds its floor.
//! 4. For a snapshot, send the rows that have no place in the order.

use super::{
    clock,
    cursor::{Cursor, Mode},
    ids::{self, FirstRows},
    keys,
    overlap::{Overlap, Place, RowKeys},
    resume,
    scan::{Axis, Scan},
    snapshot::Snapshots,
    tables::Input,
    writers::{Horizon, Locks, Writers},
};
use crate::{
    database::{Address, Column, Connection, Dialect, Failure, Statement},
    time::SECOND,
};
use klamm_connect_api::{MemoryShare, Position, Remarks, Result, SnapshotEvent, SourceRecord};
use klamm_connect_core::{Record, Settings, Value};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};

const BATCH_BYTES: usize = 2 << 20;
/// One is being read, one waits, and the worker has one as records and as bytes.
const BATCHES_IN_MEMORY: usize = 4;
/// With more rows in the overlap, only the last record of a batch has an offset.
const SMALL_OVERLAP: usize = 32;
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
    /// The worker takes no records. The caller must disconnect to end the statement.
    Stalled,
    /// The overlap is full. If a statement is still open, the caller must disconnect.
    Held {
        is_open: bool,
    },
}

pub enum Batch {
    Records(Vec<SourceRecord>),
    Offset(Arc<Position>, Position),
    Event(SnapshotEvent),
}

pub type Batches = mpsc::Sender<Result<Batch>>;

/// What a table keeps from one poll to the next.
pub struct Progress {
    /// As the database has described them for `scan`.
    pub columns: Vec<Column>,
    pub scan: Scan,
    /// After the last batch that the worker got.
    pub overlap: Overlap,
    pub writers: Writers,
    /// The last one that the worker got, or else the stored one.
    pub offset: Option<Position>,
}

/// Where the records of a table go.
pub struct Outlet {
    pub topic: Arc<str>,
    pub partition: Arc<Position>,
    pub remarks: Remarks,
    /// Of the task, which reads one table at a time.
    pub memory: Arc<MemoryShare>,
}

pub struct Poll<'a> {
    pub settings: &'a Settings,
    pub address: &'a Address,
    pub outlet: &'a Outlet,
    pub batches: &'a Batches,
    pub snapshots: &'a mut Snapshots,
    pub progress: &'a mut Progress,
}

/// The state of a poll after its last row.
struct Reading {
    overlap: Overlap,
    /// `None` without an overlap.
    horizon: Option<Horizon>,
    /// The time of the cursor as the session shows it.
    shown: Option<i64>,
    /// The poll has sent all rows up to here that it can see.
    done: Place,
    /// The arguments of [`Scan::statement`].
    least_shown: Option<i64>,
    end: i64,
    /// The value of [`ids::ENTRY`].
    first_rows: Option<String>,
    batch: Vec<SourceRecord>,
    bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    /// It has the place of the first late row.
    Late(Place),
    New,
    Remainder,
}

impl Poll<'_> {
    pub async fn run(mut self, connection: &mut Connection) -> Result<Polled, Failure> {
        if self.snapshots.begin_requested() {
            self.rewind(Cursor::default());
        }
        if let Some(event) = self.snapshots.take_announcement() {
            send(self.batches, Batch::Event(event)).await?;
        }
        let Some(mut reading) = self.prepare(connection).await? else {
            return connection.commit().await.map(|()| Polled::Altered);
        };

        if let Some((first, last)) = self.find_late_rows(connection, &reading).await? {
            let floor = reading.overlap.floor.cursor();
            let statement = self.progress.scan.rows_between(floor, last.cursor(), reading.least_shown, false);
            if let Some(polled) = self.read(connection, &mut reading, statement, Pass::Late(first)).await? {
                return Ok(polled);
            }
        }
        reading.done = reading.overlap.end();
        self.raise_floor(&mut reading).await?;

        let is_held = reading.overlap.excess().is_some();
        let scan = &self.progress.scan;
        let new = scan.statement(reading.overlap.cursor, reading.least_shown, reading.end);
        let remainder = self.snapshots.is_running().then(|| scan.remainder(reading.end)).flatten();
        for (statement, pass) in [(Some(new), Pass::New), (remainder, Pass::Remainder)] {
            if let Some(statement) = statement.filter(|_| !is_held)
                && let Some(polled) = self.read(connection, &mut reading, statement, pass).await?
            {
                return Ok(polled);
            }
        }

        self.raise_floor(&mut reading).await?;
        reading.horizon = None;
        connection.commit().await?;
        self.flush(&mut reading).await?;

        if is_held {
            return Ok(Polled::Held { is_open: false });
        }
        if let Some(event) = self.snapshots.end() {
            send(self.batches, Batch::Event(event)).await?;
        }
        Ok(Polled::Complete)
    }

    fn rewind(&mut self, cursor: Cursor) {
        self.progress.overlap.rewind(cursor);
        self.progress.writers = Writers::default();
    }

    /// Returns `None` if the columns have changed.
    async fn prepare(&mut self, connection: &mut Connection) -> Result<Option<Reading>, Failure> {
        let Progress { scan, columns, .. } = &*self.progress;
        let mode = scan.mode;
        let mut end = 0;
        if mode.has_time() {
            let settled = clock::now(connection).await? - self.settings.number(&keys::DELAY) * 1000;
            // A column may have whole seconds. Rows can then get the current second until it is over.
            end = clock::earliest(connection, self.address, scan, settled).await?.div_euclid(SECOND) * SECOND;
        }

        // The snapshot of the rows must follow the look at the locks, whatever the database's default is.
        if connection.dialect == Dialect::Postgres {
            connection.commit().await?;
            connection.begin_read_committed().await?;
        }

        // A statement that waits for a migration would read its rows with the former columns. The lock follows the
        // clock, because the transaction's snapshot must have all rows before `end`.
        if let Input::Table(table) = &scan.input {
            connection.lock_columns(table).await?;
            if connection.columns(table).await? != *columns {
                return Ok(None);
            }
        } else if connection.dialect == Dialect::Postgres && mode != Mode::Bulk {
            connection.run(scan.first_rows(0)).await?;
        }

        let (taken, locks, first_rows) = match mode {
            Mode::Bulk => (Place::FIRST, Locks::default(), None),
            Mode::Incrementing => self.check_ids(connection).await?,
            Mode::Timestamp | Mode::Both => (Place::after(end - 1), Locks::read(connection).await?, None),
        };

        let Progress { scan, overlap, writers, .. } = &mut *self.progress;
        let duration = self.settings.millis(&keys::OVERLAP);
        let has_overlap = mode != Mode::Bulk && !duration.is_zero();
        if !has_overlap {
            *overlap = Overlap::at(mode, overlap.cursor);
        }

        Ok(Some(Reading {
            horizon: has_overlap.then(|| writers.observe(locks, taken, overlap, duration)),
            shown: resume::shown(connection, scan, overlap.cursor).await?.time,
            done: overlap.floor,
            least_shown: clock::least_shown(connection, scan, overlap.floor.cursor()).await?,
            overlap: overlap.clone(),
            end,
            first_rows,
            batch: Vec::new(),
            bytes: 0,
        }))
    }

    /// Also returns the greatest id that was given out before the locks were read, and the value of [`ids::ENTRY`].
    async fn check_ids(
        &mut self,
        connection: &mut Connection,
    ) -> Result<(Place, Locks, Option<String>), Failure> {
        let Progress { scan, overlap, offset, .. } = &*self.progress;
        if connection.dialect == Dialect::MySql && !ids::is_table(scan) {
            return Ok((Place::after(i64::MIN), Locks::default(), None));
        }

        let greatest = connection.row(scan.greatest_id()).await?.text(0)?.parse().ok();
        let locks = Locks::read(connection).await?;
        let first_rows = FirstRows::read(connection, scan, locks.storage.clone()).await?;
        let former = offset.as_ref().and_then(FirstRows::of_offset);

        // The user may have chosen an id that no row has reached yet.
        let initial =
            self.settings.get(&keys::INITIAL_ID).map(|_| self.settings.number(&keys::INITIAL_ID).into());
        if overlap.cursor.id != initial
            && let Some(cursor) =
                ids::find_restart(connection, scan, overlap, greatest, &first_rows, former.as_ref()).await?
        {
            self.rewind(cursor);
        }

        let taken = Place::of(Mode::Incrementing, Cursor { time: None, id: greatest });
        Ok((taken, locks, serde_json::to_string(&first_rows).ok()))
    }

    /// Returns the first and the last place in the overlap with a row that has not been sent.
    async fn find_late_rows(
        &self,
        connection: &mut Connection,
        reading: &Reading,
    ) -> Result<Option<(Place, Place)>, Failure> {
        let (scan, overlap) = (&self.progress.scan, &reading.overlap);
        if overlap.is_empty() {
            return Ok(None);
        }

        let statement = scan.rows_between(overlap.floor.cursor(), overlap.cursor, reading.least_shown, true);
        let mut rows = connection.stream(statement);
        let mut keys = RowKeys::default();
        let mut late: Option<(Place, Place)> = None;

        while let Some(row) = rows.next().await? {
            let key @ (place, _) = keys.next(scan.place(&row)?, scan.print(&row)?);
            if keys.is_exhausted() || overlap.is_saturated(place) {
                continue;
            }

            // Without a primary key an update changes the print of a row that has been sent, so only the number counts.
            let is_sent = if scan.has_key() {
                overlap.has_sent(key)
            } else {
                overlap.has_sent_as_many(place, keys.count)
            };
            if !is_sent {
                late.get_or_insert((place, place)).1 = place;
            }
        }
        Ok(late)
    }

    /// Leaves the last batch in `reading`. Returns something if the poll ends within the statement.
    async fn read(
        &mut self,
        connection: &mut Connection,
        reading: &mut Reading,
        statement: Statement,
        pass: Pass,
    ) -> Result<Option<Polled>, Failure> {
        let Outlet { topic, partition, remarks, memory } = self.outlet;
        let most = usize::try_from(self.settings.number(&keys::BATCH)).unwrap_or(1);
        let mut rows = connection.stream(statement);
        let began = Instant::now();
        let mut next = rows.next().await?;
        let patience = STALL_MIN.max(began.elapsed() * 10);
        let mut keys = RowKeys::default();

        // A new statement would continue exactly after the last batch.
        let mut is_resumable = true;
        while let Some(row) = next {
            next = rows.next().await?;
            let scan = &mut self.progress.scan;
            let mut reached = None;

            if pass != Pass::Remainder && scan.mode != Mode::Bulk {
                let cursor = scan.cursor(&row)?;
                let following = next.as_ref().map(|row| scan.cursor(row)).transpose()?;
                let key @ (place, _) = keys.next(Place::of(scan.mode, cursor), scan.print(&row)?);
                reached = place_after(scan.mode, cursor, following, scan.may_be_limited());

                if let Pass::Late(first) = pass {
                    reading.done = reading.done.max(reached.map_or(Place::FIRST, |_| place));
                    if place < first || reading.overlap.has_sent(key) {
                        continue;
                    }
                } else if let Some(cursor) = reached {
                    reading.overlap.cursor = cursor;
                    reading.shown = scan.shown_time(&row)?;
                    reading.done = reading.overlap.end();
                }

                // Rows with one key count as sent with the last of them.
                if reading.horizon.is_none() {
                    reading.overlap.raise(reading.done);
                } else if !keys.is_exhausted() && (reached.is_some() || scan.has_prints()) {
                    reading.overlap.add(key);
                }
            }

            let (value, headers, size) = scan.record(&row, remarks)?;
            reading.bytes += size + size_of::<SourceRecord>() + scan.columns.len() * size_of::<Value>();
            let record = Record { topic: topic.clone(), value, headers, ..Record::default() };
            let offset =
                reached.filter(|_| reading.overlap.len() <= SMALL_OVERLAP).map(|_| self.offset(reading));
            reading.batch.push(SourceRecord { record, partition: partition.clone(), offset });

            let most_bytes = BATCH_BYTES.min(memory.guaranteed() / BATCHES_IN_MEMORY);
            if next.is_some() && (reading.batch.len() >= most || reading.bytes >= most_bytes) {
                if timeout(patience, self.batches.reserve()).await.is_err() {
                    if is_resumable {
                        return Ok(Some(Polled::Stalled));
                    }
                    wait_within_statement(self.batches, &self.progress.scan.input, remarks).await;
                }

                self.raise_floor(reading).await?;
                self.flush(reading).await?;
                is_resumable = reached.is_some();
            }

            // Late rows must go on, because the floor waits for them.
            if pass == Pass::New && reached.is_some() && next.is_some() && reading.overlap.is_overfull() {
                self.raise_floor(reading).await?;
                if reading.overlap.is_overfull() {
                    self.flush(reading).await?;
                    return Ok(Some(Polled::Held { is_open: true }));
                }
            }
        }
        Ok(None)
    }

    async fn raise_floor(&self, reading: &mut Reading) -> Result<(), Failure> {
        let Reading { horizon: Some(horizon), overlap, done, least_shown, end, .. } = reading else {
            return Ok(());
        };
        let scan = &self.progress.scan;

        let places = |floor| scan.places(floor, *least_shown, *end);
        horizon.raise_floor(overlap, *done, scan, self.address, places).await
    }

    /// Sends the batch, or else an offset that has changed without a row.
    async fn flush(&mut self, reading: &mut Reading) -> Result<(), Failure> {
        let has_place = self.progress.offset.is_some() || reading.overlap.cursor != Cursor::default();
        let offset = (self.progress.scan.mode != Mode::Bulk && has_place).then(|| self.offset(reading));
        let offset = offset.filter(|offset| self.progress.offset.as_ref() != Some(offset));

        let mut records = std::mem::take(&mut reading.batch);
        if let Some(last) = records.last_mut() {
            last.offset.clone_from(&offset);
            send(self.batches, Batch::Records(records)).await?;
        } else if let Some(offset) = &offset {
            send(self.batches, Batch::Offset(self.outlet.partition.clone(), offset.clone())).await?;
        }

        self.progress.offset = offset.or(self.progress.offset.take());
        self.progress.overlap.clone_from(&reading.overlap);
        reading.bytes = 0;
        Ok(())
    }

    fn offset(&self, reading: &Reading) -> Position {
        let (scan, cursor) = (&self.progress.scan, reading.overlap.cursor);
        let mut offset = scan.offset(Cursor { time: reading.shown, ..cursor });

        if let (Axis::HiddenUtc, Some(shown), Some(instant)) = (scan.axis(), reading.shown, cursor.time) {
            offset.insert(resume::INSTANT.to_owned(), format!("{shown} {instant}").into());
        }
        offset.extend(reading.first_rows.iter().map(|rows| (ids::ENTRY.to_owned(), rows.as_str().into())));
        reading.overlap.write(&mut offset);
        self.snapshots.mark(offset)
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
fn place_after(mode: Mode, row: Cursor, following: Option<Cursor>, may_be_limited: bool) -> Option<Cursor> {
    if (mode.has_time() && row.time.is_none()) || following == Some(row) {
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
            assert_eq!(place_after(Mode::Timestamp, row, following, may_be_limited), expected);
        }
    }
}
