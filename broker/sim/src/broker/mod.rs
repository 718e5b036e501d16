//! Scenarios with real brokers on simulated hosts.
//!
//! [`SCENARIOS`] run idempotent producers and consumers while faults are injected. [`history`] records what the clients sent and
//! received, and decides whether the logs are correct.

mod administrator;
mod bucket;
mod client;
mod cluster;
mod commits;
mod compacted_logs;
mod consumer;
mod deletions;
mod fault_classes;
mod fault_injector;
mod fault_scheduler;
mod faults;
mod grey;
mod groups;
pub mod history;
#[cfg(test)]
mod idle;
mod log_directories;
mod node;
mod producer;
mod recreated_topic;
mod release;
mod scenarios;
mod schemas;
#[cfg(test)]
mod scripted;
mod sdk;
mod shared_state;
mod shares;
mod slow;
mod standby;
#[cfg(test)]
mod tests;
mod transactions;
mod transit;
mod voters;
mod workload;

pub use client::{Client, ClientError};
pub use scenarios::{SCENARIOS, Scenario};
