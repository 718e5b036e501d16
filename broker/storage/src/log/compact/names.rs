//! Replaces segments by renaming files. A crash leaves either the old segments or the new one. The names are those of Kafka.
//!
//! 1. The new files are complete and durable, with the suffix `.cleaned`.
//! 2. They get the suffix `.swap`, the `.log` file last. From then on, recovery uses the new segment.
//! 3. The old files get the suffix `.deleted`.
//! 4. The new files lose their suffix, the `.log` file last.

use super::super::Log;
use crate::{
    Device, Removal, StorageError,
    scan::{FAR_BYTES, Scan},
    segment::Segment,
};
use klamm_log::{FileKind, file_name, parse_file_name};
use klamm_types::Offset;
use klamm_world::{Disk, Entry};
use std::{
    io,
    path::{Path, PathBuf},
};

pub(super) const CLEANED: &str = ".cleaned";
const SWAP: &str = ".swap";

/// Files of a compacted segment, in the order of their renaming.
const KINDS: [FileKind; 3] = [FileKind::Index, FileKind::TimeIndex, FileKind::Log];

fn path(directory: &Path, base: Offset, kind: FileKind, suffix: &str) -> PathBuf {
    directory.join(file_name(base, kind) + suffix)
}

/// Fails if a file is missing, because the old segments are deleted next.
fn rename(device: &Device, directory: &Path, base: Offset, from: &str, to: &str) -> Result<(), StorageError> {
    for kind in KINDS {
        let from = path(directory, base, kind, from);
        if !device.rename(&from, &path(directory, base, kind, to))? {
            return Err(device.fail(format!("{} is missing", from.display())));
        }
    }
    Ok(())
}

impl Log {
    /// Replaces the files of `old` by those of the new segment at `base`.
    pub(super) fn replace_files(&mut self, base: Offset, old: &[Segment]) -> Result<Removal, StorageError> {
        rename(&self.device, &self.directory, base, CLEANED, SWAP)?;
        let removal = self.rename_to_deleted(old)?;
        rename(&self.device, &self.directory, base, SWAP, "")?;
        Ok(removal)
    }
}

/// Paths of the files of an unfinished segment.
pub(super) fn unfinished_paths(directory: &Path, base: Offset) -> Vec<PathBuf> {
    KINDS.iter().map(|kind| path(directory, base, *kind, CLEANED)).collect()
}

/// Completes or cancels a replacement that a crash interrupted, and lists the directory. The caller removes the files
/// with the suffixes `.cleaned` and `.deleted` afterwards.
pub(in crate::log) fn list_after_replacement(disk: &dyn Disk, directory: &Path) -> io::Result<Vec<Entry>> {
    let entries = disk.list(directory)?;
    let with_suffix = |suffix: &'static str| {
        entries.iter().filter_map(move |entry| parse_file_name(entry.name.strip_suffix(suffix)?))
    };
    if with_suffix(SWAP).next().is_none() {
        return Ok(entries);
    }
    // a file that still has its first suffix means that step 2 is incomplete
    let is_complete = |base: Offset| {
        with_suffix(SWAP).any(|file| file == (base, FileKind::Log))
            && !with_suffix(CLEANED).any(|(undecided, _)| undecided == base)
    };
    for (base, kind) in with_suffix(SWAP).filter(|(base, _)| !is_complete(*base)) {
        disk.remove_file(&path(directory, base, kind, SWAP))?;
    }
    for (base, _) in with_suffix(SWAP).filter(|(base, kind)| *kind == FileKind::Log && is_complete(*base)) {
        let end = end_of(disk, &path(directory, base, FileKind::Log, SWAP))?;
        tracing::info!(directory = %directory.display(), %base, %end, "completing the replacement of segments");
        // the other files at `base` are overwritten below
        let is_replaced = |(old, kind): &(Offset, FileKind)| match kind {
            FileKind::Snapshot => false,
            FileKind::TransactionIndex => (base..end).contains(old),
            _ => *old > base && *old < end,
        };
        for (old, kind) in with_suffix("").filter(is_replaced) {
            disk.remove_file(&path(directory, old, kind, ""))?;
        }
        for kind in [FileKind::TransactionIndex].into_iter().chain(KINDS) {
            let (from, to) = (path(directory, base, kind, SWAP), path(directory, base, kind, ""));
            match disk.rename(&from, &to) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
    }
    disk.sync_directory(directory)?;
    disk.list(directory)
}

/// Returns the offset after the last batch of a segment's file.
fn end_of(disk: &dyn Disk, path: &Path) -> io::Result<Offset> {
    let file = disk.open(path)?;
    let mut scan = Scan::new(file.as_ref(), 0, file.length()?, FAR_BYTES);
    let mut end = Offset(0);
    while let Some(found) = scan.next_batch()? {
        end = found.header.next_offset();
    }
    Ok(end)
}
