//! The sink's side of resync, verify and repair (docs/internals/resync.md). A sink only finds, lists, writes and
//! deletes rows. The worker decides which.

use crate::{
    Page, Result, SinkRecord, async_trait,
    ranges::{KeyRange, RangeHash},
};
use klamm_connect_core::DataError;

pub const HISTORY_TABLE: &str = "klamm_columns";
pub const KEYS_TABLE: &str = "klamm_keys";

/// No source reads the JDBC sink's own tables, because their copies would overwrite those of the next sink.
#[must_use]
pub fn is_sink_table(name: &str) -> bool {
    [HISTORY_TABLE, KEYS_TABLE].contains(&name)
}

/// Identifies a stored row. It is made from the key **as the copy has stored it**, never from a record, so that
/// collations, padding and rounding do not matter. Only a record for that row may change it; a compaction must not.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RowId(pub Vec<u8>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyTable {
    /// Two topics that feed one table get the same name.
    pub name: String,
    /// Changes whenever the ids of untouched rows may change, as with a new primary key.
    pub key_version: String,
    /// True if a delete event or a tombstone removes its row.
    pub applies_deletes: bool,
}

/// Tells the records of one [source](crate::SourceTable::writer) from those of any other, also in other clusters. Those
/// can have the same names and even the same cluster id, but a topic's id is random.
#[must_use]
pub fn writer_name(topic_id: &str, source: Option<&str>) -> String {
    format!("{topic_id}/{}", source.unwrap_or_default())
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRow {
    pub id: RowId,
    /// For users, such as `id=7`.
    pub key: String,
    /// The [writer](crate::SourceTable::writer) of its last record, if the copy stores headers.
    pub writer: Option<String>,
    /// Otherwise it stores [claims](Copies::claim), in which any of these can stand for the row. New claims take the
    /// first.
    pub key_hashes: Vec<u64>,
}

/// Whether a copy can keep [claims](Copies::claim).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimStore {
    /// The copy stores the writer with each row, or deletes none.
    Needless,
    Missing,
    /// It may exist, but the sink cannot use it.
    Closed,
    Open,
}

impl ClaimStore {
    /// The cause of a [`DriftKind::ClosedClaims`](crate::DriftKind::ClosedClaims).
    pub const CLOSED: &str = "the sink could not record which rows it has written and deleted";
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClaimPage {
    pub key_hashes: Vec<u64>,
    /// Tells these claims from later ones for the same keys.
    pub version: u64,
    pub next: Option<String>,
}

/// A copy's answer for one record. `key` is for users, such as `id=7`. It is made from the record, and is the same
/// exactly for the records of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lookup {
    /// The record writes a row. `row` is the one that it would overwrite.
    Upsert {
        key: String,
        row: Option<RowId>,
        /// Beyond [`Depth::Keys`], the columns whose stored value is not that of this record. That includes missing
        /// columns, but no unavailable values, no Kafka metadata and no columns that only the copy has.
        differing: Vec<String>,
        /// The fields for which the record leaves out an unchanged value.
        unavailable: Vec<String>,
    },
    /// A delete event or a tombstone, even if the sink does not apply it.
    Delete {
        key: String,
        row: Option<RowId>,
    },
    Truncate,
    /// The record is about no row.
    Ignored,
    /// The record has no usable key, for this reason.
    Unreadable(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    Keys,
    /// As the sink would store them.
    Values,
    /// As the record has them, whatever the sink may round or replace. A column must exist also for a null.
    Exact,
}

/// The worker calls one task of the sink between its `put`s, so a call should take about a second at most. Other tasks
/// keep writing. `topic` is the name after the transformations. All calls see at least the records that
/// [`committable`](crate::SinkTask::committable) has covered, in any task. After an error no lock is held.
/// Only `Restart` and `Unexpected` end the task.
#[async_trait]
pub trait Copies: Send {
    /// Returns `None` if the topic has no table with one row for each key.
    async fn describe(&mut self, topic: &str) -> Result<Option<CopyTable>>;

    /// Returns one answer for each record, and changes nothing, not even a schema or a count of misfits. The records
    /// can be from any partition, have an old schema or key, or come straight from the source with a made-up origin.
    async fn look_up(&mut self, topic: &str, records: &[SinkRecord], depth: Depth) -> Result<Vec<Lookup>>;

    /// Hashes the same columns and keys as the source has. Returns `None` if the copy cannot.
    async fn hash(&mut self, _topic: &str, _of_source: &RangeHash) -> Result<Option<String>> {
        Ok(None)
    }

    /// Lists a few thousand rows, in any order. A scan returns each row once that no record touches meanwhile. Only
    /// one scan runs at a time, unless rows have `key_hashes`, and it does not outlast the task. `range` has bounds
    /// only if `hash` has answered.
    async fn scan(&mut self, topic: &str, range: &KeyRange, after: Option<&str>) -> Result<Page<StoredRow>>;

    /// Returns those of the rows that exist, at most 10,000, and keeps other tasks from writing them until `delete`.
    /// Only `describe` and `look_up` are called in between, and they must see these rows. So a sink with one writer
    /// for each table needs no real lock.
    async fn lock(&mut self, topic: &str, rows: &[RowId]) -> Result<Vec<RowId>>;

    /// Durably deletes some or none of the locked rows, and releases all. It must fail if the lock was lost.
    async fn delete(&mut self, topic: &str, rows: &[RowId]) -> Result<()>;

    /// Prepares to write rows that no partition has, and keeps other tasks from writing or deleting their keys until
    /// `finish`. Only `describe` and `look_up` are called in between. The offsets of the records are -1.
    async fn stage(&mut self, topic: &str, records: Vec<SinkRecord>) -> Result<()>;

    /// Durably writes the staged rows if `is_wanted`, and releases them. Returns the cause for each that is refused.
    async fn finish(&mut self, is_wanted: bool) -> Result<Vec<DataError>>;

    async fn open_claims(&mut self, _topic: &str) -> Result<ClaimStore> {
        Ok(ClaimStore::Needless)
    }

    /// Records that a [`writer`](writer_name) has had the rows with these [hashes](StoredRow::key_hashes). The sink
    /// does so by itself for each row that it writes.
    async fn claim(&mut self, _topic: &str, _writer: &str, _key_hashes: Vec<u64>) -> Result<()> {
        Ok(())
    }

    /// Lists the writer's claims. One ends when the sink deletes its row, or another source writes it.
    async fn read_claims(&mut self, _topic: &str, _writer: &str, _after: Option<&str>) -> Result<ClaimPage> {
        Ok(ClaimPage::default())
    }

    /// Ends the claims that are left in a page of `read_claims`. One that was renewed since then stays.
    async fn release_claims(&mut self, _topic: &str, _page: &ClaimPage) -> Result<()> {
        Ok(())
    }

    /// Ends all claims of all writers.
    async fn forget_claims(&mut self, _topic: &str) -> Result<()> {
        Ok(())
    }

    /// The table equals its source. The task forgets its stored notices that say otherwise. Each task that has a
    /// partition of the topic gets this call.
    async fn clear_notices(&mut self, topic: &str) -> Result<()>;
}
