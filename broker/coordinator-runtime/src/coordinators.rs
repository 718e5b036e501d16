//! The coordinators of one topic on this broker.

use crate::{
    CoordinatorLog, Service,
    driver::{Driver, Mail},
    load::Loader,
};
use klamm_coordinator::{Entry, Machine};
use klamm_metadata::Image;
use klamm_partition::{MarkerCheck, Shards};
use klamm_protocol::ErrorCode;
use klamm_records::Batch;
use klamm_types::{BrokerId, PartitionIndex, TopicIdPartition};
use klamm_world::World;
use parking_lot::RwLock;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::{mpsc, oneshot};

/// A running coordinator. Its task ends when this is dropped.
struct Coordinator<M: Machine> {
    log: CoordinatorLog,
    mailbox: mpsc::UnboundedSender<Mail<M>>,
}

type ByPartition<M> = BTreeMap<PartitionIndex, Coordinator<M>>;

/// One coordinator for each partition of [`Service::TOPIC`] that this broker leads.
pub struct Coordinators<S: Service> {
    world: World,
    service: Arc<S>,
    loader: Loader,
    running: RwLock<ByPartition<S::Machine>>,
}

impl<M: Machine, S: Service<Machine = M>> Coordinators<S> {
    /// `load_bytes` is the size of a read during a load.
    #[must_use]
    pub fn new(world: World, service: S, load_bytes: u32) -> Self {
        let loader = Loader::new(world.clone(), load_bytes);
        Self { world, service: Arc::new(service), loader, running: RwLock::default() }
    }

    /// Coordinates the partitions that `me` leads. Must run after the log threads have applied the same metadata, and
    /// before clients see it.
    pub fn apply_metadata(&self, me: BrokerId, shards: &Shards, image: &Image) {
        let Some(topic) = image.topic(S::TOPIC) else { return self.stop() };
        let led = topic.indexed().filter(|(_, partition)| partition.leader == me);
        let logs = led.map(|(index, partition)| {
            let id = TopicIdPartition { topic: topic.id, partition: index };
            CoordinatorLog {
                shard: shards.get(shards.index_of(id)).clone(),
                id,
                epoch: partition.leader_epoch,
            }
        });
        self.coordinate(logs);
    }

    /// Starts and stops coordinators so that they match `logs`. A new leader epoch gets a new coordinator, even if this
    /// broker led before: another one may have led in between, and appended records that the old machine lacks.
    pub fn coordinate(&self, logs: impl IntoIterator<Item = CoordinatorLog>) {
        let logs: BTreeMap<_, _> = logs.into_iter().map(|log| (log.id.partition, log)).collect();
        let mut running = self.running.write();
        running.retain(|index, one| {
            logs.get(index).is_some_and(|log| (log.id, log.epoch) == (one.log.id, one.log.epoch))
        });
        for (index, log) in logs {
            running.entry(index).or_insert_with(|| self.start(log));
        }
    }

    /// Stops all coordinators. Requests that wait get an error at once, so that they do not delay a shutdown.
    pub fn stop(&self) {
        self.coordinate([]);
    }

    fn start(&self, log: CoordinatorLog) -> Coordinator<M> {
        let (mailbox, incoming) = mpsc::unbounded_channel();
        let driver = Driver::new(self.world.clone(), Arc::clone(&self.service), log.clone());
        self.world.spawn.spawn("coordinator", Box::pin(driver.run(self.loader.clone(), incoming)));
        Coordinator { log, mailbox }
    }

    /// The partitions that this broker coordinates.
    #[must_use]
    pub fn partitions(&self) -> Vec<PartitionIndex> {
        self.running.read().keys().copied().collect()
    }

    /// The log of a coordinator. `None` if this broker does not coordinate the partition.
    #[must_use]
    pub fn log(&self, index: PartitionIndex) -> Option<CoordinatorLog> {
        self.running.read().get(&index).map(|coordinator| coordinator.log.clone())
    }

    /// Passes a request to a machine. `None` if this broker does not coordinate the partition.
    pub async fn ask(&self, index: PartitionIndex, request: M::Request) -> Option<M::Response> {
        let (reply, response) = oneshot::channel();
        self.post(index, Mail::Ask(request, reply));
        response.await.ok()
    }

    /// Reads the state of a machine. `None` if this broker does not coordinate the partition.
    pub async fn inspect<T: Send + 'static>(&self, index: PartitionIndex, read: fn(&M) -> T) -> Option<T> {
        let (reply, result) = oneshot::channel();
        self.post(index, Mail::Inspect(Box::new(move |machine| drop(reply.send(read(machine))))));
        result.await.ok()
    }

    pub fn notify_all(&self, notice: &M::Notice)
    where
        M::Notice: Clone,
    {
        for coordinator in self.running.read().values() {
            let _ = coordinator.mailbox.send(Mail::Notice(notice.clone()));
        }
    }

    /// Appends a transaction marker. The future completes once the marker is committed and the machine has applied it.
    ///
    /// The coordinator appends it between its own batches, and so learns its position among them. A marker that was
    /// appended past the coordinator could be applied after a later record, and overwrite it.
    pub fn append_marker(
        &self,
        index: PartitionIndex,
        batch: Batch,
        rule: MarkerCheck,
    ) -> impl Future<Output = Result<(), ErrorCode>> + use<M, S> {
        let (reply, outcome) = oneshot::channel();
        match Entry::of(&batch) {
            Ok(Entry::Marker(marker)) => self.post(index, Mail::Marker(marker, batch, rule, reply)),
            _ => reply.send(Err(ErrorCode::InvalidRecord)).expect("the receiver is here"),
        }
        async { outcome.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower)) }
    }

    /// Without a coordinator the mail is dropped, and with it the sender of its reply.
    fn post(&self, index: PartitionIndex, mail: Mail<M>) {
        if let Some(coordinator) = self.running.read().get(&index) {
            let _ = coordinator.mailbox.send(mail);
        }
    }
}
