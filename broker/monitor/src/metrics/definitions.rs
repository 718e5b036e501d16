//! The definition of a metric, which serves both the registry and `docs/reference/metrics.md`.

use super::Snapshot;
use prometheus_client::{
    metrics::{MetricType, TypedMetric, family::Family, gauge::Gauge, histogram::Histogram},
    registry::{Metric, Registry},
};
use std::{borrow::Cow, sync::atomic::AtomicU64};

pub(super) type FloatGauge = Gauge<f64, AtomicU64>;

type Text = &'static str;
type Updater = Box<dyn Fn(&Snapshot) + Send + Sync>;

/// The prefix of every metric name.
const PREFIX: &str = "klamm";

/// Declares a struct of metrics, and its `new`. The comment of a field is the metric's description, and its value names
/// a method of [`MetricRegistry`]. The field after `with` is no metric.
macro_rules! metrics {
    ($(#[$meta:meta])* $visible:vis struct $name:ident {$(
        $(#[doc = $help:literal])+ $(#[kafka = $kafka:literal])?
        $vis:vis $field:ident: $kind:ty = $method:ident($metric:literal $(, $more:expr)*),
    )+} $(with {$(#[$doc:meta])* $other_vis:vis $other:ident: $other_kind:ty,})?) => {
        $(#[$meta])*
        $visible struct $name {
            $($vis $field: $kind,)+
            $($(#[$doc])* $other_vis $other: $other_kind,)?
        }

        impl $name {
            pub(super) fn new(registry: &mut super::MetricRegistry) -> Self {
                Self {
                    $($field: registry.$method($metric, concat!($($help),+).trim(), concat!($($kafka)?) $(, $more)*),)+
                    $($other: Default::default(),)?
                }
            }
        }
    };
}

/// Defines gauges that are read from `$node`, the [`Snapshot`] of each scrape. The comments are their descriptions.
macro_rules! views {
    ($registry:ident, $node:ident: $(
        $(#[doc = $help:literal])+ $(#[kafka = $kafka:literal])? $method:ident $metric:literal = $value:expr;
    )+) => {
        $($registry.$method($metric, concat!($($help),+).trim(), concat!($($kafka)?), |$node| $value);)+
    };
}

pub(super) use {metrics, views};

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

/// The series of a metric with `N` labels.
pub(super) struct Series<M, const N: usize = 1> {
    names: &'static [Text; N],
    family: Family<[(Text, Cow<'static, str>); N], M>,
}

impl<M: Clone, const N: usize> Series<M, N> {
    /// Returns the series with these label values, and creates it if it is new.
    pub fn at(&self, values: [impl Into<Cow<'static, str>>; N]) -> M {
        self.family.get_or_create_owned(&self.label(values))
    }

    pub fn remove(&self, values: [String; N]) {
        self.family.remove(&self.label(values));
    }

    pub fn clear(&self) {
        self.family.clear();
    }

    fn label(&self, values: [impl Into<Cow<'static, str>>; N]) -> [(Text, Cow<'static, str>); N] {
        let mut names = self.names.iter();
        values.map(|value| (*names.next().expect("both arrays have N items"), value.into()))
    }
}

/// The Prometheus registry and the definitions of its metrics. Each has a name, a description, and Kafka's metric.
pub(super) struct MetricRegistry {
    registry: Registry,
    pub definitions: Vec<Definition>,
    updaters: Vec<Updater>,
}

impl Default for MetricRegistry {
    fn default() -> Self {
        Self { registry: Registry::with_prefix(PREFIX), definitions: Vec::new(), updaters: Vec::new() }
    }
}

impl MetricRegistry {
    /// Defines a counter or a gauge that is changed where its event happens.
    pub fn add<M: Metric + TypedMetric + Clone + Default>(
        &mut self,
        name: Text,
        help: Text,
        kafka: Text,
    ) -> M {
        self.register(name, help, kafka, &[], M::default())
    }

    pub fn histogram(&mut self, name: Text, help: Text, kafka: Text, buckets: &[f64]) -> Histogram {
        self.register(name, help, kafka, &[], Histogram::new(buckets.iter().copied()))
    }

    /// Defines a metric with labels. `new` creates each series.
    pub fn series<M: Metric + TypedMetric, const N: usize>(
        &mut self,
        name: Text,
        help: Text,
        kafka: Text,
        names: &'static [Text; N],
        new: fn() -> M,
    ) -> Series<M, N> {
        let series: Series<M, N> = Series { names, family: Family::new_with_constructor(new) };
        self.register(name, help, kafka, names, series.family.clone());
        series
    }

    /// Defines a gauge that is read from the snapshot of each scrape.
    pub fn integer<T: TryInto<i64> + 'static>(
        &mut self,
        name: Text,
        help: Text,
        kafka: Text,
        read: fn(&Snapshot) -> T,
    ) {
        let gauge: Gauge = self.add(name, help, kafka);
        self.at_scrape(move |node| _ = gauge.set(read(node).try_into().unwrap_or(i64::MAX)));
    }

    pub fn float(&mut self, name: Text, help: Text, kafka: Text, read: fn(&Snapshot) -> f64) {
        let gauge: FloatGauge = self.add(name, help, kafka);
        self.at_scrape(move |node| _ = gauge.set(read(node)));
    }

    /// Defines a metric with labels whose series each scrape fills anew, so that those of deleted topics end.
    pub fn view_series<M: Metric + TypedMetric + Clone + Default, const N: usize>(
        &mut self,
        name: Text,
        help: Text,
        kafka: Text,
        names: &'static [Text; N],
        fill: impl Fn(&Snapshot, &Series<M, N>) + Send + Sync + 'static,
    ) {
        let series = self.series(name, help, kafka, names, M::default);
        self.at_scrape(move |node| {
            series.clear();
            fill(node, &series);
        });
    }

    pub fn at_scrape(&mut self, update: impl Fn(&Snapshot) + Send + Sync + 'static) {
        self.updaters.push(Box::new(update));
    }

    /// Prometheus appends `_total` to the names of counters.
    pub fn register<M: Metric + TypedMetric + Clone>(
        &mut self,
        name: Text,
        help: Text,
        kafka: Text,
        labels: &'static [Text],
        metric: M,
    ) -> M {
        let (kind, suffix) = match M::TYPE {
            MetricType::Counter => ("counter", "_total"),
            MetricType::Gauge => ("gauge", ""),
            MetricType::Histogram => ("histogram", ""),
            _ => ("unknown", ""),
        };
        let name_scraped = format!("{PREFIX}_{name}{suffix}");
        self.definitions.push(Definition { name: name_scraped, kind, labels, help, kafka });
        self.registry.register(name, help, metric.clone());
        metric
    }

    /// Sets all views.
    pub fn update(&self, snapshot: &Snapshot) -> &Registry {
        self.updaters.iter().for_each(|update| update(snapshot));
        &self.registry
    }
}
