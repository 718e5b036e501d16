//! The group coordinators of this broker: one task for each partition of `__consumer_offsets` that it leads. Each drives the state
//! machine of `core/group`.
//!
//! A coordinator belongs to one leader epoch. It loads the log, serves requests, and stops when the leader epoch ends. It must never
//! serve a later epoch.

mod driver;
mod leadership;
mod load;

pub use leadership::confirm_leadership;
pub use load::GroupLog;

use crate::metrics::GroupCounters;
use driver::{Driver, Mail};
use klamm_group::{Context, GroupConfig, GroupStats, Request, Response, TopicOffsets, partition_for};
use klamm_metadata::{Delta, Image, decide::CONSUMER_OFFSETS};
use klamm_partition::Shards;
use klamm_protocol::ErrorCode;
use klamm_settings::Settings;
use klamm_types::{BrokerId, PartitionIndex, Str, TopicIdPartition};
use klamm_world::World;
use load::Loader;
use parking_lot::RwLock;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::{Semaphore, mpsc, oneshot};

/// The maximum number of logs that are loaded at once. Each load has a buffer of its own.
const LOADS_MAX: usize = 2;

/// A running coordinator. Its task ends when this is dropped.
struct Coordinator {
    log: GroupLog,
    mailbox: mpsc::UnboundedSender<Mail>,
}

/// The coordinators of this broker.
pub struct Groups {
    world: World,
    config: GroupConfig,
    load_bytes: u32,
    loads: Arc<Semaphore>,
    counters: GroupCounters,
    coordinators: RwLock<BTreeMap<PartitionIndex, Coordinator>>,
}

impl Groups {
    /// Creates the state of a broker that coordinates no groups.
    #[must_use]
    pub fn new(world: World, settings: &Settings, counters: GroupCounters) -> Self {
        Self {
            world,
            config: config(settings),
            load_bytes: settings.number("offsets.load.buffer.size").unwrap_or(1 << 20),
            loads: Arc::new(Semaphore::new(LOADS_MAX)),
            counters,
            coordinators: RwLock::default(),
        }
    }

    /// Starts and stops coordinators so that they match the partitions that this broker leads. Must run after the log threads have
    /// applied the same metadata, and before clients see it.
    pub fn apply_metadata(&self, me: BrokerId, shards: &Shards, image: &Image, delta: &Delta) {
        let led = led_partitions(me, shards, image);
        let mut coordinators = self.coordinators.write();
        coordinators.retain(|index, coordinator| {
            led.get(index)
                .is_some_and(|log| (log.id, log.epoch) == (coordinator.log.id, coordinator.log.epoch))
        });
        for (index, log) in led {
            coordinators.entry(index).or_insert_with(|| self.start(log));
        }
        let deleted: Vec<Str> = delta.deleted.values().map(|topic| topic.name.clone()).collect();
        if !deleted.is_empty() {
            for coordinator in coordinators.values() {
                let _ = coordinator.mailbox.send(Mail::TopicsDeleted(deleted.clone()));
            }
        }
    }

    /// Stops all coordinators. Members that wait in a rebalance get an error at once, so that they do not delay the shutdown.
    pub fn stop(&self) {
        self.coordinators.write().clear();
    }

    fn start(&self, log: GroupLog) -> Coordinator {
        let (mailbox, incoming) = mpsc::unbounded_channel();
        let loader = Loader {
            world: self.world.clone(),
            log: log.clone(),
            bytes_max: self.load_bytes,
            loads: Arc::clone(&self.loads),
        };
        let driver = Driver::new(self.config.clone(), loader, self.counters.clone());
        self.world.spawn.spawn("group-coordinator", Box::pin(driver.run(incoming)));
        Coordinator { log, mailbox }
    }

    /// Loads the groups of a partition again, after a marker of a transaction was committed to it. The transaction may have offsets, which apply
    /// from now on.
    pub fn reload(&self, index: PartitionIndex) {
        self.send(index, Mail::Reload);
    }

    /// The partition of `__consumer_offsets` to which a group belongs. `None` if the image lacks the topic: its coordinators start before the
    /// image is published.
    #[must_use]
    pub fn partition_of(image: &Image, group: &str) -> Option<PartitionIndex> {
        let partitions = image.topic(CONSUMER_OFFSETS)?.partitions.len();
        Some(partition_for(group, i32::try_from(partitions).ok()?))
    }

    /// The log of a coordinator. `None` if this broker does not coordinate the partition.
    #[must_use]
    pub fn log(&self, index: PartitionIndex) -> Option<GroupLog> {
        let coordinators = self.coordinators.read();
        coordinators.get(&index).map(|coordinator| coordinator.log.clone())
    }

    /// Asks the coordinator of a partition of `__consumer_offsets`. Answers `NOT_COORDINATOR` if this broker does not coordinate it.
    pub async fn ask_partition<A>(&self, index: PartitionIndex, context: Context, request: Request) -> A
    where
        A: TryFrom<Response, Error = Response>,
    {
        let refusal = request.error_response(&context, ErrorCode::NotCoordinator);
        let (reply, answer) = oneshot::channel();
        self.send(index, Mail::Ask { context, request: Box::new(request), reply });
        A::try_from(answer.await.unwrap_or(refusal)).expect("each kind of request has its own kind of answer")
    }

    /// Sends a message to a coordinator. Without one the message is dropped, and with it the sender of its reply.
    fn send(&self, index: PartitionIndex, mail: Mail) {
        let coordinators = self.coordinators.read();
        if let Some(coordinator) = coordinators.get(&index) {
            let _ = coordinator.mailbox.send(mail);
        }
    }

    /// The statistics of each coordinator.
    pub async fn group_stats(&self) -> Vec<GroupStats> {
        let mut answers = Vec::new();
        {
            let coordinators = self.coordinators.read();
            for coordinator in coordinators.values() {
                let (reply, answer) = oneshot::channel();
                let _ = coordinator.mailbox.send(Mail::GroupStats(reply));
                answers.push(answer);
            }
        }
        // coordinators that have stopped meanwhile do not reply
        futures::future::join_all(answers).await.into_iter().flatten().collect()
    }

    /// The committed offsets of one coordinator's groups.
    pub async fn topic_offsets(&self, index: PartitionIndex) -> Vec<TopicOffsets> {
        let (reply, answer) = oneshot::channel();
        self.send(index, Mail::TopicOffsets(reply));
        answer.await.unwrap_or_default()
    }

    /// The partitions of `__consumer_offsets` that this broker coordinates.
    #[must_use]
    pub fn partitions(&self) -> Vec<PartitionIndex> {
        self.coordinators.read().keys().copied().collect()
    }
}

fn led_partitions(me: BrokerId, shards: &Shards, image: &Image) -> BTreeMap<PartitionIndex, GroupLog> {
    let Some(topic) = image.topic(CONSUMER_OFFSETS) else { return BTreeMap::new() };
    let led = topic.indexed().filter(|(_, partition)| partition.leader == me);
    led.map(|(index, partition)| {
        let id = TopicIdPartition { topic: topic.id, partition: index };
        let shard = shards.get(shards.index_of(id)).clone();
        (index, GroupLog { shard, id, epoch: partition.leader_epoch })
    })
    .collect()
}

fn config(settings: &Settings) -> GroupConfig {
    let default = GroupConfig::default();
    let millis = |name, default| settings.number(name).map_or(default, Duration::from_millis);
    GroupConfig {
        min_session_timeout: millis("group.min.session.timeout.ms", default.min_session_timeout),
        max_session_timeout: millis("group.max.session.timeout.ms", default.max_session_timeout),
        initial_rebalance_delay: millis("group.initial.rebalance.delay.ms", default.initial_rebalance_delay),
        max_size: settings.number("group.max.size").unwrap_or(default.max_size),
        offset_metadata_max_size: settings
            .number("offset.metadata.max.bytes")
            .unwrap_or(default.offset_metadata_max_size),
        offsets_retention: settings
            .number("offsets.retention.minutes")
            .map_or(default.offsets_retention, |minutes: u64| Duration::from_secs(60 * minutes)),
        offsets_retention_check_interval: millis(
            "offsets.retention.check.interval.ms",
            default.offsets_retention_check_interval,
        ),
        commit_timeout: millis("offsets.commit.timeout.ms", default.commit_timeout),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_has_no_partition_before_the_topic_is_published() {
        assert_eq!(Groups::partition_of(&Image::default(), "group"), None);
    }
}
