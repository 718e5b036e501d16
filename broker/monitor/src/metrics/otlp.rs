//! Metrics of the export to an OpenTelemetry collector.

use super::definitions::{MetricRegistry, Series, metrics};
use klamm_otlp::{Counts, Signal};
use prometheus_client::metrics::counter::Counter;

metrics! {
    pub struct OtlpMetrics {
        /// Metrics, log records and spans that the collector accepted
        exported: Series<Counter> = series("otlp_exported_items", &["signal"], Counter::default),
        /// Metrics, log records and spans that were lost because the collector was slow, absent or refused them
        dropped: Series<Counter> = series("otlp_dropped_items", &["signal"], Counter::default),
        /// Produced batches that were not searched for traceparent headers because of a limit
        skipped_batches: Counter = add("otlp_skipped_batches"),
    }
}

pub(super) fn define(registry: &mut MetricRegistry) -> OtlpMetrics {
    let metrics = OtlpMetrics::new(registry);
    Signal::ALL.into_iter().for_each(|signal| metrics.add(signal, Counts::default()));
    metrics
}

impl OtlpMetrics {
    pub fn add(&self, signal: Signal, counts: Counts) {
        self.exported.at([signal.name()]).inc_by(counts.exported);
        self.dropped.at([signal.name()]).inc_by(counts.dropped);
    }

    pub(crate) fn dropped_items(&self) -> u64 {
        Signal::ALL.into_iter().map(|signal| self.dropped.at([signal.name()]).get()).sum()
    }

    pub fn count_skipped_batches(&self, count: usize) {
        self.skipped_batches.inc_by(count as u64);
    }
}
