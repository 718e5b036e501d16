//! Reads the tables of one task.
//!
//! A poll of a table is one statement, whose result is taken from the socket only as fast as the worker takes
//! batches. So a table of any size needs the memory of three batches, and the database sorts it once.

use super::{
    cursor::{Cursor, Mode},
    keys,
    scan::Scan,
    tables::Input,
};
use crate::{
    database::{Address, Cause, Connection, Database, Dialect, Failure},
    time::{self, SECOND},
};
use klamm_connect_api::{
    Error, Position, Result, SourceOffsets, SourceRecord, SourceTask, async_trait, panics,
};
use klamm_connect_core::{Record, Settings};
use std::{sync::Arc, time::Duration};
use tokio::{sync::mpsc, task::JoinHandle, time::Instant};

const BATCH_BYTES: usize = 1 << 20;
const FIRST_PAUSE: Duration = Duration::from_millis(250);

type Batches = mpsc::Sender<Result<Vec<SourceRecord>>>;

pub struct Task {
    batches: mpsc::Receiver<Result<Vec<SourceRecord>>>,
    reader: JoinHandle<()>,
    /// It lasts until the reader reports a success.
    error: Option<Error>,
}

#[async_trait]
impl SourceTask for Task {
    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        let batch = match tokio::time::timeout(Duration::from_secs(1), self.batches.recv()).await {
            Ok(batch) => {
                batch.unwrap_or_else(|| Err(Error::Fatal("the reader of the tables has ended".to_owned())))
            }
            Err(_) => self.error.clone().map_or(Ok(Vec::new()), Err),
        };
        self.error = batch.as_ref().err().cloned();
        batch
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

pub async fn start(
    settings: &Settings,
    database: Database,
    inputs: Vec<Input>,
    offsets: &dyn SourceOffsets,
) -> Result<Task> {
    let mut tables = Vec::new();
    for input in inputs {
        let mut partitions = input.partitions(&database.address);
        let mut offset = None;
        for partition in &partitions {
            if offset.is_none() {
                offset = offsets.get(partition).await?;
            }
        }
        let (topic, partition) = (input.topic(settings).into(), Arc::new(partitions.swap_remove(0)));
        tables.push(Table { input, topic, partition, offset, scan: None, cursor: None });
    }
    let (sender, batches) = mpsc::channel(1);
    let reading = read(settings.clone(), database, tables, sender.clone());
    let reader = tokio::spawn(async move {
        if let Err(panicked) = panics::catch(reading).await {
            let _ = sender.send(Err(panicked.into())).await; // fails only if the task has ended
        }
    });

    Ok(Task { batches, reader, error: None })
}

async fn read(settings: Settings, mut database: Database, mut tables: Vec<Table>, batches: Batches) {
    let address = database.address.clone();
    loop {
        let began = Instant::now();
        for table in &mut tables {
            let mut pause = FIRST_PAUSE;
            loop {
                let polled =
                    async { table.poll(&settings, &address, database.connection().await?, &batches).await };
                let Err(failure) = polled.await else { break };
                database.disconnect();
                // Servers close idle connections, which the first repetition mends.
                let is_quiet = failure.cause == Cause::Outage && pause == FIRST_PAUSE;
                let error = Error::from(failure.during(format_args!("cannot read {}", table.input)));
                let is_fatal = matches!(error, Error::Fatal(_));
                if (!is_quiet && batches.send(Err(error)).await.is_err()) || is_fatal {
                    return;
                }
                tokio::time::sleep(pause.min(settings.millis(&keys::BACKOFF))).await;
                pause = pause.saturating_mul(2);
            }
        }
        tokio::time::sleep_until(began + settings.millis(&keys::POLL)).await;
    }
}

struct Table {
    input: Input,
    topic: Arc<str>,
    partition: Arc<Position>,
    /// As it was stored when the task started.
    offset: Option<Position>,
    scan: Option<Scan>,
    /// After the last batch that the worker got. `None` before the first poll.
    cursor: Option<Cursor>,
}

impl Table {
    async fn poll(
        &mut self,
        settings: &Settings,
        address: &Address,
        connection: &mut Connection,
        batches: &Batches,
    ) -> Result<(), Failure> {
        let columns = self.input.columns(connection).await?;
        if columns.is_empty() {
            // The table was dropped, and the next search for tables takes it from the task.
            return send(batches, Vec::new()).await;
        }
        let scan = match self.scan.take().filter(|scan| scan.columns == columns) {
            Some(scan) => scan,
            None => Scan::new(settings, address, &self.input, columns).map_err(|problems| {
                Failure::other(problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))
            })?,
        };
        let scan = self.scan.insert(scan);
        let (mode, zone) = (scan.mode, scan.zone());
        let now = if mode.has_time() { now(connection, address, scan).await? } else { 0 };
        let mut cursor = match (self.cursor, &self.offset) {
            (Some(cursor), _) => cursor,
            (None, Some(offset)) => Cursor::of_offset(offset, mode, &zone).map_err(Failure::other)?,
            (None, None) => Cursor::initial(settings, &zone, now),
        };
        self.cursor = Some(cursor);
        // A column may have whole seconds. Rows can then get the current second until it is over.
        let end = (now - settings.number(&keys::DELAY) * 1000).div_euclid(SECOND) * SECOND;

        let most = usize::try_from(settings.number(&keys::BATCH)).unwrap_or(1);
        let mut rows = connection.stream(scan.statement(cursor, end));
        let (mut batch, mut bytes) = (Vec::new(), 0);
        let mut next = rows.next().await?;
        while let Some(row) = next {
            next = rows.next().await?;
            let following = next.as_ref().map(|row| scan.cursor(row)).transpose()?;
            let reached = reached(mode, scan.cursor(&row)?, following, scan.may_be_limited());
            cursor = reached.unwrap_or(cursor);
            let (value, headers, size) = scan.record(&row, &self.input)?;
            let record = Record { topic: self.topic.clone(), value, headers, ..Record::default() };
            let offset = reached.map(|cursor| cursor.offset(mode, &zone));
            batch.push(SourceRecord { record, partition: self.partition.clone(), offset });
            bytes += size;
            if batch.len() >= most || bytes >= BATCH_BYTES {
                send(batches, std::mem::take(&mut batch)).await?;
                (self.cursor, bytes) = (Some(cursor), 0);
            }
        }
        self.cursor = Some(cursor);
        send(batches, batch).await
    }
}

/// The place at which a poll can continue after a row. There is none between rows that the order does not tell apart.
fn reached(mode: Mode, row: Cursor, following: Option<Cursor>, may_be_limited: bool) -> Option<Cursor> {
    if mode == Mode::Bulk || (mode.has_time() && row.time.is_none()) || following == Some(row) {
        return None;
    }
    let ends_its_time = following.map_or(!may_be_limited, |following| following.time != row.time);
    Some(if mode == Mode::Timestamp && ends_its_time { Cursor { id: None, ..row } } else { row })
}

async fn send(batches: &Batches, batch: Vec<SourceRecord>) -> Result<(), Failure> {
    batches.send(Ok(batch)).await.map_err(|_| Failure::other("the task has stopped"))
}

/// The database's clock, as the timestamp column would show it.
async fn now(connection: &mut Connection, address: &Address, scan: &Scan) -> Result<i64, Failure> {
    let sql = match address.dialect {
        // A DATETIME with the default NOW() has the server's zone.
        Dialect::MySql if scan.is_local() && address.zone.is_none() => {
            "SELECT CAST(CONVERT_TZ(UTC_TIMESTAMP(6), '+00:00', @@global.time_zone) AS CHAR)"
        }
        Dialect::MySql => "SELECT CAST(UTC_TIMESTAMP(6) AS CHAR)",
        Dialect::Postgres => "SELECT now()::text",
    };
    let text = connection.text(sql).await?;
    let now =
        time::parse_timestamp(&text).ok_or_else(|| Failure::other(format!("its clock shows {text:?}")))?;
    Ok(scan.zone().to_local(now))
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
