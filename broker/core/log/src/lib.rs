//! Rules and file formats of a partition's log: leader epochs, producer state, transactions, index entries, segment
//! rolling, retention, compaction, the time for both, checkpoint files and file names.
//!
//! This crate opens no files and reads no clock. `storage` does the I/O and calls it for decisions.

mod append_times;
mod checkpoint;
mod cluster_time;
mod compaction;
mod config;
mod epochs;
mod fetched;
mod identity;
mod index;
mod journal;
mod late_appends;
pub mod mutants;
mod names;
mod producer;
mod producer_snapshot;
mod retention;
mod roll;
mod sequence_refusals;
mod small_logs;
mod spare_copy;
mod tiering;
mod transaction;

pub use append_times::{APPEND_TIMES_FILE, decode_append_times, encode_append_times};
pub use checkpoint::{BadCheckpoint, format_offsets, parse_offsets};
pub use cluster_time::{ClockOffset, ClusterTime};
pub use compaction::{
    BatchFilter, CompactionBounds, CompactionSegment, DirtyPart, FilteredBatch, KeyOffsets, LastOfProducer,
    RemovalLimit, RemovalTracker, ReplicaProgress, SegmentSizes, TransactionEnds, dirty_part, group_segments,
};
pub use config::{CleanupPolicy, LogConfig, LogCut, Mirroring, RetentionFrom};
pub use epochs::{EpochEnd, EpochEntry, LeaderEpochCache};
pub use fetched::{BatchOrder, Doubt, choose_continuation, first_doubt, trusted_batches};
pub use identity::{BadIdentity, MetaProperties, format_partition_metadata, parse_partition_metadata};
pub use index::{IndexEntry, OFFSET_ENTRY_BYTES, OffsetEntry, TIME_ENTRY_BYTES, TimeEntry, floor};
pub use journal::{
    BadJournal, JOURNAL_BLOCK_BYTES, JournalAppend, JournalEntry, JournalFrame, JournalHeader,
    journal_file_name,
};
pub use late_appends::{LATE_APPENDS_FILE, LateAppends};
pub use names::{
    FileKind, deleted_directory_name, file_name, is_deleted_directory, is_temporary_file, parse_file_name,
    parse_partition_directory, partition_directory_name, stray_directory_name,
};
pub use producer::{BatchTrace, ProducerCheck, ProducerEntry, ProducerError, ProducerState, Verdict};
pub use producer_snapshot::{BadSnapshot, Snapshot, decode_snapshot, encode_snapshot, is_snapshot_of_kafka};
pub use retention::{SegmentFacts, segments_to_delete};
pub use roll::{RollFacts, RollReason, should_roll};
pub use sequence_refusals::SequenceRefusals;
pub use small_logs::{BadSmallLogs, SMALL_LOGS_FILE, SmallLog, decode_small_logs, encode_small_logs};
pub use spare_copy::{find_spare_copy, format_spare_copy};
pub use tiering::{RestoredLog, Tiering};
pub use transaction::{
    ABORTED_ENTRY_BYTES, AbortedIndexState, AbortedRange, AbortedSeal, EndedTransaction, GuardError, Marker,
    MarkerCheck, MarkerOffsets, OpenTransaction, TransactionGuard, UncommittedMarkers, overlapping,
};
