//! The source's side of resync and verify (docs/internals/resync.md).

use crate::{Result, async_trait, ranges::RangeHash};
use klamm_connect_core::Record;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceTable {
    /// As users write it, such as `public.orders`.
    pub name: String,
    /// Before the transformations.
    pub topic: String,
    /// The text in the description header that tells this connector's records of the table from those of a shard.
    pub writer: Option<String>,
    /// Why a snapshot cannot confirm all its rows, such as a setting that filters them.
    pub obstacle: Option<String>,
    /// It can be resynced, but not verified.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_key: bool,
    pub deletes: Deletes,
    /// Its copies are repaired only by a command.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_manual: bool,
    /// The columns that the settings exclude. Only a [`TableReader`] names them.
    #[serde(skip)]
    pub excluded: Vec<String>,
}

impl SourceTable {
    /// True if its copies can be compared, and the source lets them repair themselves.
    #[must_use]
    pub fn is_repaired_unasked(&self) -> bool {
        self.obstacle.is_none() && !self.lacks_key && !self.is_manual
    }
}

/// Says whether the topic of a table gets an event for each deleted row.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Deletes {
    Sent,
    /// The source polls.
    #[default]
    Unseen,
    /// The user has chosen an archive with this setting, such as `skipped.operations=d`.
    Skipped(String),
}

/// A snapshot of a table whose copies may have older rows. A first snapshot needs no events, and one from a signal
/// table must have none.
///
/// The task stores `id` in its offset, with the snapshot's cursor. Each row that exists at `Ended` has a record
/// between the poll of the first `Began` with that id and the poll of `Ended`, both included. Any record from that poll
/// on confirms its row, so the poll must have none from before the cause, such as a row with the old key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotEvent {
    /// It replaces any earlier snapshot of the table. The table may still wait for its turn.
    Began {
        table: SourceTable,
        /// From [`SourceTask::resync`](crate::SourceTask::resync), or else random.
        id: String,
        /// Such as "the log position was lost".
        cause: String,
        /// False unless it is proven that the earlier records came from this database or its replica.
        is_same_database: bool,
        /// True if keys may have ended without a delete event. Other consumers than copies then keep them.
        has_missed_deletes: bool,
    },
    Ended {
        table: String,
        id: String,
    },
    /// The table is no longer captured.
    Abandoned {
        table: String,
    },
}

/// Reads tables beside the connector's tasks, on any worker. It changes nothing in the database or in the offsets.
/// After [`Error::Retriable`](crate::Error::Retriable) the same call is repeated.
#[async_trait]
pub trait TableReader: Send {
    async fn list(&mut self) -> Result<Vec<SourceTable>>;

    /// Returns the next rows in key order, as the records that a snapshot would send: at most `rows`, a few
    /// thousand, or a few MiB.
    async fn read(&mut self, table: &str, after: Option<&str>, rows: usize) -> Result<Page<Record>>;

    /// Hashes so many next rows in the database. Returns `None` unless that has the same values as `read`.
    async fn hash(&mut self, table: &str, after: Option<&str>, rows: usize) -> Result<Option<RangeHash>>;

    /// True once the connector's stored offset has passed every change that the last `read` saw. On an idle database
    /// this must become true within seconds.
    async fn is_published(&mut self, table: &str) -> Result<bool>;
}

/// A part of a table. It may be empty without being the last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page<T> {
    pub rows: Vec<T>,
    /// The argument `after` of the next call, or `None` at the end.
    pub next: Option<String>,
}
