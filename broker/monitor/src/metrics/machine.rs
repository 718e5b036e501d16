//! Metrics of the process and of its disks.

use super::{
    LATENCY_BUCKETS,
    definitions::{MetricRegistry, Series, metrics, views},
};
use klamm_evidence::DiskSyncs;
use parking_lot::Mutex;
use prometheus_client::metrics::{gauge::Gauge, histogram::Histogram};
use std::{
    collections::{BTreeMap, VecDeque},
    path::Path,
    time::Duration,
};

/// A checkpoint every five seconds fills this in less than three minutes.
const SYNCS_KEPT: usize = 32;

metrics! {
    pub struct MachineMetrics {
        /// Free space on the file system of a log directory
        free_bytes: Series<Gauge> = series("disk_free_bytes", &["directory"], Gauge::default),
        /// Time of an fsync of a small file in a log directory, measured at each checkpoint
        sync_seconds: Series<Histogram> =
            series("disk_sync_duration_seconds", &["directory"], || Histogram::new(LATENCY_BUCKETS)),
        /// Time of a round that flushes logs; producers wait for it with klamm.durability=fsync
        #[kafka = "kafka.log:type=LogFlushStats,name=LogFlushRateAndTimeMs"]
        flush_seconds: Histogram = histogram("disk_flush_duration_seconds", &LATENCY_BUCKETS),
    } with {
        recent_syncs: Mutex<BTreeMap<String, VecDeque<Duration>>>,
    }
}

pub(super) fn define(registry: &mut MetricRegistry) -> MachineMetrics {
    views! { registry, node:
        /// Open files and sockets
        #[kafka = "java.lang:type=OperatingSystem,name=OpenFileDescriptorCount"]
        integer "process_open_files" = node.usage.open_files;
        /// Limit of open files and sockets
        #[kafka = "java.lang:type=OperatingSystem,name=MaxFileDescriptorCount"]
        integer "process_open_files_max" = node.usage.open_files_max;
        /// Memory of the process, without the page cache
        integer "process_resident_bytes" = node.usage.resident_bytes;
        /// Memory of the process that is in swap
        integer "process_swapped_bytes" = node.usage.swapped_bytes;
        /// Dedicated controllers whose clocks differ from that of this node, unless most clocks do
        integer "clock_skewed_controllers" = node.report.skewed_controllers.len();
        /// 1 while nothing expires by time, because no other node has responded with its clock
        integer "clock_expiry_paused" = node.report.clock.is_expiry_paused;
        /// Time by which the system clock is ahead of most other nodes; negative if it is behind
        float "clock_skew_seconds" = node.report.clock.millis as f64 / 1000.0;
    }
    MachineMetrics::new(registry)
}

impl MachineMetrics {
    pub fn set_free_bytes(&self, directory: &Path, bytes: u64) {
        self.free_bytes.at([directory.display().to_string()]).set(i64::try_from(bytes).unwrap_or(i64::MAX));
    }

    pub fn record_flush(&self, elapsed: Duration) {
        self.flush_seconds.observe(elapsed.as_secs_f64());
    }

    pub fn record_sync(&self, directory: &Path, elapsed: Duration) {
        self.sync_seconds.at([directory.display().to_string()]).observe(elapsed.as_secs_f64());
        let mut all = self.recent_syncs.lock();
        let recent = all.entry(directory.display().to_string()).or_default();
        recent.truncate(SYNCS_KEPT - 1);
        recent.push_front(elapsed);
    }

    pub fn recent_syncs(&self) -> BTreeMap<String, DiskSyncs> {
        let summary = |recent: &VecDeque<Duration>| {
            let mut micros: Vec<_> = recent.iter().map(|time| time.as_micros() as u64).collect();
            micros.sort_unstable();
            let last = micros.len() - 1; // `record_sync` leaves no list empty
            DiskSyncs {
                samples: micros.len() as u64,
                median_micros: micros[last / 2],
                max_micros: micros[last],
            }
        };
        self.recent_syncs.lock().iter().map(|(path, recent)| (path.clone(), summary(recent))).collect()
    }
}
