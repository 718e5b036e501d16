//! The topics that the leader of a group has divided.
//!
//! The leader's broker may not know a new topic or its new partitions yet, while the other members do. They then see no
//! change and never join again. So the leader keeps comparing, and starts a rebalance when there are more partitions.

use crate::Cluster;
use klamm_types::{Mono, Str};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};

/// Brokers are rarely behind for long. So the pause between two comparisons is the age of the assignment, up to this.
const PAUSE_MAX: Duration = Duration::from_secs(60);

pub(crate) struct AssignedTopics {
    /// The number of partitions of each subscribed topic. It is 0 for an unknown one.
    counts: BTreeMap<Str, usize>,
    assigned_at: Mono,
    next_comparison: Mutex<Mono>,
}

impl AssignedTopics {
    pub(crate) fn new(now: Mono, counts: BTreeMap<Str, usize>) -> Self {
        Self { counts, assigned_at: now, next_comparison: Mutex::new(now) }
    }

    /// Returns true if some partitions have no member. Without an answer within `patience`, a later call asks again.
    pub(crate) async fn have_grown(&self, cluster: &Cluster, patience: Duration) -> bool {
        let now = cluster.now();
        if self.counts.is_empty() || now < *self.next_comparison.lock() {
            return false;
        }

        let names: Vec<Str> = self.counts.keys().cloned().collect();
        let found = cluster.world().deadline(now.plus(patience), cluster.metadata(Some(&names))).await;
        let mut topics = found.iter().flatten().flat_map(|metadata| &metadata.topics);
        let have_grown = topics
            .any(|topic| self.counts.get(&topic.name).is_some_and(|count| *count < topic.partitions.len()));

        if !have_grown {
            let now = cluster.now();
            *self.next_comparison.lock() = now.plus(now.since(self.assigned_at).min(PAUSE_MAX));
        }
        have_grown
    }
}
