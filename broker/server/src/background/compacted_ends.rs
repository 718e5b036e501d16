//! Replicas ask each other how far they have compacted their logs (ADR 63).
//!
//! The question is a DescribeConfigs request for the defaults of all brokers. Its first key is [`QUESTION`], and each
//! further one is `TOPIC-ID:PARTITION`. The answer repeats the first key, and has the value `OFFSET PARTITION-EPOCH`
//! for each log that the broker has. A leader with a backup adds `TOPIC-ID:PARTITION:backup` with the value
//! `OFFSET LEADER-EPOCH`. Apache Kafka and earlier versions know no such settings, and answer with none.

use crate::state::{Broker, RequiredRole};
use klamm_log::ReplicaProgress;
use klamm_metadata::{Image, Partition, ResourceKind};
use klamm_partition::{BackupEnd, CompactedLog, Shard};
use klamm_protocol::{
    DescribeConfigsRequest, DescribeConfigsResponse, ErrorCode,
    describe_configs_request::DescribeConfigsResource,
    describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult},
};
use klamm_types::{BrokerId, LeaderEpoch, Offset, PartitionIndex, Str, TopicId, TopicIdPartition};
use std::{collections::BTreeMap, time::Duration};

const QUESTION: &str = "klamm.compacted.ends";
const BACKUP_SUFFIX: &str = ":backup";

/// Compaction goes on without the answer after this time.
const ANSWER_MAX: Duration = Duration::from_secs(5);

struct CompactedEnd {
    offset: Offset,
    partition_epoch: i32,
}

enum Answer {
    Reported {
        ends: BTreeMap<TopicIdPartition, CompactedEnd>,
        backups: BTreeMap<TopicIdPartition, BackupEnd>,
    },
    /// The broker does not know the question.
    Unsupported,
}

/// The answers of the brokers that have given one.
pub(super) struct CompactedEnds(BTreeMap<BrokerId, Answer>);

impl CompactedEnds {
    /// Asks the other replicas of these partitions, with one request for each broker.
    pub(super) async fn ask(broker: &Broker, logs: &[TopicIdPartition]) -> Self {
        let image = broker.metadata.image();
        let mut questions = BTreeMap::<BrokerId, Vec<Str>>::new();
        for id in logs {
            for replica in partition_of(&image, *id).iter().flat_map(|partition| &partition.replicas) {
                if *replica != broker.node.id && image.broker(*replica).is_some_and(|one| !one.fenced) {
                    questions.entry(*replica).or_insert_with(|| vec![QUESTION.into()]).push(format_key(*id));
                }
            }
        }

        let asked = questions.into_iter().map(|(peer, keys)| ask_broker(broker, peer, keys));
        Self(futures::future::join_all(asked).await.into_iter().flatten().collect())
    }

    /// `partition` must be from an image that was read after the answers had arrived.
    pub(super) fn progress(
        &self,
        replica: BrokerId,
        id: TopicIdPartition,
        partition: &Partition,
    ) -> ReplicaProgress {
        match self.0.get(&replica) {
            Some(Answer::Reported { ends, .. }) => match ends.get(&id) {
                // with later metadata, it may have served a new replica that this broker has not asked
                Some(end) if end.partition_epoch <= partition.partition_epoch => {
                    ReplicaProgress::Compacted(end.offset)
                }
                _ => ReplicaProgress::Unknown,
            },
            Some(Answer::Unsupported) if partition.isr.contains(&replica) => ReplicaProgress::InSync,
            _ => ReplicaProgress::Unknown,
        }
    }

    /// The end of the backup according to the present leader, which may be this broker. An earlier leader does not know
    /// whether its successor uploads the log again.
    pub(super) fn backup_end(&self, own: &CompactedLog, partition: &Partition) -> Option<Offset> {
        let reported = match self.0.get(&partition.leader) {
            Some(Answer::Reported { backups, .. }) => backups.get(&own.id).copied(),
            Some(Answer::Unsupported) | None => own.backup_end,
        };

        reported.filter(|end| end.epoch == partition.leader_epoch).map(|end| end.offset)
    }
}

async fn ask_broker(broker: &Broker, peer: BrokerId, keys: Vec<Str>) -> Option<(BrokerId, Answer)> {
    let resource = DescribeConfigsResource {
        resource_type: ResourceKind::Broker.wire(),
        resource_name: Str::default(),
        configuration_keys: Some(keys),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let response = broker.links.request(broker, peer, &request, broker.node.now().plus(ANSWER_MAX)).await;
    let response = response.inspect_err(|error| tracing::debug!(%peer, %error, "a replica does not answer"));
    let entries = response.ok()?.results.pop()?.configs;

    if entries.first().is_some_and(|first| first.name == QUESTION) {
        let ends = entries.iter().filter_map(parse_compacted_end).collect();
        let backups = entries.iter().filter_map(parse_backup_end).collect();
        return Some((peer, Answer::Reported { ends, backups }));
    }
    // only the ISR speaks for this replica, and without a session the known one may be old
    (!broker.session.has_expired(broker.node.now())).then_some((peer, Answer::Unsupported))
}

/// Returns the keys of the partitions, if the request is this question.
pub fn question_of(request: &DescribeConfigsRequest) -> Option<&[Str]> {
    let [resource] = &request.resources[..] else { return None };
    let (first, partitions) = resource.configuration_keys.as_deref()?.split_first()?;
    (resource.resource_type == ResourceKind::Broker.wire() && *first == QUESTION).then_some(partitions)
}

/// Answers for the partitions with these keys. The caller checks the permission.
pub async fn answer(broker: &Broker, keys: &[Str]) -> DescribeConfigsResponse {
    let ids = keys.iter().filter_map(|key| parse_key(key));
    let local = ids.map(|id| (broker.partition_by_id(id.topic.0, id.partition, RequiredRole::Replica), ()));
    let local: Vec<_> = local.collect();
    let ends = broker.shards.run_on_partitions(local, read_compacted_end).await;

    let image = broker.metadata.image();
    let mut configs = vec![DescribeConfigsResourceResult { name: QUESTION.into(), ..Default::default() }];
    for (id, offset, backup) in ends.into_iter().flatten() {
        let Some(partition) = partition_of(&image, id) else { continue };
        let key = format_key(id);
        if let Some(backup) = backup.filter(|backup| backup.epoch == partition.leader_epoch) {
            configs.push(entry(format!("{key}{BACKUP_SUFFIX}").into(), backup.offset, backup.epoch.0));
        }
        configs.push(entry(key, offset, partition.partition_epoch));
    }

    let result =
        DescribeConfigsResult { resource_type: ResourceKind::Broker.wire(), configs, ..Default::default() };
    DescribeConfigsResponse { results: vec![result], ..Default::default() }
}

fn read_compacted_end(
    shard: &mut Shard,
    id: TopicIdPartition,
    (): (),
) -> Result<(TopicIdPartition, Offset, Option<BackupEnd>), ErrorCode> {
    let (end, backup) = shard.compacted_end(id).ok_or(ErrorCode::KafkaStorageError)?;
    Ok((id, end, backup))
}

pub(super) fn partition_of(image: &Image, id: TopicIdPartition) -> Option<&Partition> {
    Some(image.topic_by_id(id.topic)?.partition(id.partition)?)
}

fn format_key(id: TopicIdPartition) -> Str {
    format!("{}:{}", id.topic, id.partition).into()
}

fn parse_key(key: &str) -> Option<TopicIdPartition> {
    let (topic, partition) = key.split_once(':')?;
    Some(TopicIdPartition {
        topic: TopicId(topic.parse().ok()?),
        partition: PartitionIndex(partition.parse().ok()?),
    })
}

fn entry(name: Str, offset: Offset, epoch: i32) -> DescribeConfigsResourceResult {
    let value = Some(format!("{offset} {epoch}").into());
    DescribeConfigsResourceResult { name, value, ..Default::default() }
}

fn parse_value(entry: &DescribeConfigsResourceResult) -> Option<(Offset, i32)> {
    let (offset, epoch) = entry.value.as_deref()?.split_once(' ')?;
    Some((Offset(offset.parse().ok()?), epoch.parse().ok()?))
}

fn parse_compacted_end(entry: &DescribeConfigsResourceResult) -> Option<(TopicIdPartition, CompactedEnd)> {
    let (offset, partition_epoch) = parse_value(entry)?;
    Some((parse_key(&entry.name)?, CompactedEnd { offset, partition_epoch }))
}

fn parse_backup_end(entry: &DescribeConfigsResourceResult) -> Option<(TopicIdPartition, BackupEnd)> {
    let id = parse_key(entry.name.strip_suffix(BACKUP_SUFFIX)?)?;
    let (offset, epoch) = parse_value(entry)?;
    Some((id, BackupEnd { offset, epoch: LeaderEpoch(epoch) }))
}
