//! The log cleaner: compacts logs in the background. Log threads determine the dirty logs and replace their segments. The I/O is done by
//! other threads, in short steps.

use super::compacted_ends::{CompactedEnds, partition_of};
use crate::{background::flush_log, state::Broker};
use futures::StreamExt;
use klamm_log::{RemovalLimit, RemovalTracker};
use klamm_monitor::metrics::CompactionMetrics;
use klamm_net::ShutdownSignal;
use klamm_partition::{CompactedLog, Shard, ShardHandle};
use klamm_replication::Throttle;
use klamm_settings::keys;
use klamm_storage::{Compaction, CompactionLimits, CompactionStep, StorageError};
use klamm_types::{TopicIdPartition, TopicPartition};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// The key map may use one part in this many of the memory in which requests are read.
const KEYS_SHARE: usize = 2;

/// The `log.cleaner.*` settings in force.
#[derive(Clone, Copy, Debug)]
struct CleanerSettings {
    threads: usize,
    keys_bytes: usize,
    load_factor: f64,
    buffer_bytes: usize,
    bytes_per_second: u64,
    backoff: Duration,
}

impl CleanerSettings {
    fn of(broker: &Broker) -> Self {
        let image = broker.metadata.image();
        let layers = image.layers(broker.node.id, broker.node.settings.values());
        let threads = layers.read(keys::LOG_CLEANER_THREADS) as usize;
        let keys_bytes =
            usize::try_from(layers.read(keys::LOG_CLEANER_DEDUPE_BUFFER_SIZE)).unwrap_or(usize::MAX);
        let keys_bytes = keys_bytes.min(broker.budget.total_bytes() / KEYS_SHARE);
        let buffer_bytes = layers.read(keys::LOG_CLEANER_IO_BUFFER_SIZE) as usize;
        let rate = layers.read(keys::LOG_CLEANER_IO_MAX_BYTES_PER_SECOND);
        Self {
            threads,
            keys_bytes: keys_bytes / threads.max(1),
            load_factor: layers.read(keys::LOG_CLEANER_IO_BUFFER_LOAD_FACTOR),
            buffer_bytes: buffer_bytes / threads.max(1),
            bytes_per_second: (rate as u64).clamp(1, Throttle::UNLIMITED),
            backoff: layers.read(keys::LOG_CLEANER_BACKOFF_MS),
        }
    }

    fn limits(self, removal: RemovalLimit) -> CompactionLimits {
        let Self { keys_bytes, load_factor, buffer_bytes, .. } = self;
        CompactionLimits { keys_bytes, load_factor, buffer_bytes, removal }
    }
}

/// Starts the log cleaner, unless `log.cleaner.enable` is false. It ends with the shutdown signal.
pub fn start(broker: &Arc<Broker>, shutdown: &ShutdownSignal) {
    if !broker.node.settings.read(keys::LOG_CLEANER_ENABLE) {
        return;
    }
    let cleaner = Cleaner {
        broker: Arc::clone(broker),
        shutdown: shutdown.clone(),
        uncleanable: Mutex::default(),
        trackers: Mutex::default(),
    };
    broker.node.world.spawn.spawn("compaction", Box::pin(cleaner.run()));
}

struct Cleaner {
    broker: Arc<Broker>,
    shutdown: ShutdownSignal,
    /// Logs with a damaged segment. They are not compacted until the broker restarts.
    uncleanable: Mutex<BTreeSet<TopicIdPartition>>,
    trackers: Mutex<BTreeMap<TopicIdPartition, RemovalTracker>>,
}

impl Cleaner {
    async fn run(self) {
        while !self.shutdown.is_closing() {
            let settings = CleanerSettings::of(&self.broker);
            if settings.threads == 0 || !self.compact_due_logs(settings).await {
                let deadline = self.broker.node.now().plus(settings.backoff);
                let _ = self.broker.node.world.deadline(deadline, self.shutdown.wait()).await;
            }
        }
    }

    /// Compacts all logs that are due, the dirtiest first. Returns true if at least one was compacted.
    async fn compact_due_logs(&self, settings: CleanerSettings) -> bool {
        let logs = self.broker.shards.ask_all(Shard::compacted_logs).await.concat();
        let removals = self.removal_limits(&logs).await;
        let mut due = self.due_logs(logs);
        due.sort_by(|one, other| other.dirty.ratio().total_cmp(&one.dirty.ratio()));
        let throttle = Mutex::new(Throttle::new(self.broker.node.now(), settings.bytes_per_second));
        let due: Vec<_> = due.iter().filter_map(|log| Some((log.id, *removals.get(&log.id)?))).collect();
        let runs = due.into_iter().map(|(id, removal)| self.compact(id, settings.limits(removal), &throttle));
        let results = futures::stream::iter(runs).buffer_unordered(settings.threads);
        results.fold(false, |any, compacted| async move { any || compacted }).await
    }

    /// Asks the other replicas of the logs that are due or held back. Returns the limits of these logs.
    async fn removal_limits(&self, logs: &[CompactedLog]) -> BTreeMap<TopicIdPartition, RemovalLimit> {
        let asked: Vec<_> = logs.iter().filter(|log| self.needs_answers(log)).map(|log| log.id).collect();
        let answers = CompactedEnds::ask(&self.broker, &asked).await;

        let asked = BTreeSet::from_iter(asked);
        let image = self.broker.metadata.image();
        let now = self.broker.node.world.clock.now();
        let expiry_time = self.broker.node.world.clock.now_for_expiry().wall;
        let mut trackers = self.trackers.lock();
        let mut earlier = std::mem::take(&mut *trackers);
        let mut limits = BTreeMap::new();
        for log in logs {
            let Some(partition) = partition_of(&image, log.id) else { continue };
            let mut tracker = earlier.remove(&log.id).unwrap_or_default();
            tracker.observe_epoch(now.mono, partition.partition_epoch);
            if asked.contains(&log.id) {
                let others = partition.replicas.iter().filter(|one| **one != self.broker.node.id);
                let others: Vec<_> =
                    others.map(|one| (*one, answers.progress(*one, log.id, partition))).collect();
                let mut limit = RemovalLimit { expiry_time, ..tracker.update(now, log.dirty.start, &others) };
                if log.belongs_in_backup && self.broker.bucket.has_backup() {
                    limit = limit.within_backup(answers.backup_end(log, partition));
                }
                limits.insert(log.id, limit);
            }
            trackers.insert(log.id, tracker);
        }

        self.metrics().set_held_back(trackers.values().flat_map(RemovalTracker::stalled));
        limits
    }

    fn needs_answers(&self, log: &CompactedLog) -> bool {
        log.is_due || self.trackers.lock().get(&log.id).is_some_and(|one| one.stalled().next().is_some())
    }

    fn note_held_back(&self, id: TopicIdPartition, log: &TopicPartition, is_held_back: bool) {
        let mut trackers = self.trackers.lock();
        let Some(tracker) = trackers.get_mut(&id) else { return };
        let known: Vec<_> = tracker.stalled().collect();
        tracker.finish_compaction(is_held_back);
        for replica in tracker.stalled().filter(|replica| !known.contains(replica)) {
            tracing::info!(%log, %replica, "tombstones and markers are kept until another replica has compacted");
        }
    }

    fn due_logs(&self, logs: Vec<CompactedLog>) -> Vec<CompactedLog> {
        let mut uncleanable = self.uncleanable.lock();
        uncleanable.retain(|id| logs.iter().any(|log| log.id == *id));
        self.metrics().set_dirty(self.broker.node.world.clock.now().wall, &logs, uncleanable.len());
        logs.into_iter().filter(|log| log.is_due && !uncleanable.contains(&log.id)).collect()
    }

    fn metrics(&self) -> &CompactionMetrics {
        &self.broker.node.metrics.compaction
    }

    /// Compacts one log. Returns true on success.
    async fn compact(
        &self,
        id: TopicIdPartition,
        limits: CompactionLimits,
        throttle: &Mutex<Throttle>,
    ) -> bool {
        let node = &self.broker.node;
        let index = self.broker.shards.index_of(id);
        let shard = self.broker.shards.get(index);
        flush_log(&self.broker, index, id).await; // only durable records may replace others
        let started = shard.ask(move |shard| shard.begin_compaction(id, limits)).await;
        let compaction = match started {
            Some(Ok(Some(compaction))) => compaction,
            Some(Err(error)) => {
                tracing::warn!(topic = %id.topic, partition = %id.partition, %error, "a log cannot be compacted");
                return false;
            }
            Some(Ok(None)) | None => return false,
        };
        let (log, start) = (compaction.name().clone(), node.now());
        let (compaction, result) = self.run_steps(id, compaction, shard, throttle).await;
        let (stats, keys) = (compaction.stats(), compaction.key_count());
        let is_held_back = compaction.is_held_back();
        let elapsed = node.now().since(start);
        let result = match result {
            Ok(true) => node.world.blocking(move || compaction.finish().map(|()| true)).await,
            result => {
                node.world.blocking(move || compaction.discard()).await;
                result
            }
        };
        match &result {
            Ok(true) => {
                self.metrics().add_run(elapsed, stats);
                self.note_held_back(id, &log, is_held_back);
                tracing::info!(%log, ?elapsed, keys, read_bytes = stats.read_bytes, written_bytes = stats.written_bytes, "compacted a log");
            }
            Ok(false) => tracing::debug!(%log, "the compaction was cancelled"),
            Err(error) => {
                tracing::warn!(%log, %error, "the compaction failed");
                // a log is not compacted during its repair
                if matches!(error, StorageError::Damaged { .. })
                    && !crate::repair::find_damage(&self.broker, id).await
                {
                    self.uncleanable.lock().insert(id);
                }
            }
        }
        result == Ok(true)
    }

    /// Runs a compaction to its end. Returns false if it was cancelled.
    async fn run_steps(
        &self,
        id: TopicIdPartition,
        mut compaction: Compaction,
        shard: &ShardHandle,
        throttle: &Mutex<Throttle>,
    ) -> (Compaction, Result<bool, StorageError>) {
        while !self.shutdown.is_closing() {
            let bytes = compaction.stats().bytes();
            let run = move || {
                let step = compaction.step();
                (compaction, step)
            };
            let step;
            (compaction, step) = self.broker.node.world.blocking(run).await;
            match step {
                Ok(CompactionStep::Working) => {}
                Ok(CompactionStep::Compacted(segment)) => {
                    match shard.ask(move |shard| shard.replace_segments(id, segment)).await.flatten() {
                        Some(Ok(removal)) => compaction.retire(removal),
                        Some(Err(error)) => return (compaction, Err(error)),
                        None => return (compaction, Ok(false)),
                    }
                }
                Ok(CompactionStep::Done(end)) => {
                    let ended = shard.ask(move |shard| shard.end_compaction(id, &end)).await;
                    return (compaction, Ok(ended.is_some()));
                }
                Ok(CompactionStep::Revoked) => return (compaction, Ok(false)),
                Err(error) => return (compaction, Err(error)),
            }
            self.wait_for_throttle(throttle, compaction.stats().bytes() - bytes).await;
        }
        (compaction, Ok(false))
    }

    async fn wait_for_throttle(&self, throttle: &Mutex<Throttle>, bytes: u64) {
        let now = self.broker.node.now();
        let free_at = {
            let mut throttle = throttle.lock();
            throttle.record(now, bytes);
            throttle.free_at()
        };
        if free_at > now {
            let _ = self.broker.node.world.deadline(free_at, self.shutdown.wait()).await;
        }
    }
}
