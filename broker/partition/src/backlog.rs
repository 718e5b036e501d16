//! The part of a backlog's measurement that runs on the log thread.

use super::Partition;
use klamm_group::RecordAge;
use klamm_protocol::ErrorCode;
use klamm_storage::Limit;
use klamm_types::{FileSlice, Mono, Offset};
use std::ops::Range;

/// The committed records from an offset on.
pub struct UnreadRange {
    pub offsets: Range<Offset>,
    /// The age of the first one.
    pub age: RecordAge,
    pub may_have_markers: bool,
}

impl Partition {
    /// Deleted records are left out.
    ///
    /// # Errors
    /// `OFFSET_NOT_AVAILABLE` until a new leader knows the high watermark.
    pub fn unread_range(&self, now: Mono, offset: Offset) -> Result<UnreadRange, ErrorCode> {
        if !self.replica.high_watermark_is_known() {
            return Err(ErrorCode::OffsetNotAvailable);
        }
        let end = self.log.high_watermark();
        let start = offset.max(self.log.start()).min(end);
        Ok(UnreadRange {
            offsets: start..end,
            age: self.append_times.age(now, start),
            may_have_markers: start < self.log.transactional_end(),
        })
    }

    /// The first bytes from the batch with `offset` on. `None` if there are no committed records at that offset.
    pub fn peek(&mut self, offset: Offset, bytes_max: u32) -> Option<FileSlice> {
        let slice = self.log.read(offset, Limit::HighWatermark, bytes_max, true).ok()?.records?;
        Some(FileSlice { length: slice.length.min(bytes_max), ..slice })
    }
}
