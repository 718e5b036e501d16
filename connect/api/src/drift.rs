//! Events after which a copy may differ from its source (docs/internals/resync.md).

use serde::{Deserialize, Serialize};

/// It decides what a repair may do unasked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DriftKind {
    /// The table has other columns, of which a sink learns only from a row. That calls for no comparison.
    Schema,
    /// Rows have changed without records.
    Values,
    /// The log shows a `TRUNCATE` or a new key, so that old keys have ended.
    Removal,
    /// Like a removal, but it can come with each transaction.
    Cascade,
    /// The sink has missed or repeated records, which may include deletes.
    Gap,
    /// Like a gap, but the topic may also have another id.
    Fork,
    /// Rows have gone in a way after which the copy may be their archive, as with a dropped partition.
    HiddenRemoval,
    /// The database or the table may have been rewound or replaced.
    OtherDatabase,
    /// The settings make the copy keep deleted rows. That calls for no repair, but outlasts those settings.
    Archive,
    /// The sink has worked without its [claims](crate::Copies::claim), so one of them may be for another writer's row.
    ClosedClaims,
}

impl DriftKind {
    /// The others only limit what a later repair may delete.
    #[must_use]
    pub fn calls_for_repair(self) -> bool {
        !matches!(self, Self::Archive | Self::ClosedClaims)
    }
}

/// A column of a source's table has another name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rename {
    pub table: String,
    pub from: String,
    pub to: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drift {
    /// The [name of the table](crate::SourceTable::name) in a source, and the Kafka topic in a sink.
    pub scope: String,
    pub kind: DriftKind,
    pub cause: String,
}
