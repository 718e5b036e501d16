//! Metrics of consumer groups. Coordinators increment the counters; the gauges are set at each scrape.

use super::definitions::{MetricRegistry, Series, metrics, views};
use klamm_group::{GroupStats, Phase, Tally};
use prometheus_client::metrics::{counter::Counter, gauge::Gauge, histogram::Histogram};
use std::time::Duration;

/// Upper bounds of the load time in seconds, from an empty partition to one that was never compacted.
const LOAD_BUCKETS: [f64; 8] = [0.005, 0.02, 0.1, 0.5, 2.0, 10.0, 60.0, 300.0];

metrics! {
    /// Counters that all group coordinators share.
    #[derive(Clone, Debug)]
    pub struct GroupCounters {
        /// Rebalances: a classic group has become Stable, or another group has got a new target assignment
        #[kafka = "kafka.server:type=group-coordinator-metrics,name=group-completed-rebalance-count"]
        rebalances: Counter = add("group_rebalances"),
        /// Offsets committed
        #[kafka = "kafka.server:type=group-coordinator-metrics,name=offset-commit-count"]
        commits: Counter = add("group_offset_commits"),
        /// Committed offsets that were removed: expired, deleted, or of a deleted topic or group
        #[kafka = "kafka.server:type=group-coordinator-metrics,name=offset-expiration-count and \
                   offset-deletion-count"]
        removals: Counter = add("group_offset_removals"),
        /// Time from the start of a coordinator until its groups are available: it reads its partition of
        /// __consumer_offsets and waits until all records read are committed
        #[kafka = "kafka.server:type=group-coordinator-metrics,name=partition-load-time-max"]
        load_seconds: Histogram = histogram("group_load_duration_seconds", &LOAD_BUCKETS),
        /// Partitions of __consumer_offsets that could not be read; their groups are unavailable
        load_failures: Counter = add("group_load_failures"),
    }
}

impl GroupCounters {
    /// Adds the changes that a coordinator has committed.
    pub fn add(&self, tally: Tally) {
        self.rebalances.inc_by(tally.rebalances);
        self.commits.inc_by(tally.commits);
        self.removals.inc_by(tally.removals);
    }

    /// Records the time in which a coordinator has loaded its groups.
    pub fn record_load(&self, elapsed: Duration) {
        self.load_seconds.observe(elapsed.as_secs_f64());
    }

    /// Counts a coordinator that could not load its groups.
    pub fn count_load_failure(&self) {
        self.load_failures.inc();
    }
}

pub(super) fn define(registry: &mut MetricRegistry) -> GroupCounters {
    let mut gauges = |name, help, kafka, label| -> Series<Gauge> {
        registry.series(name, help, kafka, label, Gauge::default)
    };
    let coordinators = gauges(
        "group_coordinators",
        "Partitions of __consumer_offsets that this broker coordinates: loading, active, or failed because \
         their log cannot be read",
        "kafka.server:type=group-coordinator-metrics,name=num-partitions",
        &["state"],
    );
    let by_state = gauges(
        "group_count",
        "Groups that this broker coordinates, by state: Empty, PreparingRebalance, CompletingRebalance, \
         Stable, Dead, Assigning, Reconciling, NotReady",
        "kafka.server:type=group-coordinator-metrics,name=group-count",
        &["state"],
    );
    let by_protocol = gauges(
        "group_protocol_count",
        "Groups that this broker coordinates, by protocol: classic, consumer, share, streams",
        "kafka.server:type=group-coordinator-metrics,name=group-count",
        &["protocol"],
    );
    let members = gauges(
        "group_members",
        "Members of the groups that this broker coordinates, by the protocol of their group",
        "",
        &["protocol"],
    );

    registry.at_scrape(move |node| {
        let all = || node.coordinators.groups.iter();
        for (state, phase) in
            [("loading", Phase::Loading), ("active", Phase::Active), ("failed", Phase::Elsewhere)]
        {
            coordinators.at([state]).set(all().filter(|one| one.phase == phase).count() as i64);
        }
        for (slot, (state, _)) in GroupStats::default().groups.into_iter().enumerate() {
            by_state.at([state]).set(all().map(|one| one.groups[slot].1 as i64).sum());
        }
        for (slot, kind) in GroupStats::default().kinds.into_iter().enumerate() {
            by_protocol.at([kind.kind]).set(all().map(|one| one.kinds[slot].groups as i64).sum());
            members.at([kind.kind]).set(all().map(|one| one.kinds[slot].members as i64).sum());
        }
    });
    views! { registry, node:
        /// Committed offsets of the groups that this broker coordinates
        #[kafka = "kafka.coordinator.group:type=GroupMetadataManager,name=NumOffsets"]
        integer "group_offsets" = node.coordinators.groups.iter().map(|one| one.offsets as i64).sum::<i64>();
    }
    GroupCounters::new(registry)
}
