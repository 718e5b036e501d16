//! DescribeShareGroupOffsets: the start offset and the lag of a share group in each partition (KIP-1226).

use super::{STORE_MAX, admit, ask_group, error_fields, partition_id, refusal};
use crate::api::{call::Call, limits::remove_repeated};
use klamm_group::ShareRequest;
use klamm_monitor::lag::offset_ranges;
use klamm_protocol::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse, ErrorCode, Refused,
    describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup as RequestedGroup,
    describe_share_group_offsets_response::{
        DescribeShareGroupOffsetsResponseGroup as Group,
        DescribeShareGroupOffsetsResponsePartition as Partition,
        DescribeShareGroupOffsetsResponseTopic as Topic,
    },
};
use klamm_security::acl::Operation;
use klamm_share::{Operation as StateOperation, Progress};
use klamm_share_runtime::ask_until;
use klamm_types::{Offset, TopicId, Uuid};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

pub async fn handle(
    call: Arc<Call>,
    mut request: DescribeShareGroupOffsetsRequest,
) -> DescribeShareGroupOffsetsResponse {
    remove_repeated(&mut request.groups, |group| group.group_id.clone());
    let mut groups = Vec::with_capacity(request.groups.len());
    for group in request.groups {
        let described = describe(&call, &group).await;
        let (error_code, error_message) = error_fields(&described);
        groups.push(Group {
            group_id: group.group_id,
            topics: described.unwrap_or_default(),
            error_code,
            error_message,
        });
    }
    DescribeShareGroupOffsetsResponse { groups, ..Default::default() }
}

fn blank(partition_index: i32, outcome: &Result<(), Refused>) -> Partition {
    let (error_code, error_message) = error_fields(outcome);
    Partition {
        partition_index,
        start_offset: Offset::NONE.0,
        error_code,
        error_message,
        ..Default::default()
    }
}

/// The partitions of the response, without their offsets. A topic that is unknown or forbidden has no id.
async fn select(call: &Call, group: &RequestedGroup) -> Result<Vec<Topic>, Refused> {
    let image = call.broker.metadata.image();
    if let Some(topics) = &group.topics {
        let topics = topics.iter().map(|topic| {
            let allowed = call.check_topic(Operation::Describe, &topic.topic_name).map_err(refusal);
            let found = image.topic(&topic.topic_name).filter(|_| allowed.is_ok());
            Topic {
                topic_name: topic.topic_name.clone(),
                topic_id: found.map_or(Uuid::ZERO, |found| found.id.0),
                partitions: topic.partitions.iter().map(|index| blank(*index, &allowed)).collect(),
            }
        });
        return Ok(topics.collect());
    }
    let partitions = match ask_group(call, &group.group_id, ShareRequest::ListPartitions).await {
        Err(refused) if refused.code == ErrorCode::GroupIdNotFound => Vec::new(),
        answer => answer?.partitions,
    };
    let topics = partitions.chunk_by(|a, b| a.0 == b.0).filter_map(|partitions| {
        let topic = image.topic_by_id(TopicId(partitions[0].0))?;
        call.may_describe_topic(&topic.name).then_some(())?;
        let partitions = partitions.iter().map(|(_, index)| blank(*index, &Ok(()))).collect();
        Some(Topic { topic_name: topic.name.clone(), topic_id: topic.id.0, partitions })
    });
    Ok(topics.collect())
}

async fn describe(call: &Call, group: &RequestedGroup) -> Result<Vec<Topic>, Refused> {
    admit(call, Operation::Describe, &group.group_id)?;
    let (mut topics, mut ids) = (select(call, group).await?, BTreeSet::new());
    for topic in topics.iter().filter(|topic| !topic.topic_id.is_zero()) {
        ids.extend(topic.partitions.iter().map(|one| partition_id(topic.topic_id, one.partition_index)));
    }
    let (items, deadline) =
        (ids.iter().map(|id| (*id, StateOperation::Summarize)), call.arrived.plus(STORE_MAX));
    let mut states = BTreeMap::new();
    for (id, answer) in ids
        .iter()
        .zip(ask_until(call.broker.shared().clone(), &group.group_id, items.collect(), deadline).await)
    {
        match answer {
            Ok(state) => _ = states.insert(*id, state),
            // "no offset" would be taken for a group that has read nothing
            Err(refused) if refused.code == ErrorCode::CoordinatorNotAvailable => return Err(refused),
            Err(_) => {}
        }
    }
    let has_lag = |progress: &Progress| progress.start != Offset::NONE && progress.finished >= 0;
    let begun = states.iter().filter(|(_, state)| has_lag(&state.progress)).map(|(id, _)| *id);
    let ranges = offset_ranges(&*call.broker, &begun.collect::<Vec<_>>()).await;
    for topic in &mut topics {
        for partition in &mut topic.partitions {
            let id = partition_id(topic.topic_id, partition.partition_index);
            let Some(state) = states.get(&id) else { continue };
            let Progress { start, finished, .. } = state.progress;
            (partition.start_offset, partition.leader_epoch) = (start.0, state.leader_epoch.0);
            match ranges.get(&id) {
                // the start offset passes deleted records only with the next fetch
                Some(Ok(log)) => {
                    let unfinished = (log.end.0 - start.0).saturating_sub(finished.into());
                    partition.lag = unfinished.min(log.end.0 - log.start.0).max(0);
                }
                Some(Err(error)) => *partition = blank(partition.partition_index, &Err(refusal(*error))),
                None => {}
            }
        }
    }
    Ok(topics)
}
