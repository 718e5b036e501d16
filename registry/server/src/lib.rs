//! The schema registry of one broker. `klamm-registry-core` makes the decisions, and the broker is its [`Host`].
//!
//! Each broker has a copy of the state, which it reads from the leader of `_schemas-0`. That leader also executes all
//! writes. `docs/internals/registry.md` explains why no id is given twice.

mod contract;
mod cuts;
mod drain;
mod host;
mod http;
mod login;
pub mod mutants;
mod peers;
pub mod produce;
mod replica;
mod requests;
mod writer;

pub use contract::BatchContract;
pub use host::{Host, Leader, LogChunk, Position};
pub use http::Frontend;
pub use klamm_registry_core::Code;
pub use requests::refuse;

use klamm_registry_core::Store;
use klamm_types::{Mono, TopicId};
use klamm_world::World;
use parking_lot::RwLock;
use prometheus_client::metrics::{counter::Counter, gauge::Gauge};
use std::sync::{Arc, atomic::AtomicU64};
use tokio::sync::{Mutex, Semaphore};

/// A registry with its broker. Cheap to clone.
#[derive(Clone)]
pub struct Registry {
    state: Arc<State>,
    host: Arc<dyn Host>,
}

/// The part of a registry that its broker owns.
pub struct State {
    world: World,
    metrics: Metrics,
    snapshot: RwLock<replica::Snapshot>,
    /// Held by the task that reads the log.
    reading: Mutex<()>,
    /// The number of questions for the log's end that were begun, and the number of the last one that was answered.
    rounds_begun: AtomicU64,
    round_done: Mutex<u64>,
    /// Held from the read of the log's end until the append is complete.
    writing: Mutex<()>,
    /// Limits the threads that parse and compare schemas.
    workers: Arc<Semaphore>,
    /// Limits the large bodies with records that are parsed at a time.
    parsed_bytes: Arc<Semaphore>,
    peers: peers::Pool,
    drain: drain::Drain,
    /// The last state that was read for the records of a cut.
    cut: Mutex<Option<(TopicId, Arc<Store>)>>,
}

#[derive(Clone, Debug, Default)]
pub struct Metrics {
    pub requests: Counter,
    pub failed_requests: Counter,
    pub refused_batches: Counter,
    pub unreadable_records: Counter,
    pub subjects: Gauge,
    pub schemas: Gauge,
    pub offset: Gauge,
}

impl State {
    #[must_use]
    pub fn new(world: World, metrics: Metrics) -> Self {
        Self {
            workers: Arc::new(Semaphore::new((world.spawn.cores() / 2).max(2))),
            parsed_bytes: Arc::new(Semaphore::new(produce::BODY_BYTES_MAX)),
            world,
            metrics,
            snapshot: RwLock::default(),
            reading: Mutex::default(),
            rounds_begun: AtomicU64::default(),
            round_done: Mutex::default(),
            writing: Mutex::default(),
            peers: peers::Pool::default(),
            drain: drain::Drain::default(),
            cut: Mutex::default(),
        }
    }
}

impl Registry {
    #[must_use]
    pub fn new(state: Arc<State>, host: Arc<dyn Host>) -> Self {
        Self { state, host }
    }

    fn now(&self) -> Mono {
        self.state.world.clock.now().mono
    }
}
