//! Keeps a stopping broker open for the producers whose batches it forwards (`api/records/produce_forward.rs`).

use crate::mutants;
use klamm_types::Mono;
use klamm_world::World;
use std::{
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::Duration,
};

/// kafka-go refreshes its metadata within its `MetadataTTL` of 6 s.
pub(crate) const STALE_METADATA_MAX: Duration = Duration::from_millis(6500);

#[derive(Default)]
pub(crate) struct Linger {
    /// A shutdown that begins before this time lingers.
    needed_until: AtomicU64,
    has_begun: AtomicBool,
}

impl Linger {
    pub(crate) fn note_write(&self, now: Mono) {
        self.needed_until.fetch_max(now.plus(STALE_METADATA_MAX).0, Ordering::Relaxed);
    }

    /// The broker is fenced at its own request and leads nothing, so its producers need not be sent away.
    pub(crate) fn has_begun(&self) -> bool {
        self.has_begun.load(Ordering::Relaxed)
    }

    pub(crate) fn begin(&self) {
        self.has_begun.store(true, Ordering::Relaxed);
    }

    /// Call this after other brokers have taken over all partitions.
    pub(crate) async fn wait(&self, world: &World, shutdown_began: Mono) {
        let is_needed = shutdown_began.0 < self.needed_until.load(Ordering::Relaxed);
        if is_needed && !mutants::StopBeforeMetadataRefresh.active() {
            tracing::info!("the broker stays for {STALE_METADATA_MAX:?}, to forward records with acks=0");
            self.begin();
            world.sleep(STALE_METADATA_MAX).await;
        }
    }
}
