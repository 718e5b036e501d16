//! OffsetFetch: only committed offsets are returned.

use super::CommittedOffset;
use crate::{event::Response, group::Group};
use klamm_protocol::{
    ErrorCode,
    offset_fetch_request::OffsetFetchRequestGroup,
    offset_fetch_response::{
        OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
    },
};
use klamm_types::{Str, Uuid};

/// The committed offsets of a group. An unknown group has none. Offsets for which `is_open` returns true are errors.
pub(crate) fn fetch(
    group: Option<&Group>,
    request: &OffsetFetchRequestGroup,
    is_open: impl Fn(&Str, i32) -> bool,
) -> OffsetFetchResponseGroup {
    let mut topics: Vec<OffsetFetchResponseTopics> = match &request.topics {
        Some(topics) => topics
            .iter()
            .map(|topic| {
                let found = |partition| {
                    let offset = group.and_then(|group| group.offsets.get(&topic.name, partition));
                    offset.filter(|offset| is_of_topic(offset, topic.topic_id))
                };
                let partitions =
                    topic.partition_indexes.iter().map(|&partition| answer(partition, found(partition)));
                respond(&topic.name, topic.topic_id, partitions.collect())
            })
            .collect(),
        None => group.map(all).unwrap_or_default(),
    };
    for topic in &mut topics {
        for partition in topic.partitions.iter_mut().filter(|one| is_open(&topic.name, one.partition_index)) {
            let error_code = ErrorCode::UnstableOffsetCommit.code();
            *partition =
                OffsetFetchResponsePartitions { error_code, ..answer(partition.partition_index, None) };
        }
    }
    OffsetFetchResponseGroup { group_id: request.group_id.clone(), topics, ..Default::default() }
}

/// The offset belongs to the present topic, not to a deleted one of the same name.
pub(crate) fn is_of_topic(offset: &CommittedOffset, topic_id: Uuid) -> bool {
    offset.topic_id.is_zero() || topic_id.is_zero() || offset.topic_id == topic_id
}

fn all(group: &Group) -> Vec<OffsetFetchResponseTopics> {
    let mut topics: Vec<OffsetFetchResponseTopics> = Vec::new();
    for (topic, partition, offset) in group.offsets.committed() {
        if topics.last().is_none_or(|last| last.name != *topic) {
            topics.push(respond(topic, offset.topic_id, Vec::new()));
        }
        if let Some(last) = topics.last_mut() {
            last.partitions.push(answer(partition, Some(offset)));
        }
    }
    topics
}

fn respond(
    name: &Str,
    topic_id: Uuid,
    partitions: Vec<OffsetFetchResponsePartitions>,
) -> OffsetFetchResponseTopics {
    OffsetFetchResponseTopics { name: name.clone(), topic_id, partitions }
}

fn answer(partition_index: i32, offset: Option<&CommittedOffset>) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: offset.map_or(-1, |offset| offset.offset.0),
        committed_leader_epoch: offset.map_or(-1, |offset| offset.leader_epoch),
        metadata: Some(offset.map(|offset| offset.metadata.clone()).unwrap_or_default()),
        ..Default::default()
    }
}

pub(crate) fn error_response(request: &OffsetFetchRequestGroup, error: ErrorCode) -> Response {
    let group_id = request.group_id.clone();
    Response::FetchOffsets(OffsetFetchResponseGroup {
        group_id,
        error_code: error.code(),
        ..Default::default()
    })
}
