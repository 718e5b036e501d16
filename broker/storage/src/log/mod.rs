//! The log of one partition.
//!
//! There is at least one segment, and the last one is active. Its file ends at the segment's size, unless the log is
//! `torn`. The next append then removes the bytes after it first. `invariants.rs` has the rules for the offsets.

mod aborted;
mod aborted_rebuild;
mod append;
mod compact;
mod damage;
mod empty;
mod flush;
mod incomplete;
mod invariants;
mod journal;
mod late_appends;
mod open;
mod producers;
mod read;
mod relocate;
mod retain;
mod scrub;
mod set_aside;
mod small;
mod tail;
mod tiered;
mod timestamps;
mod truncate;

pub use aborted_rebuild::AbortedRebuild;
pub use append::{LogAppendInfo, Origin};
pub use compact::{
    CompactedSegment, Compaction, CompactionEnd, CompactionLimits, CompactionStats, CompactionStep, Offer,
    Repair, RepairStep,
};
pub use damage::Damage;
pub use empty::without_empty_batches;
pub(crate) use open::OpenParameters;
pub use read::{FirstBatch, Limit, LogReadInfo};
pub use relocate::Relocation;
pub use scrub::Scrub;
pub(crate) use small::read_small_logs;
pub use timestamps::TimestampOffset;

use crate::{Device, StorageError, files, flush::Generation, index_file::Place, mutants, segment::Segment};
use invariants::Change;
use klamm_log::{
    BatchOrder, EpochEnd, EpochEntry, LeaderEpochCache, LogConfig, ProducerState, format_partition_metadata,
};
use klamm_types::{LeaderEpoch, Mono, Offset, ProducerId, TopicId, TopicPartition, Wall};
use std::{
    collections::BTreeMap,
    fmt, io,
    path::{Path, PathBuf},
    sync::Arc,
};
use tail::{Mark, Tail};

const EPOCHS_FILE: &str = "leader-epoch-checkpoint";
/// Contains the topic id.
pub(crate) const METADATA_FILE: &str = "partition.metadata";

/// The log of one partition. One log thread owns it.
pub struct Log {
    device: Arc<Device>,
    directory: PathBuf,
    name: TopicPartition,
    topic_id: Option<TopicId>,
    config: Arc<LogConfig>,
    segments: Vec<Segment>,
    start: Offset,
    /// At most `start`. The records in between are only in the bucket, if the settings allow that.
    tiered_start: Offset,
    /// The local retention has passed for the segments before this offset.
    offloadable: Offset,
    /// Unknown after a restart, until the bucket has answered.
    offloaded: Option<tiered::Offloaded>,
    compaction_reach: Offset,
    end: Offset,
    high_watermark: Mark,
    recovery_point: Offset,
    /// Records below this offset are in synced segments.
    synced_end: Offset,
    /// Those up to here are in the journal.
    durable_end: Offset,
    /// Those up to here are in the journal's queue, or in the running flush.
    covered_end: Offset,
    journaling: journal::Journaling,
    epochs: LeaderEpochCache,
    /// The file lacks a change that concerns records.
    epochs_dirty: bool,
    /// The file differs in an epoch without records, at the end. The next start drops such an epoch, so it is written
    /// only with the records that follow. An idle log then needs no write after a change of its leader.
    last_epoch_unwritten: bool,
    /// The epochs file was replaced and not synced yet. It must be synced before its name is.
    epochs_unsynced: bool,
    late: late_appends::LateAppendsFile,
    producers: ProducerState,
    transactions: aborted::Transactions,
    /// Time of each producer's last write since the log was opened.
    last_writes: BTreeMap<ProducerId, Mono>,
    opened_at: Mono,
    /// Offsets of the producer snapshots in the directory, ascending.
    snapshots: Vec<Offset>,
    tail: Tail,
    /// Set once a reader has reached the end of the log.
    recent: Option<crate::RecentBatches>,
    /// A failed write may have left bytes after the active segment's size.
    torn: bool,
    /// The directory's checkpoint file may have a high watermark beyond the log end.
    has_stale_checkpoint: bool,
    /// File names in the directory have changed since its last sync.
    directory_dirty: bool,
    /// The directory is new. Its name and `partition.metadata` are not synced yet.
    new: bool,
    /// The directory has, or may have, other files than one segment and `partition.metadata`.
    has_side_files: bool,
    /// Changes with each truncation. A flush or commit that began earlier does not apply to the log after it.
    generation: Generation,
    unflushed_bytes: u64,
    /// Generation in which the running flush began. Its files are marked as clean, but are not durable yet.
    flushing: Option<Generation>,
    compaction: compact::Permission,
    health: damage::Health,
}

impl fmt::Debug for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Log")
            .field("name", &self.name)
            .field("start", &self.start)
            .field("end", &self.end)
            .field("high_watermark", &self.high_watermark.offset)
            .field("recovery_point", &self.recovery_point)
            .field("segments", &self.segments.len())
            .finish_non_exhaustive()
    }
}

impl Log {
    #[must_use]
    pub fn name(&self) -> &TopicPartition {
        &self.name
    }

    /// Topic id in `partition.metadata`.
    #[must_use]
    pub fn topic_id(&self) -> Option<TopicId> {
        self.topic_id
    }

    /// State that the logs of the directory share.
    #[must_use]
    pub fn device(&self) -> &Arc<Device> {
        &self.device
    }

    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    #[must_use]
    pub fn config(&self) -> &Arc<LogConfig> {
        &self.config
    }

    /// Changes the settings, from the next append or retention run on.
    pub fn set_config(&mut self, config: Arc<LogConfig>) {
        self.config = config;
    }

    /// The first offset on the disk. Clients see [`Log::earliest`].
    #[must_use]
    pub fn start(&self) -> Offset {
        self.start
    }

    /// Log end offset, which the next record gets.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.end
    }

    /// Records below this offset survive a power loss.
    #[must_use]
    pub fn durable_end(&self) -> Offset {
        self.durable_end
    }

    /// Records below this offset are durable with their indexes. Recovery starts here.
    #[must_use]
    pub fn recovery_point(&self) -> Offset {
        self.recovery_point
    }

    /// Bytes after the recovery point.
    #[must_use]
    pub fn unflushed_bytes(&self) -> u64 {
        self.unflushed_bytes
    }

    /// Records below this offset are replicated, and consumers may read them.
    #[must_use]
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark.offset
    }

    /// Moves the high watermark, within the range of the log. Returns its new value.
    pub fn set_high_watermark(&mut self, offset: Offset) -> Offset {
        let before = self.before();
        let offset = offset.clamp(self.start, self.end);
        if offset != self.high_watermark.offset {
            self.high_watermark = self.mark(offset);
            self.transactions.uncommitted.commit(offset);
        }
        self.check_invariants(before, Change::Forward);
        offset
    }

    /// Limit for read-committed consumers: the first transaction without a committed marker, or the high watermark.
    #[must_use]
    pub fn last_stable_offset(&self) -> Offset {
        let high_watermark = self.high_watermark.offset;
        let unstable = self.transactions.uncommitted.first_unstable_offset();
        let unstable = unstable.or_else(|| self.producers.first_unstable_offset());
        let unstable = unstable.filter(|_| !mutants::ReadOpenTransactions.active());
        // retention may have deleted the first records of a transaction
        unstable.map_or(high_watermark, |first| first.max(self.start).min(high_watermark))
    }

    /// Offset after the last batch that may belong to a transaction.
    #[must_use]
    pub fn transactional_end(&self) -> Offset {
        self.transactions.end
    }

    /// The time of the last append, which outlasts a restart as that of the file. For an empty log it is the time of
    /// its segment's creation.
    #[must_use]
    pub fn last_write(&self) -> Wall {
        let written = self.segments.iter().rfind(|segment| segment.size > 0);
        written.unwrap_or(&self.segments[0]).last_write
    }

    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.size).sum()
    }

    #[must_use]
    pub fn segment_count(&self) -> usize {
        self.segments.len()
    }

    /// Latest leader epoch and its start offset.
    #[must_use]
    pub fn latest_epoch(&self) -> Option<EpochEntry> {
        self.epochs.latest()
    }

    /// The log end with the latest epoch.
    #[must_use]
    pub fn batch_order(&self) -> BatchOrder {
        BatchOrder {
            next: self.end,
            epoch: self.latest_epoch().map_or(LeaderEpoch::NONE, |latest| latest.epoch),
        }
    }

    /// End of a leader epoch (OffsetForLeaderEpoch). `None` means "unknown".
    #[must_use]
    pub fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        self.epochs.end_of(epoch, self.end)
    }

    #[must_use]
    pub fn epoch_of(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs.epoch_of(offset)
    }

    /// Starts a leader epoch at the log end, because this broker is the leader. The flush of its first records writes
    /// the file. Recovery reads epochs that were not flushed from the batches.
    pub fn assign_epoch(&mut self, epoch: LeaderEpoch) {
        let before = self.before();
        if self.epochs.latest().is_none_or(|latest| latest.epoch < epoch) {
            self.last_epoch_unwritten |= self.epochs.assign(epoch, self.end);
        } else {
            self.assign_epoch_at(epoch, self.end);
        }
        self.check_invariants(before, Change::Forward);
    }

    fn assign_epoch_at(&mut self, epoch: LeaderEpoch, start: Offset) {
        if self.epochs.latest().is_none_or(|latest| latest.epoch != epoch) {
            self.epochs_dirty |= self.epochs.assign(epoch, start);
        }
    }

    /// Closes files that need no flush. They are opened again on demand.
    pub fn close_idle_files(&mut self) {
        self.segments.iter_mut().for_each(Segment::close_idle);
    }

    /// Writes `partition.metadata` if a power loss has removed it. A log without a topic id is assumed to belong to
    /// the topic that now has its name.
    pub fn set_topic_id(&mut self, topic: TopicId) -> Result<(), StorageError> {
        let text = format_partition_metadata(topic);
        let path = self.directory.join(METADATA_FILE);
        let written = files::replace(self.device.disk().as_ref(), &path, text.as_bytes(), files::Sync::Later);
        written.map_err(|error| self.handle_error(&error))?;
        self.topic_id = Some(topic);
        self.new = true;
        Ok(())
    }

    fn handle_error(&self, error: &io::Error) -> StorageError {
        self.device.handle_error(&self.directory, error)
    }

    fn active(&mut self) -> &mut Segment {
        self.segments.last_mut().expect("a log has at least one segment")
    }

    /// Index of the segment that contains `offset`, or would contain it.
    fn segment_of(&self, offset: Offset) -> usize {
        self.segments.partition_point(|segment| segment.base <= offset).saturating_sub(1)
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        self.compaction.revoke();
        self.device.sub_unflushed(self.unflushed_bytes);
    }
}

/// Borrows only the fields of a [`Place`], so that the segments can be borrowed at the same time.
macro_rules! place {
    ($log:expr) => {
        crate::index_file::Place { disk: $log.device.disk().as_ref(), directory: &$log.directory, suffix: "" }
    };
}
pub(crate) use place;

impl Log {
    fn place(&self) -> Place<'_> {
        place!(self)
    }
}
