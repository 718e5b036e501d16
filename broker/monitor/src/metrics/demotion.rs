//! Metrics of grey failures and demotions.

use super::definitions::{MetricRegistry, metrics, views};
use klamm_evidence::DiskCondition;
use prometheus_client::metrics::counter::Counter;

metrics! {
    pub struct DemotionMetrics {
        /// Leaderships that this broker has offered to give up because of a demoted disk or cut links
        pub leader_demotions: Counter = add("leader_demotions"),
        /// Demotions of disks that hung or were far slower than their peers
        pub disk_demotions: Counter = add("disk_demotions"),
    }
}

pub(super) fn define(registry: &mut MetricRegistry) -> DemotionMetrics {
    views! { registry, node:
        /// Log directories that are demoted, including their probation
        integer "disks_demoted" = node.report.demotion.disks.iter().filter(|disk| disk.is_demoted).count();
        /// Log directories in which a small write has not ended for 2 s; log sizes and lag may be missing then
        integer "disks_hanging" =
            node.report.demotion.disks.iter().filter(|one| one.condition == DiskCondition::Hanging).count();
        /// Followers that cannot connect to the inter-broker listener of this broker
        integer "peers_cut_off" = node.report.demotion.cut_off_peers.len();
        /// Replicas that a demoted broker keeps, because of min.insync.replicas or unreplicated acks=1 records
        integer "demotion_blocked_replicas" =
            node.report.demotion.needed_replicas + node.report.demotion.unreplicated_partitions;
    }
    DemotionMetrics::new(registry)
}
