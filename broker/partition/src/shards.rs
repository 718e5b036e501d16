//! All log threads of a broker.

use super::{LogDirs, Outbox, Shard, ShardHandle};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, TopicIdPartition};
use klamm_world::World;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::RwLock;

/// The log threads and the directories that they share.
pub struct Shards {
    handles: Vec<ShardHandle>,
    outbox: Arc<Outbox>,
    dirs: Arc<LogDirs>,
    /// Flush rounds hold it for reading. The shutdown holds it for writing, because a log can be in one round only.
    pub flush_rounds: RwLock<()>,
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
    /// Starts `count` threads over the log directories.
    #[must_use]
    pub fn start(world: &World, me: BrokerId, dirs: LogDirs, count: usize) -> Self {
        let dirs = Arc::new(dirs);
        let outbox = Arc::new(Outbox::new(world.clone()));
        let start = |index| {
            let shard = Shard::new(world.clone(), me, Arc::clone(&dirs), Arc::clone(&outbox));
            ShardHandle::start(world, format!("klamm-log-{index}"), shard)
        };
        let handles = (0..count.max(1)).map(start).collect();
        Self { handles, outbox: Arc::clone(&outbox), dirs, flush_rounds: RwLock::default() }
    }

    /// The index of a partition's log thread.
    #[must_use]
    pub fn index_of(&self, id: TopicIdPartition) -> usize {
        // Topic ids are random. So the partitions of one topic use all threads in turn, and topics begin at any of them.
        let start = u64::from_le_bytes(id.topic.0.0[..8].try_into().expect("8 of 16 bytes"));
        (start.wrapping_add(id.partition.0 as u64) % self.handles.len() as u64) as usize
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

    /// Runs `work` on every log thread, one after the other, and collects the results.
    pub async fn ask_all<T: Send + 'static>(
        &self,
        work: impl Fn(&mut Shard) -> T + Clone + Send + 'static,
    ) -> Vec<T> {
        let mut all = Vec::new();
        for shard in self.all() {
            let work = work.clone();
            all.extend(shard.ask(move |shard| work(shard)).await);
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
        let mut by_shard: BTreeMap<usize, Vec<(usize, TopicIdPartition, T)>> = BTreeMap::new();
        for (slot, (partition, item)) in items.into_iter().enumerate() {
            match partition {
                Ok(partition) => {
                    results.push(None);
                    by_shard.entry(partition.shard).or_default().push((slot, partition.id, item));
                }
                Err(error) => results.push(Some(Err(error))),
            }
        }
        for (shard, items) in by_shard {
            let done = self.get(shard).ask(move |shard| {
                let each = items.into_iter().map(|(slot, id, item)| (slot, work(shard, id, item)));
                each.collect::<Vec<_>>()
            });
            for (slot, result) in done.await.unwrap_or_default() {
                results[slot] = Some(result);
            }
        }
        // a log thread has stopped only if the broker is stopping
        results.into_iter().map(|result| result.unwrap_or(Err(ErrorCode::NotLeaderOrFollower))).collect()
    }
}
