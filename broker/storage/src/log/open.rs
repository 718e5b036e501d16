//! Opens a log after a clean shutdown or a crash. Recovery reads only the part after the recovery point. It checks
//! the CRC of each batch, truncates the log at the first invalid byte, and rebuilds indexes, epochs and producer
//! state.

use super::{
    Change, EPOCHS_FILE, Log,
    compact::list_after_replacement,
    incomplete::{Completeness, INCOMPLETE_FILE},
    tail::{Mark, Tail},
};
use crate::{
    Checkpoint, Device, StorageError,
    aborted_file::AbortedFile,
    files,
    flush::Generation,
    index_file::Place,
    mutants,
    scan::{FAR_BYTES, NEAR_BYTES, Scan, Step},
    segment::{Segment, cut_durably},
};
use klamm_log::{
    AbortedSeal, BadCheckpoint, FileKind, LeaderEpochCache, LogConfig, Marker, ProducerState, SmallLog,
    is_snapshot_of_kafka, is_temporary_file, parse_file_name,
};
use klamm_records::BatchHeader;
use klamm_types::{LeaderEpoch, Now, Offset, TopicId, TopicPartition, Wall};
use std::{collections::BTreeMap, io, path::PathBuf, sync::Arc};

/// Parameters for opening or creating a log.
pub(crate) struct OpenParameters {
    pub(crate) device: Arc<Device>,
    pub(crate) directory: PathBuf,
    pub(crate) name: TopicPartition,
    pub(crate) topic_id: Option<TopicId>,
    pub(crate) config: Arc<LogConfig>,
    /// Value in the directory's checkpoint.
    pub(crate) recovery_point: Option<Offset>,
    /// Value in the directory's checkpoint, or 0.
    pub(crate) start: Offset,
    /// True if the last shutdown was clean.
    pub(crate) clean: bool,
    pub(crate) now: Now,
}

/// Sizes of a segment's files.
#[derive(Default)]
struct Lengths {
    log: Option<(u64, Wall)>,
    index: Option<u64>,
    times: Option<u64>,
    has_aborted: bool,
}

impl Log {
    /// Creates a log in a new directory.
    pub(crate) fn create(parameters: OpenParameters) -> Result<Self, StorageError> {
        let now = parameters.now.wall;
        let mut log = Self::without_segments(parameters);
        let created = Segment::create(log.place(), log.start, now);
        log.segments.push(created.map_err(|error| log.handle_error(&error))?);
        log.directory_dirty = true;
        log.new = true;
        log.expect_end(); // checkpoints exist if the directory of the log was lost
        log.lower_checkpoints(log.end)?; // they may belong to an earlier log of the partition
        log.device.journal.forget(&log.name);
        Ok(log)
    }

    pub(crate) fn open(parameters: OpenParameters) -> Result<Self, StorageError> {
        // a log that was not flushed to its end needs recovery, even after a clean shutdown
        let flushed = parameters.recovery_point.filter(|_| !mutants::KeepCleanShutdownMarker.active());
        let clean_up_to = parameters.clean.then(|| flushed.unwrap_or(Offset(i64::MAX)));
        let now = parameters.now;
        let mut log = Self::without_segments(parameters);
        log.load(clean_up_to, now.wall).map_err(|error| log.handle_error(&error))?;

        // The journal may have the records between the recovered end and the log start.
        let start = log.start;
        log.start = start.min(log.end);
        log.set_flushed_end(log.recovery_point.min(log.end));
        log.high_watermark = log.mark(log.start);
        log.replay_journal(&log.device.journal.recovered(&log.name), now)?;
        log.begin_at(start, now.wall).map_err(|error| log.handle_error(&error))?;

        if log.device.journal.is_damaged() {
            log.health.lost_end = Some(log.end);
        }
        log.expect_end();
        log.lower_checkpoints_at_open(log.end)?; // the log may end before its checkpoints
        log.device.cut_journal(&log.name, log.end)?;
        log.device.journal.note_replay(&log.name);
        log.device.journal.release(&log.name, log.synced_end);
        log.check_invariants(log.before(), Change::Forward);
        Ok(log)
    }

    fn without_segments(parameters: OpenParameters) -> Self {
        let start = Offset(parameters.start.0.max(0));
        Self {
            device: parameters.device,
            directory: parameters.directory,
            name: parameters.name,
            topic_id: parameters.topic_id,
            config: parameters.config,
            segments: Vec::new(),
            start,
            tiered_start: start,
            offloadable: Offset(0),
            offloaded: None,
            compaction_reach: Offset(0),
            end: start,
            high_watermark: Mark { offset: start, at: None },
            recovery_point: parameters.recovery_point.unwrap_or(Offset(0)),
            synced_end: start,
            durable_end: start,
            covered_end: start,
            journaling: Default::default(),
            epochs: LeaderEpochCache::default(),
            epochs_dirty: false,
            last_epoch_unwritten: false,
            epochs_unsynced: false,
            late: Default::default(),
            producers: ProducerState::default(),
            transactions: Default::default(),
            last_writes: BTreeMap::new(),
            opened_at: parameters.now.mono,
            snapshots: Vec::new(),
            tail: Tail::default(),
            recent: None,
            torn: false,
            has_stale_checkpoint: false,
            directory_dirty: false,
            new: false,
            has_side_files: false,
            generation: Generation::default(),
            unflushed_bytes: 0,
            flushing: None,
            compaction: Default::default(),
            health: Default::default(),
        }
    }

    fn load(&mut self, clean_up_to: Option<Offset>, now: Wall) -> io::Result<()> {
        self.load_segments(now)?;
        let first = self.segments[0].base;
        self.start = self.start.max(first);
        // not up to the log start: records that were deleted before they were flushed may be corrupt, and producer
        // state needs them
        self.recovery_point = self.recovery_point.max(first);
        let small = self.take_small_log();
        let mut epochs_known = match &small {
            Some(small) => {
                self.load_small_log(small);
                true
            }
            None if self.has_side_files => self.load_epochs()?,
            None => self.size_bytes() == 0,
        };
        let tail = match clean_up_to {
            Some(flushed) => self.clean_end()?.filter(|end| *end <= flushed),
            None => None,
        };
        match tail {
            Some(end) => {
                self.end = end;
                self.recovery_point = end;
                self.load_producers(end, small.as_ref())?;
                // a shutdown does not flush an empty log, so that its file names may not be durable
                self.new = end == self.start;
                self.directory_dirty |= self.new;
            }
            None => {
                self.recover(small.as_ref())?;
                // file names and epochs that were written before the crash may not be durable
                self.new = true;
                self.directory_dirty = true;
                self.epochs_dirty |= self.end != self.recovery_point;
                // a recovery from the first batch has seen all epochs
                epochs_known |= self.recovery_point == first && self.start < self.end;
            }
        }
        if !epochs_known {
            self.rebuild_epochs()?;
        }
        self.epochs_dirty |= self.epochs.truncate_from_end(self.end);
        Ok(())
    }

    /// Sets the log start, and what depends on it.
    fn begin_at(&mut self, start: Offset, now: Wall) -> io::Result<()> {
        self.start = start;
        if self.start > self.end {
            self.reset_to_start(now)?; // the records before the start were deleted, and the others were lost
        }
        self.epochs_dirty |= self.epochs.truncate_from_start(self.earliest());
        self.high_watermark = self.mark(self.start);
        self.transactions.uncommitted.commit(self.start);
        self.write_aborted().map_err(io::Error::other)?;
        Ok(())
    }

    /// Lists the segments, removes temporary files, and creates the first segment if there is none.
    fn load_segments(&mut self, now: Wall) -> io::Result<()> {
        let disk = self.device.disk().clone();
        let mut found: BTreeMap<Offset, Lengths> = BTreeMap::new();
        for entry in list_after_replacement(disk.as_ref(), &self.directory)? {
            if is_temporary_file(&entry.name) {
                disk.remove_file(&self.directory.join(&entry.name))?;
                continue;
            }
            if entry.name == INCOMPLETE_FILE {
                self.health.completeness = Completeness::Incomplete;
            }
            if entry.name == klamm_log::LATE_APPENDS_FILE {
                self.load_late_appends()?;
            }
            self.has_side_files |= entry.name == EPOCHS_FILE;
            let Some((base, kind)) = parse_file_name(&entry.name) else { continue };
            self.has_side_files |= kind != FileKind::Log;
            match kind {
                FileKind::Log => found.entry(base).or_default().log = Some((entry.length, entry.modified)),
                FileKind::Index => found.entry(base).or_default().index = Some(entry.length),
                FileKind::TimeIndex => found.entry(base).or_default().times = Some(entry.length),
                FileKind::Snapshot => self.snapshots.push(base),
                FileKind::TransactionIndex => found.entry(base).or_default().has_aborted = true,
            }
        }
        for (base, lengths) in found {
            let Some((length, modified)) = lengths.log else { continue };
            let (index, times) = (lengths.index.unwrap_or(0), lengths.times.unwrap_or(0));
            let mut segment = Segment::existing(base, length, modified, index, times);
            segment.aborted = lengths.has_aborted.then(|| AbortedFile::sealed(base, AbortedSeal::default()));
            self.segments.push(segment);
        }
        if self.segments.is_empty() {
            let segment = Segment::create(self.place(), self.start, now)?;
            self.segments.push(segment);
            self.directory_dirty = true;
        }
        Ok(())
    }

    fn load_small_log(&mut self, small: &SmallLog) {
        self.epochs = small.epochs.clone();
        self.epochs_dirty = true; // the first flush before the next stop writes the log's own file
        if let Some(largest) = small.largest {
            self.active().times.push(largest);
        }
    }

    /// Loads the leader epochs. Returns false if they must be rebuilt.
    fn load_epochs(&mut self) -> io::Result<bool> {
        let path = self.directory.join(EPOCHS_FILE);
        let parsed = match files::read_text(self.device.disk().as_ref(), &path)? {
            Some(text) => LeaderEpochCache::parse(&text).map_err(|error| {
                if error == BadCheckpoint::Checksum {
                    tracing::warn!(log = %self.name, "{EPOCHS_FILE} is damaged, and is rebuilt from the batches");
                }
                error.to_string()
            }),
            None => Err("the file does not exist".to_owned()),
        };
        match parsed {
            Ok(epochs) => {
                self.epochs = epochs;
                Ok(true)
            }
            Err(error) => {
                let empty = self.segments.iter().all(|segment| segment.size == 0);
                if !empty {
                    tracing::debug!(log = %self.name, error, "rebuilding leader epochs from the batches");
                }
                Ok(empty)
            }
        }
    }

    /// Returns the log end after a clean shutdown, or `None` if the log needs recovery.
    fn clean_end(&mut self) -> io::Result<Option<Offset>> {
        let place = super::place!(self);
        let active = self.segments.last_mut().expect("load_segments creates one");
        if index_is_suspect(active, place)? {
            return Ok(None);
        }
        let from = active.last_indexed_position(place)?;
        let (mut end, size) = (active.base, active.size);
        let mut scan = Scan::new(active.file(place)?.as_ref(), from, size, NEAR_BYTES);
        loop {
            match scan.step()? {
                Step::Batch(found) => end = found.header.next_offset(),
                Step::End => break,
                Step::Damaged(_) => return Ok(None),
            }
        }
        active.close_idle();
        Ok(Some(end))
    }

    fn recover(&mut self, small: Option<&SmallLog>) -> io::Result<()> {
        let place = super::place!(self);
        // an index may end in zeros after a power loss; Apache Kafka also leaves them in the index of an active
        // segment
        for segment in &mut self.segments {
            if index_is_suspect(segment, place)? {
                self.recovery_point = self.recovery_point.min(segment.base);
                break;
            }
        }
        let from = self.recovery_point;
        self.epochs_dirty |= self.epochs.truncate_from_end(from);
        let mut first = self.segment_of(from);
        if first > 0 && self.segments[first].base == from {
            first -= 1; // bytes of a failed write after its end may have been removed, but not durably
        }
        self.end = self.segments[first].base;
        let gaps_end = self.end_of_gaps(from)?;
        self.load_producers(from, small)?;
        let total: u64 = self.segments.iter().map(|segment| segment.size).sum();
        let mut at = first;
        while at < self.segments.len() {
            let whole = self.recover_segment(at, from)?;
            at += 1;
            // a segment starts at the end of the previous one, unless a power loss removed the end of that one
            let Some(next) = self.segments.get(at) else { break };
            if whole && next.base > from && next.base <= gaps_end {
                self.end = self.end.max(next.base);
            }
            let follows = next.base == self.end || whole && next.base <= from;
            if !follows {
                break;
            }
            // as after a roll: once the earlier segments are deleted, only the snapshot has their producers
            if next.base == self.end && self.end > from {
                self.write_snapshot().map_err(io::Error::other)?;
            }
        }
        if self.end < from && !mutants::KeepTruncatedProducers.active() {
            // the disk has lost synced records, and the loaded state includes them
            self.load_producers(self.end, small)?;
        }
        let lost: Vec<Segment> = self.segments.drain(at..).collect();
        if !lost.is_empty() {
            for segment in lost.iter().filter(|segment| segment.base < self.committed_before()) {
                self.keep_file(&self.place().path(segment.base, FileKind::Log), segment.base)
                    .map_err(io::Error::other)?;
            }
            self.remove_segments(&lost)?;
            // sync at once: if a power loss restored these segments, they might fit the records that were appended
            // since
            self.device.disk().sync_directory(&self.directory)?;
        }
        let cut = total - self.segments.iter().map(|segment| segment.size).sum::<u64>();
        if cut > 0 {
            self.health.lost_end = Some(self.end);
            tracing::warn!(log = %self.name, cut_bytes = cut, end = %self.end, "truncated a damaged log tail");
        }
        Ok(())
    }

    /// The offset up to which a gap between segments comes from compaction, also after the recovery point `from`.
    ///
    /// Apache Kafka removes the last batches of segments, and stores recovery points only once a minute. It may have
    /// compacted all up to its last producer snapshot, which it writes with each new segment. The recovery deletes that
    /// snapshot, so a second one relies on the cleaner's checkpoint.
    fn end_of_gaps(&self, from: Offset) -> io::Result<Offset> {
        let cleaned = self.device.first_dirty(&self.name).unwrap_or(Offset(0));
        let may_have_gaps =
            self.config.cleanup_policy.compact && self.segment_of(from) + 1 < self.segments.len();
        let Some(last) = self.snapshots.last().filter(|_| may_have_gaps) else { return Ok(cleaned) };

        let bytes = files::read(self.device.disk().as_ref(), &self.place().path(*last, FileKind::Snapshot))?;
        Ok(if bytes.is_some_and(|bytes| is_snapshot_of_kafka(&bytes)) { cleaned.max(*last) } else { cleaned })
    }

    /// The high watermark in the directory's checkpoint, until the end of the recovery lowers it. It is 0 if the
    /// journal has all committed records after the present end, so that no copy of them is kept.
    fn committed_before(&self) -> Offset {
        let committed = self.device.checkpoints.get(Checkpoint::HighWatermarks, &self.name);
        committed.filter(|committed| self.end_after_replay() < *committed).unwrap_or(Offset(0))
    }

    fn remove_segments(&mut self, segments: &[Segment]) -> io::Result<()> {
        for path in segments.iter().flat_map(|segment| segment.paths(self.place())) {
            match self.device.disk().remove_file(&path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        self.directory_dirty = true;
        Ok(())
    }

    /// Checks the batches of one segment from `from` on. Returns false if the segment was damaged, and truncates it.
    fn recover_segment(&mut self, at: usize, from: Offset) -> io::Result<bool> {
        let place = super::place!(self);
        let interval = self.config.index_interval_bytes;
        let segment = &mut self.segments[at];
        let length = segment.size;
        let position = segment.rewind(place, from)?;
        let file = segment.file(place)?.clone();
        let mut scan = Scan::new(file.as_ref(), position, length, FAR_BYTES);
        let mut next = segment.base;
        let mut epoch = self.epochs.epoch_of(next).unwrap_or(LeaderEpoch::NONE);
        let whole = loop {
            let found = match scan.step()? {
                Step::Batch(found) => found,
                Step::End => break true,
                Step::Damaged(_) => break false,
            };
            let header = found.header;
            let in_order = header.base_offset >= next && header.last_offset_delta >= 0;
            // a batch of an older epoch is a remnant of a truncation, and the batch that replaced it was lost
            let older = header.leader_epoch < epoch;
            // no later batch confirms the base offset of the last one, and only compaction leaves gaps
            let is_last =
                at + 1 == self.segments.len() && found.position + u64::from(header.size_bytes) == length;
            let follows_gap = header.base_offset > next && (found.position > position || position == 0);
            let jumps =
                is_last && follows_gap && header.next_offset() > from && !self.config.cleanup_policy.compact;
            if !in_order || older || jumps || !crc_matches(&header, scan.bytes(&found)?) {
                break false;
            }
            (next, epoch) = (header.next_offset(), header.leader_epoch);
            if next <= from {
                self.segments[at].add_batch_unindexed(&header);
            } else {
                self.segments[at].add_batch(&header, interval);
            }
            self.add_recovered_batch(at, &header, Marker::parse(&header, scan.bytes(&found)?), from);
        };
        let end = self.end;
        if !whole && end < self.committed_before() {
            self.keep_end_of_segment(at, end, self.segments[at].size);
        }
        let segment = &mut self.segments[at];
        if !whole && mutants::KeepTornTail.active() {
            segment.size = length;
        } else if !whole {
            cut_durably(file.as_ref(), segment.size)?;
        }
        if !whole || end > from {
            segment.mark_dirty(); // writes before the crash may not be durable
        } else {
            segment.close_idle();
        }
        Ok(whole)
    }

    fn add_recovered_batch(&mut self, at: usize, header: &BatchHeader, marker: Option<Marker>, from: Offset) {
        self.end = header.next_offset();
        if header.base_offset >= from {
            if !mutants::ForgetProducerState.active() {
                self.replay_batch(at, header, marker.filter(|_| !mutants::ForgetAbortsInRecovery.active()));
            }
            self.assign_epoch_at(header.leader_epoch, header.base_offset);
            self.unflushed_bytes += u64::from(header.size_bytes);
            self.device.add_unflushed(u64::from(header.size_bytes));
        }
    }

    fn rebuild_epochs(&mut self) -> io::Result<()> {
        let place = super::place!(self);
        let mut epochs = LeaderEpochCache::default();
        for segment in &mut self.segments {
            let size = segment.size;
            if size == 0 {
                continue;
            }
            let mut scan = Scan::new(segment.file(place)?.as_ref(), 0, size, FAR_BYTES);
            while let Step::Batch(found) = scan.step()? {
                if epochs.latest().is_none_or(|latest| latest.epoch < found.header.leader_epoch) {
                    epochs.assign(found.header.leader_epoch, found.header.base_offset);
                }
            }
            segment.close_idle();
        }
        self.epochs = epochs;
        self.epochs_dirty = true;
        Ok(())
    }

    fn reset_to_start(&mut self, now: Wall) -> io::Result<()> {
        let lost = std::mem::take(&mut self.segments);
        self.remove_segments(&lost)?;
        let segment = Segment::create(self.place(), self.start, now)?;
        self.segments.push(segment);
        self.end = self.start;
        self.set_flushed_end(self.start);
        self.directory_dirty = true;
        self.new = true; // the journal's entries would not apply if a power loss restored the old segments
        Ok(())
    }
}

/// Returns true if the offset index does not match the segment: it ends in zeros or after the segment.
fn index_is_suspect(segment: &mut Segment, place: Place<'_>) -> io::Result<bool> {
    if segment.index.count() == 0 {
        return Ok(false); // lookups work without an index, but are slower
    }
    let (base, size) = (segment.base, segment.size);
    let last = segment.index.last(place)?;
    Ok(last.is_some_and(|last| last.offset <= base || u64::from(last.position) >= size))
}

fn crc_matches(header: &BatchHeader, bytes: &[u8]) -> bool {
    if mutants::SkipCrcInRecovery.active() {
        return true;
    }
    klamm_records::crc_of(bytes) == header.crc
}
