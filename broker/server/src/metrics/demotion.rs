//! Metrics of grey failures and demotions.

use super::definitions::MetricRegistry;
use klamm_evidence::{Demotion, DiskCondition};
use prometheus_client::metrics::{counter::Counter, gauge::Gauge};

pub(crate) struct DemotionMetrics {
    pub leader_demotions: Counter,
    pub disk_demotions: Counter,
    demoted_disks: Gauge,
    hanging_disks: Gauge,
    cut_off_peers: Gauge,
    kept_replicas: Gauge,
}

impl DemotionMetrics {
    pub(super) fn new(registry: &mut MetricRegistry) -> Self {
        let mut counter = |name, help| registry.add::<(), _>(name, help, "", Counter::default());
        let leader_demotions = counter(
            "leader_demotions",
            "Leaderships that this broker has offered to give up because of a demoted disk or cut links",
        );
        let disk_demotions =
            counter("disk_demotions", "Demotions of disks that hung or were far slower than their peers");

        let mut gauge = |name, help| registry.add::<(), _>(name, help, "", Gauge::default());
        Self {
            leader_demotions,
            disk_demotions,
            demoted_disks: gauge(
                "disks_demoted",
                "Log directories that are demoted, including their probation",
            ),
            hanging_disks: gauge(
                "disks_hanging",
                "Log directories in which a small write has not ended for 2 s; log sizes and lag may be missing then",
            ),
            cut_off_peers: gauge(
                "peers_cut_off",
                "Followers that cannot connect to the inter-broker listener of this broker",
            ),
            kept_replicas: gauge(
                "demotion_blocked_replicas",
                "Replicas that a demoted broker keeps, because of min.insync.replicas or unreplicated acks=1 records",
            ),
        }
    }

    pub fn update(&self, report: &Demotion) {
        let hanging = report.disks.iter().filter(|disk| disk.condition == DiskCondition::Hanging);

        self.demoted_disks.set(report.disks.iter().filter(|disk| disk.is_demoted).count() as i64);
        self.hanging_disks.set(hanging.count() as i64);
        self.cut_off_peers.set(report.cut_off_peers.len() as i64);
        self.kept_replicas.set((report.needed_replicas + report.unreplicated_partitions) as i64);
    }
}
