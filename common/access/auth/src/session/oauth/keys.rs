//! The issuer's public keys. A task reads them again periodically, and when a token names an unknown key.

use super::endpoint::{Endpoint, read_text};
use crate::session::Options;
use klamm_security::oauth::KeySet;
use klamm_settings::keys;
use klamm_types::Backoff;
use klamm_world::World;
use std::{sync::Arc, time::Duration};
use tokio::sync::{Notify, watch};

/// The shortest time between two successful requests. Without it, clients with unknown keys could flood the issuer.
const INTERVAL_MIN: Duration = Duration::from_secs(1);

/// The longest time between two reads of a file.
const FILE_INTERVAL: Duration = Duration::from_secs(5);

/// The longest wait of a login for new keys.
const WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Clone, Default)]
pub struct Fetched {
    /// The keys of the last attempt that has succeeded.
    pub keys: Option<Arc<KeySet>>,
    /// The error of the last attempt.
    pub error: Option<String>,
}

pub struct IssuerKeys {
    keys: watch::Receiver<Fetched>,
    wanted: Arc<Notify>,
}

struct Refresher {
    world: World,
    endpoint: Endpoint,
    keys: watch::Sender<Fetched>,
    wanted: Arc<Notify>,
    interval: Duration,
    backoff: Backoff,
}

impl IssuerKeys {
    /// Starts the task, which ends with this value. A file must be valid now. A server may be away, since other clients need the broker.
    pub fn start(world: &World, endpoint: Endpoint, options: Options<'_>) -> Result<Self, String> {
        let duration =
            |key| Some(options.read::<Duration>(key)).filter(|time| !time.is_zero()).unwrap_or(INTERVAL_MIN);
        let (mut first, mut interval) =
            (Fetched::default(), duration(keys::SASL_OAUTHBEARER_JWKS_ENDPOINT_REFRESH_MS));
        if let Some(path) = endpoint.file() {
            first.keys = Some(parse(
                &endpoint,
                &read_text(world.disk.as_ref(), path).map_err(|error| endpoint.error(error))?,
            )?);
            interval = interval.min(FILE_INTERVAL);
        }
        let ((sender, keys), wanted) = (watch::channel(first), Arc::new(Notify::new()));
        let refresher = Refresher {
            world: world.clone(),
            endpoint,
            keys: sender,
            wanted: Arc::clone(&wanted),
            interval,
            backoff: Backoff::new(
                duration(keys::SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MS),
                duration(keys::SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MAX_MS),
            ),
        };
        let task = async move {
            tokio::select! {
                biased;
                () = refresher.keys.closed() => {}
                () = refresher.run() => {}
            }
        };
        world.spawn.spawn("issuer keys", Box::pin(task));
        Ok(Self { keys, wanted })
    }

    pub fn present(&self) -> Fetched {
        self.keys.borrow().clone()
    }

    /// Requests the keys again, and waits for the end of the next attempt.
    pub async fn refresh(&self, world: &World) {
        let mut keys = self.keys.clone();
        keys.mark_unchanged();
        self.wanted.notify_one();
        let _ = world.deadline(world.clock.now().mono.plus(WAIT_MAX), keys.changed()).await;
    }
}

impl Refresher {
    async fn run(&self) {
        let (world, mut backoff) = (&self.world, self.backoff);
        loop {
            match self.endpoint.fetch(world).await.and_then(|text| parse(&self.endpoint, &text)) {
                Ok(keys) => {
                    self.keys.send_replace(Fetched { keys: Some(keys), error: None });
                    backoff.reset();
                    let next = world.clock.now().mono.plus(self.interval);
                    world.sleep(INTERVAL_MIN.min(self.interval)).await;
                    let _ = world.deadline(next, self.wanted.notified()).await;
                }
                Err(error) => {
                    tracing::warn!(%error, "the issuer's keys cannot be read; the present ones stay in use");
                    self.keys.send_modify(|fetched| fetched.error = Some(error)); // also ends the wait of logins
                    world.sleep(backoff.next_pause()).await;
                }
            }
        }
    }
}

fn parse(endpoint: &Endpoint, text: &str) -> Result<Arc<KeySet>, String> {
    KeySet::parse(text).map(Arc::new).map_err(|error| endpoint.error(error))
}
