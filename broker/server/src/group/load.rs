//! Loads the groups of a partition of `__consumer_offsets` for its new coordinator.
//!
//! Records are passed on in log order. Those of a transaction are passed on at its commit. An incomplete load must end with an error.

use super::leadership::Rivals;
use klamm_group::LogRecord;
use klamm_partition::ShardHandle;
use klamm_protocol::ErrorCode;
use klamm_records::{Batch, Batches, ControlKind, MalformedBatch, MalformedRecord};
use klamm_storage::{Limit, ReadError};
use klamm_types::{Bytes, FileSlice, LeaderEpoch, Now, Offset, ProducerId, TopicIdPartition};
use klamm_world::{Mutant, World};
use std::{collections::BTreeMap, io, sync::Arc};
use tokio::sync::{Semaphore, mpsc};

/// The maximum decompressed size of the records of one batch. It is larger than any batch that Kafka writes.
const BATCH_BYTES_MAX: usize = 256 << 20;

/// The number of chunks that are read ahead of the coordinator.
const CHUNKS_AHEAD: usize = 1;

/// A led partition of `__consumer_offsets` in one leader epoch.
#[derive(Clone)]
pub struct GroupLog {
    /// The partition's log thread.
    pub shard: ShardHandle,
    /// The partition's id.
    pub id: TopicIdPartition,
    /// The leader epoch.
    pub epoch: LeaderEpoch,
}

/// The reason why the groups of a partition cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The leader epoch has ended.
    #[error("this broker does not lead the partition any more: {0:?}")]
    NotLed(ErrorCode),
    /// An offset cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A segment file cannot be read.
    #[error("the log's file cannot be read: {0}")]
    File(#[from] io::Error),
    /// A batch is malformed.
    #[error(transparent)]
    Batch(#[from] MalformedBatch),
    /// A record is malformed.
    #[error(transparent)]
    Record(#[from] MalformedRecord),
    /// The log has no batch at an offset before its end.
    #[error("the log has no batch at offset {at}, but ends at {end}")]
    Hole {
        /// The missing offset.
        at: Offset,
        /// The log end offset.
        end: Offset,
    },
}

/// A part of the log's records.
pub enum LoadedRecords {
    /// The next committed records.
    Committed(Vec<LogRecord>),
    /// The records of transactions without a marker, at the end of the log.
    Open(Vec<LogRecord>),
}

/// The records in log order, in chunks. The channel closes at the end of the log, or after an error.
pub type Loading = mpsc::Receiver<Result<LoadedRecords, LoadError>>;

/// Loads the log of one coordinator.
pub struct Loader {
    pub world: World,
    pub log: GroupLog,
    /// The size of a read, in bytes.
    pub bytes_max: u32,
    /// Limits the number of logs that are read at once.
    pub loads: Arc<Semaphore>,
}

impl Loader {
    /// Starts to load the log.
    pub fn start(&self) -> Loading {
        let (chunks, loading) = mpsc::channel(CHUNKS_AHEAD);
        let (world, log, bytes_max) = (self.world.clone(), self.log.clone(), self.bytes_max);
        let loads = Arc::clone(&self.loads);
        let read = async move {
            if let Err(error) = load_committed(&world, &log, bytes_max, &chunks, &loads).await {
                let _ = chunks.send(Err(error)).await;
            }
        };
        self.world.spawn.spawn("group-load", Box::pin(read));
        loading
    }
}

/// Reads the log to its end, and waits until all of it is committed.
///
/// Otherwise committed offsets could go back:
///
/// - The high watermark of a new leader lags behind that of its predecessor. A load that stops there misses acknowledged commits.
/// - Records above the high watermark may be lost with this leader. Offsets from them must not be served before they are committed.
///
/// Kafka's coordinators have one problem or the other: they stop at the high watermark, or serve at once what they have loaded. KIP-207
/// has the same rule for the latest offset.
///
/// With fewer in-sync replicas than `min.insync.replicas` the high watermark does not advance, and clients get
/// `COORDINATOR_LOAD_IN_PROGRESS`. Coordinators that have finished loading before continue to serve.
async fn load_committed(
    world: &World,
    log: &GroupLog,
    bytes_max: u32,
    chunks: &mpsc::Sender<Result<LoadedRecords, LoadError>>,
    loads: &Semaphore,
) -> Result<(), LoadError> {
    let permit = loads.acquire().await.expect("the semaphore is never closed");
    let end = load(world, log, bytes_max, chunks).await?;
    drop(permit); // waiting for the commit needs no buffer
    if Mutant::ServeUncommittedGroups.active() {
        return Ok(());
    }
    log.wait_for_commit(world.clock.now(), end).await
}

/// Reads the log to its end and returns the end. The log does not grow meanwhile: only the coordinator appends, and it waits for this. After a
/// marker of a transaction the log is loaded again.
async fn load(
    world: &World,
    log: &GroupLog,
    bytes_max: u32,
    chunks: &mpsc::Sender<Result<LoadedRecords, LoadError>>,
) -> Result<Offset, LoadError> {
    let mut transactions = Transactions::default();
    let (mut at, end) = log.bounds().await?;
    while at < end {
        let Some(slice) = log.read(at, bytes_max).await? else { return Err(LoadError::Hole { at, end }) };
        let bytes = world.blocking(move || bytes_of(&slice)).await?;
        let mut records = Vec::new();
        let before = at;
        for batch in Batches::new(bytes) {
            let batch = batch?;
            at = batch.header().next_offset();
            if batch.header().last_offset() >= before {
                transactions.apply(&batch, &mut records)?;
            }
        }
        if at == before {
            return Err(LoadError::Hole { at, end });
        }
        if chunks.send(Ok(LoadedRecords::Committed(records))).await.is_err() {
            return Ok(end); // the coordinator has stopped
        }
    }
    let open: Vec<LogRecord> = transactions.0.into_values().flatten().collect();
    if !open.is_empty() {
        let _ = chunks.send(Ok(LoadedRecords::Open(open))).await; // the coordinator may have stopped
    }
    Ok(end)
}

impl GroupLog {
    async fn bounds(&self) -> Result<(Offset, Offset), LoadError> {
        let (id, epoch) = (self.id, self.epoch);
        let bounds = self.shard.ask(move |shard| {
            shard.leader(id, epoch).map(|partition| (partition.log().start(), partition.log().end()))
        });
        bounds.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower)).map_err(LoadError::NotLed)
    }

    /// Waits until all records before `end` are committed.
    async fn wait_for_commit(&self, now: Now, end: Offset) -> Result<(), LoadError> {
        let (id, epoch) = (self.id, self.epoch);
        let pending = self
            .shard
            .ask(move |shard| shard.leader(id, epoch).map(|partition| partition.wait_for_commit(now, end)));
        let pending =
            pending.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower)).map_err(LoadError::NotLed)?;
        pending.clone().await;
        let outcome = pending.outcomes_or(ErrorCode::NotLeaderOrFollower).pop();
        outcome.map_or(Ok(()), |outcome| outcome.map(drop)).map_err(|refused| LoadError::NotLed(refused.code))
    }

    /// Returns true if another broker may lead the partition by now. `session_expired` is true if the active controller may have fenced
    /// this broker.
    pub(super) async fn may_be_deposed(&self, now: Now, session_expired: bool) -> bool {
        let (id, epoch) = (self.id, self.epoch);
        let deposed = self.shard.ask(move |shard| {
            shard.leader(id, epoch).map_or(true, |partition| partition.may_be_deposed(now, session_expired))
        });
        deposed.await.unwrap_or(true)
    }

    /// The brokers that may lead in place of this one.
    pub(super) async fn rivals(&self, session_expired: bool) -> Result<Rivals, ErrorCode> {
        let (id, epoch) = (self.id, self.epoch);
        let rivals =
            self.shard.ask(move |shard| shard.leader(id, epoch).map(|leader| leader.rivals(session_expired)));
        let (followers, silence_max) = rivals.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower))?;
        Ok(Rivals { followers, silence_max })
    }

    async fn read(&self, at: Offset, bytes_max: u32) -> Result<Option<FileSlice>, LoadError> {
        let (id, epoch) = (self.id, self.epoch);
        let slice = self.shard.ask(move |shard| {
            let partition = shard.leader(id, epoch).map_err(LoadError::NotLed)?;
            Ok(partition.log_mut().read(at, Limit::End, bytes_max, true)?.records)
        });
        slice.await.unwrap_or(Err(LoadError::NotLed(ErrorCode::NotLeaderOrFollower)))
    }
}

fn bytes_of(slice: &FileSlice) -> io::Result<Bytes> {
    let mut bytes = vec![0; slice.length as usize];
    let mut filled = 0;
    while filled < bytes.len() {
        match slice.file.read_at(&mut bytes[filled..], slice.position + filled as u64)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            read => filled += read,
        }
    }
    Ok(bytes.into())
}

/// Records of open transactions by producer. They are applied at the commit marker and dropped at the abort marker (KIP-98).
#[derive(Default)]
struct Transactions(BTreeMap<ProducerId, Vec<LogRecord>>);

impl Transactions {
    fn apply(&mut self, batch: &Batch, records: &mut Vec<LogRecord>) -> Result<(), MalformedRecord> {
        let header = batch.header();
        if header.attributes.is_control() {
            let mut markers = batch.records(BATCH_BYTES_MAX)?;
            let marker = markers.next().transpose()?.and_then(|record| record.key);
            let open = self.0.remove(&header.producer_id);
            if marker.and_then(|key| ControlKind::of_key(&key)) == Some(ControlKind::Commit) {
                records.extend(open.unwrap_or_default());
            }
            return Ok(());
        }
        let into = if header.attributes.is_transactional() {
            self.0.entry(header.producer_id).or_default()
        } else {
            records
        };
        for record in batch.records(BATCH_BYTES_MAX)? {
            let record = record?;
            if let Some(key) = record.key {
                into.push(LogRecord { key, value: record.value });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_records::{BatchBuilder, Compression, Producer};
    use klamm_types::{ProducerEpoch, Sequence, Wall};

    fn batch(producer: Option<i64>, compression: Compression, key: &str) -> Batch {
        let mut builder = BatchBuilder::new(Offset(0), compression);
        if let Some(id) = producer {
            builder = builder.producer(Producer {
                id: ProducerId(id),
                epoch: ProducerEpoch(0),
                base_sequence: Sequence(0),
                transactional: true,
            });
        }
        builder.push(Wall(0), Some(key.as_bytes()), None, &[]);
        builder.build()
    }

    fn marker(producer: i64, kind: ControlKind) -> Batch {
        let id = ProducerId(producer);
        let producer =
            Producer { id, epoch: ProducerEpoch(0), base_sequence: Sequence::NONE, transactional: true };
        BatchBuilder::control_batch(Offset(0), Wall(0), kind, &[0; 6]).producer(producer).build()
    }

    #[test]
    fn transactional_records_are_loaded_at_their_commit_marker() {
        let batches = [
            batch(None, Compression::Zstd, "a"),
            batch(Some(1), Compression::None, "b"),
            batch(Some(2), Compression::None, "c"),
            batch(None, Compression::None, "d"),
            marker(2, ControlKind::Abort),
            marker(1, ControlKind::Commit),
            batch(Some(3), Compression::None, "open"),
        ];
        let (mut transactions, mut records) = (Transactions::default(), Vec::new());
        for batch in &batches {
            transactions.apply(batch, &mut records).unwrap();
        }
        let keys: Vec<_> = records.iter().map(|record| record.key.as_ref()).collect();
        assert_eq!(keys, [b"a", b"d", b"b"]);
    }
}
