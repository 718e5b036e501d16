//! Reads the bad records of a table, so that it can try them again.
//!
//! The table of bad records keeps its rows, because it may have the only copy, and the main table can be rolled back.
//! Instead, a record is left out if the main table has its row. So a replay can begin again after any failure.
//!
//! A change event depends on those around it. So a table of changes reads its topic again, from the first bad record
//! that has become readable.

use crate::{
    error::Failure,
    files::Input,
    keys::{Digest, digest},
    records::{Identity, KafkaColumns, Spans, is_of_identity, rejected_values, widen},
    table::{Table, random},
    topic::Log,
    writer::Writer,
};
use arrow_array::{Array, RecordBatch, cast::AsArray};
use bytes::Bytes;
use klamm_connect_api::{MemoryShare, Result};
use klamm_connect_commits::{Progress, Stamp};
use std::collections::{HashMap, HashSet};

/// The records of one commit.
const ROUND_BYTES: usize = 16 << 20;

pub struct BadRecord {
    pub stamp: Stamp,
    pub offset: i64,
    pub key: Option<Bytes>,
    pub value: Bytes,
    pub headers: Vec<(String, Option<Bytes>)>,
}

impl BadRecord {
    pub fn identity(&self) -> Identity<'_> {
        Identity { stamp: self.stamp, offset: self.offset, key: self.key.as_deref() }
    }
}

pub struct Replay {
    errors: Table,
    memory: MemoryShare,
    /// The index of the file that is being read.
    file: usize,
    input: Option<Input>,
    position: u64,
    /// The records that were handed out, or that the table does not need.
    resolved: i64,
}

impl Replay {
    pub fn new(errors: Table) -> Self {
        Self { memory: errors.memory.buffers.join(), errors, file: 0, input: None, position: 0, resolved: 0 }
    }

    /// Returns some records that the table lacks, or `None` at the end. The caller commits them before the next call.
    pub async fn next(&mut self, writer: &mut Writer, log: &dyn Log) -> Result<Option<Vec<BadRecord>>> {
        let mut records = self.read(false).await?;
        if records.is_empty() {
            return Ok(None);
        }

        // After a rollback the topic delivers these itself.
        let bounds = log.bounds().await?;
        let offsets = &writer.progress.offsets;
        records.retain(|record| {
            let next = offsets.get(&record.stamp.partition).copied().unwrap_or(0);
            bounds.get(&record.stamp.partition).is_none_or(|log| !(next..log.end).contains(&record.offset))
        });

        if writer.progress.upserts {
            let read = bounds
                .iter()
                .filter_map(|(partition, log)| Some((*partition, log.start..*offsets.get(partition)?)));
            self.drop_outdated(&mut records, log, &read.collect()).await?;
        }
        self.resolved += records.len() as i64;

        let mut spans = Spans::new();
        records.iter().for_each(|record| widen(&mut spans, &record.identity()));
        let mut lacking: HashSet<Digest> = records.iter().map(|record| record.identity().digest()).collect();
        let table = &mut writer.table;
        table
            .records
            .scan(&*table.format, &spans, is_of_identity, |row, _| {
                lacking.remove(&row.digest());
            })
            .await?;

        records.retain(|record| lacking.remove(&record.identity().digest()));
        Ok(Some(records))
    }

    /// Returns some records that the topic still has, also tombstones, or `None` at the end.
    pub async fn next_in_topic(&mut self, log: &dyn Log) -> Result<Option<Vec<BadRecord>>> {
        let mut records = self.read(true).await?;
        if records.is_empty() {
            return Ok(None);
        }

        let bounds = log.bounds().await?;
        records.retain(|record| {
            bounds
                .get(&record.stamp.partition)
                .is_some_and(|log| (log.start..log.end).contains(&record.offset))
        });

        let mut spans = Spans::new();
        records.iter().for_each(|record| widen(&mut spans, &record.identity()));
        let mut lacking: HashSet<Digest> = records.iter().map(|record| record.identity().digest()).collect();
        log.read(&spans, &mut |record| {
            lacking.remove(&record.digest());
        })
        .await?;

        records.retain(|record| !lacking.contains(&record.identity().digest()));
        self.resolved += records.len() as i64;
        Ok(Some(records))
    }

    /// Keeps the records that are the last of their keys. Only the topic proves that: the table has no trace of a
    /// later tombstone.
    async fn drop_outdated(
        &mut self,
        records: &mut Vec<BadRecord>,
        log: &dyn Log,
        read: &Spans,
    ) -> Result<()> {
        let keys = records.iter().filter_map(|record| record.key.as_deref());
        let mut last: HashMap<Digest, Option<(Stamp, i64)>> =
            keys.map(|key| (digest(&[key]), None)).collect();

        if !last.is_empty() {
            log.read(read, &mut |record| {
                if let Some(last) = record.key.and_then(|key| last.get_mut(&digest(&[key])))
                    && last.is_none_or(|(stamp, _)| record.stamp.replaces(stamp))
                {
                    *last = Some((record.stamp, record.offset));
                }
            })
            .await?;
        }

        records.retain(|record| {
            let Some(last) = record.key.as_deref().and_then(|key| last[&digest(&[key])]) else {
                return false;
            };
            let is_last = last == (record.stamp, record.offset);
            self.resolved += i64::from(!is_last);
            is_last
        });
        Ok(())
    }

    async fn read(&mut self, wants_empty: bool) -> Result<Vec<BadRecord>, Failure> {
        // The records also become rows, which their commit copies.
        let round_bytes = self.memory.claim(3 * ROUND_BYTES).div_ceil(3);

        let state = self.errors.state();
        let mut records = Vec::new();
        let mut bytes = 0;

        while let Some(file) = state.files.get(self.file).filter(|_| bytes <= round_bytes) {
            let mut input = match self.input.take() {
                Some(input) => input,
                None => Input::open(self.errors.format.store(), &file.key, file.bytes, |_| true).await?,
            };
            let Some(batch) = input.next().await? else {
                self.file += 1;
                self.position = 0;
                continue;
            };
            self.input = Some(input);

            let columns = KafkaColumns::new(&batch)?;
            let values = rejected_values(&batch)?;
            let row_bytes = size_of::<BadRecord>() + batch.get_array_memory_size() / batch.num_rows().max(1);
            for row in 0..batch.num_rows() {
                let is_deleted =
                    state.deleted.get(&file.name).is_some_and(|rows| rows.contains(self.position));
                self.position += 1;

                // An empty value also stands for a tombstone, and for what a converter had decoded.
                let is_wanted = wants_empty || !values.value(row).is_empty();
                if let Some(record) = columns.identity(row).filter(|_| !is_deleted && is_wanted) {
                    bytes += row_bytes;
                    records.push(BadRecord {
                        stamp: record.stamp,
                        offset: record.offset,
                        key: record.key.map(Bytes::copy_from_slice),
                        value: Bytes::copy_from_slice(values.value(row)),
                        headers: headers(&batch, row).unwrap_or_default(),
                    });
                }
            }
        }
        Ok(records)
    }

    /// Stores how many rows of the table of bad records no longer count.
    pub async fn finish(mut self, still_bad: i64) -> Result<(), Failure> {
        let mended = self.resolved - still_bad;
        tracing::info!(mended, still_bad, "the rejected records were tried again");

        let progress = Progress { mended, ..self.errors.state().progress.successor(random()) };
        let no_rows = self.errors.rows()?.seal()?;
        self.errors.commit(no_rows, &[], progress).await
    }
}

pub fn headers(batch: &RecordBatch, row: usize) -> Option<Vec<(String, Option<Bytes>)>> {
    let list = batch.column_by_name("_kafka_headers")?.as_list_opt::<i32>()?.value(row);
    let entries = list.as_struct_opt()?;
    let names = entries.column_by_name("key")?.as_string_opt::<i32>()?;
    let values = entries.column_by_name("value")?.as_binary_opt::<i32>()?;

    let value = |at| values.is_valid(at).then(|| Bytes::copy_from_slice(values.value(at)));
    Some((0..entries.len()).map(|at| (names.value(at).to_owned(), value(at))).collect())
}
