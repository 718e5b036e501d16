//! Replication through a bucket (`docs/internals/replication.md`).
//!
//! 1. A follower in another rack marks its fetch, and the leader holds records back until the time that it names.
//! 2. The leader builds the response as always. [`upload`] then moves the records into objects.
//! 3. [`download`] puts them back before the follower looks at the response.
//! 4. [`cleanup`] deletes the objects a few seconds later.
//!
//! To replication this is only a slow link. After a failed upload the response keeps its records. After a failed
//! download it has only offsets, as under a throttle, and the follower asks again. So nothing depends on the bucket.

pub(crate) mod cleanup;
pub(crate) mod download;
pub(crate) mod upload;

use crate::{OpenStore, mutants, state::Broker};
use klamm_metadata::{Image, decide::may_replicate_through_bucket};
use klamm_monitor::metrics::TransitMethod;
use klamm_replication::transit::Attempts;
use klamm_settings::{Settings, TopicSettings, keys};
use klamm_types::{BrokerId, Mono, Str};
use klamm_world::{ObjectError, Objects};
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::sync::{Notify, Semaphore};

const CAUSE_CHARS_MAX: usize = 500;

/// The state of a broker's transfers.
pub(crate) struct Transit {
    open: Option<OpenStore>,
    store: Mutex<Option<Arc<dyn Objects>>>,
    /// By [`TransitMethod`].
    attempts: Mutex<[Attempts; TransitMethod::ALL.len()]>,
    /// For uploads, and as much again for downloads.
    memory_bytes: usize,
    upload_memory: Semaphore,
    /// The fetchers that share the memory for downloads.
    fetchers: AtomicUsize,
    /// The keys of the objects that a follower may still need, each with the start of its upload.
    uploaded: Mutex<VecDeque<(Mono, String)>>,
    /// A [`Mono`].
    hurries_until: AtomicU64,
    hurry_begun: Notify,
}

#[derive(Debug, thiserror::Error)]
enum TransitError {
    #[error("{0}")]
    Store(#[from] ObjectError),
    #[error("it has taken longer than {0:?}")]
    Late(Duration),
    #[error("an object differs from what the leader has uploaded")]
    Damaged,
    #[error("the memory for uploads is used up; raise klamm.memory.budget.bytes")]
    NoMemory,
}

impl Transit {
    pub(crate) fn new(open: Option<OpenStore>, budget_bytes: usize) -> Self {
        let memory_bytes = (budget_bytes / 2).min(Semaphore::MAX_PERMITS);

        Self {
            open,
            store: Mutex::default(),
            attempts: Mutex::default(),
            memory_bytes,
            upload_memory: Semaphore::new(memory_bytes),
            fetchers: AtomicUsize::new(0),
            uploaded: Mutex::default(),
            hurries_until: AtomicU64::new(0),
            hurry_begun: Notify::new(),
        }
    }

    /// Sends all records directly and at once until this time, also those that are being uploaded. A leader does so
    /// before it is replaced, because only it has the last records with `acks=1`.
    pub(crate) fn hurry(&self, until: Mono) {
        if !mutants::PaceHandOver.active() {
            self.hurries_until.fetch_max(until.0, Ordering::SeqCst);
            self.hurry_begun.notify_waiters();
        }
    }

    /// Returns true if this broker, as a leader, paces and uploads records now.
    pub(crate) fn is_sending(&self, now: Mono) -> bool {
        self.is_usable(TransitMethod::Put, now) && now.0 >= self.hurries_until.load(Ordering::SeqCst)
    }

    /// Completes if this broker hurries at `now`, or when it begins to.
    pub(crate) async fn hurried(&self, now: Mono) {
        let mut begun = pin!(self.hurry_begun.notified());
        begun.as_mut().enable(); // before the time is read, so that no call is missed

        if now.0 >= self.hurries_until.load(Ordering::SeqCst) {
            begun.await;
        }
    }

    /// Returns a sentence for each kind of request that keeps failing.
    pub(crate) fn troubles(&self, now: Mono) -> Vec<String> {
        let attempts = self.attempts.lock();
        let describe = |method: TransitMethod| {
            let cause = attempts[method as usize].trouble(now)?;
            Some(format!("Its {} requests fail: {cause}", method.name()))
        };
        TransitMethod::ALL.into_iter().filter_map(describe).collect()
    }

    fn is_usable(&self, method: TransitMethod, now: Mono) -> bool {
        self.open.is_some() && !self.attempts.lock()[method as usize].is_suspended(now)
    }
}

/// Returns true if a topic's followers in other racks fetch through the bucket.
pub(crate) fn applies_to(settings: &Settings, topic: &str, topic_settings: &TopicSettings) -> bool {
    topic_settings.replicates_through_bucket
        && may_replicate_through_bucket(topic)
        && settings.read(keys::KLAMM_REPLICATION_BUCKET_URL).is_some_and(|url| !url.trim().is_empty())
        && own_rack(settings).is_some()
}

/// The operator gives a broker the empty name if its node has no zone.
pub(crate) fn own_rack(settings: &Settings) -> Option<Str> {
    settings.read(keys::BROKER_RACK).filter(|rack| !rack.is_empty())
}

/// Returns true if both racks are known, and differ.
pub(crate) fn is_in_other_rack(broker: &Broker, image: &Image, peer: BrokerId) -> bool {
    let theirs = image.broker(peer).and_then(|peer| peer.rack.as_ref()).filter(|rack| !rack.is_empty());
    broker.fetches.rack.as_ref().zip(theirs).is_some_and(|(own, theirs)| own != theirs)
}

/// Runs requests of one kind, once and within a time limit, and records the result.
async fn attempt<T, F: Future<Output = Result<T, TransitError>>>(
    broker: &Broker,
    method: TransitMethod,
    limit: Duration,
    requests: impl FnOnce(Arc<dyn Objects>) -> F,
) -> Option<T> {
    let running = async { requests(store(broker).await?).await };
    let result = broker.node.world.deadline(broker.node.now().plus(limit), running).await;

    match result.unwrap_or(Err(TransitError::Late(limit))) {
        Ok(value) => {
            broker.transit.attempts.lock()[method as usize].record_success();
            Some(value)
        }
        Err(error) => {
            record_failure(broker, method, &error);
            None
        }
    }
}

fn record_failure(broker: &Broker, method: TransitMethod, error: &TransitError) {
    if matches!(error, TransitError::Store(ObjectError::Refused(_))) {
        *broker.transit.store.lock() = None; // the keys may have been replaced
    }
    broker.node.metrics.transit.count_failure(method);

    let now = broker.node.now();
    let attempts = &mut broker.transit.attempts.lock()[method as usize];
    let was_known = attempts.trouble(now).is_some();
    attempts.record_failure(now, error.to_string().chars().take(CAUSE_CHARS_MAX).collect());

    if !was_known && attempts.trouble(now).is_some() {
        tracing::warn!(method = method.name(), %error, "requests to the replication bucket keep failing");
    }
}

async fn store(broker: &Broker) -> Result<Arc<dyn Objects>, ObjectError> {
    if let Some(store) = broker.transit.store.lock().clone() {
        return Ok(store);
    }

    let missing = || ObjectError::Refused("klamm.replication.bucket.url is not set".to_owned());
    let open = broker.transit.open.clone().ok_or_else(missing)?;
    let store = broker.node.world.blocking(move || open()).await.map_err(ObjectError::Refused)?;

    *broker.transit.store.lock() = Some(Arc::clone(&store));
    Ok(store)
}

/// The directory of this broker's objects. No other broker writes there, not even one of another cluster.
fn own_folder(broker: &Broker) -> String {
    format!("transit/{}/{}", broker.node.cluster_id, broker.node.id)
}
