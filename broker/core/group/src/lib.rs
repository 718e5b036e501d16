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
mod consumer;
mod coordinator;
mod event;
mod exits;
mod failure;
mod group;
mod in_flight;
mod kind;
mod load;
mod modern;
pub mod mutants;
mod offsets;
mod outcomes;
mod partitioning;
mod records;
mod request;
mod restore;
mod share;
mod sizes;
mod snapshot;
mod stats;
mod streams;
#[cfg(test)]
mod tests;

pub use append_times::{AppendTimes, RecordAge};
pub use classic::subscribed_topics;
pub use config::GroupConfig;
pub use consumer::{
    Assignor, ConsumerHeartbeat, describe_error as consumer_describe_error,
    heartbeat_error as consumer_heartbeat_error,
};
pub use coordinator::GroupCoordinator;
pub use event::{
    AppendId, Caller, Context, Effect, Event, GroupView, LogRecord, LogStarts, Notice, Request, Response,
    Transaction,
};
pub use exits::{Exit, ExitCause, Exits};
pub use modern::{AnswerDelay, Cluster, Patience, TopicFilter, TopicInfo, is_librdkafka};
pub use offsets::{CommittedOffset, CopyResponse, CopyResult, OwnOffsets, SourceOffset, SourceOffsets};
pub use partitioning::partition_for;
pub use restore::{SavedOffsets, UnrestoredGroups};
pub use share::{ShareAnswer, ShareRequest, ShareResponse, SharedTopic};
pub use snapshot::{Assignments, GroupSnapshot, Turnover};
pub use stats::{GroupStats, KindStats, Phase, Tally, TopicOffsets};
pub use streams::{
    StreamsHeartbeatAnswer, describe_error as streams_describe_error,
    heartbeat_error as streams_heartbeat_error,
};
