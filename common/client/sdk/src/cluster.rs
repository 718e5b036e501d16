//! The handle of a cluster: its connections and its cached topics.

use crate::{Result, Topic};
use futures::future::join_all;
use klamm_client::{Client, ClientError, Pool, Settings};
use klamm_protocol::Request;
use klamm_types::{BrokerId, Mono, Str};
use klamm_world::World;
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

impl Cluster {
    /// Connects with the first request.
    #[must_use]
    pub fn new(world: World, settings: Settings) -> Self {
        Self { pool: Pool::new(world, settings), cache: Arc::default() }
    }

    /// Returns a client on the same connections.
    #[must_use]
    pub fn client(&self) -> Client {
        self.pool.clone().into()
    }

    /// Sends a request to any broker.
    pub async fn ask<R: Request>(&self, request: &R) -> Result<R::Response> {
        self.pool.exchange(None, request, i16::MAX, Duration::ZERO).await
    }

    pub async fn ask_broker<R: Request>(&self, id: BrokerId, request: &R) -> Result<R::Response> {
        self.pool.exchange(Some(id), request, i16::MAX, Duration::ZERO).await
    }

    /// Sends a request to all brokers that are not fenced, at the same time.
    pub async fn ask_all<R: Request>(&self, request: &R) -> Result<Vec<(BrokerId, Result<R::Response>)>> {
        let mut calls = Vec::new();
        for broker in self.metadata(Some(&[])).await?.brokers {
            calls.push(async move { (broker.id, self.ask_broker(broker.id, request).await) });
        }
        Ok(join_all(calls).await)
    }

    /// See [`Pool::wait_for_retry`].
    pub async fn wait_for_retry(&self, deadline: Mono, error: &ClientError) -> bool {
        self.pool.wait_for_retry(deadline, error).await
    }

    pub(crate) fn cache(&self) -> parking_lot::MutexGuard<'_, Cache> {
        self.cache.lock()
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
