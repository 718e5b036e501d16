//! Requests to other nodes of the metadata quorum. There is one [`Lane`] for each address and kind of request.

use super::Command;
use crate::{
    Peers,
    activity::ActivityMeter,
    quorum_lane::{Address, Lane, LaneContext, PendingRequest},
    restored_hosts::Move,
};
use klamm_quorum::{Endpoint, Failure, Quorum, Request, RequestId, Target};
use klamm_settings::{Settings, elements, keys};
use klamm_types::{BrokerId, Str};
use klamm_world::World;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::mpsc;

/// The kinds of requests that use separate connections. A fetch waits for new records, and a vote must not wait for a fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Fetches,
    Votes,
}

/// The clients for all addresses.
pub(super) struct QuorumClients {
    context: LaneContext,
    bootstrap: Vec<Address>,
    listeners: Vec<Str>,
    /// `controller.quorum.request.timeout.ms`
    timeout: Duration,
    lanes: BTreeMap<(Address, Kind), mpsc::UnboundedSender<PendingRequest>>,
}

impl QuorumClients {
    pub fn new(
        world: World,
        peers: Peers,
        settings: &Settings,
        cluster_id: &str,
        driver: mpsc::WeakUnboundedSender<Command>,
        activity: Arc<Mutex<ActivityMeter>>,
    ) -> Self {
        let names = settings.read(keys::CONTROLLER_LISTENER_NAMES);
        let listeners: Vec<Str> = elements(&names).map(Str::from).collect();
        Self {
            bootstrap: bootstrap_addresses(settings),
            timeout: settings.read(keys::CONTROLLER_QUORUM_REQUEST_TIMEOUT_MS),
            lanes: BTreeMap::new(),
            context: LaneContext { world, peers, driver, activity, cluster_id: Str::from(cluster_id) },
            listeners,
        }
    }

    /// The number of addresses at which this node can look for the quorum.
    pub fn bootstrap_count(&self) -> usize {
        self.bootstrap.len()
    }

    /// Sends a request. The driver receives the answer or the failure.
    pub fn send(&mut self, quorum: &Quorum, id: RequestId, to: Target, request: Request) {
        let kind = match request {
            Request::Fetch { .. } | Request::FetchSnapshot { .. } => Kind::Fetches,
            _ => Kind::Votes,
        };
        let address = match to {
            Target::Node(node) => self.address_of(quorum, node),
            Target::Bootstrap(index) => self.bootstrap.get(index).cloned(),
        };
        let Some(address) = address else { return self.context.respond(id, Err(Failure::Lost)) };
        let delay = quorum.expected_delay(self.context.world.clock.now().mono);
        let pending = PendingRequest { id, request, timeout: super::stretch(self.timeout, delay) };
        let key = (address, kind);
        // a lane without requests ends after a while, and gives the request back
        let returned = match self.lanes.get(&key) {
            Some(client) => client.send(pending).err().map(|error| error.0),
            None => Some(pending),
        };
        if let Some(pending) = returned {
            let (send, requests) = mpsc::unbounded_channel();
            let _ = send.send(pending); // cannot fail, because the receiver exists
            let lane = Lane::new(self.context.clone(), key.0.clone(), requests);
            self.lanes.insert(key, send);
            self.context.world.spawn.spawn("quorum-client", Box::pin(lane.run()));
        }
    }

    fn address_of(&self, quorum: &Quorum, node: BrokerId) -> Option<Address> {
        let stored = self.address(quorum.endpoints_of(node))?;

        Some(self.address_after_restore(quorum, &stored).cloned().unwrap_or(stored))
    }

    fn address_after_restore(&self, quorum: &Quorum, stored: &Address) -> Option<&Address> {
        let me = quorum.me().id;
        let logged = self.address(&quorum.voters().get(me)?.endpoints)?;
        let advertised = self.address(quorum.endpoints_of(me))?;

        Move::between(&logged, &advertised)?.new_address(stored, &self.bootstrap)
    }

    fn address(&self, endpoints: &[Endpoint]) -> Option<Address> {
        let known = |one: &&Endpoint| self.listeners.contains(&one.listener);
        let one = endpoints.iter().find(known).or(endpoints.first())?;
        Some(Address { host: one.host.clone(), port: one.port, listener: one.listener.clone() })
    }
}

/// The addresses at which this node looks for the quorum.
pub(super) fn bootstrap_addresses(settings: &Settings) -> Vec<Address> {
    let names = settings.read(keys::CONTROLLER_LISTENER_NAMES);
    let listener = Str::from(elements(&names).next().unwrap_or_default());
    let servers =
        Some(settings.read(keys::CONTROLLER_QUORUM_BOOTSTRAP_SERVERS)).filter(|servers| !servers.is_empty());
    let servers = servers.unwrap_or_else(|| settings.read(keys::CONTROLLER_QUORUM_VOTERS));
    let bootstrap = elements(&servers).filter_map(|server| {
        let server = server.split_once('@').map_or(server, |(_, address)| address);
        let (host, port) = server.rsplit_once(':')?;
        let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        Some(Address { host: Str::from(host), port: port.parse().ok()?, listener: listener.clone() })
    });
    bootstrap.collect()
}
