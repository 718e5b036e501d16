//! Retention: deletes the oldest segments by time, size and log start.

use super::{Change, Log, place};
use crate::{Removal, StorageError, segment::Segment};
use klamm_log::{LogConfig, SegmentFacts, segments_to_delete};
use klamm_types::{Now, Wall};

/// The time from which the age of a segment counts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Age {
    /// The append of its last record or its greatest timestamp, as `klamm.retention.from` says.
    OfRecords,
    /// Its greatest timestamp, but at the latest its last write. One timestamp in the future would otherwise keep all
    /// later segments on the disk.
    OnDisk,
}

impl Log {
    /// Removes the segments that exceed the retention. The caller runs the returned removal, which unlinks their
    /// files. Also removes idle producers and closes idle files. Call it every `log.retention.check.interval.ms`.
    pub fn retain(&mut self, now: Now) -> Result<Removal, StorageError> {
        self.apply_retention(now, true)
    }

    /// Like [`Log::retain`], but `retention.ms` does not move the log start. That follows the leader's, so a wrong
    /// clock on this broker deletes nothing that the leader has.
    pub fn retain_as_follower(&mut self, now: Now) -> Result<Removal, StorageError> {
        self.apply_retention(now, false)
    }

    fn apply_retention(&mut self, now: Now, trusts_clock: bool) -> Result<Removal, StorageError> {
        self.device.check()?;
        self.expire_producers(now);
        let config = self.retain_tiered(now.wall, trusts_clock)?;
        let mut facts = self.segment_facts(&config, Age::OfRecords, now.wall)?;
        for undeleted in facts.iter_mut().filter(|segment| !trusts_clock && segment.end > self.start) {
            undeleted.largest_timestamp = Wall(i64::MAX);
        }
        self.close_idle_files();
        if self.compaction.is_granted() {
            return Ok(self.removal()); // the compaction reads these segments
        }
        let count = segments_to_delete(&config, &facts, self.start, self.high_watermark(), now.wall);
        if count == 0 {
            return Ok(self.removal());
        }
        let removal = self.remove_oldest(count, now)?;
        self.raise_start(self.start);
        self.epochs_dirty |= self.epochs.truncate_from_start(self.start);
        tracing::info!(log = %self.name, segments = count, start = %self.start, "retention deleted segments");
        Ok(removal)
    }

    /// Removes segments from the disk, and moves only the local start.
    pub(super) fn remove_oldest(&mut self, count: usize, now: Now) -> Result<Removal, StorageError> {
        let before = self.before();
        if count == self.segments.len() {
            self.roll(now)?;
        }
        let dropped: Vec<Segment> = self.segments.drain(..count).collect();
        let removal = self.rename_to_deleted(&dropped)?;
        let start = self.segments[0].base;
        self.start = self.start.max(start);
        self.remove_snapshots(|offset| offset < start);
        self.check_invariants(before, Change::Forward);
        Ok(removal)
    }

    /// Returns the properties of all segments. Reads timestamps only up to the first segment that is young enough,
    /// because retention keeps all later ones, and a timestamp may have to be read from the disk.
    pub(super) fn segment_facts(
        &mut self,
        config: &LogConfig,
        age: Age,
        now: Wall,
    ) -> Result<Vec<SegmentFacts>, StorageError> {
        let mut by_time = config.cleanup_policy.delete && config.retention_ms >= 0;
        let mut facts = Vec::with_capacity(self.segments.len());
        for at in 0..self.segments.len() {
            let end = self.segments.get(at + 1).map_or(self.end, |next| next.base);
            let place = place!(self);
            let segment = &mut self.segments[at];
            let largest_timestamp = if by_time && segment.size > 0 {
                let largest = segment
                    .largest(place)
                    .map_err(|error| self.device.handle_error(&self.directory, &error))?;
                let largest = largest.map_or(segment.last_write, |largest| largest.timestamp);
                let largest = match age {
                    Age::OfRecords => self.retention_start(at, largest),
                    Age::OnDisk => largest.min(segment.last_write),
                };
                by_time = now.0.saturating_sub(largest.0) > config.retention_ms;
                largest
            } else {
                Wall(i64::MAX)
            };
            facts.push(SegmentFacts { end, size_bytes: self.segments[at].size, largest_timestamp });
        }
        Ok(facts)
    }
}
