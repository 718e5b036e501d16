//! The delivery of records to share groups (KIP-932).
//!
//! The leader of a partition keeps a [`SharePartition`] for each group that reads it. That decides which member gets
//! which records. It stores its progress at a [`ShareCoordinator`], the machine of one partition of
//! `__share_group_state`. The members of a group are in `klamm-group`.
//!
//! This crate does no I/O. `docs/internals/share-groups.md` has its invariants, and the argument why they hold.

mod coordinator;
mod dead_letter;
mod discards;
mod key;
pub mod mutants;
mod partition;
mod progress;
mod wire;

pub use coordinator::{
    Answer, CoordinatorConfig, KnownTopics, Operation, Prune, ShareCoordinator, ShareState,
};
pub use dead_letter::{DeadLetterBatch, DeadLetterWriter, LogExcerpt};
pub use discards::{Cause, Discard, Discards};
pub use key::ShareKey;
pub use partition::{
    Acknowledgement, Acquired, Counts, DeadLetters, Demand, LogBatch, Remedy, Revision, Rules, SharePartition,
};
pub use progress::{DeliveryState, Progress, StateBatch};
pub use wire::StateRequest;
