//! Metrics of the traffic of clients: by topic, and by the settings of producers.

use super::definitions::{MetricRegistry, Series};
use klamm_evidence::TopicTraffic;
use klamm_partition::Outbox;
use klamm_records::Compression;
use prometheus_client::metrics::counter::Counter;
use std::{collections::BTreeMap, sync::atomic::Ordering::Relaxed};

/// Name, description, metric of Apache Kafka, and the counter of the topic.
type TopicCounter = (&'static str, &'static str, &'static str, fn(&TopicTraffic) -> u64);

const TOPIC_COUNTERS: [TopicCounter; 5] = [
    (
        "topic_received_bytes",
        "Bytes that producers have appended, by topic",
        "kafka.server:type=BrokerTopicMetrics,name=BytesInPerSec",
        |topic| topic.bytes_in,
    ),
    (
        "topic_received_records",
        "Records that producers have appended, by topic",
        "kafka.server:type=BrokerTopicMetrics,name=MessagesInPerSec",
        |topic| topic.records_in,
    ),
    (
        "topic_received_batches",
        "Batches that producers have appended, by topic",
        "kafka.server:type=BrokerTopicMetrics,name=TotalProduceRequestsPerSec",
        |topic| topic.batches_in,
    ),
    (
        "topic_sent_bytes",
        "Bytes of records sent to consumers, by topic",
        "kafka.server:type=BrokerTopicMetrics,name=BytesOutPerSec",
        |topic| topic.bytes_out,
    ),
    (
        "topic_sent_records",
        "Offsets sent to consumers, by topic; estimated from the bytes if a size limit ends the fetch",
        "",
        |topic| topic.records_out,
    ),
];

pub struct TrafficMetrics {
    /// By `acks` plus one, and by the number of the compression.
    produced_bytes: [[Counter; Compression::ALL.len()]; 3],
}

impl TrafficMetrics {
    pub(super) fn new(registry: &mut MetricRegistry) -> Self {
        for (name, help, kafka, read) in TOPIC_COUNTERS {
            registry.view_series(name, help, kafka, &["topic"], move |node, series: &Series<Counter>| {
                for (topic, traffic) in &node.traffic {
                    series.at([topic.clone()]).inc_by(read(traffic));
                }
            });
        }

        let produced: Series<Counter, 2> = registry.series(
            "produce_received_bytes",
            "Bytes of the batches of producers, by their acks and compression",
            "",
            &["acks", "compression"],
            Counter::default,
        );
        let counters = |acks: &'static str| Compression::ALL.map(|one| produced.at([acks, one.name()]));
        Self { produced_bytes: ["all", "0", "1"].map(counters) }
    }

    /// `acks` is −1, 0 or 1.
    #[inline]
    pub fn count_produced(&self, acks: i16, compression: Compression, bytes: u64) {
        self.produced_bytes[(acks + 1) as usize][compression as usize].inc_by(bytes);
    }
}

/// Reads the counters of the topics that have had traffic on this broker.
pub fn topic_traffic(outbox: &Outbox) -> BTreeMap<String, TopicTraffic> {
    let topics = outbox.topic_traffic.active().into_iter().map(|one| {
        let traffic = TopicTraffic {
            bytes_in: one.bytes_in.load(Relaxed),
            batches_in: one.batches_in.load(Relaxed),
            records_in: one.records_in.load(Relaxed),
            bytes_out: one.bytes_out.load(Relaxed),
            records_out: one.records_out.load(Relaxed),
        };
        (one.topic.to_string(), traffic)
    });
    topics.collect()
}
