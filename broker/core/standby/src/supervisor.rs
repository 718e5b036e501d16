//! The in-memory state of a standby's active controller. A new controller has it again after one round of reports
//! and one sample, so nothing here is needed for safety after its loss.

use crate::{
    GroupOutcome, Listing, OpenTransactions, Orders, PartitionReport, Principals, Report, Sample, Selection,
    Standing, barrier::Barrier,
};
use klamm_metadata::{
    Image, Resource, Topic,
    decide::{
        lineage,
        standby::{Mirror, Stage},
    },
};
use klamm_types::{BrokerId, LeaderEpoch, Mono, Offset, PartitionIndex, Str, TopicId, TopicIdPartition};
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
    pub principals: Principals,
    /// The ends beyond which the source of a promoted topic must not grow.
    pub(crate) final_ends: BTreeMap<TopicId, Vec<Offset>>,
    /// The promoted topics whose source has.
    pub(crate) still_written: BTreeSet<Str>,
}

impl Supervisor {
    #[must_use]
    pub fn new(epoch: LeaderEpoch, selection: Selection) -> Self {
        Self { epoch, selection, ..Self::default() }
    }

    /// Returns true while a command waits for a planned promotion.
    #[must_use]
    pub fn is_promoting(&self, now: Mono) -> bool {
        self.wish.is_some_and(|(_, last)| now.since(last) < WISH_LASTS)
    }

    /// `None` after a round without an error.
    pub fn note_error(&mut self, error: Option<String>) {
        if error.is_some() {
            self.still_written.clear(); // a source that was switched off gets no records
        }
        self.source_error = error;
    }

    pub fn take_report(&mut self, image: &Image, report: Report, now: Mono) {
        self.informed_brokers.extend(report.is_standby.then_some(BrokerId(report.broker)));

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

        Orders {
            status: self.status(image, now).summary(),
            limits: encode(&self.limits),
            starts: encode(&self.starts),
            release: self.barrier.as_ref().and_then(|barrier| barrier.release(image, broker, coordinator_of)),
            is_urgent: is_changing || self.is_promoting(now),
        }
    }

    /// `listing` is the one with which the sample began.
    pub fn take_sample(&mut self, image: &Image, listing: &Listing, sample: Sample) {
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
        self.still_written.clear();
        for (topic, mirror) in Mirror::all(image).filter(|(_, mirror)| mirror.stage == Stage::Promoted) {
            let theirs = sample.topics.get(&topic.name).filter(|theirs| theirs.id == mirror.source_topic);
            let fork = lineage(image.config(&Resource::topic(topic.name.clone()))).forks.pop();
            let Some((theirs, fork)) = theirs.zip(fork) else { continue };

            // A source that has our fork follows this cluster now.
            if listing.topics.get(&topic.name).is_some_and(|one| one.lineage.generation() >= fork.generation)
            {
                continue;
            }
            // After a failover it has the lost records.
            let first = || if fork.is_planned { fork.ends.clone() } else { theirs.ends.clone() };
            let ends = self.final_ends.entry(topic.id).or_insert_with(first);

            let end_of = |index: usize| ends.get(index).copied().unwrap_or_default();
            if theirs.ends.iter().enumerate().any(|(index, end)| *end > end_of(index)) {
                self.still_written.insert(topic.name.clone());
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
