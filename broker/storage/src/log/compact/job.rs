//! The I/O of a compaction, for threads that may block. It reads the segments of a log and writes new ones. The log replaces
//! its segments by them.

use super::{
    names::unfinished_paths,
    obsolete::ObsoletePieces,
    permission::Grant,
    reader::{Piece, Reader},
    target::{CompactedSegment, Target},
};
use crate::{Device, Removal, StorageError, index_file::Place, log::Log};
use klamm_log::{
    BatchFilter, DirtyPart, FilteredBatch, KeyOffsets, LastOfProducer, LogConfig, RemovalLimit, SegmentSizes,
    group_segments,
};
use klamm_records::BatchHeader;
use klamm_types::{Bytes, Offset, ProducerId, TopicPartition, Wall};
use std::{
    collections::{BTreeMap, VecDeque},
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Limits of a compaction.
#[derive(Clone, Copy, Debug)]
pub struct CompactionLimits {
    /// Size of the key map (`log.cleaner.dedupe.buffer.size`).
    pub keys_bytes: usize,
    /// Load factor of the key map (`log.cleaner.io.buffer.load.factor`).
    pub load_factor: f64,
    /// Size of the read and write buffers (`log.cleaner.io.buffer.size`). They grow for a larger batch.
    pub buffer_bytes: usize,
    pub removal: RemovalLimit,
}

/// Size that a new segment may have while free space is low: compaction usually frees more than it needs.
const LOW_SPACE_BYTES: u64 = 8 << 20;

/// I/O of a step. Each step moves to another thread and back, which costs a tenth of the CPU time with one buffer per step.
const STEP_BYTES: u64 = 2 << 20;

/// A step ends after a smaller read, so that it never opens many small segments.
const SHORT_READ_BYTES: u64 = 64 << 10;

/// Progress of a compaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompactionStats {
    /// Bytes that were read for the key map.
    pub scanned_bytes: u64,
    /// Bytes of the old segments.
    pub read_bytes: u64,
    /// The part of `read_bytes` that was removed without a second read.
    pub skipped_bytes: u64,
    /// Bytes of the new segments.
    pub written_bytes: u64,
}

impl CompactionStats {
    /// Total I/O.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.scanned_bytes + self.read_bytes - self.skipped_bytes + self.written_bytes
    }
}

/// Result of a step.
#[derive(Debug)]
pub enum CompactionStep {
    Working,
    /// A new segment is complete. Pass it to [`Log::replace_segments`], and the result of that to [`Compaction::retire`].
    Compacted(CompactedSegment),
    /// Pass the value to [`Log::end_compaction`], then call [`Compaction::finish`].
    Done(CompactionEnd),
    /// The log was truncated, deleted or closed. Call [`Compaction::discard`].
    Revoked,
}

/// End of a complete compaction.
#[derive(Debug)]
pub struct CompactionEnd {
    pub(super) grant: Grant,
    pub(super) first_dirty: Offset,
}

enum Stage {
    /// Reads the keys of the dirty part, which ends before the segment `end`.
    Scanning { end: usize },
    /// Copies each group of segments into a new one.
    Copying { groups: VecDeque<Range<usize>> },
}

/// A compaction of one log, in steps of a few milliseconds.
pub struct Compaction {
    device: Arc<Device>,
    directory: PathBuf,
    name: TopicPartition,
    config: Arc<LogConfig>,
    grant: Grant,
    /// All segments. Those after the dirty part are only searched for transaction markers.
    segments: Vec<SegmentSizes>,
    filter: BatchFilter,
    obsolete: ObsoletePieces,
    buffer_bytes: usize,
    /// The memory of the last read.
    buffer: Bytes,
    now: Wall,
    reader: Reader,
    /// Position of the search for transaction markers.
    ahead: Reader,
    stage: Stage,
    target: Option<Target>,
    stats: CompactionStats,
    retired: Option<Removal>,
}

impl Compaction {
    pub(super) fn new(
        log: &Log,
        grant: Grant,
        segments: Vec<SegmentSizes>,
        part: DirtyPart,
        producers: BTreeMap<ProducerId, LastOfProducer>,
        limits: CompactionLimits,
        now: Wall,
    ) -> Self {
        let keys = KeyOffsets::new(part.start, limits.keys_bytes, limits.load_factor);
        let reader = Reader::at(segments.partition_point(|segment| segment.end <= part.start));
        Self {
            device: log.device.clone(),
            directory: log.directory.clone(),
            name: log.name.clone(),
            config: log.config.clone(),
            grant,
            stage: Stage::Scanning { end: segments.partition_point(|segment| segment.end <= part.end) },
            segments,
            filter: BatchFilter::new(
                part.start,
                keys,
                producers,
                log.config.delete_retention_ms,
                limits.removal,
                now,
            ),
            buffer_bytes: limits.buffer_bytes / 2,
            obsolete: ObsoletePieces::default(),
            buffer: Bytes::new(),
            now,
            ahead: reader.clone(),
            reader,
            target: None,
            stats: CompactionStats::default(),
            retired: None,
        }
    }

    #[must_use]
    pub fn name(&self) -> &TopicPartition {
        &self.name
    }

    #[must_use]
    pub fn stats(&self) -> CompactionStats {
        self.stats
    }

    /// Number of keys in the dirty part.
    #[must_use]
    pub fn key_count(&self) -> usize {
        self.filter.keys().len()
    }

    /// See [`BatchFilter::is_held_back`].
    #[must_use]
    pub fn is_held_back(&self) -> bool {
        self.filter.is_held_back()
    }

    /// Unlinks the files of replaced segments after the new names are durable.
    pub fn retire(&mut self, removal: Removal) {
        self.retired = Some(removal);
    }

    /// Does the next step. Blocks. After an error, call [`Compaction::discard`].
    pub fn step(&mut self) -> Result<CompactionStep, StorageError> {
        self.device.check()?;
        if self.grant.is_revoked() {
            return Ok(CompactionStep::Revoked);
        }
        match self.advance_repeatedly() {
            // a missing file belongs to a deleted log; a truncated one may look damaged
            Err(error) if error.kind() == io::ErrorKind::NotFound || self.grant.is_revoked() => {
                Ok(CompactionStep::Revoked)
            }
            step => step.map_err(|error| self.device.handle_error(&self.directory, &error)),
        }
    }

    /// Writes the checkpoint of first dirty offsets. Blocks.
    pub fn finish(self) -> Result<(), StorageError> {
        self.device.write_first_dirty()
    }

    /// Removes the files of an unfinished segment. Blocks.
    pub fn discard(mut self) {
        let _ = self.unlink_retired(); // the next start removes what remains
        let Stage::Copying { groups } = &self.stage else { return };
        if let Some(group) = groups.front() {
            for path in unfinished_paths(&self.directory, self.segments[group.start].base) {
                let _ = self.device.disk().remove_file(&path);
            }
        }
    }

    fn unlink_retired(&mut self) -> io::Result<()> {
        if let Some(removal) = self.retired.take() {
            self.device.disk().sync_directory(&self.directory)?;
            removal.run();
        }
        Ok(())
    }

    fn advance_repeatedly(&mut self) -> io::Result<CompactionStep> {
        let end = self.stats.bytes() + STEP_BYTES;
        loop {
            let least = self.stats.bytes() + SHORT_READ_BYTES;
            match self.advance()? {
                CompactionStep::Working if (least..end).contains(&self.stats.bytes()) => {}
                step => return Ok(step),
            }
        }
    }

    fn advance(&mut self) -> io::Result<CompactionStep> {
        self.unlink_retired()?;
        match &self.stage {
            Stage::Scanning { end } => self.add_keys(*end),
            Stage::Copying { groups } => match groups.front().cloned() {
                Some(group) => self.copy(group),
                None => {
                    let (grant, first_dirty) = (self.grant.clone(), self.filter.covered_end());
                    Ok(CompactionStep::Done(CompactionEnd { grant, first_dirty }))
                }
            },
        }
    }

    /// Reads the next batches before the segment `end`, and finds the markers of their transactions.
    fn read(&mut self, end: usize) -> io::Result<Option<Piece>> {
        if self.ahead.is_before(&self.reader) {
            self.ahead = self.reader.clone();
        }
        let place = place_of(&self.device, &self.directory);
        let piece = self.reader.read(place, &self.segments[..end], self.buffer_bytes, &mut self.buffer)?;
        for batch in piece.iter().flat_map(|piece| &piece.batches) {
            self.find_marker(batch.header())?;
        }
        Ok(piece)
    }

    /// Searches for the marker of a batch's transaction. It exists, because compaction ends at the last stable offset.
    fn find_marker(&mut self, header: &BatchHeader) -> io::Result<()> {
        while self.filter.transactions().is_undecided(header) {
            let place = place_of(&self.device, &self.directory);
            let Some(piece) = self.ahead.read(place, &self.segments, self.buffer_bytes, &mut self.buffer)?
            else {
                return Ok(());
            };
            let markers = piece.batches.iter().filter(|batch| batch.header().attributes.is_control());
            markers.for_each(|marker| self.filter.transactions().add_marker(marker));
        }
        Ok(())
    }

    fn add_keys(&mut self, end: usize) -> io::Result<CompactionStep> {
        let piece = self.read(end)?;
        match &piece {
            Some(piece) => self.stats.scanned_bytes += piece.size_bytes(),
            None => self.filter.cover_until(self.segments[end - 1].end),
        }
        match piece.filter(|piece| piece.batches.iter().all(|batch| self.filter.add_keys(batch))) {
            Some(piece) => self.obsolete.add_candidate(&piece, self.filter.skippable_from()),
            None => self.begin_copy(),
        }
        Ok(CompactionStep::Working)
    }

    fn begin_copy(&mut self) {
        let end = self.filter.covered_end();
        let count = self.segments.partition_point(|segment| segment.base < end);
        let (log_bytes, index_bytes) = (self.config.segment_bytes, self.config.segment_index_bytes);
        let groups = group_segments(&self.segments[..count], log_bytes.into(), index_bytes.into());
        self.obsolete.remove_live(self.filter.keys());
        self.filter.rewind();
        (self.reader, self.ahead) = (Reader::at(0), Reader::at(0));
        self.stage = Stage::Copying { groups: groups.into() };
    }

    /// Copies the next batches of a group.
    fn copy(&mut self, group: Range<usize>) -> io::Result<CompactionStep> {
        let skipped = self.obsolete.skip(&mut self.reader);
        self.stats.skipped_bytes += skipped;
        self.stats.read_bytes += skipped;
        let piece = self.read(group.end)?;
        let place = place_of(&self.device, &self.directory);
        let mut target = match self.target.take() {
            Some(target) => target,
            None => Target::create(place, self.segments[group.start].base, self.now)?,
        };
        let interval = self.config.index_interval_bytes;
        let Some(piece) = piece else {
            self.stats.written_bytes += target.write(place, 0, interval)?;
            return self.finish_group(group, target);
        };
        self.stats.read_bytes += piece.size_bytes();
        let after = &self.segments[piece.segment + 1..group.end];
        let ends_group = piece.ends_segment && after.iter().all(|segment| segment.log_bytes == 0);
        for (left, batch) in (0..piece.batches.len()).rev().zip(&piece.batches) {
            match self.filter.filter(batch, ends_group && left == 0) {
                FilteredBatch::Unchanged => target.push(batch),
                FilteredBatch::Changed(changed) => target.push(&changed),
                FilteredBatch::Removed => {}
            }
        }
        if self.device.is_low() && target.size_bytes() > LOW_SPACE_BYTES {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.stats.written_bytes += target.write(place, self.buffer_bytes, interval)?;
        self.target = Some(target);
        Ok(CompactionStep::Working)
    }

    fn finish_group(&mut self, group: Range<usize>, target: Target) -> io::Result<CompactionStep> {
        let is_empty = target.size_bytes() == 0;
        let segment = target.finish(place_of(&self.device, &self.directory))?;
        if let Stage::Copying { groups } = &mut self.stage {
            groups.pop_front();
        }
        if is_empty {
            return Ok(CompactionStep::Working); // the group has no batches; its segments remain
        }
        let replaces = self.segments[group].iter().map(|segment| segment.base).collect();
        Ok(CompactionStep::Compacted(CompactedSegment {
            segment: Box::new(segment),
            replaces,
            grant: self.grant.clone(),
        }))
    }
}

fn place_of<'a>(device: &'a Device, directory: &'a Path) -> Place<'a> {
    Place { disk: device.disk().as_ref(), directory, suffix: "" }
}
