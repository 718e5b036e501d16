//! Implementations for the real operating system. [`platform`] has the calls that differ between systems.

mod cached_file;
mod disk;
mod file_cache;
mod localhost;
mod network;
pub mod panics;
pub mod platform;
mod ports;
mod runtime;
mod unused_port;
mod windows_system;

pub use disk::{disable_fsync, is_fsync_disabled};
pub use localhost::has_ipv6_loopback;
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
        disk: if cfg!(windows) { windows_system::disk() } else { Arc::new(disk::RealDisk::of_process()) },
        spawn: Arc::new(ports::RealSpawn(tokio::runtime::Handle::current())),
        warming: Arc::new(Semaphore::new(WARMING_MAX)),
    }
}
