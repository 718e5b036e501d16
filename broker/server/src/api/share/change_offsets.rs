//! AlterShareGroupOffsets, DeleteShareGroupOffsets, and the state of a share group that is deleted. The group
//! coordinator records each change before the share coordinators make it, and its end afterwards.

use super::{STORE_MAX, admit, ask_group, error_fields, partition_id, refusal};
use crate::api::{call::Call, limits::remove_repeated};
use klamm_group::ShareRequest;
use klamm_protocol::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse, ErrorCode, Refused,
    alter_share_group_offsets_response::{
        AlterShareGroupOffsetsResponsePartition as AlteredPartition,
        AlterShareGroupOffsetsResponseTopic as AlteredTopic,
    },
    delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic as DeletedTopic,
};
use klamm_security::acl::Operation;
use klamm_share::Operation as StateOperation;
use klamm_share_runtime::ask_until;
use klamm_types::{Offset, Str, Uuid};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

type Partition = (Uuid, i32);
type Outcomes<K> = BTreeMap<K, Result<(), Refused>>;

/// Asks the share coordinators.
async fn change(
    call: &Call,
    group: &Str,
    operations: Vec<(Partition, StateOperation)>,
) -> Outcomes<Partition> {
    let (partitions, items): (Vec<_>, _) =
        operations.into_iter().map(|(id, operation)| (id, (partition_id(id.0, id.1), operation))).unzip();
    let answers =
        ask_until(call.broker.shared().clone(), group, items, call.broker.node.now().plus(STORE_MAX)).await;
    partitions.into_iter().zip(answers.into_iter().map(|answer| answer.map(drop))).collect()
}

/// Completes an initialization that the group coordinator has begun.
pub(super) async fn initialize(
    call: &Call,
    group: &Str,
    state_epoch: i32,
    starts: BTreeMap<Partition, Offset>,
) -> Result<Outcomes<Partition>, Refused> {
    let operations =
        starts.into_iter().map(|(id, start)| (id, StateOperation::Initialize { state_epoch, start }));
    let outcomes = change(call, group, operations.collect()).await;
    let partitions = outcomes.iter().filter(|(_, outcome)| outcome.is_ok()).map(|(id, _)| *id).collect();
    ask_group(call, group, ShareRequest::Initialized { state_epoch, partitions }).await?;
    Ok(outcomes)
}

/// The id and the number of partitions of a topic that the client may read.
fn readable_topic(call: &Call, name: &str) -> Result<(Uuid, usize), Refused> {
    call.check_topic(Operation::Read, name).map_err(refusal)?;
    let found = call.broker.metadata.image().topic(name).map(|topic| (topic.id.0, topic.partitions.len()));
    found.ok_or_else(|| refusal(ErrorCode::UnknownTopicOrPartition))
}

pub async fn alter(
    call: Arc<Call>,
    request: AlterShareGroupOffsetsRequest,
) -> AlterShareGroupOffsetsResponse {
    let served = alter_topics(&call, &request).await;
    let (error_code, error_message) = error_fields(&served);
    AlterShareGroupOffsetsResponse {
        error_code,
        error_message,
        responses: served.unwrap_or_default(),
        ..Default::default()
    }
}

async fn alter_topics(
    call: &Call,
    request: &AlterShareGroupOffsetsRequest,
) -> Result<Vec<AlteredTopic>, Refused> {
    let group = &request.group_id;
    admit(call, Operation::Read, group)?;
    let topics: Vec<_> =
        request.topics.iter().map(|topic| (topic, readable_topic(call, &topic.topic_name))).collect();
    let mut starts = BTreeMap::new();
    for (topic, found) in &topics {
        let Ok((id, count)) = found else { continue };
        let exists = |index| usize::try_from(index).is_ok_and(|index| index < *count);
        let partitions = topic.partitions.iter().filter(|one| exists(one.partition_index));
        starts.extend(partitions.map(|one| ((*id, one.partition_index), Offset(one.start_offset.max(-1)))));
    }
    let begun =
        ask_group(call, group, ShareRequest::BeginAlteration(starts.keys().copied().collect())).await?;
    let outcomes = initialize(call, group, begun.state_epoch, starts).await?;
    let unknown = Err(refusal(ErrorCode::UnknownTopicOrPartition));
    let topics = topics.into_iter().map(|(topic, found)| {
        let topic_id = found.as_ref().map_or(Uuid::ZERO, |(id, _)| *id);
        let partitions = topic.partitions.iter().map(|one| {
            let outcome = outcomes.get(&(topic_id, one.partition_index)).unwrap_or(&unknown);
            let (error_code, error_message) =
                if found.is_ok() { error_fields(outcome) } else { error_fields(&found) };
            AlteredPartition { partition_index: one.partition_index, error_code, error_message }
        });
        AlteredTopic { topic_name: topic.topic_name.clone(), topic_id, partitions: partitions.collect() }
    });
    Ok(topics.collect())
}

/// Deletes the state of some topics of a group, or of all. Returns an outcome for each topic that had one.
async fn delete_state(
    call: &Call,
    group: &Str,
    topics: Option<BTreeSet<Uuid>>,
) -> Result<Outcomes<Uuid>, Refused> {
    let partitions = ask_group(call, group, ShareRequest::BeginDeletion(topics)).await?.partitions;
    let mut outcomes = Outcomes::new();
    let operations = partitions.into_iter().map(|id| (id, StateOperation::Delete)).collect();
    for ((topic, _), outcome) in change(call, group, operations).await {
        let of_topic = outcomes.entry(topic).or_insert(Ok(()));
        *of_topic = of_topic.clone().and(outcome);
    }
    let deleted = outcomes.iter().filter(|(_, outcome)| outcome.is_ok()).map(|(id, _)| *id).collect();
    ask_group(call, group, ShareRequest::Deleted(deleted)).await?;
    Ok(outcomes)
}

/// Must run before a group is deleted. Whatever is left, also by an error, makes the deletion of a share group fail.
pub async fn prepare_deletion(call: &Call, group: &Str) {
    if let Err(error) = delete_state(call, group, None).await
        && error.code != ErrorCode::GroupIdNotFound
    {
        tracing::debug!(%group, %error, "the state of a share group is not deleted");
    }
}

pub async fn delete(
    call: Arc<Call>,
    mut request: DeleteShareGroupOffsetsRequest,
) -> DeleteShareGroupOffsetsResponse {
    remove_repeated(&mut request.topics, |topic| topic.topic_name.clone());
    let served = delete_topics(&call, &request).await;
    let (error_code, error_message) = error_fields(&served);
    DeleteShareGroupOffsetsResponse {
        error_code,
        error_message,
        responses: served.unwrap_or_default(),
        ..Default::default()
    }
}

async fn delete_topics(
    call: &Call,
    request: &DeleteShareGroupOffsetsRequest,
) -> Result<Vec<DeletedTopic>, Refused> {
    admit(call, Operation::Delete, &request.group_id)?;
    let found: Vec<_> = request.topics.iter().map(|topic| readable_topic(call, &topic.topic_name)).collect();
    let ids = found.iter().flatten().map(|(id, _)| *id).collect();
    let mut outcomes = delete_state(call, &request.group_id, Some(ids)).await?;
    let no_offsets =
        || Refused::new(ErrorCode::UnknownTopicOrPartition, "There is no offset information to delete.");
    let topics = request.topics.iter().zip(found).map(|(topic, found)| {
        let deleted = found.and_then(|(id, _)| outcomes.remove(&id).ok_or_else(no_offsets)?.map(|()| id));
        let (error_code, error_message) = error_fields(&deleted);
        DeletedTopic {
            topic_name: topic.topic_name.clone(),
            topic_id: deleted.unwrap_or_default(),
            error_code,
            error_message,
        }
    });
    Ok(topics.collect())
}
