//! The messages between the brokers and the active controller of a standby. They send them as JSON, and ignore fields
//! that they do not know. Times are ages in milliseconds, because the nodes have different clocks.

use klamm_evidence::{RejoinPreview, Standby};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub broker: i32,
    /// The broker's log threads know that the cluster is a standby.
    pub is_standby: bool,
    /// Asks the controller to make the new cluster a standby.
    pub begins: bool,
    /// Asks for nothing but the whole status.
    pub describes: bool,
    /// Asks for nothing but the preview of a rejoin. It has the address of the source, or is empty for the present one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub previews: Option<String>,
    /// The id of a rejoin, and the partitions of `__consumer_offsets` that have no own offsets left, with their epochs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dropped: Option<(u64, BTreeMap<i32, i32>)>,
    /// By the id of the copy, and the partition.
    pub topics: BTreeMap<String, BTreeMap<i32, PartitionReport>>,
    /// The id of a [`Release`], and the groups that are done.
    pub release: u64,
    pub groups: BTreeMap<String, GroupOutcome>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PartitionReport {
    pub epoch: i32,
    pub start: i64,
    /// The records before it are only in the bucket.
    pub local_start: i64,
    /// The high watermark.
    pub end: i64,
    pub stable: i64,
    pub open_transactions: u64,
    /// Nothing more is copied, and all records are committed.
    pub is_final: bool,
    /// The last high watermark that the source has sent.
    pub source_end: i64,
    /// The copy has all that the source had this long ago.
    pub synced_age: Option<u64>,
    /// The copy was a prefix of the source this long ago.
    pub checked_age: Option<u64>,
    /// The stored form of a `Stop`.
    pub stop: Option<String>,
    /// The reason why the copy has not advanced for a while.
    pub trouble: Option<String>,
    /// The first and the last offset of records that the source deleted before they were copied.
    pub gap: Option<(i64, i64)>,
    /// The ranges of offsets, each without its end, in which the copy may lack what the source has deleted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub missed: Vec<(i64, i64)>,
    /// The log start, while the copy has records that the source has deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_from: Option<i64>,
    /// `None` if no transaction holds the last stable offset back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transactions: Option<OpenTransactions>,
}

/// The transactions that are open at the end of the leader's log, which may not be committed yet.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct OpenTransactions {
    pub log_end: i64,
    /// The producer id and the first offset of each.
    pub open: Vec<(i64, i64)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GroupOutcome {
    Copied,
    /// The group has members on the standby, and keeps their offsets. The source has changed those of `contested`.
    InUse {
        contested: Vec<String>,
    },
    /// It has read on in this topic here, and not in the source.
    Moved {
        topic: String,
    },
    Refused(String),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Orders {
    pub status: Standby,
    /// The offsets up to which topics of connector offsets may be copied, by the id of the copy.
    pub limits: BTreeMap<String, Vec<i64>>,
    /// The offsets up to which the log starts may follow the source's, by the id of the copy.
    pub starts: BTreeMap<String, Vec<i64>>,
    pub release: Option<Release>,
    /// Something waits for the next report.
    pub is_urgent: bool,
    /// Or the reason why the rejoin would be refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preview: Option<Result<RejoinPreview, String>>,
}

/// Offsets whose barrier is reached.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Release {
    pub id: u64,
    /// Those that the broker coordinates. None as long as the cluster lacks `__consumer_offsets`.
    pub groups: BTreeMap<String, GroupOffsets>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct GroupOffsets {
    pub is_share: bool,
    /// By the id of the copy.
    pub topics: BTreeMap<String, TopicOffsets>,
}

pub type TopicOffsets = BTreeMap<i32, Position>;

/// A committed offset, or the start offset of a share group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Position {
    pub offset: i64,
    pub metadata: String,
}

impl Position {
    /// Stands for an offset that the source has deleted.
    #[must_use]
    pub fn deleted() -> Self {
        Self { offset: -1, metadata: String::new() }
    }
}
