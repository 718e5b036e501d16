//! Metrics of tiered storage and the backup.

use super::definitions::{Labels, MetricRegistry};
use klamm_tiering::{BucketReport, BucketRequests, MethodLabel};
use prometheus_client::metrics::{counter::Counter, family::Family, gauge::Gauge};
use std::{sync::atomic::AtomicU64, time::Duration};

impl Labels for MethodLabel {
    const NAMES: &'static [&'static str] = &["method"];
}

pub struct BucketMetrics {
    pub requests: BucketRequests,
    backup_age: Gauge<f64, AtomicU64>,
    bytes: Gauge,
    failing: Gauge,
    restoring: Gauge,
    restore_bytes: Gauge,
    restore_remaining_bytes: Gauge,
    restore_remaining_seconds: Gauge,
}

impl BucketMetrics {
    pub(super) fn new(registry: &mut MetricRegistry) -> Self {
        let by_method = Family::<MethodLabel, Counter>::default();
        for method in ["get", "put", "list", "delete", "copy"] {
            drop(by_method.get_or_create(&MethodLabel { method })); // so that a rate counts the first call
        }
        let mut gauge = |name, help, kafka| registry.add::<(), _>(name, help, kafka, Gauge::default());
        Self {
            bytes: gauge(
                "bucket_bytes",
                "Size of the records in the bucket of the partitions that this broker leads, without the journal",
                "kafka.server:type=BrokerTopicMetrics,name=RemoteLogSizeBytes",
            ),
            failing: gauge(
                "bucket_failing",
                "1 while the bucket fails; /bucketz and the log name the cause",
                "",
            ),
            restoring: gauge("restoring", "1 while the cluster needs the source of its restore", ""),
            restore_bytes: gauge(
                "restore_bytes",
                "Size of the running restores, in the partitions that this broker leads",
                "",
            ),
            restore_remaining_bytes: gauge(
                "restore_remaining_bytes",
                "Bytes of the running restores that this broker has yet to copy",
                "",
            ),
            restore_remaining_seconds: gauge(
                "restore_remaining_seconds",
                "Time that this broker needs for them at the rate of the last minute; -1 if it has copied nothing",
                "",
            ),
            backup_age: registry.add::<(), _>(
                "backup_age_seconds",
                "The backup has all that this broker had acknowledged this long ago; 0 without a backup",
                "",
                Gauge::default(),
            ),
            requests: BucketRequests {
                by_method: registry.add::<MethodLabel, _>(
                    "bucket_requests",
                    "Calls of the bucket: get, put, list, delete or copy",
                    "",
                    by_method,
                ),
                uploaded: registry.add::<(), _>(
                    "bucket_uploaded_bytes",
                    "Bytes that were written to the bucket",
                    "kafka.server:type=BrokerTopicMetrics,name=RemoteCopyBytesPerSec",
                    Counter::default(),
                ),
                downloaded: registry.add::<(), _>(
                    "bucket_downloaded_bytes",
                    "Bytes that were read from the bucket, or from the source of a restore",
                    "kafka.server:type=BrokerTopicMetrics,name=RemoteFetchBytesPerSec",
                    Counter::default(),
                ),
            },
        }
    }

    pub fn update(&self, report: &BucketReport, backup_age: Duration) {
        self.backup_age.set(backup_age.as_secs_f64());
        self.bytes.set(report.bytes.cast_signed());
        self.failing.set(report.error.is_some().into());
        self.restoring.set(report.is_restoring.into());

        let copy = report.restore.copy;
        self.restore_bytes.set(copy.total_bytes.cast_signed());
        self.restore_remaining_bytes.set(copy.remaining_bytes.cast_signed());
        self.restore_remaining_seconds.set(copy.remaining_seconds.map_or(-1, u64::cast_signed));
    }
}
