//! ListOffsets: the offset for a timestamp, or the start or end of the log. It also measures a [`Backlog`].

use crate::{api::call::Call, state::RequiredRole};
use klamm_client::Backlog;
use klamm_monitor::lag::measure_backlogs;
use klamm_partition::{ANY_REPLICA, ArchivedRange, Shard, TimestampAndOffset};
use klamm_protocol::{
    ErrorCode, ListOffsetsRequest, ListOffsetsResponse,
    list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse},
};
use klamm_security::acl::Operation;
use klamm_storage::Limit;
use klamm_types::{LeaderEpoch, Offset, PartitionIndex, Str, TopicIdPartition, Wall};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// The first version whose response has the leader epoch (KIP-320).
const EPOCHS_FROM: i16 = 4;

/// The first version whose clients know `OFFSET_NOT_AVAILABLE` (KIP-207).
const NOT_AVAILABLE_FROM: i16 = 5;

/// The replica id of consumers.
const CONSUMER: i32 = -1;

/// The timestamps with a special meaning, and the first versions that have them: latest, earliest, the greatest timestamp (KIP-734), and
/// three for tiered storage.
const SPECIAL_FROM: [(i64, i16); 6] = [(-1, 1), (-2, 1), (-3, 7), (-4, 8), (-5, 9), (-6, 11)];

/// The longest wait for the bucket, as Kafka's `remote.list.offsets.request.timeout.ms`.
const BUCKET_WAIT_MAX: Duration = Duration::from_secs(30);

/// The timestamps that ask for the start of the log, which no new record changes.
const STARTS: [Wall; 2] = [Wall(-2), Wall(-4)];

/// A burst with `acks=1` can be many seconds ahead of the disk. Java clients give up a request after 30 s.
const DISK_WAIT_MAX: Duration = Duration::from_secs(25);

/// The query for one partition.
struct OffsetQuery {
    timestamp: Wall,
    current_leader_epoch: LeaderEpoch,
    limit: Limit,
    role: RequiredRole,
}

pub async fn handle(call: Arc<Call>, request: ListOffsetsRequest) -> ListOffsetsResponse {
    if let Some(response) = list_backlogs(&call, &request).await {
        return response;
    }
    let is_allowed = request.replica_id < 0 || call.is_between_brokers();
    let role = if request.replica_id == ANY_REPLICA { RequiredRole::Replica } else { RequiredRole::Leader };
    let limit = match (request.replica_id, request.isolation_level) {
        (CONSUMER, 1) => Limit::LastStable,
        (CONSUMER, _) => Limit::HighWatermark,
        _ => Limit::End,
    };
    let repeated = repeated_partitions(&request);
    let mut items = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            let local = if !is_allowed {
                Err(ErrorCode::TopicAuthorizationFailed)
            } else if repeated.contains(&(&topic.name, partition.partition_index)) {
                Err(ErrorCode::InvalidRequest)
            } else if !is_supported(call.version, partition.timestamp) {
                Err(ErrorCode::UnsupportedVersion)
            } else {
                let index = PartitionIndex(partition.partition_index);
                let allowed = call.check_topic(Operation::Describe, &topic.name);
                allowed.and_then(|()| call.broker.partition_by_name(&topic.name, index, role))
            };
            let query = OffsetQuery {
                timestamp: Wall(partition.timestamp),
                current_leader_epoch: LeaderEpoch(partition.current_leader_epoch),
                limit,
                role,
            };
            items.push((local, query));
        }
    }

    if items.iter().any(|(_, query)| !STARTS.contains(&query.timestamp)) {
        let (world, deadline) = (&call.broker.node.world, call.arrived.plus(DISK_WAIT_MAX));
        let late = ErrorCode::OffsetNotAvailable;
        Box::pin(call.broker.shards.wait_for_own_disks(world, &mut items, deadline, late)).await;
    }

    let local = call.broker.shards.run_on_partitions(items, find).await;
    let mut outcomes = Box::pin(search_bucket(&call, &request, local)).await.into_iter();
    let topics = request.topics.iter().map(|topic| ListOffsetsTopicResponse {
        name: topic.name.clone(),
        partitions: topic
            .partitions
            .iter()
            .zip(outcomes.by_ref())
            .map(|(partition, outcome)| response(call.version, partition.partition_index, outcome))
            .collect(),
    });
    ListOffsetsResponse { topics: topics.collect(), ..Default::default() }
}

/// Answers a request that asks for backlogs only.
async fn list_backlogs(call: &Call, request: &ListOffsetsRequest) -> Option<ListOffsetsResponse> {
    let count: usize = request.topics.iter().map(|topic| topic.partitions.len()).sum();
    let mut queries = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            let offset = Backlog::requested_offset(partition.timestamp)?;
            let allowed = if count > Backlog::QUERIES_MAX {
                Err(ErrorCode::InvalidRequest)
            } else {
                call.check_topic(Operation::Describe, &topic.name)
            };
            let index = PartitionIndex(partition.partition_index);
            let local = allowed
                .and_then(|()| call.broker.partition_by_name(&topic.name, index, RequiredRole::Leader));
            queries.push((local, offset));
        }
    }
    let mut outcomes = measure_backlogs(&*call.broker, queries).await.into_iter();
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().zip(outcomes.by_ref()).map(|(one, outcome)| match outcome {
            Ok(backlog) if call.version >= EPOCHS_FROM => backlog.encode(one.partition_index),
            Ok(backlog) => ListOffsetsPartitionResponse {
                leader_epoch: LeaderEpoch::NONE.0,
                ..backlog.encode(one.partition_index)
            },
            Err(code) => response(call.version, one.partition_index, Err(code)),
        });
        ListOffsetsTopicResponse { name: topic.name.clone(), partitions: partitions.collect() }
    });
    Some(ListOffsetsResponse { topics: topics.collect(), ..Default::default() })
}

/// The answer for the records on the disk, and the records before them.
type LocalAnswer = Result<(TimestampAndOffset, Option<ArchivedRange>), ErrorCode>;

async fn search_bucket(
    call: &Call,
    request: &ListOffsetsRequest,
    local: Vec<LocalAnswer>,
) -> Vec<Result<TimestampAndOffset, ErrorCode>> {
    let asked = u64::try_from(request.timeout_ms).ok().filter(|ms| *ms > 0).map(Duration::from_millis);
    let deadline = call.arrived.plus(asked.unwrap_or(BUCKET_WAIT_MAX));
    let times = request.topics.iter().flat_map(|topic| &topic.partitions).map(|one| Wall(one.timestamp));
    let (mut answers, mut searches) = (Vec::with_capacity(local.len()), Vec::new());
    for (slot, (answer, time)) in local.into_iter().zip(times).enumerate() {
        if let Ok((found, Some(range))) = answer.clone() {
            searches.push(Box::pin(async move {
                let search = klamm_tiering::find_offset(&*call.broker, &range, time, found);
                (slot, call.broker.node.world.deadline(deadline, search).await)
            }));
        }
        answers.push(answer.map(|(found, _)| found));
    }
    for (slot, found) in futures::future::join_all(searches).await {
        answers[slot] = found.unwrap_or(Err(ErrorCode::RequestTimedOut));
    }
    answers
}

fn find(shard: &mut Shard, partition: TopicIdPartition, query: OffsetQuery) -> LocalAnswer {
    let epoch = query.current_leader_epoch;
    let replica = match query.role {
        RequiredRole::Leader => shard.leader(partition, epoch),
        RequiredRole::InSync | RequiredRole::Replica => shard.replica(partition, epoch),
    };
    let replica = replica?;
    let needs_bucket = query.timestamp.0 >= 0 || [-3, -5, -6].contains(&query.timestamp.0);
    Ok((replica.find_offset(query.timestamp, query.limit)?, replica.archived().filter(|_| needs_bucket)))
}

/// The partitions that the request contains more than once.
fn repeated_partitions(request: &ListOffsetsRequest) -> BTreeSet<(&Str, i32)> {
    let mut known = BTreeSet::new();
    let partitions = request
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|partition| (&topic.name, partition.partition_index)));
    partitions.filter(|partition| !known.insert(*partition)).collect()
}

fn is_supported(version: i16, timestamp: i64) -> bool {
    timestamp >= 0 || SPECIAL_FROM.iter().any(|(special, from)| *special == timestamp && version >= *from)
}

fn response(
    version: i16,
    partition_index: i32,
    outcome: Result<TimestampAndOffset, ErrorCode>,
) -> ListOffsetsPartitionResponse {
    let blank = ListOffsetsPartitionResponse { partition_index, ..Default::default() };
    match outcome {
        Ok(found) => ListOffsetsPartitionResponse {
            timestamp: found.timestamp.0,
            offset: found.offset.0,
            leader_epoch: if version >= EPOCHS_FROM { found.epoch.0 } else { LeaderEpoch::NONE.0 },
            ..blank
        },
        Err(error) => ListOffsetsPartitionResponse {
            error_code: for_version(version, error).code(),
            timestamp: -1,
            offset: Offset::NONE.0,
            ..blank
        },
    }
}

/// Replaces `OFFSET_NOT_AVAILABLE` for clients that do not know it. They retry after `LEADER_NOT_AVAILABLE`.
fn for_version(version: i16, error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::OffsetNotAvailable if version < NOT_AVAILABLE_FROM => ErrorCode::LeaderNotAvailable,
        error => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_protocol::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};

    #[test]
    fn special_timestamps_depend_on_the_version() {
        for (version, timestamp, expected) in
            [(1, 5, true), (1, -1, true), (6, -3, false), (7, -3, true), (10, -6, false), (11, -7, false)]
        {
            assert_eq!(is_supported(version, timestamp), expected, "version {version}, {timestamp}");
        }
    }

    #[test]
    fn repeated_partitions_are_found() {
        let topic = |name: &str, partitions: &[i32]| ListOffsetsTopic {
            name: name.into(),
            partitions: partitions
                .iter()
                .map(|index| ListOffsetsPartition { partition_index: *index, ..Default::default() })
                .collect(),
        };
        let topics = vec![topic("a", &[0, 1, 0, 0]), topic("b", &[1, 2]), topic("b", &[2])];
        let request = ListOffsetsRequest { topics, ..Default::default() };
        let found = repeated_partitions(&request);
        assert_eq!(found.into_iter().collect::<Vec<_>>(), [(&"a".into(), 0), (&"b".into(), 2)]);
    }
}
