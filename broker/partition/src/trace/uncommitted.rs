//! The traced batches of one partition that wait for its followers.

use super::{Milestone, Timeline};
use klamm_types::Offset;
use std::sync::Arc;

struct UncommittedBatch {
    end: Offset,
    timeline: Arc<Timeline>,
    slot: usize,
}

#[derive(Default)]
pub struct UncommittedBatches(Vec<UncommittedBatch>);

impl UncommittedBatches {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn add(&mut self, end: Offset, timeline: &Arc<Timeline>, slot: usize) {
        self.0.push(UncommittedBatch { end, timeline: Arc::clone(timeline), slot });
    }

    /// Notes a read for an in-sync follower whose log ends at `follower_end`.
    pub fn mark_read(&self, follower_end: Offset) {
        for batch in self.0.iter().filter(|batch| batch.end > follower_end) {
            batch.timeline.mark(batch.slot, Milestone::FollowerRead);
        }
    }

    pub fn remove_committed(&mut self, high_watermark: Offset) {
        self.0.retain(|batch| batch.end > high_watermark);
    }
}
