//! Polls one table.

use super::{
    clock,
    cursor::{Cursor, Mode},
    history::History,
    keys,
    resume::{self, Resume},
    scan::{Axis, Scan},
    tables::Input,
};
use crate::{
    database::{Address, Cause, Column, Connection, Failure},
    style::Style,
    time::SECOND,
};
use klamm_connect_api::{Context, Error, Position, Result, SourceOffsets, SourceRecord};
use klamm_connect_core::{Record, Settings, Value};
use std::sync::Arc;
use tokio::sync::mpsc;

const BATCH_BYTES: usize = 2 << 20;

pub type Batches = mpsc::Sender<Result<Vec<SourceRecord>>>;

pub struct Table {
    pub input: Input,
    /// The last poll has not found it.
    pub is_missing: bool,
    topic: Arc<str>,
    partition: Arc<Position>,
    offsets: Arc<dyn SourceOffsets>,
    /// Both as they were when the task started.
    offset: Option<Position>,
    history: History,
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
    ) -> Result<Self> {
        let mut partitions = input.partitions(address);
        let mut offset = None;
        for partition in &partitions {
            if offset.is_none() {
                offset = context.offsets.get(partition).await?;
            }
        }

        let topic = input.topic(settings);
        let history = match resume::mark_of(offset.as_ref()) {
            Some(_) => History::UNKNOWN,
            None => History::read(settings, context, &topic).await?,
        };
        Ok(Self {
            input,
            is_missing: false,
            topic: topic.into(),
            partition: Arc::new(partitions.swap_remove(0)),
            offsets: context.offsets.clone(),
            offset,
            history,
            progress: None,
        })
    }

    pub async fn poll(
        &mut self,
        settings: &Settings,
        address: &Address,
        connection: &mut Connection,
        batches: &Batches,
    ) -> Result<(), Failure> {
        connection.pin().await?;
        let columns = self.input.columns(connection).await?;
        self.is_missing = columns.is_empty();
        if self.is_missing {
            return connection.commit().await;
        }

        match &self.progress {
            None => self.progress = Some(self.resume(settings, address, connection, columns).await?),
            Some(old) if old.columns != columns => {
                let scan = self.scan(settings, address, &columns, old.scan.style())?;
                let cursor = resume::carry_over(connection, old.cursor, &old.scan, &scan).await?;
                self.progress = Some(Progress { columns, scan, cursor });
            }
            Some(_) => {}
        }
        self.read(settings, address, connection, batches).await?;
        connection.commit().await
    }

    fn scan(
        &self,
        settings: &Settings,
        address: &Address,
        columns: &[Column],
        style: Style,
    ) -> Result<Scan, Failure> {
        Scan::new(settings, address, &self.input, columns, style).map_err(|problems| {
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
        let java = self.scan(settings, address, &columns, Style::Java)?;
        let legacy = self.scan(settings, address, &columns, Style::Legacy).ok();
        let offset = self.offset.as_ref();
        let resume = Resume {
            settings,
            address,
            topic: &self.topic,
            offset,
            history: &self.history,
            java: &java,
            legacy: legacy.as_ref(),
        };

        let style = resume.style(connection).await?;
        if style == Style::Legacy && Style::given(settings).is_none() {
            tracing::warn!(
                topic = &*self.topic,
                "the topic keeps the types and times of an earlier Klamm; klamm.mapping=java selects Java's"
            );
        }
        let scan = self.scan(settings, address, &columns, style)?;
        connection.set_style(style).await?;
        let cursor = resume.cursor(connection, &scan).await?;

        // The mark comes before the first record, which would change what the topic says.
        if (offset.is_some() || scan.mode == Mode::Bulk) && resume::mark_of(offset) != Some(style) {
            let mut marked = self.offset.clone().unwrap_or_default();
            marked.extend(scan.offset(resume::shown(connection, &scan, cursor).await?));
            self.offsets.put(self.partition.clone(), marked).await.map_err(|error| match error {
                Error::Retriable(why) | Error::Restart(why) => Failure::new(Cause::Outage, why),
                error => Failure::other(error.to_string()),
            })?;
        }
        Ok(Progress { columns, scan, cursor })
    }

    async fn read(
        &mut self,
        settings: &Settings,
        address: &Address,
        connection: &mut Connection,
        batches: &Batches,
    ) -> Result<(), Failure> {
        let Progress { scan, cursor: sent, .. } = self.progress.as_mut().expect("the poll has set it");
        let mode = scan.mode;
        let mut cursor = *sent;
        connection.set_style(scan.style()).await?;

        let mut end = 0;
        if mode.has_time() {
            let settled = clock::now(connection).await? - settings.number(&keys::DELAY) * 1000;
            // A column may have whole seconds. Rows can then get the current second until it is over.
            end = clock::earliest(connection, address, scan, settled).await?.div_euclid(SECOND) * SECOND;
        }
        let least_shown = match (cursor.time, scan.axis()) {
            (Some(time), Axis::HiddenUtc) => Some(clock::earliest_on_server(connection, time).await?),
            _ => None,
        };

        let most = usize::try_from(settings.number(&keys::BATCH)).unwrap_or(1);
        let mut rows = connection.stream(scan.statement(cursor, least_shown, end));
        let (mut batch, mut bytes) = (Vec::new(), 0);
        let mut next = rows.next().await?;
        while let Some(row) = next {
            next = rows.next().await?;
            let following = next.as_ref().map(|row| scan.cursor(row)).transpose()?;
            let reached = reached(mode, scan.cursor(&row)?, following, scan.may_be_limited());
            cursor = reached.unwrap_or(cursor);
            let (value, headers, size) = scan.record(&row)?;
            let record = Record { topic: self.topic.clone(), value, headers, ..Record::default() };
            let time = scan.shown_time(&row)?;
            let offset = reached.map(|cursor| scan.offset(Cursor { time, ..cursor }));
            batch.push(SourceRecord { record, partition: self.partition.clone(), offset });
            bytes += size + size_of::<SourceRecord>() + scan.columns.len() * size_of::<Value>();
            if batch.len() >= most || bytes >= BATCH_BYTES {
                send(batches, std::mem::take(&mut batch)).await?;
                *sent = cursor;
                bytes = 0;
            }
        }
        *sent = cursor;
        if batch.is_empty() { Ok(()) } else { send(batches, batch).await }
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
