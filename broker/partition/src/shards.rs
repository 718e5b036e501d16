//! All log threads of a broker.

use super::{ByShard, LogDirs, Outbox, Shard, ShardHandle};
use klamm_net::ShutdownSignal;
use klamm_protocol::ErrorCode;
use klamm_storage::Device;
use klamm_types::{BrokerId, LeaderEpoch, Mono, Offset, TopicIdPartition};
use klamm_world::World;
use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::sync::{Notify, RwLock};

/// Followers begin to fetch in large groups. Each group changes fetch sessions and ISRs, which costs all brokers much
/// more than opening a few logs.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// The log threads and the directories that they share.
pub struct Shards {
    handles: Vec<ShardHandle>,
    outbox: Arc<Outbox>,
    dirs: Arc<LogDirs>,
    /// True until [`Shards::open_remaining`] has ended, if the logs are opened on demand.
    is_opening: AtomicBool,
    opened: Notify,
    /// Flush rounds hold it for reading. The shutdown holds it for writing, because a log can be in one round only.
    pub flush_rounds: RwLock<()>,
    /// Sent when the shutdown begins its last flush. Until then the last requests need flushes and commits.
    pub last_flush: ShutdownSignal,
}

/// A partition with a replica on this broker.
#[derive(Clone, Copy, Debug)]
pub struct LocalPartition {
    /// The partition.
    pub id: TopicIdPartition,
    /// The index of its log thread.
    pub shard: usize,
    /// True for the topics of the brokers themselves, such as `__consumer_offsets`.
    pub internal: bool,
}

impl Shards {
    /// Starts at least `count` threads, the same number for each log directory.
    #[must_use]
    pub fn start(world: &World, me: BrokerId, mut dirs: LogDirs, count: usize) -> Self {
        let homes = dirs.for_partitions().len().max(1);
        dirs.threads_per_dir = count.max(1).div_ceil(homes);

        let dirs = Arc::new(dirs);
        let outbox = Arc::new(Outbox::new(world.clone()));
        let start = |index| {
            let shard = Shard::new(world.clone(), me, Arc::clone(&dirs), Arc::clone(&outbox));
            ShardHandle::start(world, format!("klamm-log-{index}"), shard)
        };
        let handles = (0..homes * dirs.threads_per_dir).map(start).collect();
        let is_opening = AtomicBool::new(dirs.opens_on_demand);
        Self {
            handles,
            outbox: Arc::clone(&outbox),
            dirs,
            is_opening,
            opened: Notify::new(),
            flush_rounds: RwLock::default(),
            last_flush: ShutdownSignal::default(),
        }
    }

    /// Returns true while there may be logs that the start has left closed.
    #[must_use]
    pub fn is_opening(&self) -> bool {
        self.is_opening.load(Ordering::SeqCst)
    }

    #[must_use]
    pub fn unopened_count(&self) -> u64 {
        let progress = self.dirs.open_progress();
        if self.is_opening() { progress.total - progress.done } else { 0 }
    }

    /// Opens these logs between the other work of their threads. `report` gets each of them once, also if a request
    /// has opened it.
    pub async fn open_remaining(&self, world: &World, report: impl Fn(&[TopicIdPartition])) {
        let open = self.all().map(|shard| async {
            let mut unreported = Vec::new();
            let mut reported_at = world.clock.now().mono;

            while let Some(opened) = shard.ask(Shard::open_next).await.filter(|ids| !ids.is_empty()) {
                unreported.extend(opened);

                let now = world.clock.now().mono;
                if now.since(reported_at) >= REPORT_INTERVAL {
                    report(&std::mem::take(&mut unreported));
                    reported_at = now;
                }
            }
            report(&unreported);
        });

        futures::future::join_all(open).await;
        self.is_opening.store(false, Ordering::SeqCst);
        self.opened.notify_waiters();
    }

    /// Opens logs of one thread in steps, so that a request for many partitions does not hold up other requests.
    pub async fn open_in_steps(&self, thread: usize, mut ids: Vec<TopicIdPartition>) {
        while !ids.is_empty() {
            ids = self.get(thread).try_ask(move |shard| shard.open_some(ids)).await.unwrap_or_default();
        }
    }

    /// Waits for the end of [`Shards::open_remaining`], for as long as a disk hangs.
    pub async fn wait_until_open(&self) {
        let opened = self.opened.notified(); // before the check, so that the end is not missed
        if self.is_opening() {
            opened.await;
        }
    }

    /// The index of a partition's log thread.
    #[must_use]
    pub fn index_of(&self, id: TopicIdPartition) -> usize {
        self.dirs.thread_of(id)
    }

    /// The thread at an index.
    #[must_use]
    pub fn get(&self, index: usize) -> &ShardHandle {
        &self.handles[index]
    }

    /// All threads.
    pub fn all(&self) -> impl Iterator<Item = &ShardHandle> {
        self.handles.iter()
    }

    /// Runs `work` on each thread that uses a device, and returns the items with the index of their thread. It waits
    /// for stalled threads, so the result is complete.
    pub async fn ask_device<T: Send + 'static>(
        &self,
        device: &Arc<Device>,
        work: impl Fn(&mut Shard, &Path) -> Vec<T> + Clone + Send + 'static,
    ) -> Vec<(usize, T)> {
        let mut all = Vec::new();
        for index in self.dirs.threads_of(device) {
            let work = work.clone();
            let device = Arc::clone(device);
            let items = self.get(index).ask(move |shard| work(shard, device.path())).await;

            all.extend(items.into_iter().flatten().map(|item| (index, item)));
        }
        all
    }

    /// Runs `work` on every log thread that is not stalled, one after the other, and collects the results.
    pub async fn ask_all<T: Send + 'static>(
        &self,
        work: impl Fn(&mut Shard) -> T + Clone + Send + 'static,
    ) -> Vec<T> {
        let mut all = Vec::new();
        for shard in self.all() {
            let work = work.clone();
            all.extend(shard.try_ask(move |shard| work(shard)).await);
        }
        all
    }

    /// The requests of the log threads to other tasks.
    #[must_use]
    pub fn outbox(&self) -> &Arc<Outbox> {
        &self.outbox
    }

    /// The log directories.
    #[must_use]
    pub fn dirs(&self) -> &Arc<LogDirs> {
        &self.dirs
    }

    /// Waits until the partitions without followers have committed their present records. In Kafka that happens with
    /// the append, so applications expect a request after their `acks=1` to see the record. Those that miss the
    /// deadline get the error `late`.
    pub async fn wait_for_own_disks<T>(
        &self,
        world: &World,
        items: &mut [(Result<LocalPartition, ErrorCode>, T)],
        deadline: Mono,
        late: ErrorCode,
    ) {
        let partitions = items.iter().map(|(partition, _)| (*partition, ())).collect();
        let commits = self.run_on_partitions(partitions, |shard, id, ()| {
            let now = shard.world.clock.now();
            let partition = shard.leader(id, LeaderEpoch::NONE)?;
            let end = partition.log.end();
            let is_behind = !partition.replica.has_followers() && partition.log.high_watermark() < end;
            Ok(is_behind.then(|| partition.wait_for_commit(now, end)))
        });

        for ((partition, _), commit) in items.iter_mut().zip(commits.await) {
            if let Ok(Some(commit)) = commit
                && world.deadline(deadline, commit).await.is_err()
            {
                *partition = Err(late);
            }
        }
    }

    /// Asks for a check of the batches from `offset` on, and for their repair.
    pub async fn suspect(&self, partition: LocalPartition, offset: Offset) {
        let suspect = |shard: &mut Shard, id, offset| {
            shard.replica(id, LeaderEpoch::NONE).map(|one| one.suspect(offset))
        };
        self.run_on_partitions(vec![(Ok(partition), offset)], suspect).await;
    }

    /// Runs `work` for each partition on its log thread. The results are in the order of the items.
    pub async fn run_on_partitions<T, R>(
        &self,
        items: Vec<(Result<LocalPartition, ErrorCode>, T)>,
        work: fn(&mut Shard, TopicIdPartition, T) -> Result<R, ErrorCode>,
    ) -> Vec<Result<R, ErrorCode>>
    where
        T: Send + 'static,
        R: Send + 'static,
    {
        let mut results: Vec<Option<Result<R, ErrorCode>>> = Vec::with_capacity(items.len());
        let mut by_shard = ByShard::default();
        for (slot, (partition, item)) in items.into_iter().enumerate() {
            match partition {
                Ok(partition) => {
                    results.push(None);
                    by_shard.push(partition.shard, (slot, partition.id, item));
                }
                Err(error) => results.push(Some(Err(error))),
            }
        }
        for (shard, items) in by_shard {
            if self.is_opening() {
                let ids = items.iter().map(|(_, id, _)| *id).collect();
                self.open_in_steps(shard, ids).await;
            }

            let done = self.get(shard).try_ask(move |shard| {
                let each = items.into_iter().map(|(slot, id, item)| (slot, work(shard, id, item)));
                each.collect::<Vec<_>>()
            });
            for (slot, result) in done.await.unwrap_or_default() {
                results[slot] = Some(result);
            }
        }
        // the log thread is stalled, or the broker is stopping
        results.into_iter().map(|result| result.unwrap_or(Err(ErrorCode::NotLeaderOrFollower))).collect()
    }
}
