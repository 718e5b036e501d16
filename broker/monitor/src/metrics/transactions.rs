//! Metrics of transaction coordinators. Coordinators increment the counters; the gauges are set at each scrape.

use super::definitions::{MetricRegistry, Series, metrics, views};
use klamm_transaction::{Phase, State, Tally};
use prometheus_client::metrics::{counter::Counter, gauge::Gauge, histogram::Histogram};
use std::time::Duration;

/// Upper bounds of the load time in seconds.
const LOAD_BUCKETS: [f64; 6] = [0.005, 0.02, 0.1, 0.5, 2.0, 10.0];

metrics! {
    /// Counters that all transaction coordinators share.
    #[derive(Clone, Debug)]
    pub struct TransactionCounters {
        /// Committed transactions whose markers are written
        commits: Counter = add("transaction_commits"),
        /// Aborted transactions whose markers are written
        aborts: Counter = add("transaction_aborts"),
        /// Transactions that were aborted after their timeout
        timeouts: Counter = add("transaction_timeouts"),
        /// Unused transactional ids that were removed
        expired_ids: Counter = add("transaction_expired_ids"),
        /// Idle transactional ids that had to make room because of klamm.transaction.state.max.bytes
        early_expiries: Counter = add("transaction_early_expiries"),
        /// New transactional ids and partitions that were refused because of klamm.transaction.state.max.bytes
        refusals: Counter = add("transaction_refusals"),
        /// Time from the start of a transaction coordinator until it serves requests
        #[kafka = "kafka.server:type=transaction-coordinator-metrics,name=partition-load-time-max"]
        load_seconds: Histogram = histogram("transaction_load_duration_seconds", &LOAD_BUCKETS),
    }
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

pub(super) fn define(registry: &mut MetricRegistry) -> TransactionCounters {
    registry.view_series(
        "transaction_coordinators",
        "Partitions of __transaction_state that this broker coordinates: loading, active, or failed because \
         their log cannot be read",
        "",
        &["state"],
        |node, series: &Series<Gauge>| {
            for (state, phase) in
                [("loading", Phase::Loading), ("active", Phase::Active), ("failed", Phase::Unloaded)]
            {
                let count = node.coordinators.transactions.iter().filter(|one| one.phase == phase).count();
                series.at([state]).set(count as i64);
            }
        },
    );
    registry.view_series(
        "transaction_ids",
        "Transactional ids that this broker coordinates, by state: Empty, Ongoing, PrepareCommit, \
         PrepareAbort, CompleteCommit, CompleteAbort",
        "",
        &["state"],
        |node, series: &Series<Gauge>| {
            for state in State::ALL {
                let counts = node.coordinators.transactions.iter().map(|one| one.ids[state as usize] as i64);
                series.at([state.name()]).set(counts.sum());
            }
        },
    );
    views! { registry, node:
        /// Estimated memory of these transactional ids
        integer "transaction_state_bytes" = node.coordinators.transactions.iter().map(|one| one.bytes).sum::<usize>();
        /// Age of the oldest transaction that this broker coordinates and whose markers are not all written
        integer "transaction_coordinator_oldest_seconds" = {
            let oldest = node.coordinators.transactions.iter().filter_map(|one| one.oldest_start).min();
            oldest.map_or(0, |start| node.now.0.saturating_sub(start.0).max(0) / 1000)
        };
        /// Used share of the memory for transactional ids at the fullest coordinator; at 1, idle ids expire early
        float "transaction_state_used_ratio_max" = {
            let all = node.coordinators.transactions.iter();
            all.map(|one| one.bytes as f64 / one.id_bytes_max.max(1) as f64).fold(0.0, f64::max)
        };
    }
    TransactionCounters::new(registry)
}
