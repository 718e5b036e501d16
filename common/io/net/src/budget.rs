//! The memory for requests. It is reserved before a body is read, so that requests of many clients at once wait in the sockets' buffers
//! and not in this process.

use crate::frame::BUFFER_BYTES;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The bytes of one permit. Smaller requests count as much.
const UNIT_BYTES: usize = 1024;

/// A number of bytes that requests share. Reservations are served in order.
#[derive(Clone, Debug)]
pub struct Budget {
    permits: Arc<Semaphore>,
    /// As many again, for requests that wait. No reservation waits for them.
    waiting: Arc<Semaphore>,
    units: u32,
}

/// Reserved bytes of a [`Budget`]. They are released on drop. The default has none.
#[derive(Debug, Default)]
pub struct Reservation {
    _permit: Option<OwnedSemaphorePermit>,
}

impl Budget {
    /// Creates a budget of `bytes`, and of at least one unit.
    #[must_use]
    pub fn new(bytes: usize) -> Self {
        let units = (bytes / UNIT_BYTES).clamp(1, Semaphore::MAX_PERMITS.min(u32::MAX as usize)) as u32;
        let [permits, waiting] = [(); 2].map(|()| Arc::new(Semaphore::new(units as usize)));
        Self { permits, waiting, units }
    }

    /// Waits until `bytes` are free and reserves them. A request that is larger than the budget reserves all of it.
    pub async fn reserve(&self, bytes: usize) -> Reservation {
        let permit = Arc::clone(&self.permits).acquire_many_owned(self.units_of(bytes)).await;
        Reservation { _permit: Some(permit.expect("the semaphore is never closed")) }
    }

    /// Like [`Budget::reserve`], if that would not wait.
    pub(crate) fn try_reserve(&self, bytes: usize) -> Option<Reservation> {
        let permit = Arc::clone(&self.permits).try_acquire_many_owned(self.units_of(bytes)).ok()?;
        Some(Reservation { _permit: Some(permit) })
    }

    /// Reserves memory that a request may keep for long, and that [`Budget::reserve`] never waits for. Returns `None`
    /// if there is not enough. One request counts for at most half of it. Small requests always succeed: the number of
    /// requests of a connection bounds their memory.
    #[must_use]
    pub fn reserve_for_waiting(&self, bytes: usize) -> Option<Reservation> {
        if bytes <= BUFFER_BYTES {
            return Some(Reservation::default());
        }
        let units = self.units_of(bytes).min(self.units.div_ceil(2));
        Some(Reservation { _permit: Some(Arc::clone(&self.waiting).try_acquire_many_owned(units).ok()?) })
    }

    fn units_of(&self, bytes: usize) -> u32 {
        bytes.div_ceil(UNIT_BYTES).clamp(1, self.units as usize) as u32
    }

    /// The bytes that are not reserved.
    #[must_use]
    pub fn free_bytes(&self) -> usize {
        self.permits.available_permits() * UNIT_BYTES
    }

    /// The size of the budget.
    #[must_use]
    pub fn total_bytes(&self) -> usize {
        self.units as usize * UNIT_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn a_reservation_waits_for_free_bytes() {
        let budget = Budget::new(10 * UNIT_BYTES);
        let first = budget.reserve(6 * UNIT_BYTES).now_or_never().expect("there is room");
        assert_eq!(budget.free_bytes(), 4 * UNIT_BYTES);
        assert!(budget.reserve(5 * UNIT_BYTES).now_or_never().is_none());
        drop(first);
        assert!(budget.reserve(5 * UNIT_BYTES).now_or_never().is_some());
    }

    #[test]
    fn waiting_requests_have_their_own_memory() {
        let budget = Budget::new(100 * UNIT_BYTES);
        let waiting = [(); 2].map(|()| budget.reserve_for_waiting(usize::MAX).expect("each takes half"));
        assert!(budget.try_reserve(usize::MAX).is_some());
        assert!(budget.reserve_for_waiting(BUFFER_BYTES).is_some());
        assert!(budget.reserve_for_waiting(BUFFER_BYTES + 1).is_none());
        drop(waiting);
        assert!(budget.reserve_for_waiting(BUFFER_BYTES + 1).is_some());
    }

    #[test]
    fn a_request_larger_than_the_budget_reserves_all() {
        let budget = Budget::new(2 * UNIT_BYTES);
        let all = budget.reserve(usize::MAX).now_or_never();
        assert!(all.is_some());
        assert_eq!(budget.free_bytes(), 0);
    }
}
