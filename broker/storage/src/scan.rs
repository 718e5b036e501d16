//! Iterates over the batches in a segment's file by their headers.

use klamm_records::{BatchHeader, HEADER_BYTES, MalformedBatch};
use klamm_types::{FileHandle, FileSlice};
use std::io;

/// Size of a read if only a few batches are needed.
pub(crate) const NEAR_BYTES: usize = 8 * 1024;
/// Size of a read if many batches are needed. A larger buffer would not be faster, and each log thread may have one.
pub(crate) const FAR_BYTES: usize = 256 * 1024;

/// A batch in a segment's file.
#[derive(Clone, Copy, Debug)]
pub struct SegmentBatch {
    pub header: BatchHeader,
    pub(crate) position: u64,
}

/// Result of a step.
pub enum Step {
    Batch(SegmentBatch),
    End,
    /// There is no complete batch at this position.
    Damaged(MalformedBatch),
}

/// Iterator over the batches in a part of a segment's file. It reads the headers, and whole batches on demand.
pub struct Scan<'a> {
    file: &'a dyn FileHandle,
    position: u64,
    end: u64,
    window: Vec<u8>,
    window_at: u64,
    window_bytes: usize,
}

impl<'a> Scan<'a> {
    /// Starts at `position`, where a batch must begin, and ends at `end`.
    pub(crate) fn new(file: &'a dyn FileHandle, position: u64, end: u64, window_bytes: usize) -> Self {
        Self { file, position, end, window: Vec::new(), window_at: 0, window_bytes }
    }

    /// Scans the batches of a read.
    #[must_use]
    pub fn of(slice: &'a FileSlice) -> Self {
        Self::new(slice.file.as_ref(), slice.position, slice.position + u64::from(slice.length), FAR_BYTES)
    }

    /// Returns the next batch. Does not move past a damaged one.
    pub fn step(&mut self) -> io::Result<Step> {
        let left = self.end.saturating_sub(self.position);
        if left == 0 {
            return Ok(Step::End);
        }
        let have = left.min(HEADER_BYTES as u64) as usize;
        let position = self.position;
        let header = match BatchHeader::parse(self.bytes_at(position, have)?) {
            Ok(header) => header,
            Err(error) => return Ok(Step::Damaged(error)),
        };
        let need = u64::from(header.size_bytes);
        if need > left {
            return Ok(Step::Damaged(MalformedBatch::Torn { need, have: left as usize }));
        }
        self.position += need;
        Ok(Step::Batch(SegmentBatch { header, position }))
    }

    /// Like [`Scan::step`], but damage is an error, because records may be behind it.
    pub(crate) fn next_batch(&mut self) -> io::Result<Option<SegmentBatch>> {
        match self.step()? {
            Step::Batch(found) => Ok(Some(found)),
            Step::End => Ok(None),
            Step::Damaged(error) => Err(io::Error::new(io::ErrorKind::InvalidData, error)),
        }
    }

    /// Returns all bytes of a batch.
    pub fn bytes(&mut self, found: &SegmentBatch) -> io::Result<&[u8]> {
        self.bytes_at(found.position, found.header.size_bytes as usize)
    }

    fn bytes_at(&mut self, position: u64, length: usize) -> io::Result<&[u8]> {
        let window_end = self.window_at + self.window.len() as u64;
        if position < self.window_at || position + length as u64 > window_end {
            let most = self.end - position;
            let want = (self.window_bytes.max(length) as u64).min(most) as usize;
            self.window.resize(want, 0);
            let count = self.file.read_at(&mut self.window, position)?;
            self.window.truncate(count);
            self.window_at = position;
            if count < length {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        let from = (position - self.window_at) as usize;
        Ok(&self.window[from..from + length])
    }
}
