//! Metrics of the process and of its disks.

use super::{
    LATENCY_BUCKETS,
    definitions::{Labels, MetricRegistry},
};
use klamm_evidence::{ClockSkew, DiskSyncs};
use klamm_world::Usage;
use parking_lot::Mutex;
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{family::Family, gauge::Gauge, histogram::Histogram},
};
use std::{
    collections::{BTreeMap, VecDeque},
    path::Path,
    sync::atomic::AtomicU64,
    time::Duration,
};

/// A checkpoint every five seconds fills this in less than three minutes.
const SYNCS_KEPT: usize = 32;

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct DirectoryLabel {
    directory: String,
}

impl Labels for DirectoryLabel {
    const NAMES: &'static [&'static str] = &["directory"];
}

impl DirectoryLabel {
    fn of(directory: &Path) -> Self {
        Self { directory: directory.display().to_string() }
    }
}

pub(crate) struct MachineMetrics {
    open_files: Gauge,
    open_files_max: Gauge,
    resident_bytes: Gauge,
    swapped_bytes: Gauge,
    expiry_paused: Gauge,
    skewed_controllers: Gauge,
    clock_skew: Gauge<f64, AtomicU64>,
    free_bytes: Family<DirectoryLabel, Gauge>,
    sync_seconds: Family<DirectoryLabel, Histogram>,
    flush_seconds: Histogram,
    recent_syncs: Mutex<BTreeMap<String, VecDeque<Duration>>>,
}

impl MachineMetrics {
    pub(super) fn new(registry: &mut MetricRegistry) -> Self {
        let mut gauge = |name, help, kafka| registry.add::<(), _>(name, help, kafka, Gauge::default());
        Self {
            open_files: gauge(
                "process_open_files",
                "Open files and sockets",
                "java.lang:type=OperatingSystem,name=OpenFileDescriptorCount",
            ),
            open_files_max: gauge(
                "process_open_files_max",
                "Limit of open files and sockets",
                "java.lang:type=OperatingSystem,name=MaxFileDescriptorCount",
            ),
            resident_bytes: gauge(
                "process_resident_bytes",
                "Memory of the process, without the page cache",
                "",
            ),
            swapped_bytes: gauge("process_swapped_bytes", "Memory of the process that is in swap", ""),
            skewed_controllers: gauge(
                "clock_skewed_controllers",
                "Dedicated controllers whose clocks differ from that of this node, unless most clocks do",
                "",
            ),
            expiry_paused: gauge(
                "clock_expiry_paused",
                "1 while nothing expires by time, because no other node has responded with its clock",
                "",
            ),
            clock_skew: registry.add::<(), _>(
                "clock_skew_seconds",
                "Time by which the system clock is ahead of most other nodes; negative if it is behind",
                "",
                Gauge::default(),
            ),
            free_bytes: registry.add::<DirectoryLabel, _>(
                "disk_free_bytes",
                "Free space on the file system of a log directory",
                "",
                Family::default(),
            ),
            sync_seconds: registry.add::<DirectoryLabel, _>(
                "disk_sync_duration_seconds",
                "Time of an fsync of a small file in a log directory, measured at each checkpoint",
                "",
                Family::<DirectoryLabel, Histogram>::new_with_constructor(|| Histogram::new(LATENCY_BUCKETS)),
            ),
            flush_seconds: registry.add::<(), _>(
                "disk_flush_duration_seconds",
                "Time of a round that flushes logs; producers wait for it with klamm.durability=fsync",
                "kafka.log:type=LogFlushStats,name=LogFlushRateAndTimeMs",
                Histogram::new(LATENCY_BUCKETS),
            ),
            recent_syncs: Mutex::default(),
        }
    }

    pub(super) fn set(&self, usage: &Usage) {
        let signed = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
        self.open_files.set(signed(usage.open_files));
        self.open_files_max.set(signed(usage.open_files_max));
        self.resident_bytes.set(signed(usage.resident_bytes));
        self.swapped_bytes.set(signed(usage.swapped_bytes));
    }

    pub fn set_clock(&self, skew: ClockSkew, skewed_controllers: usize) {
        self.clock_skew.set(skew.millis as f64 / 1000.0);
        self.skewed_controllers.set(skewed_controllers as i64);
        self.expiry_paused.set(i64::from(skew.is_expiry_paused));
    }

    pub fn set_free_bytes(&self, directory: &Path, bytes: u64) {
        self.free_bytes
            .get_or_create(&DirectoryLabel::of(directory))
            .set(i64::try_from(bytes).unwrap_or(i64::MAX));
    }

    pub fn record_flush(&self, elapsed: Duration) {
        self.flush_seconds.observe(elapsed.as_secs_f64());
    }

    pub fn record_sync(&self, directory: &Path, elapsed: Duration) {
        self.sync_seconds.get_or_create(&DirectoryLabel::of(directory)).observe(elapsed.as_secs_f64());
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
