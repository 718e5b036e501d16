//! Reads. They return a range of one segment's file, not bytes.

use super::{Log, place};
use crate::{ReadError, StorageError};
use klamm_log::AbortedRange;
use klamm_types::{FileSlice, Offset};
use std::sync::Arc;

/// A shorter read keeps its incomplete last batch, which costs less than the search for its start.
const TRIM_FROM_BYTES: u32 = 64 * 1024;

/// Upper limit of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// For consumers.
    HighWatermark,
    /// For read-committed consumers.
    LastStable,
    /// For followers.
    End,
}

/// The first batch of a read. It contains the requested offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FirstBatch {
    /// May be lower than the requested offset.
    pub base_offset: Offset,
    pub size_bytes: u32,
}

/// Result of a read.
#[derive(Clone, Debug)]
pub struct LogReadInfo {
    /// Batches, of which the last may be incomplete. `None` if there are no records yet.
    pub records: Option<FileSlice>,
    /// Bytes within the limit that `records` leaves out, because they belong to an incomplete batch.
    pub omitted_bytes: u32,
    /// The offsets in `records`. No header is read for it: if the size limit has ended the read, it is an estimate from
    /// the mean size of the records up to the end of the segment.
    pub offsets: u64,
    /// The first of these batches.
    pub first: Option<FirstBatch>,
    /// Log start offset.
    pub start: Offset,
    pub high_watermark: Offset,
    pub last_stable: Offset,
    /// The aborted transactions of a read up to [`Limit::LastStable`]; empty for other reads. There may be more than
    /// the records have. `None` if the index does not cover the read.
    pub aborted: Option<Vec<AbortedRange>>,
}

struct BatchPosition {
    first: FirstBatch,
    position: u64,
}

struct BatchRange {
    records: FileSlice,
    omitted_bytes: u32,
    offsets: u64,
    first: FirstBatch,
    /// The index of the segment.
    at: usize,
    /// True if the size limit has ended the range.
    is_cut: bool,
}

impl Log {
    /// Reads the batches from the one that contains `offset`, up to `limit` and `max_bytes`. If the first batch
    /// exceeds `max_bytes`, it is returned completely if `first_whole` is set; otherwise nothing is returned. As in
    /// Kafka, a read returns the records of one segment only.
    ///
    /// An offset between the limit and the log end is not out of range. The result is then empty.
    pub fn read(
        &mut self,
        offset: Offset,
        limit: Limit,
        max_bytes: u32,
        first_whole: bool,
    ) -> Result<LogReadInfo, ReadError> {
        let (start, end) = (self.start, self.end);
        if offset < start || offset > end {
            return Err(ReadError::OutOfRange { offset, start, end });
        }
        self.device.check()?;
        let (is_committed, limit) = (limit == Limit::LastStable, self.offset_of(limit));
        let mut fetched = LogReadInfo {
            records: None,
            omitted_bytes: 0,
            offsets: 0,
            first: None,
            start,
            high_watermark: self.high_watermark(),
            last_stable: self.last_stable_offset(),
            aborted: Some(Vec::new()),
        };
        if offset >= limit || max_bytes == 0 && !first_whole {
            return Ok(fetched);
        }
        if let Some(range) = self.read_range(offset, limit, max_bytes, first_whole)? {
            if is_committed && offset < self.transactional_end() {
                fetched.aborted = self.aborted_in(&range, offset, limit)?;
            }
            fetched.records = Some(range.records);
            fetched.omitted_bytes = range.omitted_bytes;
            fetched.offsets = range.offsets;
            fetched.first = Some(range.first);
        }
        Ok(fetched)
    }

    fn aborted_in(
        &mut self,
        range: &BatchRange,
        offset: Offset,
        limit: Offset,
    ) -> Result<Option<Vec<AbortedRange>>, StorageError> {
        // A transaction whose marker is in a gap before the first batch would hide the producer's next one.
        let start = offset.max(range.first.base_offset);
        let mut end = limit.min(self.end_of_segment(range.at));
        if range.is_cut && self.has_aborted_from(start) {
            let position = range.records.position + u64::from(range.records.length);
            let beyond = self.segments[range.at].offset_beyond(place!(self), position);
            end = end.min(beyond.map_err(|error| self.handle_error(&error))?.unwrap_or(end));
        }
        Ok(self.aborted_between(start..end))
    }

    pub(super) fn offset_of(&self, limit: Limit) -> Offset {
        match limit {
            Limit::HighWatermark => self.high_watermark(),
            Limit::LastStable => self.last_stable_offset(),
            Limit::End => self.end,
        }
    }

    /// Returns the first range that a read of up to `max_bytes` at `offset` needs and that is not in the page cache:
    /// an index, then the records. Returns `None` if there is none, or if the offset is out of range.
    pub fn uncached_range(
        &mut self,
        offset: Offset,
        max_bytes: u32,
    ) -> Result<Option<FileSlice>, StorageError> {
        if offset < self.start || offset >= self.end || self.tail.find(offset).is_some() {
            return Ok(None);
        }
        let at = self.segment_of(offset);
        let place = place!(self);
        self.segments[at].uncached_range(place, offset, max_bytes).map_err(|error| self.handle_error(&error))
    }

    fn read_range(
        &mut self,
        offset: Offset,
        limit: Offset,
        max_bytes: u32,
        first_whole: bool,
    ) -> Result<Option<BatchRange>, StorageError> {
        self.check_undamaged(offset)?;
        for at in self.segment_of(offset)..self.segments.len() {
            let Some(BatchPosition { first, position }) = self.locate(at, offset)? else { continue };
            if first.base_offset > offset {
                self.check_gap(offset).map_err(|error| self.handle_error(&error))?;
                self.check_undamaged(first.base_offset)?;
            }
            let stop = self.position_of(at, limit)?.min(self.undamaged_end(at, position));
            let available = u32::try_from(stop.saturating_sub(position)).unwrap_or(u32::MAX);
            let length = match available.min(max_bytes) {
                short if short < first.size_bytes && !first_whole => 0,
                short => short.max(first.size_bytes).min(available),
            };
            if length == 0 {
                return Ok(None);
            }
            let trimmed = if (TRIM_FROM_BYTES..available).contains(&length) {
                self.trimmed_length(at, position, length)?.max(first.size_bytes)
            } else {
                length
            };
            let place = place!(self);
            let file = Arc::clone(
                self.segments[at]
                    .file(place)
                    .map_err(|error| self.device.handle_error(&self.directory, &error))?,
            );
            let records = FileSlice { file: file.handle(), position, length: trimmed };
            let all_offsets =
                u128::try_from(limit.min(self.end_of_segment(at)).0 - first.base_offset.0).unwrap_or(0);
            let all_bytes = u128::from(stop - position);
            return Ok(Some(BatchRange {
                records,
                offsets: ((all_offsets * u128::from(trimmed) + all_bytes / 2) / all_bytes) as u64,
                omitted_bytes: length - trimmed,
                first,
                at,
                is_cut: length < available,
            }));
        }
        Ok(None)
    }

    /// Returns the length of a range in segment `at` without most of its incomplete last batch, which a client would
    /// discard and fetch again. It reads no batch header, because the end of the range may not be in the page cache.
    fn trimmed_length(&mut self, at: usize, position: u64, length: u32) -> Result<u32, StorageError> {
        let end = position + u64::from(length);
        if at + 1 == self.segments.len()
            && let Some(start) = self.tail.batch_start(end)
        {
            return Ok((start - position) as u32);
        }
        let place = place!(self);
        let indexed =
            self.segments[at].indexed_start(place, end).map_err(|error| self.handle_error(&error))?;
        // a batch without an index entry begins at most one interval after the last entry
        let interval = u64::from(self.config.index_interval_bytes);
        let cut = indexed.filter(|start| *start > position).map_or(end, |start| end.min(start + interval));
        Ok((cut - position) as u32)
    }

    /// Returns the batch in segment `at` that contains `offset`, or the next one.
    fn locate(&mut self, at: usize, offset: Offset) -> Result<Option<BatchPosition>, StorageError> {
        let active = at + 1 == self.segments.len();
        if let Some(batch) = self.tail.find(offset).filter(|_| active) {
            let first = FirstBatch { base_offset: batch.base, size_bytes: batch.size };
            return Ok(Some(BatchPosition { first, position: batch.position }));
        }
        let place = place!(self);
        let found = self.segments[at].find(place, offset).map_err(|error| self.handle_error(&error))?;
        Ok(found.map(|found| BatchPosition {
            first: FirstBatch { base_offset: found.header.base_offset, size_bytes: found.header.size_bytes },
            position: found.position,
        }))
    }

    /// Returns the position in segment `at` where the records below `offset` end.
    fn position_of(&mut self, at: usize, offset: Offset) -> Result<u64, StorageError> {
        let next = self.segments.get(at + 1).map_or(self.end, |next| next.base);
        let segment = &self.segments[at];
        if offset >= next {
            return Ok(segment.size);
        }
        if offset == self.high_watermark.offset
            && let Some((base, position)) = self.high_watermark.at
            && base == segment.base
        {
            return Ok(position);
        }
        let size = segment.size;
        Ok(self.locate(at, offset)?.map_or(size, |located| located.position))
    }
}
