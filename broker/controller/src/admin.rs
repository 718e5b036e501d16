//! The context of the controller's decisions.

use super::{BrokerSessions, hand_over::HandOverClient};
use crate::Peers;
use klamm_metadata::{Image, decide::Rules};
use klamm_settings::{Settings, Values};
use klamm_types::{BrokerId, Mono, Str, Uuid};
use klamm_world::World;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::Notify;

/// The input of decisions besides the metadata image.
pub(super) struct Context {
    pub me: BrokerId,
    /// The settings in this node's file.
    pub file: Values,
    pub broker_sessions: Arc<BrokerSessions>,
    pub hand_over_client: HandOverClient,
    /// Notified when settings or registrations have changed.
    pub needs_follow_up: Notify,
    /// The brokers that have reported their demotion, with the time of the last report.
    pub demoted: Mutex<BTreeMap<BrokerId, Mono>>,
}

impl Context {
    pub fn new(world: World, settings: &Settings, peers: Peers, cluster_id: Str) -> Self {
        Self {
            me: settings.node_id(),
            file: settings.values().clone(),
            broker_sessions: Arc::new(BrokerSessions::new(world.clone(), settings)),
            hand_over_client: HandOverClient { world, peers, cluster_id, orders: Default::default() },
            needs_follow_up: Notify::new(),
            demoted: Mutex::default(),
        }
    }

    /// The context for decisions about partitions.
    pub fn rules<'a>(&'a self, image: &'a Image) -> Rules<'a> {
        Rules { image, me: self.me, file: &self.file }
    }
}

/// Creates a random id. As in Kafka, it does not start with a dash, which would look like an option on a command line.
#[must_use]
pub fn random_id(world: &World) -> Uuid {
    loop {
        let id = world.uuid();
        if !id.to_string().starts_with('-') {
            return id;
        }
    }
}
