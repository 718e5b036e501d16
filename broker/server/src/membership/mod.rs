//! The messages of this broker to the active controller about itself, and what it does without an answer.

pub mod ack_permit;
pub mod directory_reports;
pub mod isolation;
pub mod periodic_flush;
pub mod registration;
