//! Applies committed metadata to this broker: first to the log threads, then to the image that requests see.

mod local_replicas;
mod unreadable;

use crate::{
    listeners::connection_limits::{limit_address_rates, limit_connections},
    publish::{local_replicas::LocalReplicas, unreadable::UnreadableDirectories},
    replicate::{FetchAssignment, FetchAssignments, NewFetchers},
    state::Broker,
};
use klamm_broker_controller::Publish;
use klamm_metadata::{
    Delta, Image, Resource, ResourceKind, decide::METADATA_TOPIC, decide::changes_durability,
};
use klamm_partition::{Placement, ReplicaSpec};
use klamm_settings::keys;
use klamm_types::{BrokerId, TopicIdPartition, TopicPartition};
use klamm_world::BoxFuture;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

/// The changes for one log thread.
#[derive(Default)]
struct ShardChanges {
    deleted: Vec<TopicIdPartition>,
    updated: Vec<(ReplicaSpec, Arc<Placement>)>,
}

type ChangesByShard = BTreeMap<usize, ShardChanges>;

/// Publishes each new image to the parts of a broker.
pub struct Publisher {
    broker: Arc<Broker>,
    fetch_assignments: FetchAssignments,
    /// True once logs that the metadata does not know were renamed.
    strays_renamed: AtomicBool,
    unreadable: Option<UnreadableDirectories>,
}

impl Publish for Publisher {
    fn publish(&self, image: Arc<Image>, delta: Delta) -> BoxFuture<'_, ()> {
        Box::pin(self.apply(image, delta))
    }
}

impl Publisher {
    /// Creates the publisher of a broker. The fetchers are started with [`crate::replicate::start`].
    #[must_use]
    pub fn new(broker: Arc<Broker>) -> (Self, NewFetchers) {
        let (fetch_assignments, new_fetchers) = FetchAssignments::new();
        let unreadable = UnreadableDirectories::of(broker.shards.dirs());
        broker.shards.dirs().cordon(&broker.node.settings.read(keys::CORDONED_LOG_DIRS));

        (Self { broker, fetch_assignments, strays_renamed: AtomicBool::new(false), unreadable }, new_fetchers)
    }

    /// Opens the logs that the start has left closed, and has their followers fetch.
    pub(crate) async fn open_remaining_logs(self: Arc<Self>) {
        let world = &self.broker.node.world;
        world.sleep(world.spawn.background_delay()).await;

        self.broker.shards.open_remaining(world, |opened| self.fetch_assignments.refresh(opened)).await;
        tracing::info!("all logs are open");
    }

    async fn apply(&self, image: Arc<Image>, delta: Delta) {
        let broker = &self.broker;
        let shards = &broker.shards;
        broker.coordinator_caches.apply_metadata(&broker.metadata.image(), &image, &delta);
        let is_registered = self.is_registered(&image);
        let has_new_durability = changes_durability(&broker.metadata.image(), &image);
        let replicas = LocalReplicas { node: &broker.node, image: &image, is_registered, has_new_durability };
        let (mut deletions, mut updates): (ChangesByShard, ChangesByShard) = Default::default();
        let mut fetches = Vec::new();
        for (id, thread) in shards.dirs().remove_placements(&replicas.removed(&delta)) {
            fetches.push((id, None));
            deletions.entry(thread).or_default().deleted.push(id);
        }
        let is_new = self.strays_renamed.load(Ordering::Relaxed); // an earlier image had the registration
        let changed = match &self.unreadable {
            Some(unreadable) => unreadable.changed(&replicas, &delta, is_new),
            None => replicas.changed(&delta),
        };
        broker.metadata.set_next_image(Arc::clone(&image));
        // a topic that was deleted and created again has the same directory names, on other log threads: the old one goes first
        if !delta.deleted_before_start.is_empty() {
            let deleted = delta.deleted_before_start.clone();
            let names = delta.names_deleted_before_start.clone();
            shards.get(0).ask(move |shard| shard.delete_unopened(&deleted, &names)).await;
        }
        let is_broker_changed = delta.configs.iter().any(|resource| resource.kind == ResourceKind::Broker);
        if is_broker_changed {
            let layers = image.layers(broker.node.id, broker.node.settings.values());
            shards.dirs().cordon(&layers.read(keys::CORDONED_LOG_DIRS));
        }
        self.apply_to_shards(deletions).await;

        let fetchers =
            image.layers(broker.node.id, broker.node.settings.values()).read(keys::NUM_REPLICA_FETCHERS);
        for replica in changed {
            let placement = shards.dirs().place(replica.id, &replica.name);
            fetches.push((replica.id, FetchAssignment::of(&replica, placement.home, fetchers)));
            updates.entry(placement.thread).or_default().updated.push((replica, placement));
        }
        self.apply_to_shards(updates).await;

        self.count_isr_changes(&image, &delta);
        broker.groups.apply_metadata(broker.node.id, shards, &image, &delta);
        broker.transactions.apply_metadata(broker, &image);
        broker.shares.apply_metadata(&**broker, &image, &delta);
        broker.controller.published(&delta);
        if is_broker_changed {
            let layers = image.layers(broker.node.id, broker.node.settings.values());
            broker.node.peers.update_logins(layers);
            broker.throttles.set_rates(broker.node.now(), layers);
            limit_connections(&broker.node.world, &broker.node.settings, layers, &broker.listeners).await;
        }
        if delta.quotas {
            let addresses = broker.quotas.set_limits(&image);
            broker.history.throttles.lock().retain_unchanged(|client, kind| {
                let client = klamm_security::quota::QuotaClient { user: &client.user, client_id: &client.id };
                broker.quotas.find(kind, client)
            });
            limit_address_rates(&broker.node.settings, &addresses, &broker.listeners);
        }
        self.rename_strays(&image).await;
        if delta.configs.contains(&Resource::all_brokers()) {
            self.compare_minimum(&image);
        }
        let sends_consumers_away = broker.fetches.rack_aware && replicas.is_out_of_sync(&delta);
        broker.metadata.set_image(image);
        if sends_consumers_away {
            broker.fetches.sessions.read_consumers_again();
        }
        broker.shares.follow_metadata(&**broker, &delta);
        if is_broker_changed {
            broker.certificates.notify();
            broker.listener_settings_changed.notify_one();
        }
        self.fetch_assignments.apply(fetches.into_iter());
    }

    async fn apply_to_shards(&self, changes: ChangesByShard) {
        let running = changes.into_iter().map(|(shard, changes)| self.apply_to_shard(shard, changes));
        futures::future::join_all(running.collect::<Vec<_>>()).await;
    }

    async fn apply_to_shard(&self, shard: usize, changes: ShardChanges) {
        let done = self.broker.shards.get(shard).tell(move |shard| {
            for id in changes.deleted {
                if let Err(error) = shard.delete(id) {
                    tracing::error!(topic = %id.topic, partition = %id.partition, %error, "the log of a deleted partition cannot be removed");
                }
            }
            for (replica, placement) in changes.updated {
                let name = replica.name.clone();
                if let Err(error) = shard.host_on_demand(replica, placement) {
                    tracing::error!(partition = %name, %error, "a partition is offline on this broker");
                }
            }
        });
        done.await; // a stalled thread applies the changes before any request that knows of them
    }

    /// Returns true if the image contains the registration of this process, and not only that of an earlier one.
    fn is_registered(&self, image: &Image) -> bool {
        let epoch = self.broker.session.epoch();
        image.broker(self.broker.node.id).is_some_and(|broker| Some(broker.epoch) == epoch)
    }

    /// Renames the logs that the metadata does not know. This happens once, when the image contains the registration of this process:
    /// earlier images may lack partitions that this broker had.
    async fn rename_strays(&self, image: &Arc<Image>) {
        if !self.is_registered(image) || self.strays_renamed.swap(true, Ordering::Relaxed) {
            return;
        }
        let node = &self.broker.node;
        let (image, me, world) = (Arc::clone(image), node.id, node.world.clone());
        let dirs = Arc::clone(self.broker.shards.dirs());
        let is_known = move |name: &TopicPartition| {
            let partition = image.topic(&name.topic).and_then(|topic| topic.partition(name.partition));
            name.topic == METADATA_TOPIC
                || partition.is_some_and(|partition| partition.replicas.contains(&me))
        };
        node.world.blocking(move || dirs.rename_strays(is_known, || world.uuid())).await;
    }

    /// Logs a warning if `min.insync.replicas` of this broker's file differs from the cluster's value, which is in force (KIP-966).
    fn compare_minimum(&self, image: &Image) {
        const MIN_IN_SYNC: &str = "min.insync.replicas";
        let in_force = image.config(&Resource::all_brokers()).get(MIN_IN_SYNC);
        let file = self.broker.node.settings.values().get(MIN_IN_SYNC);
        if let (Some(in_force), Some(file)) = (in_force, file)
            && in_force != file
        {
            tracing::warn!(%in_force, %file, "min.insync.replicas of this broker's file is ignored: all brokers use the cluster's value");
        }
    }

    /// Counts the replicas that joined or left the ISR of a partition that this broker leads. Must run before the image is replaced.
    fn count_isr_changes(&self, image: &Image, delta: &Delta) {
        let before = self.broker.metadata.image();
        for (id, indexes) in &delta.partitions {
            let (Some(old), Some(new)) = (before.topic_by_id(*id), image.topic_by_id(*id)) else { continue };
            for index in indexes {
                let (Some(old), Some(new)) = (old.partition(*index), new.partition(*index)) else { continue };
                if new.leader == self.broker.node.id {
                    let lacks = |isr: &[BrokerId], one: &&BrokerId| !isr.contains(*one);
                    let left = old.isr.iter().filter(|one| lacks(&new.isr, one)).count();
                    let joined = new.isr.iter().filter(|one| lacks(&old.isr, one)).count();
                    self.broker.node.metrics.isr_shrinks.inc_by(left as u64);
                    self.broker.node.metrics.isr_expands.inc_by(joined as u64);

                    let is_unplanned = |id: &BrokerId| {
                        new.replicas.contains(id)
                            && image.broker(*id).is_some_and(|one| !one.in_controlled_shutdown)
                    };
                    if old.isr.iter().filter(|one| lacks(&new.isr, one)).any(is_unplanned) {
                        self.broker.node.metrics.health.unplanned_isr_shrinks.inc();
                    }

                    // Kafka's metric leaves out the controller's own changes, so it stays flat in a rolling restart.
                    let is_active = |id: &BrokerId| {
                        new.replicas.contains(id) && image.broker(*id).is_some_and(|one| one.is_active())
                    };
                    if old.isr.iter().filter(|one| lacks(&new.isr, one)).any(is_active) {
                        self.broker.node.metrics.isr_shrinks_of_active_brokers.inc();
                    }
                }
            }
        }
    }
}
