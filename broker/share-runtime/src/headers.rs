//! Reads the headers of a log's batches, as far as a fetch needs them.

use klamm_records::{BatchHeader, HEADER_BYTES};
use klamm_share::Acquired;
use klamm_types::{Chunk, FileSlice, Offset};
use std::{ops::Range, sync::Arc};

/// The size of a read.
const WINDOW_BYTES: usize = 4096;

/// The reason why the headers end before the slice does.
pub(super) enum Stop {
    Uncached,
    Unreadable,
}

/// The headers of the batches in a slice of a log.
pub(super) struct Headers {
    start: u64,
    pub(super) rest: FileSlice,
    window: Vec<u8>,
    /// The position of `rest` in the window.
    at: usize,
    /// True if it may wait for the device.
    waits: bool,
    pub(super) stop: Option<Stop>,
    /// The offsets and the size of each batch so far.
    seen: Vec<(Range<Offset>, u32)>,
}

impl Headers {
    pub(super) fn new(slice: &FileSlice, waits: bool) -> Self {
        let (window, seen) = Default::default();
        Self { start: slice.position, rest: slice.clone(), window, at: 0, waits, stop: None, seen }
    }

    /// The batches with acquired records.
    pub(super) fn select(&self, acquired: &[Acquired]) -> Vec<Chunk> {
        let (mut slices, mut position) = (Vec::<FileSlice>::new(), self.start);
        for (offsets, length) in &self.seen {
            let next = acquired.get(acquired.partition_point(|one| one.offsets.end <= offsets.start));
            match slices.last_mut() {
                _ if next.is_none_or(|one| one.offsets.start >= offsets.end) => {}
                Some(last) if last.position + u64::from(last.length) == position => last.length += length,
                _ => slices.push(FileSlice { file: Arc::clone(&self.rest.file), position, length: *length }),
            }
            position += u64::from(*length);
        }
        slices.into_iter().map(Chunk::File).collect()
    }

    fn read(&mut self) -> Result<BatchHeader, Stop> {
        let FileSlice { file, position, length } = &mut self.rest;
        if self.at + HEADER_BYTES > self.window.len() {
            self.window.resize(WINDOW_BYTES.min(*length as usize), 0);
            if !self.waits && !file.is_cached(*position, self.window.len() as u64) {
                return Err(Stop::Uncached);
            }
            let count = file.read_at(&mut self.window, *position).map_err(|_| Stop::Unreadable)?;
            self.window.truncate(count);
            self.at = 0;
        }
        let header = BatchHeader::parse(&self.window[self.at..]).map_err(|_| Stop::Unreadable)?;
        *length = length.checked_sub(header.size_bytes).ok_or(Stop::Unreadable)?;
        *position += u64::from(header.size_bytes);
        self.at += header.size_bytes as usize;
        self.seen.push((header.base_offset..header.next_offset(), header.size_bytes));
        Ok(header)
    }
}

impl Iterator for Headers {
    type Item = BatchHeader;

    fn next(&mut self) -> Option<BatchHeader> {
        (self.rest.length > 0).then(|| self.read().map_err(|stop| self.stop = Some(stop)).ok())?
    }
}
