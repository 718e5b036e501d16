//! The connections to a cluster.

use crate::{Result, Topic, refused};
use futures::{StreamExt, future::join_all, stream::FuturesUnordered};
use klamm_client::{Client, ClientError, Connection, Settings};
use klamm_protocol::{ErrorCode, Request};
use klamm_types::{BrokerId, Mono, Str};
use klamm_world::World;
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    ops::{Deref, DerefMut},
    sync::Arc,
    time::Duration,
};

/// Delay between two attempts.
pub(crate) const RETRY_AFTER: Duration = Duration::from_millis(50);

/// An address has this time to itself before the next one is tried too.
const HEAD_START: Duration = Duration::from_millis(500);

/// Maximum number of idle connections to one broker, and of idle clients.
const IDLE_MAX: usize = 8;

/// A [`Client`] fails if the broker has closed its connection in the meantime, so an idle one is not kept for long.
const CLIENT_IDLE_MAX: Duration = Duration::from_secs(5);

/// A client of one cluster with one login. Its clones share connections and metadata.
#[derive(Clone)]
pub struct Cluster(Arc<Shared>);

struct Shared {
    world: World,
    settings: Settings,
    cache: Mutex<Cache>,
    /// By broker. `None` has those for requests that any broker answers.
    connections: Mutex<BTreeMap<Option<BrokerId>, Vec<Connection>>>,
    clients: Mutex<Vec<IdleClient>>,
}

type Address = (String, u16);

struct IdleClient {
    since: Mono,
    entry: Option<Address>,
    client: Client,
}

/// The content of the last Metadata responses. A part is removed when a request that relied on it fails.
#[derive(Default)]
pub(crate) struct Cache {
    pub addresses: BTreeMap<BrokerId, Address>,
    /// The address at which any broker has answered last. New clients try it first.
    entry: Option<Address>,
    pub topics: BTreeMap<Str, Arc<Topic>>,
}

/// A [`Client`] that returns to its [`Cluster`] when it is dropped.
pub struct PooledClient {
    cluster: Cluster,
    entry: Option<Address>,
    client: Client,
}

impl Cluster {
    /// Connects with the first request.
    #[must_use]
    pub fn new(world: World, settings: Settings) -> Self {
        let (cache, connections, clients) = Default::default();
        Self(Arc::new(Shared { world, settings, cache, connections, clients }))
    }

    #[must_use]
    pub fn client(&self) -> PooledClient {
        let (now, entry) = (self.now(), self.cache().entry.clone());
        let mut clients = self.0.clients.lock();
        clients.retain(|idle| idle.entry == entry && now.since(idle.since) < CLIENT_IDLE_MAX);
        let client = clients.pop().map_or_else(|| self.new_client(entry.clone()), |idle| idle.client);
        PooledClient { cluster: self.clone(), entry, client }
    }

    fn new_client(&self, entry: Option<Address>) -> Client {
        let mut settings = self.0.settings.clone();
        settings.bootstrap.retain(|address| Some(address) != entry.as_ref());
        settings.bootstrap.splice(..0, entry);
        Client::new(self.0.world.clone(), settings)
    }

    /// Sends a request to any broker.
    pub async fn ask<R: Request>(&self, request: &R) -> Result<R::Response> {
        self.exchange(None, request, i16::MAX, Duration::ZERO).await
    }

    pub async fn ask_broker<R: Request>(&self, id: BrokerId, request: &R) -> Result<R::Response> {
        self.exchange(Some(id), request, i16::MAX, Duration::ZERO).await
    }

    /// Sends a request to all brokers that are not fenced, at the same time.
    pub async fn ask_all<R: Request>(&self, request: &R) -> Result<Vec<(BrokerId, Result<R::Response>)>> {
        let mut calls = Vec::new();
        for broker in self.metadata(Some(&[])).await?.brokers {
            calls.push(async move { (broker.id, self.ask_broker(broker.id, request).await) });
        }
        Ok(join_all(calls).await)
    }

    /// The broker may take `wait` in addition to the timeout.
    pub(crate) async fn exchange<R: Request>(
        &self,
        broker: Option<BrokerId>,
        request: &R,
        version_max: i16,
        wait: Duration,
    ) -> Result<R::Response> {
        let mut idle = self.0.connections.lock().get_mut(&broker).and_then(Vec::pop);
        loop {
            let was_idle = idle.is_some();
            let mut connection = match idle.take() {
                Some(connection) => connection,
                None => self.connect(broker).await?,
            };
            let error = match call(&mut connection, request, version_max, wait).await {
                Ok(response) => {
                    let mut connections = self.0.connections.lock();
                    let pool = connections.entry(broker).or_default();
                    pool.extend((pool.len() < IDLE_MAX).then_some(connection));
                    return Ok(response);
                }
                Err(error) => error,
            };
            self.drop_connections(broker);
            // Brokers close connections that are idle, and when they restart. If any broker can answer, a new
            // connection also gets past one that has become silent.
            let is_silent = broker.is_none() && matches!(error, ClientError::TimedOut { .. });
            if !(was_idle && (is_silent || matches!(error, ClientError::Io { .. }))) {
                return Err(error);
            }
        }
    }

    /// The connections for any broker go too. They may lead to the same one, and the search for new leaders needs them.
    pub(crate) fn drop_connections(&self, broker: Option<BrokerId>) {
        self.0.connections.lock().retain(|target, _| target.is_some() && *target != broker);
    }

    pub(crate) async fn connect(&self, broker: Option<BrokerId>) -> Result<Connection> {
        let Some(id) = broker else { return self.connect_any().await };
        if !self.cache().addresses.contains_key(&id) {
            self.learn_addresses().await?;
        }
        let unknown = || refused(format!("the address of broker {id}"), ErrorCode::ReplicaNotAvailable, None);
        let address = self.cache().addresses.get(&id).cloned().ok_or_else(unknown)?;
        // It may return with another address.
        self.open(address, Duration::ZERO).await.inspect_err(|_| drop(self.cache().addresses.remove(&id)))
    }

    fn learn_addresses(&self) -> klamm_world::BoxFuture<'_, Result<()>> {
        Box::pin(async move { self.metadata(Some(&[])).await.map(drop) })
    }

    async fn connect_any(&self) -> Result<Connection> {
        let bootstrap = &self.0.settings.bootstrap;
        let known: Vec<_> = self.cache().addresses.values().cloned().collect();
        let mut attempts = FuturesUnordered::new();
        for (rank, address) in (0..).zip(bootstrap.iter().cloned().chain(known)) {
            attempts.push(async move { (address.clone(), self.open(address, HEAD_START * rank).await) });
        }
        let mut last = refused("connect without an address".to_owned(), ErrorCode::BrokerNotAvailable, None);
        while let Some((address, attempt)) = attempts.next().await {
            match attempt {
                Err(error) if error.is_retriable() => last = error,
                // Another broker would refuse the same login.
                outcome => return outcome.inspect(|_| self.cache().entry = Some(address)),
            }
        }
        let brokers: Vec<_> = bootstrap.iter().map(|(host, port)| format!("{host}:{port}")).collect();
        Err(ClientError::Unreachable { brokers: brokers.join(", "), error: Box::new(last) })
    }

    async fn open(&self, (host, port): Address, delay: Duration) -> Result<Connection> {
        if !delay.is_zero() {
            self.world().sleep(delay).await;
        }
        let Settings { tls, login, client_id, timeout, .. } = &self.0.settings;
        let mut connection =
            Connection::open(self.world(), (&host, port), tls.as_ref(), client_id.clone(), *timeout).await?;
        if let Some(login) = login {
            connection.log_in(login).await?;
        }
        Ok(connection)
    }

    /// Waits until a request may be repeated. Returns false at once if that is of no use, or after `deadline`.
    pub(crate) async fn wait_for_retry(&self, deadline: Mono, error: &ClientError) -> bool {
        let may_retry = error.is_retriable() && self.now() < deadline;
        if may_retry {
            self.world().sleep(RETRY_AFTER).await;
        }
        may_retry
    }

    pub(crate) fn cache(&self) -> parking_lot::MutexGuard<'_, Cache> {
        self.0.cache.lock()
    }

    pub(crate) fn world(&self) -> &World {
        &self.0.world
    }

    pub(crate) fn now(&self) -> Mono {
        self.0.world.clock.now().mono
    }

    pub(crate) fn deadline(&self) -> Mono {
        self.now().plus(self.timeout())
    }

    #[must_use]
    pub fn timeout(&self) -> Duration {
        self.0.settings.timeout
    }

    pub(crate) fn timeout_ms(&self) -> i32 {
        i32::try_from(self.timeout().as_millis()).unwrap_or(i32::MAX)
    }
}

async fn call<R: Request>(
    connection: &mut Connection,
    request: &R,
    version_max: i16,
    wait: Duration,
) -> Result<R::Response> {
    connection.renew_login().await?;
    let (mut sink, mut stream) = connection.split(version_max)?;
    let sent = sink.send(request, Duration::ZERO).await?;
    stream.receive(sent, wait).await
}

impl Deref for PooledClient {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

impl DerefMut for PooledClient {
    fn deref_mut(&mut self) -> &mut Client {
        &mut self.client
    }
}

impl Drop for PooledClient {
    fn drop(&mut self) {
        // A cancelled call has dropped its connection, so no response is outstanding.
        let client = std::mem::replace(&mut self.client, self.cluster.new_client(None));
        let mut clients = self.cluster.0.clients.lock();
        if clients.len() < IDLE_MAX {
            clients.push(IdleClient { since: self.cluster.now(), entry: self.entry.take(), client });
        }
    }
}
