//! An idempotent producer. This file puts records into batches, and `delivery.rs` brings them to the leaders.

mod delivery;
mod link;
pub(crate) mod partitioner;
mod queue;

use crate::{Cluster, Result, mutants, refused};
use delivery::Delivery;
use klamm_client::{ClientError, check_error_code, no_result};
use klamm_protocol::{ErrorCode, InitProducerIdRequest};
use klamm_records::Compression;
use klamm_types::{Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, Str, Wall};
use klamm_world::BoxFuture;
use queue::Queue;
use std::{
    collections::BTreeMap,
    ops::{Range, RangeInclusive},
};

/// [`Producer::send`] waits while more than this is not acknowledged.
const BUFFERED_BYTES_MAX: usize = 32 << 20;

/// The clock is read once for this many records, and after each [`Producer::send`].
const RECORDS_PER_TIME: u64 = 64;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Acks {
    /// All in-sync replicas have the record, and a retry does not duplicate it.
    #[default]
    All = -1,
    /// The leader has the record. A retry can duplicate it.
    Leader = 1,
}

#[derive(Clone, Debug)]
pub struct ProducerSettings {
    pub compression: Compression,
    /// Maximum size of a batch before compression. It shrinks if a topic refuses it (`max.message.bytes`).
    pub batch_bytes: usize,
    pub acks: Acks,
    /// Lets the cluster create a missing topic, if it has `auto.create.topics.enable=true`.
    pub create_topics: bool,
}

impl Default for ProducerSettings {
    fn default() -> Self {
        Self { compression: Compression::None, batch_bytes: 512 << 10, acks: Acks::All, create_topics: false }
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub struct NewRecord<'a> {
    /// Without it the key decides, and records without a key fill one batch after the other.
    pub partition: Option<PartitionIndex>,
    pub timestamp: Option<Wall>,
    pub key: Option<&'a [u8]>,
    /// `None` makes a tombstone.
    pub value: Option<&'a [u8]>,
    pub headers: &'a [(&'a str, Option<&'a [u8]>)],
}

/// A topic of the producer that has returned it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicHandle(usize);

struct Target {
    name: Str,
    /// The indexes of its queues, in the order of the partitions.
    queues: Range<usize>,
    /// The partitions for records without a key: those that had a leader at the start.
    available: Vec<usize>,
    /// Counts the batches of records without a key.
    turn: usize,
}

pub struct Producer {
    cluster: Cluster,
    settings: ProducerSettings,
    identity: Option<klamm_records::Producer>,
    targets: Vec<Target>,
    handles: BTreeMap<Str, TopicHandle>,
    delivery: Delivery,
    pushed: u64,
    time: Option<Wall>,
}

impl Producer {
    #[must_use]
    pub fn new(cluster: &Cluster, settings: ProducerSettings) -> Self {
        let (cluster, delivery) = (cluster.clone(), Delivery::new(cluster, &settings));
        Self {
            cluster,
            settings,
            identity: None,
            targets: Vec::new(),
            handles: BTreeMap::new(),
            delivery,
            pushed: 0,
            time: None,
        }
    }

    /// Retries a batch beyond the timeout. A new producer could not know whether the broker has written it.
    #[must_use]
    pub fn retrying_forever(mut self) -> Self {
        self.delivery.retries_forever = true;
        self
    }

    /// Keeps the offsets of acknowledged records for [`Producer::take_offsets`].
    #[must_use]
    pub fn keeping_offsets(mut self) -> Self {
        self.delivery.offsets = Some(Vec::new());
        self
    }

    /// The number and the offset of the records that were acknowledged since the last call.
    pub fn take_offsets(&mut self) -> Vec<(u64, Offset)> {
        self.delivery.offsets.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Returns true if an attempt since the last call has ended without a clear answer. Otherwise a record that is not
    /// acknowledged after an error is known not to be written.
    pub fn take_has_retried(&mut self) -> bool {
        std::mem::take(&mut self.delivery.has_retried)
    }

    /// Looks up the partitions of a topic, once.
    pub async fn topic(&mut self, name: &Str) -> Result<TopicHandle> {
        match self.handles.get(name) {
            Some(handle) => Ok(*handle),
            None => self.add_topic(name).await,
        }
    }

    fn add_topic<'a>(&'a mut self, name: &'a Str) -> BoxFuture<'a, Result<TopicHandle>> {
        Box::pin(async move {
            let topic = match self.settings.create_topics {
                true => self.cluster.topic_or_auto_created(name).await?,
                false => self.cluster.topic(name).await?,
            };
            if topic.partitions.is_empty() {
                return Err(no_result(format!("the partitions of {name}")));
            }
            if self.targets.is_empty()
                && self.settings.acks == Acks::All
                && !mutants::ProduceWithoutIdentity.active()
            {
                self.identity = self.request_identity().await?;
            }
            let queue = |key| Queue::new(key, self.settings.compression, self.identity);
            let queues = self.delivery.add(topic.keys().into_iter().map(queue));
            let mut available: Vec<usize> =
                (0..queues.len()).filter(|index| topic.partitions[*index].leader.is_some()).collect();
            if available.is_empty() {
                available.extend(0..queues.len());
            }
            self.targets.push(Target { name: name.clone(), queues, available, turn: 1 });
            Ok(*self.handles.entry(name.clone()).or_insert(TopicHandle(self.targets.len() - 1)))
        })
    }

    async fn request_identity(&self) -> Result<Option<klamm_records::Producer>> {
        let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
        let deadline = self.cluster.deadline();
        loop {
            let outcome = self.cluster.ask(&request).await.and_then(|response| {
                check_error_code(response.error_code, None, || "get a producer id".to_owned())?;
                let (id, epoch) = (ProducerId(response.producer_id), ProducerEpoch(response.producer_epoch));
                Ok(Some(klamm_records::Producer {
                    id,
                    epoch,
                    base_sequence: Sequence(0),
                    transactional: false,
                }))
            });
            match outcome {
                // The user may write no topic, and the leader says that more clearly.
                Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => return Ok(None),
                Err(error) if self.cluster.wait_for_retry(deadline, &error).await => {}
                outcome => return outcome,
            }
        }
    }

    /// The topics that were looked up.
    pub fn topics(&self) -> impl ExactSizeIterator<Item = &Str> {
        self.handles.keys()
    }

    #[must_use]
    pub fn partition_count(&self, topic: TopicHandle) -> usize {
        self.targets[topic.0].queues.len()
    }

    /// Adds a record to a batch. Fails only if the topic does not have the record's partition.
    pub fn push(&mut self, topic: TopicHandle, record: &NewRecord<'_>) -> Result<PartitionIndex> {
        self.push_numbered(topic, record, self.pushed + 1)
    }

    /// Like [`Producer::push`], with a number for [`Producer::failed_records`].
    pub fn push_numbered(
        &mut self,
        topic: TopicHandle,
        record: &NewRecord<'_>,
        number: u64,
    ) -> Result<PartitionIndex> {
        let (target, bytes) = (&mut self.targets[topic.0], queue::size_of(record));
        let count = target.queues.len();
        let partition = match (record.partition, record.key) {
            (Some(index), _) => usize::try_from(index.0)
                .ok()
                .filter(|index| *index < count)
                .ok_or_else(|| no_such_partition(&target.name, index, count))?,
            (None, Some(key)) => partitioner::partition_of(key, count),
            (None, None) => {
                if !self.delivery.make_room(target.queues.start + target.sticky(), bytes) {
                    target.turn += 1;
                }
                target.sticky()
            }
        };
        let time = self.time.filter(|_| !self.pushed.is_multiple_of(RECORDS_PER_TIME));
        let time = *self.time.insert(time.unwrap_or_else(|| self.cluster.world().clock.now().wall));
        self.delivery.push(target.queues.start + partition, record, time, number);
        self.pushed += 1;
        Ok(PartitionIndex(partition as i32))
    }

    /// Ends all batches, so that the next [`Producer::send`] does not wait until they are full.
    pub fn seal(&mut self) {
        self.delivery.seal_all();
        self.targets.iter_mut().for_each(|target| target.turn += 1);
    }

    /// Sends the full batches, and waits while too much is not acknowledged. After an error the producer is unusable.
    pub async fn send(&mut self) -> Result<()> {
        self.time = None;
        if self.delivery.open_bytes() > BUFFERED_BYTES_MAX / 2 {
            self.seal();
        }
        if self.delivery.advance(BUFFERED_BYTES_MAX) {
            return Ok(());
        }
        self.delivery.run_until(BUFFERED_BYTES_MAX).await
    }

    /// Returns when all records are acknowledged.
    pub fn flush(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.time = None;
            self.seal();
            self.delivery.run_until(0).await
        })
    }

    /// The number of records that the leaders have acknowledged.
    #[must_use]
    pub fn acknowledged(&self) -> u64 {
        self.delivery.acknowledged
    }

    /// After an error, the numbers of the first and the last record in the batch that has failed.
    #[must_use]
    pub fn failed_records(&self) -> Option<RangeInclusive<u64>> {
        self.delivery.failed.clone()
    }
}

impl Target {
    fn sticky(&self) -> usize {
        self.available[self.turn % self.available.len()]
    }
}

fn no_such_partition(topic: &Str, index: PartitionIndex, count: usize) -> ClientError {
    let message = format!("the topic has the partitions 0 to {}", count - 1);
    refused(format!("produce to {topic}-{index}"), ErrorCode::InvalidPartitions, Some(&message))
}

impl Cluster {
    /// Produces one record, and returns its place.
    pub fn produce<'a>(
        &'a self,
        topic: &'a Str,
        record: &'a NewRecord<'_>,
    ) -> BoxFuture<'a, Result<(PartitionIndex, Offset)>> {
        Box::pin(async move {
            let mut producer = Producer::new(self, ProducerSettings::default());
            let topic = producer.topic(topic).await?;
            producer.targets[topic.0].turn = usize::from(self.world().random_u64() as u16);
            let partition = producer.push(topic, record)?;
            producer.flush().await?;
            Ok((partition, producer.delivery.last_base_offset))
        })
    }
}
