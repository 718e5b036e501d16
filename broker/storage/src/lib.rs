//! Logs on disk in Kafka's formats: segments, indexes, recovery, retention, flush rounds, and log directories.
//!
//! A [`Log`] belongs to one partition, and one log thread owns it. Its methods are synchronous and work on the page
//! cache. Except for truncations, they do not wait for a device. Slow work is returned to the caller, who runs it
//! through `World::blocking`: [`FlushWork`] (fsync) and [`Removal`] (unlinking). A [`LogDir`] is a log directory, and
//! its [`Device`] has what the logs share: the write-back, the journal and the checkpoints.
//!
//! This crate does not decide when records are acknowledged, and does not depend on the messages of the protocol.
//!
//! `docs/internals/log.md` has the invariants of a log and of its compaction, and the argument why they hold.

mod aborted_file;
mod append_times;
mod checkpoints;
mod device;
mod directory_ids;
mod error;
mod files;
mod flush;
mod index_file;
mod intact;
mod journal;
mod log;
mod log_dir;
pub mod mutants;
mod recent;
mod removal;
mod scan;
mod segment;
mod write_back;

pub use checkpoints::{Checkpoint, CheckpointStart};
pub use device::{Device, SpaceState};
pub use directory_ids::{record_directory_ids, recorded_directory_id};
pub use error::{AppendError, ReadError, StorageError, is_no_space};
pub use files::{Sync, read as read_file, read_slice, replace as replace_file};
pub use flush::{FlushDepth, FlushWork, Flushed, flush_round, pick_for_round};
pub use intact::intact_length;
pub use journal::{JournalLimits, Journaled};
pub use klamm_log::{
    CleanupPolicy, DirtyPart, EpochEnd, EpochEntry, LogConfig, MetaProperties, RemovalLimit, SmallLog,
};
pub use log::{
    AbortedRebuild, CompactedSegment, Compaction, CompactionEnd, CompactionLimits, CompactionStats,
    CompactionStep, Damage, FirstBatch, Limit, Log, LogAppendInfo, LogReadInfo, Offer, Origin, Relocation,
    Repair, RepairStep, Scrub, TimestampOffset, without_empty_batches,
};
pub use log_dir::{LogDir, OpenError};
pub use recent::RecentBatches;
pub use removal::Removal;
pub use scan::{Scan, SegmentBatch, Step};
