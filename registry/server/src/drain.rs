//! The end of the HTTP listener.
//!
//! Kubernetes takes a pod out of its Services at the same time as it sends SIGTERM, and each node applies that with a
//! delay of its own. Kafka's clients have left by then, because the leaderships have moved. HTTP clients know only the
//! Service, and many do not repeat a refused connection. So the listener stays until no new ones arrive.

use crate::State;
use klamm_types::Mono;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

/// After this time without a new connection, no Service leads here any more.
const QUIET: Duration = Duration::from_secs(5);

/// Clients that use the broker's own address never stop to connect.
const DRAIN_MAX: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(crate) struct Drain {
    has_begun: AtomicBool,
    last_accepted: AtomicU64,
    /// Each open connection has a reference.
    open: Arc<()>,
}

impl Drain {
    /// The connection counts as open until the result is dropped.
    pub fn note_connection(&self, now: Mono) -> Arc<()> {
        self.last_accepted.fetch_max(now.0, Relaxed);
        Arc::clone(&self.open)
    }

    /// From then on each response closes its connection, so that the client's next one reaches another broker.
    pub fn has_begun(&self) -> bool {
        self.has_begun.load(Relaxed)
    }
}

impl State {
    /// Returns when the listener can close without refusing the clients of a Service.
    pub async fn drain(&self, shutdown_began: Mono) {
        self.drain.has_begun.store(true, Relaxed);
        loop {
            let last_accepted = Mono(self.drain.last_accepted.load(Relaxed)).max(shutdown_began);
            let end = last_accepted.plus(QUIET).min(shutdown_began.plus(DRAIN_MAX));
            if self.world.clock.mono() >= end {
                return;
            }
            self.world.clock.sleep_until(end).await;
        }
    }

    #[must_use]
    pub fn has_connections(&self) -> bool {
        Arc::strong_count(&self.drain.open) > 1
    }
}
