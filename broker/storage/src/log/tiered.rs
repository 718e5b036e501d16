//! The log of a partition whose oldest records are only in the bucket. It keeps the start of the whole partition, and
//! the epochs from there on, so that it compares with other logs as if it had all records.

use super::{Log, retain::Age};
use crate::{Removal, StorageError, files, mutants};
use klamm_log::{LeaderEpochCache, LogConfig, ProducerState, segments_to_delete};
use klamm_types::{Now, Offset, Wall};
use std::sync::Arc;

/// `retention.ms` counts from no later time than `newest` for any record before `end`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Offloaded {
    end: Offset,
    newest: Wall,
}

impl Log {
    /// The log start offset of the partition. The records from here up to [`Log::start`] are in the bucket.
    #[must_use]
    pub fn earliest(&self) -> Offset {
        if self.config.reads_bucket() { self.tiered_start } else { self.start }
    }

    /// The local retention has passed for the segments before this offset. It is updated by [`Log::retain`].
    #[must_use]
    pub fn offloadable(&self) -> Offset {
        self.offloadable
    }

    /// No compaction of this process has removed a record because of one from this offset on.
    #[must_use]
    pub fn compaction_reach(&self) -> Offset {
        self.compaction_reach.min(self.end)
    }

    #[must_use]
    pub fn epochs(&self) -> &LeaderEpochCache {
        &self.epochs
    }

    #[must_use]
    pub fn producers_before(&self, offset: Offset) -> ProducerState {
        self.producers.before(offset)
    }

    /// Notes that no record before [`Log::start`] is newer than `newest`. With that the log can tell when they have all
    /// expired, so `retention.ms` goes on to free the disk while the bucket is down.
    pub fn note_newest_offloaded(&mut self, newest: Wall) {
        let newest = self.late.notes.retention_start(&self.config, self.start, newest, self.last_write());
        self.offloaded = Some(Offloaded { end: self.start, newest });
    }

    /// The part of retention that concerns the bucket. Returns the settings for the deletion of local segments. The
    /// local retention applies even without `trusts_clock`, because it removes only records that the bucket has.
    pub(super) fn retain_tiered(
        &mut self,
        now: Wall,
        trusts_clock: bool,
    ) -> Result<Arc<LogConfig>, StorageError> {
        let config = Arc::clone(&self.config);
        // Not earlier: a log may be opened with settings that are older than its tiering.
        self.tiered_start = self.earliest();
        if let Some(restored) = config.restored_in_bucket()
            && trusts_clock
            && config.cleanup_policy.delete
            && (0..now.0.saturating_sub(restored.newest.0)).contains(&config.retention_ms_at(now))
        {
            self.raise_start(restored.end.min(self.start));
        }
        if let Some(Offloaded { end, newest }) = self.offloaded
            && trusts_clock
            && config.cleanup_policy.delete
            && config.restored_in_bucket().is_none_or(|restored| restored.end <= self.tiered_start)
            && (0..now.0.saturating_sub(newest.0)).contains(&config.retention_ms_at(now))
        {
            self.raise_start(end.min(self.start));
        }
        self.offloadable = Offset(0);
        if let Some(local) = config.with_local_retention() {
            let facts = self.segment_facts(&local, Age::OnDisk, now)?;
            let count = segments_to_delete(&local, &facts, self.start, self.high_watermark(), now);
            self.offloadable = facts[..count].last().map_or(Offset(0), |last| last.end);
        }
        if self.tiered_start == self.start {
            return Ok(config);
        }
        // Records expire in their order. A local segment with old timestamps must not take the bucket's records with
        // it.
        Ok(Arc::new(LogConfig { retention_ms: -1, ..LogConfig::clone(&config) }))
    }

    /// Removes the segments beyond the local retention that end at or before `archived`. The bucket must have all
    /// their records. May block for a sync.
    pub fn offload(&mut self, archived: Offset, now: Now) -> Result<Removal, StorageError> {
        self.device.check()?;
        let until = archived.min(self.offloadable);
        let is_due = |at: &usize| {
            let end = self.segments.get(at + 1).map_or(self.end, |next| next.base);
            end <= until && self.segments[*at].size > 0
        };
        let count = (0..self.segments.len()).take_while(is_due).count();
        if count == 0 || self.compaction.is_granted() || self.config.with_local_retention().is_none() {
            return Ok(self.removal());
        }
        // a recovery could not read these epochs from the batches any more
        let is_flushed = self.epochs.latest().is_none_or(|latest| latest.start < self.recovery_point);
        if self.epochs_dirty || self.last_epoch_unwritten || self.epochs_unsynced || !is_flushed {
            self.write_epochs(files::Sync::Now)?;
        }

        // nor the producers of these batches
        if count == self.segments.len() {
            self.roll(now)?;
        }

        // A power loss may undo the later removals, so that any of these segments can become the first one.
        for at in 1..=count {
            let start = self.segments[at].base;
            if start > self.recovery_point && !mutants::OffloadBeforeSnapshotSync.active() {
                self.sync_snapshot(start)?;
            }
        }

        let removal = self.remove_oldest(count, now)?;
        tracing::debug!(log = %self.name, segments = count, start = %self.start, "segments are only in the bucket now");
        Ok(removal)
    }

    /// Removes all records. The log then begins at `end`, with the epochs and the producers of the records before it.
    pub fn begin_after_archive(
        &mut self,
        end: Offset,
        epochs: LeaderEpochCache,
        producers: &ProducerState,
        now: Now,
    ) -> Result<Removal, StorageError> {
        let removal = self.truncate_fully(end, now)?;
        (self.epochs, self.epochs_dirty) = (epochs, true);
        self.epochs.truncate_from_end(end);
        self.write_epochs(files::Sync::Now)?;
        self.producers = producers.before(end);
        self.write_snapshot()?;
        Ok(removal)
    }
}
