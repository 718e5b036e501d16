//! Leader election: only the operator that holds the Lease is active.
//!
//! A waiting operator measures with its own clock, not with the times in the Lease: the Lease is expired when it has not changed for its
//! whole duration. `timing.rs` decides when to renew and when the Lease is expired; this file sends the requests.

mod timing;

use crate::managers;
use k8s_openapi::{
    api::coordination::v1::{Lease as Object, LeaseSpec},
    apimachinery::pkg::apis::meta::v1::MicroTime,
    jiff::Timestamp,
};
use kube::{Api, Client, api::ObjectMeta};
use std::time::Duration;
use timing::{ATTEMPT_MAX, DURATION, Expiry, NextAction, Renewal};
use tokio::time::{Instant, timeout};
use tracing::{info, warn};

const NAME: &str = "klamm-operator";
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct Lease {
    api: Api<Object>,
    namespace: String,
    identity: String,
}

impl Lease {
    pub(crate) fn new(client: Client, namespace: String, identity: String) -> Self {
        Self { api: Api::namespaced(client, &namespace), namespace, identity }
    }

    /// Waits until this process holds the Lease. Returns the start time of the successful attempt.
    pub(crate) async fn acquire(&self) -> Instant {
        let mut expiry = Expiry::default();
        loop {
            let began = Instant::now();
            match timeout(ATTEMPT_MAX, self.try_acquire(&mut expiry)).await {
                Ok(Ok(true)) => return began,
                Ok(Ok(false)) => {}
                Ok(Err(error)) => warn!(%error, lease = NAME, "cannot acquire the Lease"),
                Err(_) => warn!(lease = NAME, "cannot acquire the Lease: request timed out"),
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn try_acquire(&self, expiry: &mut Expiry) -> Result<bool, kube::Error> {
        let Some(lease) = self.api.get_opt(NAME).await? else {
            let metadata = ObjectMeta {
                name: Some(NAME.to_owned()),
                namespace: Some(self.namespace.clone()),
                ..ObjectMeta::default()
            };
            let lease = Object { metadata, spec: Some(self.spec(None)) };
            return Ok(self.api.create(&managers::posts(managers::LEASE), &lease).await.is_ok());
        };
        let is_expired = expiry.is_expired(lease.metadata.resource_version.as_deref(), Instant::now());
        let holder = holder(&lease);
        if !(holder.is_empty() || holder == self.identity || is_expired) {
            return Ok(false);
        }
        info!(previous_holder = holder, identity = self.identity, "acquiring the Lease");
        Ok(self.write(lease).await.is_ok())
    }

    /// Renews the Lease, which this process holds since `since`. Returns the name of the new holder when the Lease is lost or may be.
    pub(crate) async fn keep(&self, since: Instant) -> String {
        let mut renewal = Renewal::new(since);
        loop {
            let began = Instant::now();
            let within = match renewal.next_action(began) {
                NextAction::GiveUp => return "nobody: it could not be renewed in time".to_owned(),
                NextAction::Wait(pause) => {
                    tokio::time::sleep(pause).await;
                    continue;
                }
                NextAction::Renew { within } => within,
            };
            let result = timeout(within, self.renew()).await;
            renewal.record_attempt(began, matches!(result, Ok(Ok(None))));
            match result {
                Ok(Ok(None)) => {}
                Ok(Ok(Some(other))) => return other,
                Ok(Err(error)) => warn!(%error, lease = NAME, "cannot renew the Lease"),
                Err(_) => warn!(?within, lease = NAME, "cannot renew the Lease: request timed out"),
            }
        }
    }

    async fn renew(&self) -> Result<Option<String>, kube::Error> {
        let lease = self.api.get(NAME).await?;
        let holder = holder(&lease).to_owned();
        if holder != self.identity {
            return Ok(Some(holder));
        }
        self.write(lease).await.map(|_| None)
    }

    /// Releases the Lease, so that another operator can acquire it at once. If the request fails, the Lease expires.
    pub(crate) async fn release(&self) {
        let _ = timeout(ATTEMPT_MAX, self.try_release()).await;
    }

    async fn try_release(&self) -> Result<(), kube::Error> {
        let mut lease = self.api.get(NAME).await?;
        if holder(&lease) == self.identity {
            if let Some(spec) = &mut lease.spec {
                spec.holder_identity = Some(String::new());
            }
            self.api.replace(NAME, &managers::posts(managers::LEASE), &lease).await?;
        }
        Ok(())
    }

    /// Writes this process as holder. Fails if another client has changed the Lease since it was read.
    async fn write(&self, mut lease: Object) -> Result<Object, kube::Error> {
        lease.spec = Some(self.spec(lease.spec.take()));
        self.api.replace(NAME, &managers::posts(managers::LEASE), &lease).await
    }

    fn spec(&self, previous: Option<LeaseSpec>) -> LeaseSpec {
        let now = MicroTime(Timestamp::now());
        let previous = previous.unwrap_or_default();
        let is_holder = previous.holder_identity.as_deref() == Some(&self.identity);
        let transitions = previous.lease_transitions.unwrap_or_default();
        LeaseSpec {
            holder_identity: Some(self.identity.clone()),
            lease_duration_seconds: Some(DURATION.as_secs() as i32),
            acquire_time: if is_holder { previous.acquire_time } else { Some(now.clone()) },
            renew_time: Some(now),
            lease_transitions: Some(transitions + i32::from(!is_holder)),
            ..LeaseSpec::default()
        }
    }
}

fn holder(lease: &Object) -> &str {
    lease.spec.as_ref().and_then(|spec| spec.holder_identity.as_deref()).unwrap_or_default()
}
