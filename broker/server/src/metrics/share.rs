//! Metrics of the delivery of records to share groups.

use super::definitions::{Labels, MetricRegistry};
use klamm_share_runtime::ShareCounters;
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge},
};
use std::sync::Arc;

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OutcomeLabel {
    outcome: &'static str,
}

impl Labels for OutcomeLabel {
    const NAMES: &'static [&'static str] = &["outcome"];
}

pub(super) struct ShareMetrics {
    pub(super) counters: ShareCounters,
    sessions: Gauge,
    partitions: Gauge,
}

impl ShareMetrics {
    pub(super) fn new(registry: &mut MetricRegistry) -> Self {
        let delivered = registry.add::<(), _>(
            "share_deliveries",
            "Records that members of share groups have acquired, repetitions included",
            "",
            Counter::default(),
        );
        let outcomes: Family<OutcomeLabel, Counter> = registry.add::<OutcomeLabel, _>(
            "share_delivery_outcomes",
            "Ended deliveries of records: accepted, released, rejected, or expired with their lock",
            "kafka.server:type=ShareGroupMetrics,name=RecordAcknowledgementsPerSec",
            Family::default(),
        );
        let [accepted, released, rejected, expired] = ["accepted", "released", "rejected", "expired"]
            .map(|outcome| outcomes.get_or_create(&OutcomeLabel { outcome }).clone());
        let exhausted = registry.add::<(), _>(
            "share_exhausted_records",
            "Records that a share group has given up at its limit of deliveries",
            "",
            Counter::default(),
        );
        let counters = ShareCounters {
            records: Arc::new([delivered, accepted, released, rejected, expired, exhausted]),
            dead_letters: registry.add::<(), _>(
                "share_dead_letters",
                "Records that were written to dead-letter topics",
                "",
                Counter::default(),
            ),
            incomplete_dead_letters: registry.add::<(), _>(
                "share_incomplete_dead_letters",
                "Dead letters that lack the copy of their record, because it was too large, deleted or unreadable",
                "",
                Counter::default(),
            ),
            dead_letter_failures: registry.add::<(), _>(
                "share_dead_letter_failures",
                "Failed attempts to write to a dead-letter topic; the records wait",
                "",
                Counter::default(),
            ),
        };
        let sessions = registry.add::<(), _>(
            "share_sessions",
            "Share sessions on this broker",
            "kafka.server:type=ShareSessionCache,name=ShareSessionsCount",
            Gauge::default(),
        );
        let partitions = registry.add::<(), _>(
            "share_partitions",
            "Pairs of share group and partition whose records this broker delivers",
            "",
            Gauge::default(),
        );
        Self { counters, sessions, partitions }
    }

    pub(super) fn set_gauges(&self, (sessions, partitions): (usize, usize)) {
        self.sessions.set(sessions as i64);
        self.partitions.set(partitions as i64);
    }
}
