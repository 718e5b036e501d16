//! Implementations for Linux, with std, tokio and rustix.

mod cached_file;
mod disk;
mod file_cache;
mod limits;
mod network;
pub mod panics;
mod path_key;
mod ports;
mod runtime;
mod unused_port;
mod usage;

pub use limits::{hostname, memory_limit_bytes, raise_open_files};
pub use network::listen;
pub use runtime::runtime;
pub use unused_port::unused_port;

use crate::{WARMING_MAX, World};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Returns the interfaces to the real operating system. Call it inside of a tokio runtime, which then runs the tasks.
#[must_use]
pub fn world() -> World {
    World {
        clock: Arc::new(ports::RealClock::default()),
        entropy: Arc::new(ports::RealEntropy),
        network: Arc::new(network::RealNetwork),
        disk: Arc::new(disk::RealDisk::of_process()),
        spawn: Arc::new(ports::RealSpawn(tokio::runtime::Handle::current())),
        warming: Arc::new(Semaphore::new(WARMING_MAX)),
    }
}
