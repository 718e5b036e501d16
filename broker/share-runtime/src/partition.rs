//! A share partition that this broker leads. Requests change it under its lock, and its task does what takes time.

use super::registry::LocalGroup;
use crate::metrics::ShareCounters;
use crate::mutants;
use klamm_partition::{Interest, LocalPartition, PartitionEvent, Watchers};
use klamm_protocol::{ErrorCode, Refused};
use klamm_share::{Acknowledgement, Revision, Rules, ShareKey, SharePartition};
use klamm_types::{LeaderEpoch, Mono, Offset, Str};
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::Notify;

pub struct LedShare {
    pub(super) key: ShareKey,
    pub(super) local: LocalPartition,
    pub(super) epoch: LeaderEpoch,
    pub(super) group: Arc<LocalGroup>,
    pub(super) counters: ShareCounters,
    inner: Mutex<Inner>,
    /// Wakes the requests that wait for the load or a write. A `watch` would wake them in a random order.
    written: Notify,
    pub(super) to_store: Notify,
    pub(super) to_expire: Notify,
    pub(super) to_copy: Notify,
    pub(super) ended: Notify,
}

struct Inner {
    phase: Phase,
    /// Of the loaded state.
    state_epoch: i32,
    /// The revision that the coordinator has. It outlives the machine.
    stored: Revision,
    /// The sessions that read it.
    watchers: Watchers,
    /// The time at which the task looks for ended locks and waits.
    timer: Option<Mono>,
}

enum Phase {
    Loading,
    Active(Box<SharePartition>),
    /// It could not be loaded, or has ended.
    Failed(Refused),
}

impl LedShare {
    pub(super) fn new(
        key: ShareKey,
        local: LocalPartition,
        epoch: LeaderEpoch,
        group: Arc<LocalGroup>,
        counters: ShareCounters,
    ) -> Self {
        let (stored, watchers) = Default::default();
        let inner =
            Mutex::new(Inner { phase: Phase::Loading, state_epoch: -1, stored, watchers, timer: None });
        let (written, to_store, to_expire, to_copy, ended) = Default::default();
        Self { key, local, epoch, group, counters, inner, written, to_store, to_expire, to_copy, ended }
    }

    /// Runs `work` on the machine, and wakes whoever has something to do afterwards. `None` during the load.
    pub(super) fn change<T>(
        &self,
        work: impl FnOnce(&mut SharePartition, &Rules) -> T,
    ) -> Result<Option<T>, Refused> {
        let rules = self.group.rules();
        let Inner { phase, stored, watchers, timer, .. } = &mut *self.inner.lock();
        let partition = match phase {
            Phase::Loading => return Ok(None),
            Phase::Active(partition) => partition,
            Phase::Failed(failure) => return Err(failure.clone()),
        };
        let (next, revision) = (partition.next_offset(&rules), partition.revision());
        let result = work(partition, &rules);
        // A fetch waits only if there was no next offset, or if the log ended there. The log wakes it for new records.
        if partition.next_offset(&rules).is_some_and(|new| next.is_none_or(|next| new < next)) {
            watchers.notify(PartitionEvent::Committed);
        }
        if partition.revision() != revision {
            self.to_store.notify_one();
            if rules.has_dead_letter_topic {
                self.to_copy.notify_one();
            }
        }
        if std::mem::replace(stored, partition.stored()) != partition.stored() {
            self.written.notify_waiters();
        }
        if let Some(deadline) =
            partition.deadline(&rules).filter(|deadline| timer.is_none_or(|timer| *deadline < timer))
        {
            *timer = Some(deadline);
            self.to_expire.notify_one();
        }
        self.counters.add(partition.take_counts());
        Ok(Some(result))
    }

    /// Ends the locks and waits whose time is over. Returns the time at which the next one ends.
    pub(super) fn expire(&self, now: Mono) -> Option<Mono> {
        self.inner.lock().timer.take_if(|timer| *timer <= now);
        let _ = self.change(|partition, rules| partition.expire(now, rules));
        self.inner.lock().timer
    }

    /// Applies the acknowledgements of a member. [`LedShare::wait_until_stored`] gives the result.
    pub fn acknowledge(
        &self,
        now: Mono,
        member: &Str,
        parsed: &Acknowledgement,
    ) -> Result<Revision, Refused> {
        let applied = self.change(|partition, rules| partition.acknowledge(now, rules, member, parsed))?;
        applied.unwrap_or_else(|| {
            Err(Refused::new(ErrorCode::InvalidRecordState, "an earlier leader had the locks"))
        })
    }

    pub async fn wait_until_stored(&self, revision: Revision) -> Result<(), Refused> {
        if mutants::ConfirmUnstoredAcknowledgement.active() {
            return Ok(());
        }
        loop {
            let written = self.written.notified(); // before the check, so that no write in between is missed
            match &*self.inner.lock() {
                Inner { stored, .. } if *stored >= revision => return Ok(()),
                Inner { phase: Phase::Failed(reason), .. } => return Err(reason.clone()),
                _ => {}
            }
            written.await;
        }
    }

    /// Like [`Self::change`], after the load.
    pub(super) async fn change_loaded<T>(
        &self,
        work: impl Fn(&mut SharePartition) -> T,
    ) -> Result<T, Refused> {
        loop {
            let loaded = self.written.notified();
            if let Some(result) = self.change(|partition, _| work(partition))? {
                return Ok(result);
            }
            loaded.await;
        }
    }

    /// Marks `interest` whenever records become available by other means than an append.
    pub(super) fn watch(&self, interest: &Arc<Interest>) {
        self.inner.lock().watchers.add(interest);
    }

    pub(super) fn wake_fetches(&self) {
        self.inner.lock().watchers.notify(PartitionEvent::Committed);
    }

    pub(super) fn finish_load(&self, state_epoch: i32, loaded: Result<SharePartition, Refused>) {
        let mut inner = self.inner.lock();
        if matches!(inner.phase, Phase::Loading) {
            inner.state_epoch = state_epoch;
            inner.phase = loaded.map(Box::new).map_or_else(Phase::Failed, Phase::Active);
            inner.watchers.notify(PartitionEvent::Committed);
            self.written.notify_waiters();
        }
    }

    /// The state epoch, and [`SharePartition::stored_start`]. `None` unless it is loaded.
    pub(super) fn stored_state(&self) -> Option<(i32, (i32, Offset))> {
        let inner = self.inner.lock();
        let Phase::Active(partition) = &inner.phase else { return None };
        Some((inner.state_epoch, partition.stored_start()))
    }

    pub(super) fn failure(&self) -> Option<Refused> {
        if let Phase::Failed(failure) = &self.inner.lock().phase { Some(failure.clone()) } else { None }
    }

    pub(super) fn is_idle(&self) -> bool {
        if let Phase::Active(partition) = &self.inner.lock().phase { partition.is_idle() } else { true }
    }

    /// Fails what waits, and ends the task. Only the registry calls this, as it removes the share partition.
    pub(super) fn end(&self, reason: Refused) {
        let mut inner = self.inner.lock();
        inner.phase = Phase::Failed(reason);
        inner.watchers.notify(PartitionEvent::LeadershipEnded);
        self.written.notify_waiters();
        self.ended.notify_one();
    }
}
