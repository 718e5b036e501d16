//! The calls of the tasks to Kafka. The tests put a cluster in memory behind these traits.

use super::{member::Member, output::KafkaOutput, pipeline::Encoded, retention};
use crate::{heartbeat::Standing, job::Run, worker::Resolved};
use klamm_connect_api::{Bookmark, LogId, Offsets, Position, Result, TopicPartition, async_trait};
use klamm_records::Record;
use klamm_sdk::NewTopic;
use klamm_types::{Lineage, Offset};
use std::{collections::BTreeMap, ops::Range, sync::Arc, time::Duration};

pub type Bookmarks = BTreeMap<TopicPartition, Bookmark>;
pub type Topics = BTreeMap<Arc<str>, Topic>;
/// Partitions of a source with their offsets.
pub type SourcePositions = [(Arc<Position>, Option<Position>)];

#[async_trait]
pub trait Clients: Send + Sync {
    fn input(&self, run: &Run, resolved: &Resolved) -> Result<Box<dyn Input>>;
    fn output(&self, run: &Run, resolved: &Resolved) -> Result<Box<dyn Output>>;
    async fn store_offsets(&self, run: &Run, offsets: &SourcePositions) -> Result<()>;
    /// Keeps the brokers from deleting the offsets of a sink whose tasks do not run. It returns only for a source.
    async fn keep_offsets(&self, run: &Run);
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    pub log: Arc<LogId>,
    pub lineage: Arc<Lineage>,
    /// One for each partition.
    pub leaders: Vec<Leader>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leader {
    pub epoch: i32,
    pub is_online: bool,
}

/// The part of a fetch response for one partition. It comes from one state of the log.
pub struct Chunk {
    pub partition: TopicPartition,
    pub records: Box<dyn Iterator<Item = Result<Record>> + Send>,
    /// Each leader epoch in it, after its first offset.
    pub epochs: Vec<(i64, i32)>,
    pub next: i64,
    pub high_watermark: i64,
    /// The log does not have the offset. The partition must be assigned again.
    pub is_out_of_range: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    Failing,
    Behind,
    CaughtUp,
}

/// A sink's member of its group, with a reader.
#[async_trait]
pub trait Input: Send {
    /// Returns the topics of the subscription that exist.
    async fn look_up(&mut self) -> Result<Topics>;
    /// Gives up all partitions. Returns the new ones with the group's offsets.
    async fn join(&mut self, topics: &Topics) -> Result<BTreeMap<TopicPartition, Option<Bookmark>>>;
    fn standing(&self) -> Standing;
    /// True if a join has found a commit of a sink that gets no types for plain JSON.
    fn has_plain_commits(&self) -> bool;
    /// An outage or a rebalance is a retriable error.
    async fn commit(&mut self, bookmarks: &Bookmarks) -> Result<()>;
    async fn leave(&mut self);

    async fn bounds(&mut self, partitions: &[TopicPartition])
    -> Result<BTreeMap<TopicPartition, Range<i64>>>;
    /// The offsets before the first open transactions. It is empty if the reader does not wait for those.
    async fn stable_ends(&mut self, partitions: &[TopicPartition]) -> Result<Offsets>;
    /// Leaves out a partition whose leader has not reached the epoch.
    async fn epoch_ends(&mut self, epochs: &BTreeMap<TopicPartition, i32>) -> Result<Offsets>;
    /// Fails unless the leaders that answer are the current ones.
    async fn confirm_leaders(&mut self, partitions: &[TopicPartition]) -> Result<()>;

    /// Reads from there on, and only from the topic with that id.
    fn assign(&mut self, partition: &TopicPartition, at: &Bookmark);
    /// Waits for at most half a second. A call that is cancelled loses no record.
    async fn fetch(&mut self) -> Result<Option<Chunk>>;
    fn reading(&self) -> Reading;
    /// Sends as few requests as possible for this time. It may end early if the standing changes.
    async fn rest(&mut self, pause: Duration) {
        tokio::time::sleep(pause).await;
    }
}

/// The producer of a task.
#[async_trait]
pub trait Output: Send {
    async fn default_replicas(&mut self) -> Result<i16>;
    /// Does nothing if the topic exists.
    async fn create_topic(&mut self, definition: &NewTopic) -> Result<()>;
    /// Fails if the topic stays missing, or needs keys. A record that the brokers refuse would fail all others too.
    async fn check_keyless(&mut self, _run: &Run, _topic: &str) -> Result<()> {
        Ok(())
    }
    /// The topic's `max.message.bytes`, unless the connector may not read it.
    async fn batch_bytes_max(&mut self, _run: &Run, _topic: &Arc<str>) -> Result<Option<usize>> {
        Ok(None)
    }
    async fn push(&mut self, run: &Run, record: &Encoded, number: u64) -> Result<()>;
    /// Returns when all records are acknowledged, with the number and the offset of each.
    async fn flush(&mut self, run: &Run) -> Result<Vec<(u64, Offset)>>;
}

pub struct KafkaClients;

#[async_trait]
impl Clients for KafkaClients {
    fn input(&self, run: &Run, resolved: &Resolved) -> Result<Box<dyn Input>> {
        Ok(Box::new(Member::new(run, resolved)?))
    }

    fn output(&self, run: &Run, resolved: &Resolved) -> Result<Box<dyn Output>> {
        Ok(Box::new(KafkaOutput::new(run, resolved)?))
    }

    async fn store_offsets(&self, run: &Run, offsets: &SourcePositions) -> Result<()> {
        run.worker.offsets.put(&run.job.connector, offsets).await
    }

    async fn keep_offsets(&self, run: &Run) {
        retention::keep_offsets(run).await;
    }
}
