//! Batches without records, which compaction leaves (docs/internals/log.md). Followers need them. Consumers do not get
//! them, because KafkaJS stops at a response without records, and kafka-go fails at two such batches in a row.

use super::{Limit, Log, place};
use crate::{
    StorageError,
    scan::{NEAR_BYTES, Scan, Step},
};
use klamm_records::{BatchHeader, HEADER_BYTES};
use klamm_types::{FileSlice, Offset};
use std::io;

/// No checksum is verified here. With two fields, a damaged one cannot hide records from a consumer.
fn is_empty(header: &BatchHeader) -> bool {
    header.record_count == 0 && header.size_bytes as usize == HEADER_BYTES
}

impl Log {
    /// Returns the offset at which a consumer that asks for `offset` finds records. If only empty batches follow up to
    /// `limit`, returns the offset of the last one, which tells the consumer that it has reached the end.
    pub fn skip_empty_batches(&mut self, offset: Offset, limit: Limit) -> Result<Offset, StorageError> {
        let limit = self.offset_of(limit);
        self.find_records(offset, limit).map_err(|error| self.handle_error(&error))
    }

    fn find_records(&mut self, offset: Offset, limit: Offset) -> io::Result<Offset> {
        let (first, place) = (self.segment_of(offset), place!(self));
        let mut last = offset;
        for segment in &mut self.segments[first..] {
            let Some(start) = segment.find(place, offset)? else { continue };
            let size = segment.size;
            let file = segment.file(place)?;
            let mut scan = Scan::new(file.as_ref(), start.position, size, NEAR_BYTES);
            while let Some(found) = scan.next_batch()? {
                if found.header.base_offset >= limit {
                    return Ok(last);
                }

                last = offset.max(found.header.base_offset);
                if !is_empty(&found.header) {
                    return Ok(last);
                }
            }
        }
        Ok(last)
    }

    /// Returns true if a read at `offset` needs [`without_empty_batches`]. A log may have been compacted under an
    /// earlier policy, and a follower may have fetched empty batches into its active segment.
    #[must_use]
    pub fn may_have_empty_batches(&self, offset: Offset) -> bool {
        match self.tail.find(offset) {
            Some(_) => self.tail.has_empty_batch(),
            None => self.config.cleanup_policy.compact || self.device.first_dirty(&self.name).is_some(),
        }
    }
}

/// Returns the parts of a read around its empty batches. The first batch always stays: see
/// [`Log::skip_empty_batches`]. Blocks.
pub fn without_empty_batches(read: &FileSlice) -> io::Result<Vec<FileSlice>> {
    let end = read.position + u64::from(read.length);
    let part = |from: u64, to: u64| {
        (from < to).then(|| FileSlice { position: from, length: (to - from) as u32, ..read.clone() })
    };
    let mut scan = Scan::new(read.file.as_ref(), read.position, end, NEAR_BYTES);
    let (mut parts, mut from) = (Vec::new(), read.position);
    while let Step::Batch(found) = scan.step()? {
        if is_empty(&found.header) && found.position > read.position {
            parts.extend(part(from, found.position));
            from = found.position + u64::from(found.header.size_bytes);
        }
    }
    parts.extend(part(from, end));
    Ok(parts)
}
