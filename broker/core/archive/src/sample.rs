//! What the active controller knows of one round: the partitions that the bucket has, and why it lacks the others.

use crate::{Delay, Point, Uploads, mutants};
use klamm_metadata::{
    Image,
    decide::{TRANSACTION_STATE, is_excluded_from_backup},
};
use klamm_types::{BrokerId, LeaderEpoch, TopicId, TopicIdPartition};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default)]
pub struct Sample {
    pub round: u64,
    pub(crate) stored: Point,
    /// The partitions without a stored mark.
    pub(crate) delays: BTreeMap<TopicIdPartition, Delay>,
    /// The leaders whose marks can still arrive.
    pub(crate) awaited: BTreeMap<TopicIdPartition, (BrokerId, LeaderEpoch)>,
    pub(crate) unconfirmed: BTreeSet<TopicIdPartition>,
    /// The topics that are in the backup. No other is ever late.
    pub(crate) topics: BTreeSet<TopicId>,
}

impl Sample {
    /// The images are from before and after the sample. Equal epochs prove that a leader was not deposed in it.
    #[must_use]
    pub fn new(round: u64, before: &Image, after: &Image) -> Self {
        let mut this = Self { round, ..Self::default() };

        for topic in after.topics().filter(|topic| topic.name != TRANSACTION_STATE) {
            let is_excluded = is_excluded_from_backup(after, &topic.name);
            let is_same = is_excluded_from_backup(before, &topic.name) == is_excluded;
            let earlier = before.topic_by_id(topic.id).filter(|_| is_same);
            if !is_excluded {
                this.topics.insert(topic.id);
            }

            for (partition, state) in topic.indexed() {
                let id = TopicIdPartition { topic: topic.id, partition };
                let earlier = earlier.and_then(|topic| topic.partitions.get(partition.0 as usize));

                let delay = if !state.has_leader() {
                    Delay::Offline
                } else if earlier.is_none_or(|earlier| earlier.leader_epoch != state.leader_epoch) {
                    Delay::NotServing
                } else {
                    this.awaited.insert(id, (state.leader, state.leader_epoch));
                    Delay::Uploading
                };
                this.delays.insert(id, delay);
            }
        }
        this
    }

    /// Takes the report of a leader. Journal objects before `first_period` may be deleted before this point expires.
    pub fn add_uploads(&mut self, node: BrokerId, uploads: &Uploads, first_period: u32) {
        let is_usable = uploads.stored.journals.iter().all(|journal| journal.period >= first_period);
        if is_usable {
            self.stored.add_journals(&uploads.stored.journals);
        }

        self.awaited.retain(|id, (leader, epoch)| {
            if *leader != node {
                return true;
            }
            if is_usable && uploads.stored.marks.get(id).is_some_and(|mark| mark.epoch == *epoch) {
                self.stored.copy_partition(*id, &uploads.stored);
                self.delays.remove(id);
                return false;
            }

            let delay = uploads.delays.get(id).copied().unwrap_or(Delay::NotServing);
            self.delays.insert(*id, delay);
            delay == Delay::Uploading
        });
    }

    pub fn add_unconfirmed(&mut self, partitions: &BTreeSet<TopicIdPartition>) {
        if !mutants::IgnoreUnconfirmedCommits.active() {
            self.unconfirmed.extend(partitions);
        }
    }

    /// Gives up the marks of all leaders but these.
    pub fn keep_leaders(&mut self, nodes: &BTreeSet<BrokerId>) {
        for (id, _) in self.awaited.iter().filter(|(_, (leader, _))| !nodes.contains(leader)) {
            self.delays.insert(*id, Delay::SilentLeader);
        }
        self.awaited.retain(|_, (leader, _)| nodes.contains(leader));
    }

    #[must_use]
    pub fn late(&self) -> BTreeMap<TopicIdPartition, Delay> {
        let mut late: BTreeMap<_, _> = self.unconfirmed.iter().map(|id| (*id, Delay::Commit)).collect();
        late.extend(&self.delays);
        late.retain(|id, _| self.topics.contains(&id.topic));
        late
    }

    pub(crate) fn awaited_topics(&self) -> BTreeSet<TopicId> {
        self.awaited.keys().map(|id| id.topic).collect()
    }
}
