//! Replication from leaders to this broker. One task for each leader, log directory, durability and transport fetches all
//! partitions that this broker follows there, over one connection and in one fetch session.
//!
//! The assignment of partitions to fetchers follows the metadata. Changes of a log are decided by the partition's state machine.

mod assignment;
mod awaiting_flush;
mod fetcher;
mod hand_over;
pub mod isr_changes;
mod schedule;
mod session;
mod tasks;

pub use assignment::{FetchAssignment, FetchAssignments, NewFetchers};
pub use tasks::start;
