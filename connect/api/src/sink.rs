//! A task that writes records to another system.

use crate::{Bookmark, Copies, LogId, Logs, Result, Starts, Stored, Trace};
use async_trait::async_trait;
use klamm_connect_core::{DataError, Record, evolution::LogPosition};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The metadata of a commit is `klamm:TOPIC_ID:CLUSTER_ID`, in a restored topic after `@GENERATION`. It can begin with
/// another word, such as `typed`.
pub const COMMIT_MARK: &str = "klamm:";

pub type TopicPartition = (Arc<str>, i32);

/// For each partition the offset of the next record.
pub type Offsets = BTreeMap<TopicPartition, i64>;

#[derive(Clone, Debug, PartialEq)]
pub struct SinkRecord {
    /// After the transformations.
    pub record: Record,
    pub origin: Origin,
}

/// The partition and offset at which a record was read. Transformations do not change it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Origin {
    pub partition: TopicPartition,
    pub offset: i64,
    pub log: Arc<LogId>,
    /// The epoch of the leader that has appended the record.
    pub leader_epoch: Option<i32>,
    /// The [generation](LogId::generation) in which the record was written.
    pub generation: i64,
    /// For a task that [stores origins](SinkTask::stores_origins): the id of a topic that was recreated.
    pub incarnation: Option<Arc<str>>,
    /// For a change event, which a transformation may reduce to its row.
    pub logged: Option<LogPosition>,
}

impl Origin {
    /// Returns `topic`, or `topic@GENERATION` or `topic@ID` for a record that was written after a restore or a
    /// recreation. A sink that identifies rows by topic, partition and offset needs it, because an earlier record may
    /// have had the same offset.
    #[must_use]
    pub fn qualify(&self, topic: &str) -> String {
        match (self.generation, &self.incarnation) {
            (0, None) => topic.to_owned(),
            (0, Some(id)) => format!("{topic}@{id}"),
            (generation, _) => format!("{topic}@{generation}"),
        }
    }

    /// The position after the record.
    #[must_use]
    pub fn next(&self) -> Bookmark {
        Bookmark { log: self.log.clone(), offset: self.offset + 1, leader_epoch: self.leader_epoch }
    }
}

/// A record that the other system does not take. The worker fails the task, or with `errors.tolerance=all` sends it to
/// the dead-letter topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejected {
    /// Its position in the argument of [`SinkTask::put`].
    pub index: usize,
    pub reason: DataError,
    pub needs: Trace,
}

impl Rejected {
    /// For a record that Java's connector rejects too.
    #[must_use]
    pub fn new(index: usize, reason: DataError) -> Self {
        Self { index, reason, needs: Trace::Count }
    }
}

/// The worker runs each call to its end, unless it drops the task. A call that takes more than 30 s shows in the
/// status. A task does not wait out an outage itself: it returns the error, so that the status has the cause.
#[async_trait]
pub trait SinkTask: Send {
    /// The task gets these partitions. It returns bookmarks for those whose position the other system has. The rest
    /// start at the offsets of the group `connect-<name>`.
    async fn open(&mut self, _partitions: &Logs) -> Result<BTreeMap<TopicPartition, Stored>> {
        Ok(BTreeMap::new())
    }

    /// Follows `open`, with all its partitions, before their first records. Each start refers to the bookmark that
    /// `open` has returned, or else to the group's offset. A task that cannot continue there returns an error.
    ///
    /// Later calls have one partition whose next records have [expired](crate::Gap::Expired).
    async fn resume(&mut self, _starts: &Starts) -> Result<()> {
        Ok(())
    }

    /// The records of each partition arrive in order. While none arrive, the worker calls it each second with none.
    async fn put(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>>;

    /// The most records that the worker reads for the next `put`. It cannot commit, stop or rebalance during a call, so
    /// a task that is slow for each record asks for few.
    fn records_max(&self) -> usize {
        usize::MAX
    }

    /// The time for which the worker may leave new records unread after a `put` without any. A task that collects its
    /// records anyway then costs less while it is idle.
    fn idle_pause(&self) -> Duration {
        Duration::ZERO
    }

    /// Returns the cause for each record of the last `put` that the task has skipped or set aside itself, whatever
    /// `errors.tolerance` says. The worker counts them as rejected.
    fn take_skipped(&mut self) -> Vec<DataError> {
        Vec::new()
    }

    /// Returns the offsets that the worker may commit. `consumed` is the position after the last call of `put`, and
    /// includes records that were filtered or tolerated. The default fits a task whose `put` stores the records.
    async fn committable(&mut self, consumed: &Offsets) -> Result<Offsets> {
        Ok(consumed.clone())
    }

    /// True if each `put` stores its records before it returns. The worker then commits them also after a later call
    /// has failed the task, so that a restart does not repeat them.
    fn writes_through(&self) -> bool {
        false
    }

    /// True if the task stores the keys of this topic. Others pass also if a converter has changed them.
    fn stores_keys(&self, _topic: &str) -> bool {
        false
    }

    /// True if the task stores [`Origin::qualify`].
    fn stores_origins(&self) -> bool {
        false
    }

    /// True if the destination has one row for each key.
    fn replaces_rows(&self) -> bool {
        self.deletes_rows()
    }

    /// True if a tombstone deletes a row, so that the destination is meant to have only the rows of its source.
    fn deletes_rows(&self) -> bool {
        false
    }

    /// For a plug-in that [keeps copies](crate::Plugin::keeps_copies). It is called only while partitions are open.
    fn copies(&mut self) -> Option<&mut dyn Copies> {
        None
    }

    /// The worker commits after a `put` for which this is true, and otherwise each `offset.flush.interval.ms`.
    fn wants_commit(&self) -> bool {
        false
    }

    /// The task loses these partitions, also before it stops. It stores or drops what it holds of them. The worker
    /// calls `committable` for them once more.
    async fn close(&mut self, _partitions: &[TopicPartition]) -> Result<()> {
        Ok(())
    }
}
