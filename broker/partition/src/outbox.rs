//! Requests of the log threads to other tasks: ISR changes, flushes, and the deletion of files.

use super::produce_gap::ProduceGaps;
use klamm_replication::Proposal;
use klamm_storage::Removal;
use klamm_types::TopicIdPartition;
use klamm_world::World;
use parking_lot::Mutex;
use tokio::sync::{Notify, futures::Notified, mpsc};

/// A change of the ISR that a leader on this broker proposes.
#[derive(Clone, Debug)]
pub struct IsrChange {
    pub id: TopicIdPartition,
    pub proposal: Proposal,
}

/// The requests of all log threads.
pub struct Outbox {
    world: World,
    isr_change_sender: mpsc::UnboundedSender<IsrChange>,
    isr_changes: Mutex<Option<mpsc::UnboundedReceiver<IsrChange>>>,
    flush: Notify,
    synced: Notify,
    pub produce_gaps: ProduceGaps,
}

impl Outbox {
    pub(super) fn new(world: World) -> Self {
        let (isr_change_sender, isr_changes) = mpsc::unbounded_channel();
        Self {
            world,
            isr_change_sender,
            isr_changes: Mutex::new(Some(isr_changes)),
            flush: Notify::new(),
            synced: Notify::new(),
            produce_gaps: ProduceGaps::default(),
        }
    }

    /// The receiver of the ISR changes. Only the first call returns it.
    #[must_use]
    pub fn take_isr_changes(&self) -> Option<mpsc::UnboundedReceiver<IsrChange>> {
        self.isr_changes.lock().take()
    }

    /// Waits until a log has records that must be flushed before they are acknowledged.
    pub async fn flush_requested(&self) {
        self.flush.notified().await;
    }

    /// Completes at the next flush after which a follower can go on fetching.
    pub fn synced(&self) -> Notified<'_> {
        self.synced.notified()
    }

    pub(super) fn notify_synced(&self) {
        self.synced.notify_waiters();
    }

    pub(super) fn propose_isr(&self, id: TopicIdPartition, proposal: Proposal) {
        let _ = self.isr_change_sender.send(IsrChange { id, proposal }); // the receiver is gone when the broker stops
    }

    pub(super) fn request_flush(&self) {
        self.flush.notify_one();
    }

    pub(super) fn unlink(&self, removal: Removal) {
        if !removal.is_empty() {
            let unlinking = self.world.spawn.blocking(Box::new(move || removal.run()));
            self.world.spawn.spawn("unlink", unlinking);
        }
    }
}
