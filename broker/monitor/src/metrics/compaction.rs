//! Metrics of the log cleaner.

use super::definitions::{FloatGauge, Series, metrics};
use klamm_partition::CompactedLog;
use klamm_storage::CompactionStats;
use klamm_types::{BrokerId, Wall};
use parking_lot::Mutex;
use prometheus_client::metrics::{counter::Counter, gauge::Gauge, histogram::Histogram};
use std::{collections::BTreeMap, time::Duration};

/// Buckets for the duration of a compaction, in seconds.
const RUN_BUCKETS: [f64; 8] = [0.01, 0.05, 0.25, 1.0, 5.0, 30.0, 180.0, 1800.0];

metrics! {
    pub struct CompactionMetrics {
        /// Bytes in complete segments of compacted topics that were not compacted yet
        dirty_bytes: Gauge = add("compaction_dirty_bytes"),
        /// Largest share of such bytes in a log
        #[kafka = "kafka.log:type=LogCleanerManager,name=max-dirty-percent"]
        dirty_ratio_max: FloatGauge = add("compaction_dirty_ratio_max"),
        /// Partitions that are not compacted because a segment is damaged
        #[kafka = "kafka.log:type=LogCleanerManager,name=uncleanable-partitions-count"]
        uncleanable: Gauge = add("compaction_uncleanable_partitions"),
        /// Partitions that keep expired tombstones or transaction markers, because the broker in the label replica is
        /// away or does not compact
        held_back: Series<Gauge> = series("compaction_held_back_partitions", &["replica"], Gauge::default),
        /// Unix time of the last check for dirty logs
        #[kafka = "kafka.log:type=LogCleanerManager,name=time-since-last-run-ms"]
        last_check: FloatGauge = add("compaction_last_check_timestamp_seconds"),
        /// Duration of the compaction of one log
        #[kafka = "kafka.log:type=LogCleaner,name=max-clean-time-secs"]
        run_seconds: Histogram = histogram("compaction_run_duration_seconds", &RUN_BUCKETS),
        /// Bytes of segments that were replaced by compacted ones
        read_bytes: Counter = add("compaction_read_bytes"),
        /// Bytes of compacted segments
        #[kafka = "kafka.log:type=LogCleaner,name=cleaner-recopy-percent"]
        written_bytes: Counter = add("compaction_written_bytes"),
    } with {
        /// The values of `held_back`. A replica keeps its series when it holds nothing back any more.
        holders: Mutex<BTreeMap<BrokerId, i64>>,
    }
}

impl CompactionMetrics {
    /// Sets the gauges after a check for dirty logs.
    pub fn set_dirty(&self, now: Wall, logs: &[CompactedLog], uncleanable: usize) {
        self.dirty_bytes.set(logs.iter().map(|log| log.dirty.dirty_bytes as i64).sum());
        self.dirty_ratio_max.set(logs.iter().map(|log| log.dirty.ratio()).fold(0.0, f64::max));
        self.uncleanable.set(uncleanable as i64);
        self.last_check.set(now.0 as f64 / 1000.0);
    }

    pub(crate) fn uncleanable_partitions(&self) -> u64 {
        self.uncleanable.get().unsigned_abs()
    }

    pub(crate) fn held_back_replicas(&self) -> u64 {
        self.holders.lock().values().sum::<i64>().unsigned_abs()
    }

    /// `replicas` has a broker once for each log in which it holds back a removal.
    pub fn set_held_back(&self, replicas: impl Iterator<Item = BrokerId>) {
        let mut holders = self.holders.lock();
        holders.values_mut().for_each(|count| *count = 0);
        replicas.for_each(|replica| *holders.entry(replica).or_default() += 1);
        for (replica, count) in holders.iter() {
            self.held_back.at([replica.0.to_string()]).set(*count);
        }
    }

    /// Counts the compaction of a log.
    pub fn add_run(&self, elapsed: Duration, stats: CompactionStats) {
        self.run_seconds.observe(elapsed.as_secs_f64());
        self.read_bytes.inc_by(stats.read_bytes);
        self.written_bytes.inc_by(stats.written_bytes);
    }
}
