//! The documents of resync and verify, which only the native worker has. It also stores the reports in this form.

use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ResyncRequest {
    pub tables: Vec<String>,
    /// Decides about the resync with this id, and takes no new snapshot.
    pub id: Option<String>,
    /// Also deletes rows of which nothing shows that this source wrote them.
    pub delete_unknown: bool,
    /// These sinks delete in spite of any doubt.
    pub delete_in: Vec<String>,
    /// The other sinks keep the rows for which they wait. It takes no new snapshot.
    pub keep: bool,
    /// A value of `klamm.dev/resync`, in place of the other fields. Each value acts once.
    pub annotation: Option<String>,
}

/// The last resync of a table.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Resync {
    pub table: String,
    pub topic: String,
    pub id: String,
    pub cause: String,
    pub state: SnapshotState,
    pub failure: Option<String>,
    pub copies: Vec<CopyResync>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SnapshotState {
    #[default]
    Requested,
    Snapshot,
    Sent,
    Failed,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CopyResync {
    pub sink: String,
    pub state: CopyState,
    /// The rows that the snapshot has not confirmed, without those of other writers.
    pub unconfirmed: u64,
    pub deleted: u64,
    /// The rows of other writers. They always stay.
    pub foreign: u64,
    /// The keys of some unconfirmed rows.
    pub sample: Vec<String>,
    pub reasons: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CopyState {
    /// The sink has not stored the whole snapshot yet.
    #[default]
    Pending,
    Running,
    /// It needs consent to delete.
    Waiting,
    /// It is an archive, or the user has declined.
    Kept,
    Done,
    /// The sink has no table with one row for each key.
    Skipped,
    Failed,
}

/// The part of a source's status that is about its resyncs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ResyncSummary {
    /// The last value of `klamm.dev/resync`.
    pub annotation: Option<String>,
    /// A line for each of the first tables. Those that are done come last.
    pub progress: Vec<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct VerifyRequest {
    /// Without any, all tables are compared.
    pub tables: Vec<String>,
    /// Rows per second and table.
    pub rate: Option<u32>,
}

/// The last comparison of a copy with its source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Verification {
    pub id: String,
    pub source: String,
    pub sink: String,
    pub table: String,
    pub topic: String,
    pub state: VerifyState,
    /// Of the source.
    pub rows: u64,
    pub missing: u64,
    pub extra: u64,
    pub changed: u64,
    /// The rows that changed again each time that they were compared.
    pub busy: u64,
    pub foreign: u64,
    /// The first ones of each kind.
    pub differences: Vec<Difference>,
    /// The cause of a failure, or else the doubts for which a resync would keep the extra rows.
    pub reasons: Vec<String>,
    /// A doubt about the extra rows that a requested resync overrules.
    pub warning: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum VerifyState {
    #[default]
    Running,
    Equal,
    Different,
    Skipped,
    Failed,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    pub kind: DifferenceKind,
    pub key: String,
    pub columns: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DifferenceKind {
    Missing,
    Extra,
    Changed,
}

impl Resync {
    pub fn is_running(&self) -> bool {
        match self.state {
            SnapshotState::Requested | SnapshotState::Snapshot => true,
            SnapshotState::Sent => self.copies.iter().any(|copy| copy.state.is_running()),
            SnapshotState::Failed => false,
        }
    }

    pub fn is_done(&self) -> bool {
        let is_done = |copy: &CopyResync| matches!(copy.state, CopyState::Done | CopyState::Skipped);
        self.state == SnapshotState::Sent && self.copies.iter().all(is_done)
    }

    /// It has no keys, so that it can be a part of a status.
    pub fn progress(&self) -> String {
        match self.state {
            SnapshotState::Requested => "waiting for the source".to_owned(),
            SnapshotState::Snapshot => "the snapshot is running".to_owned(),
            SnapshotState::Failed => format!("failed: {}", self.failure.as_deref().unwrap_or_default()),
            SnapshotState::Sent if self.copies.is_empty() => {
                "the snapshot is sent, and no sink of this Connect cluster has a copy".to_owned()
            }
            SnapshotState::Sent => Vec::from_iter(self.copies.iter().map(ToString::to_string)).join("; "),
        }
    }
}

impl CopyState {
    pub fn is_running(self) -> bool {
        matches!(self, Self::Pending | Self::Running)
    }

    /// True if consent would delete rows.
    pub fn holds_rows(self) -> bool {
        matches!(self, Self::Waiting | Self::Kept)
    }
}

impl fmt::Display for CopyResync {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rows = |count: u64| format!("{count} {}", if count == 1 { "row" } else { "rows" });
        let sink = &self.sink;

        match self.state {
            CopyState::Pending => write!(f, "{sink} is storing the snapshot"),
            CopyState::Running => write!(f, "{sink} is checking its rows"),
            CopyState::Waiting => write!(f, "{sink} waits for consent to delete {}", rows(self.unconfirmed)),
            CopyState::Kept => {
                write!(f, "{sink} keeps {} that the source does not have", rows(self.unconfirmed))
            }
            CopyState::Done => write!(f, "{sink} is done, and has deleted {}", rows(self.deleted)),
            CopyState::Skipped => write!(f, "{sink} is skipped"),
            CopyState::Failed => write!(f, "{sink} has failed"),
        }?;
        if self.foreign > 0 {
            write!(f, " (it also has {} of other writers)", rows(self.foreign))?;
        }
        if !self.reasons.is_empty() {
            write!(f, ", because {}", self.reasons.join(", and "))?;
        }
        Ok(())
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            DifferenceKind::Missing => write!(f, "{} is missing", self.key),
            DifferenceKind::Extra => write!(f, "{} is only in the copy", self.key),
            DifferenceKind::Changed => write!(f, "{} differs in {}", self.key, self.columns.join(", ")),
        }
    }
}
