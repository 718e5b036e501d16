//! Tiered storage, backup and restore. `docs/internals/bucket.md` has the design, and `broker/core/archive` the formats
//! and the decisions. No log thread and no request for local records waits for these tasks.
//!
//! - `leaders` runs an `archiver` for each led partition, and the `journal` for all of them.
//! - `replicas` deletes local segments that the bucket has, and starts followers after them.
//! - `reads` serves consumers through `reader` and `cache`.
//! - The active controller runs `metadata`, `janitor` and `restore`.
//!
//! The crate knows the broker only through [`Host`]. Each log line names a target below `klamm_server::bucket`, because
//! users have that logger in `KLAMM_LOG`, in changes of levels at run time, and in queries of exported logs.

mod archiver;
mod cache;
mod claim;
mod copies;
mod error;
mod fill;
mod host;
mod janitor;
mod journal;
mod leaders;
mod local_log;
mod metadata;
mod metrics;
mod reader;
mod reads;
mod replicas;
mod restore;
mod source;
mod status;
mod store;

pub use copies::read_copy;
pub use host::Host;
pub use metrics::{BucketRequests, MethodLabel};
pub use reads::{ArchivedRecords, READ_AHEAD_BLOCKS, find_offset, read};
pub use restore::import;
pub use status::{BucketReport, report};
pub use store::{OpenStore, Stores};

use cache::Cache;
use error::{BucketError, Result};
use futures::{StreamExt, TryStreamExt, stream};
use klamm_archive::Limits;
use klamm_net::ShutdownSignal;
use klamm_partition::{FetchPosition, Shard};
use klamm_settings::{Settings, keys};
use klamm_types::{Mono, TopicIdPartition};
use klamm_world::{BoxFuture, World};
use replicas::LateFollowers;
use source::Source;
use status::{Status, Task};
use std::{sync::Arc, time::Duration};
use store::Store;

/// The number of small requests that a task sends at the same time.
const LANES: usize = 16;

/// The buckets of a broker.
pub struct Bucket {
    own: Option<Arc<Store>>,
    source: Option<Arc<Source>>,
    cache: Arc<Cache>,
    status: Status,
    late_followers: LateFollowers,
    limits: Limits,
    /// `klamm.backup.interval.ms`
    tick: Duration,
}

impl Bucket {
    pub fn new(world: &World, settings: &Settings, stores: Stores, requests: &BucketRequests) -> Self {
        let store = |open| Store::new(world.clone(), open, requests.clone());
        let cache_bytes =
            usize::try_from(settings.read(keys::KLAMM_BUCKET_CACHE_BYTES)).unwrap_or(usize::MAX);
        Self {
            limits: Limits {
                has_backup: stores.own.is_some() && settings.read(keys::KLAMM_BACKUP_ENABLE),
                object_bytes: settings.read(keys::KLAMM_BUCKET_OBJECT_BYTES) as usize,
                interval: settings.read(keys::KLAMM_BUCKET_ARCHIVE_INTERVAL_MS),
            },
            tick: settings.read(keys::KLAMM_BACKUP_INTERVAL_MS),
            own: stores.own.map(|open| Arc::new(store(open))),
            source: stores.source.map(|open| Arc::new(Source::new(store(open)))),
            cache: Cache::new(world.clone(), cache_bytes),
            status: Status::new(world.clone()),
            late_followers: LateFollowers::default(),
        }
    }

    /// Has a follower begin after the records that its leader has only in the bucket. The fetcher pauses the
    /// partition, and calls this again if the log is still at `position` afterwards.
    pub fn add_late_follower(&self, id: TopicIdPartition, position: FetchPosition) {
        self.late_followers.add(id, position);
    }

    /// The time since which this process should keep a backup. `None` if backups are off.
    #[must_use]
    pub fn backup_due_since(&self) -> Option<Mono> {
        self.limits.has_backup.then_some(self.status.started)
    }

    /// The pause after a failure of something that clients wait for.
    fn retry_after(&self) -> Duration {
        self.tick.min(Duration::from_secs(1))
    }
}

/// Starts the tasks. They end with the shutdown signal.
pub fn start(broker: Arc<dyn Host>, shutdown: &ShutdownSignal) {
    let bucket = broker.bucket();
    let mut tasks: Vec<BoxFuture<'static, ()>> = Vec::new();
    if let Some(store) = &bucket.own {
        tasks.push(Box::pin(maintain(Arc::clone(&broker), Arc::clone(store))));
    }
    if bucket.source.is_some() {
        tasks.push(Box::pin(fill::run(Arc::clone(&broker))));
    }
    if !tasks.is_empty() {
        tasks.push(Box::pin(Arc::clone(&bucket.cache).expire()));
    }
    for task in tasks {
        let shutdown = shutdown.clone();
        let until_shutdown = async move {
            tokio::select! {
                biased;
                () = shutdown.wait() => {}
                () = task => {}
            }
        };
        broker.world().spawn.spawn("bucket", Box::pin(until_shutdown));
    }
}

/// Runs the tasks that write to the bucket or rely on it, as long as it belongs to this cluster. If it has been
/// emptied, they begin again without their state, and so upload everything.
async fn maintain(broker: Arc<dyn Host>, store: Arc<Store>) {
    let broker = &*broker;
    let bucket = broker.bucket();
    loop {
        if bucket.status.report(Task::Claim, claim::establish(broker, &store).await).is_some() {
            let tasks: [BoxFuture<'_, ()>; 7] = [
                Box::pin(claim::watch(broker, &store)),
                Box::pin(leaders::run(broker, &store)),
                Box::pin(replicas::offload(broker)),
                Box::pin(replicas::start_followers(broker)),
                Box::pin(metadata::run(broker, &store)),
                Box::pin(janitor::run(broker, &store)),
                Box::pin(restore::finish(broker, &store)),
            ];
            futures::future::select_all(tasks).await;
            bucket.status.forget_backup();
        }
        broker.world().sleep(bucket.tick.min(Duration::from_secs(5))).await;
    }
}

/// Runs `work` on the log thread of a partition.
async fn ask<T: Send + 'static>(
    broker: &dyn Host,
    id: TopicIdPartition,
    work: impl FnOnce(&mut Shard) -> T + Send + 'static,
) -> Result<T> {
    broker.shards().get(broker.shards().index_of(id)).ask(work).await.ok_or(BucketError::Outdated)
}

/// Returns the results in order, or the first error.
fn try_all<'a, T: Send + 'a>(
    calls: impl IntoIterator<Item = impl Future<Output = Result<T>> + Send + 'a>,
) -> BoxFuture<'a, Result<Vec<T>>> {
    let calls: Vec<_> = calls.into_iter().collect();
    Box::pin(stream::iter(calls).buffered(LANES).try_collect())
}

/// Runs all calls, also after an error of one.
fn run_all<'a, T: Send + 'a>(
    calls: impl IntoIterator<Item = impl Future<Output = T> + Send + 'a>,
) -> BoxFuture<'a, Vec<T>> {
    let calls: Vec<_> = calls.into_iter().collect();
    Box::pin(stream::iter(calls).buffer_unordered(LANES).collect())
}
