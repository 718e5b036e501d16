//! The messages of this broker to the active controller about itself, what it does without an answer, and how a node
//! gets its vote.

pub mod ack_permit;
pub mod directory_reports;
pub mod isolation;
pub mod periodic_flush;
pub mod registration;
pub mod voters;
