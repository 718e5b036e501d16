//! The outcomes of the transactions of records. A batch does not tell its own, and its marker can lie far behind it.
//!
//! 1. A fetch with `read_committed` at the batch lists the aborted transactions that reach into its response. This
//!    settles each batch before the last stable offset. The batch must be in that same response: its absence from a
//!    second read would prove nothing, because compaction removes batches too.
//! 2. Behind that offset, the leader names the open transaction of each producer, with its first offset.
//! 3. The remaining transactions have ended while an older one is still open. The next marker of the producer tells
//!    how. If the log has none, the transaction is open: its marker is not replicated yet.
//!
//! All else stays unknown, and is shown so.

use futures::{StreamExt, stream};
use klamm_protocol::{
    DescribeProducersRequest, FetchRequest,
    describe_producers_request::TopicRequest,
    fetch_request::{FetchPartition, FetchTopic},
    fetch_response::PartitionData,
};
use klamm_records::{Batch, Batches, ControlKind};
use klamm_sdk::{Cluster, Fetched};
use klamm_types::{BrokerId, Offset, PartitionIndex, Str, TopicId};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::{Instant, timeout_at};

pub const PAGE_PATIENCE: Duration = Duration::from_secs(3);

const FETCH_BYTES: i32 = 256 << 10;

/// The search for markers gives up after so many fetches in a row without one that it needs.
const FETCHES_IN_VAIN_MAX: usize = 64;

const PARTITIONS_AT_ONCE: usize = 8;
const MARKER_BYTES_MAX: usize = 1 << 10;

/// A batch of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Origin {
    pub partition: i32,
    /// The first offset can lie before the start of the log.
    last_offset: i64,
    producer: i64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Committed,
    Aborted,
    Open,
    Unknown,
}

#[derive(Default)]
pub struct Outcomes(BTreeMap<Origin, Outcome>);

impl Origin {
    /// Returns the batch of the record at `offset`, if it belongs to a transaction.
    pub fn of(fetched: &Fetched, offset: Offset) -> Option<Self> {
        let batches = fetched.batches();
        let index = batches.partition_point(|batch| batch.header().last_offset() < offset);
        Self::of_batch(fetched.partition.1.0, batches.get(index)?)
    }

    pub fn all_of(fetched: &Fetched) -> Vec<Self> {
        fetched.batches().iter().filter_map(|batch| Self::of_batch(fetched.partition.1.0, batch)).collect()
    }

    fn of_batch(partition: i32, batch: &Batch) -> Option<Self> {
        let header = batch.header();
        let origin = Self { partition, last_offset: header.last_offset().0, producer: header.producer_id.0 };
        header.attributes.is_transactional().then_some(origin)
    }
}

impl Outcome {
    pub fn name(self) -> &'static str {
        match self {
            Self::Committed => "committed",
            Self::Aborted => "aborted",
            Self::Open => "open",
            Self::Unknown => "unknown",
        }
    }
}

impl Outcomes {
    pub fn of(&self, origin: Origin) -> Outcome {
        self.0.get(&origin).copied().unwrap_or(Outcome::Unknown)
    }
}

/// Makes no request without `origins`.
pub async fn look_up(
    cluster: Cluster,
    topic: Str,
    topic_id: TopicId,
    origins: Vec<Origin>,
    patience: Duration,
) -> Outcomes {
    if origins.is_empty() {
        return Outcomes::default();
    }
    let deadline = Instant::now() + patience;
    let Ok(Ok(metadata)) = timeout_at(deadline, cluster.topic(&topic)).await else {
        return Outcomes::default();
    };

    let mut by_partition: BTreeMap<i32, BTreeSet<Origin>> = BTreeMap::new();
    for origin in origins {
        by_partition.entry(origin.partition).or_default().insert(origin);
    }

    let mut inquiries = Vec::new();
    for (partition, waiting) in by_partition {
        let Some(leader) = metadata.partition(PartitionIndex(partition)).and_then(|one| one.leader) else {
            continue;
        };
        let log = Log { cluster: cluster.clone(), topic: topic.clone(), topic_id, partition, leader };
        inquiries.push(Inquiry { log, waiting, found: Vec::new() }.run(deadline));
    }

    let found: Vec<_> = stream::iter(inquiries).buffer_unordered(PARTITIONS_AT_ONCE).collect().await;
    Outcomes(found.into_iter().flatten().collect())
}

struct Inquiry {
    log: Log,
    waiting: BTreeSet<Origin>,
    found: Vec<(Origin, Outcome)>,
}

impl Inquiry {
    /// A failure keeps what is proven until then.
    async fn run(mut self, deadline: Instant) -> Vec<(Origin, Outcome)> {
        let steps = async {
            self.read_stable_part().await?;
            if !self.waiting.is_empty() {
                self.find_open().await;
            }
            self.find_markers().await
        };
        let _ = timeout_at(deadline, steps).await;
        self.found
    }

    async fn read_stable_part(&mut self) -> Option<()> {
        while let Some(&first) = self.waiting.first() {
            let (data, batches) = self.log.fetch(first.last_offset, true).await?;
            let Some(last) = batches.last() else { break };

            let mut aborted = data.aborted_transactions.unwrap_or_default();
            aborted.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
            let mut aborting = BTreeSet::new();
            for batch in &batches {
                let Some(origin) = Origin::of_batch(first.partition, batch) else { continue };
                while let Some(begun) = aborted.pop_if(|one| one.first_offset <= origin.last_offset) {
                    aborting.insert(begun.producer_id);
                }

                if batch.header().attributes.is_control() {
                    aborting.remove(&origin.producer);
                } else if self.waiting.contains(&origin) {
                    let is_aborted = aborting.contains(&origin.producer);
                    self.found.push((origin, if is_aborted { Outcome::Aborted } else { Outcome::Committed }));
                }
            }

            let read = last.header().last_offset().0.max(first.last_offset);
            self.waiting.retain(|origin| origin.last_offset > read);
        }
        Some(())
    }

    /// Without an answer, the search for markers finds the same, with more reading.
    async fn find_open(&mut self) {
        let starts = self.log.open_transactions().await.unwrap_or_default();
        self.settle(Outcome::Open, |origin| {
            starts.get(&origin.producer).is_some_and(|start| (0..=origin.last_offset).contains(start))
        });
    }

    async fn find_markers(&mut self) -> Option<()> {
        let mut next = 0;
        let mut in_vain = 0;
        while let Some(&first) = self.waiting.first() {
            next = next.max(first.last_offset);
            let (data, batches) = self.log.fetch(next, false).await?;

            in_vain += 1;
            for batch in &batches {
                next = batch.header().next_offset().0;
                let producer = batch.header().producer_id.0;
                if batch.header().attributes.is_control()
                    && self.settle(marker(batch), |one| one.producer == producer && one.last_offset < next)
                {
                    in_vain = 0;
                }
            }

            if next >= data.high_watermark {
                // Before the last stable offset nothing is open, and compaction may have removed a marker.
                let unstable = data.last_stable_offset..data.high_watermark;
                self.settle(Outcome::Open, |origin| unstable.contains(&origin.last_offset));
                break;
            }
            if in_vain >= FETCHES_IN_VAIN_MAX {
                break;
            }
        }
        Some(())
    }

    /// Returns true if it has settled any.
    fn settle(&mut self, outcome: Outcome, is_proven: impl Fn(&Origin) -> bool) -> bool {
        let before = self.found.len();
        self.found
            .extend(self.waiting.extract_if(.., |origin| is_proven(origin)).map(|origin| (origin, outcome)));
        self.found.len() > before
    }
}

fn marker(batch: &Batch) -> Outcome {
    let records = batch.records(MARKER_BYTES_MAX).ok().filter(|_| batch.crc_matches());
    let key = records.and_then(|mut records| records.next()?.ok()?.key);
    match key.and_then(|key| ControlKind::of_key(&key)) {
        Some(ControlKind::Commit) => Outcome::Committed,
        Some(ControlKind::Abort) => Outcome::Aborted,
        _ => Outcome::Unknown,
    }
}

/// A partition at its leader. The SDK's reader hides markers and the list of aborted transactions.
struct Log {
    cluster: Cluster,
    topic: Str,
    topic_id: TopicId,
    partition: i32,
    leader: BrokerId,
}

impl Log {
    async fn fetch(&self, fetch_offset: i64, read_committed: bool) -> Option<(PartitionData, Vec<Batch>)> {
        let wanted = FetchPartition {
            partition: self.partition,
            fetch_offset,
            partition_max_bytes: FETCH_BYTES,
            ..Default::default()
        };
        let request = FetchRequest {
            max_bytes: FETCH_BYTES,
            isolation_level: read_committed.into(),
            topics: vec![FetchTopic {
                topic: self.topic.clone(),
                topic_id: self.topic_id.0,
                partitions: vec![wanted],
            }],
            ..Default::default()
        };

        loop {
            let mut response = self.cluster.ask_broker(self.leader, &request).await.ok()?;
            // A throttled response has no partitions.
            if response.responses.is_empty() && response.throttle_time_ms > 0 {
                tokio::time::sleep(Duration::from_millis(response.throttle_time_ms as u64)).await;
                continue;
            }

            let data = response.responses.pop()?.partitions.pop().filter(|data| data.error_code == 0)?;
            let bytes =
                data.records.as_ref().and_then(|records| records.bytes()).cloned().unwrap_or_default();
            let batches = Batches::new(bytes).collect::<Result<_, _>>().ok()?;
            return Some((data, batches));
        }
    }

    /// Returns the first offset of each producer's open transaction, or −1.
    async fn open_transactions(&self) -> Option<BTreeMap<i64, i64>> {
        let topics = vec![TopicRequest { name: self.topic.clone(), partition_indexes: vec![self.partition] }];
        let mut response =
            self.cluster.ask_broker(self.leader, &DescribeProducersRequest { topics }).await.ok()?;

        let producers = response.topics.pop()?.partitions.pop()?.active_producers;
        Some(producers.iter().map(|one| (one.producer_id, one.current_txn_start_offset)).collect())
    }
}
