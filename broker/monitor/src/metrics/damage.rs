//! Metrics of damaged logs and their repair.

use super::definitions::{FloatGauge, MetricRegistry, metrics, views};
use klamm_types::{Offset, TopicIdPartition, Wall};
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use std::{collections::BTreeMap, ops::Range};

metrics! {
    pub struct DamageMetrics {
        /// Damaged segments that were repaired
        pub repairs: Counter = add("log_repairs"),
        /// Committed records that a follower has set aside because its leader lacks them
        pub cut_records: Counter = add("log_cut_committed_records"),
        /// Bytes of segments that were checked for damage
        pub scrubbed_bytes: Counter = add("log_scrubbed_bytes"),
        /// Unix time at which the scrubber last completed all logs
        last_round: FloatGauge = add("log_last_scrub_timestamp_seconds"),
    } with {
        /// The damaged offsets that no other replica has provided, for the operator.
        pub unavailable: Mutex<BTreeMap<TopicIdPartition, Vec<Range<Offset>>>>,
    }
}

pub(super) fn define(registry: &mut MetricRegistry) -> DamageMetrics {
    views! { registry, node:
        /// Partitions with records that cannot be read on this broker
        integer "partitions_damaged" = node.report.damaged.len();
        /// Partitions without a log on this broker, because its file system ignores case and another topic has their
        /// name; delete one of the two
        integer "partitions_name_clash" = node.logs.name_clashes;
    }
    DamageMetrics::new(registry)
}

impl DamageMetrics {
    pub fn finish_round(&self, now: Wall) {
        self.last_round.set(now.0 as f64 / 1000.0);
    }
}
