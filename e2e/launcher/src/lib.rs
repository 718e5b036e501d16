//! Starts brokers of Klamm and of Apache Kafka as processes, for all suites. Those in Python call the program
//! `launch-broker`.
//!
//! A [`Topology`] gives each node the settings that join it to the others. A [`Node`] is one of them in its folder,
//! and a [`Cluster`] has them all. [`disk`] and [`clock`] inject faults.

pub mod clock;
mod cluster;
pub mod disk;
mod kind;
mod node;
mod process;
mod prometheus;
mod topology;

use std::path::PathBuf;
use std::sync::Once;

use klamm_tools::shell;

pub use cluster::Cluster;
pub use kind::Kind;
pub use klamm_world::real::unused_port;
pub use node::Node;
pub use process::Process;
pub use prometheus::Prometheus;
pub use rustix::process::Signal;
pub use topology::{Member, Topology};

/// Returns an address on loopback on which nothing listens.
pub fn unused_address() -> std::io::Result<String> {
    Ok(format!("127.0.0.1:{}", unused_port()?))
}

/// Returns the path of `klamm` or `klamm-broker`. Cargo builds only the programs of a test's own package by itself.
pub fn program(name: &str) -> PathBuf {
    static BUILD: Once = Once::new();
    BUILD.call_once(|| {
        shell::build(&["--bin", "klamm", "--bin", "klamm-broker"]).expect("the programs compile")
    });
    shell::program("debug", name)
}
