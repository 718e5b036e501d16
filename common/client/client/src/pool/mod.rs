//! The connections to a cluster. The SDK sends all its requests through a [`Pool`].
//!
//! 1. A request for any broker goes to the *entry*: the address that has answered first (`race.rs`). Later requests
//!    stay there until it fails, because brokers learn of a change at different times.
//! 2. An idle connection may be closed, or lead to a frozen broker. A request that does no harm twice (`repeat.rs`)
//!    just tries it, and is repeated once on a new connection. Any other is sent once, after a probe.
//! 3. While a certain broker is silent, the pool asks the cluster whether it still lists that broker. So the wait ends
//!    soon after the broker is fenced, which is when its partitions and groups have moved.
//! 4. A broker that is cut off from the cluster says so, and is only a last resort (`detached.rs`).

mod addresses;
mod detached;
mod race;
mod repeat;

use crate::{ClientError, Connection, Settings, mutants};
use addresses::{Address, Addresses, Listed};
use klamm_protocol::{ApiKey, ErrorCode, MetadataRequest, MetadataResponse, Request};
use klamm_types::{BrokerId, Mono};
use klamm_world::{BoxFuture, World};
use parking_lot::Mutex;
use race::HEAD_START;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// Delay between two attempts.
pub const RETRY_AFTER: Duration = Duration::from_millis(50);

/// Maximum number of idle connections to one broker.
const IDLE_MAX: usize = 8;

/// A connection to the entry is probed after this much idle time, since nothing else tells that its broker is frozen.
const ENTRY_TRUSTED_FOR: Duration = Duration::from_secs(1);

/// Time between two questions whether a silent broker is still listed.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

type Result<T> = std::result::Result<T, ClientError>;

/// The connections to one cluster with one login. Clones share them.
#[derive(Clone)]
pub struct Pool(Arc<Shared>);

struct Shared {
    world: World,
    settings: Settings,
    reused_bytes_max: Option<usize>,
    addresses: Mutex<Addresses>,
    /// By broker. `None` has those for requests that any broker answers.
    idle: Mutex<BTreeMap<Option<BrokerId>, Vec<Pooled>>>,
    search: Mutex<detached::Search>,
}

struct Pooled {
    address: Address,
    connection: Connection,
    /// The time of its last response. `None` if it was opened for the current request.
    used_at: Option<Mono>,
}

impl Pool {
    /// Connects with the first request.
    #[must_use]
    pub fn new(world: World, settings: Settings) -> Self {
        Self::with_buffer_limit(world, settings, None)
    }

    /// For a program with hundreds of pools. A connection does not keep the buffer of a larger response.
    #[must_use]
    pub fn with_buffer_limit(world: World, settings: Settings, reused_bytes_max: Option<usize>) -> Self {
        Self(Arc::new(Shared {
            world,
            settings,
            reused_bytes_max,
            addresses: Mutex::default(),
            idle: Mutex::default(),
            search: Mutex::default(),
        }))
    }

    #[must_use]
    pub fn world(&self) -> &World {
        &self.0.world
    }

    #[must_use]
    pub fn login(&self) -> Option<&crate::Login> {
        self.0.settings.login.as_ref()
    }

    #[must_use]
    pub fn timeout(&self) -> Duration {
        self.0.settings.timeout
    }

    /// The timeout for the field of a request.
    #[must_use]
    pub fn timeout_ms(&self) -> i32 {
        i32::try_from(self.timeout().as_millis()).unwrap_or(i32::MAX)
    }

    /// The end of the retries of a call that begins now.
    #[must_use]
    pub fn deadline(&self) -> Mono {
        self.now().plus(self.timeout())
    }

    /// Waits until a request may be repeated. Returns false at once if that is of no use, or after `deadline`.
    pub fn wait_for_retry<'a>(&'a self, deadline: Mono, error: &'a ClientError) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let may_retry = error.is_retriable() && self.now() < deadline;
            if may_retry {
                self.world().sleep(RETRY_AFTER).await;
            }
            may_retry
        })
    }

    /// Sends a request to `broker`, or to any. The broker may take `wait` in addition to the timeout.
    pub async fn exchange<R: Request>(
        &self,
        broker: Option<BrokerId>,
        request: &R,
        version_max: i16,
        wait: Duration,
    ) -> Result<R::Response> {
        let mut call = TypedCall { request, version_max, response: None };
        self.run(broker, &mut call, repeat::is_harmless(R::KEY, request), wait).await?;
        Ok(call.into_response())
    }

    /// Asks any broker, and keeps the addresses in the response.
    pub fn metadata<'a>(&'a self, request: &'a MetadataRequest) -> BoxFuture<'a, Result<MetadataResponse>> {
        Box::pin(async move {
            let mut call = TypedCall { request, version_max: i16::MAX, response: None };
            self.run(None, &mut call, repeat::is_harmless(ApiKey::Metadata, request), Duration::ZERO).await?;

            let response = call.into_response();
            self.0.addresses.lock().learn(brokers_of(&response));
            Ok(response)
        })
    }

    /// Opens a connection that does not return to the pool. Call [`Pool::report_failure`] if it fails.
    pub fn connect(&self, broker: BrokerId) -> BoxFuture<'_, Result<Connection>> {
        Box::pin(async move { Ok(self.reach_broker(broker, None).await?.connection) })
    }

    /// Like [`Pool::connect`], for a broker that the cluster may not list.
    pub fn connect_at(&self, host: String, port: u16) -> BoxFuture<'_, Result<Connection>> {
        Box::pin(async move { Ok(self.reach((host, port), None).await?.connection) })
    }

    /// Checks that a broker answers, and keeps the connection for the next request.
    pub fn probe(&self, broker: BrokerId) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let pooled = self.reach_broker(broker, self.take_idle(Some(broker))).await?;
            self.put_idle(Some(broker), pooled);
            Ok(())
        })
    }

    /// Drops the idle connections to a broker, and checks its address before the next one is opened.
    pub fn report_failure(&self, broker: BrokerId) {
        self.0.addresses.lock().doubt(broker);

        // The entry may be the same broker under another name, and the search for new leaders needs it.
        self.0.idle.lock().retain(|target, _| target.is_some_and(|other| other != broker));
    }

    /// Makes a broker the entry, because it has newer metadata.
    pub fn prefer(&self, broker: BrokerId) {
        let mut addresses = self.0.addresses.lock();
        addresses.entry = addresses.listed(broker);
    }

    /// Waits for `work`, but fails with a retriable error if the cluster stops listing `broker` in the meantime.
    pub async fn while_listed<T>(
        &self,
        broker: BrokerId,
        work: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        tokio::select! {
            biased;
            outcome = work => outcome,
            error = self.until_unlisted(broker) => Err(error),
        }
    }

    fn until_unlisted(&self, broker: BrokerId) -> BoxFuture<'_, ClientError> {
        Box::pin(async move {
            loop {
                self.world().sleep(WATCH_INTERVAL).await;
                if self.learn_addresses().await.is_ok() && self.0.addresses.lock().listed(broker).is_none() {
                    return unlisted(broker);
                }
            }
        })
    }

    fn run<'a>(
        &'a self,
        broker: Option<BrokerId>,
        call: &'a mut dyn Call,
        may_repeat: bool,
        wait: Duration,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let mut idle = self.take_idle(broker);
            loop {
                let skips_probe =
                    may_repeat && idle.as_ref().is_some_and(|idle| !idle.connection.is_detached());
                let mut pooled = match (broker, idle.take()) {
                    (Some(_), Some(idle)) if skips_probe => idle,
                    (None, Some(idle)) if skips_probe && self.is_recent(&idle) => idle,
                    (Some(id), idle) => self.reach_broker(id, idle).await?,
                    (None, idle) => self.reach_any(idle).await?,
                };

                // Only its response tells the outcome of a request that is sent once, so it gets the whole timeout.
                let sending = call.send(&mut pooled.connection, wait);
                let outcome = match broker {
                    Some(id) if may_repeat => self.while_listed(id, sending).await,
                    _ => sending.await,
                };
                let Err(error) = outcome else {
                    self.put_idle(broker, pooled);
                    return Ok(());
                };

                match broker {
                    // Nothing was sent, and the broker is as good as before.
                    _ if matches!(error, ClientError::NotServed { .. } | ClientError::Encode { .. }) => {}
                    Some(id) => self.report_failure(id),
                    None => {
                        self.0.addresses.lock().avoid(pooled.address);
                        self.0.idle.lock().remove(&None);
                    }
                }

                let new_connection_helps = match error {
                    ClientError::Io { .. } | ClientError::TimedOut { .. } if !may_repeat => {
                        return Err(ClientError::UnknownOutcome(Box::new(error)));
                    }
                    ClientError::Io { .. } => true,
                    ClientError::TimedOut { .. } => broker.is_none(),
                    _ => false,
                };
                if !(pooled.used_at.is_some() && new_connection_helps) {
                    return Err(error);
                }
            }
        })
    }

    fn take_idle(&self, broker: Option<BrokerId>) -> Option<Pooled> {
        let address = match broker {
            Some(id) => self.0.addresses.lock().listed(id),
            None => self.0.addresses.lock().entry.clone(),
        };

        let mut idle = self.0.idle.lock();
        let connections = idle.get_mut(&broker)?;
        connections.retain(|pooled| Some(&pooled.address) == address.as_ref());
        connections.pop()
    }

    fn put_idle(&self, broker: Option<BrokerId>, pooled: Pooled) {
        let used_at = Some(self.now());
        let mut idle = self.0.idle.lock();
        let connections = idle.entry(broker).or_default();
        if connections.len() < IDLE_MAX {
            connections.push(Pooled { used_at, ..pooled });
        }
    }

    fn is_recent(&self, pooled: &Pooled) -> bool {
        pooled.used_at.is_some_and(|at| self.now().since(at) < ENTRY_TRUSTED_FOR)
    }

    /// Returns a connection on which the broker has just answered.
    async fn reach_broker(&self, id: BrokerId, idle: Option<Pooled>) -> Result<Pooled> {
        if self.0.addresses.lock().needs_lookup(id) {
            self.learn_addresses().await?;
        }
        let address = self.0.addresses.lock().listed(id).ok_or_else(|| unlisted(id))?;
        let reached = self.while_listed(id, self.reach(address, idle)).await;
        let pooled = reached.inspect_err(|_| self.report_failure(id))?;

        // If the cluster has fenced it, its partitions and groups have moved.
        if pooled.connection.is_detached() {
            self.learn_addresses().await?;
            self.0.addresses.lock().listed(id).ok_or_else(|| unlisted(id))?;
        }
        Ok(pooled)
    }

    /// Returns a connection on which some broker has just answered. `idle` leads to the entry.
    async fn reach_any(&self, mut idle: Option<Pooled>) -> Result<Pooled> {
        let bootstrap = &self.0.settings.bootstrap;
        let candidates = self.0.addresses.lock().candidates(bootstrap);
        let attempts = candidates.into_iter().map(|address| self.reach(address, idle.take())).collect();

        match race::first_success(self.world(), attempts, HEAD_START).await {
            Ok(mut pooled) => {
                if pooled.connection.is_detached() && !mutants::KeepSuspectedEntry.active() {
                    pooled = self.leave_detached(pooled).await?;
                }
                self.0.addresses.lock().entry = Some(pooled.address.clone());
                Ok(pooled)
            }
            Err(error) if error.is_retriable() => {
                let brokers: Vec<_> = bootstrap.iter().map(|(host, port)| format!("{host}:{port}")).collect();
                Err(ClientError::Unreachable { brokers: brokers.join(", "), error: Box::new(error) })
            }
            Err(error) => Err(error),
        }
    }

    fn reach(&self, address: Address, idle: Option<Pooled>) -> BoxFuture<'_, Result<Pooled>> {
        Box::pin(async move { self.log_in_if_new(self.greet(address, idle).await?).await })
    }

    /// Returns a connection on which the broker has just answered ApiVersions. A new one has no login yet.
    async fn greet(&self, address: Address, idle: Option<Pooled>) -> Result<Pooled> {
        // A firewall may have dropped the connection without a word, so the probe does not get the whole timeout.
        if let Some(mut idle) = idle {
            let probe = idle.connection.negotiate_versions();
            if let Ok(Ok(())) = self.world().deadline(self.now().plus(HEAD_START), probe).await {
                return Ok(idle);
            }
        }

        let Settings { tls, client_id, timeout, .. } = &self.0.settings;
        let (host, port) = &address;
        let mut connection =
            Connection::open(self.world(), (host, *port), tls.as_ref(), client_id.clone(), *timeout).await?;
        if let Some(bytes) = self.0.reused_bytes_max {
            connection.frames.limit_reuse(bytes);
        }

        Ok(Pooled { address, connection, used_at: None })
    }

    async fn log_in_if_new(&self, mut pooled: Pooled) -> Result<Pooled> {
        if let (Some(login), None) = (&self.0.settings.login, pooled.used_at) {
            pooled.connection.log_in(login).await?;
        }

        Ok(pooled)
    }

    async fn learn_addresses(&self) -> Result<()> {
        self.metadata(&brokers_request()).await.map(drop)
    }

    fn now(&self) -> Mono {
        self.0.world.clock.now().mono
    }
}

fn brokers_request() -> MetadataRequest {
    MetadataRequest { topics: Some(Vec::new()), allow_auto_topic_creation: false, ..Default::default() }
}

fn brokers_of(response: &MetadataResponse) -> Listed {
    let brokers = response.brokers.iter();
    brokers.map(|one| (BrokerId(one.node_id), (one.host.to_string(), one.port as u16))).collect()
}

/// The code is retriable, unlike `BROKER_NOT_AVAILABLE`: the broker may return, or another one take over.
fn unlisted(broker: BrokerId) -> ClientError {
    ClientError::Refused {
        what: format!("the address of broker {broker}"),
        code: ErrorCode::ReplicaNotAvailable,
        message: Some("the cluster does not list it as running".to_owned()),
    }
}

/// A request without its type, so that the pool is compiled once and not for each type of request.
trait Call: Send {
    fn send<'a>(&'a mut self, connection: &'a mut Connection, wait: Duration) -> BoxFuture<'a, Result<()>>;
}

struct TypedCall<'r, R: Request> {
    request: &'r R,
    version_max: i16,
    response: Option<R::Response>,
}

impl<R: Request> TypedCall<'_, R> {
    fn into_response(self) -> R::Response {
        self.response.expect("a call that succeeds has a response")
    }
}

impl<R: Request> Call for TypedCall<'_, R> {
    fn send<'a>(&'a mut self, connection: &'a mut Connection, wait: Duration) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            connection.renew_login().await?;
            let (mut sink, mut stream) = connection.split(self.version_max)?;
            let sent = sink.send(self.request, Duration::ZERO).await?;
            self.response = Some(stream.receive(sent, wait).await?);
            Ok(())
        })
    }
}
