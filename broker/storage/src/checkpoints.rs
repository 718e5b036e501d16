//! Offset checkpoint files of a log directory. Recovery trusts them, so no file may have an offset that is too high
//! for a log. When a log is truncated, deleted or recreated, the files are corrected before it grows again: its new
//! records may not be durable yet, and were never deleted.

use crate::{Device, StorageError, files, mutants};
use klamm_log::{format_offsets, parse_offsets};
use klamm_types::{Offset, TopicPartition};
use klamm_world::Disk;
use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::BTreeMap,
    io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// Types of offset checkpoint files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checkpoint {
    /// Offsets where recovery starts. The file is written after each flush round.
    RecoveryPoints,
    /// Log start offsets. The file is written within about a minute after DeleteRecords.
    LogStarts,
    /// High watermarks. The file is written every `replica.high.watermark.checkpoint.interval.ms`.
    HighWatermarks,
}

impl Checkpoint {
    const ALL: [Self; 3] = [Self::RecoveryPoints, Self::LogStarts, Self::HighWatermarks];

    #[must_use]
    pub const fn file_name(self) -> &'static str {
        match self {
            Checkpoint::RecoveryPoints => "recovery-point-offset-checkpoint",
            Checkpoint::LogStarts => "log-start-offset-checkpoint",
            Checkpoint::HighWatermarks => "replication-offset-checkpoint",
        }
    }
}

/// All checkpoint files of a log directory.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FileKind {
    /// Offsets that the broker collects from all logs.
    Collected(Checkpoint),
    /// The first offset of each log that compaction has not covered, as in Kafka.
    FirstDirty,
    /// The former high watermark of each log that lacks committed records. The file of the high watermarks cannot keep
    /// it, because the correction for any log lowers the offsets of all.
    LostEnds,
}

impl FileKind {
    const fn file_name(self) -> &'static str {
        match self {
            FileKind::Collected(which) => which.file_name(),
            FileKind::FirstDirty => "cleaner-offset-checkpoint",
            FileKind::LostEnds => "lost-end-offset-checkpoint",
        }
    }
}

/// Contents of the checkpoint files, and the truncations since they were written.
#[derive(Debug, Default)]
pub(crate) struct Checkpoints {
    /// In the order of [`Checkpoint::ALL`].
    files: [CheckpointFile; 3],
    /// Logs set their offsets in it themselves.
    first_dirty: CheckpointFile,
    /// Logs set these too. Each change counts as overstated, and is written before the next high watermarks.
    lost_ends: CheckpointFile,
    /// Number of truncations so far. Deleted and recreated logs count too, and so does the start of each checkpoint,
    /// which orders those that run side by side.
    truncations: AtomicU64,
    /// Each [`CheckpointStart`] holds a reference.
    collections: Arc<()>,
}

#[derive(Debug, Default)]
struct CheckpointFile {
    contents: Mutex<Contents>,
    /// Held while the file is written, which may take long.
    writing: Mutex<()>,
}

#[derive(Debug, Default)]
struct Contents {
    offsets: BTreeMap<TopicPartition, Offset>,
    /// Number of truncations when the offsets were collected.
    since: u64,
    /// Last truncation of each log during a collection: its number and its offset.
    truncations: BTreeMap<TopicPartition, (u64, Offset)>,
    /// Counts how often an offset in the file became too high. The file is correct if `corrected` has the same value.
    overstated: u64,
    corrected: u64,
}

impl Contents {
    fn lower(&mut self, name: &TopicPartition, offset: Offset) {
        if let Some(known) = self.offsets.get_mut(name).filter(|known| **known > offset) {
            *known = offset;
            self.overstated += 1;
        }
    }

    fn is_wrong(&self) -> bool {
        self.overstated > self.corrected
    }
}

/// Start of a collection of offsets. Later truncations limit the collected offsets.
#[derive(Clone, Debug)]
pub struct CheckpointStart {
    number: u64,
    _collection: Arc<()>,
}

impl CheckpointFile {
    fn contents(&self) -> MutexGuard<'_, Contents> {
        self.contents.lock()
    }
}

impl Checkpoints {
    /// Reads the checkpoints of the directory at `path`. Ignores a malformed file; recovery then reads more of the
    /// logs than necessary.
    pub(crate) fn read(disk: &dyn Disk, path: &Path) -> io::Result<Self> {
        let checkpoints = Self::default();
        let collected = Checkpoint::ALL.into_iter().map(FileKind::Collected);
        for kind in collected.chain([FileKind::FirstDirty, FileKind::LostEnds]) {
            let file = path.join(kind.file_name());
            let Some(text) = files::read_text(disk, &file)? else { continue };
            checkpoints.file(kind).contents().offsets = parse_offsets(&text).unwrap_or_else(|error| {
                tracing::warn!(file = %file.display(), %error, "ignored a malformed checkpoint");
                BTreeMap::new()
            });
        }
        Ok(checkpoints)
    }

    fn file(&self, kind: FileKind) -> &CheckpointFile {
        match kind {
            FileKind::Collected(which) => &self.files[which as usize],
            FileKind::FirstDirty => &self.first_dirty,
            FileKind::LostEnds => &self.lost_ends,
        }
    }

    pub(crate) fn get(&self, which: Checkpoint, name: &TopicPartition) -> Option<Offset> {
        self.files[which as usize].contents().offsets.get(name).copied()
    }

    /// The offset that a log is known to have committed, also if it has lost those records before an earlier start.
    pub(crate) fn committed(&self, name: &TopicPartition) -> Option<Offset> {
        let lost_end = self.lost_ends.contents().offsets.get(name).copied();
        lost_end.max(self.get(Checkpoint::HighWatermarks, name))
    }

    /// Sets or removes the offset up to which a log lacks committed records.
    pub(crate) fn set_lost_end(&self, name: &TopicPartition, end: Option<Offset>) {
        let mut contents = self.lost_ends.contents();
        let former = match end {
            Some(end) => contents.offsets.insert(name.clone(), end),
            None => contents.offsets.remove(name),
        };

        contents.overstated += u64::from(former != end);
    }

    /// Removes a deleted log. If the partition gets another log here, [`Device::correct_checkpoint`] corrects the
    /// files, once for all deleted logs.
    pub(crate) fn remove(&self, name: &TopicPartition) {
        let number = self.next_truncation();
        let remove = |mut contents: MutexGuard<'_, Contents>| {
            contents.overstated += u64::from(contents.offsets.remove(name).is_some());
        };
        for file in &self.files {
            let mut contents = file.contents();
            self.note_truncation(&mut contents, name, number, Offset(0));
            remove(contents);
        }
        remove(self.first_dirty.contents());
        remove(self.lost_ends.contents());
    }

    /// Only collections with a lower number need a truncation. They took their reference before their number, so this
    /// sees all of them that have not ended.
    fn note_truncation(&self, contents: &mut Contents, name: &TopicPartition, number: u64, offset: Offset) {
        if Arc::strong_count(&self.collections) > 1 {
            contents.truncations.insert(name.clone(), (number, offset));
        } else {
            contents.truncations.clear();
        }
    }

    fn start_collection(&self) -> CheckpointStart {
        let collection = Arc::clone(&self.collections);
        CheckpointStart { number: self.next_truncation(), _collection: collection }
    }

    fn next_truncation(&self) -> u64 {
        self.truncations.fetch_add(1, Ordering::AcqRel) + 1
    }
}

impl Device {
    /// Returns the start of a checkpoint for [`Device::write_checkpoint`]. The caller collects the offsets of the logs
    /// afterwards, because truncations since the start limit the collected offsets.
    #[must_use]
    pub fn start_checkpoint(&self) -> CheckpointStart {
        self.checkpoints.start_collection()
    }

    /// Replaces a checkpoint file durably. Blocks: run it through `World::blocking`.
    pub fn write_checkpoint(
        &self,
        which: Checkpoint,
        since: CheckpointStart,
        mut offsets: BTreeMap<TopicPartition, Offset>,
    ) -> Result<(), StorageError> {
        let mut contents = self.checkpoints.files[which as usize].contents();
        // Offsets that were collected later stay, but they may not be in the file yet.
        if since.number >= contents.since {
            contents.truncations.retain(|_, (number, _)| *number > since.number);
            for (name, (_, limit)) in &contents.truncations {
                offsets.entry(name.clone()).and_modify(|offset| *offset = (*offset).min(*limit));
            }
            (contents.offsets, contents.since) = (offsets, since.number);
        }
        drop(contents);
        self.write_file(FileKind::Collected(which))?;

        // a log that has left must not stay in the cleaner's file: Kafka's cleaner ends if two directories name it
        self.correct(FileKind::FirstDirty)
    }

    /// Limits a checkpoint of a log that is truncated or recreated. Returns true if the file has an offset that is too
    /// high: then [`Device::correct_checkpoint`] must come before the log grows again.
    pub(crate) fn limit_checkpoint(&self, which: Checkpoint, name: &TopicPartition, offset: Offset) -> bool {
        let number = self.checkpoints.next_truncation();
        let mut contents = self.checkpoints.files[which as usize].contents();
        self.checkpoints.note_truncation(&mut contents, name, number, offset);
        contents.lower(name, offset);
        contents.is_wrong()
    }

    /// Writes a checkpoint file if it has an offset that is too high. Blocks then.
    pub(crate) fn correct_checkpoint(&self, which: Checkpoint) -> Result<(), StorageError> {
        self.correct(FileKind::Collected(which))
    }

    fn correct(&self, kind: FileKind) -> Result<(), StorageError> {
        let is_wrong = self.checkpoints.file(kind).contents().is_wrong();
        if is_wrong { self.write_file(kind) } else { Ok(()) }
    }

    /// First offset of a log that compaction has not covered.
    pub(crate) fn first_dirty(&self, name: &TopicPartition) -> Option<Offset> {
        self.checkpoints.first_dirty.contents().offsets.get(name).copied()
    }

    /// Sets the first dirty offset of a log. [`Device::write_first_dirty`] writes the file.
    pub(crate) fn set_first_dirty(&self, name: &TopicPartition, offset: Offset) {
        self.checkpoints.first_dirty.contents().offsets.insert(name.clone(), offset);
    }

    /// Limits the first dirty offset of a log that is truncated to `end`. Blocks if the file must be corrected.
    pub(crate) fn lower_first_dirty(&self, name: &TopicPartition, end: Offset) -> Result<(), StorageError> {
        self.checkpoints.first_dirty.contents().lower(name, end);
        self.correct(FileKind::FirstDirty)
    }

    /// Writes the first dirty offsets of all logs durably. Blocks.
    pub(crate) fn write_first_dirty(&self) -> Result<(), StorageError> {
        self.write_file(FileKind::FirstDirty)
    }

    fn write_file(&self, kind: FileKind) -> Result<(), StorageError> {
        self.check()?;
        let file = self.checkpoints.file(kind);
        let _writing = file.writing.lock();
        let (text, overstated) = {
            let contents = file.contents();
            let directory = self.path().as_os_str().as_encoded_bytes();
            (format_offsets(directory, contents.offsets.iter()), contents.overstated)
        };

        // A log sets its lost end before it lowers its high watermark, so this covers all that `text` has lowered.
        if kind == FileKind::Collected(Checkpoint::HighWatermarks) && !mutants::ForgetLostEnd.active() {
            self.correct(FileKind::LostEnds)?;
        }

        let path = self.path().join(kind.file_name());
        let written = files::replace(self.disk().as_ref(), &path, text.as_bytes(), files::Sync::Now);
        written.map_err(|error| self.handle_error(&path, &error))?;
        file.contents().corrected = overstated;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::PartitionIndex;

    #[test]
    fn deleted_logs_are_remembered_only_during_a_collection() {
        let checkpoints = Checkpoints::default();
        let remove = |index| {
            checkpoints.remove(&TopicPartition { topic: "t".into(), partition: PartitionIndex(index) });
            checkpoints.files.each_ref().map(|file| file.contents().truncations.len())
        };

        let start = checkpoints.start_collection();
        assert_eq!(remove(0), [1; 3]);
        assert_eq!(remove(1), [2; 3]);

        drop(start);
        assert_eq!(remove(2), [0; 3]);
    }
}
