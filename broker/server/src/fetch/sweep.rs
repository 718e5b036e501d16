//! Chooses the partitions of a fetch session that are read although nothing has marked them.

use klamm_partition::PartitionKey;
use klamm_storage::Limit;
use klamm_types::Mono;
use std::{collections::BTreeMap, time::Duration};

/// The time between two steps for a follower. Each read tells the leader that the follower is still in sync. An idle
/// follower fetches half as often (`replica.fetch.wait.max.ms`), so that each of its requests counts.
pub(super) const FOLLOWER_LOOKS_AGAIN: Duration = Duration::from_millis(250);

/// The time between two steps for a consumer. Some changes mark no partition, such as the failure of a disk.
pub(super) const CONSUMER_LOOKS_AGAIN: Duration = Duration::from_secs(10);

/// A step takes at least this many partitions. Only a larger session needs several steps for a round
/// (docs/internals/large-brokers.md).
const STEP_MIN: usize = 1000;

#[derive(Debug)]
pub(super) struct Sweep {
    limit: Limit,
    last_step: Mono,
    /// The first partition of the next step. `None` for the first of the session.
    next: Option<PartitionKey>,
    /// The longest time for a round through all partitions.
    round_max: Duration,
}

impl Sweep {
    pub(super) fn new(now: Mono, limit: Limit, round_max: Duration) -> Self {
        Self { limit, last_step: now, next: None, round_max }
    }

    /// Returns the partitions that become due with a request: all of them if the client may read up to another limit
    /// than before.
    pub(super) fn step<'a, T>(
        &mut self,
        now: Mono,
        limit: Limit,
        partitions: &'a BTreeMap<PartitionKey, T>,
    ) -> Vec<(&'a PartitionKey, &'a T)> {
        let interval = if limit == Limit::End { FOLLOWER_LOOKS_AGAIN } else { CONSUMER_LOOKS_AGAIN };
        let elapsed = now.since(self.last_step);
        let count = if limit != self.limit || elapsed >= self.round_max.max(interval) {
            partitions.len()
        } else if elapsed >= interval {
            let part = elapsed.div_duration_f64(self.round_max);
            STEP_MIN.max((partitions.len() as f64 * part).ceil() as usize)
        } else {
            return Vec::new();
        };
        (self.limit, self.last_step) = (limit, now);
        let Some(first) = self.next.take().or_else(|| partitions.keys().next().cloned()) else {
            return Vec::new();
        };
        let mut round = partitions.range(&first..).chain(partitions.range(..&first));
        let step = round.by_ref().take(count).collect();
        self.next = round.next().map(|(key, _)| key.clone());
        step
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::{PartitionIndex, Str, TopicId};

    const ROUND_MAX: Duration = Duration::from_secs(5);

    /// Returns the size of the largest step, and the longest time for which a partition was not read.
    fn sweep(count: i32, pause: Duration) -> (usize, Duration) {
        let key =
            |at| PartitionKey { id: TopicId::default(), name: Str::from("t"), partition: PartitionIndex(at) };
        let partitions: BTreeMap<_, _> = (0..count).map(|at| (key(at), at as usize)).collect();
        let (mut sweep, mut now) = (Sweep::new(Mono(0), Limit::End, ROUND_MAX), Mono(0));
        let (mut read, mut largest, mut longest) = (vec![now; count as usize], 0, Duration::ZERO);
        while now.since(Mono(0)) < ROUND_MAX * 3 {
            now = now.plus(pause);
            longest = longest.max(now.since(*read.iter().min().unwrap()));
            let step = sweep.step(now, Limit::End, &partitions);
            largest = largest.max(step.len());
            step.into_iter().for_each(|(_, at)| read[*at] = now);
        }
        (largest, longest)
    }

    #[test]
    fn large_sessions_are_read_in_steps_within_a_round() {
        let (idle, busy) = (Duration::from_millis(500), Duration::from_millis(50));
        assert_eq!(sweep(1000, idle), (1000, idle));
        assert_eq!(sweep(1000, busy), (1000, FOLLOWER_LOOKS_AGAIN));
        assert_eq!(sweep(2500, idle), (1000, idle * 3));
        assert_eq!(sweep(30_000, idle), (3000, ROUND_MAX));
        assert_eq!(sweep(30_000, busy), (1500, ROUND_MAX));
        assert_eq!(sweep(30_000, ROUND_MAX * 2), (30_000, ROUND_MAX * 2));
    }
}
