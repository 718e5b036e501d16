//! The part of a broker that stays the same from start to end: its identity, settings and connections to the outside.

use super::ClusterClock;
use klamm_broker_controller::Peers;
use klamm_metadata::{Image, Resource, Topic, decide::allows_periodic_flush};
use klamm_monitor::metrics::Metrics;
use klamm_partition::trace::Tracer;
use klamm_protocol::ApiKey;
use klamm_settings::{Settings, TopicSettings};
use klamm_types::{BrokerId, Mono, Str};
use klamm_world::World;
use std::sync::Arc;

/// This node of the cluster.
pub struct Node {
    /// Clock, network, disk, randomness and tasks.
    pub world: World,
    /// The clock of `world`.
    pub(crate) clock: Arc<ClusterClock>,
    /// The settings of the configuration file.
    pub settings: Settings,
    /// The value of `node.id`.
    pub id: BrokerId,
    /// The cluster's id.
    pub cluster_id: Str,
    /// The metrics registry.
    pub metrics: Metrics,
    pub tracer: Arc<Tracer>,
    /// Connections to other nodes.
    pub peers: Peers,
    pub(crate) loggers: super::loggers::Loggers,
    pub client_metrics: super::client_metrics::ClientMetrics,
}

impl Node {
    /// Creates the node. `apis` are the APIs that have request metrics.
    #[must_use]
    pub fn new(
        world: World,
        clock: Arc<ClusterClock>,
        settings: Settings,
        cluster_id: Str,
        peers: Peers,
        apis: impl Iterator<Item = ApiKey>,
    ) -> Self {
        Self {
            id: settings.node_id(),
            metrics: Metrics::new(apis),
            tracer: Arc::default(),
            loggers: Default::default(),
            client_metrics: Default::default(),
            world,
            clock,
            settings,
            cluster_id,
            peers,
        }
    }

    /// The time of the monotonic clock.
    #[must_use]
    pub fn now(&self) -> Mono {
        self.world.clock.mono()
    }

    /// The settings of a topic in force on this broker.
    #[must_use]
    pub fn topic_settings(&self, image: &Image, topic: &Topic) -> TopicSettings {
        let own = image.config(&Resource::topic(topic.name.clone()));
        with_durability_of_file(
            TopicSettings::of(own, image.layers(self.id, self.settings.values())),
            &self.settings,
        )
    }
}

/// A dynamic `klamm.flush.periodic=true` may come from a node that never saw this file, so the file's `false` wins.
fn with_durability_of_file(mut settings: TopicSettings, file: &Settings) -> TopicSettings {
    let has_flush_limit = settings.flush_messages.is_some() || settings.flush_ms.is_some();
    settings.fsync |= has_flush_limit && !allows_periodic_flush(file);
    settings
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_settings::{Layers, Values};

    #[test]
    fn a_file_that_forbids_periodic_flushes_overrules_the_dynamic_value() {
        let syncs = |lines: [(&str, &str); 2]| {
            let file = Settings::new([("node.id", "0"), lines[0], lines[1]]).unwrap();
            let dynamic = Values::from([("klamm.flush.periodic".into(), "true".into())]);
            let layers = Layers { broker: &Values::new(), all_brokers: &dynamic, file: file.values() };
            with_durability_of_file(TopicSettings::of(&Values::new(), layers), &file).fsync
        };
        let forbidden = ("klamm.flush.periodic", "false");

        for limit in ["log.flush.interval.ms", "log.flush.interval.messages"] {
            assert!(syncs([(limit, "1000"), forbidden]));
            assert!(!syncs([(limit, "1000"), ("num.partitions", "3")]));
        }
        assert!(!syncs([("num.partitions", "3"), forbidden]));
    }
}
