//! The metadata image: the state of the cluster at one offset of the metadata log. An image is immutable and cheap to copy, so
//! readers keep theirs while the next one is built.

mod apply;
mod delta;
mod parts;
mod programs;
mod replay;
mod security;
mod snapshot;
#[cfg(test)]
mod tests;
mod transaction;

pub(crate) use security::{acl_record, credential_record, quota_record};
pub(crate) use snapshot::partition_record;

use crate::{Features, KRAFT_VERSION, Record, SUPPORTED_FEATURES, SharedMap};
use klamm_settings::{Layers, Values};
use klamm_types::{BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerId, Str, TopicId};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
    sync::Arc,
};

pub use apply::ApplyError;
pub use delta::Delta;
pub use parts::{Broker, Controller, Endpoint, FeatureRange, Partition, Resource, ResourceKind, Topic};
pub use replay::Replay;
pub use security::{QuotaEntity, QuotaValues, ScramUser, Security};

/// A position in the metadata log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// Offset after the last record.
    pub end: Offset,
    /// Epoch of the last record.
    pub epoch: LeaderEpoch,
}

impl Default for Position {
    fn default() -> Self {
        Self { end: Offset(0), epoch: LeaderEpoch(0) }
    }
}

/// The state of the cluster at one offset of the metadata log.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Image {
    pub position: Position,
    pub features: Features,
    brokers: Arc<BTreeMap<BrokerId, Arc<Broker>>>,
    controllers: Arc<BTreeMap<BrokerId, Arc<Controller>>>,
    by_name: SharedMap<Str, Arc<Topic>>,
    by_id: SharedMap<TopicId, Arc<Topic>>,
    configs: SharedMap<Resource, Arc<Values>>,
    /// The hidden settings in `configs` whose values are malformed.
    pub(crate) malformed: BTreeSet<(Resource, Str)>,
    security: Security,
    next_producer_id: i64,
    /// Records of a metadata transaction that has not ended (KIP-868).
    open: Option<Arc<Vec<Record>>>,
}

impl Image {
    /// All registered brokers, ordered by id.
    pub fn brokers(&self) -> impl Iterator<Item = &Arc<Broker>> {
        self.brokers.values()
    }

    #[must_use]
    pub fn broker(&self, id: BrokerId) -> Option<&Arc<Broker>> {
        self.brokers.get(&id)
    }

    /// All registered controllers, ordered by id.
    pub fn controllers(&self) -> impl Iterator<Item = &Arc<Controller>> {
        self.controllers.values()
    }

    /// All topics, ordered by name.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.by_name.values()
    }

    #[must_use]
    pub fn topic_count(&self) -> usize {
        self.by_name.len()
    }

    #[must_use]
    pub fn topic(&self, name: &str) -> Option<&Arc<Topic>> {
        self.by_name.get(name)
    }

    /// Returns true if the name of a topic begins with `prefix`.
    pub(crate) fn has_topic_with_prefix(&self, prefix: &str) -> bool {
        let head = |name: &Str| name.as_bytes()[..name.len().min(prefix.len())].cmp(prefix.as_bytes());
        self.by_name.floor_by(head).is_some_and(|(name, _)| name.starts_with(prefix))
    }

    #[must_use]
    pub fn topic_by_id(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.by_id.get(&id)
    }

    #[must_use]
    pub fn partition(&self, topic: &str, index: PartitionIndex) -> Option<&Arc<Partition>> {
        self.topic(topic)?.partition(index)
    }

    /// Returns true if the broker is the leader of a partition. It may visit all partitions.
    pub(crate) fn leads_any(&self, id: BrokerId) -> bool {
        self.topics().flat_map(|topic| &topic.partitions).any(|one| one.leader == id)
    }

    /// Replicas of a partition on fenced or unknown brokers, or in failed log directories.
    pub fn offline_replicas<'a>(&'a self, partition: &'a Partition) -> impl Iterator<Item = BrokerId> {
        let is_away = |id: &BrokerId| {
            self.broker(*id).is_none_or(|broker| broker.fenced || !partition.is_online_on(broker))
        };
        partition.replicas.iter().copied().filter(is_away)
    }

    /// Dynamic settings of a resource.
    #[must_use]
    pub fn config(&self, resource: &Resource) -> &Values {
        static NONE: Values = Values::new();
        self.configs.get(resource).map_or(&NONE, |values| values)
    }

    /// All resources with dynamic settings.
    pub fn configs(&self) -> impl Iterator<Item = (&Resource, &Arc<Values>)> {
        self.configs.iter()
    }

    /// Offset of the last record in the image. −1 before the first.
    #[must_use]
    pub fn offset(&self) -> Offset {
        self.position.end.plus(-1)
    }

    /// Features that this version of Klamm supports, with their levels.
    pub fn supported_features(&self) -> impl Iterator<Item = (Str, RangeInclusive<i16>)> {
        SUPPORTED_FEATURES.iter().map(|one| (Str::from_static(one.name), one.min..=one.max))
    }

    /// Finalized features with their levels. `kraft.version` is given as 1: only the quorum knows if it is static.
    pub fn finalized_features(&self) -> impl Iterator<Item = (Str, i16)> {
        let levels = self.features.iter().map(|(name, level)| (name.clone(), level));
        levels.chain([(Str::from_static(KRAFT_VERSION), 1)])
    }

    /// Settings of a broker with the configuration file `file`.
    #[must_use]
    pub fn layers<'a>(&'a self, broker: BrokerId, file: &'a Values) -> Layers<'a> {
        Layers {
            broker: self.config(&Resource::broker(broker)),
            all_brokers: self.config(&Resource::all_brokers()),
            file,
        }
    }

    /// The effective settings of a group on a broker with this configuration file.
    #[must_use]
    pub fn group_settings(
        &self,
        broker: BrokerId,
        file: &Values,
        group: &str,
    ) -> klamm_settings::GroupSettings {
        let own = self.config(&Resource::group(Str::from(group)));
        klamm_settings::GroupSettings::new(self.layers(broker, file), own)
    }

    /// First producer id after the allocated blocks.
    #[must_use]
    pub fn next_producer_id(&self) -> ProducerId {
        ProducerId(self.next_producer_id)
    }
}
