//! Metrics of the delivery of records to share groups.

use super::definitions::{MetricRegistry, Series, views};
use klamm_share_runtime::ShareCounters;
use prometheus_client::metrics::counter::Counter;
use std::sync::Arc;

pub(super) fn define(registry: &mut MetricRegistry) -> ShareCounters {
    views! { registry, node:
        /// Share sessions on this broker
        #[kafka = "kafka.server:type=ShareSessionCache,name=ShareSessionsCount"]
        integer "share_sessions" = node.report.share_sessions;
        /// Pairs of share group and partition whose records this broker delivers
        integer "share_partitions" = node.report.share_partitions;
    }

    let delivered = registry.add(
        "share_deliveries",
        "Records that members of share groups have acquired, repetitions included",
        "",
    );
    let outcomes: Series<Counter> = registry.series(
        "share_delivery_outcomes",
        "Ended deliveries of records: accepted, released, rejected, or expired with their lock",
        "kafka.server:type=ShareGroupMetrics,name=RecordAcknowledgementsPerSec",
        &["outcome"],
        Counter::default,
    );
    let [accepted, released, rejected, expired] =
        ["accepted", "released", "rejected", "expired"].map(|outcome| outcomes.at([outcome]));
    let exhausted = registry.add(
        "share_exhausted_records",
        "Records that a share group has given up at its limit of deliveries",
        "",
    );

    ShareCounters {
        records: Arc::new([delivered, accepted, released, rejected, expired, exhausted]),
        dead_letters: registry.add(
            "share_dead_letters",
            "Records that were written to dead-letter topics",
            "",
        ),
        incomplete_dead_letters: registry.add(
            "share_incomplete_dead_letters",
            "Dead letters that lack the copy of their record, because it was too large, deleted or \
             unreadable",
            "",
        ),
        dead_letter_failures: registry.add(
            "share_dead_letter_failures",
            "Failed attempts to write to a dead-letter topic; the records wait",
            "",
        ),
    }
}
