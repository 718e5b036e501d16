//! The clock of a broker's `World`: the system clock, with deletions delayed by the clocks of other nodes.

use klamm_evidence::ClockSkew;
use klamm_log::{ClockOffset, ClusterTime};
use klamm_metadata::Image;
use klamm_types::{BrokerId, Mono, Now, Wall};
use klamm_world::{BoxFuture, Clock};
use parking_lot::Mutex;
use std::{
    ops::RangeInclusive,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
};
use tokio::sync::Notify;

pub struct ClusterClock {
    system: Arc<dyn Clock>,
    time: Mutex<ClusterTime>,
    /// The offset of `time` at its last update. A system clock that agrees with it is read without the lock.
    cluster_offset: AtomicI64,
    /// The last seen offset of the system clock.
    system_offset: AtomicI64,
    /// Notified when the system clock jumps away from the cluster time.
    pub(crate) jumped: Notify,
}

impl ClusterClock {
    #[must_use]
    pub fn new(system: Arc<dyn Clock>) -> Arc<Self> {
        let now = system.now();
        let ClockOffset(offset) = ClockOffset::of(now);

        Arc::new(Self {
            system,
            time: Mutex::new(ClusterTime::new(now)),
            cluster_offset: AtomicI64::new(offset),
            system_offset: AtomicI64::new(offset),
            jumped: Notify::new(),
        })
    }

    /// Calls `change` with a reading of the system clock.
    pub(crate) fn update(&self, change: impl FnOnce(&mut ClusterTime, Now)) {
        let mut time = self.time.lock();
        let now = self.system.now();
        change(&mut time, now);

        self.cluster_offset.store(time.offset(now).0, Ordering::Relaxed);
        self.system_offset.store(ClockOffset::of(now).0, Ordering::Relaxed);
    }

    pub(crate) fn skew(&self) -> ClockSkew {
        let time = self.time.lock();
        let now = self.system.now();

        ClockSkew { millis: time.skew_ms(now), is_expiry_paused: time.expiry_time(now).is_none() }
    }

    /// The dedicated controllers whose clocks differ, with the milliseconds by which they are ahead. They cannot tell
    /// themselves if they all have the same error, because they sample only each other.
    pub(crate) fn skewed_controllers(&self, image: &Image) -> Vec<(i32, i64)> {
        let peers = self.time.lock().skewed_peers(self.system.now());
        let controllers = peers.into_iter().filter(|(id, _)| image.broker(*id).is_none());

        controllers.map(|(BrokerId(id), millis)| (id, millis)).collect()
    }

    pub(crate) fn system_now(&self) -> Now {
        self.system.now()
    }

    fn plausible_times_at(&self, now: Now) -> RangeInclusive<Wall> {
        let own = ClockOffset::of(now);
        if own.agrees_with(ClockOffset(self.cluster_offset.load(Ordering::Relaxed))) {
            return now.wall..=now.wall;
        }

        if !own.agrees_with(ClockOffset(self.system_offset.swap(own.0, Ordering::Relaxed))) {
            self.jumped.notify_one();
        }
        self.time.lock().plausible_times(now)
    }
}

impl Clock for ClusterClock {
    fn now(&self) -> Now {
        let now = self.system.now();
        Now { wall: *self.plausible_times_at(now).end(), ..now }
    }

    fn mono(&self) -> Mono {
        self.system.mono()
    }

    fn plausible_times(&self) -> RangeInclusive<Wall> {
        self.plausible_times_at(self.system.now())
    }

    fn majority_time(&self) -> Wall {
        self.time.lock().majority_time(self.system.now())
    }

    fn now_for_expiry(&self) -> Now {
        let now = self.system.now();

        // nothing is older than the Unix epoch
        Now { wall: self.time.lock().expiry_time(now).unwrap_or(Wall(0)), ..now }
    }

    fn system_time(&self) -> Wall {
        self.system.system_time()
    }

    fn sleep_until(&self, deadline: Mono) -> BoxFuture<'static, ()> {
        self.system.sleep_until(deadline)
    }
}
