//! The in-memory state of a standby's active controller. A new controller has it again after one round of reports
//! and one sample, so nothing here is needed for safety after its loss.

use crate::{
    GroupOutcome, Listing, OpenTransactions, Orders, PartitionReport, Report, Sample, Selection, Standing,
    access::Comparison, barrier::Barrier, topics::is_source,
};
use klamm_metadata::{
    Image, Resource, Topic,
    decide::{
        CONSUMER_OFFSETS, lineage,
        standby::{Mirror, Rejoin, RejoinStep, Stage},
    },
};
use klamm_types::{
    BrokerId, Fork, LeaderEpoch, Mono, Offset, PartitionIndex, Str, TopicId, TopicIdPartition,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// The command repeats its request more often. A promotion is never carried out after the command has ended.
const WISH_LASTS: Duration = Duration::from_secs(5);

/// The last report of a partition, with its ages as times.
#[derive(Clone, Debug, Default)]
pub(crate) struct Observed {
    pub report: PartitionReport,
    pub synced: Option<Mono>,
    pub checked: Option<Mono>,
    /// The latest reported transactions whose log end is committed.
    pub transactions: Option<OpenTransactions>,
}

#[derive(Debug, Default)]
pub struct Supervisor {
    pub epoch: LeaderEpoch,
    pub(crate) selection: Selection,
    pub(crate) partitions: BTreeMap<TopicIdPartition, Observed>,
    /// The brokers that have reported since the cluster is a standby.
    pub(crate) informed_brokers: BTreeSet<BrokerId>,
    pub(crate) listing: Option<Arc<Listing>>,
    /// The last two samples.
    pub(crate) previous: Option<Arc<Sample>>,
    pub(crate) latest: Option<Arc<Sample>>,
    pub(crate) barrier: Option<Barrier>,
    pub(crate) barriers_begun: u32,
    /// The last sample whose offsets are all committed.
    pub(crate) copied: Option<Arc<Sample>>,
    /// The released ends of connector offsets, and the released log starts, by the id of the copy.
    pub(crate) limits: BTreeMap<TopicId, Vec<Offset>>,
    pub(crate) starts: BTreeMap<TopicId, Vec<Offset>>,
    /// The groups that did not get their offsets from `copied`.
    pub(crate) uncopied_groups: BTreeMap<String, GroupOutcome>,
    /// The first and the last request of a planned promotion.
    pub(crate) wish: Option<(Mono, Mono)>,
    /// The reason why the last round has failed.
    pub(crate) source_error: Option<String>,
    pub(crate) topic_errors: BTreeMap<Str, String>,
    pub(crate) skipped_settings: BTreeMap<Str, Vec<String>>,
    pub(crate) differing_defaults: Vec<String>,
    pub(crate) access: Option<Comparison>,
    /// The ends beyond which a promoted topic must not grow in the source, by its id there.
    pub(crate) final_ends: BTreeMap<TopicId, Vec<Offset>>,
    /// The promoted topics that have clients in the source, and what these do.
    pub(crate) left_behind: Vec<(Str, String)>,
    /// The last rejoin for which each partition of `__consumer_offsets` has dropped its own offsets.
    pub(crate) dropped: BTreeMap<PartitionIndex, u64>,
    pub(crate) rejoin_errors: BTreeMap<Str, String>,
}

impl Supervisor {
    #[must_use]
    pub fn new(epoch: LeaderEpoch, selection: Selection) -> Self {
        Self { epoch, selection, ..Self::default() }
    }

    /// Its state is from an earlier time as a standby. The ids of its barriers must not repeat.
    pub(crate) fn forget_source(&mut self) {
        *self = Self { barriers_begun: self.barriers_begun, ..Self::new(self.epoch, self.selection.clone()) };
    }

    /// Returns true while a command waits for a planned promotion.
    #[must_use]
    pub fn is_promoting(&self, now: Mono) -> bool {
        self.wish.is_some_and(|(_, last)| now.since(last) < WISH_LASTS)
    }

    /// `None` after a round without an error.
    pub fn note_error(&mut self, error: Option<String>) {
        if error.is_some() {
            self.left_behind.clear(); // a source that was switched off has no clients
        }
        self.source_error = error;
    }

    pub fn take_report(&mut self, image: &Image, report: Report, now: Mono) {
        self.informed_brokers.extend(report.is_standby.then_some(BrokerId(report.broker)));

        // A deposed coordinator does not know the offsets that its successor has taken.
        if let Some((rejoin, coordinators)) = report.dropped {
            for (index, epoch) in coordinators {
                let partition = image.partition(CONSUMER_OFFSETS, PartitionIndex(index));
                if partition.is_some_and(|partition| partition.leader_epoch.0 == epoch) {
                    self.dropped.insert(PartitionIndex(index), rejoin);
                }
            }
        }

        let time = |age: u64| Mono(now.0.saturating_sub(age.saturating_mul(1_000_000)));
        for (topic, partitions) in report.topics {
            let Ok(topic) = topic.parse().map(TopicId) else { continue };
            for (index, report) in partitions {
                let id = TopicIdPartition { topic, partition: PartitionIndex(index) };
                let known = self.partitions.entry(id).or_default();
                if report.epoch < known.report.epoch {
                    continue;
                }

                // A new leader knows less, unless an unclean election has lost records.
                let kept = known.synced.filter(|_| report.end >= known.report.end);
                known.synced = report.synced_age.map(time).or(kept);
                known.checked = report.checked_age.map(time);

                // The log of a busy partition is seldom all committed, but that of its previous report is.
                let mut candidates = vec![report.transactions.clone()];
                if report.epoch == known.report.epoch && report.transactions.is_some() {
                    candidates.extend([known.report.transactions.take(), known.transactions.take()]);
                }
                known.transactions = candidates.into_iter().flatten().find(|one| one.log_end <= report.end);

                let source_end =
                    if report.source_end < 0 { known.report.source_end } else { report.source_end };
                known.report = PartitionReport { source_end, ..report };
            }
        }

        if let Some(barrier) = &mut self.barrier {
            barrier.take_outcomes(report.release, report.groups);
        }
        self.advance_barrier(image);
    }

    /// `coordinator_of` returns `None` while the cluster lacks `__consumer_offsets`.
    #[must_use]
    pub fn orders(
        &self,
        image: &Image,
        broker: BrokerId,
        coordinator_of: impl Fn(&str) -> Option<BrokerId>,
        now: Mono,
    ) -> Orders {
        let encode = |offsets: &BTreeMap<TopicId, Vec<Offset>>| {
            offsets.iter().map(|(id, all)| (id.to_string(), all.iter().map(|one| one.0).collect())).collect()
        };
        let is_changing = Mirror::all(image)
            .any(|(_, one)| !matches!(one.stage, Stage::Following | Stage::Promoted | Stage::Demoted));
        let drops_offsets =
            Rejoin::last(image).is_some_and(|rejoin| rejoin.step == RejoinStep::DroppingOffsets);

        Orders {
            status: self.status(image, now).summary(),
            limits: encode(&self.limits),
            starts: encode(&self.starts),
            release: self.barrier.as_ref().and_then(|barrier| barrier.release(image, broker, coordinator_of)),
            is_urgent: is_changing || drops_offsets || self.is_promoting(now),
            preview: None,
        }
    }

    /// `listing` is the one with which the sample began.
    pub fn take_sample(&mut self, image: &Image, listing: &Listing, sample: Sample) {
        if !is_source(image, &listing.cluster) {
            return;
        }

        let sample = Arc::new(sample);
        self.previous = self.latest.replace(Arc::clone(&sample));
        self.watch_promoted(image, listing, &sample);

        let is_mirror = |id: &TopicId| {
            let mirror = image.topic_by_id(*id).and_then(|topic| Mirror::of(image, &topic.name));
            mirror.is_some_and(|mirror| !matches!(mirror.stage, Stage::Promoted | Stage::Demoted))
        };
        self.partitions.retain(|id, _| is_mirror(&id.topic));
        self.limits.retain(|id, _| is_mirror(id));
        self.starts.retain(|id, _| is_mirror(id));

        self.offer_barrier(image, sample, listing.is_standby);
    }

    fn watch_promoted(&mut self, image: &Image, listing: &Listing, sample: &Sample) {
        self.left_behind.clear();
        for (name, theirs) in &sample.topics {
            if self.standing(image, name, theirs.id) != Standing::Promoted {
                continue;
            }

            // A pattern also covers the topics that were deleted here, or created there after its promotion.
            let mirror = Mirror::of(image, name).filter(|mirror| mirror.source_topic == theirs.id);
            let fork = lineage(image.config(&Resource::topic(name.clone())))
                .forks
                .pop()
                .filter(|_| mirror.is_some());
            if mirror.is_some_and(|mirror| mirror.stage != Stage::Promoted) {
                continue;
            }

            // A source that has our fork, or a topic that was new here, follows this cluster now.
            let has_fork =
                |fork: &Fork| listing.topics.get(name).is_some_and(|one| one.lineage.forks.contains(fork));
            if fork.as_ref().map_or(listing.is_standby, has_fork) {
                continue;
            }

            // After a failover it has the lost records.
            let first =
                || fork.filter(|fork| fork.is_planned).map_or_else(|| theirs.ends.clone(), |fork| fork.ends);
            let ends = self.final_ends.entry(theirs.id).or_insert_with(first);
            let end_of = |index: usize| ends.get(index).copied().unwrap_or_default();
            if theirs.ends.iter().enumerate().any(|(index, end)| *end > end_of(index)) {
                self.left_behind.push((name.clone(), "still gets records in the source".to_owned()));
            }
            if let Some(group) = theirs.active_groups.first() {
                self.left_behind
                    .push((name.clone(), format!("the group {group} still consumes it in the source")));
            }
        }
    }

    pub(crate) fn standing(&self, image: &Image, name: &Str, id: TopicId) -> Standing {
        Standing::of(image, &self.selection, name, id)
    }

    pub(crate) fn observed(&self, topic: TopicId, partition: PartitionIndex) -> Option<&Observed> {
        self.partitions.get(&TopicIdPartition { topic, partition })
    }

    /// The copy has all that its source had at this time.
    pub(crate) fn synced(&self, topic: &Topic) -> Option<Mono> {
        topic.indexed().map(|(index, _)| self.observed(topic.id, index)?.synced).min().flatten()
    }
}
