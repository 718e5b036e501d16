//! The decisions of the operator, as pure functions: no clock, no randomness, no I/O.
//!
//! Each reconciliation reads the state of Kubernetes and Kafka into [`cluster::Observed`] or [`topic::Observed`], computes a plan
//! from it, carries out the plan and writes its status. The plan depends on nothing else, so the operator can stop between any two
//! steps and continue later.

mod applied;
pub mod autoscaling;
pub mod budget;
pub mod cluster;
mod commands;
mod conditions;
pub mod connect;
pub mod connector;
pub mod console;
pub mod deletion;
mod edits;
pub mod group;
mod health;
mod kafka_settings;
mod labels;
mod reason;
mod refusal;
mod resource;
pub mod resources;
pub mod schema;
pub mod table;
pub mod tenancy;
pub mod topic;
pub mod user;

pub use commands::Commands;
pub(crate) use conditions::{ConditionState, Conditions};
pub use edits::{fingerprint, take_back, with_manager};
pub use reason::Reason;
pub use refusal::Refusal;
pub use resource::{HASH_ANNOTATION, Kind, Resource, hash};
