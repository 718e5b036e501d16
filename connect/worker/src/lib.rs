//! The native worker of Kafka Connect (docs/internals/connect.md). It knows connectors only as [`Plugin`]s.
//!
//! The REST API writes to the log of configurations. The supervisor compares that log and this worker's share of the
//! jobs with what runs, and starts and stops jobs. A standalone worker keeps the log in memory and takes all jobs.
//!
//! [`Plugin`]: klamm_connect_api::Plugin

mod bugs;
mod check;
mod connector;
mod files;
mod group;
mod heartbeat;
mod job;
mod ledger;
mod loggers;
mod metrics;
mod predecessor;
mod progress;
mod rest;
mod retry;
mod sample;
mod serve;
mod settings;
mod status;
mod store;
mod supervisor;
mod task;
#[cfg(test)]
mod tests;
mod worker;

pub use files::{CheckOptions, Checked, Refusal};
pub use loggers::Loggers;
pub use metrics::metrics_reference;
pub use serve::serve;
pub use worker::Plugins;
