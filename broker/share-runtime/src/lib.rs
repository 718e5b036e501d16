//! Share groups on this broker (KIP-932): the share sessions of consumers, the share partitions that it leads, and the
//! coordinators of `__share_group_state`. The decisions are in `broker/core/share`. Nothing is allocated or runs until
//! a group uses it.
//!
//! The crate knows the broker only through [`Host`]. Each log line names a target below `klamm_server::share`, because
//! users have that logger in `KLAMM_LOG`, in changes of levels at run time, and in queries of exported logs.

mod acquire;
mod archived;
mod coordinator;
mod dead_letters;
mod discards;
mod headers;
mod host;
mod metrics;
pub mod mutants;
mod partition;
mod registry;
mod resets;
mod session;
mod state;
mod task;

pub use acquire::{Acquisition, Delivery, acquire};
pub use discards::resolve_discards;
pub use host::{ArchivedBatches, Host, StateAnswers};
pub use metrics::ShareCounters;
pub use partition::LedShare;
pub use registry::LocalGroup;
pub use resets::notice_resets;
pub use session::{Session, ShareConnection};
pub use state::{ask_here, ask_until};

use coordinator::ShareService;
use klamm_coordinator_runtime::Coordinators;
use klamm_metadata::{Delta, Image, decide::SHARE_GROUP_STATE};
use klamm_settings::{Settings, keys};
use klamm_share::KnownTopics;
use klamm_world::World;
use parking_lot::Mutex;
use registry::Registry;
use std::{sync::Arc, time::Duration};

/// The state of all share groups on this broker.
pub struct Shares {
    coordinators: Coordinators<ShareService>,
    /// Is never locked while a share partition is.
    registry: Mutex<Registry>,
    sessions_max: usize,
    /// The time after which a coordinator gives up a request.
    write_timeout: Duration,
    counters: ShareCounters,
}

impl Shares {
    #[must_use]
    pub fn new(world: World, settings: &Settings, counters: ShareCounters) -> Self {
        let load_bytes = settings.read(keys::SHARE_COORDINATOR_LOAD_BUFFER_SIZE);
        Self {
            coordinators: Coordinators::new(world, ShareService::new(settings), load_bytes),
            registry: Mutex::default(),
            sessions_max: settings.read(keys::GROUP_SHARE_MAX_SHARE_SESSIONS) as usize,
            write_timeout: settings.read(keys::SHARE_COORDINATOR_WRITE_TIMEOUT_MS),
            counters,
        }
    }

    /// See [`Coordinators::apply_metadata`]. Also deletes the state of deleted topics.
    ///
    /// The image has each topic of a coordinator's log that still exists: the previous coordinator accepted only
    /// topics that it knew, and it had not yet read the change that deposed it.
    pub fn apply_metadata(&self, broker: &dyn Host, image: &Arc<Image>, delta: &Delta) {
        let logs = || self.coordinators.partitions().into_iter().map(|index| self.coordinators.log(index));
        let epochs = || logs().flatten().map(|log| (log.id, log.epoch)).collect::<Vec<_>>();
        let before = epochs();
        self.coordinators.apply_metadata(broker.id(), broker.shards(), image);
        if image.topic(SHARE_GROUP_STATE).is_some() && (!delta.deleted.is_empty() || epochs() != before) {
            let image = Arc::clone(image);
            self.coordinators.notify_all(&KnownTopics(Arc::new(move |id| image.topic_by_id(id).is_some())));
        }
    }
}
