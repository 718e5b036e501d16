//! The partitions for which a share group has a state at the share coordinators, or is about to get or to lose one.

use super::Partition;
use crate::modern::{Cluster, TopicInfo};
use klamm_types::{Mono, Str, Uuid};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(super) struct Topic {
    pub(super) name: Str,
    pub(super) initialized: BTreeSet<i32>,
    pub(super) initializing: BTreeSet<i32>,
    /// Partitions that appeared when the group already had a state for others. No record has them.
    added: BTreeSet<i32>,
    pub(super) is_deleting: bool,
    /// Requests to share coordinators may be on their way until this time, so no others are started.
    pub(super) busy_until: Mono,
    /// The state epoch of the last initialization that this coordinator has started. Only its result counts: a later
    /// one that is still on its way would reset a partition that members already read.
    attempt: Option<i32>,
}

#[derive(Debug, Default)]
pub(super) struct Topics(pub(super) BTreeMap<Uuid, Topic>);

impl Topics {
    pub(super) fn initialized(&self, id: Uuid) -> impl Iterator<Item = Partition> {
        self.0.get(&id).into_iter().flat_map(|topic| &topic.initialized).map(move |index| (id, *index))
    }

    pub(super) fn is_settled(&self) -> bool {
        self.0.values().all(|topic| topic.initializing.is_empty() && !topic.is_deleting)
    }

    /// The partitions of a topic that need a state and may get it now.
    pub(super) fn missing(&self, now: Mono, info: &TopicInfo) -> Vec<Partition> {
        let topic = self.0.get(&info.id);
        let is_missing =
            |index: &i32| topic.is_none_or(|one| one.busy_until <= now && !one.initialized.contains(index));
        (0..info.partitions).filter(is_missing).map(|index| (info.id, index)).collect()
    }

    /// A partition whose initialization is only repeated is not a new one.
    pub(super) fn note_added(&mut self, missing: &[Partition]) {
        for (id, index) in missing {
            if let Some(topic) = self.0.get_mut(id)
                && !topic.initialized.is_empty()
                && !topic.initializing.contains(index)
            {
                topic.added.insert(*index);
            }
        }
    }

    pub(super) fn is_added(&self, (id, index): Partition) -> bool {
        self.0.get(&id).is_some_and(|topic| topic.added.contains(&index))
    }

    pub(super) fn is_being_deleted(&self, now: Mono, id: Uuid) -> bool {
        self.0.get(&id).is_some_and(|topic| topic.is_deleting && topic.busy_until > now)
    }

    pub(super) fn begin_initialization(
        &mut self,
        cluster: &dyn Cluster,
        partitions: &[Partition],
        epoch: i32,
        until: Mono,
    ) {
        for (id, index) in partitions {
            let name = || cluster.topic_by_id(*id).map(|info| info.name).unwrap_or_default();
            let topic = self.0.entry(*id).or_insert_with(|| Topic { name: name(), ..Topic::default() });
            topic.initializing.insert(*index);
            (topic.is_deleting, topic.busy_until, topic.attempt) = (false, until, Some(epoch));
        }
    }

    /// Returns true if there are more initialized partitions. The others of the attempt may be tried again at once.
    pub(super) fn finish_initialization(&mut self, epoch: i32, partitions: &[Partition]) -> bool {
        let mut has_changed = false;
        for (id, index) in partitions {
            if let Some(topic) = self.0.get_mut(id).filter(|topic| topic.attempt == Some(epoch))
                && topic.initializing.remove(index)
            {
                topic.initialized.insert(*index);
                has_changed = true;
            }
        }
        for topic in self.0.values_mut().filter(|topic| topic.attempt == Some(epoch)) {
            (topic.busy_until, topic.attempt) = (Mono::default(), None);
        }
        has_changed
    }

    /// Returns all partitions of the selected topics, since a failed initialization may have left a state too.
    pub(super) fn begin_deletion(
        &mut self,
        cluster: &dyn Cluster,
        selects: impl Fn(Uuid) -> bool,
        until: Mono,
    ) -> Vec<Partition> {
        let mut partitions = Vec::new();
        for (id, topic) in self.0.iter_mut().filter(|(id, _)| selects(**id)) {
            *topic =
                Topic { name: topic.name.clone(), is_deleting: true, busy_until: until, ..Topic::default() };
            let count = cluster.topic_by_id(*id).map_or(0, |info| info.partitions);
            partitions.extend((0..count).map(|index| (*id, index)));
        }
        partitions
    }

    /// Returns true if it has removed a topic.
    pub(super) fn remove(&mut self, selects: impl Fn(Uuid, &Topic) -> bool) -> bool {
        let before = self.0.len();
        self.0.retain(|id, topic| !selects(*id, topic));
        self.0.len() < before
    }
}
