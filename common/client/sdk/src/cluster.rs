//! The handle of a cluster: its connections and its cached topics.

use crate::{Result, Topic};
use futures::future::join_all;
use klamm_client::{ClientError, Pool, RegistryCall, RegistryReply, Settings, required};
use klamm_private::{Outcome, PrivateRequest};
use klamm_protocol::Request;
use klamm_types::{BrokerId, Bytes, Mono, Str};
use klamm_world::{BoxFuture, World};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// A client of one cluster with one login. Its clones share connections and metadata.
#[derive(Clone)]
pub struct Cluster {
    pub(crate) pool: Pool,
    cache: Arc<Mutex<Cache>>,
}

/// The content of the last Metadata responses. A part is removed when a request that relied on it fails.
#[derive(Default)]
pub(crate) struct Cache {
    pub topics: BTreeMap<Str, Arc<Topic>>,
}

/// A client on these connections, with a cache of its own.
impl From<Pool> for Cluster {
    fn from(pool: Pool) -> Self {
        Self { pool, cache: Arc::default() }
    }
}

impl Cluster {
    /// Connects with the first request, and starts no task before it.
    #[must_use]
    pub fn new(world: World, settings: Settings) -> Self {
        Pool::new(world, settings).into()
    }

    /// Sends a request to any broker.
    pub async fn ask<R: Request>(&self, request: &R) -> Result<R::Response> {
        self.pool.exchange(None, request, i16::MAX, Duration::ZERO).await
    }

    pub async fn ask_broker<R: Request>(&self, id: BrokerId, request: &R) -> Result<R::Response> {
        self.pool.exchange(Some(id), request, i16::MAX, Duration::ZERO).await
    }

    /// Like [`Cluster::ask_broker`], with a version of at most `version_max`. The broker may take `wait` in addition to
    /// the timeout.
    pub async fn ask_broker_with_max_version<R: Request>(
        &self,
        id: BrokerId,
        request: &R,
        version_max: i16,
        wait: Duration,
    ) -> Result<R::Response> {
        self.pool.exchange(Some(id), request, version_max, wait).await
    }

    /// Sends a request to all brokers that are not fenced, at the same time.
    pub async fn ask_all<R: Request>(&self, request: &R) -> Result<Vec<(BrokerId, Result<R::Response>)>> {
        let mut calls = Vec::new();
        for broker in self.metadata(Some(&[])).await?.brokers {
            calls.push(async move { (broker.id, self.ask_broker(broker.id, request).await) });
        }
        Ok(join_all(calls).await)
    }

    /// Sends a private request to this broker, or to any.
    pub async fn call<R: PrivateRequest>(
        &self,
        broker: Option<BrokerId>,
        request: &R,
    ) -> Result<Outcome<R::Response>> {
        self.pool
            .exchange(broker, &request.to_carrier(), i16::MAX, Duration::ZERO)
            .await
            .map(R::read_response)
    }

    /// Sends a request of the registry's REST API to any broker. It needs the permission `ClusterAction`.
    pub fn call_registry<'a>(
        &'a self,
        method: &'a str,
        target: &'a str,
        body: &'a [u8],
    ) -> BoxFuture<'a, Result<RegistryReply>> {
        Box::pin(async move {
            let body = Bytes::copy_from_slice(body);
            let call = RegistryCall { method: method.to_owned(), target: target.to_owned(), body };
            required(self.call(None, &call).await?, "a request to the schema registry")
        })
    }

    /// Repeats an attempt after a retriable error, until the timeout.
    pub(crate) async fn retry<T, F: Future<Output = Result<T>>>(&self, attempt: impl Fn() -> F) -> Result<T> {
        let deadline = self.deadline();
        loop {
            let error = match attempt().await {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };
            if !self.wait_for_retry(deadline, &error).await {
                return Err(error);
            }
        }
    }

    /// See [`Pool::wait_for_retry`].
    pub async fn wait_for_retry(&self, deadline: Mono, error: &ClientError) -> bool {
        self.pool.wait_for_retry(deadline, error).await
    }

    pub(crate) fn cache(&self) -> parking_lot::MutexGuard<'_, Cache> {
        self.cache.lock()
    }

    #[must_use]
    pub fn login(&self) -> Option<&klamm_client::Login> {
        self.pool.login()
    }

    pub(crate) fn world(&self) -> &World {
        self.pool.world()
    }

    pub(crate) fn now(&self) -> Mono {
        self.world().clock.now().mono
    }

    #[must_use]
    pub fn deadline(&self) -> Mono {
        self.pool.deadline()
    }

    #[must_use]
    pub fn timeout(&self) -> Duration {
        self.pool.timeout()
    }

    pub(crate) fn timeout_ms(&self) -> i32 {
        self.pool.timeout_ms()
    }
}
