//! The replicas that this broker hosts, by the metadata.

use crate::mutants;
use crate::state::Node;
use klamm_log::{CleanupPolicy, LogConfig, LogCut, Mirroring, RestoredLog, RetentionFrom, Tiering};
use klamm_metadata::{
    Delta, Image, Partition, Resource, ResourceKind, Topic,
    decide::{
        Origin, RestoredPartition, hidden, is_internal, restored_at,
        standby::{Cut, Mirror, Stage},
        waits_for_disk,
    },
};
use klamm_partition::{Assignment, ReplicaSpec, Role};
use klamm_replication::{Durability, Leadership, Member, PartitionEpoch, ReplicaSettings};
use klamm_settings::{TimestampType, TopicSettings, keys};
use klamm_types::{BrokerId, CutTopic, PartitionIndex, TopicId, TopicIdPartition, TopicPartition};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The replicas of this broker in one image.
pub(crate) struct LocalReplicas<'a> {
    pub node: &'a Node,
    pub image: &'a Image,
    /// True if the image contains the registration of this process.
    pub is_registered: bool,
    /// True if the durability of any partition may differ from that in the last image.
    pub has_new_durability: bool,
}

impl LocalReplicas<'_> {
    /// The partitions of deleted topics, and those whose replica has moved to another broker.
    pub fn removed(&self, delta: &Delta) -> Vec<TopicIdPartition> {
        let deleted = delta.deleted.values().flat_map(|topic| {
            topic.indexed().map(|(partition, _)| TopicIdPartition { topic: topic.id, partition })
        });
        let changed = delta.partitions.iter().flat_map(|(id, indexes)| {
            indexes.iter().map(|index| TopicIdPartition { topic: *id, partition: *index })
        });
        let moved_away = changed.filter(|id| {
            let topic = self.image.topic_by_id(id.topic);
            let partition = topic.and_then(|topic| topic.partition(id.partition));
            partition.is_some_and(|partition| !partition.replicas.contains(&self.node.id))
        });
        deleted.chain(moved_away).collect()
    }

    /// The replicas whose leadership, settings or brokers have changed.
    pub fn changed(&self, delta: &Delta) -> Vec<ReplicaSpec> {
        let mut changed: BTreeMap<TopicId, BTreeSet<PartitionIndex>> = delta.partitions.clone();
        for topic in self.configured(delta) {
            changed.entry(topic.id).or_default().extend(topic.indexed().map(|(index, _)| index));
        }
        for (topic, index) in self.led_with(&delta.brokers) {
            changed.entry(topic).or_default().insert(index);
        }
        let mut replicas = Vec::new();
        for (id, partitions) in changed {
            let Some(topic) = self.image.topic_by_id(id) else { continue };
            let settings = self.node.topic_settings(self.image, topic);
            let config = LogConfig { mirroring: self.mirroring(topic), ..self.log_config(&settings) };
            let config = Arc::new(self.keeping_records(config, topic));
            for index in partitions {
                let is_local = |one: &&Arc<Partition>| one.replicas.contains(&self.node.id);
                let Some(partition) = topic.partition(index).filter(is_local) else { continue };
                replicas.push(ReplicaSpec {
                    id: TopicIdPartition { topic: id, partition: index },
                    name: TopicPartition { topic: topic.name.clone(), partition: index },
                    role: self.role(partition),
                    assignment: self.assignment(partition),
                    settings: self.replica_settings(&topic.name, &settings, index, partition),
                    config: self.with_cut(self.with_restored(&config, topic, index), topic, index),
                });
            }
        }
        replicas
    }

    /// The topics whose settings have changed. The defaults of all topics are settings of brokers.
    fn configured(&self, delta: &Delta) -> Vec<&Arc<Topic>> {
        if self.has_new_durability || delta.configs.iter().any(|one| one.kind == ResourceKind::Broker) {
            return self.image.topics().collect();
        }
        delta.configs.iter().filter_map(|resource| self.image.topic(&resource.name)).collect()
    }

    /// Returns true if a changed partition has a replica here that is outside of its ISR.
    pub fn is_out_of_sync(&self, delta: &Delta) -> bool {
        let me = &self.node.id;
        let mut changed = delta.partitions.iter().flat_map(|(id, indexes)| {
            let topic = self.image.topic_by_id(*id);
            indexes.iter().filter_map(move |index| topic?.partition(*index))
        });
        changed.any(|partition| partition.replicas.contains(me) && !partition.isr.contains(me))
    }

    fn mirroring(&self, topic: &Topic) -> Mirroring {
        match Mirror::of(self.image, &topic.name).map(|mirror| mirror.stage) {
            None if Mirror::is_malformed(self.image, &topic.name) => Mirroring::Frozen,
            None | Some(Stage::Promoted) => Mirroring::Off,
            Some(Stage::Following | Stage::Saving) => Mirroring::Following,
            Some(Stage::Promoting | Stage::FailingOver | Stage::Rejoining | Stage::Saved) => {
                Mirroring::Frozen
            }
            Some(Stage::Aborting) => Mirroring::Aborting,
            Some(Stage::Demoted) => Mirroring::Demoted,
        }
    }

    /// With a malformed hidden setting it is unknown which records are only in the bucket, and since when retention
    /// counts. So the log deletes nothing, and keeps its start in the bucket.
    fn keeping_records(&self, mut config: LogConfig, topic: &Topic) -> LogConfig {
        if hidden::check_topic(self.image, &topic.name).is_err() {
            config.cleanup_policy = CleanupPolicy { delete: false, compact: false };
            config.tiering = Tiering { is_enabled: true, is_paused: true, ..config.tiering };
        }
        config
    }

    /// A log that is copied to the disks forgets its restore when that has ended, so that no leader waits for the
    /// source.
    fn with_restored(&self, config: &Arc<LogConfig>, topic: &Topic, index: PartitionIndex) -> Arc<LogConfig> {
        let settings = self.image.config(&Resource::topic(topic.name.clone()));
        let Some(partition) = RestoredPartition::of(settings, index) else { return Arc::clone(config) };

        let RestoredPartition { start, end, newest, is_local, tail_end, .. } = partition;
        let is_copying = Origin::of(self.image, topic.id).is_some()
            || hidden::check_topic(self.image, &topic.name).is_err();
        let restored = RestoredLog { start, end, newest, is_local, tail_end, is_copying };
        let restored = (is_copying || !is_local).then_some(restored);
        Arc::new(LogConfig { restored, restored_at: restored_at(settings), ..LogConfig::clone(config) })
    }

    /// A topic that saves the records of a cut has the same fact, and keeps them.
    fn with_cut(&self, config: Arc<LogConfig>, topic: &Topic, index: PartitionIndex) -> Arc<LogConfig> {
        match Cut::of(self.image, &topic.name, index).filter(|_| CutTopic::parse(&topic.name).is_none()) {
            Some(Cut { from, epoch, .. }) => {
                Arc::new(LogConfig { cut: Some(LogCut { from, epoch }), ..LogConfig::clone(&config) })
            }
            None => config,
        }
    }

    /// The led partitions with a replica on one of `brokers`. These brokers may join an ISR now, or may not any more.
    fn led_with(&self, brokers: &BTreeSet<BrokerId>) -> Vec<(TopicId, PartitionIndex)> {
        let others: BTreeSet<BrokerId> = brokers.iter().copied().filter(|id| *id != self.node.id).collect();
        if others.is_empty() {
            return Vec::new();
        }
        let all = self
            .image
            .topics()
            .flat_map(|topic| topic.indexed().map(move |(index, one)| (topic.id, index, one)));
        all.filter(|(_, _, one)| {
            one.leader == self.node.id && one.replicas.iter().any(|id| others.contains(id))
        })
        .map(|(topic, index, _)| (topic, index))
        .collect()
    }

    fn role(&self, partition: &Partition) -> Role {
        // After a restart the log may be shorter than that of the earlier process. This one must not lead on in the same epoch.
        let registered = self.is_registered || mutants::LeadWithOldBrokerEpoch.active();
        if partition.leader == self.node.id && registered {
            return Role::Leader(leadership(self.image, partition));
        }
        let leader = Some(partition.leader).filter(|id| partition.has_leader() && *id != self.node.id);
        Role::Follower { epoch: partition.leader_epoch, leader }
    }

    fn assignment(&self, partition: &Partition) -> Assignment {
        let me = &self.node.id;
        if !partition.adding.contains(me) {
            Assignment::Settled
        } else if partition.isr.contains(me) || partition.elr.contains(me) {
            Assignment::Copied
        } else {
            Assignment::Copying
        }
    }

    fn replica_settings(
        &self,
        topic: &str,
        settings: &TopicSettings,
        index: PartitionIndex,
        partition: &Partition,
    ) -> ReplicaSettings {
        let is_synced = waits_for_disk(self.image, settings, partition);
        ReplicaSettings {
            min_in_sync: u32::try_from(settings.min_insync_replicas).unwrap_or(1),
            durability: if is_synced { Durability::Fsync } else { Durability::Replicated },
            lag_max: self.node.settings.read(keys::REPLICA_LAG_TIME_MAX_MS),
            fetch_wait_max: self.node.settings.read(keys::REPLICA_FETCH_WAIT_MAX_MS),
            through_bucket: crate::transit::applies_to(&self.node.settings, topic, settings),
            throttled_leader: settings.throttled_leaders.names(index, self.node.id),
            throttled_follower: settings.throttled_followers.names(index, self.node.id),
            has_coordinator: is_internal(topic),
        }
    }

    fn log_config(&self, settings: &TopicSettings) -> LogConfig {
        let bytes = |value: i32| u32::try_from(value).unwrap_or(0);
        let jitter_ms = match settings.segment_jitter_ms {
            0 => 0,
            most => (self.node.world.random_u64() % most.unsigned_abs()) as i64,
        };
        LogConfig {
            segment_bytes: bytes(settings.segment_bytes),
            segment_ms: settings.segment_ms,
            segment_jitter_ms: jitter_ms,
            segment_index_bytes: bytes(settings.segment_index_bytes),
            index_interval_bytes: bytes(settings.index_interval_bytes),
            flush_messages: settings.flush_messages,
            flush_ms: settings.flush_ms,
            retention_ms: settings.retention_ms,
            retention_from: match settings.retains_from_timestamp {
                true => RetentionFrom::Timestamp,
                false => RetentionFrom::Append,
            },
            retention_bytes: settings.retention_bytes,
            max_message_bytes: bytes(settings.max_message_bytes),
            message_timestamp_type: match settings.timestamp_type {
                TimestampType::CreateTime => klamm_records::TimestampType::CreateTime,
                TimestampType::LogAppendTime => klamm_records::TimestampType::LogAppendTime,
            },
            cleanup_policy: CleanupPolicy { delete: settings.delete, compact: settings.compact },
            min_cleanable_dirty_ratio: settings.min_cleanable_dirty_ratio,
            min_compaction_lag_ms: settings.min_compaction_lag_ms,
            max_compaction_lag_ms: settings.max_compaction_lag_ms,
            delete_retention_ms: settings.delete_retention_ms,
            checks_reads: self.node.settings.read(keys::KLAMM_CHECK_READS),
            tiering: Tiering {
                is_enabled: settings.is_tiered,
                is_paused: settings.remote_log_copy_disable,
                deletes_on_disable: settings.remote_log_delete_on_disable,
                is_excluded_from_backup: settings.is_excluded_from_backup,
                local_retention_ms: settings.local_retention_ms,
                local_retention_bytes: settings.local_retention_bytes,
            },
            restored: None,
            restored_at: None,
            mirroring: Mirroring::Off,
            cut: None,
            producers_max: self
                .image
                .layers(self.node.id, self.node.settings.values())
                .read(keys::KLAMM_MAX_PRODUCERS_PER_PARTITION) as usize,
            producer_id_expiration_ms: self
                .image
                .layers(self.node.id, self.node.settings.values())
                .read(keys::PRODUCER_ID_EXPIRATION_MS)
                .as_millis() as i64,
        }
    }
}

fn leadership(image: &Image, partition: &Partition) -> Leadership {
    let member = |id: &BrokerId| {
        let broker = image.broker(*id);
        Member {
            id: *id,
            epoch: broker.map(|broker| broker.epoch),
            eligible: broker.is_some_and(|broker| broker.is_active() && partition.is_online_on(broker)),
            adding: partition.adding.contains(id),
            may_lead: partition.elr.contains(id),
        }
    };
    Leadership {
        epoch: partition.leader_epoch,
        partition_epoch: PartitionEpoch(partition.partition_epoch),
        replicas: partition.replicas.iter().map(member).collect(),
        in_sync: partition.isr.clone(),
    }
}
