//! Makes restore points of samples, so that no partition holds back another (docs/internals/bucket.md).
//!
//! 1. A partition that has just become late gets a grace period. Most delays end within it, and the point is exact.
//! 2. After it, the point lists the partition as late, and copies its newest earlier mark.
//! 3. A sample whose uploads go on stays *unfinished*. Otherwise a partition that is always slower than the grace
//!    period would never get a newer mark.
//! 4. When a topic of such a sample is complete, its point is written again as a *revision*. So a slow topic still has
//!    exact points, and so has the cluster.

#[cfg(test)]
mod tests;

use crate::{Delay, JournalRef, LatePartition, Point, PointRef, Report, Sample, Uploads, mutants, names};
use klamm_types::{BrokerId, TopicIdPartition, invariant};
use std::collections::{BTreeMap, BTreeSet};

/// Each has the marks of all partitions in memory. Further slow topics wait for a free place.
const UNFINISHED_MAX: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// No partition is late, or only those that have had their grace period.
    Ready,
    /// Waiting may give a better point.
    Uploading,
    /// A new sample may give a better point.
    Disturbed,
}

/// What is left of the grace period.
#[derive(Clone, Copy, Debug)]
pub struct Patience {
    pub for_sample: bool,
    pub for_uploads: bool,
}

#[derive(Debug)]
struct Unfinished {
    sample: Sample,
    /// The name in the history.
    first: PointRef,
    last: PointRef,
    /// The content of `last`.
    written: Point,
    is_in_history: bool,
}

#[derive(Debug)]
pub struct Revision {
    pub round: u64,
    pub reference: PointRef,
    pub point: Point,
}

#[derive(Debug, Default)]
pub struct Series {
    /// The newest point of the history.
    pub previous: Option<(PointRef, Point)>,
    /// Oldest first.
    unfinished: Vec<Unfinished>,
}

/// The place from which a late partition gets its mark.
struct Base<'a> {
    reference: PointRef,
    point: &'a Point,
    journals: &'a [JournalRef],
}

impl Series {
    /// Forgets a point whose entry was not written. `newest` is the point of the last entry.
    pub fn follow_history(&mut self, newest: Option<PointRef>) {
        self.previous.take_if(|(reference, _)| Some(*reference) != newest);
        self.unfinished.retain_mut(|one| {
            one.is_in_history |= Some(one.first) == newest;
            one.is_in_history
        });
    }

    #[must_use]
    pub fn unfinished_rounds(&self) -> Vec<u64> {
        self.unfinished.iter().map(|one| one.sample.round).collect()
    }

    pub fn add_report(&mut self, current: &mut Sample, node: BrokerId, report: &Report, first_period: u32) {
        current.add_unconfirmed(&report.unconfirmed);

        let forgotten = Uploads::default();
        for sample in self.unfinished.iter_mut().map(|one| &mut one.sample).chain([current]) {
            sample.add_uploads(node, report.uploads.get(&sample.round).unwrap_or(&forgotten), first_period);
        }
    }

    #[must_use]
    pub fn readiness(&self, sample: &Sample, patience: Patience) -> Readiness {
        let mut readiness = Readiness::Ready;
        for (id, delay) in sample.late() {
            let before = self.previous.as_ref().and_then(|(_, point)| point.lag.late.get(&id));

            if delay == Delay::Uploading {
                let is_known = self.unfinished.iter().any(|one| one.sample.awaited.contains_key(&id));
                if patience.for_uploads && !is_known {
                    readiness = Readiness::Uploading;
                }
            } else if patience.for_sample && before.is_none_or(|late| late.delay != delay) {
                return Readiness::Disturbed;
            }
        }
        readiness
    }

    /// The next revision to write. The points that were sampled before `kept` have expired.
    #[must_use]
    pub fn due_revision(&self, kept: u64) -> Option<Revision> {
        self.unfinished.iter().filter(|one| one.first.sampled >= kept).find_map(Unfinished::revision)
    }

    /// `is_written` is false if an earlier attempt has taken the name, perhaps with fewer marks.
    pub fn note_revision(&mut self, revision: Revision, is_written: bool) {
        if let Some(one) = self.unfinished.iter_mut().find(|one| one.sample.round == revision.round) {
            one.last = revision.reference;
            if is_written {
                one.written = revision.point;
            }
        }
    }

    /// Returns the point without its metadata. `first_period` is the one that the previous point needs.
    #[must_use]
    pub fn compose(&self, sample: &Sample, first_period: u32) -> Point {
        let mut point = sample.stored.clone();
        let mut base_journals = BTreeMap::new();
        let mut needed_period = u32::MAX;

        for (id, delay) in sample.late() {
            let base = self.base_of(id).filter(|_| delay != Delay::Commit);
            point
                .lag
                .late
                .insert(id, LatePartition { delay, base: base.as_ref().map(|base| base.reference) });

            if let Some(base) = base {
                point.copy_partition(id, base.point);
                needed_period = needed_period.min(names::period_of(base.reference.sampled));

                // the list of a sample only grows
                let journals = base_journals.entry(base.reference.sampled).or_insert(base.journals);
                *journals = std::cmp::max_by_key(*journals, base.journals, |list| list.len());
            } else if delay != Delay::Commit {
                needed_period = first_period;
            }
        }
        if point.is_exact() {
            return point;
        }

        for (sampled, journals) in base_journals {
            point.add_journals(journals);
            point.lag.base_journals.insert(sampled, journals.to_vec());
        }
        for one in &self.unfinished {
            point.lag.unfinished.push(one.first);
            needed_period =
                one.sample.stored.journals.iter().map(|one| one.period).fold(needed_period, u32::min);
        }
        point.lag.needed_period = needed_period.max(first_period);
        point.lag.own_journals.clone_from(&sample.stored.journals);
        point.lag.unfinished_round = (!sample.awaited.is_empty()).then_some(sample.round);
        point.lag.last_exact = self.last_exact();

        let mut copied = point.marks.iter().filter(|(id, mark)| sample.stored.marks.get(*id) != Some(*mark));
        invariant("a_mark_of_another_moment_is_late", copied.all(|(id, _)| point.lag.late.contains_key(id)));
        point
    }

    fn base_of(&self, id: TopicIdPartition) -> Option<Base<'_>> {
        let uploaded =
            self.unfinished.iter().filter(|one| one.sample.stored.marks.contains_key(&id)).map(|one| Base {
                reference: one.first,
                point: &one.sample.stored,
                journals: &one.sample.stored.journals,
            });

        uploaded.chain(self.base_in_previous(id)).max_by_key(|base| base.reference.sampled)
    }

    fn base_in_previous(&self, id: TopicIdPartition) -> Option<Base<'_>> {
        let (reference, point) = self.previous.as_ref()?;

        let Some(late) = point.lag.late.get(&id).filter(|late| late.delay != Delay::Commit) else {
            let journals = if point.is_exact() { &point.journals } else { &point.lag.own_journals };
            return Some(Base { reference: *reference, point, journals });
        };

        let reference = late.base.filter(|_| !mutants::ForgetLateMarks.active())?;
        Some(Base { reference, point, journals: point.lag.base_journals.get(&reference.sampled)? })
    }

    fn last_exact(&self) -> Option<PointRef> {
        let (reference, previous) = self.previous.as_ref()?;
        let known = if previous.is_exact() { Some(*reference) } else { previous.lag.last_exact };
        let revised = self.unfinished.iter().filter(|one| one.written.is_exact()).map(|one| one.first);

        revised.chain(known).max_by_key(|point| point.sampled)
    }

    /// Notes a written point. Of the unfinished samples, the oldest for each topic stays.
    pub fn add_point(&mut self, sample: Sample, reference: PointRef, point: Point) {
        for one in &mut self.unfinished {
            one.sample
                .awaited
                .retain(|id, _| sample.delays.get(id).is_some_and(|delay| *delay != Delay::Offline));
        }
        if point.lag.unfinished_round.is_some() {
            let written = point.clone();
            self.unfinished.push(Unfinished {
                sample,
                first: reference,
                last: reference,
                written,
                is_in_history: false,
            });
        }

        let mut topics = BTreeSet::new();
        self.unfinished.retain(|one| {
            let known = topics.len();
            topics.extend(one.sample.awaited_topics());
            topics.len() > known
        });
        self.unfinished.truncate(UNFINISHED_MAX);
        self.previous = Some((reference, point));
    }
}

impl Unfinished {
    /// `None` unless the uploads of another topic have ended.
    fn revision(&self) -> Option<Revision> {
        let still_late = self.sample.late();
        let awaited = self.sample.awaited_topics();
        let has_arrived =
            |id: &&TopicIdPartition| !still_late.contains_key(*id) && !awaited.contains(&id.topic);

        let mut arrived = self.written.lag.late.keys().filter(has_arrived).peekable();
        arrived.peek()?;

        let mut point = self.written.clone();
        point.add_journals(&self.sample.stored.journals);
        for id in arrived {
            point.copy_partition(*id, &self.sample.stored);
            point.lag.late.remove(id);
        }

        invariant("an_exact_revision_has_all_uploads", !point.is_exact() || still_late.is_empty());
        Some(Revision { round: self.sample.round, reference: self.last.next_revision(), point })
    }
}
