//! The decisions of a commit to an Iceberg, Delta or Hudi table. docs/internals/tables.md explains the protocol.
//!
//! This crate does no I/O and reads no clock.

mod order;
mod owner;
mod progress;
mod upkeep;

pub use order::Stamp;
pub use owner::{Admission, Applicant, Descent, Owner, Refusal};
pub use progress::{Bounds, Progress, Verdict};
pub use upkeep::{
    COLD_VERSIONS, Candidate, FILE_BYTES, HOT_FILE_BYTES, Retention, cold_ranges, expired, merge,
};
