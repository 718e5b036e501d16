//! The difference between two images. The broker acts on the delta and does not compare whole images.

use super::{Image, Resource, ResourceKind, Topic};
use klamm_types::{BrokerId, PartitionIndex, Str, TopicId};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The difference between two images. A topic that was created and deleted in between is in neither list.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Delta {
    /// Created topics. The new image has them.
    pub created: BTreeSet<TopicId>,
    /// Deleted topics, in their last state.
    pub deleted: BTreeMap<TopicId, Arc<Topic>>,
    /// Created or changed partitions, including those of created topics.
    pub partitions: BTreeMap<TopicId, BTreeSet<PartitionIndex>>,
    /// Resources whose dynamic settings have changed.
    pub configs: BTreeSet<Resource>,
    /// Brokers that were registered, changed or unregistered.
    pub brokers: BTreeSet<BrokerId>,
    /// Controllers that were registered or unregistered.
    pub controllers: BTreeSet<BrokerId>,
    /// A client quota has changed.
    pub quotas: bool,
    /// A finalized feature level has changed.
    pub features: bool,
    /// Names of deleted topics. Their dynamic settings were deleted, too, and are not in `configs`.
    pub deleted_names: BTreeSet<Str>,
    /// Only in the first delta of a process: the topics whose deletion no earlier process has received, so that their
    /// logs are left. A snapshot adds none, because it does not show why it lacks a topic.
    pub deleted_before_start: BTreeSet<TopicId>,
    /// The names of these topics. Others may have them by now.
    pub names_deleted_before_start: BTreeSet<Str>,
}

impl Delta {
    /// Computes the delta from two images. Needed after a fetched snapshot, which replaces the image without records in between.
    #[must_use]
    pub fn between(before: &Image, after: &Image) -> Self {
        let mut delta = Delta {
            features: before.features != after.features,
            quotas: !before.security().quotas().eq(after.security().quotas()),
            brokers: changed(before.brokers(), after.brokers(), |one| one.id),
            controllers: changed(before.controllers(), after.controllers(), |one| one.id),
            ..Delta::default()
        };
        for topic in before.topics().filter(|topic| after.topic_by_id(topic.id).is_none()) {
            delta.topic_deleted(Arc::clone(topic));
        }
        for topic in after.topics() {
            let old = before.topic_by_id(topic.id);
            if old.is_none() {
                delta.topic_created(topic.id);
            }
            for (index, partition) in topic.indexed() {
                if old.and_then(|old| old.partition(index)) != Some(partition) {
                    delta.partition_changed(topic.id, index);
                }
            }
        }
        let configs = changed(before.configs(), after.configs(), |(resource, _)| (*resource).clone());
        let deleted_with_topic = |one: &Resource| {
            one.kind == ResourceKind::Topic
                && delta.deleted_names.contains(&one.name)
                && after.config(one).is_empty()
        };
        delta.configs = configs.into_iter().filter(|one| !deleted_with_topic(one)).collect();
        delta
    }

    pub(super) fn topic_created(&mut self, id: TopicId) {
        self.created.insert(id);
    }

    pub(super) fn partition_changed(&mut self, topic: TopicId, index: PartitionIndex) {
        self.partitions.entry(topic).or_default().insert(index);
    }

    pub(super) fn topic_deleted(&mut self, topic: Arc<Topic>) {
        self.partitions.remove(&topic.id);
        self.configs.remove(&Resource::topic(topic.name.clone()));
        self.deleted_names.insert(topic.name.clone());
        if !self.created.remove(&topic.id) {
            self.deleted.insert(topic.id, topic);
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Keys of the elements that are in only one of the lists, or differ.
fn changed<T: PartialEq, K: Ord>(
    before: impl Iterator<Item = T>,
    after: impl Iterator<Item = T>,
    key: impl Fn(&T) -> K,
) -> BTreeSet<K> {
    let mut before: BTreeMap<K, T> = before.map(|one| (key(&one), one)).collect();
    let mut changed = BTreeSet::new();
    for one in after {
        let key = key(&one);
        if before.remove(&key).as_ref() != Some(&one) {
            changed.insert(key);
        }
    }
    changed.extend(before.into_keys());
    changed
}
