//! OffsetFetch: the committed offsets of groups. Versions up to 7 return those of one group.

use super::forward::{FORWARD_MAX, to_coordinator};
use crate::api::{call::Call, limits::remove_repeated};
use klamm_group::Request;
use klamm_metadata::Image;
use klamm_protocol::{
    ErrorCode, OffsetFetchRequest, OffsetFetchResponse,
    offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
    offset_fetch_response::{
        OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
        OffsetFetchResponseTopic, OffsetFetchResponseTopics,
    },
};
use klamm_security::acl::Operation;
use klamm_types::{Str, TopicId, Uuid};
use std::{collections::BTreeSet, sync::Arc};

/// The first version with an error code for the group.
const GROUP_ERROR_FROM: i16 = 2;
/// The first version with several groups (KIP-709).
const BATCHED_FROM: i16 = 8;
/// The first version with topic ids (KIP-848).
const TOPIC_IDS_FROM: i16 = 10;

pub async fn handle(call: Arc<Call>, mut request: OffsetFetchRequest) -> OffsetFetchResponse {
    if call.version < BATCHED_FROM {
        return of_one_group(&call, request).await;
    }
    remove_repeated(&mut request.groups, |group| group.group_id.clone());
    let mut groups = Vec::with_capacity(request.groups.len());
    for group in request.groups {
        groups.push(fetch(&call, group, request.require_stable).await);
        if call.connection.hang_up.get().is_some() {
            break;
        }
    }
    OffsetFetchResponse { groups, ..Default::default() }
}

async fn fetch(
    call: &Call,
    mut group: OffsetFetchRequestGroup,
    require_stable: bool,
) -> OffsetFetchResponseGroup {
    let by_id = call.version >= TOPIC_IDS_FROM;
    let id = group.group_id.clone();
    if let Err(error) = call.check_group(Operation::Describe, &id) {
        return OffsetFetchResponseGroup { group_id: id, error_code: error.code(), ..Default::default() };
    }
    let mut refused = Vec::new();
    let lists_all = group.topics.is_none();
    if let Some(topics) = &mut group.topics {
        let image = call.broker.metadata.image();
        let mut seen = BTreeSet::new();
        topics.retain_mut(|topic| {
            let known = identify(&image, topic, by_id);
            // an offset may have 4 KiB of metadata
            topic.partition_indexes.retain(|index| seen.insert((topic.topic_id, topic.name.clone(), *index)));
            let allowed = known.and_then(|()| call.check_topic(Operation::Describe, &topic.name));
            refused.extend(allowed.err().map(|error| refuse(topic, error)));
            allowed.is_ok()
        });
    }
    let mut response = ask_coordinator(call, group, require_stable).await;
    if lists_all {
        response.topics.retain(|topic| call.may_describe_topic(&topic.name));
    }
    if by_id {
        let image = call.broker.metadata.image();
        response.topics.retain_mut(|topic| set_id(&image, topic));
    }
    if response.error_code == 0 {
        response.topics.extend(refused);
    }
    response
}

/// librdkafka takes two temporary errors for final: its consumer never fetches the partitions, and its admin client
/// crashes. So it gets the offsets from the right broker, or else a closed connection.
async fn ask_coordinator(
    call: &Call,
    group: OffsetFetchRequestGroup,
    require_stable: bool,
) -> OffsetFetchResponseGroup {
    let id = group.group_id.clone();
    let copy = call.connection.is_librdkafka().then(|| group.clone());
    let response: OffsetFetchResponseGroup =
        call.ask_group(&id, Request::FetchOffsets { group, require_stable }).await;

    let is_temporary = matches!(
        ErrorCode::from_code(response.error_code),
        Some(ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable)
    );
    let Some(group) = copy.filter(|_| is_temporary) else { return response };

    // It is not forwarded again, because a broker is not librdkafka.
    let node = &call.broker.node;
    let request = OffsetFetchRequest { groups: vec![group], require_stable, ..Default::default() };
    let forwarding = Box::pin(to_coordinator(&call.broker, &id, &request, TOPIC_IDS_FROM - 1));
    let forwarded = node.world.deadline(node.now().plus(FORWARD_MAX), forwarding).await.ok().flatten();

    match forwarded.and_then(|mut response| response.groups.pop()) {
        Some(forwarded) if forwarded.error_code == 0 => forwarded,
        _ => {
            call.hang_up("the offsets of a group are not available");
            response
        }
    }
}

/// Sets the name of a topic that the request names by id, or the other way round.
fn identify(image: &Image, topic: &mut OffsetFetchRequestTopics, by_id: bool) -> Result<(), ErrorCode> {
    if !by_id {
        topic.topic_id = id_of(image, &topic.name);
        return Ok(());
    }
    let found = image.topic_by_id(TopicId(topic.topic_id)).ok_or(ErrorCode::UnknownTopicId)?;
    topic.name = found.name.clone();
    Ok(())
}

/// The response for a topic whose offsets are not returned.
fn refuse(topic: &OffsetFetchRequestTopics, error: ErrorCode) -> OffsetFetchResponseTopics {
    let partitions = topic.partition_indexes.iter().map(|index| OffsetFetchResponsePartitions {
        partition_index: *index,
        committed_offset: -1,
        metadata: Some(Str::default()),
        error_code: error.code(),
        ..Default::default()
    });
    OffsetFetchResponseTopics {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: partitions.collect(),
    }
}

/// Sets the id of a topic in the response. Returns false if the topic was deleted: this version has no field for its name.
fn set_id(image: &Image, topic: &mut OffsetFetchResponseTopics) -> bool {
    if topic.topic_id.is_zero() {
        topic.topic_id = id_of(image, &topic.name);
    }
    !topic.topic_id.is_zero()
}

fn id_of(image: &Image, name: &str) -> Uuid {
    image.topic(name).map_or(Uuid::ZERO, |found| found.id.0)
}

async fn of_one_group(call: &Call, request: OffsetFetchRequest) -> OffsetFetchResponse {
    let topics = request.topics.map(|topics| {
        let renamed = topics.into_iter().map(|topic| OffsetFetchRequestTopics {
            name: topic.name,
            partition_indexes: topic.partition_indexes,
            ..Default::default()
        });
        renamed.collect::<Vec<_>>()
    });
    let requested = topics.clone().unwrap_or_default();
    let group = OffsetFetchRequestGroup { group_id: request.group_id, topics, ..Default::default() };
    let mut fetched = fetch(call, group, request.require_stable).await;
    if fetched.error_code != 0 && call.version < GROUP_ERROR_FROM {
        fetched.topics = all_failed(&requested, fetched.error_code);
    }
    OffsetFetchResponse {
        topics: fetched.topics.into_iter().map(without_id).collect(),
        error_code: fetched.error_code,
        ..Default::default()
    }
}

fn all_failed(requested: &[OffsetFetchRequestTopics], error_code: i16) -> Vec<OffsetFetchResponseTopics> {
    let error = ErrorCode::from_code(error_code).unwrap_or(ErrorCode::UnknownServerError);
    requested.iter().map(|topic| refuse(topic, error)).collect()
}

fn without_id(topic: OffsetFetchResponseTopics) -> OffsetFetchResponseTopic {
    let partition = |one: OffsetFetchResponsePartitions| OffsetFetchResponsePartition {
        partition_index: one.partition_index,
        committed_offset: one.committed_offset,
        committed_leader_epoch: one.committed_leader_epoch,
        metadata: one.metadata,
        error_code: one.error_code,
    };
    OffsetFetchResponseTopic {
        name: topic.name,
        partitions: topic.partitions.into_iter().map(partition).collect(),
    }
}
