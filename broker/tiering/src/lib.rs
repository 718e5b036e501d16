//! Tiered storage, backup and restore. `docs/internals/bucket.md` has the design, and `broker/core/archive` the formats
//! and the decisions. No log thread and no request for local records waits for these tasks.
//!
//! - `leaders` runs an `archiver` for each led partition, and the `journal` for all of them.
//! - `replicas` deletes local segments that the bucket has, and starts followers after them.
//! - `scrub` finds lost objects, `lost_logs` copies lost logs from the bucket, and `repairs` reports both.
//! - `reads` serves consumers through `reader` and `cache`.
//! - `pipeline` and `download` move many objects at a time, within the `budget`.
//! - `points` takes restore points, and `ownership` stops all writes if the bucket belongs to a copy of the cluster.
//! - The active controller runs `chain`, `metadata`, `janitor` and `restore`.
//! - `choice`, `history`, `heads`, `oldest_point`, `source` and `inspect` only read.
//!
//! The crate knows the broker only through [`Host`]. Each log line names a target below `klamm_server::bucket`, because
//! users have that logger in `KLAMM_LOG`, in changes of levels at run time, and in queries of exported logs.

mod archiver;
mod budget;
mod cache;
mod chain;
mod choice;
mod claim;
mod copies;
mod download;
mod error;
mod fill;
mod heads;
mod history;
mod host;
pub mod inspect;
mod janitor;
mod journal;
mod leaders;
mod local_log;
mod lost_logs;
mod metadata;
mod metrics;
pub mod mutants;
mod oldest_point;
mod ownership;
mod pipeline;
mod points;
mod presence;
mod reader;
mod reads;
mod repairs;
mod replicas;
mod restore;
mod scrub;
mod source;
mod status;
mod store;

pub use copies::read_copy;
pub use error::BucketError;
pub use host::Host;
pub use metrics::{BucketRequests, MethodLabel};
pub use points::{
    CommitGate, back_up_before_deletion, complete_backup, hold_point, release_hold, serve_poll,
};
pub use reads::{ArchivedRecords, READ_AHEAD_BLOCKS, find_offset, read};
pub use repairs::report_repairs;
pub use restore::{SavedLogs, TopicRequest, TopicRestore, import, report_group_restore};
pub use status::{BucketReport, report};
pub use store::{OpenStore, OpenUrl, Stores};

use budget::Budget;
use cache::Cache;
use error::Result;
use futures::{StreamExt, stream};
use klamm_archive::{Limits, Pace};
use klamm_broker_controller::Decision;
use klamm_metadata::Image;
use klamm_net::ShutdownSignal;
use klamm_partition::{FetchPosition, Shard};
use klamm_protocol::NoOpRecord;
use klamm_settings::{Settings, keys};
use klamm_types::{TopicIdPartition, Wall};
use klamm_world::{BoxFuture, World};
use leaders::Requests;
use oldest_point::OldestPoint;
use parking_lot::Mutex;
use points::Board;
use replicas::LateFollowers;
use source::Sources;
use status::{Status, Task};
use std::{sync::Arc, time::Duration};
use store::Store;

/// The number of small requests that a task sends at the same time.
const LANES: usize = 16;

/// The buckets of a broker.
pub struct Bucket {
    own: Option<Arc<Store>>,
    source: Option<Arc<Store>>,
    sources: Sources,
    copying: restore::Copying,
    board: Board,
    oldest_point: OldestPoint,
    last_search: restore::LastSearch,
    requests: Requests,
    pub commits: CommitGate,
    budget: Arc<Budget>,
    cache: Arc<Cache>,
    status: Status,
    late_followers: LateFollowers,
    scrub: scrub::Targets,
    repairs: repairs::Repairs,
    limits: Limits,
    pace: Mutex<Pace>,
    /// `klamm.backup.interval.ms`
    tick: Duration,
}

impl Bucket {
    /// `memory_bytes` is what the broker can spare for objects under way.
    pub fn new(
        world: &World,
        settings: &Settings,
        stores: Stores,
        requests: &BucketRequests,
        memory_bytes: usize,
    ) -> Self {
        let store = |open| {
            let store = Store::new(world.clone(), open, requests.clone());
            stores.parents.iter().for_each(|open| store.open_parents_with(open));
            store
        };
        let cache_bytes =
            usize::try_from(settings.read(keys::KLAMM_BUCKET_CACHE_BYTES)).unwrap_or(usize::MAX);
        let object_bytes = settings.read(keys::KLAMM_BUCKET_OBJECT_BYTES) as usize;
        let budget = Budget::new(world.clone(), object_bytes, memory_bytes);
        Self {
            limits: Limits {
                has_backup: stores.own.is_some() && settings.read(keys::KLAMM_BACKUP_ENABLE),
                object_bytes,
                interval: settings.read(keys::KLAMM_BUCKET_ARCHIVE_INTERVAL_MS),
            },
            tick: settings.read(keys::KLAMM_BACKUP_INTERVAL_MS),
            own: stores.own.map(|open| Arc::new(store(open))),
            source: stores.source.map(|open| Arc::new(store(open))),
            sources: Sources::default(),
            copying: restore::Copying::default(),
            board: Board::default(),
            oldest_point: OldestPoint::default(),
            last_search: restore::LastSearch::default(),
            requests: Requests::default(),
            commits: CommitGate::new(world.clone()),
            cache: Cache::new(world.clone(), cache_bytes, Arc::clone(&budget)),
            budget,
            status: Status::new(world.clone()),
            late_followers: LateFollowers::default(),
            scrub: scrub::Targets::default(),
            repairs: repairs::Repairs::default(),
            pace: Mutex::default(),
        }
    }

    /// Returns true if the cluster has a bucket of its own, with or without a backup.
    #[must_use]
    pub fn is_configured(&self) -> bool {
        self.own.is_some()
    }

    #[must_use]
    pub fn has_backup(&self) -> bool {
        self.limits.has_backup
    }

    /// Has a follower begin after the records that its leader has only in the bucket. The fetcher pauses the
    /// partition, and calls this again if the log is still at `position` afterwards.
    pub fn add_late_follower(&self, id: TopicIdPartition, position: FetchPosition) {
        self.late_followers.add(id, position);
    }

    /// Has the leader check the head, to which it has sent a follower. If the head is older than the local log, the
    /// follower can never catch up, and an idle leader has no other reason to look.
    pub fn check_head_for_follower(&self, id: TopicIdPartition) {
        self.requests.doubt(id);
    }

    /// Has the leader check what a reader could not read.
    fn doubt_after(&self, id: TopicIdPartition, error: &BucketError) {
        self.requests.doubt_after(id, error);
        self.scrub.suspect_after(id, error);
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
        tasks.push(Box::pin(lost_logs::run(Arc::clone(&broker), Arc::clone(store))));
    }
    if bucket.own.is_some() || bucket.source.is_some() {
        tasks.push(Box::pin(fill::run(Arc::clone(&broker))));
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
            let tasks: [BoxFuture<'_, ()>; 3] = [
                Box::pin(claim::watch(broker, &store)),
                Box::pin(chain::run(broker, &store)),
                Box::pin(work(broker, &store)),
            ];
            futures::future::select_all(tasks).await;
            bucket.status.forget_backup();
        }
        broker.world().sleep(bucket.tick.min(Duration::from_secs(5))).await;
    }
}

/// Ends when the bucket belongs to a copy of the cluster.
async fn work(broker: &dyn Host, store: &Store) {
    while let Some(term) = ownership::wait_for_permit(broker, store).await {
        let recorded = restore::parent::record(broker, store).await;
        if broker.bucket().status.report(Task::Progress, recorded).is_none() {
            broker.world().sleep(broker.bucket().retry_after()).await;
            continue;
        }

        let tasks: [BoxFuture<'_, ()>; 9] = [
            Box::pin(ownership::guard(broker, store, term)),
            Box::pin(leaders::run(broker, store)),
            Box::pin(points::take_part(broker, store)),
            Box::pin(replicas::offload(broker)),
            Box::pin(replicas::start_followers(broker)),
            Box::pin(metadata::run(broker, store)),
            Box::pin(scrub::run(broker, store)),
            Box::pin(janitor::run(broker, store)),
            Box::pin(restore::finish(broker, store)),
        ];
        futures::future::select_all(tasks).await;
        broker.bucket().status.forget_backup();
    }
}

/// Returns metadata that has all decisions before this call. Only the active controller can commit.
async fn confirmed_image(broker: &dyn Host) -> Result<Image> {
    let confirm =
        |image: &Image| Decision { records: vec![NoOpRecord::default().into()], answer: image.clone() };
    broker.controller().decide(confirm).await.map_err(|_| BucketError::Outdated)
}

fn utc(time: Wall) -> String {
    format!("{} UTC", klamm_units::time(time.0))
}

/// Runs `work` on the log thread of a partition.
async fn ask<T: Send + 'static>(
    broker: &dyn Host,
    id: TopicIdPartition,
    work: impl FnOnce(&mut Shard) -> T + Send + 'static,
) -> Result<T> {
    broker.shards().get(broker.shards().index_of(id)).ask(work).await.ok_or(BucketError::Outdated)
}

/// Returns the results before the first error, in order, so that the caller can go on from there.
fn until_error<'a, T: Send + 'a>(
    calls: impl IntoIterator<Item = impl Future<Output = Result<T>> + Send + 'a>,
) -> BoxFuture<'a, (Vec<T>, Result<()>)> {
    let mut results = stream::iter(calls.into_iter().collect::<Vec<_>>()).buffered(LANES).boxed();
    Box::pin(async move {
        let mut values = Vec::new();
        while let Some(result) = results.next().await {
            match result {
                Ok(value) => values.push(value),
                Err(error) => return (values, Err(error)),
            }
        }
        (values, Ok(()))
    })
}

/// Runs all calls, also after an error of one.
fn run_all<'a, T: Send + 'a>(
    calls: impl IntoIterator<Item = impl Future<Output = T> + Send + 'a>,
) -> BoxFuture<'a, Vec<T>> {
    let calls: Vec<_> = calls.into_iter().collect();
    Box::pin(stream::iter(calls).buffer_unordered(LANES).collect())
}
