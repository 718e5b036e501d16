//! The broker: serves the requests of clients and other brokers from logs and metadata.
//!
//! Entry points: [`start`] for the order of the start, [`api`] for the requests, [`state`] for the shared state. The
//! partitions are in `broker/partition` and the metadata log in `broker/controller`. Decisions are made by the state
//! machines in `broker/core`; these crates execute them.
//!
//! [`api`] is the top layer: only this file and [`start`] may name it, which `cargo xtask tidy` checks.

pub mod api;
mod background;
mod demotion;
pub mod fetch;
pub mod group;
mod listeners;
mod membership;
mod monitor_host;
pub mod mutants;
mod operator_service;
pub mod partition_txn;
#[cfg(feature = "program")]
pub mod program;
mod publish;
mod registry;
mod repair;
pub mod replicate;
mod share_host;
mod standby;
mod start;
pub mod state;
pub mod status;
mod tiering_host;
pub mod transaction;
mod transit;
mod undelete;

pub use klamm_tiering::{BucketReport, OpenStore, Stores};
pub use start::{error::StartError, running::Running, start, start_with_stores};
pub use state::host_info::HostInfo;
