//! Iceberg's "Snapshot Retention Policy". The table and the connector can each demand a history, and the longer wins.

use super::{Loaded, ancestors};
use iceberg::spec::{Snapshot, TableMetadata};
use klamm_connect_commits::Retention;
use serde_json::Value;
use std::collections::HashSet;

/// Iceberg's default.
const METADATA_FILES: i64 = 100;

/// As in Java, each value but `true` is false.
pub fn is_off(metadata: &TableMetadata, name: &str) -> bool {
    metadata.properties().get(name).is_some_and(|value| !value.eq_ignore_ascii_case("true"))
}

/// A value that cannot be read keeps everything.
fn limit(metadata: &TableMetadata, name: &str) -> Option<i64> {
    metadata.properties().get(name).map(|text| text.trim().parse().unwrap_or(i64::MAX))
}

/// The number of earlier files of metadata that stay.
pub fn metadata_files(metadata: &TableMetadata) -> i64 {
    if is_off(metadata, "write.metadata.delete-after-commit.enabled") {
        return i64::MAX;
    }
    limit(metadata, "write.metadata.previous-versions-max").unwrap_or(METADATA_FILES)
}

/// Only ancestors of the current snapshot expire, and none that a tag or the history of a branch has.
pub fn expired(loaded: &Loaded, retention_ms: i64, now_ms: i64) -> Vec<i64> {
    let metadata = &loaded.metadata;
    let current = metadata.current_snapshot_id();

    // A table need not list its main branch.
    let implied = serde_json::json!({"snapshot-id": current});
    let mut kept = HashSet::new();
    for reference in loaded.references.iter().chain([&implied]) {
        let line: Vec<&Snapshot> = ancestors(metadata, reference["snapshot-id"].as_i64()).collect();
        let times: Vec<i64> = line.iter().rev().map(|snapshot| snapshot.timestamp_ms()).collect();
        let count = match reference["type"].as_str() {
            Some("tag") => 1,
            _ => line.len() - policy(metadata, reference, retention_ms).expired(&times, now_ms),
        };
        kept.extend(line.iter().take(count).map(|snapshot| snapshot.snapshot_id()));
    }

    ancestors(metadata, current).map(Snapshot::snapshot_id).filter(|id| !kept.contains(id)).collect()
}

fn policy(metadata: &TableMetadata, branch: &Value, retention_ms: i64) -> Retention {
    let demanded = |name: &str| {
        branch[name].as_i64().or(limit(metadata, &format!("history.expire.{name}"))).unwrap_or(0)
    };

    Retention {
        age_ms: retention_ms.max(demanded("max-snapshot-age-ms")),
        versions: demanded("min-snapshots-to-keep").try_into().unwrap_or(0),
    }
}
