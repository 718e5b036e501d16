//! Finds the transactional producers of librdkafka that may have cached a broker that has left.
//!
//! 1. librdkafka caches the group coordinator for TxnOffsetCommit, and evicts it only after an error from it.
//! 2. From 2.10 on, it ends the thread of a broker that a Metadata response lacks, but leaves the cache as it is. The
//!    next `send_offsets_to_transaction` waits for that thread, without a timeout (librdkafka's issue 5511).
//! 3. It looks for the coordinator again when any of its connections closes during that wait.
//!
//! The wait begins with the response to AddOffsetsToTxn, so the transaction coordinator closes the connection after it.
//! Once for each departure is enough: leaders move before their broker is fenced, so the next lookup finds another one.

use klamm_metadata::{Delta, Image};
use klamm_types::{ProducerId, crc32c};
use parking_lot::Mutex;
use std::collections::BTreeSet;

/// Beyond this, all producers count as stale again. That costs each of them one connection.
const ENTRIES_MAX: usize = 100_000;

#[derive(Default)]
pub(crate) struct CoordinatorCaches {
    /// The producers that have started (`None`), or have looked up the group with this checksum, since the last
    /// departure. It is empty after a start, because this broker has left itself.
    fresh: Mutex<BTreeSet<(ProducerId, Option<u32>)>>,
}

impl CoordinatorCaches {
    /// A client may see the fencing of a broker before this one does. So the start of its shutdown counts too.
    pub(crate) fn apply_metadata(&self, before: &Image, after: &Image, delta: &Delta) {
        let has_left = |id: &_| match (before.broker(*id), after.broker(*id)) {
            (Some(old), Some(new)) if old.epoch == new.epoch => {
                !old.fenced && new.fenced || old.is_active() && !new.is_active()
            }
            (old, _) => old.is_some_and(|old| !old.fenced),
        };

        if delta.brokers.iter().any(has_left) {
            self.fresh.lock().clear();
        }
    }

    /// A producer that has just started has cached nothing.
    pub(crate) fn note_start(&self, producer: ProducerId) {
        self.insert(producer, None);
    }

    /// Returns true if the producer must be made to look up the coordinator of the group. It is fresh from then on.
    pub(crate) fn take_stale(&self, producer: ProducerId, group: &str) -> bool {
        let has_started = self.fresh.lock().contains(&(producer, None));
        !has_started && self.insert(producer, Some(crc32c(group.as_bytes())))
    }

    fn insert(&self, producer: ProducerId, group: Option<u32>) -> bool {
        let mut fresh = self.fresh.lock();
        if fresh.len() >= ENTRIES_MAX {
            fresh.clear();
        }
        fresh.insert((producer, group))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_producer_from_before_is_stale_once_for_each_group() {
        let caches = CoordinatorCaches::default();
        caches.note_start(ProducerId(1));

        for (producer, group, is_stale) in
            [(1, "a", false), (2, "a", true), (2, "a", false), (2, "b", true), (3, "a", true)]
        {
            assert_eq!(caches.take_stale(ProducerId(producer), group), is_stale, "{producer} {group}");
        }
    }
}
