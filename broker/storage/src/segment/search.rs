//! Finds batches in a segment, with the help of its indexes.

use super::Segment;
use crate::{
    index_file::Place,
    scan::{NEAR_BYTES, Scan, SegmentBatch, Step},
};
use klamm_log::TimeEntry;
use klamm_records::BatchHeader;
use klamm_types::{FileSlice, Offset, Wall};
use std::{io, sync::Arc};

impl Segment {
    /// Returns the batch that contains `offset`, or the next one if there is a gap. Returns `None` after the last
    /// batch.
    pub(crate) fn find(&mut self, place: Place<'_>, offset: Offset) -> io::Result<Option<SegmentBatch>> {
        // The index has no checksum. An entry that leads to no batch or past `offset` would hide records, so the search
        // goes on with an earlier one. The scrubber repairs the file.
        let base = self.base;
        let size = self.size;
        let mut highest = offset;

        loop {
            let floor = self.index.floor(place, |entry| entry.offset <= highest)?;
            let from = floor.map_or(0, |(_, entry)| u64::from(entry.position));
            let mut scan = Scan::new(self.file(place)?.as_ref(), from, size, NEAR_BYTES);

            let mut found = match floor {
                None => scan.next_batch()?,
                Some((_, entry)) => match scan.step()? {
                    Step::Batch(first) if (base..=offset).contains(&first.header.base_offset) => Some(first),
                    _ => {
                        highest = entry.offset.plus(-1);
                        continue;
                    }
                },
            };

            while found.as_ref().is_some_and(|batch| batch.header.last_offset() < offset) {
                found = scan.next_batch()?;
            }

            return Ok(found);
        }
    }

    /// Returns an offset before which all records are older than `timestamp`.
    pub(crate) fn offset_before(&mut self, place: Place<'_>, timestamp: Wall) -> io::Result<Offset> {
        let mut refuted = Offset(i64::MAX);

        while let Some((_, entry)) =
            self.times.floor(place, |entry| entry.timestamp < timestamp && entry.offset < refuted)?
        {
            if self.confirms(place, entry)? {
                return Ok(entry.offset);
            }
            refuted = entry.offset;
        }

        Ok(self.base)
    }

    /// Returns true if the batch at the entry's offset has its timestamp. The time index has no checksum.
    pub(super) fn confirms(&mut self, place: Place<'_>, entry: TimeEntry) -> io::Result<bool> {
        match self.find(place, entry.offset) {
            Ok(found) => Ok(found.is_some_and(|batch| batch.header.max_timestamp == entry.timestamp)),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Returns the first range that a read of `bytes` at `offset` needs and that is not in the page cache.
    pub(crate) fn uncached_range(
        &mut self,
        place: Place<'_>,
        offset: Offset,
        bytes: u32,
    ) -> io::Result<Option<FileSlice>> {
        if let Some(index) = self.index.uncached_range(place)? {
            return Ok(Some(index));
        }
        let position = self.near(place, offset)?;
        let left = self.size.saturating_sub(position);
        let file = Arc::clone(self.file(place)?).handle();
        let is_cold = !file.is_cached(position, left.min(NEAR_BYTES as u64));
        let length = left.min(u64::from(bytes).max(NEAR_BYTES as u64)) as u32;
        Ok(is_cold.then_some(FileSlice { file, position, length }))
    }

    /// Returns the position where a search for the batch that contains `offset` starts.
    fn near(&mut self, place: Place<'_>, offset: Offset) -> io::Result<u64> {
        let from = self.index.floor(place, |entry| entry.offset <= offset)?;
        Ok(from.map_or(0, |(_, entry)| u64::from(entry.position)))
    }

    /// Like [`Segment::near`], but one entry earlier, so that a scan also passes the batch before the one at that
    /// position.
    pub(crate) fn before(&mut self, place: Place<'_>, offset: Offset) -> io::Result<u64> {
        match self.index.floor(place, |entry| entry.offset <= offset)? {
            Some((_, entry)) => self.near(place, entry.offset.plus(-1)),
            None => Ok(0),
        }
    }

    /// Returns the start of the last indexed batch that begins at or before `position`.
    pub(crate) fn indexed_start(&mut self, place: Place<'_>, position: u64) -> io::Result<Option<u64>> {
        let found = self.index.floor(place, |entry| u64::from(entry.position) <= position)?;
        Ok(found.map(|(_, entry)| u64::from(entry.position)))
    }

    /// Returns an offset that no batch before `position` reaches, or `None` if the index has none.
    pub(crate) fn offset_beyond(&mut self, place: Place<'_>, position: u64) -> io::Result<Option<Offset>> {
        let Some(entry) = self.index.first_after(place, |entry| u64::from(entry.position) < position)? else {
            return Ok(None);
        };
        // the index has no checksum, and a low offset would hide aborted transactions
        let at = u64::from(entry.position);
        let header = if at >= position { self.header_at(place, at)? } else { None };
        Ok(header.filter(|header| header.last_offset() == entry.offset).map(|_| entry.offset))
    }

    /// Returns the offset and the position after the last batch that ends before `offset`. Damage counts as no batch.
    pub(crate) fn end_before(&mut self, place: Place<'_>, offset: Offset) -> io::Result<(Offset, u64)> {
        let from = self.before(place, offset)?;
        let size = self.size;
        let base = self.base;
        let file = self.file(place)?;

        // the second scan is for an index entry that leads to no batch
        for from in [from, 0] {
            let mut scan = Scan::new(file.as_ref(), from, size, NEAR_BYTES);
            let mut end = None;

            while let Step::Batch(SegmentBatch { header, position }) = scan.step()?
                && header.base_offset >= end.map_or(base, |(next, _)| next)
                && header.last_offset() < offset
            {
                end = Some((header.next_offset(), position + u64::from(header.size_bytes)));
            }
            if let Some(end) = end {
                return Ok(end);
            }
        }
        Ok((base, 0))
    }

    pub(super) fn header_at(&mut self, place: Place<'_>, position: u64) -> io::Result<Option<BatchHeader>> {
        let size = self.size;
        match Scan::new(self.file(place)?.as_ref(), position, size, NEAR_BYTES).step()? {
            Step::Batch(found) => Ok(Some(found.header)),
            Step::End | Step::Damaged(_) => Ok(None),
        }
    }
}
