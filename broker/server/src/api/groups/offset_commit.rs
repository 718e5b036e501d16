//! OffsetCommit: commits the offsets of a group. Errors for missing topics and partitions are added here; the coordinator handles the rest.

use super::forward::{ASK_AGAIN_AFTER, FORWARD_MAX, to_coordinator};
use crate::{api::call::Call, mutants};
use klamm_evidence::ClientActivity;
use klamm_group::Request;
use klamm_metadata::Image;
use klamm_protocol::{
    ErrorCode, OffsetCommitRequest, OffsetCommitResponse,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic},
};
use klamm_security::acl::Operation;
use klamm_types::{PartitionIndex, TopicId};
use std::{collections::BTreeMap, sync::Arc};

/// The first version with topic ids (KIP-848).
const TOPIC_IDS_FROM: i16 = 10;

const KAFKA_GO_VERSION: i16 = 2;

/// It has the same fields and errors, and is not forwarded again.
const FORWARDED_VERSION: i16 = 3;

pub async fn handle(call: Arc<Call>, request: OffsetCommitRequest) -> OffsetCommitResponse {
    call.record_activity(&ClientActivity { commits: 1, ..ClientActivity::default() });
    let by_id = call.version >= TOPIC_IDS_FROM;
    commit(&call, request, by_id, |known| ask_coordinator(&call, known)).await
}

/// kafka-go repeats a commit at the former coordinator, and then returns the error to the application. Only a heartbeat
/// makes it look for the new one, so only a member's commit is forwarded. To the coordinator that is like a retry of
/// the client: it checks member and generation as always.
async fn ask_coordinator(call: &Call, request: OffsetCommitRequest) -> OffsetCommitResponse {
    let group = request.group_id.clone();
    let is_forwarded = call.version == KAFKA_GO_VERSION && request.generation_id_or_member_epoch >= 0;
    let copy = is_forwarded.then(|| request.clone());
    let response = call.ask_group(&group, Request::CommitOffsets(request)).await;
    let Some(request) = copy.filter(|_| is_moving(&response)) else { return response };

    let node = &call.broker.node;
    let forwarding = Box::pin(async {
        loop {
            let answer = to_coordinator(&call.broker, &group, &request, FORWARDED_VERSION).await?;
            if !is_moving(&answer) || mutants::ForwardCommitOnce.active() {
                return Some(answer);
            }
            node.world.sleep(ASK_AGAIN_AFTER).await;
        }
    });

    match node.world.deadline(node.now().plus(FORWARD_MAX), forwarding).await {
        Ok(Some(forwarded)) if error_codes(&forwarded).all(|code| code == 0) => forwarded,
        _ => response,
    }
}

fn is_moving(response: &OffsetCommitResponse) -> bool {
    let moving = [ErrorCode::NotCoordinator.code(), ErrorCode::CoordinatorLoadInProgress.code()];
    error_codes(response).any(|code| moving.contains(&code))
}

fn error_codes(response: &OffsetCommitResponse) -> impl Iterator<Item = i16> {
    response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code)
}

/// Checks the permissions and the partitions. `ask` commits the offsets of those that are left.
pub(super) async fn commit<A: Future<Output = OffsetCommitResponse>>(
    call: &Call,
    mut request: OffsetCommitRequest,
    by_id: bool,
    ask: impl FnOnce(OffsetCommitRequest) -> A,
) -> OffsetCommitResponse {
    if let Err(error) = call.check_group(Operation::Read, &request.group_id) {
        return refuse_all(&request, error);
    }
    let image = call.broker.metadata.image();
    let mut known = Vec::new();
    let mut response = OffsetCommitResponse::default();
    for topic in std::mem::take(&mut request.topics) {
        let (missing, topic) = split_topic(call, &image, topic, by_id);
        response.topics.extend(missing);
        known.extend(topic);
    }
    if known.is_empty() {
        return response;
    }
    request.topics = known;
    response.topics = merge(response.topics, ask(request).await.topics);
    response
}

pub(super) fn refuse_all(request: &OffsetCommitRequest, error: ErrorCode) -> OffsetCommitResponse {
    let topics = request.topics.iter().map(|topic| refused(topic, &topic.partitions, error)).collect();
    OffsetCommitResponse { topics, ..Default::default() }
}

/// Splits the partitions of a topic into those that exist and those that do not. The latter are returned as a part of the response.
fn split_topic(
    call: &Call,
    image: &Image,
    mut topic: OffsetCommitRequestTopic,
    by_id: bool,
) -> (Option<OffsetCommitResponseTopic>, Option<OffsetCommitRequestTopic>) {
    let found = if by_id { image.topic_by_id(TopicId(topic.topic_id)) } else { image.topic(&topic.name) };
    if let Some(found) = found {
        // the id is stored with the offset, so that a new topic of the same name does not inherit the offset
        (topic.name, topic.topic_id) = (found.name.clone(), found.id.0);
    }
    let allowed = match found {
        Some(found) => call.check_topic(Operation::Read, &found.name),
        None if by_id => Ok(()), // there is no name to check
        None => call.check_topic(Operation::Read, &topic.name),
    };
    if let Err(error) = allowed {
        return (Some(refused(&topic, &topic.partitions, error)), None);
    }
    let unknown = match (found, by_id) {
        (None, true) => ErrorCode::UnknownTopicId,
        _ => ErrorCode::UnknownTopicOrPartition,
    };
    let exists = |index| found.is_some_and(|topic| topic.partition(PartitionIndex(index)).is_some());
    let (existing, missing): (Vec<_>, Vec<_>) =
        std::mem::take(&mut topic.partitions).into_iter().partition(|one| exists(one.partition_index));
    let answer = (!missing.is_empty()).then(|| refused(&topic, &missing, unknown));
    topic.partitions = existing;
    (answer, (!topic.partitions.is_empty()).then_some(topic))
}

fn refused(
    topic: &OffsetCommitRequestTopic,
    partitions: &[OffsetCommitRequestPartition],
    error: ErrorCode,
) -> OffsetCommitResponseTopic {
    let partition = |one: &OffsetCommitRequestPartition| OffsetCommitResponsePartition {
        partition_index: one.partition_index,
        error_code: error.code(),
    };
    OffsetCommitResponseTopic {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: partitions.iter().map(partition).collect(),
    }
}

/// Merges the results so that each topic is in the response once.
fn merge(
    mut missing: Vec<OffsetCommitResponseTopic>,
    committed: Vec<OffsetCommitResponseTopic>,
) -> Vec<OffsetCommitResponseTopic> {
    let key = |topic: &OffsetCommitResponseTopic| {
        (topic.topic_id, topic.topic_id.is_zero().then(|| topic.name.clone()))
    };
    let places: BTreeMap<_, usize> = missing.iter().map(key).zip(0..).collect();
    for topic in committed {
        match places.get(&key(&topic)) {
            Some(place) => missing[*place].partitions.extend(topic.partitions),
            None => missing.push(topic),
        }
    }
    missing
}
