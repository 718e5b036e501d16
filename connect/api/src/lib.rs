//! The traits of connectors and converters of the native worker. The worker knows them only through these,
//! and they know the worker only through [`Context`].

mod bookmark;
mod converter;
mod copies;
mod damage;
mod drift;
mod error;
pub mod keys;
mod log;
mod memory;
mod notes;
pub mod panics;
mod plugin;
pub mod ranges;
mod remarks;
mod rest;
mod sink;
mod source;
mod tables;
mod tolerance;

pub use async_trait::async_trait;
pub use bookmark::{Bookmark, Gap, Start, Starts, Stored};
pub use converter::{Converter, Surroundings, TopicSchemas};
pub use copies::{
    ClaimPage, ClaimStore, Copies, CopyTable, Depth, HISTORY_TABLE, KEYS_TABLE, Lookup, RowId, StoredRow,
    is_sink_table, writer_name,
};
pub use damage::Damage;
pub use drift::{Drift, DriftKind, Rename};
pub use error::{Error, Result, with_causes};
pub use log::{Log, LogId, Logs, Relation};
pub use memory::{MemoryBudget, MemoryPool, MemoryShare, Reservation};
pub use notes::Notes;
pub use plugin::{About, Context, Direction, Plugin, Reply, Reread, Task};
pub use remarks::{Gauge, Misfit, Notice, Remarked, Remarks, tally};
pub use rest::{Rest, SplitTime};
pub use sink::{COMMIT_MARK, Offsets, Origin, Rejected, SinkRecord, SinkTask, TopicPartition};
pub use source::{Position, SourceOffsets, SourceRecord, SourceTask};
pub use tables::{Deletes, Page, SnapshotEvent, SourceTable, TableReader};
pub use tolerance::{Tolerance, Trace};
