//! The monitoring of a node: its [`report`], and on top of it [`metrics`], health [`checks`], the
//! [`lag`] of groups and the [`history`].
//!
//! The crate knows the broker only through [`Host`]. Each log line names a target below `klamm_server`, because users
//! have such names in their filters.

pub mod checks;
pub mod history;
mod host;
pub mod lag;
pub mod metrics;
pub mod mutants;
pub mod report;
mod state;

pub use host::{Host, Process, Stage};
pub use state::Monitor;
