//! The log thread's part in tiered storage, backup and restore. It never waits for the bucket: the tasks that do are in
//! `broker/tiering`.

use super::{FetchPosition, Partition, Shard, ShortLog, watch::PartitionEvent};
use crate::mutants;
use klamm_archive::{Head, LogView};
use klamm_log::{LeaderEpochCache, Marker, ProducerState};
use klamm_metadata::decide::TRANSACTION_STATE;
use klamm_protocol::ErrorCode;
use klamm_records::ValidatedBatch;
use klamm_replication::Event;
use klamm_storage::{Log, Origin, StorageError};
use klamm_types::{LeaderEpoch, Now, Offset, TopicIdPartition};
use std::ops::Range;

/// The records of a partition that are only in the bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchivedRange {
    pub id: TopicIdPartition,
    pub offsets: Range<Offset>,
    /// The source of a restore has the records before this offset.
    pub restored_end: Offset,
    pub is_tiered: bool,
}

/// The state with which a follower begins after the records in the bucket.
#[derive(Clone, Debug)]
pub struct ArchiveStart {
    pub end: Offset,
    pub epochs: LeaderEpochCache,
    pub producers: ProducerState,
}

impl Partition {
    /// `None` if the settings keep all records on the disk.
    #[must_use]
    pub fn archived(&self) -> Option<ArchivedRange> {
        let config = self.log.config();
        config.reads_bucket().then(|| ArchivedRange {
            id: self.id,
            offsets: self.log.earliest()..self.log.start(),
            restored_end: config.restored_in_bucket().map_or(Offset(0), |restored| restored.end),
            is_tiered: config.tiering.is_enabled,
        })
    }

    #[must_use]
    pub fn view(&self) -> LogView {
        let log = &self.log;
        LogView {
            id: self.id,
            epoch: self.epoch(),
            start: log.earliest(),
            local_start: log.start(),
            stable: if mutants::ArchiveUncommitted.active() { log.end() } else { log.last_stable_offset() },
            committed: if self.replica.high_watermark_is_known() { log.high_watermark() } else { log.end() },
            end: log.end(),
            local_bytes: log.size_bytes(),
            offloadable: log.offloadable(),
            compaction_reach: log.compaction_reach(),
            belongs_in_backup: self.belongs_in_backup(),
            late_appends: log.late_appends().clone(),
            last_write: log.last_write(),
            config: log.config().clone(),
        }
    }

    pub(super) fn belongs_in_backup(&self) -> bool {
        self.log.name().topic != TRANSACTION_STATE && !self.log.config().tiering.is_excluded_from_backup
    }

    /// Deletes the records before `offset`, as retention does. The followers learn it from their next fetch.
    ///
    /// # Errors
    /// `OFFSET_OUT_OF_RANGE`, `KAFKA_STORAGE_ERROR`.
    pub fn expire_before(&mut self, offset: Offset) -> Result<(), ErrorCode> {
        self.log.delete_records(offset).map_err(|error| self.read_error(&error))?;
        self.watchers.notify(PartitionEvent::LogStartMoved);
        Ok(())
    }

    /// Returns true if the log lacks restored records, or the markers that end their transactions.
    pub(super) fn needs_restore(&self) -> bool {
        self.log.config().restored.is_some_and(|restored| {
            let lacks_markers = self.log.open_transactions().any(|open| open.last < restored.tail_end);
            restored.is_copying
                && (self.log.end() < restored.tail_end || lacks_markers && !self.replica.is_leader())
        })
    }

    /// The markers of these transactions came after the end of the backup, and no coordinator knows them.
    fn abort_restored_transactions(&mut self, now: Now, epoch: LeaderEpoch) {
        let markers = self.log.open_transactions().map(|open| {
            let marker = Marker { aborts: true, coordinator_epoch: open.coordinator_epoch };
            ValidatedBatch::own(marker.batch(open.producer, open.epoch, now.wall))
        });
        let markers: Vec<_> = markers.collect();
        // the search for orphans repeats an append that fails
        self.log.append(now, epoch, Origin::Broker, &markers);
        self.apply_event(now, Event::Appended { end: self.log.end() });
    }
}

impl Shard {
    /// The partitions that this broker leads.
    #[must_use]
    pub fn led_logs(&self) -> Vec<LogView> {
        self.partitions.values().filter(|one| one.replica.is_leader()).map(|one| one.view()).collect()
    }

    /// The partitions in which no producer has begun or ended a transaction.
    #[must_use]
    pub fn logs_without_transactions(&self) -> Vec<TopicIdPartition> {
        let is_plain = |log: &Log| {
            log.producers()
                .all(|(_, producer)| producer.transaction_start.is_none() && producer.coordinator_epoch < 0)
        };
        self.partitions.values().filter(|one| is_plain(&one.log)).map(|one| one.id).collect()
    }

    /// The partitions with segments beyond their local retention, and the offsets of these.
    #[must_use]
    pub fn offloadable_logs(&self) -> Vec<(TopicIdPartition, Range<Offset>)> {
        self.partitions
            .values()
            .filter(|one| one.log.offloadable() > one.log.start())
            .map(|one| (one.id, one.log.start()..one.log.offloadable()))
            .collect()
    }

    /// Deletes the segments beyond the local retention, as far as `head` has the same records. Its objects were seen
    /// up to `confirmed`.
    pub fn offload(&mut self, id: TopicIdPartition, head: &Head, confirmed: Offset) {
        let now = self.world.clock.now();
        let Some(partition) = self.partitions.get_mut(&id) else { return };
        if partition.replica.is_leader() && head.has_erased_records(&partition.view()) {
            return; // consumers would get them again, until the rewrite
        }
        let log = &mut partition.log;
        let archived = match head.common_end(log.start()..log.end(), log.epochs()) {
            _ if mutants::OffloadUnarchived.active() => log.end(),
            end if head.covered().contains(&log.start()) => end.min(confirmed),
            _ => return,
        };
        match log.offload(archived, now) {
            Ok(removal) => self.outbox.unlink(removal),
            Err(error) => {
                tracing::warn!(partition = %log.name(), %error, "tiered segments cannot be deleted")
            }
        }

        // only a head with all records that the disk lacks can tell their age
        let offloaded = head.extents.iter().take_while(|extent| extent.start < log.start());
        if let Some(newest) = offloaded.map(klamm_archive::Extent::newest).max()
            && head.covered().start <= log.earliest()
        {
            log.note_newest_offloaded(newest);
        }
    }

    /// Replaces the log of a follower that is still at `from`, whose next records the leader has only in the bucket.
    /// Returns the next position.
    pub fn begin_after_archive(
        &mut self,
        id: TopicIdPartition,
        from: FetchPosition,
        start: ArchiveStart,
    ) -> Option<FetchPosition> {
        let now = self.world.clock.now();
        let partition = self.partitions.get_mut(&id)?;
        let position = partition.position()?;
        // without the setting the log would forget that the partition starts earlier
        let is_ready = partition.log.config().reads_bucket() && start.end > position.offset;
        if is_ready && (position.epoch, position.offset) == (from.epoch, from.offset) {
            let begun = partition.log.begin_after_archive(start.end, start.epochs, &start.producers, now);
            partition.finish_truncation(now, begun);
            partition.execute_effects(now);
        }
        partition.position()
    }

    /// Moves a new log of a restored partition to the first offset that it gets on the disk.
    pub(super) fn begin_restored(&self, log: &mut Log, now: Now) -> Result<(), StorageError> {
        let Some(restored) = log.config().restored else { return Ok(()) };
        let first = if restored.is_local { restored.start } else { restored.end };
        if log.end() < first {
            self.unlink(log.truncate_fully(first, now)?);
        }
        // the next checkpoint has this start, and a failed directory is reported elsewhere
        let _ = log.delete_records(restored.start);
        Ok(())
    }

    /// Begins the deferred leadership of a restored partition.
    pub fn lead_restored_log(&mut self, id: TopicIdPartition, epoch: LeaderEpoch) {
        let now = self.world.clock.now();
        let Some(short) = self.short_log(id).filter(|short| short.epoch == epoch) else { return };
        let Some(partition) = self.still_short(id, &short) else { return };
        partition.abort_restored_transactions(now, epoch);
        let short = ShortLog { end: partition.log.batch_order(), ..short };
        self.lead_short_log(id, &short);
    }
}
