//! Metrics of the transactions that are open in the partitions of this leader.

use super::definitions::MetricRegistry;
use prometheus_client::metrics::{counter::Counter, gauge::Gauge};
use std::sync::atomic::AtomicU64;

pub struct OpenTransactionMetrics {
    pub oldest_seconds: Gauge<f64, AtomicU64>,
    pub orphans: Counter,
    pub unproven: Counter,
}

impl OpenTransactionMetrics {
    pub(super) fn new(registry: &mut MetricRegistry) -> Self {
        Self {
            oldest_seconds: registry.add::<(), _>(
                "oldest_open_transaction_seconds",
                "Age of the oldest open transaction in the partitions that this broker leads",
                "",
                Gauge::default(),
            ),
            orphans: registry.add::<(), _>(
                "orphan_transactions_aborted",
                "Open transactions that a leader has aborted because no coordinator knew them",
                "",
                Counter::default(),
            ),
            unproven: registry.add::<(), _>(
                "orphan_checks_inconclusive",
                "Checks that have left a transaction open because a coordinator may hide it from this broker",
                "",
                Counter::default(),
            ),
        }
    }
}
