//! The part of change data capture (CDC) that is the same for all databases: Debezium's settings and records,
//! snapshots, and the task. A database implements [`Database`] and [`Session`]. ADR 104 has the design.

pub mod alterations;
mod bugs;
pub mod carried;
mod checkpoint;
mod config;
pub mod coverage;
mod database;
mod filter;
pub mod generated;
mod health;
mod heartbeat;
pub mod held;
pub mod journal;
mod keyless;
mod lock_watch;
mod model;
mod plugin;
mod records;
mod resync;
pub mod settings;
mod snapshot;
mod source_block;
mod support;
mod table_reader;
mod task;
#[cfg(test)]
mod tests;
mod transforms;
pub mod types;

pub use config::{BinaryMode, Config, DecimalMode, Mapping, SnapshotMode, TimeMode};
pub use database::{
    Chunk, ChunkRange, ChunkRead, Database, Limits, ListedTable, LogHealth, Monitor, Opened, Profile, Resume,
    RowReader, Session,
};
pub use filter::{Filter, Selection, entries, plain_entry, plain_name};
pub use health::show as show_notice;
pub use model::{Change, Cursor, Event, KeyMove, Operation, Row, Table, TableName, Transaction};
pub use plugin::plugin;
pub use records::transaction_block;
pub use snapshot::threads::{FIRST_ROWS, Part, PartRead, Parts, Slice, Threads};
pub use source_block::SourceBlock;
pub use task::now_ms;
