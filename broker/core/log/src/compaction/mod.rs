//! Log compaction: when a log is due, and which records remain.
//!
//! Earlier runs have covered the clean part of a log. The dirty part follows it. A run first reads the dirty part and stores
//! the last offset of each key in [`KeyOffsets`]. Then it copies all segments up to the end of the dirty part, without the
//! records that [`BatchFilter`] removes.
//!
//! The rules are those of Kafka's log cleaner, with two additions (docs/internals/log.md): the last batch of each new
//! segment and the first batch of each leader epoch keep their headers. Tombstones and markers also wait for the other
//! replicas ([`RemovalTracker`]).

mod due;
mod filter;
mod groups;
mod keys;
mod removal;
mod transactions;

pub use due::{CompactionBounds, CompactionSegment, DirtyPart, dirty_part};
pub use filter::{BatchFilter, FilteredBatch, LastOfProducer};
pub use groups::{SegmentSizes, group_segments};
pub use keys::KeyOffsets;
pub use removal::{RemovalLimit, RemovalTracker, ReplicaProgress};
pub use transactions::TransactionEnds;
