//! An index file of a segment. New entries are buffered and written together, because an entry of 8 bytes is not
//! worth a system call. Recovery rebuilds entries that were not written.

use klamm_log::{FileKind, IndexEntry, file_name, floor};
use klamm_types::{FileSlice, Offset};
use klamm_world::{Disk, File};
use std::{
    collections::VecDeque,
    convert::Infallible,
    io::{self, IoSlice},
    path::{Path, PathBuf},
    sync::Arc,
};

/// Maximum number of buffered entries: about a page of the file.
const PENDING_MAX: usize = 512;

/// A search ends with one read of this many entries, which then take 2 KiB of memory.
const BLOCK_ENTRIES: u32 = 128;

/// Disk and directory of a log.
#[derive(Clone, Copy)]
pub(crate) struct Place<'a> {
    pub(crate) disk: &'a dyn Disk,
    pub(crate) directory: &'a Path,
    /// Suffix of the file names. Compaction uses it for unfinished segments.
    pub(crate) suffix: &'static str,
}

impl Place<'_> {
    pub(crate) fn path(&self, base: Offset, kind: FileKind) -> PathBuf {
        self.directory.join(file_name(base, kind) + self.suffix)
    }

    pub(crate) fn open(&self, base: Offset, kind: FileKind) -> io::Result<Arc<dyn File>> {
        self.disk.open(&self.path(base, kind))
    }

    pub(crate) fn create(&self, base: Offset, kind: FileKind) -> io::Result<Arc<dyn File>> {
        self.disk.create(&self.path(base, kind))
    }
}

pub(crate) struct IndexFile<E> {
    base: Offset,
    kind: FileKind,
    file: Option<Arc<dyn File>>,
    /// Number of entries in the file.
    file_entries: u32,
    pending: Vec<E>,
    last: Option<E>,
    /// The block of the last search. A consumer's next fetch starts where its last one has ended, so in this block.
    /// Only a truncation changes entries that are in the file.
    block: Option<Box<Block<E>>>,
    dirty: bool,
}

/// Consecutive entries of the file.
struct Block<E> {
    /// Number of the first entry.
    start: u32,
    entries: Vec<E>,
}

/// Like [`IndexFile::floor`], for entries in memory whose first has the number `start`.
fn floor_in<E: Copy>(start: u32, entries: &[E], holds: impl Fn(E) -> bool) -> Option<(u32, E)> {
    let Ok(found) = floor(entries.len() as u32, |at| Ok::<_, Infallible>(entries[at as usize]), holds);
    found.map(|(at, entry)| (start + at, entry))
}

/// The entries of an index at one time, for another thread.
pub(crate) struct IndexSnapshot<E> {
    base: Offset,
    written: Option<FileSlice>,
    pending: Vec<E>,
}

impl<E: IndexEntry> IndexSnapshot<E> {
    /// Blocks.
    pub(crate) fn read(self) -> io::Result<VecDeque<E>> {
        let bytes = self.written.as_ref().map(crate::read_slice).transpose()?.unwrap_or_default();
        Ok(bytes
            .chunks_exact(E::BYTES)
            .map(|entry| E::decode(entry, self.base))
            .chain(self.pending)
            .collect())
    }
}

impl<E: IndexEntry> IndexFile<E> {
    /// Opens an index whose file has `length` bytes. Ignores an incomplete entry at its end.
    pub(crate) fn new(base: Offset, kind: FileKind, length: u64) -> Self {
        let file_entries = (length / E::BYTES as u64) as u32;
        Self {
            base,
            kind,
            file: None,
            file_entries,
            pending: Vec::new(),
            last: None,
            block: None,
            dirty: false,
        }
    }

    pub(crate) fn count(&self) -> u32 {
        self.file_entries + self.pending.len() as u32
    }

    pub(crate) fn size_bytes(&self) -> u32 {
        self.count() * E::BYTES as u32
    }

    fn file(&mut self, place: Place<'_>) -> io::Result<&Arc<dyn File>> {
        match &mut self.file {
            Some(file) => Ok(file),
            none => Ok(none.insert(place.create(self.base, self.kind)?)),
        }
    }

    /// Returns the range of all entries in the file, if a search in them would wait for the device.
    pub(crate) fn uncached_range(&mut self, place: Place<'_>) -> io::Result<Option<FileSlice>> {
        let length = self.file_entries * E::BYTES as u32;
        if length == 0 {
            return Ok(None);
        }
        let file = Arc::clone(self.file(place)?).handle();
        Ok((!file.is_cached(0, u64::from(length))).then_some(FileSlice { file, position: 0, length }))
    }

    pub(crate) fn snapshot(&mut self, place: Place<'_>) -> io::Result<IndexSnapshot<E>> {
        let length = self.file_entries * E::BYTES as u32;
        let file = if length > 0 { Some(Arc::clone(self.file(place)?).handle()) } else { None };
        let written = file.map(|file| FileSlice { file, position: 0, length });
        Ok(IndexSnapshot { base: self.base, written, pending: self.pending.clone() })
    }

    fn read(&mut self, place: Place<'_>, at: u32) -> io::Result<E> {
        if let Some(entry) = at.checked_sub(self.file_entries).and_then(|at| self.pending.get(at as usize)) {
            return Ok(*entry);
        }
        let mut bytes = [0; 16];
        let bytes = &mut bytes[..E::BYTES];
        let base = self.base;
        let count = self.file(place)?.read_at(bytes, u64::from(at) * E::BYTES as u64)?;
        if count < E::BYTES {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(E::decode(bytes, base))
    }

    /// Returns the last entry and the one before it.
    pub(crate) fn last_two(&mut self, place: Place<'_>) -> io::Result<Option<(E, Option<E>)>> {
        let Some(last) = self.last(place)? else { return Ok(None) };
        let before = self.count().checked_sub(2).map(|at| self.read(place, at)).transpose()?;
        Ok(Some((last, before)))
    }

    pub(crate) fn last(&mut self, place: Place<'_>) -> io::Result<Option<E>> {
        if self.last.is_none() && self.count() > 0 {
            self.last = Some(self.read(place, self.count() - 1)?);
        }
        Ok(self.last)
    }

    /// Returns the last entry if it is cached.
    pub(crate) fn last_known(&self) -> Option<E> {
        self.last
    }

    /// Returns the last entry for which `holds` is true, and its number.
    pub(crate) fn floor(
        &mut self,
        place: Place<'_>,
        holds: impl Fn(E) -> bool,
    ) -> io::Result<Option<(u32, E)>> {
        if let Some(last) = self.last(place)?
            && holds(last)
        {
            return Ok(Some((self.count() - 1, last)));
        }

        let buffered = floor_in(self.file_entries, &self.pending, &holds);
        if buffered.is_some() || self.file_entries == 0 {
            return Ok(buffered);
        }

        // If the block's last entry holds, so may later ones.
        if let Some(block) = &self.block
            && block.entries.last().is_some_and(|last| !holds(*last))
            && let Some(found) = floor_in(block.start, &block.entries, &holds)
        {
            return Ok(Some(found));
        }

        let block = self.find_block(place, &holds)?;
        let found = floor_in(block.start, &block.entries, holds);

        // The entries of a damaged block could seem to cover the offsets of intact ones.
        let is_in_order = block.entries.is_sorted_by_key(|entry| entry.offset());
        self.block = is_in_order.then(|| Box::new(block));

        Ok(found)
    }

    /// Reads the last block whose first entry holds, or else the first block. The file must have entries.
    fn find_block(&mut self, place: Place<'_>, holds: impl Fn(E) -> bool) -> io::Result<Block<E>> {
        let later_blocks = (self.file_entries - 1) / BLOCK_ENTRIES;
        let start_of_later = |number: u32| (number + 1) * BLOCK_ENTRIES;
        let later = floor(later_blocks, |number| self.read(place, start_of_later(number)), holds)?;
        let start = later.map_or(0, |(number, _)| start_of_later(number));

        let file = Arc::clone(self.file(place)?).handle();
        let position = u64::from(start) * E::BYTES as u64;
        let length = BLOCK_ENTRIES.min(self.file_entries - start) * E::BYTES as u32;
        let bytes = crate::read_slice(&FileSlice { file, position, length })?;

        let entries = bytes.chunks_exact(E::BYTES).map(|entry| E::decode(entry, self.base)).collect();
        Ok(Block { start, entries })
    }

    /// Returns the entry after the result of [`IndexFile::floor`].
    pub(crate) fn first_after(
        &mut self,
        place: Place<'_>,
        holds: impl Fn(E) -> bool,
    ) -> io::Result<Option<E>> {
        let at = self.floor(place, holds)?.map_or(0, |(at, _)| at + 1);
        (at < self.count()).then(|| self.read(place, at)).transpose()
    }

    /// Adds an entry, unless its offset does not fit. On an empty replica of a compacted log, the first batch may be
    /// far beyond the base offset; it is found without an entry.
    pub(crate) fn push(&mut self, entry: E) {
        if entry.offset().0 - self.base.0 > i64::from(i32::MAX) {
            return;
        }
        self.pending.push(entry);
        self.last = Some(entry);
    }

    /// Returns true if enough entries are buffered for a write.
    pub(crate) fn wants_write(&self) -> bool {
        self.pending.len() >= PENDING_MAX
    }

    /// Writes the buffered entries.
    pub(crate) fn write(&mut self, place: Place<'_>) -> io::Result<()> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let mut bytes = Vec::with_capacity(self.pending.len() * E::BYTES);
        self.pending.iter().for_each(|entry| entry.encode(self.base, &mut bytes));
        let at = u64::from(self.file_entries) * E::BYTES as u64;
        self.file(place)?.write_at(&[IoSlice::new(&bytes)], at)?;
        self.file_entries += self.pending.len() as u32;
        self.pending = Vec::new();
        self.dirty = true;
        Ok(())
    }

    /// Creates the file if it does not exist. Kafka expects both indexes of a completed segment.
    pub(crate) fn make(&mut self, place: Place<'_>) -> io::Result<()> {
        if self.file_entries == 0 {
            self.file(place)?;
            self.dirty = true;
        }
        Ok(())
    }

    pub(crate) fn truncate(&mut self, place: Place<'_>, count: u32) -> io::Result<()> {
        if count >= self.count() {
            return Ok(());
        }
        self.last = None;
        self.block = None;
        self.pending.truncate(count.saturating_sub(self.file_entries) as usize);
        self.file_entries = self.file_entries.min(count);
        let length = u64::from(self.file_entries) * E::BYTES as u64;
        self.dirty = true;
        self.file(place)?.set_length(length)
    }

    /// Returns the file if it must be synced, and marks it as clean.
    pub(crate) fn take_dirty(&mut self) -> Option<Arc<dyn File>> {
        std::mem::take(&mut self.dirty).then(|| self.file.clone()).flatten()
    }

    /// Frees the block, and closes the file if there is nothing to write or sync.
    pub(crate) fn close_idle(&mut self) {
        self.block = None;

        if !self.dirty && self.pending.is_empty() {
            self.file = None;
        }
    }
}
