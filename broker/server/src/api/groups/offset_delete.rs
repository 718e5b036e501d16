//! OffsetDelete (KIP-496): deletes committed offsets of a group.

use crate::api::call::Call;
use klamm_group::Request;
use klamm_protocol::{
    ErrorCode, OffsetDeleteRequest, OffsetDeleteResponse,
    offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic},
};
use klamm_security::acl::Operation;
use klamm_types::PartitionIndex;
use std::{collections::BTreeMap, sync::Arc};

pub async fn handle(call: Arc<Call>, mut request: OffsetDeleteRequest) -> OffsetDeleteResponse {
    if let Err(error) = call.check_group(Operation::Delete, &request.group_id) {
        return OffsetDeleteResponse { error_code: error.code(), ..Default::default() };
    }
    if request.group_id.is_empty() {
        // simple consumers may commit offsets without a group, but not delete them
        return OffsetDeleteResponse { error_code: ErrorCode::InvalidGroupId.code(), ..Default::default() };
    }
    let image = call.broker.metadata.image();
    let mut missing: Vec<OffsetDeleteResponseTopic> = Vec::new();
    for topic in &mut request.topics {
        let mut partitions = Vec::new();
        topic.partitions.retain(|partition| {
            let index = partition.partition_index;
            let exists = image.partition(&topic.name, PartitionIndex(index)).is_some();
            let allowed = call.check_topic(Operation::Read, &topic.name);
            let checked = allowed.and(if exists { Ok(()) } else { Err(ErrorCode::UnknownTopicOrPartition) });
            partitions.extend(checked.err().map(|error| OffsetDeleteResponsePartition {
                partition_index: index,
                error_code: error.code(),
            }));
            checked.is_ok()
        });
        if !partitions.is_empty() {
            missing.push(OffsetDeleteResponseTopic { name: topic.name.clone(), partitions });
        }
    }
    request.topics.retain(|topic| !topic.partitions.is_empty());
    let group = request.group_id.clone();
    let mut response: OffsetDeleteResponse = call.ask_group(&group, Request::DeleteOffsets(request)).await;
    if response.error_code == 0 {
        let mut places: BTreeMap<_, usize> =
            response.topics.iter().map(|one| one.name.clone()).zip(0..).collect();
        for topic in missing {
            let place = *places.entry(topic.name.clone()).or_insert(response.topics.len());
            match response.topics.get_mut(place) {
                Some(other) => other.partitions.extend(topic.partitions),
                None => response.topics.push(topic),
            }
        }
    }
    response
}
