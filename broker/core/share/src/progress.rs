//! The stored part of a share partition. Locks are not in it.

use crate::Discards;
use klamm_types::Offset;
use std::collections::{BTreeMap, BTreeSet};

/// Kafka's number for the state of a record. A coordinator keeps numbers that it does not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeliveryState(pub i8);

impl DeliveryState {
    pub const AVAILABLE: Self = Self(0);
    pub const ACKNOWLEDGED: Self = Self(2);
    /// The record waits for its copy in the dead-letter topic (KIP-1191).
    pub const ARCHIVING: Self = Self(3);
    pub const ARCHIVED: Self = Self(4);
}

/// Consecutive records with the same state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateBatch {
    pub first: Offset,
    pub last: Offset,
    pub state: DeliveryState,
    pub deliveries: i16,
}

/// The progress of a group in a partition, or a change of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// All earlier records are finished. `NONE` until `share.auto.offset.reset` has been applied.
    pub start: Offset,
    /// The number of finished records from `start` on, or −1 if it is unknown.
    pub finished: i32,
    /// Records without a batch have not been delivered.
    pub batches: Vec<StateBatch>,
    pub discards: Discards,
    /// Counts the changes that have replaced the whole progress. Only those can undo something. The changes of Kafka's
    /// leaders and of the last release have −1.
    pub generation: i32,
    /// This change replaces the progress of all earlier generations.
    pub is_whole: bool,
}

impl Progress {
    /// The progress of a group that has read nothing from `start` on.
    #[must_use]
    pub fn at(start: Offset) -> Self {
        Self {
            start,
            finished: if start == Offset::NONE { -1 } else { 0 },
            batches: Vec::new(),
            discards: Discards::default(),
            generation: 0,
            is_whole: false,
        }
    }

    /// Forgets the records from `end` on, which a restored partition lacks. Others will get their offsets.
    pub fn cut(&mut self, end: Offset) {
        self.discards.retain(Offset(0)..end);
        if self.start > end || self.batches.iter().any(|batch| batch.last >= end) {
            self.start = self.start.min(end);
            self.finished = 0;
            self.batches.retain(|batch| batch.first < end);
            self.batches.iter_mut().for_each(|batch| batch.last = batch.last.min(Offset(end.0 - 1)));
        }
    }

    /// Applies a change. Of two states of a record, the one with more deliveries wins, and then the higher number. So
    /// the order of changes does not matter for the batches, and a change may be applied twice.
    pub(crate) fn merge(&mut self, change: &Self) {
        if change.start != Offset::NONE {
            self.start = change.start;
        }
        self.finished = change.finished;
        self.discards.extend(change.discards.iter());

        // Records that wait for their redelivery leave thousands of batches, and a change touches few of them.
        let changed = flatten(change.batches.iter(), self.start);
        let is_touched = |batch: &mut StateBatch| {
            let next = changed.partition_point(|one| one.last.0.saturating_add(1) < batch.first.0);
            batch.first < self.start
                || changed.get(next).is_some_and(|one| one.first.0 <= batch.last.0.saturating_add(1))
        };
        let touched: Vec<_> = self.batches.extract_if(.., is_touched).collect();
        self.batches.extend(flatten(touched.iter().chain(&changed), self.start));
        self.batches.sort_by_key(|batch| batch.first);
    }
}

/// Returns batches in order that do not overlap, from `start` on. Equal neighbours become one.
pub(crate) fn flatten<'a>(batches: impl Iterator<Item = &'a StateBatch>, start: Offset) -> Vec<StateBatch> {
    let mut edges: BTreeMap<i128, Vec<(i16, DeliveryState, usize)>> = BTreeMap::new();
    for (index, batch) in batches.enumerate() {
        let first = if start == Offset::NONE { batch.first } else { batch.first.max(start) };
        if first <= batch.last {
            for edge in [i128::from(first.0), i128::from(batch.last.0) + 1] {
                edges.entry(edge).or_default().push((batch.deliveries, batch.state, index));
            }
        }
    }
    let mut flat: Vec<StateBatch> = Vec::new();
    let (mut open, mut from) = (BTreeSet::new(), 0);
    for (edge, toggled) in edges {
        if let Some(&(deliveries, state, _)) = open.last() {
            // both are offsets of a batch, so they fit
            let (first, last) = (Offset(from as i64), Offset((edge - 1) as i64));
            match flat.last_mut() {
                Some(one) if (one.deliveries, one.state, one.last.plus(1)) == (deliveries, state, first) => {
                    one.last = last;
                }
                _ => flat.push(StateBatch { first, last, state, deliveries }),
            }
        }
        for batch in toggled {
            if !open.remove(&batch) {
                open.insert(batch);
            }
        }
        from = edge;
    }
    flat
}

/// Converts between [`StateBatch`] and the structure of that name in a module of the protocol.
macro_rules! convert {
    ($($module:ident),*) => {$(
        impl From<&klamm_protocol::$module::StateBatch> for StateBatch {
            fn from(batch: &klamm_protocol::$module::StateBatch) -> Self {
                Self {
                    first: Offset(batch.first_offset),
                    last: Offset(batch.last_offset),
                    state: DeliveryState(batch.delivery_state),
                    deliveries: batch.delivery_count,
                }
            }
        }

        impl From<&StateBatch> for klamm_protocol::$module::StateBatch {
            fn from(batch: &StateBatch) -> Self {
                Self {
                    first_offset: batch.first.0,
                    last_offset: batch.last.0,
                    delivery_state: batch.state.0,
                    delivery_count: batch.deliveries,
                }
            }
        }
    )*};
}

convert!(
    share_snapshot_value,
    share_update_value,
    read_share_group_state_response,
    write_share_group_state_request
);

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{prelude::*, test_runner::RngSeed};

    fn any_batch() -> impl Strategy<Value = StateBatch> {
        (0..30i64, 0..30i64, 0..5i8, 0..3i16).prop_map(|(first, last, state, deliveries)| StateBatch {
            first: Offset(first),
            last: Offset(last),
            state: DeliveryState(state),
            deliveries,
        })
    }

    fn state_of(batches: &[StateBatch], offset: i64) -> Option<(i16, DeliveryState)> {
        let covering = batches.iter().filter(|batch| (batch.first.0..=batch.last.0).contains(&offset));
        covering.map(|batch| (batch.deliveries, batch.state)).max()
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(932), ..ProptestConfig::default() })]

        #[test]
        fn a_merge_of_the_touched_batches_equals_that_of_all(
            old in prop::collection::vec(any_batch(), 0..8),
            new in prop::collection::vec(any_batch(), 0..4),
            start in 0..30i64,
        ) {
            let mut progress = Progress { batches: flatten(old.iter(), Offset(0)), ..Progress::at(Offset(0)) };
            progress.merge(&Progress { batches: new.clone(), ..Progress::at(Offset(start)) });
            prop_assert_eq!(progress.batches, flatten(old.iter().chain(&new), Offset(start)));
        }

        #[test]
        fn each_record_keeps_its_latest_state(batches in prop::collection::vec(any_batch(), 0..8), start in -1..30i64) {
            let flat = flatten(batches.iter(), Offset(start));
            for offset in 0..30 {
                prop_assert_eq!(state_of(&flat, offset), state_of(&batches, offset).filter(|_| offset >= start));
            }
            for pair in flat.windows(2) {
                let is_equal = (pair[0].state, pair[0].deliveries) == (pair[1].state, pair[1].deliveries);
                prop_assert!(pair[0].last.plus(i64::from(is_equal)) < pair[1].first);
            }
        }
    }

    #[test]
    fn a_batch_may_end_at_the_largest_offset() {
        let batch =
            StateBatch { first: Offset(5), last: Offset(i64::MAX), state: DeliveryState(2), deliveries: 1 };
        assert_eq!(flatten([batch, batch].iter(), Offset(0)), [batch]);
    }
}
