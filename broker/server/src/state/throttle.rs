//! The replication throttles of this broker (KIP-73): limits for the bytes that moved replicas fetch from it, and that it fetches for
//! its own. The replica's state machine decides which replicas are throttled.

use klamm_replication::Throttle;
use klamm_settings::{Layers, Settings, keys};
use klamm_types::Mono;
use parking_lot::{Mutex, MutexGuard};
use std::time::Duration;

/// A follower copies its burst at full speed, which delays producers. A leader needs a long burst, because a throttled fetch is only read
/// again after `replica.fetch.wait.max.ms`.
const FOLLOWER_BURST: Duration = Duration::from_millis(20);

const FETCH_BYTES_MIN: i32 = 64 << 10;

/// A throttle that all connections or all fetchers share.
pub struct SharedThrottle(Mutex<Throttle>);

impl SharedThrottle {
    /// Returns true while no more bytes may be sent.
    pub fn is_exceeded(&self, now: Mono) -> bool {
        self.throttle().is_exceeded(now)
    }

    /// Counts bytes that were sent.
    pub fn record(&self, now: Mono, bytes: u64) {
        self.throttle().record(now, bytes);
    }

    /// The time from which bytes may be sent again.
    pub fn free_at(&self) -> Mono {
        self.throttle().free_at()
    }

    /// The most that one fetch should copy of a throttled partition. In-sync partitions share the response, and their producers wait for it.
    pub fn fetch_bytes_max(&self) -> i32 {
        i32::try_from(self.throttle().burst_bytes()).unwrap_or(i32::MAX).max(FETCH_BYTES_MIN)
    }

    fn throttle(&self) -> MutexGuard<'_, Throttle> {
        self.0.lock()
    }
}

/// The throttles of this broker's two roles.
pub struct Throttles {
    /// For the partitions that this broker leads.
    pub leader: SharedThrottle,
    /// For the partitions that this broker follows.
    pub follower: SharedThrottle,
}

impl Throttles {
    /// Creates the throttles with the rates of the configuration file.
    #[must_use]
    pub fn new(now: Mono, settings: &Settings) -> Self {
        let layers = settings.layers();
        let leader = Throttle::new(now, layers.read(keys::LEADER_REPLICATION_THROTTLED_RATE));
        let follower = Throttle::new(now, layers.read(keys::FOLLOWER_REPLICATION_THROTTLED_RATE))
            .with_burst(FOLLOWER_BURST);
        Self { leader: SharedThrottle(Mutex::new(leader)), follower: SharedThrottle(Mutex::new(follower)) }
    }

    /// Sets the rates to those in force.
    pub fn set_rates(&self, now: Mono, layers: Layers<'_>) {
        self.leader.throttle().set_rate(now, layers.read(keys::LEADER_REPLICATION_THROTTLED_RATE));
        self.follower.throttle().set_rate(now, layers.read(keys::FOLLOWER_REPLICATION_THROTTLED_RATE));
    }
}
