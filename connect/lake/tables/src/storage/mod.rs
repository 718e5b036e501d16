//! Opens the bucket of any URL that an Iceberg table names, with the worker's keys or with those of its catalog.

mod grant;
mod location;
pub mod properties;

pub use grant::{Grant, Own};
pub use location::{Location, Service};

use crate::error::{Failure, Result};
use async_trait::async_trait;
use klamm_bucket::Options;
use klamm_world::Objects;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Mutex;

const TRIAL_MAX: Duration = Duration::from_secs(15);
/// After a renewal that has failed, the old keys serve for this long before the next.
const RENEWAL_PAUSE_MS: i64 = 10_000;

/// Hands out new keys.
#[async_trait]
pub trait Issuer: Send + Sync {
    async fn issue(&self) -> Result<Grant>;
}

pub struct Storage {
    own: Own,
    /// `None` if only the worker's keys are used.
    issuer: Option<Box<dyn Issuer>>,
    lease: Mutex<Lease>,
    /// It is locked during a renewal, so that the requests in flight share one.
    renewed_at: Mutex<Instant>,
    allows_deletion: bool,
}

struct Lease {
    grant: Grant,
    /// The clients with their connections, by the URL of the bucket and the options.
    opened: Vec<(String, Options, Arc<dyn Objects>)>,
}

/// An object or a folder in a store.
pub struct Target {
    pub objects: Arc<dyn Objects>,
    pub key: String,
}

impl Storage {
    pub fn new(own: Own, grant: Grant) -> Self {
        let allows_deletion = grant.allows_deletion(&own);
        let lease = Mutex::new(Lease { grant, opened: Vec::new() });
        Self { own, issuer: None, lease, renewed_at: Mutex::new(Instant::now()), allows_deletion }
    }

    /// Prefers the keys of the grant to those of the worker.
    pub fn with_issuer(self, issuer: Box<dyn Issuer>) -> Self {
        Self { issuer: Some(issuer), ..self }
    }

    pub async fn has_vended_keys(&self, url: &str) -> bool {
        self.lease.lock().await.grant.vended_options(&self.own, &Location::new(url)).is_some()
    }

    /// Returns true if the worker has keys of its own that can read this file.
    pub async fn has_own_access(&self, url: &str) -> bool {
        let location = Location::new(url);
        let options = self.lease.lock().await.grant.own_options(&self.own, &location);
        if !properties::has_identity(&options, location.service) {
            return false;
        }

        let Ok(target) = self.open(url).await else { return false };
        let read = target.objects.get(&target.key, Some(0..1));
        matches!(tokio::time::timeout(TRIAL_MAX, read).await, Ok(Ok(_)))
    }

    /// S3 Tables allows neither listing nor deleting. It removes the files that no snapshot needs itself.
    pub fn allows_deletion(&self, location: &Location<'_>) -> bool {
        location.service != Service::S3 || (self.allows_deletion && !location.is_in_table_bucket())
    }

    /// Replaces the keys of a request that began at `began`. Returns false if there is nobody to ask for new ones.
    pub async fn renew(&self, began: Instant) -> Result<bool> {
        let mut renewed_at = self.renewed_at.lock().await;
        if *renewed_at <= began {
            self.replace_lease(&mut renewed_at).await?;
        }
        Ok(self.issuer.is_some())
    }

    async fn replace_lease(&self, renewed_at: &mut Instant) -> Result<()> {
        let Some(issuer) = &self.issuer else { return Ok(()) };
        let grant = issuer.issue().await?;
        *self.lease.lock().await = Lease { grant, opened: Vec::new() };
        *renewed_at = Instant::now();
        Ok(())
    }

    pub async fn open(&self, url: &str) -> Result<Target> {
        let location = Location::new(url);
        if location.service == Service::Folder {
            let (parent, name) = location.path.rsplit_once('/').unwrap_or(("", location.path));
            let objects =
                klamm_bucket::open(&format!("/{parent}"), &Options::default()).map_err(Failure::Fatal)?;
            return Ok(Target { objects, key: name.to_owned() });
        }

        let mut renewed_at = self.renewed_at.lock().await;
        let is_due = crate::now_ms() >= self.lease.lock().await.grant.renewal_ms;
        if is_due && let Err(failure) = self.replace_lease(&mut renewed_at).await {
            tracing::warn!(%failure, "the catalog gives no new keys; the table goes on with the old ones");
            self.lease.lock().await.grant.renewal_ms = crate::now_ms() + RENEWAL_PAUSE_MS;
        }

        let mut lease = self.lease.lock().await;
        let vended = self.issuer.as_ref().and_then(|_| lease.grant.vended_options(&self.own, &location));
        let options = vended.unwrap_or_else(|| lease.grant.own_options(&self.own, &location));
        let objects = lease.client(format!("{}://{}", location.scheme, location.bucket), options)?;
        Ok(Target { objects, key: location.path.to_owned() })
    }
}

impl Lease {
    fn client(&mut self, bucket: String, options: Options) -> Result<Arc<dyn Objects>> {
        if let Some((.., objects)) =
            self.opened.iter().find(|(url, known, _)| *url == bucket && *known == options)
        {
            return Ok(objects.clone());
        }

        let objects = klamm_bucket::open(&bucket, &options)
            .map_err(|cause| Failure::Fatal(format!("a location of the table cannot be used: {cause}")))?;
        self.opened.push((bucket, options, objects.clone()));
        Ok(objects)
    }
}
