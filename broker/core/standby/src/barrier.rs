//! Releases all progress of the source, so that none is ahead of the output that was acknowledged before it. Progress
//! is the offsets of groups and connectors, and the log starts: Kafka Streams deletes the input that it has committed.
//!
//! 1. A [`Sample`] reads the log starts, the offsets, and then the high watermarks of all topics. A pipeline makes
//!    progress only after its output is acknowledged, so that output is below these high watermarks. They are the
//!    *barrier*.
//! 2. The barrier is reached when each copy has committed its records, and none is in a transaction that a failover
//!    would abort. The copy must also have been compared with the source since the sample, or its offsets could be
//!    those of records that the source has replaced.
//! 3. Then the coordinators commit the offsets, and the topics of connector offsets are copied up to their own ends
//!    in the sample.
//! 4. Once the offsets are committed, the log starts move up to those in the sample.
//!
//! A transaction that its coordinator calls ongoing after the offsets were read has acknowledged no output, so it may
//! stay open. The producer's earlier transactions were complete by then, so their markers are below the barrier. The
//! log alone proves nothing, because markers are written after the commit is acknowledged.
//!
//! Records that the source deletes before they are copied may be the output of one stage and the input of the next.
//! They may be missing only below the log starts of the sample, because only then is their own output below the
//! barrier.
//!
//! A newer sample replaces a pending barrier only if that cannot be reached, or waits in vain, because a standby that
//! lags would reach none. To give a barrier up is always safe.

use crate::{
    GroupOffsets, GroupOutcome, Position, Release, Sample, Standing, Supervisor, TopicOffsets, TopicSample,
    mutants, supervisor::Observed,
};
use klamm_metadata::{
    Image,
    decide::standby::{Role, Stop},
};
use klamm_types::{BrokerId, Offset, PartitionIndex, Str, TopicId, invariant};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

#[derive(Debug)]
pub(crate) struct Barrier {
    id: u64,
    pub sample: Arc<Sample>,
    /// Demoted topics get no output while the source is a standby itself.
    ignores_demoted: bool,
    deleted: BTreeSet<Str>,
    /// The groups that are not done. `None` until the barrier is reached.
    pub groups: Option<BTreeMap<String, GroupOffsets>>,
    uncopied_groups: BTreeMap<String, GroupOutcome>,
}

/// The reason why a partition has not reached a barrier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shortfall {
    NoCopy,
    Stopped,
    Behind,
    OpenTransaction,
    Missed,
}

impl Shortfall {
    pub(crate) fn text(self) -> &'static str {
        match self {
            Self::NoCopy => "does not follow the source yet",
            Self::Stopped => "is stopped",
            Self::Behind => "is behind",
            Self::OpenTransaction => "has an open transaction",
            Self::Missed => "lacks records that the source has deleted meanwhile",
        }
    }
}

impl Observed {
    /// Returns true if all transactions before `end` have ended, except those of the `undecided` producers.
    fn is_stable(&self, end: Offset, undecided: &BTreeSet<i64>) -> bool {
        let is_harmless = |(producer, first): &(i64, i64)| *first >= end.0 || undecided.contains(producer);
        let known = self.transactions.as_ref().filter(|known| known.log_end >= end.0);

        self.report.stable >= end.0 || known.is_some_and(|known| known.open.iter().all(is_harmless))
    }

    fn has_missed(&self, start: Offset, end: Offset) -> bool {
        let overlaps = |(from, to): &(i64, i64)| start.0.max(*from) < end.0.min(*to);
        self.report.missed.iter().any(overlaps) && !mutants::PassBarrierOverGap.active()
    }
}

impl Barrier {
    pub(crate) fn take_outcomes(&mut self, id: u64, outcomes: BTreeMap<String, GroupOutcome>) {
        let Some(groups) = self.groups.as_mut().filter(|_| id == self.id) else { return };
        for (group, outcome) in outcomes {
            if groups.remove(&group).is_some() && outcome != GroupOutcome::Copied {
                self.uncopied_groups.insert(group, outcome);
            }
        }
    }

    pub(crate) fn release(
        &self,
        image: &Image,
        broker: BrokerId,
        coordinator_of: impl Fn(&str) -> Option<BrokerId>,
    ) -> Option<Release> {
        let exists = |id: &str| id.parse().is_ok_and(|id| image.topic_by_id(TopicId(id)).is_some());
        let mut release = Release { id: self.id, groups: BTreeMap::new() };

        for (group, offsets) in
            self.groups.as_ref()?.iter().filter(|(id, _)| coordinator_of(id) == Some(broker))
        {
            let mut offsets = offsets.clone();
            offsets.topics.retain(|id, _| exists(id));
            release.groups.insert(group.clone(), offsets);
        }
        Some(release)
    }
}

impl Supervisor {
    pub(crate) fn offer_barrier(&mut self, image: &Image, sample: Arc<Sample>, ignores_demoted: bool) {
        if let Some(pending) = &mut self.barrier {
            let mut is_void = false;
            for (name, old) in &pending.sample.topics {
                match sample.topics.get(name).filter(|new| new.id == old.id) {
                    // The source has lost records, so the barrier may never be reached.
                    Some(new) => is_void |= old.ends.iter().zip(&new.ends).any(|(old, new)| new < old),
                    None => drop(pending.deleted.insert(name.clone())),
                }
            }
            if is_void {
                self.barrier = None;
            }
        }

        if self.barrier.as_ref().is_none_or(|pending| self.is_superseded(image, pending, &sample)) {
            self.barriers_begun += 1;
            self.barrier = Some(Barrier {
                id: u64::from(self.epoch.0.cast_unsigned()) << 32 | u64::from(self.barriers_begun),
                sample,
                ignores_demoted,
                deleted: BTreeSet::new(),
                groups: None,
                uncopied_groups: BTreeMap::new(),
            });
        }
        self.advance_barrier(image);
    }

    fn is_superseded(&self, image: &Image, pending: &Barrier, newer: &Sample) -> bool {
        match self.shortfall(image, pending).filter(|_| pending.groups.is_none()) {
            Some((_, _, Shortfall::Missed)) => true,
            Some((name, index, Shortfall::OpenTransaction)) => {
                let observed = image.topic(&name).and_then(|topic| self.observed(topic.id, index));
                let end = pending.sample.topics[&name].ends[index.0 as usize];
                observed.is_some_and(|one| one.is_stable(end, &newer.undecided))
            }
            _ => false,
        }
    }

    pub(crate) fn advance_barrier(&mut self, image: &Image) {
        let Some(mut barrier) = self.barrier.take().filter(|_| Role::is_standby(image)) else { return };

        if barrier.groups.is_none()
            && (self.shortfall(image, &barrier).is_none() || mutants::CommitOffsetsBeforeRecords.active())
        {
            barrier.groups = Some(self.open_barrier(image, &mut barrier.sample));
        }
        if barrier.groups.as_ref().is_none_or(|groups| !groups.is_empty()) {
            self.barrier = Some(barrier);
            return;
        }

        let is_later = self.copied.as_ref().is_none_or(|copied| copied.began <= barrier.sample.began);
        invariant("offsets_are_copied_in_their_order", is_later);
        for (name, topic) in &barrier.sample.topics {
            if topic.starts.iter().any(|start| start.0 > 0)
                && let Standing::Copied(copy) = self.standing(image, name, topic.id)
            {
                self.starts.insert(copy, topic.starts.clone());
            }
        }
        self.copied = Some(barrier.sample);
        self.uncopied_groups = barrier.uncopied_groups;
    }

    /// The first partition that has not reached the barrier.
    pub(crate) fn shortfall(
        &self,
        image: &Image,
        barrier: &Barrier,
    ) -> Option<(Str, PartitionIndex, Shortfall)> {
        let topics = barrier.sample.topics.iter().filter(|(name, _)| !barrier.deleted.contains(*name));

        topics.filter(|(name, _)| !self.selection.holds(name)).find_map(|(name, topic)| {
            // A partition that has never been written has no output.
            let mut written = topic.indexed_ends().filter(|(_, end)| end.0 > 0).peekable();
            let first = written.peek()?.0;

            let (index, shortfall) = match self.standing(image, name, topic.id) {
                Standing::Copied(_) => {
                    self.shortfall_of(image, name, written, &barrier.sample, &barrier.sample.undecided)?
                }
                Standing::Demoted if barrier.ignores_demoted => return None,
                Standing::Missing | Standing::Demoted | Standing::Rejoining => (first, Shortfall::NoCopy),
                Standing::Excluded | Standing::Recreated | Standing::NameTaken | Standing::Promoted => {
                    return None;
                }
            };
            Some((name.clone(), index, shortfall))
        })
    }

    /// The first partition of a copy that lacks something below its end in `sample`. The transactions of the
    /// `undecided` producers may be open.
    pub(crate) fn shortfall_of(
        &self,
        image: &Image,
        name: &Str,
        mut ends: impl Iterator<Item = (PartitionIndex, Offset)>,
        sample: &Sample,
        undecided: &BTreeSet<i64>,
    ) -> Option<(PartitionIndex, Shortfall)> {
        if let Some(index) = Stop::all(image, name).into_keys().next() {
            return Some((index, Shortfall::Stopped));
        }

        let copy = image.topic(name).map(|topic| topic.id).unwrap_or_default();
        let starts = &sample.topics.get(name)?.starts;
        ends.find_map(|(index, end)| {
            let start = starts.get(index.0 as usize).copied().unwrap_or(Offset(0));
            let shortfall = match self.observed(copy, index) {
                None => Shortfall::NoCopy,
                Some(one) if one.report.stop.is_some() => Shortfall::Stopped,
                Some(one) if Offset(one.report.end) < end => Shortfall::Behind,
                Some(one) if !one.is_stable(end, undecided) => Shortfall::OpenTransaction,
                Some(one) if one.checked < Some(sample.ended) => Shortfall::Behind,
                Some(one) if one.has_missed(start, end) => Shortfall::Missed,
                Some(_) => return None,
            };
            Some((index, shortfall))
        })
    }

    /// The offsets that a group gets in a copy. That is shorter than the sample if the source has deleted the topic
    /// since.
    fn within_copy(&self, copy: TopicId, theirs: &TopicSample, offsets: &TopicOffsets) -> TopicOffsets {
        let limited = offsets.iter().filter_map(|(index, position)| {
            let sampled = theirs.ends.get(usize::try_from(*index).ok()?)?.0;
            let end = match self.observed(copy, PartitionIndex(*index)) {
                None if sampled > 0 => return None,
                observed => observed.map_or(0, |one| one.report.end),
            };

            // An offset that lies beyond the end in the source too is no position in the log, and stays as it is.
            let offset = if end < sampled { position.offset.min(end) } else { position.offset };
            Some((*index, Position { offset, ..position.clone() }))
        });
        limited.collect()
    }

    /// Lets the offsets of connectors pass, and returns those of the groups. Topics without a copy lose their progress
    /// in `sample`, so that it never counts as copied.
    fn open_barrier(&mut self, image: &Image, sample: &mut Arc<Sample>) -> BTreeMap<String, GroupOffsets> {
        let mut groups = BTreeMap::<String, GroupOffsets>::new();
        let mut uncopied = Vec::new();
        for (name, topic) in sample.topics.iter().filter(|(_, topic)| !topic.is_new) {
            let copy = match self.standing(image, name, topic.id) {
                Standing::Copied(copy) => copy,
                Standing::Missing | Standing::Demoted | Standing::Rejoining => {
                    uncopied.push(name.clone());
                    continue;
                }
                _ => continue,
            };
            if self.selection.holds(name) {
                self.limits.insert(copy, topic.ends.clone());
            }

            for (group, offsets) in &topic.groups {
                let all = groups.entry(group.to_string()).or_default();
                all.is_share = sample.share_groups.contains(group);
                all.topics.insert(copy.to_string(), self.within_copy(copy, topic, offsets));
            }

            // Only the answer of a group's coordinator proves that an offset is gone.
            let before = self.copied.as_ref().and_then(|copied| copied.topics.get(name));
            for (group, offsets) in before.iter().filter(|one| one.id == topic.id).flat_map(|one| &one.groups)
            {
                if sample.read_groups.contains(group) {
                    let all = groups.entry(group.to_string()).or_default();
                    let now = all.topics.entry(copy.to_string()).or_default();
                    let remaining = topic.groups.get(group);
                    for partition in offsets.keys() {
                        if remaining.is_none_or(|remaining| !remaining.contains_key(partition)) {
                            now.insert(*partition, Position::deleted());
                        }
                    }
                }
            }
        }

        for name in uncopied {
            if let Some(topic) = Arc::make_mut(sample).topics.get_mut(&name) {
                topic.starts.clear();
                topic.groups.clear();
            }
        }
        groups
    }

    /// The groups to ask for by name if the source does not list them. They may be deleted, or only hidden.
    #[must_use]
    pub fn known_groups(&self) -> BTreeSet<Str> {
        let mut groups = BTreeSet::new();
        for sample in self.copied.iter().chain(self.barrier.as_ref().map(|barrier| &barrier.sample)) {
            let all =
                sample.topics.values().flat_map(|topic| topic.groups.keys()).chain(&sample.hidden_groups);
            groups.extend(all.filter(|group| !sample.share_groups.contains(*group)).cloned());
        }
        groups
    }
}

#[cfg(test)]
mod tests;
