//! The time limits of calls to a store. A call shows no progress before it ends, so its limit must tell a dead
//! connection from a slow link by what the other calls do.

use klamm_types::Mono;
use parking_lot::Mutex;
use std::time::Duration;

/// The limit of a small call. It never grows, so that small calls notice soon when an outage is over.
pub(super) const SMALL_CALL_MAX: Duration = Duration::from_secs(10);
const LARGE_CALL_MAX: Duration = Duration::from_secs(900);

/// The rate that all large calls together are expected to reach.
const BYTES_PER_SECOND_MIN: u64 = 1 << 20;

/// A call with this rate shows that the link is not full.
const QUICK_BYTES_PER_SECOND: f64 = (4 << 20) as f64;

/// The limit of large calls doubles after one has missed it, so that a slower link still makes progress.
const DOUBLINGS_MAX: u32 = 5;

/// A doubling ends when no call has needed it for this long. One quick call proves nothing: it may have been alone.
const DOUBLED_FOR: Duration = Duration::from_secs(300);

#[derive(Default)]
struct State {
    bytes_under_way: u64,
    /// The sum over all quick calls.
    quick_bytes: u64,
    doublings: u32,
    last_slow_call: Option<Mono>,
}

/// The way to a store, which all large calls share.
#[derive(Default)]
pub(super) struct Link(Mutex<State>);

/// A large call under way.
pub(super) struct Transfer<'a> {
    link: &'a Link,
    bytes: u64,
    doublings: u32,
    quick_bytes_before: u64,
}

impl Link {
    pub fn begin(&self, bytes: u64) -> Transfer<'_> {
        let mut state = self.0.lock();
        state.bytes_under_way += bytes;
        Transfer { link: self, bytes, doublings: state.doublings, quick_bytes_before: state.quick_bytes }
    }
}

impl Transfer<'_> {
    /// The limit beside the calls that are under way now.
    pub fn limit(&self) -> Duration {
        let bytes = self.link.0.lock().bytes_under_way;
        self.limit_for(bytes)
    }

    /// The limit on a link that the call has for itself.
    pub fn limit_alone(&self) -> Duration {
        self.limit_for(self.bytes)
    }

    /// Returns true if other calls have quickly moved more than its bytes meanwhile. They are then no excuse.
    pub fn is_overtaken(&self) -> bool {
        self.bytes > 0 && self.link.0.lock().quick_bytes - self.quick_bytes_before > self.bytes
    }

    fn limit_for(&self, bytes: u64) -> Duration {
        let for_bytes = Duration::from_secs(bytes / BYTES_PER_SECOND_MIN);
        ((SMALL_CALL_MAX + for_bytes) * (1 << self.doublings)).min(LARGE_CALL_MAX)
    }

    pub fn note_miss(&self, now: Mono) {
        let mut state = self.link.0.lock();
        state.doublings = state.doublings.max(self.doublings + 1).min(DOUBLINGS_MAX);
        state.last_slow_call = Some(now);
    }

    pub fn note_success(&self, began: Mono, now: Mono) {
        let is_slow = now.since(began) >= self.limit() / 4;
        let mut state = self.link.0.lock();
        if self.bytes as f64 >= now.since(began).as_secs_f64() * QUICK_BYTES_PER_SECOND {
            state.quick_bytes += self.bytes;
        }
        if is_slow {
            state.last_slow_call = Some(now);
        } else if state.last_slow_call.is_some_and(|at| now.since(at) >= DOUBLED_FOR) {
            state.doublings = state.doublings.saturating_sub(1);
            state.last_slow_call = Some(now);
        }
    }
}

impl Drop for Transfer<'_> {
    fn drop(&mut self) {
        self.link.0.lock().bytes_under_way -= self.bytes;
    }
}
