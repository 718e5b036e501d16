//! Metrics of transaction coordinators. Coordinators increment the counters; the gauges are set at each scrape.

use super::definitions::{Labels, MetricRegistry};
use klamm_transaction::{Phase, State, Stats, Tally};
use klamm_types::Wall;
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge, histogram::Histogram},
};
use std::{sync::atomic::AtomicU64, time::Duration};

/// Upper bounds of the load time in seconds.
const LOAD_BUCKETS: [f64; 6] = [0.005, 0.02, 0.1, 0.5, 2.0, 10.0];

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct StateLabel {
    state: &'static str,
}

impl Labels for StateLabel {
    const NAMES: &'static [&'static str] = &["state"];
}

/// Counters that all transaction coordinators share.
#[derive(Clone, Debug)]
pub struct TransactionCounters {
    commits: Counter,
    aborts: Counter,
    timeouts: Counter,
    expired_ids: Counter,
    early_expiries: Counter,
    refusals: Counter,
    load_seconds: Histogram,
}

impl TransactionCounters {
    pub fn add(&self, tally: Tally) {
        if tally != Tally::default() {
            self.commits.inc_by(tally.commits);
            self.aborts.inc_by(tally.aborts);
            self.timeouts.inc_by(tally.timeouts);
            self.expired_ids.inc_by(tally.expired_ids);
            self.early_expiries.inc_by(tally.early_expiries);
            self.refusals.inc_by(tally.refusals);
        }
    }

    pub fn record_load(&self, elapsed: Duration) {
        self.load_seconds.observe(elapsed.as_secs_f64());
    }
}

/// The statistics of each transaction coordinator, and their time.
#[derive(Clone, Debug, Default)]
pub struct TransactionSnapshot {
    pub coordinators: Vec<Stats>,
    pub now: Wall,
}

pub(super) struct TransactionMetrics {
    pub(super) counters: TransactionCounters,
    coordinators: Family<StateLabel, Gauge>,
    ids: Family<StateLabel, Gauge>,
    bytes: Gauge,
    used_ratio_max: Gauge<f64, AtomicU64>,
    oldest_seconds: Gauge,
}

impl TransactionMetrics {
    pub(super) fn new(registry: &mut MetricRegistry) -> Self {
        let mut counter = |name, help| registry.add::<(), _>(name, help, "", Counter::default());
        let counters = TransactionCounters {
            commits: counter("transaction_commits", "Committed transactions whose markers are written"),
            aborts: counter("transaction_aborts", "Aborted transactions whose markers are written"),
            timeouts: counter("transaction_timeouts", "Transactions that were aborted after their timeout"),
            expired_ids: counter("transaction_expired_ids", "Unused transactional ids that were removed"),
            early_expiries: counter(
                "transaction_early_expiries",
                "Idle transactional ids that had to make room because of klamm.transaction.state.max.bytes",
            ),
            refusals: counter(
                "transaction_refusals",
                "New transactional ids and partitions that were refused because of klamm.transaction.state.max.bytes",
            ),
            load_seconds: registry.add::<(), _>(
                "transaction_load_duration_seconds",
                "Time from the start of a transaction coordinator until it serves requests",
                "kafka.server:type=transaction-coordinator-metrics,name=partition-load-time-max",
                Histogram::new(LOAD_BUCKETS),
            ),
        };
        let mut family = |name, help| registry.add::<StateLabel, _>(name, help, "", Family::default());
        let coordinators = family(
            "transaction_coordinators",
            "Partitions of __transaction_state that this broker coordinates: loading, active, or failed because their \
             log cannot be read",
        );
        let ids = family(
            "transaction_ids",
            "Transactional ids that this broker coordinates, by state: Empty, Ongoing, PrepareCommit, PrepareAbort, \
             CompleteCommit, CompleteAbort",
        );
        let mut gauge = |name, help| registry.add::<(), _>(name, help, "", Gauge::default());
        let bytes = gauge("transaction_state_bytes", "Estimated memory of these transactional ids");
        let oldest_seconds = gauge(
            "transaction_coordinator_oldest_seconds",
            "Age of the oldest transaction that this broker coordinates and whose markers are not all written",
        );
        let used_ratio_max = registry.add::<(), _>(
            "transaction_state_used_ratio_max",
            "Used share of the memory for transactional ids at the fullest coordinator; at 1, idle ids expire early",
            "",
            Gauge::default(),
        );
        Self { counters, coordinators, ids, bytes, used_ratio_max, oldest_seconds }
    }

    pub(super) fn set_gauges(&self, TransactionSnapshot { coordinators, now }: &TransactionSnapshot) {
        for (state, phase) in
            [("loading", Phase::Loading), ("active", Phase::Active), ("failed", Phase::Unloaded)]
        {
            let count = coordinators.iter().filter(|stats| stats.phase == phase).count();
            self.coordinators.get_or_create(&StateLabel { state }).set(count as i64);
        }
        for state in State::ALL {
            let count: u64 = coordinators.iter().map(|stats| stats.ids[state as usize]).sum();
            self.ids.get_or_create(&StateLabel { state: state.name() }).set(count as i64);
        }
        self.bytes.set(coordinators.iter().map(|stats| stats.bytes as i64).sum());
        let ratios = coordinators.iter().map(|stats| stats.bytes as f64 / stats.id_bytes_max.max(1) as f64);
        self.used_ratio_max.set(ratios.fold(0.0, f64::max));
        let oldest = coordinators.iter().filter_map(|stats| stats.oldest_start).min();
        self.oldest_seconds.set(oldest.map_or(0, |start| now.0.saturating_sub(start.0).max(0) / 1000));
    }
}
