//! The invariants of the filter. `docs/internals/log.md` argues why they hold.

use super::{BatchFilter, FilteredBatch};
use klamm_records::{Batch, BatchHeader, DecodeLimits, Decoder, RecordSlice};
use klamm_types::invariant;
use std::ops::ControlFlow;

impl BatchFilter {
    /// Compares a batch with its result. It decodes both again, so that it also checks the encoding of the result.
    pub(super) fn check_invariants(&self, batch: &Batch, filtered: &FilteredBatch, ends_segment: bool) {
        let header = batch.header();
        let (keeps_header, values_left) = match filtered {
            FilteredBatch::Unchanged => return,
            FilteredBatch::Changed(changed) => {
                (identity(changed.header()) == identity(header), self.latest_values(changed))
            }
            FilteredBatch::Removed => (!ends_segment && !self.is_last_of_producer(header), 0),
        };
        invariant("compaction_keeps_needed_headers", keeps_header);
        // the records of an aborted transaction are removed although no later record replaces them
        if !header.attributes.is_transactional() && !header.attributes.is_control() {
            invariant("compaction_keeps_the_latest_values", values_left == self.latest_values(batch));
        }
    }

    /// The number of records with a value that no later record of their key replaces.
    fn latest_values(&self, batch: &Batch) -> usize {
        let is_latest = |record: &RecordSlice<'_>| {
            let is_last = |key| self.keys.last_offset(key).is_none_or(|last| last <= record.offset);
            record.has_value && record.key.is_some_and(is_last)
        };
        let mut count = 0;
        let read = batch.visit_records(&mut Decoder::default(), DecodeLimits::WIDEST, |record| {
            count += usize::from(is_latest(&record));
            ControlFlow::<()>::Continue(())
        });
        read.map_or(0, |_| count)
    }
}

/// The fields from which recovery and followers rebuild the log end, the epochs and the producer state.
fn identity(header: &BatchHeader) -> impl PartialEq + use<> {
    let producer = (header.producer_id, header.producer_epoch, header.base_sequence);
    (header.base_offset, header.last_offset_delta, header.leader_epoch, producer)
}

#[cfg(all(test, debug_assertions))]
mod tests {
    use super::*;
    use crate::{KeyOffsets, RemovalLimit};
    use klamm_records::{BatchBuilder, Compression};
    use klamm_types::{Offset, Wall};

    fn remove_the_only_value(ends_segment: bool) {
        let mut batch = BatchBuilder::new(Offset(0), Compression::None);
        batch.push(Wall(0), Some(b"key"), Some(b"value"), &[]);
        let keys = KeyOffsets::new(Offset(0), 1 << 16, 0.9);
        let filter = BatchFilter::new(Offset(0), keys, Default::default(), 0, RemovalLimit::NONE, Wall(0));
        filter.check_invariants(&batch.build(), &FilteredBatch::Removed, ends_segment);
    }

    #[test]
    #[should_panic(expected = "compaction_keeps_the_latest_values")]
    fn a_lost_value_is_caught() {
        remove_the_only_value(false);
    }

    #[test]
    #[should_panic(expected = "compaction_keeps_needed_headers")]
    fn a_lost_end_of_a_segment_is_caught() {
        remove_the_only_value(true);
    }
}
