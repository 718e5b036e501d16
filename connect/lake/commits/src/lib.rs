//! The decisions of a commit to an Iceberg, Delta or Hudi table. docs/internals/tables.md explains the protocol.
//!
//! This crate does no I/O and reads no clock.

mod progress;
mod upkeep;

pub use progress::{Bounds, Progress, Verdict};
pub use upkeep::{Candidate, FILE_BYTES, expired, merge};
