//! OffsetForLeaderEpoch (KIP-101, KIP-320): the end offset of a leader epoch. Clients and followers detect a truncated log with it.

use crate::{api::call::Call, state::RequiredRole};
use klamm_partition::Shard;
use klamm_protocol::{
    ErrorCode, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult},
};
use klamm_security::acl::Operation;
use klamm_types::{LeaderEpoch, Offset, PartitionIndex, TopicIdPartition};
use std::sync::Arc;

struct EpochQuery {
    current_leader_epoch: LeaderEpoch,
    epoch: LeaderEpoch,
}

pub async fn handle(call: Arc<Call>, request: OffsetForLeaderEpochRequest) -> OffsetForLeaderEpochResponse {
    let mut items = Vec::new();
    let is_replica = call.may_on_cluster(Operation::ClusterAction);
    for topic in &request.topics {
        for partition in &topic.partitions {
            let index = PartitionIndex(partition.partition);
            let allowed =
                if is_replica { Ok(()) } else { call.check_topic(Operation::Describe, &topic.topic) };
            let local = allowed
                .and_then(|()| call.broker.partition_by_name(&topic.topic, index, RequiredRole::Leader));
            let query = EpochQuery {
                current_leader_epoch: LeaderEpoch(partition.current_leader_epoch),
                epoch: LeaderEpoch(partition.leader_epoch),
            };
            items.push((local, query));
        }
    }
    let mut outcomes = call.broker.shards.run_on_partitions(items, find).await.into_iter();
    let topics = request.topics.iter().map(|topic| OffsetForLeaderTopicResult {
        topic: topic.topic.clone(),
        partitions: topic
            .partitions
            .iter()
            .zip(outcomes.by_ref())
            .map(|(partition, outcome)| match outcome {
                Ok((epoch, end)) => EpochEndOffset {
                    partition: partition.partition,
                    leader_epoch: epoch.0,
                    end_offset: end.0,
                    ..Default::default()
                },
                Err(error) => EpochEndOffset {
                    error_code: error.code(),
                    partition: partition.partition,
                    leader_epoch: LeaderEpoch::NONE.0,
                    end_offset: Offset::NONE.0,
                },
            })
            .collect(),
    });
    OffsetForLeaderEpochResponse { topics: topics.collect(), ..Default::default() }
}

fn find(
    shard: &mut Shard,
    partition: TopicIdPartition,
    query: EpochQuery,
) -> Result<(LeaderEpoch, Offset), ErrorCode> {
    Ok(shard.leader(partition, query.current_leader_epoch)?.end_of_epoch(query.epoch))
}
