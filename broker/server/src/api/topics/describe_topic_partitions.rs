//! DescribeTopicPartitions (KIP-966): topics with their eligible leader replicas, in pages ordered by topic name.

use crate::api::call::Call;
use klamm_metadata::{Image, Partition, Topic, decide::is_legal};
use klamm_protocol::{
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, ErrorCode,
    describe_topic_partitions_response::{
        Cursor, DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
    },
};
use klamm_security::acl::{Operation, ResourceType};
use klamm_settings::keys;
use klamm_types::{BrokerId, PartitionIndex, Str};
use std::{collections::BTreeSet, sync::Arc};

/// The first partition of a page.
#[derive(Clone, Debug, Default)]
struct PageStart {
    topic: Str,
    partition: usize,
}

pub async fn handle(
    call: Arc<Call>,
    request: DescribeTopicPartitionsRequest,
) -> DescribeTopicPartitionsResponse {
    if !has_valid_cursor(&request) {
        let refused = request.topics.into_iter().map(|topic| DescribeTopicPartitionsResponseTopic {
            error_code: ErrorCode::InvalidRequest.code(),
            name: Some(topic.name),
            ..Default::default()
        });
        return DescribeTopicPartitionsResponse { topics: refused.collect(), ..Default::default() };
    }
    let image = call.broker.metadata.image();
    let start = request.cursor.map_or_else(PageStart::default, |cursor| PageStart {
        topic: cursor.topic_name,
        partition: usize::try_from(cursor.partition_index).unwrap_or(0),
    });
    let lists_all = request.topics.is_empty();
    let mut names: BTreeSet<Str> = match lists_all {
        true => image.topics().map(|topic| topic.name.clone()).collect(),
        false => request.topics.into_iter().map(|topic| topic.name).collect(),
    };
    let mut refused = Vec::new();
    names.retain(|name| {
        if lists_all {
            return call.may_describe_topic(name);
        }

        let checked = call.check_topic(Operation::Describe, name);
        refused.extend(checked.err().map(|error| DescribeTopicPartitionsResponseTopic {
            error_code: error.code(),
            name: Some(name.clone()),
            ..Default::default()
        }));
        checked.is_ok()
    });
    let limit_max = call.broker.node.settings.read(keys::MAX_REQUEST_PARTITION_SIZE_LIMIT) as usize;
    let limit = usize::try_from(request.response_partition_limit).unwrap_or(0).clamp(1, limit_max);
    let (mut topics, next_cursor) = page(&image, &names, &start, limit);
    for topic in &mut topics {
        let name = topic.name.as_deref().unwrap_or_default();
        topic.is_internal = klamm_metadata::decide::is_hidden(name);
        topic.topic_authorized_operations = call.authorized_operations(true, ResourceType::Topic, name);
    }
    topics.extend(refused);
    DescribeTopicPartitionsResponse { topics, next_cursor, ..Default::default() }
}

/// Returns false if the cursor is not one of the requested topics, or has a negative partition.
fn has_valid_cursor(request: &DescribeTopicPartitionsRequest) -> bool {
    request.cursor.as_ref().is_none_or(|cursor| {
        let requested = request.topics.iter().any(|topic| topic.name == cursor.topic_name);
        cursor.partition_index >= 0 && (requested || request.topics.is_empty())
    })
}

/// Describes up to `limit` partitions. Returns a cursor if there are more.
fn page(
    image: &Image,
    names: &BTreeSet<Str>,
    start: &PageStart,
    limit: usize,
) -> (Vec<DescribeTopicPartitionsResponseTopic>, Option<Cursor>) {
    let (mut topics, mut left) = (Vec::new(), limit);
    for name in names.range(start.topic.clone()..) {
        let first = if *name == start.topic { start.partition } else { 0 };
        if left == 0 {
            return (topics, Some(cursor(name, first)));
        }
        let Some(topic) = image.topic(name) else {
            topics.push(DescribeTopicPartitionsResponseTopic {
                error_code: match is_legal(name) {
                    true => ErrorCode::UnknownTopicOrPartition.code(),
                    false => ErrorCode::InvalidTopicException.code(),
                },
                name: Some(name.clone()),
                ..Default::default()
            });
            continue;
        };
        let partitions: Vec<_> = topic.indexed().skip(first).take(left).collect();
        let end = first + partitions.len();
        left -= partitions.len();
        topics.push(describe(image, topic, &partitions));
        if end < topic.partitions.len() {
            return (topics, Some(cursor(name, end)));
        }
    }
    (topics, None)
}

fn cursor(topic: &Str, partition: usize) -> Cursor {
    Cursor { topic_name: topic.clone(), partition_index: i32::try_from(partition).unwrap_or(i32::MAX) }
}

fn describe(
    image: &Image,
    topic: &Topic,
    partitions: &[(PartitionIndex, &Arc<Partition>)],
) -> DescribeTopicPartitionsResponseTopic {
    let ids = |brokers: &[BrokerId]| brokers.iter().map(|broker| broker.0).collect::<Vec<_>>();
    let partition = |(index, one): &(PartitionIndex, &Arc<Partition>)| {
        let error = if one.has_leader() { ErrorCode::None } else { ErrorCode::LeaderNotAvailable };
        DescribeTopicPartitionsResponsePartition {
            error_code: error.code(),
            partition_index: index.0,
            leader_id: one.leader.0,
            leader_epoch: one.leader_epoch.0,
            replica_nodes: ids(&one.replicas),
            isr_nodes: ids(&one.isr),
            eligible_leader_replicas: Some(ids(&one.elr)),
            last_known_elr: Some(ids(&one.last_known_elr)),
            offline_replicas: image.offline_replicas(one).map(|broker| broker.0).collect(),
        }
    };
    DescribeTopicPartitionsResponseTopic {
        name: Some(topic.name.clone()),
        topic_id: topic.id.0,
        partitions: partitions.iter().map(partition).collect(),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::samples;
    use klamm_metadata::decide::{
        Excess, Load, NewTopic, Redundancy, RetentionDefaults, TopicDefaults, create_topic,
    };
    use klamm_protocol::describe_topic_partitions_request::{Cursor as RequestCursor, TopicRequest};
    use klamm_types::{TopicId, Uuid};

    #[test]
    fn cursors_name_a_requested_topic() {
        let check = |topics: &[&str], (topic, partition_index): (&str, i32), expected| {
            let topics = topics.iter().map(|name| TopicRequest { name: (*name).into() }).collect();
            let cursor = RequestCursor { topic_name: topic.into(), partition_index };
            let request =
                DescribeTopicPartitionsRequest { topics, cursor: Some(cursor), ..Default::default() };
            assert_eq!(has_valid_cursor(&request), expected, "{request:?}");
        };
        check(&["a", "b"], ("b", 0), true);
        check(&[], ("b", 0), true);
        check(&["a"], ("b", 0), false);
        check(&["a"], ("a", -1), false);
    }

    #[test]
    fn pages_contain_each_partition_once() {
        let defaults = TopicDefaults {
            partitions: 1,
            replication_factor: 1,
            excess: Excess::Reject,
            has_registry: false,
            retention: RetentionDefaults::UNLIMITED,
            redundancy: Redundancy::CONFIGURED,
        };
        let mut image = samples::image();
        for (id, name, partitions) in [(1, "a", 3), (2, "b", 2)] {
            let new =
                NewTopic { name: name.into(), partitions, replication_factor: 1, ..NewTopic::default() };
            let id = TopicId(Uuid([id; 16]));
            let made = create_topic(&image, &mut Load::of(&image), defaults, &new, id).expect("it is new");
            image = image.apply(&made, image.position).expect("it fits").0;
        }
        let names: BTreeSet<Str> = ["b", "none", "a"].into_iter().map(Str::from).collect();
        for limit in 1..7 {
            let (mut start, mut listed) = (PageStart::default(), Vec::new());
            loop {
                let (topics, next) = page(&image, &names, &start, limit);
                assert!(topics.iter().map(|topic| topic.partitions.len()).sum::<usize>() <= limit);
                for topic in topics {
                    let name = topic.name.unwrap_or_default();
                    listed
                        .extend(topic.partitions.iter().map(|one| format!("{name}-{}", one.partition_index)));
                    if topic.error_code != 0 {
                        listed.push(format!("no {name}"));
                    }
                }
                match next {
                    None => break,
                    Some(next) => {
                        start =
                            PageStart { topic: next.topic_name, partition: next.partition_index as usize };
                    }
                }
            }
            assert_eq!(listed, ["a-0", "a-1", "a-2", "b-0", "b-1", "no none"], "pages of {limit}");
        }
    }
}
