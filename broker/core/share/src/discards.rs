//! The offsets of the records that a group has discarded in one partition. The records stay in their topic.

use klamm_types::Offset;
use std::ops::Range;

/// The most exact ranges of a share partition. Each takes 18 bytes of a snapshot, and 40 during its redelivery, so the
/// snapshot stays below the default limit of a batch.
pub(crate) const RANGES_MAX: usize = 10_000;

/// The reason why records are discarded, or go to the dead-letter topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    Rejected,
    Exhausted,
}

/// Records with the same cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Discard {
    pub offsets: Range<Offset>,
    pub cause: Cause,
    /// Set if several ranges were joined into this one. At most so many of its records are discarded.
    pub joined: Option<i64>,
}

impl Discard {
    #[must_use]
    pub fn records(&self) -> i64 {
        self.joined.unwrap_or(length(&self.offsets))
    }
}

/// A set of discarded records. Adding a range twice changes nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Discards([RangeSet; 2]);

const CAUSES: [Cause; 2] = [Cause::Rejected, Cause::Exhausted];

/// The records of one cause.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct RangeSet {
    /// They ascend, and do not touch each other.
    exact: Vec<Range<Offset>>,
    joined: Option<(Range<Offset>, i64)>,
}

impl Discards {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.iter().next().is_none()
    }

    pub fn iter(&self) -> impl Iterator<Item = Discard> {
        self.0.iter().zip(CAUSES).flat_map(|(set, cause)| {
            let joined = set.joined.iter().map(|(offsets, records)| (offsets, Some(*records)));
            let exact = set.exact.iter().map(|offsets| (offsets, None));
            joined.chain(exact).map(move |(offsets, joined)| Discard {
                offsets: offsets.clone(),
                cause,
                joined,
            })
        })
    }

    #[must_use]
    pub fn records(&self, cause: Cause) -> i64 {
        self.iter().filter(|one| one.cause == cause).map(|one| one.records()).sum()
    }

    /// Returns one joined range for each cause.
    #[must_use]
    pub fn summary(&self) -> Self {
        Self(self.0.each_ref().map(|set| RangeSet { exact: Vec::new(), joined: set.join(&set.exact) }))
    }

    /// Forgets the records outside of a range. Returns true if there were any.
    pub fn retain(&mut self, kept: Range<Offset>) -> bool {
        let mut has_changed = false;
        for set in &mut self.0 {
            has_changed |= !set.remove(Offset(i64::MIN)..kept.start).is_empty();
            has_changed |= !set.remove(kept.end..Offset(i64::MAX)).is_empty();

            let Some((offsets, records)) = set.joined.take() else { continue };
            let rest = intersect(&offsets, &kept);
            has_changed |= rest != offsets;
            set.joined = (!rest.is_empty()).then(|| (rest.clone(), records.min(length(&rest))));
        }
        has_changed
    }

    /// A joined range replaces the present one of its cause.
    pub(crate) fn add(&mut self, Discard { offsets, cause, joined }: Discard) {
        let set = &mut self.0[cause as usize];
        match joined {
            _ if offsets.is_empty() || offsets.start < Offset(0) => {}
            Some(records) => set.joined = Some((offsets, records)),
            None => set.insert(offsets),
        }
    }

    /// Removes and returns the exact ranges of a cause within `offsets`.
    pub(crate) fn take_exact(&mut self, cause: Cause, offsets: Range<Offset>) -> Vec<Range<Offset>> {
        self.0[cause as usize].remove(offsets)
    }

    /// Removes and returns the joined range of a cause, if all of it is within `offsets`.
    pub(crate) fn take_joined(
        &mut self,
        cause: Cause,
        offsets: &Range<Offset>,
    ) -> Option<(Range<Offset>, i64)> {
        self.0[cause as usize].joined.take_if(|(joined, _)| intersect(joined, offsets) == *joined)
    }

    /// Joins the oldest ranges if there are too many, and returns true then. It makes room for many more, because it
    /// causes a write of the whole state. Rejected records go first: their consumer has decided about them.
    pub(crate) fn bound(&mut self) -> bool {
        let ranges: usize = self.0.iter().map(|set| set.exact.len()).sum();
        if ranges <= RANGES_MAX {
            return false;
        }

        let mut excess = ranges - RANGES_MAX / 10 * 9;
        for set in &mut self.0 {
            let oldest: Vec<_> = set.exact.drain(..excess.min(set.exact.len())).collect();
            set.joined = set.join(&oldest);
            excess -= oldest.len();
        }
        true
    }
}

impl Extend<Discard> for Discards {
    fn extend<I: IntoIterator<Item = Discard>>(&mut self, discards: I) {
        discards.into_iter().for_each(|one| self.add(one));
    }
}

impl FromIterator<Discard> for Discards {
    fn from_iter<I: IntoIterator<Item = Discard>>(discards: I) -> Self {
        let mut all = Self::default();
        all.extend(discards);
        all
    }
}

impl RangeSet {
    fn insert(&mut self, new: Range<Offset>) {
        let from = self.exact.partition_point(|one| one.end < new.start);
        let to = self.exact.partition_point(|one| one.start <= new.end);
        let united = self.exact[from..to].iter().fold(new, |all, one| enclose(&all, one));
        self.exact.splice(from..to, [united]);
    }

    fn remove(&mut self, offsets: Range<Offset>) -> Vec<Range<Offset>> {
        let from = self.exact.partition_point(|one| one.end <= offsets.start);
        let to = self.exact.partition_point(|one| one.start < offsets.end);
        if offsets.is_empty() || from >= to {
            return Vec::new();
        }

        let rests = [self.exact[from].start..offsets.start, offsets.end..self.exact[to - 1].end];
        let touched = self.exact.splice(from..to, rests.into_iter().filter(|rest| !rest.is_empty()));
        touched.map(|one| intersect(&one, &offsets)).collect()
    }

    /// The joined range together with some exact ones.
    fn join(&self, exact: &[Range<Offset>]) -> Option<(Range<Offset>, i64)> {
        let all = exact.iter().map(|one| (one.clone(), length(one))).chain(self.joined.clone());
        all.reduce(|(all, records), (one, more)| (enclose(&all, &one), records.saturating_add(more)))
    }
}

fn length(offsets: &Range<Offset>) -> i64 {
    offsets.end.0 - offsets.start.0
}

fn intersect(a: &Range<Offset>, b: &Range<Offset>) -> Range<Offset> {
    a.start.max(b.start)..a.end.min(b.end)
}

fn enclose(a: &Range<Offset>, b: &Range<Offset>) -> Range<Offset> {
    a.start.min(b.start)..a.end.max(b.end)
}

/// Converts between [`Discard`] and `DiscardedRange` in a module of the protocol.
macro_rules! convert {
    ($($module:ident),*) => {$(
        impl From<&klamm_protocol::$module::DiscardedRange> for Discard {
            fn from(range: &klamm_protocol::$module::DiscardedRange) -> Self {
                Self {
                    offsets: Offset(range.first_offset)..Offset(range.last_offset.saturating_add(1)),
                    cause: if range.is_rejected { Cause::Rejected } else { Cause::Exhausted },
                    joined: (range.joined_records > 0).then_some(range.joined_records),
                }
            }
        }

        impl From<Discard> for klamm_protocol::$module::DiscardedRange {
            fn from(discard: Discard) -> Self {
                Self {
                    first_offset: discard.offsets.start.0,
                    last_offset: discard.offsets.end.0 - 1,
                    is_rejected: discard.cause == Cause::Rejected,
                    joined_records: discard.joined.unwrap_or(0),
                }
            }
        }
    )*};
}

convert!(
    share_snapshot_value,
    share_update_value,
    read_share_group_state_response,
    read_share_group_state_summary_response,
    write_share_group_state_request
);

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{prelude::*, test_runner::RngSeed};
    use std::collections::BTreeSet;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(932), ..ProptestConfig::default() })]

        #[test]
        fn ranges_are_a_set_of_offsets(steps in prop::collection::vec((0..4, 0..40i64, 0..12i64), 0..30)) {
            let (mut discards, mut model) = (Discards::default(), BTreeSet::new());
            let flat = |ranges: Vec<Range<Offset>>| {
                Vec::from_iter(ranges.iter().flat_map(|one| one.start.0..one.end.0))
            };

            for (kind, first, records) in steps {
                let (plain, offsets) = (first..first + records, Offset(first)..Offset(first + records));
                if kind == 0 {
                    let expected: Vec<_> = model.extract_if(plain, |_| true).collect();
                    prop_assert_eq!(flat(discards.take_exact(Cause::Rejected, offsets)), expected);
                } else {
                    discards.add(Discard { offsets, cause: Cause::Rejected, joined: None });
                    model.extend(plain);
                }

                let ranges: Vec<_> = discards.iter().map(|one| one.offsets).collect();
                prop_assert!(ranges.windows(2).all(|pair| pair[0].end < pair[1].start));
                prop_assert_eq!(flat(ranges), Vec::from_iter(model.clone()));
                prop_assert_eq!(discards.summary().records(Cause::Rejected), model.len() as i64);
            }
        }
    }
}
