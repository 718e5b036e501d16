//! Moves logs to other log directories, one at a time. `broker/storage/src/log/relocate.rs` has the method.

use super::{checkpoint_device, flush_log};
use crate::state::{Broker, log_moves::LogMove};
use klamm_net::ShutdownSignal;
use klamm_partition::Shard;
use klamm_settings::keys;
use klamm_storage::{Checkpoint, Device, Relocation};
use klamm_types::TopicIdPartition;
use parking_lot::Mutex;
use std::{io, sync::Arc, time::Duration};

/// The log thread copies the rest after a round of at most this size. Its other partitions wait meanwhile.
const LAST_ROUND_BYTES: u64 = 16 << 20;

/// The pause between two rounds, and the longest pause for the rate.
const PAUSE: Duration = Duration::from_millis(50);

pub(super) fn start(broker: &Arc<Broker>, shutdown: &ShutdownSignal) {
    let (shared, shutdown) = (Arc::clone(broker), shutdown.clone());
    let task = async move {
        tokio::select! {
            biased;
            () = shutdown.wait() => {}
            () = move_all(&shared) => {}
        }
    };
    broker.node.world.spawn.spawn("log moves", Box::pin(task));
}

async fn move_all(broker: &Arc<Broker>) {
    loop {
        let (id, wanted) = broker.log_moves.next().await;
        let (partition, directory) = (&wanted.name, wanted.target.display());
        if let Some(target) = broker.shards.dirs().devices().find(|one| one.path() == wanted.target) {
            match move_log(broker, id, &wanted, target).await {
                Ok(true) => tracing::info!(%partition, %directory, "a log has moved to another directory"),
                Ok(false) => {}
                Err(error) => tracing::error!(%partition, %directory, %error, "a log cannot be moved"),
            }
        }
        broker.log_moves.end(id, &wanted);
    }
}

/// Returns false if the log is there already, or if the move is not wanted any more.
async fn move_log(
    broker: &Arc<Broker>,
    id: TopicIdPartition,
    wanted: &LogMove,
    target: &Arc<Device>,
) -> io::Result<bool> {
    let (index, device) = (broker.shards.index_of(id), Arc::clone(target));
    let shard = broker.shards.get(index);
    let begun = shard.ask(move |shard| shard.begin_relocation(id, device)).await.ok_or_else(stopping)??;
    let Some(relocation) = begun else { return Ok(false) };
    let mover = Mover { broker, id, wanted, target, relocation: Arc::new(Mutex::new(relocation)) };
    let moved = mover.run().await;
    if matches!(moved, Ok(true)) {
        // otherwise a crash would bring back deleted records, and cause a recovery of the whole log
        for which in [Checkpoint::LogStarts, Checkpoint::HighWatermarks, Checkpoint::RecoveryPoints] {
            checkpoint_device(broker, target, which).await;
        }
    } else {
        let removal = mover.relocation.lock().abandon();
        broker.node.world.blocking(move || removal.run()).await;
    }
    moved
}

fn stopping() -> io::Error {
    io::Error::other("the broker is stopping")
}

struct Mover<'a> {
    broker: &'a Arc<Broker>,
    id: TopicIdPartition,
    wanted: &'a LogMove,
    target: &'a Device,
    /// The log thread and blocking work use it in turn.
    relocation: Arc<Mutex<Relocation>>,
}

impl Mover<'_> {
    async fn run(&self) -> io::Result<bool> {
        loop {
            flush_log(self.broker, self.broker.shards.index_of(self.id), self.id).await;
            self.on_log_thread(|shard, id, relocation| shard.plan_relocation(id, relocation)).await?;
            let is_last = self.relocation.lock().remaining_bytes() <= LAST_ROUND_BYTES;
            if !self.copy_round().await? {
                return Ok(false);
            }
            if is_last && self.on_log_thread(Shard::finish_relocation).await? {
                return Ok(true);
            }
            self.broker.node.world.sleep(PAUSE).await;
        }
    }

    async fn on_log_thread<T: Send + 'static>(
        &self,
        work: fn(&mut Shard, TopicIdPartition, &mut Relocation) -> io::Result<T>,
    ) -> io::Result<T> {
        let (id, relocation) = (self.id, Arc::clone(&self.relocation));
        let shard = self.broker.shards.get(self.broker.shards.index_of(id));
        shard.ask(move |shard| work(shard, id, &mut relocation.lock())).await.ok_or_else(stopping)?
    }

    /// Returns false if the move is not wanted any more.
    async fn copy_round(&self) -> io::Result<bool> {
        let node = &self.broker.node;
        loop {
            self.target.check().map_err(io::Error::other)?;
            if self.target.is_low() {
                return Err(io::Error::other("the directory is nearly full"));
            }
            let (relocation, began) = (Arc::clone(&self.relocation), node.now());
            let bytes = node.world.blocking(move || relocation.lock().step()).await?;
            // in short pauses, so that a new rate or another request has an effect soon
            loop {
                if !self.broker.log_moves.advance(self.id, self.wanted, 0) {
                    return Ok(false);
                }
                let image = self.broker.metadata.image();
                let layers = image.layers(node.id, node.settings.values());
                let rate = layers.read(keys::REPLICA_ALTER_LOG_DIRS_IO_MAX_BYTES_PER_SECOND);
                let due = Duration::from_secs_f64(bytes.unwrap_or(0) as f64 / rate as f64);
                let rest = due.saturating_sub(node.now().since(began));
                if rest.is_zero() {
                    break;
                }
                node.world.sleep(rest.min(PAUSE)).await;
            }
            let Some(bytes) = bytes else { return Ok(true) };
            self.broker.log_moves.advance(self.id, self.wanted, bytes);
        }
    }
}
