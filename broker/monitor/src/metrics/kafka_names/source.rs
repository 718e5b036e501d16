//! The kinds of rows in the table: their labels, the nodes that export them, and their text.

use super::{
    partitions::{ExporterRole, PartitionRow},
    scrape::Scrape,
};
use crate::lag::exporter::{GroupPosition, GroupTopicRow};
use klamm_net::Counters;
use klamm_partition::RequestTotals;
use std::{
    fmt::{self, Display, Write},
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

pub(super) struct KafkaMetric {
    /// A name that ends in `_total` is a counter, any other a gauge.
    pub name: &'static str,
    pub help: &'static str,
    pub source: Source,
}

/// What a metric has a series for, and how its value is read. There is no series for `None`.
#[derive(Clone, Copy)]
pub(super) enum Source {
    Node(fn(&Scrape) -> Option<f64>),
    Broker(fn(&Scrape) -> u64),
    Controller(fn(&Scrape) -> u64),
    QuorumState,
    Listener(fn(&Counters) -> &AtomicU64),
    Requests(fn(&RequestTotals) -> u64),
    Replica(fn(&PartitionRow) -> Option<i64>),
    BrokerCount,
    BrokerInfo,
    TopicPartitions,
    Partition(fn(&PartitionRow) -> Option<i64>),
    GroupMembers,
    GroupTopic(fn(&GroupTopicRow) -> Option<f64>),
    GroupPartition(fn(&GroupPosition) -> Option<i64>),
    Omissions,
}

impl Source {
    /// The names of the labels, and the nodes that export the series.
    pub fn describe(self) -> (&'static [&'static str], &'static str) {
        match self {
            Self::Node(_) => (&[], "all nodes"),
            Self::Broker(_) => (&[], "brokers"),
            Self::Controller(_) => (&[], "controllers"),
            Self::QuorumState => (&["current_state"], "all nodes"),
            Self::Listener(_) => (&["listener"], "all nodes"),
            Self::Requests(_) => (&["topic"], "brokers"),
            Self::Replica(_) => (&["topic", "partition"], "each replica"),
            Self::BrokerCount => (&[], "the first broker"),
            Self::BrokerInfo => (&["id", "address"], "the first broker"),
            Self::TopicPartitions => (&["topic"], "the first broker"),
            Self::Partition(_) => (&["topic", "partition"], "the leader"),
            Self::GroupMembers => (&["consumergroup"], "the coordinator"),
            Self::GroupTopic(_) => (&["consumergroup", "topic"], "the coordinator"),
            Self::GroupPartition(_) => (&["consumergroup", "topic", "partition"], "the coordinator"),
            Self::Omissions => (&["reason"], "brokers"),
        }
    }

    /// The rows of partitions and groups are limited to this node's part when they are collected.
    fn is_exported(self, scrape: &Scrape) -> bool {
        let settings = scrape.broker.settings();
        match self {
            Self::Node(_) | Self::QuorumState | Self::Listener(_) => true,
            Self::Controller(_) => settings.is_controller(),
            Self::BrokerCount | Self::BrokerInfo | Self::TopicPartitions => {
                scrape.role == ExporterRole::OwnAndCluster
            }
            _ => settings.is_broker(),
        }
    }

    fn write_series(self, scrape: &Scrape, out: &mut SeriesWriter<'_>) {
        let image = &scrape.snapshot.report.image;
        match self {
            Self::Node(read) => out.write(&[], read(scrape)),
            Self::Broker(read) | Self::Controller(read) => out.write(&[], Some(read(scrape))),
            Self::QuorumState => out.write(&[&scrape.quorum_state()], Some(1)),
            Self::Listener(read) => {
                for (name, counters) in &scrape.snapshot.report.listeners {
                    out.write(&[&Escaped(name)], Some(read(counters).load(Relaxed)));
                }
            }
            Self::Requests(read) => {
                out.write(&[], scrape.requests.get(&None).map(read));
                for topic in image.topics() {
                    out.write(&[&topic.name], scrape.requests.get(&Some(topic.id)).map(read));
                }
            }
            Self::Replica(read) => {
                for row in scrape.partitions.iter().filter(|row| row.is_hosted) {
                    out.write(&[&row.topic, &row.index], read(row));
                }
            }
            Self::BrokerCount => out.write(&[], Some(scrape.count_brokers(false))),
            Self::BrokerInfo => {
                let listener = scrape.broker.settings().inter_broker_listener();
                for one in image.brokers().filter(|one| !one.fenced) {
                    let Some(address) = one.endpoint(&listener) else { continue };
                    out.write(&[&one.id, &Escaped(&format!("{}:{}", address.host, address.port))], Some(1));
                }
            }
            Self::TopicPartitions => {
                for topic in image.topics() {
                    out.write(&[&topic.name], Some(topic.partitions.len()));
                }
            }
            Self::Partition(read) => {
                for row in scrape.partitions.iter().filter(|row| row.is_reported) {
                    out.write(&[&row.topic, &row.index], read(row));
                }
            }
            Self::GroupMembers => {
                for (group, members) in &scrape.snapshot.groups.members {
                    out.write(&[&Escaped(group)], Some(members));
                }
            }
            Self::GroupTopic(read) => {
                for row in &scrape.snapshot.groups.topics {
                    out.write(&[&Escaped(&row.group), &row.topic], read(row));
                }
            }
            Self::GroupPartition(read) => {
                for row in &scrape.snapshot.groups.topics {
                    for (index, position) in row.partitions.iter().enumerate() {
                        out.write(&[&Escaped(&row.group), &row.topic, &index], read(position));
                    }
                }
            }
            Self::Omissions => {
                for (reason, count) in scrape.omissions() {
                    out.write(&[&reason], Some(count));
                }
            }
        }
    }
}

impl KafkaMetric {
    /// Appends the metric as OpenMetrics text.
    pub fn encode(&self, scrape: &Scrape, page: &mut String) {
        if !self.source.is_exported(scrape) {
            return;
        }

        let (family, kind) =
            self.name.strip_suffix("_total").map_or((self.name, "gauge"), |name| (name, "counter"));
        page.extend(["# HELP ", family, " ", self.help, ".\n# TYPE ", family, " ", kind, "\n"]);

        let (labels, _) = self.source.describe();
        self.source.write_series(scrape, &mut SeriesWriter { name: self.name, labels, page });
    }
}

struct SeriesWriter<'a> {
    name: &'static str,
    labels: &'static [&'static str],
    page: &'a mut String,
}

impl SeriesWriter<'_> {
    fn write(&mut self, labels: &[&dyn Display], value: Option<impl Display>) {
        let Some(value) = value else { return };

        self.page.push_str(self.name);
        for (index, (name, label)) in self.labels.iter().zip(labels).enumerate() {
            let separator = if index == 0 { '{' } else { ',' };
            let _ = write!(self.page, "{separator}{name}=\"{label}\"");
        }

        let end = if labels.is_empty() { "" } else { "}" };
        let _ = writeln!(self.page, "{end} {value}");
    }
}

/// A label value that may have any character. The names of topics need no escapes.
struct Escaped<'a>(&'a str);

impl Display for Escaped<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|character| match character {
            '\\' => out.write_str("\\\\"),
            '"' => out.write_str("\\\""),
            '\n' => out.write_str("\\n"),
            other => out.write_char(other),
        })
    }
}
