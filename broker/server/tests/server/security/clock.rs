//! A clock that a test can move forward, so that sessions and tokens end without a wait.

use klamm_types::{Mono, Now, Wall};
use klamm_world::{BoxFuture, Clock};
use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

/// Sleeps keep their real length.
pub struct AdjustableClock {
    real: Arc<dyn Clock>,
    seconds_ahead: AtomicU32,
}

impl AdjustableClock {
    pub fn new(real: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self { real, seconds_ahead: AtomicU32::new(0) })
    }

    pub fn advance(&self, seconds: u32) {
        self.seconds_ahead.fetch_add(seconds, Ordering::SeqCst);
    }
}

impl Clock for AdjustableClock {
    fn now(&self) -> Now {
        let (Now { mono, wall }, seconds) = (self.real.now(), self.seconds_ahead.load(Ordering::SeqCst));
        Now {
            mono: mono.plus(Duration::from_secs(seconds.into())),
            wall: Wall(wall.0 + i64::from(seconds) * 1000),
        }
    }

    fn sleep_until(&self, deadline: Mono) -> BoxFuture<'static, ()> {
        let wait = deadline.since(self.now().mono);
        self.real.sleep_until(self.real.now().mono.plus(wait))
    }
}
