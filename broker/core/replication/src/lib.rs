//! Replication of one partition, on one of its replicas: leader and follower roles, ISR, high watermark, truncation of
//! followers, and the producers that wait for acknowledgements.
//!
//! [`Replica`] is a pure state machine that turns events into [`Effect`]s. It knows offsets only. `klamm-log` and
//! `klamm-storage` own the records and their epochs, and the controller elects the leader.
//!
//! A producer is answered only after the high watermark has passed its records, in the leader epoch of the append. The high
//! watermark does not advance while fewer than `min.insync.replicas` are in sync (KIP-966).
//!
//! `docs/internals/replication.md` has the invariants, and the argument why they hold.

mod ack_queue;
pub mod demotion;
mod divergence;
mod event;
mod follow;
mod follower;
mod in_sync;
mod leader;
pub mod mutants;
mod replica;
#[cfg(test)]
mod tests;
mod throttle;
pub mod transit;

pub use event::{
    Acks, Candidate, Durability, Effect, EpochEnd, Event, InvalidEvent, Leadership, Member, PartitionEpoch,
    Proposal, ProposalResult, Refusal, ReplicaSettings,
};
pub use replica::{DAMAGED_LOG_START, Position, Replica};
pub use throttle::{Throttle, ThrottleEffect};
