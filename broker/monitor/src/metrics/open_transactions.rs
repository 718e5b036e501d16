//! Metrics of the transactions that are open in the partitions of this leader.

use super::definitions::{MetricRegistry, metrics, views};
use prometheus_client::metrics::counter::Counter;

metrics! {
    pub struct OpenTransactionMetrics {
        /// Open transactions that a leader has aborted because no coordinator knew them
        pub orphans: Counter = add("orphan_transactions_aborted"),
        /// Checks that have left a transaction open because a coordinator may hide it from this broker
        pub unproven: Counter = add("orphan_checks_inconclusive"),
    }
}

pub(super) fn define(registry: &mut MetricRegistry) -> OpenTransactionMetrics {
    views! { registry, node:
        /// Age of the oldest open transaction in the partitions that this broker leads
        float "oldest_open_transaction_seconds" = node.logs.oldest_transaction.as_secs_f64();
    }
    OpenTransactionMetrics::new(registry)
}
