//! The KRaft protocol of the metadata log (KIP-595, 630, 853, 996, 1166): leader election, replication, changes of the voters and
//! snapshots.
//!
//! [`Quorum`] is a pure state machine. It never looks into the metadata records.
//! `docs/internals/quorum.md` has its invariants, and the argument why they hold.

mod control;
mod election;
mod election_state;
mod event;
mod following;
mod invariants;
mod leader;
mod leading;
mod lost_majority;
mod message;
pub mod mutants;
mod pace;
mod quorum;
mod refill;
mod requests;
mod role;
mod shape;
mod snapshot;
mod static_voters;
mod voter_change;
mod voters;

pub use control::ControlRecord;
pub use election_state::{BadElectionState, ElectionState};
pub use event::{After, Effect, Event, InvalidEvent, Payload};
pub use leader::{Leader, Progress};
pub use message::{Answer, Body, CallId, Failure, FetchedBatch, Request, RequestId, Target};
pub use pace::Delay;
pub use quorum::{Quorum, Start};
pub use role::{Campaign, Role, Timeouts};
pub use shape::{EpochStart, LogShape};
pub use snapshot::{SnapshotId, SnapshotPolicy};
pub use voters::{Endpoint, ReplicaKey, Voter, VoterHistory, Voters};
