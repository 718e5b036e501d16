//! The documents of resync, verify and repair, which only the native worker has. It also stores the reports in this form.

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

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RepairRequest {
    /// Without any, all tables are repaired.
    pub tables: Vec<String>,
    /// Rows per second and table.
    pub rate: Option<u32>,
    /// These sinks delete in spite of any doubt.
    pub delete_in: Vec<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AcceptRequest {
    /// Only the notices with this text are accepted.
    pub notice: String,
}

/// The last comparison of a copy with its source, or its last repair.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Verification {
    pub id: String,
    pub source: String,
    pub sink: String,
    pub table: String,
    pub topic: String,
    pub state: VerifyState,
    /// Milliseconds since 1970.
    pub ended_ms: Option<i64>,
    /// Why it is a repair.
    pub cause: Option<String>,
    /// Of the source.
    pub rows: u64,
    pub missing: u64,
    pub extra: u64,
    pub changed: u64,
    /// Those of these rows that a repair has mended.
    pub written: u64,
    pub deleted: u64,
    /// The rows that changed again each time that they were compared.
    pub busy: u64,
    pub foreign: u64,
    /// The columns that the source's settings leave out.
    pub excluded: Vec<String>,
    /// The first ones of each kind.
    pub differences: Vec<Difference>,
    /// The cause of a failure, or else why rows stay as they are without consent.
    pub reasons: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum VerifyState {
    #[default]
    Running,
    Equal,
    /// The copy has what its connectors would have written.
    Repaired,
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

impl Verification {
    /// The rows that still differ.
    pub fn left(&self) -> u64 {
        (self.missing + self.changed + self.extra).saturating_sub(self.written + self.deleted)
    }

    /// For a repair that is not complete.
    pub fn describe_left(&self, table: &str) -> String {
        format!(
            "the copy of {table} still differs in {}, because {}",
            rows(self.left()),
            self.reasons.join(", and ")
        )
    }

    /// Its end in UTC, or nothing.
    pub fn time(&self) -> String {
        let time = self.ended_ms.and_then(|millis| jiff::Timestamp::from_second(millis / 1000).ok());
        time.map(|time| time.to_string()).unwrap_or_default()
    }

    /// A line for each difference and reason, and for all that it has not compared.
    pub fn details(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some(cause) = self.cause.as_ref().filter(|_| self.ended_ms.is_some()) {
            lines.push(format!("wrote {} and deleted {}, because {cause}", rows(self.written), self.deleted));
        }
        lines.extend(self.differences.iter().map(ToString::to_string));
        lines.extend(self.reasons.iter().cloned());

        for (count, why) in [(self.busy, "that kept changing"), (self.foreign, "of other writers")] {
            lines.extend((count > 0).then(|| format!("not compared: {} {why}", rows(count))));
        }
        if !self.excluded.is_empty() {
            lines.push(format!("not compared: the excluded columns {}", self.excluded.join(", ")));
        }
        lines
    }
}

impl VerifyState {
    /// True if nothing is left to repair.
    pub fn is_clean(self) -> bool {
        matches!(self, Self::Equal | Self::Repaired)
    }
}

fn rows(count: u64) -> String {
    format!("{count} {}", if count == 1 { "row" } else { "rows" })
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
