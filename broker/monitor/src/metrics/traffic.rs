//! Metrics of the traffic of clients: by topic, and by the settings of producers.

use super::definitions::{MetricRegistry, Series};
use klamm_evidence::{CrossRackBytes, TopicTraffic};
use klamm_partition::{Outbox, RackPath};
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

        registry.view_series(
            "topic_cross_rack_bytes",
            "Bytes of records that have left this broker's rack, by topic, to a follower, a follower through the \
             bucket, a consumer, or a consumer without client.rack, which may be in any rack",
            "",
            &["topic", "to"],
            |node, series: &Series<Counter, 2>| {
                for (topic, traffic) in &node.traffic {
                    for (to, bytes) in traffic.cross_rack.by_name().into_iter().filter(|(_, bytes)| *bytes > 0) {
                        series.at([topic.clone(), to.to_owned()]).inc_by(bytes);
                    }
                }
            },
        );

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
            cross_rack: CrossRackBytes {
                follower: one.cross_rack_bytes(RackPath::Follower)
                    + one.cross_rack_bytes(RackPath::FollowerWithTooFew),
                too_few_for_bucket: one.cross_rack_bytes(RackPath::FollowerWithTooFew),
                bucket: one.cross_rack_bytes(RackPath::FollowerThroughBucket),
                consumer: one.cross_rack_bytes(RackPath::Consumer),
                consumer_without_rack: one.cross_rack_bytes(RackPath::ConsumerWithoutRack),
            },
        };
        (one.topic.to_string(), traffic)
    });
    topics.collect()
}
