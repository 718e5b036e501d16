//! Requests to other nodes of the metadata quorum. There is one task with one connection for each address and kind of request. It sends one
//! request at a time, and reports an answer or a failure for each before the timeout.

use super::{Command, wire};
use crate::Peers;
use klamm_client::{ClientError, Connection};
use klamm_quorum::{Answer, Endpoint, Failure, Quorum, Request, RequestId, Target};
use klamm_settings::{Settings, elements, keys};
use klamm_types::{Mono, Str};
use klamm_world::World;
use std::{collections::BTreeMap, io, time::Duration};
use tokio::sync::mpsc;

/// An unused connection is closed after this time, before the other node would close it.
const IDLE_MAX: Duration = Duration::from_secs(300);

/// The kinds of requests that use separate connections. A fetch waits for new records, and a vote must not wait for a fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Lane {
    Fetches,
    Votes,
}

/// The address of a controller listener.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Address {
    host: Str,
    port: u16,
    listener: Str,
}

struct PendingRequest {
    id: RequestId,
    request: Request,
    deadline: Mono,
}

/// The timeouts of requests. Later answers would be useless.
#[derive(Clone, Copy)]
struct Timeouts {
    vote: Duration,
    other: Duration,
}

/// The clients for all addresses.
pub(super) struct QuorumClients {
    world: World,
    peers: Peers,
    driver: mpsc::WeakUnboundedSender<Command>,
    cluster_id: Str,
    bootstrap: Vec<Address>,
    listeners: Vec<Str>,
    timeouts: Timeouts,
    lanes: BTreeMap<(Address, Lane), mpsc::UnboundedSender<PendingRequest>>,
}

impl QuorumClients {
    pub fn new(
        world: World,
        peers: Peers,
        settings: &Settings,
        cluster_id: &str,
        driver: mpsc::WeakUnboundedSender<Command>,
    ) -> Self {
        let names = settings.read(keys::CONTROLLER_LISTENER_NAMES);
        let listeners: Vec<Str> = elements(&names).map(Str::from).collect();
        let listener = listeners.first().cloned().unwrap_or_default();
        let servers = Some(settings.read(keys::CONTROLLER_QUORUM_BOOTSTRAP_SERVERS))
            .filter(|servers| !servers.is_empty());
        let servers = servers.unwrap_or_else(|| settings.read(keys::CONTROLLER_QUORUM_VOTERS));
        let bootstrap = elements(&servers).filter_map(|server| {
            let server = server.split_once('@').map_or(server, |(_, address)| address);
            let (host, port) = server.rsplit_once(':')?;
            let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
            Some(Address { host: Str::from(host), port: port.parse().ok()?, listener: listener.clone() })
        });
        let other = settings
            .read(keys::CONTROLLER_QUORUM_REQUEST_TIMEOUT_MS)
            .min(settings.read(keys::CONTROLLER_QUORUM_FETCH_TIMEOUT_MS));
        Self {
            bootstrap: bootstrap.collect(),
            timeouts: Timeouts {
                vote: other.min(settings.read(keys::CONTROLLER_QUORUM_ELECTION_TIMEOUT_MS)),
                other,
            },
            cluster_id: Str::from(cluster_id),
            lanes: BTreeMap::new(),
            world,
            peers,
            driver,
            listeners,
        }
    }

    /// The number of addresses at which this node can look for the quorum.
    pub fn bootstrap_count(&self) -> usize {
        self.bootstrap.len()
    }

    /// Sends a request. The driver receives the answer or the failure.
    pub fn send(&mut self, quorum: &Quorum, id: RequestId, to: Target, request: Request) {
        let (lane, timeout) = match request {
            Request::Fetch { .. } | Request::FetchSnapshot { .. } => (Lane::Fetches, self.timeouts.other),
            Request::Vote { .. } => (Lane::Votes, self.timeouts.vote),
            _ => (Lane::Votes, self.timeouts.other),
        };
        let address = match to {
            Target::Node(node) => self.address(quorum.endpoints_of(node)),
            Target::Bootstrap(index) => self.bootstrap.get(index).cloned(),
        };
        let Some(address) = address else {
            if let Some(driver) = self.driver.upgrade() {
                let _ = driver.send(Command::QuorumResponse(id, Err(Failure::Lost))); // the driver may have stopped
            }
            return;
        };
        let pending = PendingRequest { id, request, deadline: self.world.clock.now().mono.plus(timeout) };
        let key = (address, lane);
        // a client without requests ends after a while, and gives the request back
        let returned = match self.lanes.get(&key) {
            Some(client) => client.send(pending).err().map(|error| error.0),
            None => Some(pending),
        };
        if let Some(pending) = returned {
            let (send, requests) = mpsc::unbounded_channel();
            let _ = send.send(pending); // cannot fail, because the receiver exists
            let client = QuorumClient {
                world: self.world.clone(),
                peers: self.peers.clone(),
                driver: self.driver.clone(),
                cluster_id: self.cluster_id.clone(),
                address: key.0.clone(),
                connection: None,
            };
            self.lanes.insert(key, send);
            self.world.spawn.spawn("quorum-client", Box::pin(client.run(requests)));
        }
    }

    fn address(&self, endpoints: &[Endpoint]) -> Option<Address> {
        let known = |one: &&Endpoint| self.listeners.contains(&one.listener);
        let one = endpoints.iter().find(known).or(endpoints.first())?;
        Some(Address { host: one.host.clone(), port: one.port, listener: one.listener.clone() })
    }
}

/// Sends the requests of one kind to one address.
struct QuorumClient {
    world: World,
    peers: Peers,
    driver: mpsc::WeakUnboundedSender<Command>,
    cluster_id: Str,
    address: Address,
    connection: Option<Connection>,
}

impl QuorumClient {
    async fn run(mut self, mut requests: mpsc::UnboundedReceiver<PendingRequest>) {
        let world = self.world.clone();
        loop {
            let idle = world.clock.now().mono.plus(IDLE_MAX);
            let Ok(Some(PendingRequest { id, request, deadline })) =
                world.deadline(idle, requests.recv()).await
            else {
                return;
            };
            let result = world.deadline(deadline, self.ask(&request)).await;
            let answer = match result {
                Ok(result) => result.map_err(|error| self.failure(&error)),
                Err(_) => Err(Failure::Lost),
            };
            if answer.is_err() {
                self.connection = None; // a late answer must not be taken for that to the next request
            }
            let Some(driver) = self.driver.upgrade() else { return };
            if driver.send(Command::QuorumResponse(id, answer)).is_err() {
                return;
            }
        }
    }

    /// Sends a request. Retries on a new connection if the idle one fails, because the other node may have closed it.
    async fn ask(&mut self, request: &Request) -> Result<Answer, ClientError> {
        if let Some(open) = &mut self.connection {
            match wire::ask(open, &self.cluster_id, &self.address.listener, request).await {
                Ok(answer) => return Ok(answer),
                Err(error) => {
                    let _ = self.failure(&error);
                }
            }
        }
        let Address { host, port, listener } = &self.address;
        self.connection = None;
        let open = self.connection.insert(self.peers.connect(listener, host, *port).await?);
        wire::ask(open, &self.cluster_id, listener, request).await
    }

    fn failure(&self, error: &ClientError) -> Failure {
        tracing::debug!(listener = %self.address.listener, %error, "a node of the quorum does not answer");
        match error {
            ClientError::Io { error, .. } if error.kind() == io::ErrorKind::ConnectionRefused => {
                Failure::Refused
            }
            _ => Failure::Lost,
        }
    }
}
