//! The aborted transactions in the response to a read-committed consumer (KIP-98). The consumer skips their records.
//!
//! Klamm does not begin transactions, but Apache Kafka's brokers may have written a part of the log. Kafka's index of aborted transactions
//! covers only the segments that Kafka itself has written, so they are found in the log:
//!
//! - A transaction of a producer ends at the producer's next marker. Consumers read only up to the last stable offset, so there is a marker
//!   for each of their records. It may be after the last record of the response.
//! - A marker above the high watermark counts too. The transaction coordinator has decided before it sends markers. If the marker is lost
//!   with this leader, the coordinator sends the same one again.
//!
//! Logs without transactions cost nothing: the log knows the offset from which it has none, and after a restart only the headers of older
//! batches are read.

use crate::state::Broker;
use klamm_partition::LocalPartition;
use klamm_protocol::{ErrorCode, fetch_response::AbortedTransaction};
use klamm_records::{Batch, ControlKind};
use klamm_storage::{Limit, Scan, SegmentBatch, Step};
use klamm_types::{Bytes, Chunk, FileSlice, LeaderEpoch, Offset, ProducerId};
use std::{collections::BTreeMap, io};

/// The size of a read in the search for markers after the response.
const READ_BYTES: u32 = 1 << 20;

/// The maximum decompressed size of a control batch.
const MARKER_BYTES_MAX: usize = 1 << 10;

/// The search for the transactions of a response and for their markers.
#[derive(Debug, Default)]
struct TransactionSearch {
    /// The offset after the last batch that was read.
    next: Offset,
    /// The transactions whose marker was not found yet: the first offset in the response, by producer.
    open: BTreeMap<ProducerId, Offset>,
    aborted: Vec<AbortedTransaction>,
}

/// Finds the aborted transactions of the records in a response. Returns `None` if a marker is missing, because the log was truncated after
/// the records were read.
///
/// # Errors
/// `NOT_LEADER_OR_FOLLOWER`, `KAFKA_STORAGE_ERROR`.
pub async fn find_aborted(
    broker: &Broker,
    partition: LocalPartition,
    records: &[Chunk],
) -> Result<Option<Vec<AbortedTransaction>>, ErrorCode> {
    let mut search = TransactionSearch::default();
    for chunk in records {
        if let Chunk::File(slice) = chunk {
            search = run(broker, search, slice.clone(), true).await?;
        }
    }
    while !search.open.is_empty() {
        let (id, next) = (partition.id, search.next);
        let read = broker.shards.get(partition.shard).ask(move |shard| {
            let replica = shard.replica(id, LeaderEpoch::NONE)?;
            replica
                .log_mut()
                .read(next, Limit::End, READ_BYTES, true)
                .map_err(|_| ErrorCode::KafkaStorageError)
        });
        let read = read.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower))?;
        let Some(slice) = read.records else { return Ok(None) };
        search = run(broker, search, slice, false).await?;
        if search.next == next {
            return Ok(None);
        }
    }
    Ok(Some(search.aborted))
}

/// Reads a part of the log. The part after the response may not be in the page cache.
async fn run(
    broker: &Broker,
    mut search: TransactionSearch,
    slice: FileSlice,
    in_response: bool,
) -> Result<TransactionSearch, ErrorCode> {
    let read = broker.node.world.blocking(move || search.read(&slice, in_response).map(|()| search)).await;
    read.map_err(|error| {
        tracing::error!(%error, "the transactions of a log cannot be read");
        ErrorCode::KafkaStorageError
    })
}

impl TransactionSearch {
    fn read(&mut self, slice: &FileSlice, in_response: bool) -> io::Result<()> {
        let mut scan = Scan::of(slice);
        while let Step::Batch(found) = scan.step()? {
            let header = found.header;
            self.next = header.next_offset();
            if !header.attributes.is_transactional() {
                continue;
            }
            if header.attributes.is_control() {
                let first = self.open.remove(&header.producer_id);
                if let Some(first) = first.filter(|_| kind_of(&mut scan, &found) == Some(ControlKind::Abort))
                {
                    self.aborted.push(AbortedTransaction {
                        producer_id: header.producer_id.0,
                        first_offset: first.0,
                    });
                }
            } else if in_response {
                self.open.entry(header.producer_id).or_insert(header.base_offset);
            }
            if !in_response && self.open.is_empty() {
                return Ok(());
            }
        }
        Ok(())
    }
}

/// The kind of a marker. Compaction empties the marker of a transaction without records.
fn kind_of(scan: &mut Scan<'_>, found: &SegmentBatch) -> Option<ControlKind> {
    let batch = Batch::parse(&Bytes::copy_from_slice(scan.bytes(found).ok()?)).ok()?;
    let record = batch.records(MARKER_BYTES_MAX).ok()?.next()?.ok()?;
    ControlKind::of_key(&record.key?)
}
