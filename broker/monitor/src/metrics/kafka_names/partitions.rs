//! The partitions of a scrape, and which broker reports each of them in kafka_exporter's place.

use crate::{
    Host,
    report::{Report, ask_for_report},
};
use klamm_metadata::{Image, Partition};
use klamm_partition::LogBounds;
use klamm_settings::{keys, migration::Program};
use klamm_types::{BrokerId, Str, TopicIdPartition};
use std::{collections::BTreeMap, sync::Arc};

/// This node's part of kafka_exporter's series. Dashboards sum them, so each must come from exactly one broker.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExporterRole {
    Nothing,
    /// The partitions that it leads, and the groups that it coordinates.
    Own,
    /// Also what has no leader: brokers, topics and offline partitions.
    OwnAndCluster,
}

impl ExporterRole {
    /// `None` unless `klamm.metrics.kafka.names` is set.
    pub fn of(broker: &dyn Host, Report { image, isolation, .. }: &Report) -> Option<Self> {
        if !image.layers(broker.id(), broker.settings().values()).read(keys::KLAMM_METRICS_KAFKA_NAMES) {
            return None;
        }

        let unfenced = || image.brokers().filter(|one| !one.fenced);
        // Kafka's brokers would not report their part, so the real kafka_exporter has to run as long as they do.
        let has_kafka = unfenced().any(|one| matches!(one.program(), Program::Kafka(_)));
        // An isolated broker does not learn that others have taken over its part.
        if has_kafka || !broker.settings().is_broker() || isolation.is_some() {
            return Some(Self::Nothing);
        }

        let is_first = unfenced().map(|one| one.id).min() == Some(broker.id());
        Some(if is_first { Self::OwnAndCluster } else { Self::Own })
    }

    fn reports(self, me: BrokerId, partition: &Partition) -> bool {
        match self {
            Self::Nothing => false,
            Self::Own => partition.leader == me,
            Self::OwnAndCluster => partition.leader == me || !partition.has_leader(),
        }
    }
}

pub(super) struct PartitionRow {
    pub topic: Str,
    pub index: i32,
    pub state: Arc<Partition>,
    /// `min.insync.replicas`, but at most the number of replicas.
    pub min_isr: usize,
    pub is_hosted: bool,
    pub is_led: bool,
    /// This broker has kafka_exporter's series of the partition.
    pub is_reported: bool,
    /// `None` if the log is not open, or if its disk hangs.
    pub log: Option<LogBounds>,
}

impl PartitionRow {
    /// Kafka's followers have the series about the ISR too, with the value 0.
    pub fn on_leader(&self, value: impl Into<usize>) -> Option<i64> {
        Some(if self.is_led { value.into() as i64 } else { 0 })
    }

    pub fn led_log(&self) -> Option<LogBounds> {
        self.log.filter(|_| self.is_led)
    }
}

/// The partitions that this broker hosts or reports.
pub(super) async fn collect(broker: &dyn Host, image: &Image, role: ExporterRole) -> Vec<PartitionRow> {
    let me = broker.id();
    let logs = ask_for_report(broker, |shard| shard.log_bounds()).await;
    let logs: BTreeMap<_, _> = logs.into_iter().flatten().collect();

    let mut rows = Vec::new();
    for topic in image.topics() {
        let min_isr = usize::try_from(broker.topic_settings(image, topic).min_insync_replicas).unwrap_or(0);
        let all = topic.indexed().map(|(partition, state)| PartitionRow {
            topic: topic.name.clone(),
            index: partition.0,
            state: Arc::clone(state),
            min_isr: min_isr.min(state.replicas.len()),
            is_hosted: state.replicas.contains(&me),
            is_led: state.leader == me,
            is_reported: role.reports(me, state),
            log: logs.get(&TopicIdPartition { topic: topic.id, partition }).copied(),
        });
        rows.extend(all.filter(|row| row.is_hosted || row.is_reported));
    }
    rows
}
