//! Periodic work of a broker: flushes, checkpoints, retention, checks of disk space and of followers that lag. Each kind has a task. Log
//! threads never wait for a device: they hand out the work, and get its result later.

pub mod certificates;
pub mod compacted_ends;
pub mod compaction;
mod flush;
mod log_moves;
pub mod peer_clocks;
pub mod revocation;

use crate::{membership::directory_reports, mutants, state::Broker};
use klamm_broker_controller::Decision;
use klamm_metadata::{
    Image,
    decide::{TokenRules, remove_expired_tokens},
};
use klamm_net::ShutdownSignal;
use klamm_partition::Shard;
use klamm_settings::keys;
use klamm_storage::{Checkpoint, Device, FlushDepth, StorageError};
use klamm_types::{Offset, TopicPartition};
use std::{collections::BTreeMap, future::Future, sync::Arc, time::Duration};

pub(crate) use flush::flush_log;

/// The interval between two checks of the disk space.
const SPACE_CHECK: Duration = Duration::from_secs(1);

/// Produce requests are refused if the file system has less free space than this. It is kept for metadata and committed offsets.
const RESERVE_BYTES: u64 = 32 << 20;

/// The size of a file that is deleted when even half of the reserve is used.
const BALLAST_BYTES: u64 = 16 << 20;

/// The interval between two reports of replicas that are in another log directory than in the metadata.
const DIRECTORY_CHECK: Duration = Duration::from_millis(500);

/// Starts the periodic work. It ends with the shutdown signal.
pub fn start(broker: &Arc<Broker>, shutdown: &ShutdownSignal) {
    let millis = |key| Duration::max(broker.node.settings.read(key), Duration::from_millis(1));
    let retention = millis(keys::LOG_RETENTION_CHECK_INTERVAL_MS);
    let lag = millis(keys::REPLICA_LAG_TIME_MAX_MS);
    every(broker, shutdown, "retention", retention, apply_retention);
    every(broker, shutdown, "lag", lag / 2, check_lag);
    every(broker, shutdown, "waiting replicas", SPACE_CHECK, |broker| async move {
        broker.shards.ask_all(Shard::retry_without_space).await;
    });
    for device in broker.shards.dirs().devices() {
        start_for_device(broker, shutdown, device);
    }
    if broker.shards.dirs().all().len() > 1 {
        every(broker, shutdown, "directories", DIRECTORY_CHECK, directory_reports::report_changed);
        log_moves::start(broker, shutdown);
    }
    if crate::group::extends_retention(&broker.node.settings) {
        let interval = millis(keys::OFFSETS_RETENTION_CHECK_INTERVAL_MS);
        every(broker, shutdown, "log starts", interval, report_log_starts);
    }
    if TokenRules::of(&broker.node.settings).is_ok() {
        let interval = millis(keys::DELEGATION_TOKEN_EXPIRY_CHECK_INTERVAL_MS);
        every(broker, shutdown, "delegation tokens", interval, expire_tokens);
        let removal = revocation::remove_tokens_of_deleted_users(Arc::clone(broker));
        shutdown.spawn(&broker.node.world, "deleted users", removal);
    }
}

/// Each disk has tasks of its own, so that none waits for another one.
fn start_for_device(broker: &Arc<Broker>, shutdown: &ShutdownSignal, device: &Arc<Device>) {
    flush::start(broker, shutdown, device);

    let checked = Arc::clone(device);
    every(broker, shutdown, "space", SPACE_CHECK, move |broker| check_space(broker, Arc::clone(&checked)));

    for (which, key) in [
        (Checkpoint::HighWatermarks, keys::REPLICA_HIGH_WATERMARK_CHECKPOINT_INTERVAL_MS),
        (Checkpoint::LogStarts, keys::LOG_FLUSH_START_OFFSET_CHECKPOINT_INTERVAL_MS),
    ] {
        let interval = Duration::max(broker.node.settings.read(key), Duration::from_millis(1));
        let device = Arc::clone(device);
        every(broker, shutdown, "checkpoint", interval, move |broker| {
            let device = Arc::clone(&device);
            async move { checkpoint_device(&broker, &device, which).await }
        });
    }
}

/// Lets the group coordinators expire the offsets whose records are gone.
async fn report_log_starts(broker: Arc<Broker>) {
    let starts = klamm_monitor::lag::log_starts_of_empty_groups(&*broker).await;
    broker.groups.coordinators.notify_all(&klamm_group::Notice::LogStarts(Arc::new(starts)));
}

/// Removes expired delegation tokens if this node is the active controller.
async fn expire_tokens(broker: Arc<Broker>) {
    let now = broker.node.world.clock.now_for_expiry().wall;
    let remove = move |image: &Image| {
        let records = remove_expired_tokens(image, now);
        Decision { answer: records.len(), records }
    };
    while let Ok(count @ 1..) = broker.controller.decide(remove).await {
        tracing::info!(count, "expired delegation tokens are removed");
    }
}

fn every<W, F>(
    broker: &Arc<Broker>,
    shutdown: &ShutdownSignal,
    name: &'static str,
    interval: Duration,
    mut work: W,
) where
    W: FnMut(Arc<Broker>) -> F + Send + 'static,
    F: Future<Output = ()> + Send,
{
    let (broker, shutdown) = (Arc::clone(broker), shutdown.clone());
    let spawn = Arc::clone(&broker.node.world.spawn);
    let task = async move {
        loop {
            let deadline = broker.node.now().plus(interval);
            if broker.node.world.deadline(deadline, shutdown.wait()).await.is_ok() {
                return;
            }
            work(Arc::clone(&broker)).await;
        }
    };
    spawn.spawn(name, Box::pin(task));
}

async fn check_lag(broker: Arc<Broker>) {
    broker.shards.ask_all(Shard::tick).await;
}

async fn apply_retention(broker: Arc<Broker>) {
    let evicted: usize = broker.shards.ask_all(Shard::evict_producers).await.into_iter().sum();
    broker.node.metrics.producers_evicted.inc_by(evicted as u64);

    broker.shards.ask_all(Shard::apply_retention).await;
    broker.shards.dirs().devices().for_each(|device| device.expire_journal());
}

async fn check_space(broker: Arc<Broker>, device: Arc<Device>) {
    let checked = Arc::clone(&device);
    let check = broker.node.world.blocking(move || {
        let state = checked.check_space(RESERVE_BYTES, BALLAST_BYTES).ok()?;
        if state.free_bytes < RESERVE_BYTES / 2 {
            let _ = checked.drop_ballast(); // the device logs it
        }
        Some(state.free_bytes)
    });

    if let Some(free_bytes) = check.await {
        broker.node.metrics.machine.set_free_bytes(device.path(), free_bytes);
    }
}

async fn checkpoint_device(broker: &Broker, device: &Arc<Device>, which: Checkpoint) {
    if let Err(error) = write_checkpoint(broker, device, which).await {
        tracing::warn!(directory = %device.path().display(), %error, "a checkpoint file cannot be written");
    }
}

pub(crate) async fn write_checkpoint(
    broker: &Broker,
    device: &Arc<Device>,
    which: Checkpoint,
) -> Result<(), StorageError> {
    let since = device.start_checkpoint();
    let mut offsets = unopened_checkpoint(broker, device, which).await;
    let open = broker.shards.ask_device(device, move |shard, path| shard.checkpoint(path, which)).await;
    offsets.extend(open.into_iter().map(|(_, offset)| offset));

    let (written, began) = (Arc::clone(device), broker.node.now());
    let write = move || written.write_checkpoint(which, since, offsets);
    broker.node.world.blocking(write).await?;
    // a checkpoint takes two syncs: of its file, and of the directory
    broker.node.metrics.machine.record_sync(device.path(), broker.node.now().since(began) / 2);
    Ok(())
}

async fn unopened_checkpoint(
    broker: &Broker,
    device: &Arc<Device>,
    which: Checkpoint,
) -> BTreeMap<TopicPartition, Offset> {
    let dirs = Arc::clone(broker.shards.dirs());
    let progress = dirs.open_progress();
    if progress.done == progress.total {
        return BTreeMap::new();
    }

    let device = Arc::clone(device);
    broker.node.world.blocking(move || dirs.unopened_checkpoint(&device, which)).await
}

/// Flushes all logs, writes all checkpoint files, marks the shutdown as clean, and releases the log directories. Returns true if all of it
/// succeeded.
pub async fn shut_down(broker: &Broker) -> bool {
    // Requests can outlast the wait for their connections. A batch after the last flush would be acknowledged, and the
    // next start would trust the log although a power loss has taken that batch. Fetchers and repairs, which also
    // append, have ended with the shutdown signal.
    if !mutants::AppendAfterLastFlush.active() {
        for shard in broker.shards.all() {
            shard.tell(Shard::close).await;
        }
    }

    let mut clean = true;
    broker.shards.last_flush.close();
    // waits for the flush round under way: a log can be in one round only
    let waits = !mutants::StopDuringFlush.active();
    let _last_round = if waits { Some(broker.shards.flush_rounds.write().await) } else { None };
    for device in devices(broker) {
        let logs = broker.shards.ask_device(&device, |shard, path| shard.partitions_in(path)).await;
        flush::flush(broker, logs, FlushDepth::Stop).await;
        if broker.shards.is_opening() {
            // the next start would skip the recovery of the unopened logs
            tracing::error!(directory = %device.path().display(), "the shutdown is not clean: logs are still loading");
            clean = false;
        } else if let Err(error) = mark_clean(broker, &device).await {
            tracing::error!(directory = %device.path().display(), %error, "the shutdown is not clean");
            clean = false;
        }
    }
    for shard in broker.shards.all() {
        shard.stop().await;
    }
    devices(broker).iter().for_each(|device| device.close());
    clean
}

/// Marks the shutdown of a log directory as clean. A directory with unflushed records must not be marked: at the next start this broker
/// could become leader without them.
async fn mark_clean(broker: &Broker, device: &Arc<Device>) -> Result<(), StorageError> {
    let flushed = broker.shards.ask_device(device, |shard, path| vec![shard.is_flushed(path)]).await;
    device.check()?;
    if flushed.iter().any(|(_, is_flushed)| !is_flushed) && !mutants::StopDuringFlush.active() {
        return Err(StorageError::NoSpace { path: device.path().to_owned() });
    }
    write_small_logs(broker, device).await?;
    for which in [Checkpoint::RecoveryPoints, Checkpoint::LogStarts, Checkpoint::HighWatermarks] {
        write_checkpoint(broker, device, which).await?;
    }
    write_append_times(broker, device).await;

    let (device, epoch) = (Arc::clone(device), broker.session.epoch());
    broker.node.world.blocking(move || device.mark_clean_shutdown(epoch)).await
}

async fn write_small_logs(broker: &Broker, device: &Arc<Device>) -> Result<(), StorageError> {
    let logs = broker.shards.ask_device(device, Shard::small_logs).await;
    let logs: Vec<_> = logs.into_iter().map(|(_, log)| log).collect();

    let device = Arc::clone(device);
    broker.node.world.blocking(move || device.write_small_logs(&logs)).await
}

async fn write_append_times(broker: &Broker, device: &Arc<Device>) {
    let logs = broker.shards.ask_device(device, |shard, path| shard.append_times(path)).await;
    let logs: Vec<_> = logs.into_iter().map(|(_, log)| log).collect();

    let written = Arc::clone(device);
    if let Err(error) = broker.node.world.blocking(move || written.write_append_times(&logs)).await {
        tracing::warn!(directory = %device.path().display(), %error, "the append times cannot be written");
    }
}

fn devices(broker: &Broker) -> Vec<Arc<Device>> {
    broker.shards.dirs().devices().cloned().collect()
}
