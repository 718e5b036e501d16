//! The memory budget that all tasks of a worker share (docs/internals/connect.md).
//!
//! Three quarters of the limit are divided here. The rest is for the binary, connections and metadata.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::sync::{Semaphore, oneshot};

/// A [`Reservation`] expires after this time, so that a task whose storage hangs does not stop the others.
const RESERVATION_TIME: Duration = Duration::from_secs(30);
/// The unit of reservations.
const PERMIT_BYTES: usize = 64 << 10;

/// Clones refer to the same budget.
#[derive(Clone)]
pub struct MemoryBudget {
    /// Records that sinks hold until their next commit.
    pub buffers: MemoryPool,
    /// Key indexes, which spill to disk.
    pub indexes: MemoryPool,
    /// Data that tasks have read and not yet processed: fetch responses, and the polls of sources.
    pub fetches: MemoryPool,
    work: Arc<Semaphore>,
    work_bytes: usize,
}

/// Returns its memory when it is dropped.
pub struct Reservation {
    _release: oneshot::Sender<()>,
}

impl MemoryBudget {
    #[must_use]
    pub fn new(limit_bytes: usize) -> Self {
        let work_bytes = limit_bytes / 4;

        Self {
            buffers: MemoryPool::new(limit_bytes / 4),
            indexes: MemoryPool::new(limit_bytes / 8),
            fetches: MemoryPool::new(limit_bytes / 8),
            work: Arc::new(Semaphore::new(work_bytes / PERMIT_BYTES)),
            work_bytes,
        }
    }

    /// The sum of all reservations stays below this.
    #[must_use]
    pub fn work_bytes(&self) -> usize {
        self.work_bytes
    }

    /// Waits for the memory of a short piece of work, such as writing a file. Work that needs more than there is runs
    /// alone. Work that holds a reservation must not wait for another.
    pub async fn reserve(&self, bytes: usize) -> Reservation {
        let count = u32::try_from(bytes.min(self.work_bytes) / PERMIT_BYTES).unwrap_or(u32::MAX);
        let permits = self.work.clone().acquire_many_owned(count).await;

        let (release, released) = oneshot::channel();
        tokio::spawn(async move {
            let _ = tokio::time::timeout(RESERVATION_TIME, released).await;
            drop(permits);
        });
        Reservation { _release: release }
    }
}

/// For code that runs outside of a task.
impl Default for MemoryBudget {
    fn default() -> Self {
        Self::new(1 << 30)
    }
}

/// Memory that tasks hold for a long time. Nobody waits for it: a task that holds too much frees its own.
#[derive(Clone)]
pub struct MemoryPool(Arc<Totals>);

struct Totals {
    capacity: usize,
    used: AtomicUsize,
    shares: AtomicUsize,
}

impl MemoryPool {
    fn new(capacity: usize) -> Self {
        Self(Arc::new(Totals { capacity, used: AtomicUsize::new(0), shares: AtomicUsize::new(0) }))
    }

    #[must_use]
    pub fn join(&self) -> MemoryShare {
        self.0.shares.fetch_add(1, Relaxed);
        MemoryShare { pool: self.0.clone(), used: 0 }
    }
}

/// One task's part of a pool.
pub struct MemoryShare {
    pool: Arc<Totals>,
    used: usize,
}

impl MemoryShare {
    /// Records how many bytes the task holds now.
    pub fn set_used(&mut self, bytes: usize) {
        self.pool.used.fetch_add(bytes, Relaxed);
        self.pool.used.fetch_sub(self.used, Relaxed);
        self.used = bytes;
    }

    /// The task may always hold this many bytes.
    #[must_use]
    pub fn guaranteed(&self) -> usize {
        self.pool.capacity / self.pool.shares.load(Relaxed)
    }

    /// The task may also borrow what the others leave. It must ask again regularly, even while it is idle.
    #[must_use]
    pub fn allowed(&self) -> usize {
        let others = self.pool.used.load(Relaxed).saturating_sub(self.used);
        self.pool.capacity.saturating_sub(others).max(self.guaranteed())
    }

    /// Takes as much of `wanted` as is allowed, for a buffer that the task fills next, and returns that size.
    pub fn claim(&mut self, wanted: usize) -> usize {
        self.set_used(wanted.min(self.allowed()));
        self.used
    }
}

impl Drop for MemoryShare {
    fn drop(&mut self) {
        self.set_used(0);
        self.pool.shares.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::Instant;

    #[test]
    fn a_task_borrows_memory_until_another_needs_it() {
        let pool = MemoryPool::new(100);
        let mut first = pool.join();
        let mut second = pool.join();

        first.set_used(90);
        assert_eq!((first.allowed(), second.allowed()), (100, 50));

        second.set_used(40);
        assert_eq!(first.allowed(), 60);
        assert_eq!((first.claim(70), first.claim(10), second.allowed()), (60, 10, 90));

        drop(first);
        assert_eq!((second.guaranteed(), second.allowed()), (100, 100));
    }

    #[tokio::test(start_paused = true)]
    async fn work_that_hangs_holds_its_memory_for_a_limited_time() {
        let budget = MemoryBudget::default();
        let start = Instant::now();

        drop(budget.reserve(usize::MAX).await);
        let _hanging = budget.reserve(usize::MAX).await;
        assert_eq!(start.elapsed(), Duration::ZERO);

        budget.reserve(1 << 20).await;
        assert_eq!(start.elapsed(), RESERVATION_TIME);
    }
}
