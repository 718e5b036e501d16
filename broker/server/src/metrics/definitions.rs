//! The definition of a metric, which serves both the registry and `docs/reference/metrics.md`.

use klamm_otlp::MetricValues;
use prometheus_client::{
    encoding::text::encode,
    metrics::{MetricType, TypedMetric},
    registry::{Metric, Registry},
};

/// The prefix of every metric name.
const PREFIX: &str = "klamm";

/// One metric as users see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Definition {
    /// The scraped name, with prefix and suffix.
    pub name: String,
    /// The type in Prometheus.
    pub kind: &'static str,
    /// The names of its labels.
    pub labels: &'static [&'static str],
    /// The description.
    pub help: &'static str,
    /// The equivalent or closest metric of Apache Kafka. Empty if there is none.
    pub kafka: &'static str,
}

/// A set of labels.
pub trait Labels {
    /// The names of the labels in the order of the encoded text.
    const NAMES: &'static [&'static str];
}

impl Labels for () {
    const NAMES: &'static [&'static str] = &[];
}

/// The Prometheus registry and the definitions of its metrics.
pub struct MetricRegistry {
    registry: Registry,
    definitions: Vec<Definition>,
}

impl Default for MetricRegistry {
    fn default() -> Self {
        Self { registry: Registry::with_prefix(PREFIX), definitions: Vec::new() }
    }
}

impl MetricRegistry {
    /// Defines a metric with the labels `L`. Prometheus appends `_total` to the names of counters.
    pub fn add<L: Labels, M: Metric + TypedMetric + Clone>(
        &mut self,
        name: &'static str,
        help: &'static str,
        kafka: &'static str,
        metric: M,
    ) -> M {
        let (kind, suffix) = match M::TYPE {
            MetricType::Counter => ("counter", "_total"),
            MetricType::Gauge => ("gauge", ""),
            MetricType::Histogram => ("histogram", ""),
            _ => ("unknown", ""),
        };
        let name_scraped = format!("{PREFIX}_{name}{suffix}");
        self.definitions.push(Definition { name: name_scraped, kind, labels: L::NAMES, help, kafka });
        self.registry.register(name, help, metric.clone());
        metric
    }

    pub fn definitions(&self) -> &[Definition] {
        &self.definitions
    }

    pub fn values(&self) -> MetricValues {
        MetricValues::read(&self.registry).expect("all labels can be encoded")
    }

    /// Encodes all metrics in the text format of OpenMetrics.
    pub fn encode(&self) -> String {
        let mut text = String::new();
        encode(&mut text, &self.registry).expect("writing to a String cannot fail");
        text
    }
}
