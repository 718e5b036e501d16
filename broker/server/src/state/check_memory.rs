//! The threads and the memory for long checks of produced records.
//!
//! A request holds its part of the budget while it waits here. If a check took its memory from the same budget, two
//! requests could wait for each other. So a third of the budget is set aside for checks, and divided into shares.

use klamm_records::DecodeLimits;
use klamm_types::TopicId;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

/// Checks have one part in this many of what requests have.
const BUDGET_SHARE: usize = 2;

/// The least memory of a share. It holds the largest block of LZ4, and the window of zstd up to level 19.
const SHARE_BYTES_MIN: usize = 8 << 20;

pub(crate) struct CheckMemory {
    free: Semaphore,
    /// At most one for each core.
    shares: u32,
    share_bytes: usize,
    /// The turns of the topics whose records are being decoded, or wait for that.
    topics: Mutex<BTreeMap<TopicId, Arc<Semaphore>>>,
}

impl CheckMemory {
    /// What the checks leave of the whole budget for requests. A budget that is too small for one share is exceeded.
    pub(crate) fn leaves_of(budget_bytes: usize) -> usize {
        let least = budget_bytes.min(BUDGET_SHARE * SHARE_BYTES_MIN);
        (budget_bytes / (BUDGET_SHARE + 1) * BUDGET_SHARE).max(least)
    }

    pub(crate) fn new(request_bytes: usize, cores: usize) -> Self {
        let bytes = (request_bytes / BUDGET_SHARE).max(SHARE_BYTES_MIN);
        let shares = (bytes / SHARE_BYTES_MIN).min(cores.max(1));
        Self {
            free: Semaphore::new(shares),
            shares: shares as u32,
            share_bytes: bytes / shares,
            topics: Mutex::default(),
        }
    }

    /// Precedes [`Self::reserve`] for a check that decodes records, which can take seconds. A topic gets half of the
    /// shares. Its further batches wait here, where they are not ahead of other topics.
    pub(crate) async fn wait_for_topic(&self, topic: TopicId) -> OwnedSemaphorePermit {
        let turns = {
            let mut topics = self.topics.lock();
            topics.retain(|_, turns| Arc::strong_count(turns) > 1);
            let count = self.shares.div_ceil(2) as usize;
            Arc::clone(topics.entry(topic).or_insert_with(|| Arc::new(Semaphore::new(count))))
        };
        turns.acquire_owned().await.expect("the semaphore is never closed")
    }

    /// Waits for one share, or for `all` of them. Waiters are served in order.
    pub(crate) async fn reserve(&self, all: bool) -> (SemaphorePermit<'_>, DecodeLimits) {
        let shares = if all { self.shares } else { 1 };
        let permit = self.free.acquire_many(shares).await.expect("the semaphore is never closed");
        let memory_bytes = (self.share_bytes * shares as usize).min(DecodeLimits::WIDEST.memory_bytes);
        (permit, DecodeLimits { memory_bytes, ..DecodeLimits::WIDEST })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn a_busy_topic_leaves_turns_to_the_others() {
        let checks = CheckMemory::new(1 << 30, 2);
        let turn = |topic| checks.wait_for_topic(TopicId(klamm_types::Uuid([topic; 16]))).now_or_never();
        let first = turn(1).unwrap();
        assert!(turn(1).is_none() && turn(2).is_some());

        drop(first);
        assert!(turn(1).is_some());
        assert_eq!(checks.topics.lock().len(), 1);
    }

    #[test]
    fn requests_and_checks_together_stay_within_the_budget() {
        for budget in (24..2048).map(|mebibytes| mebibytes << 20) {
            let requests = CheckMemory::leaves_of(budget);
            let checks = CheckMemory::new(requests, 8);
            let used = requests + checks.share_bytes * checks.shares as usize;
            assert!(used <= budget && used > budget - 16, "{used} of {budget}");
        }
    }
}
