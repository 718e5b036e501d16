//! The threads and the memory for long checks of produced records.
//!
//! A request holds its part of the budget while it waits here. If a check took its memory from the same budget, two
//! requests could wait for each other. So checks have a budget of their own, which is divided into shares.

use klamm_records::DecodeLimits;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Checks may use one part in this many of the budget for requests, in addition to it.
const BUDGET_SHARE: usize = 2;

/// The least memory of a share. It holds the largest block of LZ4, and the window of zstd up to level 19.
const SHARE_BYTES_MIN: usize = 8 << 20;

pub(crate) struct CheckMemory {
    free: Semaphore,
    /// At most one for each core.
    shares: u32,
    share_bytes: usize,
}

impl CheckMemory {
    pub(crate) fn new(budget_bytes: usize, cores: usize) -> Self {
        let bytes = (budget_bytes / BUDGET_SHARE).max(SHARE_BYTES_MIN);
        let shares = (bytes / SHARE_BYTES_MIN).min(cores.max(1));
        Self { free: Semaphore::new(shares), shares: shares as u32, share_bytes: bytes / shares }
    }

    /// Waits for one share, or for `all` of them. Waiters are served in order.
    pub(crate) async fn reserve(&self, all: bool) -> (SemaphorePermit<'_>, DecodeLimits) {
        let shares = if all { self.shares } else { 1 };
        let permit = self.free.acquire_many(shares).await.expect("the semaphore is never closed");
        let memory_bytes = (self.share_bytes * shares as usize).min(DecodeLimits::WIDEST.memory_bytes);
        (permit, DecodeLimits { memory_bytes, ..DecodeLimits::WIDEST })
    }
}
