//! The aborted transactions of a read for a read-committed consumer (KIP-98). The consumer skips their records.
//!
//! The index of the log usually has them. It does not cover what Apache Kafka or an earlier version has written, and it
//! may be damaged. Until it is rebuilt, they are found in the log:
//!
//! - A transaction of a producer ends at the producer's next marker. Consumers read only up to the last stable offset,
//!   so there is a marker for each of their records. It may be after the last record of the read.
//! - A marker above the high watermark counts too. The transaction coordinator has decided before it sends markers. If
//!   the marker is lost with this leader, the coordinator sends the same one again.

use crate::state::Broker;
use klamm_log::Marker;
use klamm_partition::{AbortedRange, LocalPartition, Partition, ReadResult};
use klamm_protocol::ErrorCode;
use klamm_records::crc_of;
use klamm_storage::{Limit, Scan, Step, StorageError};
use klamm_types::{Chunk, FileSlice, LeaderEpoch, Offset, ProducerId, TopicIdPartition};
use std::{collections::BTreeMap, io};

/// The size of a read in the search for markers after the records.
const READ_BYTES: u32 = 1 << 20;

/// The search for the transactions of a read and for their markers.
#[derive(Debug, Default)]
struct TransactionSearch {
    /// The offset after the last good batch.
    next: Offset,
    /// The transactions whose marker was not found yet: the first offset in the read, by producer.
    open: BTreeMap<ProducerId, Offset>,
    aborted: Vec<AbortedRange>,
    has_transactions: bool,
}

/// Returns the aborted transactions of a read up to the last stable offset. Returns `None` if a marker is missing,
/// because the log was truncated after the read.
///
/// # Errors
/// `NOT_LEADER_OR_FOLLOWER`, `KAFKA_STORAGE_ERROR`.
pub async fn aborted_of(
    broker: &Broker,
    partition: LocalPartition,
    read: &ReadResult,
) -> Result<Option<Vec<AbortedRange>>, ErrorCode> {
    if read.aborted.is_some() {
        return Ok(read.aborted.clone());
    }
    let mut search = TransactionSearch::default();
    for chunk in &read.records {
        if let Chunk::File(slice) = chunk {
            search = run(broker, partition.id, search, slice.clone(), true).await?;
        }
    }
    if search.has_transactions {
        let rebuild = |replica: &mut Partition| {
            replica.log_mut().expect_transactions();
            replica.check_aborted_index();
        };
        on_replica(broker, partition.id, rebuild).await?;
    }
    while !search.open.is_empty() {
        let next = search.next;
        let read = move |replica: &mut Partition| replica.log_mut().read(next, Limit::End, READ_BYTES, true);
        let read = on_replica(broker, partition.id, read).await?.map_err(|_| ErrorCode::KafkaStorageError)?;
        let Some(slice) = read.records else { return Ok(None) };
        search = run(broker, partition.id, search, slice, false).await?;
        if search.next == next {
            return Ok(None);
        }
    }
    Ok(Some(search.aborted))
}

/// Reads a part of the log, which may not be in the page cache.
async fn run(
    broker: &Broker,
    id: TopicIdPartition,
    mut search: TransactionSearch,
    slice: FileSlice,
    is_of_read: bool,
) -> Result<TransactionSearch, ErrorCode> {
    let (result, search) =
        broker.node.world.blocking(move || (search.read(&slice, is_of_read), search)).await;
    let Err(error) = result else { return Ok(search) };
    let offset = search.next;
    tracing::warn!(%error, %offset, "the transactions of a log cannot be read");
    on_replica(broker, id, move |replica| replica.suspect(offset)).await?;
    Err(ErrorCode::KafkaStorageError)
}

impl TransactionSearch {
    fn read(&mut self, slice: &FileSlice, is_of_read: bool) -> io::Result<()> {
        let mut scan = Scan::of(slice);
        while (is_of_read || !self.open.is_empty())
            && let Step::Batch(found) = scan.step()?
        {
            let header = found.header;
            self.next = header.base_offset;
            // The consumer checks its own batches. A later one that is damaged may be the marker.
            if !is_of_read && crc_of(scan.bytes(&found)?) != header.crc {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "a batch is damaged"));
            }
            self.next = header.next_offset();
            if !header.attributes.is_transactional() {
                continue;
            }
            self.has_transactions = true;
            let (producer, marker) = (header.producer_id, header.last_offset());
            if header.attributes.is_control() {
                let aborts = Marker::parse(&header, scan.bytes(&found)?).is_some_and(|marker| marker.aborts);
                if let Some(first) = self.open.remove(&producer).filter(|_| aborts) {
                    self.aborted.push(AbortedRange { producer, first, marker, stable: Offset::NONE });
                }
            } else if is_of_read && header.record_count > 0 {
                // the marker of an emptied batch may be gone
                self.open.entry(producer).or_insert(header.base_offset);
            }
        }
        Ok(())
    }
}

pub(super) async fn rebuild_indexes(broker: &Broker) {
    let requests = &broker.shards.outbox().aborted_indexes;
    loop {
        requests.wait().await;
        for id in requests.take() {
            if let Ok(Err(error)) = rebuild_index(broker, id).await {
                tracing::warn!(%error, "an index of aborted transactions cannot be rebuilt now");
                let _ = on_replica(broker, id, Partition::report_suspect).await;
            }
        }
    }
}

/// The outer error means that the partition is gone.
async fn rebuild_index(broker: &Broker, id: TopicIdPartition) -> Result<Result<(), StorageError>, ErrorCode> {
    let now = broker.node.world.clock.now();
    let mut state = on_replica(broker, id, move |replica| replica.log_mut().begin_rebuild(now)).await?;
    while let Ok(Some(mut rebuild)) = state {
        let scan = move || {
            rebuild.scan();
            rebuild
        };
        let mut rebuild = broker.node.world.blocking(scan).await;
        let store = move |replica: &mut Partition| {
            replica.log_mut().continue_rebuild(&mut rebuild).map(|goes_on| goes_on.then_some(rebuild))
        };
        state = on_replica(broker, id, store).await?;
    }
    Ok(state.map(drop))
}

async fn on_replica<T: Send + 'static>(
    broker: &Broker,
    id: TopicIdPartition,
    work: impl FnOnce(&mut Partition) -> T + Send + 'static,
) -> Result<T, ErrorCode> {
    let shard = broker.shards.get(broker.shards.index_of(id));
    let result = shard.ask(move |shard| shard.replica(id, LeaderEpoch::NONE).map(work)).await;
    result.unwrap_or(Err(ErrorCode::NotLeaderOrFollower))
}
