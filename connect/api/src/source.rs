//! A task that reads records from another system.

use crate::{Result, SnapshotEvent, SourceTable, TopicPartition};
use async_trait::async_trait;
use klamm_connect_core::Record;
use std::{ops::Range, sync::Arc};

/// A source partition, or an offset in it. The worker stores both as JSON, as Kafka's does.
pub type Position = serde_json::Map<String, serde_json::Value>;

#[derive(Clone, Debug, PartialEq)]
pub struct SourceRecord {
    pub record: Record,
    pub partition: Arc<Position>,
    /// A new task continues here after this record. `None` leaves the stored offset as it is.
    pub offset: Option<Position>,
}

/// The stored offsets of one connector.
#[async_trait]
pub trait SourceOffsets: Send + Sync {
    async fn get(&self, partition: &Position) -> Result<Option<Position>>;

    /// Replaces an offset. A task may call it only before its first record of the partition.
    async fn put(&self, partition: Arc<Position>, offset: Position) -> Result<()>;
}

#[async_trait]
pub trait SourceTask: Send {
    /// Waits for records, or returns none after a while. The worker cancels this call only when it drops the task.
    async fn poll(&mut self) -> Result<Vec<SourceRecord>>;

    /// True if `poll` may rightly wait without a limit, as for a pipe. Otherwise the status says so after 30 s.
    fn may_wait(&self) -> bool {
        false
    }

    /// Says why some work of the task makes no progress although its polls succeed. The worker asks after each poll,
    /// and shows the answer in the status.
    fn obstacle(&self) -> Option<String> {
        None
    }

    /// Returns the offsets that the last poll found deleted, for a task that reads another cluster.
    fn take_expired(&mut self) -> Option<(TopicPartition, Range<i64>)> {
        None
    }

    /// Returns an offset behind the whole last poll, which may have had no records.
    fn take_offset(&mut self) -> Option<(Arc<Position>, Position)> {
        None
    }

    /// True if the records for this topic, before the transformations, can be left out now and be read again later.
    fn can_stop_table(&self, _topic: &str) -> bool {
        false
    }

    /// The worker cannot deliver a record of such a table, and leaves out the rest of them in this poll. The task must
    /// record that in `offset`, which is from [`SourceTask::take_offset`].
    fn stop_table(&mut self, _topic: &str, _cause: &str, _offset: &mut Position) -> Result<()> {
        Ok(())
    }

    /// Asks for a snapshot of a table under this id, whatever the snapshot mode is. The task ignores it if the table
    /// is not its own, or if that snapshot is under way. Each new task is asked for all snapshots that have not ended.
    fn resync(&mut self, _table: &str, _id: &str) {}

    /// The tables that the task reads now.
    fn tables(&self) -> &[SourceTable] {
        &[]
    }

    /// The topic, before the transformations, also of a table that is not listed now.
    fn topic_of(&self, _table: &str) -> Option<String> {
        None
    }

    /// Asks the task to look for DDL that its log does not show. A repair waits for that before it changes a copy.
    fn begin_review(&mut self) {}

    /// True until the polls have reported the [drifts](crate::Drift) of all that happened before `begin_review`.
    fn is_reviewing(&self) -> bool {
        false
    }

    /// Returns the events up to the end of the last poll. The worker stores them before that poll's offsets.
    fn take_snapshot_events(&mut self) -> Vec<SnapshotEvent> {
        Vec::new()
    }

    /// The offset is stored. Storing runs beside the next poll, so this call follows that poll.
    fn stored(&mut self, _partition: &Position, _offset: &Position) {}

    /// The brokers have acknowledged the records of one poll. `offsets` has the offset of each in its topic, or `None`
    /// if it was filtered or tolerated. Polls are reported in their order.
    async fn written(&mut self, _offsets: &[Option<i64>]) -> Result<()> {
        Ok(())
    }
}
