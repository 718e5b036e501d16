//! Three brokers as processes of this machine, with load and faults: `real-faults` (`cargo xtask faults`). Each broker has its own network
//! namespace and file system.
//!
//! ```text
//! the run: its own mount, network and process namespaces, with all clients
//!   └─ bridge "fabric" 10.88.0.1
//!        ├─ veth h1 ── namespace b1, eth0 10.88.0.11: broker 1 ── disks/1: ext4 of 192 MiB on a loop device
//!        ├─ veth h2 ── b2 …
//!        └─ veth h3 ── b3 …
//! ```
//!
//! The kernel removes the namespaces with everything in them when the run ends, for any reason.

mod brokers;
mod client;
mod network;
mod run;
mod schedule;
mod share;
mod summary;
mod transactions;

pub use run::{Plan, enter, run};
