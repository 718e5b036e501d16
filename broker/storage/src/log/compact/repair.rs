//! Writes a damaged segment again, with the batches of other replicas in place of the damaged ones. The new segment
//! replaces the old one as a compacted segment does, so a crash leaves one of the two.

use super::{CompactedSegment, names::unfinished_paths, permission::Grant, target::Target};
use crate::{
    Device, Removal, StorageError,
    index_file::Place,
    log::{Damage, Log, place, set_aside::copy_aside},
    scan::{FAR_BYTES, Scan, Step},
};
use klamm_log::{BatchOrder, LeaderEpochCache, LogConfig, trusted_batches};
use klamm_records::{Batch, Batches};
use klamm_types::{Bytes, LeaderEpoch, Now, Offset, Wall};
use klamm_world::File;
use std::{collections::VecDeque, io, ops::Range, path::PathBuf, sync::Arc};

/// The repair of one segment.
pub struct Repair {
    device: Arc<Device>,
    directory: PathBuf,
    config: Arc<LogConfig>,
    epochs: LeaderEpochCache,
    grant: Grant,
    now: Wall,
    base: Offset,
    log_start: Offset,
    old: Arc<dyn File>,
    size: u64,
    /// The old file is copied or replaced up to here.
    position: u64,
    /// The start of the first one rises as it is filled.
    holes: VecDeque<Damage>,
    target: Option<Target>,
}

/// The state after a step of a repair.
pub enum RepairStep {
    Copied,
    /// Call [`Repair::fill`] or [`Repair::skip`] for these offsets.
    Needs(Range<Offset>),
    /// Pass it to [`Log::finish_repair`].
    Complete(CompactedSegment),
}

/// The answer of another replica to a fetch at the start of a damaged range.
pub struct Offer {
    batches: Vec<Batch>,
    /// The first requested offset that the other replica has, or the end of the requested ones.
    pub first: Offset,
    end: Offset,
}

impl Log {
    /// Completes the active segment if it is damaged. Flush the log afterwards: recovery must not read a segment that
    /// a repair has left with a gap.
    pub fn prepare_repair(&mut self, now: Now) -> Result<(), StorageError> {
        let active = self.active().base;
        if self.damage().any(|damage| damage.segment == active) { self.roll(now) } else { Ok(()) }
    }

    /// Starts the repair of the first damaged segment from `from` on that is complete and flushed. Returns `None` if there
    /// is none, and while a compaction runs. Retention deletes no segments until the repair ends.
    pub fn begin_repair(&mut self, from: Offset, now: Now) -> Result<Option<Repair>, StorageError> {
        self.device.check()?;
        let Some(base) = self.damage().map(|damage| damage.segment).find(|base| *base >= from) else {
            return Ok(None);
        };
        let at = self.segment_of(base);
        let is_settled = self.segments.get(at + 1).is_some_and(|next| next.base <= self.recovery_point);
        if !is_settled || self.compaction.is_granted() {
            return Ok(None);
        }
        let place = place!(self);
        let old = self.segments[at].file(place).cloned().map_err(|error| self.handle_error(&error))?;
        Ok(Some(Repair {
            device: Arc::clone(&self.device),
            directory: self.directory.clone(),
            config: Arc::clone(&self.config),
            epochs: self.epochs.clone(),
            grant: self.compaction.grant(),
            now: now.wall,
            base,
            log_start: self.start,
            old,
            size: self.segments[at].size,
            position: 0,
            holes: self.health.damage.iter().filter(|damage| damage.segment == base).cloned().collect(),
            target: None,
        }))
    }

    /// Replaces the damaged segment, unless the log was truncated meanwhile. Blocks for a sync.
    pub fn finish_repair(&mut self, repaired: CompactedSegment) -> Result<Removal, StorageError> {
        let base = repaired.segment.base;
        // the new segment has no index of aborted transactions, and its batches may differ from the lost ones
        if base < self.transactional_end() {
            self.distrust_aborted(self.end_of_segment(self.segment_of(base)));
            self.rewrite_snapshot()?;
        }
        let removal = self.replace_segments(repaired)?;
        // the old files may be unlinked only when the new names are durable
        let synced = self.device.disk().sync_directory(&self.directory);
        synced.map_err(|error| self.device.fail(format!("{}: {error}", self.directory.display())))?;
        // the other replica may not have compacted these batches yet
        self.device.lower_first_dirty(&self.name, base)?;
        Ok(removal)
    }
}

impl Repair {
    /// Base offset of the segment.
    #[must_use]
    pub fn base(&self) -> Offset {
        self.base
    }

    /// The offsets that other replicas must still provide.
    pub fn needs(&self) -> impl Iterator<Item = Range<Offset>> {
        self.holes.iter().map(|hole| self.needed(hole)).filter(|offsets| !offsets.is_empty())
    }

    fn needed(&self, hole: &Damage) -> Range<Offset> {
        hole.offsets.start.max(self.log_start)..hole.offsets.end
    }

    /// Takes from another replica's response the batches that belong into `needed`. Equal offsets and epochs mean equal
    /// records, so a replica with a different history offers nothing.
    #[must_use]
    pub fn check_offer(&self, needed: &Range<Offset>, records: &Bytes) -> Option<Offer> {
        let hole = self.holes.iter().find(|hole| hole.offsets.end == needed.end)?;
        let base = Batches::new(records.clone()).next()?.ok()?.header().base_offset;
        // the log start may be within the first batch
        let next = base.clamp(hole.offsets.start, needed.start);
        let order =
            BatchOrder { next, epoch: self.epochs.epoch_of(needed.start).unwrap_or(LeaderEpoch::NONE) };
        let mut batches = trusted_batches(records, order, self.config.cleanup_policy.compact);
        let first = batches.first()?.header().base_offset.max(needed.start);
        if first >= needed.end {
            return Some(Offer { batches: Vec::new(), first: needed.end, end: needed.end });
        }
        let is_ours = |batch: &&Batch| {
            let header = batch.header();
            header.next_offset() <= needed.end
                && self.epochs.epoch_of(header.last_offset()).is_none_or(|epoch| epoch == header.leader_epoch)
        };
        batches.truncate(batches.iter().take_while(is_ours).count());
        let end = batches.last()?.header().next_offset();
        (end > needed.start).then_some(Offer { batches, first, end })
    }

    /// Like [`Repair::check_offer`], for batches from the bucket. That may be much older than any replica, so the log
    /// must know the epoch of each batch. It may also have values whose tombstones a compacted log has removed since,
    /// so such a log takes only batches that have exactly the size of the damage.
    #[must_use]
    pub fn check_copy(&self, needed: &Range<Offset>, records: &Bytes) -> Option<Offer> {
        let offer = self.check_offer(needed, records)?;
        let has_epochs =
            offer.batches.iter().all(|batch| self.epochs.epoch_of(batch.header().last_offset()).is_some());
        let bytes: u64 = offer.batches.iter().map(|batch| batch.bytes().len() as u64).sum();

        let fits = if self.is_compacted() {
            bytes == self.damaged_bytes(needed)
        } else {
            offer.first == needed.start
        };
        (bytes > 0 && has_epochs && fits).then_some(offer)
    }

    /// The size of the part of the segment that had `needed`.
    #[must_use]
    pub fn damaged_bytes(&self, needed: &Range<Offset>) -> u64 {
        let hole = self.holes.iter().find(|hole| hole.offsets.end == needed.end);
        hole.map_or(0, |hole| hole.bytes.end.saturating_sub(hole.bytes.start))
    }

    /// Returns true if a gap in an offer is usual.
    #[must_use]
    pub fn is_compacted(&self) -> bool {
        self.config.cleanup_policy.compact
    }

    /// Adds an offer for the offsets of the last [`RepairStep::Needs`].
    pub fn fill(&mut self, offer: &Offer) {
        if let (Some(target), Some(hole)) = (&mut self.target, self.holes.front_mut()) {
            offer.batches.iter().for_each(|batch| target.push(batch));
            hole.offsets.start = offer.end;
        }
    }

    /// Leaves out the offsets of the last [`RepairStep::Needs`] that are below `end`. Returns the file that keeps the
    /// damaged bytes. Blocks.
    pub fn skip(&mut self, end: Offset) -> Result<PathBuf, StorageError> {
        let hole = self.holes.front_mut().expect("a step has asked for offsets");
        let (disk, name) = (self.device.disk().as_ref(), (hole.offsets.start, "damaged"));
        let kept = copy_aside(disk, &self.directory, name, self.old.as_ref(), hole.bytes.clone());
        hole.offsets.start = end;
        kept.map_err(|error| self.error(&error))
    }

    /// Copies about `bytes` more. Blocks. After an error, call [`Repair::discard`].
    pub fn step(&mut self, bytes: u64) -> Result<RepairStep, StorageError> {
        self.device.check()?;
        self.advance(bytes).map_err(|error| self.error(&error))
    }

    fn error(&self, error: &io::Error) -> StorageError {
        if self.grant.is_revoked() || error.kind() == io::ErrorKind::NotFound {
            let reason = "the log was truncated or deleted during its repair".to_owned();
            return StorageError::Damaged { path: self.directory.clone(), reason };
        }
        self.device.handle_error(&self.directory, error)
    }

    fn advance(&mut self, bytes: u64) -> io::Result<RepairStep> {
        let (device, directory) = (Arc::clone(&self.device), self.directory.clone());
        let place = Place { disk: device.disk().as_ref(), directory: &directory, suffix: "" };
        let mut target = match self.target.take() {
            Some(target) => target,
            None => Target::create(place, self.base, self.now)?,
        };
        let stop = self.holes.front().map_or(self.size, |hole| hole.bytes.start);
        self.copy(&mut target, stop, bytes)?;
        target.write(place, 0, self.config.index_interval_bytes)?;
        let step = match self.holes.front() {
            _ if self.position < stop => RepairStep::Copied,
            Some(hole) if !self.needed(hole).is_empty() => RepairStep::Needs(self.needed(hole)),
            Some(hole) => {
                self.position = hole.bytes.end;
                self.holes.pop_front();
                RepairStep::Copied
            }
            None => {
                let (segment, grant) = (Box::new(target.finish(place)?), self.grant.clone());
                return Ok(RepairStep::Complete(CompactedSegment {
                    segment,
                    replaces: vec![self.base],
                    grant,
                }));
            }
        };
        self.target = Some(target);
        Ok(step)
    }

    fn copy(&mut self, target: &mut Target, stop: u64, bytes: u64) -> io::Result<()> {
        let limit = stop.min(self.position + bytes);
        let mut scan = Scan::new(self.old.as_ref(), self.position, stop, FAR_BYTES);
        while self.position < limit {
            let more_damage = || io::Error::new(io::ErrorKind::InvalidData, "the segment has further damage");
            let Step::Batch(found) = scan.step()? else { return Err(more_damage()) };
            let batch = Batches::new(Bytes::copy_from_slice(scan.bytes(&found)?)).next().and_then(Result::ok);
            target.push(&batch.filter(Batch::crc_matches).ok_or_else(more_damage)?);
            self.position += u64::from(found.header.size_bytes);
        }
        Ok(())
    }

    /// Removes the unfinished files. Blocks.
    pub fn discard(self) {
        let files = unfinished_paths(&self.directory, self.base);
        Removal { disk: self.device.disk().clone(), files, directories: Vec::new() }.run();
    }
}
