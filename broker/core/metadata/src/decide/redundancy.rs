//! The replicas and the `min.insync.replicas` of a new topic where nothing is configured.
//!
//! Brokers count while they are down, and voters before their first start. Otherwise a topic would keep fewer replicas
//! for good because it was created during an outage, or a moment too early. The minimum is stored with the topic, so
//! that existing topics do not change, and nodes of the last release use the same value.

use super::{
    migration::is_trial,
    minimum::{FROM_FILE, MIN_IN_SYNC},
};
use crate::{FeatureRange, Image};
use klamm_settings::{Settings, keys};
use klamm_types::BrokerId;

/// The replicas of a topic in a cluster with at least that many brokers.
pub const DEFAULT_REPLICAS: usize = 3;

/// `min.insync.replicas` of a topic with [`DEFAULT_REPLICAS`].
pub const DEFAULT_MIN_IN_SYNC: usize = 2;

/// In the registration of a controller that is about to register as a broker too. It is never finalized.
const BROKER_FEATURE: &str = "klamm.role.broker";

#[must_use]
pub fn broker_feature(settings: &Settings) -> Option<FeatureRange> {
    settings.is_broker().then(|| FeatureRange { name: BROKER_FEATURE.into(), min: 0, max: 1 })
}

/// What the active controller chooses by the size of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Redundancy {
    brokers: usize,
    chooses_factor: bool,
    chooses_minimum: bool,
}

impl Redundancy {
    /// Only the settings count, as in Kafka.
    pub const CONFIGURED: Self = Self { brokers: 0, chooses_factor: false, chooses_minimum: false };

    /// `settings` are those of the active controller. The operator configures its brokers by the Cluster's size.
    #[must_use]
    pub fn of(image: &Image, settings: &Settings, voters: &[BrokerId]) -> Self {
        let has_operator = settings.read(keys::KLAMM_CONTROL_LISTENER).is_some();
        if has_operator || image.has_kafka_nodes() || is_trial(image) {
            return Self::CONFIGURED;
        }

        // A voter that has never registered counts if the active controller is a broker too.
        let is_awaited = |id: &&BrokerId| {
            let controller = image.controllers().find(|one| one.id == **id);
            let is_broker = controller.map_or(settings.is_broker(), |one| {
                one.features.iter().any(|feature| feature.name == BROKER_FEATURE)
            });
            is_broker && image.broker(**id).is_none()
        };
        let brokers = image.brokers().count() + voters.iter().filter(is_awaited).count();

        let layers = image.layers(settings.node_id(), settings.values());
        let is_own = |name: &str| layers.broker.contains_key(name) || layers.file.contains_key(name);
        let factor = keys::DEFAULT_REPLICATION_FACTOR.name;

        // For files without the setting, the first active controller has stored 1 as if it came from them.
        let stored = layers.all_brokers.get(MIN_IN_SYNC);
        let is_implied =
            stored.is_none_or(|value| value == "1" && layers.all_brokers.get(FROM_FILE) == stored);

        Self {
            brokers,
            chooses_factor: !is_own(factor) && !layers.all_brokers.contains_key(factor),
            chooses_minimum: !is_own(MIN_IN_SYNC) && is_implied,
        }
    }

    /// The replication factor of a topic that asks for none.
    #[must_use]
    pub fn factor(self) -> Option<i16> {
        self.chooses_factor.then_some(self.brokers.clamp(1, DEFAULT_REPLICAS) as i16)
    }

    /// `min.insync.replicas` of a topic that asks for none, and for `factor` replicas.
    pub(super) fn minimum(self, factor: usize) -> Option<usize> {
        (self.chooses_minimum && factor.min(self.brokers) >= DEFAULT_REPLICAS).then_some(DEFAULT_MIN_IN_SYNC)
    }
}
