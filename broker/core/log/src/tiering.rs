//! Settings of a log whose oldest records may be only in the bucket.

use crate::LogConfig;
use klamm_types::{Offset, Wall};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tiering {
    /// `remote.storage.enable`
    pub is_enabled: bool,
    /// `remote.log.copy.disable`
    pub is_paused: bool,
    /// `remote.log.delete.on.disable`
    pub deletes_on_disable: bool,
    /// `klamm.backup.exclude`
    pub is_excluded_from_backup: bool,
    /// `local.retention.ms`. −1 means no limit, −2 the value of `retention.ms`.
    pub local_retention_ms: i64,
    /// `local.retention.bytes`, with the same special values.
    pub local_retention_bytes: i64,
}

/// The records that a partition had when its cluster was restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestoredLog {
    pub start: Offset,
    pub end: Offset,
    /// The greatest timestamp of the records.
    pub newest: Wall,
    /// True if the records are copied to the disks, as compaction and coordinators need. Otherwise the local log begins
    /// at `end`.
    pub is_local: bool,
    /// The leader copies the records before this offset to its disk, and aborts their open transactions.
    pub tail_end: Offset,
    /// False once the cluster's bucket has all records of the partition.
    pub is_copying: bool,
}

/// The longest time for which a restore suspends `retention.ms`.
const RESPITE_MS_MAX: i64 = 24 * 60 * 60 * 1000;

impl LogConfig {
    /// `retention.ms`, or −1 soon after a restore, whose records may be older than that. The respite is no longer than
    /// the retention, so new records need no more room than usual.
    #[must_use]
    pub fn retention_ms_at(&self, now: Wall) -> i64 {
        let respite = self.retention_ms.min(RESPITE_MS_MAX);
        if self.restored_at.is_some_and(|at| now.0.saturating_sub(at.0) < respite) {
            -1
        } else {
            self.retention_ms
        }
    }

    #[must_use]
    pub fn restored_in_bucket(&self) -> Option<RestoredLog> {
        self.restored.filter(|restored| !restored.is_local)
    }

    /// Returns true if the partition may start before its local log.
    #[must_use]
    pub fn reads_bucket(&self) -> bool {
        self.tiering.is_enabled || self.restored_in_bucket().is_some()
    }

    /// The settings with the local retention in place of the whole one. `None` if no segment leaves the disk early.
    #[must_use]
    pub fn with_local_retention(&self) -> Option<Self> {
        let Tiering { is_enabled, is_paused, local_retention_ms, local_retention_bytes, .. } = self.tiering;
        let or_whole = |local, whole| if local == -2 { whole } else { local };
        (is_enabled && !is_paused && !self.cleanup_policy.compact).then(|| Self {
            retention_ms: or_whole(local_retention_ms, self.retention_ms),
            retention_bytes: or_whole(local_retention_bytes, self.retention_bytes),
            cleanup_policy: crate::CleanupPolicy { delete: true, compact: false },
            ..self.clone()
        })
    }
}
