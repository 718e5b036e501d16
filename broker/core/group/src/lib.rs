//! Consumer groups: membership, assignment, offsets.
//!
//! [`GroupCoordinator`] is a pure state machine that coordinates the groups of one partition of `__consumer_offsets`. Requests
//! go in as events, records and responses come out as effects. It shows and answers only what is committed to that partition,
//! and never reports "no offset" before it has read the whole partition.
//! `docs/internals/coordinators.md` has its invariants, and the argument why they hold.

mod answers;
mod append_times;
mod classic;
mod config;
mod coordinator;
mod event;
mod failure;
mod group;
mod in_flight;
mod load;
mod offsets;
mod partitioning;
mod records;
mod request;
mod stats;
#[cfg(test)]
mod tests;

pub use append_times::{AppendTimes, RecordAge};
pub use config::GroupConfig;
pub use coordinator::GroupCoordinator;
pub use event::{AppendId, Caller, Context, Effect, Event, GroupView, LogRecord, Notice, Request, Response};
pub use offsets::CommittedOffset;
pub use partitioning::partition_for;
pub use stats::{GroupStats, Phase, Tally, TopicOffsets};
