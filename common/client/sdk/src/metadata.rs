//! Brokers, topics and partitions.

use crate::{Cluster, PartitionKey, Result, leaders::leader_of, refused};
use klamm_client::no_result;
use klamm_protocol::{
    ErrorCode, MetadataRequest,
    metadata_request::MetadataRequestTopic,
    metadata_response::{MetadataResponsePartition, MetadataResponseTopic},
};
use klamm_types::{BrokerId, PartitionIndex, Str, TopicId};
use klamm_world::BoxFuture;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// Kafka answers the request that creates a topic as it answers one for a topic that it does not create.
const CREATION_MAX: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metadata {
    pub cluster_id: Option<Str>,
    /// The brokers that are not fenced, ordered by id.
    pub brokers: Vec<Broker>,
    /// Ordered by name.
    pub topics: Vec<Topic>,
    /// The topics that were asked for and are left out, with the reason.
    pub refused: BTreeMap<Str, ErrorCode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    pub id: BrokerId,
    pub host: Str,
    pub port: u16,
    pub rack: Option<Str>,
    pub fenced: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    pub name: Str,
    pub id: TopicId,
    pub internal: bool,
    /// Ordered by index.
    pub partitions: Vec<Partition>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    pub index: PartitionIndex,
    pub leader: Option<BrokerId>,
    pub leader_epoch: i32,
    /// The first one is the preferred leader.
    pub replicas: Vec<BrokerId>,
    pub isr: Vec<BrokerId>,
    pub offline: Vec<BrokerId>,
}

impl Partition {
    /// Under-replicated as clients see it: they cannot tell which replicas a reassignment adds.
    #[must_use]
    pub fn has_replica_out_of_sync(&self) -> bool {
        self.isr.len() < self.replicas.len()
    }
}

impl Metadata {
    pub fn partitions(&self) -> impl Iterator<Item = (&Topic, &Partition)> {
        self.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |partition| (topic, partition)))
    }
}

impl Topic {
    #[must_use]
    pub fn keys(&self) -> Vec<PartitionKey> {
        self.partitions.iter().map(|partition| (self.name.clone(), partition.index)).collect()
    }

    #[must_use]
    pub fn partition(&self, index: PartitionIndex) -> Option<&Partition> {
        self.partitions.get(usize::try_from(index.0).ok()?)
    }

    fn of(topic: MetadataResponseTopic) -> Self {
        let partition = |one: MetadataResponsePartition| Partition {
            index: PartitionIndex(one.partition_index),
            leader: (one.leader_id >= 0).then_some(BrokerId(one.leader_id)),
            leader_epoch: one.leader_epoch,
            replicas: broker_ids(one.replica_nodes),
            isr: broker_ids(one.isr_nodes),
            offline: broker_ids(one.offline_replicas),
        };
        let mut partitions: Vec<_> = topic.partitions.into_iter().map(partition).collect();
        partitions.sort_by_key(|partition| partition.index);
        let name = topic.name.unwrap_or_default().detached();
        Self { name, id: TopicId(topic.topic_id), internal: topic.is_internal, partitions }
    }
}

pub(crate) fn broker_ids(ids: Vec<i32>) -> Vec<BrokerId> {
    ids.into_iter().map(BrokerId).collect()
}

/// Topics by name, or the error code with which the broker has refused one.
pub(crate) type Lookup = BTreeMap<Str, Result<Arc<Topic>, ErrorCode>>;

impl Cluster {
    /// Asks for `topics`, or for all. Those that do not exist, or that the user may not see, are left out.
    pub fn metadata<'a>(&'a self, topics: Option<&'a [Str]>) -> BoxFuture<'a, Result<Metadata>> {
        Box::pin(self.request_metadata(topics, false))
    }

    /// Fails with `UNKNOWN_TOPIC_OR_PARTITION` if the topic does not exist.
    pub fn topic<'a>(&'a self, name: &'a Str) -> BoxFuture<'a, Result<Topic>> {
        Box::pin(async move { self.request_topic(name, false).await })
    }

    /// Returns `None` if the topic does not exist.
    pub fn find_topic<'a>(&'a self, name: &'a Str) -> BoxFuture<'a, Result<Option<Topic>>> {
        Box::pin(async move {
            match self.topic(name).await {
                Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(None),
                found => found.map(Some),
            }
        })
    }

    /// Asks for the leader, even if one is cached. Error codes include `UNKNOWN_TOPIC_OR_PARTITION` and
    /// `LEADER_NOT_AVAILABLE`.
    pub fn leader<'a>(
        &'a self,
        topic: &'a Str,
        partition: PartitionIndex,
    ) -> BoxFuture<'a, Result<BrokerId>> {
        Box::pin(async move {
            self.forget(topic);
            let topics = self.look_up(vec![topic.clone()]).await?;
            leader_of(&topics, &(topic.clone(), partition)).map(|(leader, _)| leader)
        })
    }

    /// Creates a missing topic if the cluster has `auto.create.topics.enable=true`.
    pub(crate) async fn topic_or_auto_created(&self, name: &Str) -> Result<Topic> {
        let (creation, deadline) = (self.now().plus(CREATION_MAX), self.deadline());
        loop {
            let error = match self.request_topic(name, true).await {
                Err(error) if error.code().is_some() => error,
                outcome => return outcome,
            };
            let is_unknown = error.code() == Some(ErrorCode::UnknownTopicOrPartition);
            if !self.wait_for_retry(if is_unknown { creation } else { deadline }, &error).await {
                return Err(error);
            }
        }
    }

    async fn request_topic(&self, name: &Str, create: bool) -> Result<Topic> {
        let mut metadata = self.request_metadata(Some(std::slice::from_ref(name)), create).await?;
        let what = || format!("topic {name}");
        if let Some((_, code)) = metadata.refused.pop_first() {
            return Err(refused(what(), code, None));
        }
        metadata.topics.pop().ok_or_else(|| no_result(what()))
    }

    /// Takes the topics from the cache, and asks for the others with one request.
    pub(crate) async fn look_up(&self, mut names: Vec<Str>) -> Result<Lookup> {
        names.sort();
        names.dedup();
        let mut found = Lookup::new();
        {
            let cache = self.cache();
            names.retain(|name| {
                let cached = cache.topics.get(name);
                found.extend(cached.map(|topic| (name.clone(), Ok(topic.clone()))));
                cached.is_none()
            });
        }
        if !names.is_empty() {
            let metadata = self.request_metadata(Some(&names), false).await?;
            found.extend(metadata.topics.into_iter().map(|topic| (topic.name.clone(), Ok(Arc::new(topic)))));
            found.extend(metadata.refused.into_iter().map(|(name, code)| (name, Err(code))));
        }
        Ok(found)
    }

    /// Looks up the leaders again, and checks that no replica knows a later one. A silent replica is an error too: a
    /// broker with current metadata soon stops listing it, and one that is cut off from the cluster does not.
    pub fn confirm_leaders<'a>(&'a self, partitions: &'a [PartitionKey]) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.compare_leaders(partitions))
    }

    async fn compare_leaders(&self, partitions: &[PartitionKey]) -> Result<()> {
        let mut names: Vec<Str> = partitions.iter().map(|(topic, _)| topic.clone()).collect();
        names.dedup();
        let metadata = self.metadata(Some(&names)).await?;

        let wanted: BTreeSet<_> = partitions.iter().collect();
        let mut epochs = BTreeMap::new();
        let mut replicas = BTreeSet::<BrokerId>::new();
        for (topic, partition) in metadata.partitions() {
            if wanted.contains(&(topic.name.clone(), partition.index)) {
                epochs.insert((topic.name.clone(), partition.index), partition.leader_epoch);
                replicas.extend(&partition.replicas);
            }
        }

        let request = metadata_request(Some(&names), false);
        for broker in metadata.brokers {
            if !replicas.contains(&broker.id) {
                continue;
            }
            for topic in self.ask_broker(broker.id, &request).await?.topics.into_iter().map(Topic::of) {
                let knows_later = topic.partitions.iter().any(|one| {
                    epochs
                        .get(&(topic.name.clone(), one.index))
                        .is_some_and(|epoch| one.leader_epoch > *epoch)
                });
                if knows_later {
                    self.pool.prefer(broker.id);
                    return Err(refused(
                        format!("the leaders of {}", topic.name),
                        ErrorCode::NotLeaderOrFollower,
                        None,
                    ));
                }
            }
        }
        Ok(())
    }

    pub(crate) fn forget(&self, topic: &Str) {
        self.cache().topics.remove(topic);
    }

    async fn request_metadata(
        &self,
        names: Option<&[Str]>,
        allow_auto_topic_creation: bool,
    ) -> Result<Metadata> {
        let request = metadata_request(names, allow_auto_topic_creation);
        let response = self.pool.metadata(&request).await?;
        let (found, refused): (Vec<_>, Vec<_>) =
            response.topics.into_iter().partition(|topic| topic.error_code == 0);
        let mut topics: Vec<Topic> = found.into_iter().map(Topic::of).collect();
        topics.sort_by(|a, b| a.name.cmp(&b.name));
        let reason = |code| ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError);
        let refused: BTreeMap<_, _> = refused
            .into_iter()
            .map(|topic| (topic.name.unwrap_or_default(), reason(topic.error_code)))
            .collect();
        let brokers = response.brokers.into_iter().map(|one| Broker {
            id: BrokerId(one.node_id),
            host: one.host,
            port: one.port as u16,
            rack: one.rack,
            fenced: false,
        });
        let mut brokers: Vec<Broker> = brokers.collect();
        brokers.sort_by_key(|broker| broker.id);

        let mut cache = self.cache();
        if names.is_none() {
            cache.topics.clear();
        }
        refused.keys().for_each(|name| drop(cache.topics.remove(name)));
        cache.topics.extend(topics.iter().map(|topic| (topic.name.clone(), Arc::new(topic.clone()))));
        Ok(Metadata { cluster_id: response.cluster_id, brokers, topics, refused })
    }
}

fn metadata_request(names: Option<&[Str]>, allow_auto_topic_creation: bool) -> MetadataRequest {
    let named = |name: &Str| MetadataRequestTopic { name: Some(name.clone()), ..Default::default() };
    let topics = names.map(|names| names.iter().map(named).collect());
    MetadataRequest { topics, allow_auto_topic_creation, ..Default::default() }
}
