//! Groups that a coordinator of Apache Kafka has written.

use super::rig::Rig;
use crate::{GroupConfig, LogRecord, Request, TopicInfo, modern::metadata_hash};
use klamm_protocol::{
    ConsumerGroupMemberMetadataValue, ConsumerGroupMetadataValue,
    consumer_group_describe_response as consumer,
    coordinator::{decode_value, encode_value},
    streams_group_describe_response as streams,
};
use klamm_types::{Bytes, Str, Uuid};

const MIGRATING: &str = "java-migrates-RangeAssignor";

fn loaded() -> Rig {
    let bytes = |hex: &str| -> Bytes {
        (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
    };
    let lines = include_str!("kafka-records.txt").lines().filter(|line| !line.starts_with('#'));
    let pairs = lines.map(|line| line.split_once(' ').unwrap());
    let mut rig = Rig::new(GroupConfig::default());
    rig.log = pairs.map(|(key, value)| LogRecord { key: bytes(key), value: Some(bytes(value)) }).collect();
    let id = Uuid(0xef94aa84_d05f488d_8f1a2e90_6d00b5d9_u128.to_be_bytes());
    rig.cluster.topics.push(TopicInfo { name: MIGRATING.into(), id, partitions: 6 });
    rig.fail_over();
    rig
}

#[test]
fn consumer_groups_of_kafka_are_loaded() {
    let rig = &mut loaded();
    let group: consumer::DescribedGroup = rig.ask(1, Request::DescribeConsumer(MIGRATING.into()));
    let members = group
        .members
        .iter()
        .map(|one| (one.member_type, one.assignment.topic_partitions[0].partitions.len()));
    let mut members: Vec<_> = members.collect();
    members.sort();
    assert_eq!((group.group_state.as_str(), members), ("Stable", vec![(0, 2), (0, 2), (1, 2)]));
    let group: consumer::DescribedGroup = rig.ask(1, Request::DescribeConsumer("java-matched".into()));
    assert_eq!(group.members[0].subscribed_topic_regex.as_deref(), Some("\\Qjava-matched-\\E\\d+"));
    assert_eq!((group.group_state.as_str(), group.group_epoch), ("Stable", 3));
}

#[test]
fn a_streams_group_of_kafka_is_loaded() {
    let group: streams::DescribedGroup = loaded().ask(0, Request::DescribeStreams("streams-count".into()));
    let count = |tasks: &[streams::TaskIds]| tasks.iter().map(|one| one.partitions.len()).sum::<usize>();
    let tasks = group
        .members
        .iter()
        .map(|one| (count(&one.assignment.active_tasks), count(&one.assignment.standby_tasks)));
    assert_eq!((group.group_state.as_str(), tasks.collect()), ("Stable", vec![(4, 2), (4, 2)]));
    assert_eq!(
        group.topology.unwrap().subtopologies.unwrap()[1].state_changelog_topics[0].name,
        "streams-count-counts-changelog"
    );
}

#[test]
fn expired_groups_have_a_tombstone_for_each_key_of_kafka() {
    let rig = &mut loaded();
    rig.wait(20 * 60_000);
    rig.compact(usize::MAX);
    assert_eq!(rig.log, []);
}

#[test]
fn the_hash_is_that_of_kafka() {
    let rig = loaded();
    let is_epoch =
        |record: &&LogRecord| record.key.starts_with(&[0, 3]) && record.key.ends_with(MIGRATING.as_bytes());
    let record = rig.log.iter().find(is_epoch).unwrap();
    let stored: ConsumerGroupMetadataValue = decode_value(record.value.clone().unwrap()).unwrap();

    assert_eq!(metadata_hash(&rig.cluster, [Str::from(MIGRATING)].iter()), stored.metadata_hash);
}

/// Without the tag of the classic protocol, Kafka would take the member for a classic one.
#[test]
fn members_are_written_as_kafka_writes_them() {
    let members: Vec<_> = loaded().log.into_iter().filter(|record| record.key.starts_with(&[0, 5])).collect();
    assert_eq!(members.len(), 4);
    for bytes in members.into_iter().filter_map(|record| record.value) {
        let value: ConsumerGroupMemberMetadataValue = decode_value(bytes.clone()).unwrap();
        assert_eq!(encode_value(&value, 0).unwrap(), bytes);
    }
}
