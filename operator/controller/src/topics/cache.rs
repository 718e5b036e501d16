//! The cache of Topics, with an index by Cluster and Kafka topic. A new list updates it in place, so it never has two copies of all Topics.

use super::{TopicName, cached_topic::CachedTopic};
use crate::{
    cache::{Reported, trim_metadata, version},
    watch_state::{Need, WatchState, includes},
};
use futures::Stream;
use klamm_operator_api::{Topic, annotation};
use klamm_plan::{
    cluster::Names,
    tenancy::cluster_of,
    topic::{is_copy_retained, is_retained},
};
use kube::{
    ResourceExt,
    runtime::watcher::{self, Event},
};
use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

pub(crate) struct TopicCache {
    pub(crate) watch: WatchState,
    index: Mutex<Index>,
}

/// Namespace and name of a Topic object.
type Key = (Box<str>, Box<str>);

#[derive(Default)]
struct Index {
    objects: BTreeMap<Key, Entry>,
    clusters: BTreeMap<Names, ClusterTopics>,
    dictionary: Arc<[u8]>,
    reported: Reported,
}

struct Entry {
    topic: Arc<CachedTopic>,
    /// False until the running list has reported the object.
    is_listed: bool,
}

#[derive(Default)]
struct ClusterTopics {
    claimants: BTreeMap<TopicName, Vec<Arc<CachedTopic>>>,
    changed: BTreeSet<TopicName>,
    deleted: Deletions,
    /// True if an object has vanished without a report of its deletion.
    has_lost: bool,
    /// The topics for which an object has readers.
    shared: BTreeSet<TopicName>,
    has_other_readers: bool,
}

/// Topic objects whose deletion the watch has reported, by uid. An object that is only missing from a new list is not
/// among them, because its last spec is unknown.
pub(super) type Deletions = BTreeMap<Box<str>, DeletedTopic>;

pub(super) struct DeletedTopic {
    /// Name of the object.
    pub(super) name: String,
    pub(super) topic: TopicName,
    pub(super) topic_id: Option<String>,
    /// The names of the settings that the object has set.
    pub(super) config_keys: Vec<String>,
    /// True if the object had the annotation [`annotation::DELETE_IN_USE`].
    pub(super) even_in_use: bool,
    /// True if the object had `onDelete: Retain`.
    pub(super) is_kept: bool,
    /// The same for a copy on a standby.
    pub(super) is_copy_kept: bool,
    /// The other Topic objects that claimed the topic at the time of the deletion.
    pub(super) heirs: Vec<Arc<CachedTopic>>,
}

impl Default for TopicCache {
    fn default() -> Self {
        Self { watch: WatchState::new("topics".to_owned(), Need::Required), index: Mutex::default() }
    }
}

impl TopicCache {
    pub(crate) fn is_running(&self) -> bool {
        self.watch.is_running()
    }

    pub(crate) async fn loaded(&self) {
        self.watch.loaded().await;
    }

    /// Follows the watch of a scope. Calls `changed` for each Cluster whose Topics have changed.
    pub(crate) fn follow<S: Stream<Item = watcher::Result<Event<Topic>>>>(
        &self,
        scope: &str,
        start: impl Fn() -> S,
        changed: impl Fn(Names),
    ) -> impl Future<Output = ()> {
        self.watch
            .follow(scope, start, move |event| self.record_in(scope, event).into_iter().for_each(&changed))
    }

    #[cfg(test)]
    pub(crate) fn record(&self, event: Event<Topic>) -> Vec<Names> {
        self.record_in(crate::watch_state::ALL, event)
    }

    /// Records an event of a watch, and returns the Clusters that it concerns.
    fn record_in(&self, scope: &str, event: Event<Topic>) -> Vec<Names> {
        let (mut index, mut concerned) = (self.index(), vec![]);
        if let Event::Apply(topic) | Event::Delete(topic) = &event {
            concerned.push(cluster_of(&topic.metadata, &topic.spec.cluster_ref));
        }
        if let Event::Apply(topic) | Event::Delete(topic) | Event::InitApply(topic) = &event {
            index.reported.add(topic);
        }
        match event {
            Event::Init => {
                self.watch.begin_list(scope);
                let own = index.objects.iter_mut().filter(|(key, _)| includes(scope, &key.0));
                own.for_each(|(_, entry)| entry.is_listed = false);
            }
            Event::Apply(topic) | Event::InitApply(topic) => index.insert(topic),
            Event::Delete(topic) => {
                self.watch.witness(scope, topic.uid().unwrap_or_default());
                index.remove(&topic);
            }
            Event::InitDone => {
                let is_missing = |key: &Key, entry: &mut Entry| includes(scope, &key.0) && !entry.is_listed;
                let missing: Vec<_> = index.objects.extract_if(.., is_missing).collect();
                missing.iter().for_each(|(key, entry)| index.cluster(key, &entry.topic).lose(&entry.topic));
                concerned.extend(index.clusters.keys().cloned());
                self.watch.complete(scope);
            }
        }
        concerned
    }

    /// Adds the object in the response of a write request, unless the watch has reported this version or a later deletion.
    pub(crate) fn add(&self, topic: Topic) {
        let mut index = self.index();
        if !index.reported.covers(&topic) {
            index.insert(topic);
        }
    }

    pub(crate) fn get(&self, namespace: &str, name: &str) -> Option<Arc<Topic>> {
        Some(Arc::new(self.index().objects.get(&(namespace.into(), name.into()))?.topic.decode()))
    }

    /// Decodes the Topics of a Cluster one at a time.
    pub(crate) fn of_cluster(&self, names: &Names) -> impl Iterator<Item = Topic> + use<> {
        let all: Vec<_> = self.with(names, |topics| topics.claimants.values().flatten().cloned().collect());
        all.into_iter().map(|topic| topic.decode())
    }

    /// Returns the Topics of a Cluster that have a table in the spec or in the status.
    pub(crate) fn with_tables(&self, names: &Names) -> Vec<Topic> {
        self.with(names, |topics| {
            topics.claimants.values().flatten().filter(|one| one.has_table).map(|one| one.decode()).collect()
        })
    }

    /// Returns all Topics for the topics that have readers.
    pub(crate) fn shared(&self, names: &Names) -> Vec<Topic> {
        let all: Vec<_> = self.with(names, |topics| {
            topics.shared.iter().filter_map(|name| topics.claimants.get(name)).flatten().cloned().collect()
        });
        all.iter().map(|topic| topic.decode()).collect()
    }

    /// Returns true if the result of [`Self::shared`] may have other readers than at the last call of this.
    pub(crate) fn take_has_other_readers(&self, names: &Names) -> bool {
        self.with(names, |topics| std::mem::take(&mut topics.has_other_readers))
    }

    /// Returns the names of the Kafka topics that have a Topic object.
    pub(crate) fn kafka_names(&self, names: &Names) -> BTreeSet<TopicName> {
        self.with(names, |topics| topics.claimants.keys().cloned().collect())
    }

    pub(super) fn has_topics(&self, names: &Names) -> bool {
        self.with(names, |topics| !topics.claimants.is_empty())
    }

    /// Returns the Topic objects of a Kafka topic.
    pub(super) fn claimants(&self, names: &Names, topic: &str) -> Vec<Arc<CachedTopic>> {
        self.with(names, |topics| topics.claimants.get(topic).cloned().unwrap_or_default())
    }

    pub(super) fn take_changes(&self, names: &Names) -> BTreeSet<TopicName> {
        self.with(names, |topics| std::mem::take(&mut topics.changed))
    }

    pub(super) fn take_deletions(&self, names: &Names) -> Deletions {
        self.with(names, |topics| std::mem::take(&mut topics.deleted))
    }

    pub(super) fn take_has_lost(&self, names: &Names) -> bool {
        self.with(names, |topics| std::mem::take(&mut topics.has_lost))
    }

    fn with<T: Default>(&self, names: &Names, access: impl FnOnce(&mut ClusterTopics) -> T) -> T {
        let mut index = self.index();
        let Some(topics) = index.clusters.get_mut(names) else { return T::default() };
        let result = access(topics);
        if topics.claimants.is_empty()
            && topics.deleted.is_empty()
            && !topics.has_lost
            && !topics.has_other_readers
        {
            index.clusters.remove(names);
        }
        result
    }

    fn index(&self) -> MutexGuard<'_, Index> {
        self.index.lock()
    }
}

impl Index {
    fn insert(&mut self, mut topic: Topic) {
        let key = key(&topic);
        if let Some(entry) = self.objects.get_mut(&key).filter(|entry| entry.topic.version >= version(&topic))
        {
            entry.is_listed = true;
            return;
        }
        trim_metadata(&mut topic);
        let topic = Arc::new(CachedTopic::new(&topic, &mut self.dictionary));
        self.cluster(&key, &topic).insert(&topic);
        let old = self.objects.insert(key.clone(), Entry { topic: Arc::clone(&topic), is_listed: true });
        // A corrected `clusterRef` is no deletion, so the first Cluster keeps whatever it has.
        let is_same = |old: &CachedTopic| {
            (&old.uid, &old.cluster, &old.namespaces) == (&topic.uid, &topic.cluster, &topic.namespaces)
        };
        if let Some(old) = old.filter(|old| !is_same(&old.topic)) {
            self.cluster(&key, &old.topic).lose(&old.topic);
        }
    }

    fn remove(&mut self, topic: &Topic) {
        let key = key(topic);
        if self.objects.get(&key).is_some_and(|entry| entry.topic.version <= version(topic))
            && let Some(old) = self.objects.remove(&key)
        {
            self.cluster(&key, &old.topic).remove(&old.topic);
        }
    }

    fn cluster(&mut self, (namespace, _): &Key, topic: &CachedTopic) -> &mut ClusterTopics {
        let namespace = topic.namespaces.as_ref().map_or(&**namespace, |both| &both.0);
        self.clusters
            .entry(Names { namespace: namespace.to_owned(), cluster: topic.cluster.to_string() })
            .or_default()
    }
}

impl ClusterTopics {
    fn insert(&mut self, topic: &Arc<CachedTopic>) {
        let claimants = self.claimants.entry(Arc::clone(&topic.kafka_name)).or_default();
        let is_same = |other: &Arc<CachedTopic>| {
            (&other.uid, &other.readers, other.is_terminating)
                == (&topic.uid, &topic.readers, topic.is_terminating)
        };
        let has_same_readers = claimants.iter().any(is_same);

        claimants.retain(|other| other.uid != topic.uid);
        claimants.push(Arc::clone(topic));
        self.changed.insert(Arc::clone(&topic.kafka_name));
        if !has_same_readers {
            self.update_shared(&topic.kafka_name);
        }
    }

    fn update_shared(&mut self, name: &TopicName) {
        self.has_other_readers |= self.shared.remove(name);
        if self.claimants.get(name).into_iter().flatten().any(|one| !one.readers.is_empty()) {
            self.has_other_readers |= self.shared.insert(Arc::clone(name));
        }
    }

    fn remove(&mut self, topic: &CachedTopic) {
        self.remove_claimant(topic);
        let object = topic.decode();
        let others = self.claimants.get(&topic.kafka_name).into_iter().flatten();
        let (is_kept, heirs) =
            (is_retained(&object), others.filter(|other| !other.is_terminating).cloned().collect());
        let status = object.status.clone().unwrap_or_default();
        let deleted = DeletedTopic {
            name: object.name_any(),
            topic: Arc::clone(&topic.kafka_name),
            topic_id: status.topic_id,
            config_keys: status.config_keys.unwrap_or_default(),
            even_in_use: object
                .annotations()
                .get(annotation::DELETE_IN_USE)
                .is_some_and(|value| value == "true"),
            is_kept,
            is_copy_kept: is_copy_retained(&object),
            heirs,
        };
        self.deleted.insert(topic.uid.clone(), deleted);
    }

    fn lose(&mut self, topic: &CachedTopic) {
        self.remove_claimant(topic);
        self.has_lost = true;
    }

    fn remove_claimant(&mut self, topic: &CachedTopic) {
        let mut others = self.claimants.remove(&topic.kafka_name).unwrap_or_default();
        others.retain(|other| other.uid != topic.uid);
        if !others.is_empty() {
            self.claimants.insert(Arc::clone(&topic.kafka_name), others);
            self.changed.insert(Arc::clone(&topic.kafka_name));
        }
        self.update_shared(&topic.kafka_name);
    }
}

fn key(topic: &Topic) -> Key {
    (topic.namespace().unwrap_or_default().into(), topic.name_any().into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use Event::{Apply, Delete, Init, InitApply, InitDone};
    use serde_json::json;

    fn topic(uid: &str, version: u64) -> Topic {
        let metadata =
            json!({"name": "t", "namespace": "shop", "uid": uid, "resourceVersion": version.to_string()});
        serde_json::from_value(json!({"metadata": metadata, "spec": {"clusterRef": {"name": "orders"}}}))
            .unwrap()
    }

    #[test]
    fn events_and_responses_leave_the_newest_object() {
        let check = |events: Vec<Event<Topic>>, expected: Option<Topic>, is_kept: Option<bool>| {
            let (cache, names) =
                (TopicCache::default(), Names { namespace: "shop".into(), cluster: "orders".into() });
            cache.record(Apply(topic("a", 1)));
            cache.add(topic("a", 3));
            events.into_iter().for_each(|event| drop(cache.record(event)));
            cache.add(topic("a", 2)); // a slow response
            assert_eq!(cache.get("shop", "t").as_deref(), expected.as_ref());
            assert_eq!(Vec::from_iter(cache.of_cluster(&names)), Vec::from_iter(expected));
            assert_eq!(cache.take_deletions(&names).get("a").map(|topic| topic.is_kept), is_kept);
        };
        check(vec![Apply(topic("a", 2))], Some(topic("a", 3)), None);
        check(vec![Delete(topic("older", 2))], Some(topic("a", 3)), None);
        check(vec![Delete(topic("a", 4))], None, Some(false));
        check(vec![Delete(topic("a", 4)), Apply(topic("b", 5))], Some(topic("b", 5)), Some(false));
        check(vec![Init, InitApply(topic("a", 2)), InitDone], Some(topic("a", 3)), None);
        check(vec![Apply(topic("a", 3)), Init, InitDone], None, None);
        check(vec![Init, InitApply(topic("b", 5)), InitDone], Some(topic("b", 5)), None);
    }
}
