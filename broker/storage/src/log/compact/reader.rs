//! Reads the batches of a log's segments in pieces of limited size.

use crate::index_file::Place;
use klamm_log::{FileKind, SegmentSizes};
use klamm_records::{Batch, BatchHeader, Batches, HEADER_BYTES};
use klamm_types::{Bytes, BytesMut};
use klamm_world::File;
use std::{io, ops::Range, sync::Arc};

/// Adjacent batches of one segment.
pub(super) struct Piece {
    /// Index of the segment.
    pub(super) segment: usize,
    /// Position of the first batch in the segment.
    pub(super) position: u64,
    pub(super) batches: Vec<Batch>,
    /// True if these are the last batches of the segment.
    pub(super) ends_segment: bool,
}

impl Piece {
    pub(super) fn size_bytes(&self) -> u64 {
        self.batches.iter().map(|batch| batch.bytes().len() as u64).sum()
    }
}

/// Position in a list of segments.
#[derive(Clone)]
pub(super) struct Reader {
    segment: usize,
    position: u64,
    file: Option<Arc<dyn File>>,
}

impl Reader {
    pub(super) fn at(segment: usize) -> Self {
        Self { segment, position: 0, file: None }
    }

    pub(super) fn is_before(&self, other: &Self) -> bool {
        self.position() < other.position()
    }

    /// Index of the segment, and position in it.
    pub(super) fn position(&self) -> (usize, u64) {
        (self.segment, self.position)
    }

    /// Moves past whole batches of the current segment.
    pub(super) fn skip(&mut self, bytes: u64) {
        self.position += bytes;
    }

    /// Returns the next batches, about `bytes` of them, or `None` at the end of `segments`. Reads them into `buffer` if no earlier batch uses it
    /// any more.
    pub(super) fn read(
        &mut self,
        place: Place<'_>,
        segments: &[SegmentSizes],
        bytes: usize,
        buffer: &mut Bytes,
    ) -> io::Result<Option<Piece>> {
        while let Some(segment) = segments.get(self.segment) {
            let left = segment.log_bytes - self.position;
            if left == 0 {
                *self = Self::at(self.segment + 1);
                continue;
            }
            let file = match &self.file {
                Some(file) => file,
                None => self.file.insert(place.open(segment.base, FileKind::Log)?),
            };
            let batches = read_batches(file.as_ref(), self.position, left, bytes, buffer)?;
            let piece =
                Piece { segment: self.segment, position: self.position, batches, ends_segment: false };
            self.position += piece.size_bytes();
            return Ok(Some(Piece { ends_segment: self.position == segment.log_bytes, ..piece }));
        }
        Ok(None)
    }
}

/// Returns at least one batch, even if it is larger than `bytes`. `left` is the size of the segment after `position`.
fn read_batches(
    file: &dyn File,
    position: u64,
    left: u64,
    bytes: usize,
    buffer: &mut Bytes,
) -> io::Result<Vec<Batch>> {
    let damaged = |error: String| io::Error::new(io::ErrorKind::InvalidData, error);
    let mut read = std::mem::take(buffer).try_into_mut().unwrap_or_default();
    let mut end = left.min(bytes.max(HEADER_BYTES) as u64) as usize;
    fill(&mut read, file, position, 0..end)?;
    let first = BatchHeader::parse(&read[..end]).map_err(|error| damaged(error.to_string()))?;
    if first.size_bytes as usize > end {
        if u64::from(first.size_bytes) > left {
            return Err(damaged(format!("the batch at position {position} is cut")));
        }
        fill(&mut read, file, position, end..first.size_bytes as usize)?;
        end = first.size_bytes as usize;
    }
    *buffer = read.freeze();
    let checked = |batch: Batch| match batch.crc_matches() {
        true => Ok(batch),
        false => Err(damaged(format!("the batch at offset {} has a wrong CRC", batch.header().base_offset))),
    };
    Batches::new(buffer.slice(..end))
        .map(|batch| checked(batch.map_err(|error| damaged(error.to_string()))?))
        .collect()
}

/// Reads a range of the bytes from `position` on. The buffer never shrinks, because growing it again would overwrite it with zeros first.
fn fill(buffer: &mut BytesMut, file: &dyn File, position: u64, range: Range<usize>) -> io::Result<()> {
    if buffer.len() < range.end {
        buffer.resize(range.end, 0);
    }
    let count = file.read_at(&mut buffer[range.clone()], position + range.start as u64)?;
    if count < range.len() { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(()) }
}
