//! Results of requests that a broker has forwarded again, because an attempt got no answer.
//!
//! That attempt may have succeeded. The next one then fails although the client has asked only once: the topic exists
//! already, is gone, or has its partitions. The metadata does not say who has made a change. So such an error becomes a
//! success if the requested change has happened between the first attempt and now. Two clients that request the same
//! change during an election may therefore both succeed.

use super::create_topics::{created, hide_configs};
use crate::api::call::Call;
use klamm_metadata::{Image, Resource, Topic};
use klamm_protocol::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreateTopicsRequest, CreateTopicsResponse,
    DeleteTopicsResponse, ErrorCode, create_topics_request::CreatableTopic,
};
use klamm_security::acl::{Operation, ResourceType};
use klamm_types::{PartitionIndex, TopicId};
use std::{any::Any, collections::BTreeMap};

/// Corrects the response to a repeated request. `before` is the image from before its first attempt. The other
/// forwarded requests are left as they are.
pub fn correct(call: &Call, before: &Image, request: &dyn Any, response: &mut dyn Any) {
    let after = call.broker.metadata.image();
    if let Some((request, response)) = request.downcast_ref().zip(response.downcast_mut()) {
        correct_creations(call, before, &after, request, response);
    } else if let Some((request, response)) = request.downcast_ref().zip(response.downcast_mut()) {
        correct_partitions(before, &after, request, response);
    } else if let Some(response) = response.downcast_mut() {
        correct_deletions(call, before, response);
    }
}

fn correct_creations(
    call: &Call,
    before: &Image,
    after: &Image,
    request: &CreateTopicsRequest,
    response: &mut CreateTopicsResponse,
) {
    let node = &call.broker.node;
    let requested: BTreeMap<_, _> = request.topics.iter().map(|topic| (&topic.name, topic)).collect();
    for result in &mut response.topics {
        let Some((wanted, topic)) = requested.get(&result.name).zip(after.topic(&result.name)) else {
            continue;
        };
        if result.error_code == ErrorCode::TopicAlreadyExists.code()
            && !request.validate_only
            && before.topic_by_id(topic.id).is_none()
            && is_as_requested(after, topic, wanted)
        {
            *result = created(after, after.layers(node.id, node.settings.values()), &topic.name);
            hide_configs(call, result);
        }
    }
}

fn is_as_requested(image: &Image, topic: &Topic, wanted: &CreatableTopic) -> bool {
    // −1 leaves a number to the controller
    let fits = |wanted: i32, count: usize| wanted == -1 || usize::try_from(wanted) == Ok(count);
    let config = image.config(&Resource::topic(topic.name.clone()));
    fits(wanted.num_partitions, topic.partitions.len())
        && topic.partitions.iter().all(|one| fits(wanted.replication_factor.into(), one.replicas.len()))
        && [0, topic.partitions.len()].contains(&wanted.assignments.len())
        && wanted.assignments.iter().all(|one| has_replicas(topic, one.partition_index, &one.broker_ids))
        && wanted.configs.len() == config.len()
        && wanted.configs.iter().all(|one| config.get(&one.name) == one.value.as_ref())
}

fn has_replicas(topic: &Topic, index: i32, brokers: &[i32]) -> bool {
    topic.partition(PartitionIndex(index)).is_some_and(|one| one.replicas.iter().map(|id| &id.0).eq(brokers))
}

fn correct_partitions(
    before: &Image,
    after: &Image,
    request: &CreatePartitionsRequest,
    response: &mut CreatePartitionsResponse,
) {
    let requested: BTreeMap<_, _> = request.topics.iter().map(|topic| (&topic.name, topic)).collect();
    for result in &mut response.results {
        let Some((wanted, old)) = requested.get(&result.name).zip(before.topic(&result.name)) else {
            continue;
        };
        let Some(new) = after.topic_by_id(old.id) else { continue };
        let added = new.indexed().skip(old.partitions.len());
        let mut assigned = added.zip(wanted.assignments.iter().flatten());
        if result.error_code == ErrorCode::InvalidPartitions.code()
            && !request.validate_only
            && old.partitions.len() < new.partitions.len()
            && usize::try_from(wanted.count) == Ok(new.partitions.len())
            && assigned.all(|((index, _), one)| has_replicas(new, index.0, &one.broker_ids))
        {
            result.error_code = ErrorCode::None.code();
            result.error_message = None;
        }
    }
}

fn correct_deletions(call: &Call, before: &Image, response: &mut DeleteTopicsResponse) {
    for result in &mut response.responses {
        let topic = match (ErrorCode::from_code(result.error_code), &result.name) {
            (Some(ErrorCode::UnknownTopicOrPartition), Some(name)) => before.topic(name),
            (Some(ErrorCode::UnknownTopicId), _) => before.topic_by_id(TopicId(result.topic_id)),
            _ => None,
        };
        // the controller does not check this permission for a missing topic
        if let Some(topic) = topic
            && (call.may_on_cluster(Operation::Delete)
                || call.may(Operation::Delete, ResourceType::Topic, &topic.name))
        {
            result.name = Some(topic.name.clone());
            result.topic_id = topic.id.0;
            result.error_code = ErrorCode::None.code();
            result.error_message = None;
        }
    }
}
