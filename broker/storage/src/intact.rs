//! Checks the batches of a read before a consumer gets them. Most clients check nothing themselves.

use crate::scan::{Scan, Step};
use klamm_records::{MalformedBatch, crc_of};
use klamm_types::FileSlice;

/// Returns the length of the part of a read before its first doubtful batch. 0 means that it begins with damage. An
/// incomplete last batch stays, because clients discard it. Blocks.
///
/// No checksum covers the base offset. So the part also ends at an unexplained gap, which the next read then checks
/// ([`Log::read`](crate::Log::read)). A log that was compacted `may_have_gaps`, and only a step back shows the damage.
#[must_use]
pub fn intact_length(read: &FileSlice, may_have_gaps: bool) -> u32 {
    let mut scan = Scan::of(read);
    let (mut length, mut next, mut last_gap) = (0, None, None);
    loop {
        let found = match scan.step() {
            Ok(Step::Batch(found)) => found,
            Ok(Step::End | Step::Damaged(MalformedBatch::Torn { .. })) if length > 0 => return read.length,
            _ => return length,
        };

        match next {
            Some(next) if found.header.base_offset < next => return last_gap.unwrap_or(length),
            Some(next) if found.header.base_offset > next && !may_have_gaps => return length,
            Some(next) => last_gap = (found.header.base_offset > next).then_some(length),
            None => {}
        }
        if !scan.bytes(&found).is_ok_and(|bytes| crc_of(bytes) == found.header.crc) {
            return length;
        }

        length += found.header.size_bytes;
        next = Some(found.header.next_offset());
    }
}
