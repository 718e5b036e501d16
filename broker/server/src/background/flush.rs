//! The tasks that bring the records of a log directory to its disk (docs/internals/io.md).
//!
//! - Producers wait for the commits of the journal, and for flush rounds of the logs that it does not take.
//! - Nobody waits for the write-back and the background flushes. They keep the queue of the device short, because the
//!   former would wait behind it, and so would appends that need the journal of the file system.

use super::{checkpoint_device, every};
use crate::state::Broker;
use klamm_net::ShutdownSignal;
use klamm_partition::ByShard;
use klamm_settings::keys;
use klamm_storage::{Checkpoint, Device, FlushDepth, FlushWork, JournalLimits, flush_round, pick_for_round};
use klamm_types::TopicIdPartition;
use parking_lot::Mutex;
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// The interval between two comparisons of the unflushed bytes with their target, and between two attempts to reuse a
/// file of the journal.
const FLUSH_CHECK: Duration = Duration::from_millis(100);

/// A write-back that has caught up lets pieces collect for this time.
const WRITE_BACK_PAUSE: Duration = Duration::from_millis(20);

/// A log, with the index of its thread.
type LocalLog = (usize, TopicIdPartition);

/// The bytes after the recovery points of a device's logs that a recovery has to read. Producers do not wait for it.
fn unflushed_target(broker: &Broker) -> u64 {
    broker.node.settings.read(keys::KLAMM_UNFLUSHED_BYTES)
}

pub(super) fn start(broker: &Arc<Broker>, shutdown: &ShutdownSignal, device: &Arc<Device>) {
    let rate = broker.node.settings.read(keys::KLAMM_JOURNAL_MAX_BYTES_PER_SECOND);
    device.enable_journal(JournalLimits::new(unflushed_target(broker), rate));

    let world = &broker.node.world;
    let last_flush = &broker.shards.last_flush;
    last_flush.spawn(world, "journal", commit_journal(Arc::clone(broker), Arc::clone(device)));
    last_flush.spawn(world, "write-back", write_back(Arc::clone(broker), Arc::clone(device)));

    // These are never dropped within a flush, which would keep its log from the last one.
    world.spawn.spawn("fsync", Box::pin(run_due_rounds(Arc::clone(broker), Arc::clone(device))));
    world.spawn.spawn("journal files", Box::pin(reuse_journal(Arc::clone(broker), Arc::clone(device))));
    let device = Arc::clone(device);
    every(broker, shutdown, "flush", FLUSH_CHECK, move |broker| {
        move_recovery_points(broker, Arc::clone(&device))
    });
}

/// Returns `None` if the last flush begins before `event`, or if the directory is offline by then.
async fn next<T>(broker: &Broker, device: &Device, event: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        () = broker.shards.last_flush.wait() => None,
        result = event => device.failure().is_none().then_some(result),
    }
}

/// Each commit has the appends that came during the last one, so it needs no timer.
async fn commit_journal(broker: Arc<Broker>, device: Arc<Device>) {
    loop {
        device.journal_has_queue().await;

        let began = broker.node.now();
        let committed = Arc::clone(&device);
        let results = broker.node.world.blocking(move || committed.commit_journal()).await;
        if !results.is_empty() {
            broker.node.metrics.machine.record_flush(broker.node.now().since(began));
        }

        let mut by_shard = ByShard::default();
        for result in results {
            by_shard.push(broker.shards.index_of(result.id), result);
        }
        for (index, results) in by_shard {
            broker.shards.get(index).post(move |shard| shard.finish_commits(&results));
        }
    }
}

async fn reuse_journal(broker: Arc<Broker>, device: Arc<Device>) {
    let world = &broker.node.world;
    while let Some(blocking) = next(&broker, &device, device.journal_needs_spare()).await {
        let logs = blocking.into_iter().map(|id| (broker.shards.index_of(id), id)).collect();
        flush_gently(&broker, &device, logs, FlushDepth::Log).await;

        let round = broker.shards.flush_rounds.read().await;
        let prepared = Arc::clone(&device);
        let salt = world.random_u64();
        if !world.blocking(move || prepared.prepare_journal(salt)).await {
            drop(round);
            world.sleep(FLUSH_CHECK).await; // a log is in another flush, or is not open yet
        }
    }
}

/// Runs the flush rounds for `klamm.durability=fsync` and for periodic flushes. Each round has the records that became
/// due during the last.
async fn run_due_rounds(broker: Arc<Broker>, device: Arc<Device>) {
    let requests = broker.shards.outbox().subscribe_to_flushes();
    while next(&broker, &device, requests.notified()).await.is_some() {
        let _round = broker.shards.flush_rounds.read().await;
        let started = broker.shards.ask_device(&device, |shard, path| {
            let logs = shard.unsynced_logs(path);
            shard.begin_flush(&logs, FlushDepth::Log)
        });

        let work = started.await.into_iter().map(|(index, (id, flush))| (index, id, flush)).collect();
        run_round(&broker, work).await;
    }
}

async fn write_back(broker: Arc<Broker>, device: Arc<Device>) {
    let world = &broker.node.world;
    while next(&broker, &device, device.needs_write_back()).await.is_some() {
        let written = Arc::clone(&device);
        let clock = Arc::clone(&world.clock);
        world.blocking(move || written.write_back(clock.as_ref())).await;

        if device.write_back_bytes() == 0 {
            world.sleep(WRITE_BACK_PAUSE).await;
        }
    }
}

/// Flushes logs if too many bytes are unflushed.
async fn move_recovery_points(broker: Arc<Broker>, device: Arc<Device>) {
    if device.unflushed_bytes() <= unflushed_target(&broker) || device.failure().is_some() {
        return;
    }

    let logs = broker.shards.ask_device(&device, |shard, path| shard.unflushed_bytes(path)).await;
    let bytes: Vec<u64> = logs.iter().map(|(_, (_, bytes))| *bytes).collect();
    let picked = pick_for_round(&bytes, unflushed_target(&broker)).into_iter().map(|at| logs[at]);
    let picked = picked.map(|(shard, (id, _))| (shard, id)).collect();
    flush_gently(&broker, &device, picked, FlushDepth::RecoveryPoint).await;

    // After the last flush the log threads have stopped, and the checkpoint would be empty.
    let _round = broker.shards.flush_rounds.read().await;
    if !broker.shards.last_flush.is_closing() {
        checkpoint_device(&broker, &device, Checkpoint::RecoveryPoints).await;
    }
}

/// Flushes two logs at a time, each when the write-back has left little for it. A log is in its flush only for that
/// time, so one that needs a flush for a producer hardly waits.
///
/// If twice the target is unflushed, the device cannot keep up anyway, and the rest is one round.
async fn flush_gently(broker: &Broker, device: &Arc<Device>, logs: Vec<LocalLog>, depth: FlushDepth) {
    let rest = Mutex::new(logs.into_iter());
    let is_running = || !broker.shards.last_flush.is_closing() && device.failure().is_none();
    let has_time = || is_running() && device.unflushed_bytes() / 2 < unflushed_target(broker);

    let flush_in_turn = || async {
        while has_time() && rest.lock().len() > 0 {
            if device.write_back_is_behind() {
                broker.node.world.sleep(WRITE_BACK_PAUSE).await;
                continue;
            }

            let log = Vec::from_iter(rest.lock().next());
            let _round = broker.shards.flush_rounds.read().await;
            flush(broker, log, depth).await;
        }
    };
    futures::future::join(flush_in_turn(), flush_in_turn()).await;

    let rest: BTreeSet<_> = rest.into_inner().collect();
    if is_running() && !rest.is_empty() {
        // A round has one device, and logs may have moved meanwhile.
        let _round = broker.shards.flush_rounds.read().await;
        let mut logs = broker.shards.ask_device(device, |shard, path| shard.partitions_in(path)).await;
        logs.retain(|log| rest.contains(log));
        flush(broker, logs, depth).await;
    }
}

pub(crate) async fn flush_log(broker: &Arc<Broker>, shard: usize, id: TopicIdPartition) {
    // A shutdown cancels the callers. A flush that began and never ends would keep the log from its last flush, so it
    // has a task of its own.
    let (shared, (done, has_ended)) = (Arc::clone(broker), tokio::sync::oneshot::channel());
    let task = async move {
        let _round = shared.shards.flush_rounds.read().await;
        flush(&shared, vec![(shard, id)], FlushDepth::RecoveryPoint).await;
        let _ = done.send(());
    };
    broker.node.world.spawn.spawn("flush of a log", Box::pin(task));
    let _ = has_ended.await;
}

/// Flushes logs to their ends, in one round.
pub(super) async fn flush(broker: &Broker, logs: Vec<LocalLog>, depth: FlushDepth) {
    let mut by_shard = ByShard::default();
    for (shard, id) in logs {
        by_shard.push(shard, id);
    }
    let mut work = Vec::new();
    for (index, ids) in by_shard {
        let shard = broker.shards.get(index);
        let started = shard.ask(move |shard| shard.begin_flush(&ids, depth)).await;
        work.extend(started.unwrap_or_default().into_iter().map(|(id, flush)| (index, id, flush)));
    }
    run_round(broker, work).await;
}

/// Syncs the files that log threads have handed out, and gives them the results.
async fn run_round(broker: &Broker, work: Vec<(usize, TopicIdPartition, FlushWork)>) {
    let (logs, work): (Vec<_>, Vec<_>) =
        work.into_iter().map(|(shard, id, flush)| ((shard, id), flush)).unzip();
    let began = broker.node.now();
    let done = flush_round(&broker.node.world, work).await;
    if !done.is_empty() {
        broker.node.metrics.machine.record_flush(broker.node.now().since(began));
    }
    let mut results = ByShard::default();
    for ((index, id), flushed) in logs.into_iter().zip(done) {
        results.push(index, (id, flushed));
    }
    for (index, flushed) in results {
        broker.shards.get(index).ask(move |shard| shard.finish_flushes(&flushed)).await;
    }
}
