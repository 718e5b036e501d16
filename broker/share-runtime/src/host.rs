//! The parts of a broker that share groups need.

use crate::Shares;
use klamm_client::ClientError;
use klamm_coordinator_runtime::CoordinatorLog;
use klamm_metadata::{Image, Topic, decide::NewTopic};
use klamm_partition::{AbortedRange, ArchivedRange, LocalPartition, ReadResult, Shards, TimestampAndOffset};
use klamm_protocol::{ErrorCode, ProduceRequest, ProduceResponse, Refused};
use klamm_settings::{Settings, TopicSettings};
use klamm_share::{Answer, Operation};
use klamm_types::{BrokerId, Bytes, Mono, Offset, Str, TopicIdPartition, Wall};
use klamm_world::{BoxFuture, World};
use std::{sync::Arc, time::Duration};

/// The answers of share coordinators, by partition.
pub type StateAnswers = Vec<(TopicIdPartition, Answer)>;

/// Records from the bucket.
pub struct ArchivedBatches {
    /// Whole batches.
    pub records: Vec<Bytes>,
    pub aborted: Vec<AbortedRange>,
}

/// The broker in which the share groups run.
pub trait Host: Send + Sync {
    /// The state of this crate, which the broker owns.
    fn shares(&self) -> &Shares;

    fn world(&self) -> &World;

    fn id(&self) -> BrokerId;

    /// The settings of the configuration file.
    fn settings(&self) -> &Settings;

    /// The newest metadata that the broker has applied.
    fn image(&self) -> Arc<Image>;

    /// The settings of a topic in force on this broker.
    fn topic_settings(&self, image: &Image, topic: &Topic) -> TopicSettings;

    /// The log threads.
    fn shards(&self) -> &Shards;

    /// Finds a partition that this broker leads.
    fn led_partition(&self, id: TopicIdPartition) -> Result<LocalPartition, ErrorCode>;

    /// Returns true if the active controller cannot have replaced this broker without its knowledge.
    fn has_lease(&self, now: Mono) -> bool;

    /// Returns true if no other broker can lead the partition. If that is uncertain, asks the followers.
    fn confirm_leadership<'a>(&'a self, log: &'a CoordinatorLog) -> BoxFuture<'a, bool>;

    /// The aborted transactions of a read. `None` if the log was truncated after the read.
    fn aborted_of<'a>(
        &'a self,
        partition: LocalPartition,
        read: &'a ReadResult,
    ) -> BoxFuture<'a, Result<Option<Vec<AbortedRange>>, ErrorCode>>;

    /// Reads batches from the bucket, and begins to load `blocks_ahead` more blocks. The first batch may be larger than
    /// `bytes_max`. There are none while the bucket is slow or down.
    fn read_archived<'a>(
        &'a self,
        range: &'a ArchivedRange,
        offset: Offset,
        bytes_max: usize,
        blocks_ahead: usize,
    ) -> BoxFuture<'a, Result<ArchivedBatches, ErrorCode>>;

    /// Completes the search for a timestamp, whose result is `local` for the records on the disk.
    fn find_archived_offset<'a>(
        &'a self,
        range: &'a ArchivedRange,
        timestamp: Wall,
        local: TimestampAndOffset,
    ) -> BoxFuture<'a, Result<TimestampAndOffset, ErrorCode>>;

    /// Creates `__share_group_state`, and waits until the image has it.
    fn create_state_topic(self: Arc<Self>) -> BoxFuture<'static, Result<(), ErrorCode>>;

    /// Creates a topic in the broker's own name, and waits until the image has it.
    fn create_topic(self: Arc<Self>, new: NewTopic) -> BoxFuture<'static, Result<(), Refused>>;

    /// Lengthens the limit of a wait for other brokers by the measured delays of the network and the disks.
    fn stretch(&self, limit: Duration) -> Duration;

    /// Sends operations of one kind to the share coordinators of another broker. They may arrive twice.
    fn ask_coordinator<'a>(
        &'a self,
        to: BrokerId,
        group: &'a Str,
        items: &'a [(TopicIdPartition, Operation)],
        deadline: Mono,
    ) -> BoxFuture<'a, Result<StateAnswers, ClientError>>;

    /// Sends records to another broker. They may arrive twice.
    fn produce_at<'a>(
        &'a self,
        to: BrokerId,
        request: &'a ProduceRequest,
        deadline: Mono,
    ) -> BoxFuture<'a, Result<ProduceResponse, ClientError>>;

    fn now(&self) -> Mono {
        self.world().clock.now().mono
    }
}
