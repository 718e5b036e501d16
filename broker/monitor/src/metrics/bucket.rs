//! Metrics of tiered storage and the backup.

use super::{
    Snapshot,
    definitions::{MetricRegistry, views},
};
use klamm_tiering::{BucketReport, BucketRequests, MethodLabel};
use prometheus_client::metrics::{counter::Counter, family::Family};

fn bucket(node: &Snapshot) -> BucketReport {
    node.report.bucket.clone().unwrap_or_default()
}

pub(super) fn define(registry: &mut MetricRegistry) -> BucketRequests {
    views! { registry, node:
        /// Size of the records in the bucket of the partitions that this broker leads, without the journal
        #[kafka = "kafka.server:type=BrokerTopicMetrics,name=RemoteLogSizeBytes"]
        integer "bucket_bytes" = bucket(node).bytes;
        /// 1 while the bucket fails; /bucketz and the log name the cause
        integer "bucket_failing" = bucket(node).error.is_some();
        /// 1 while the cluster needs the source of its restore
        integer "restoring" = bucket(node).is_restoring;
        /// Size of the running restores, in the partitions that this broker leads
        integer "restore_bytes" = bucket(node).restore.copy.total_bytes;
        /// Bytes of the running restores that this broker has yet to copy
        integer "restore_remaining_bytes" = bucket(node).restore.copy.remaining_bytes;
        /// Time that this broker needs for them at the rate of the last minute; -1 if it has copied nothing
        integer "restore_remaining_seconds" =
            bucket(node).restore.copy.remaining_seconds.map_or(-1, u64::cast_signed);
        /// The backup has all that this broker had acknowledged this long ago; 0 without a backup
        float "backup_age_seconds" = bucket(node).estimated_age.as_secs_f64();
    }

    let by_method = Family::<MethodLabel, Counter>::default();
    for method in ["get", "put", "list", "delete", "copy"] {
        drop(by_method.get_or_create(&MethodLabel { method })); // so that a rate counts the first call
    }
    BucketRequests {
        by_method: registry.register(
            "bucket_requests",
            "Calls of the bucket: get, put, list, delete or copy",
            "",
            &["method"],
            by_method,
        ),
        uploaded: registry.add(
            "bucket_uploaded_bytes",
            "Bytes that were written to the bucket",
            "kafka.server:type=BrokerTopicMetrics,name=RemoteCopyBytesPerSec",
        ),
        downloaded: registry.add(
            "bucket_downloaded_bytes",
            "Bytes that were read from the bucket, or from the source of a restore",
            "kafka.server:type=BrokerTopicMetrics,name=RemoteFetchBytesPerSec",
        ),
    }
}
