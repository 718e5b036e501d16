//! A restore point is sampled while no commit has reached only some of its partitions.
//!
//! Holding requests back only makes such a moment likely. The proof for a partition is that it lacked no marker of a
//! commit before the sample, and was sent none until after it. Any other is *unconfirmed*. So a hold can end at any
//! time, and a commit that waits for one partition does not concern the others.

use crate::Host;
use klamm_types::{Backoff, Mono, PartitionIndex, Str};
use klamm_world::World;
use parking_lot::Mutex;
use std::{collections::BTreeSet, time::Duration};
use tokio::sync::Notify;

const PAUSES: Backoff = Backoff::new(Duration::from_millis(1), Duration::from_millis(50));

pub(super) type Partitions = BTreeSet<(Str, PartitionIndex)>;

#[derive(Default)]
struct State {
    held_until: Mono,
    /// A broker that stops holds commits across rounds.
    stopped_until: Mono,
    /// The requests that have passed the gate, and have no answer yet.
    requests: usize,
    /// The partitions that were sent markers since the hold. `None` outside of a sample.
    deliveries: Option<Partitions>,
}

/// The transaction coordinators of a broker report their commits here.
pub struct CommitGate {
    world: World,
    state: Mutex<State>,
    opened: Notify,
}

struct Passed<'a>(&'a CommitGate);

impl Drop for Passed<'_> {
    fn drop(&mut self) {
        self.0.state.lock().requests -= 1;
    }
}

impl CommitGate {
    pub(crate) fn new(world: World) -> Self {
        Self { world, state: Mutex::default(), opened: Notify::new() }
    }

    /// Waits while a restore point is sampled. The request for a commit keeps the result until it has its answer.
    pub async fn pass(&self) -> impl Drop {
        loop {
            let opened = self.opened.notified();
            let until = {
                let mut state = self.state.lock();
                let until = state.held_until.max(state.stopped_until);
                if until <= self.world.clock.now().mono {
                    state.requests += 1;
                    return Passed(self);
                }
                until
            };
            let _ = self.world.deadline(until, opened).await;
        }
    }

    /// Must be called before the markers of a commit are sent.
    pub fn note_delivery<'a>(&self, partitions: impl Iterator<Item = (&'a Str, PartitionIndex)>) {
        if let Some(deliveries) = &mut self.state.lock().deliveries {
            deliveries.extend(partitions.map(|(topic, index)| (topic.clone(), index)));
        }
    }

    pub(super) fn take_deliveries(&self) -> Partitions {
        self.state.lock().deliveries.take().unwrap_or_default()
    }

    pub(super) fn hold_until(&self, until: Mono) {
        self.state.lock().held_until = until;
        self.opened.notify_waiters();
    }

    pub(super) fn stop_until(&self, until: Mono) {
        self.state.lock().stopped_until = until;
        self.opened.notify_waiters();
    }
}

/// Waits for the markers of running commits, but not beyond `deadline`, and not again for the `stuck` ones. Returns the
/// partitions that still lack one, or `None` if a coordinator cannot tell. The gate notes all later deliveries.
pub(super) async fn settle(
    broker: &dyn Host,
    stuck: &mut BTreeSet<Str>,
    deadline: Mono,
) -> Option<Partitions> {
    let gate = &broker.bucket().commits;
    let mut pauses = PAUSES;
    loop {
        let is_quiet = gate.state.lock().requests == 0;
        gate.state.lock().deliveries = Some(Partitions::new());
        let ids = broker.committing_ids().await?;

        if is_quiet && ids.iter().all(|id| stuck.contains(id)) || broker.now() >= deadline {
            let mut lacking = Partitions::new();
            for id in &ids {
                lacking.extend(broker.unmarked_partitions(id).await?);
            }

            *stuck = ids.into_iter().collect();
            return Some(lacking);
        }
        broker.world().sleep(pauses.next_pause()).await;
    }
}
