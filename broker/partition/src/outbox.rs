//! Requests of the log threads to other tasks: ISR changes, flushes, repairs, and the deletion of files.

use super::{produce_gap::ProduceGaps, topic_traffic::TopicTraffic};
use klamm_replication::Proposal;
use klamm_storage::Removal;
use klamm_types::{Mono, TopicIdPartition};
use klamm_world::World;
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};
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
    /// One for each log directory.
    flush: Mutex<Vec<Arc<Notify>>>,
    /// The times for which a flush round is scheduled.
    flush_times: Mutex<BTreeSet<Mono>>,
    synced: Notify,
    /// `acks=1` waits for the followers where `acks=all` is possible.
    pub holds_acks: AtomicBool,
    /// After this time, in nanoseconds, `acks=1` waits for the followers or for the next permit.
    pub(crate) ack_permit: AtomicU64,
    pub produce_gaps: ProduceGaps,
    pub topic_traffic: TopicTraffic,
    /// The partitions with a suspicious or damaged log.
    pub repairs: PartitionRequests,
    /// The partitions that must complete their log before they lead.
    pub short_logs: PartitionRequests,
    /// Elected leaders that must first ask the cluster's bucket for records that they have lost.
    pub lost_logs: PartitionRequests,
    /// Set before the first log is opened.
    pub has_bucket: AtomicBool,
    /// Elected leaders that must first copy their records from the source of a restore.
    pub restores: PartitionRequests,
    /// The partitions whose index of aborted transactions must be rebuilt.
    pub aborted_indexes: PartitionRequests,
    open_transaction: Notify,
    damaged: Mutex<BTreeSet<TopicIdPartition>>,
    cut_records: AtomicU64,
}

/// The partitions that need one task.
#[derive(Default)]
pub struct PartitionRequests {
    ids: Mutex<BTreeSet<TopicIdPartition>>,
    added: Notify,
}

impl PartitionRequests {
    pub(super) fn add(&self, id: TopicIdPartition) {
        self.ids.lock().insert(id);
        self.added.notify_one();
    }

    pub async fn wait(&self) {
        self.added.notified().await;
    }

    #[must_use]
    pub fn take(&self) -> BTreeSet<TopicIdPartition> {
        std::mem::take(&mut self.ids.lock())
    }
}

impl Outbox {
    pub(super) fn new(world: World) -> Self {
        let (isr_change_sender, isr_changes) = mpsc::unbounded_channel();
        Self {
            world,
            isr_change_sender,
            isr_changes: Mutex::new(Some(isr_changes)),
            flush: Mutex::default(),
            flush_times: Mutex::default(),
            synced: Notify::new(),
            ack_permit: AtomicU64::new(u64::MAX),
            holds_acks: AtomicBool::new(false),
            produce_gaps: ProduceGaps::default(),
            topic_traffic: TopicTraffic::default(),
            repairs: PartitionRequests::default(),
            short_logs: PartitionRequests::default(),
            lost_logs: PartitionRequests::default(),
            has_bucket: AtomicBool::new(false),
            restores: PartitionRequests::default(),
            aborted_indexes: PartitionRequests::default(),
            open_transaction: Notify::new(),
            damaged: Mutex::default(),
            cut_records: AtomicU64::new(0),
        }
    }

    /// The present time, for a partition that has waited for its disk.
    pub(super) fn now(&self) -> Mono {
        self.world.clock.mono()
    }

    /// The receiver of the ISR changes. Only the first call returns it.
    #[must_use]
    pub fn take_isr_changes(&self) -> Option<mpsc::UnboundedReceiver<IsrChange>> {
        self.isr_changes.lock().take()
    }

    /// Returns a signal for each time that a log has records that must be flushed before they are acknowledged.
    #[must_use]
    pub fn subscribe_to_flushes(&self) -> Arc<Notify> {
        let requests = Arc::new(Notify::new());
        if !crate::mutants::AssumeOpenedLogIsSynced.active() {
            requests.notify_one(); // for the logs that were opened before this call
        }

        self.flush.lock().push(Arc::clone(&requests));
        requests
    }

    /// Waits until a partition that this broker leads has had an open transaction since the last call.
    pub async fn transaction_opened(&self) {
        self.open_transaction.notified().await;
    }

    pub(super) fn notify_open_transaction(&self) {
        self.open_transaction.notify_one();
    }

    /// Completes at the next flush after which a follower can go on fetching.
    pub fn synced(&self) -> Notified<'_> {
        self.synced.notified()
    }

    /// The partitions with records that cannot be read.
    #[must_use]
    pub fn damaged(&self) -> BTreeSet<TopicIdPartition> {
        self.damaged.lock().clone()
    }

    pub(super) fn set_damaged(&self, id: TopicIdPartition, is_damaged: bool) {
        let mut damaged = self.damaged.lock();
        let _ = if is_damaged { damaged.insert(id) } else { damaged.remove(&id) };
    }

    /// The number of committed records that followers have set aside since the last call.
    pub fn take_cut_records(&self) -> u64 {
        self.cut_records.swap(0, Ordering::Relaxed)
    }

    pub(super) fn count_cut_records(&self, count: u64) {
        self.cut_records.fetch_add(count, Ordering::Relaxed);
    }

    pub(super) fn notify_synced(&self) {
        self.synced.notify_waiters();
    }

    pub(super) fn propose_isr(&self, id: TopicIdPartition, proposal: Proposal) {
        let _ = self.isr_change_sender.send(IsrChange { id, proposal }); // the receiver is gone when the broker stops
    }

    pub(super) fn request_flush(&self) {
        self.flush.lock().iter().for_each(|requests| requests.notify_one());
    }

    pub(super) fn request_flush_at(self: &Arc<Self>, due: Mono) {
        if !self.flush_times.lock().insert(due) {
            return;
        }

        let world = self.world.clone();
        let outbox = Arc::downgrade(self);
        let timer = async move {
            world.sleep(due.since(world.clock.now().mono)).await;
            if let Some(outbox) = outbox.upgrade() {
                outbox.flush_times.lock().remove(&due);
                outbox.request_flush();
            }
        };
        self.world.spawn.spawn("periodic flush", Box::pin(timer));
    }

    pub(super) fn unlink(&self, removal: Removal) {
        if !removal.is_empty() {
            let unlinking = self.world.spawn.blocking(Box::new(move || removal.run()));
            self.world.spawn.spawn("unlink", unlinking);
        }
    }
}
