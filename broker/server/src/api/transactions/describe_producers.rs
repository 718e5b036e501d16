//! DescribeProducers (KIP-664): the idempotent and transactional producers of partitions. `kafka-transactions` finds hanging transactions with
//! it.

use crate::{api::call::Call, state::RequiredRole};
use klamm_log::ProducerEntry;
use klamm_partition::Shard;
use klamm_protocol::{
    DescribeProducersRequest, DescribeProducersResponse, ErrorCode,
    describe_producers_request::TopicRequest,
    describe_producers_response::{PartitionResponse, ProducerState, TopicResponse},
};
use klamm_security::acl::Operation;
use klamm_types::{LeaderEpoch, PartitionIndex, ProducerId, Sequence, TopicIdPartition};
use std::{collections::BTreeSet, sync::Arc};

pub async fn handle(call: Arc<Call>, mut request: DescribeProducersRequest) -> DescribeProducersResponse {
    // a partition may have many producers, so it is described once
    let mut seen = BTreeSet::new();
    for topic in &mut request.topics {
        topic.partition_indexes.retain(|index| seen.insert((topic.name.clone(), *index)));
    }
    let named = request
        .topics
        .iter()
        .flat_map(|topic| topic.partition_indexes.iter().map(move |index| (topic, index)));
    let local = |(topic, index): (&TopicRequest, &i32)| {
        let allowed = call.check_topic(Operation::Read, &topic.name);
        let find =
            |()| call.broker.partition_by_name(&topic.name, PartitionIndex(*index), RequiredRole::Replica);
        (allowed.and_then(find), ())
    };
    let items = named.map(local).collect();
    let mut outcomes = call.broker.shards.run_on_partitions(items, describe).await.into_iter();
    let topics = request.topics.iter().map(|topic| TopicResponse {
        name: topic.name.clone(),
        partitions: topic
            .partition_indexes
            .iter()
            .zip(outcomes.by_ref())
            .map(|(index, outcome)| PartitionResponse {
                partition_index: *index,
                error_code: outcome.as_ref().err().copied().unwrap_or(ErrorCode::None).code(),
                active_producers: outcome.unwrap_or_default(),
                ..Default::default()
            })
            .collect(),
    });
    DescribeProducersResponse { topics: topics.collect(), ..Default::default() }
}

fn describe(shard: &mut Shard, partition: TopicIdPartition, (): ()) -> Result<Vec<ProducerState>, ErrorCode> {
    let replica = shard.replica(partition, LeaderEpoch::NONE)?;
    Ok(replica.log().producers().map(|(id, entry)| producer(id, entry)).collect())
}

fn producer(id: ProducerId, entry: &ProducerEntry) -> ProducerState {
    ProducerState {
        producer_id: id.0,
        producer_epoch: i32::from(entry.epoch.0),
        last_sequence: entry.batches.last().map_or(Sequence::NONE, |batch| batch.last_sequence).0,
        last_timestamp: entry.last_timestamp.0,
        coordinator_epoch: entry.coordinator_epoch,
        current_txn_start_offset: entry.transaction_start.map_or(-1, |start| start.0),
    }
}
