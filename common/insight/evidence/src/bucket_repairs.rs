//! The repairs between a broker's disks and the bucket.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BucketRepairs {
    /// An object is missing or unreadable, and the leader's disk no longer has its records.
    pub lost_objects: Option<AffectedPartitions>,
    /// An object is being uploaded again, or was within the last hour.
    pub replaced_objects: Option<AffectedPartitions>,
    /// The leader has lost its log, and serves nobody until it has copied it from the bucket.
    pub waiting_leaders: Option<AffectedPartitions>,
    /// Such a leader has started to serve within the last hour.
    pub recovered_leaders: Option<AffectedPartitions>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AffectedPartitions {
    pub count: u64,
    /// Names one of them, and says what has happened to it.
    pub example: String,
}
