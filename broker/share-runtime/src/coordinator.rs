//! Connects the share coordinator's machine with `__share_group_state`.

use klamm_coordinator_runtime::{CoordinatorLog, Service};
use klamm_metadata::decide::SHARE_GROUP_STATE;
use klamm_partition::{Interest, PartitionKey, Reader, ShardHandle};
use klamm_protocol::ErrorCode;
use klamm_settings::{Settings, keys};
use klamm_share::{CoordinatorConfig, Prune, ShareCoordinator};
use klamm_types::{Offset, Str, TopicIdPartition};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

pub(super) struct ShareService {
    config: CoordinatorConfig,
    /// The log thread of each partition that has had a coordinator.
    shards: Mutex<BTreeMap<TopicIdPartition, ShardHandle>>,
}

impl ShareService {
    pub(super) fn new(settings: &Settings) -> Self {
        let config = CoordinatorConfig {
            updates_per_snapshot: settings.read(keys::SHARE_COORDINATOR_SNAPSHOT_UPDATE_RECORDS_PER_SNAPSHOT),
            write_timeout: settings.read(keys::SHARE_COORDINATOR_WRITE_TIMEOUT_MS),
            prune_interval: settings.read(keys::SHARE_COORDINATOR_STATE_TOPIC_PRUNE_INTERVAL_MS),
            cold_interval: settings.read(keys::SHARE_COORDINATOR_COLD_PARTITION_SNAPSHOT_INTERVAL_MS),
        };
        Self { config, shards: Mutex::default() }
    }
}

impl Service for ShareService {
    type Machine = ShareCoordinator;
    const TOPIC: &'static str = SHARE_GROUP_STATE;

    fn create_machine(&self, log: &CoordinatorLog) -> ShareCoordinator {
        self.shards.lock().insert(log.id, log.shard.clone());
        ShareCoordinator::new(self.config, (log.id, log.epoch))
    }

    fn send(&self, prune: Prune) -> impl Future<Output = Result<Offset, ErrorCode>> + Send + 'static {
        let Prune { log: (id, epoch), before } = prune;
        let shard = self.shards.lock().get(&id).cloned().expect("its machine was created here");
        async move {
            let pruned = shard.ask(move |shard| {
                let high_watermark = shard.leader(id, epoch)?.log().high_watermark();
                if let Some(before) = before {
                    // nobody waits until the followers have deleted the records too
                    shard.delete_records(
                        id,
                        before,
                        &Interest::new(&Arc::default(), key_of(id), Reader::Deleter),
                    )?;
                }
                Ok(high_watermark)
            });
            pruned.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower))
        }
    }

    fn observe_load(&self, log: &CoordinatorLog, machine: &ShareCoordinator, _: Duration) {
        let (partition, unreadable) = (log.id.partition, machine.unreadable_records());
        if unreadable > 0 {
            tracing::warn!(
                target: "klamm_server::share::coordinator",
                %partition, unreadable, "unreadable records of __share_group_state are ignored and kept"
            );
        }
    }
}

pub(super) fn key_of(id: TopicIdPartition) -> PartitionKey {
    PartitionKey { id: id.topic, name: Str::default(), partition: id.partition }
}
