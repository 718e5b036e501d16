//! More partitions and segments than the process may open files.

use crate::broker::{Broker, Socket, topic};
use klamm_protocol::{
    FetchRequest, ProduceRequest, Records,
    create_topics_request::{CreatableTopic, CreatableTopicConfig},
    fetch_request::{FetchPartition, FetchTopic},
    produce_request::{PartitionProduceData, TopicProduceData},
};
use klamm_records::Compression;
use klamm_sdk::Record;
use klamm_types::Wall;
use std::ops::Range;

/// The last version of Produce and Fetch with topic names.
const BY_NAME: i16 = 12;

/// A broker with many partitions may be busy for longer than the default.
const SETTINGS: &str = "broker.session.timeout.ms=600000\nlog.retention.ms=-1";

fn value(topic: &str, partition: i32, offset: i64) -> Vec<u8> {
    format!("<{topic} {partition} {offset}>").into_bytes()
}

/// Writes one record to each partition. Its timestamp begins a new segment if `segment.ms` is 1000.
fn produce(socket: &mut Socket, topic: &str, partitions: Range<i32>, offset: i64) {
    let data = |index| {
        let record = Record { value: Some(value(topic, index, offset)), ..Record::default() };
        let batch = Record::batch(&[record], Wall(1 + offset * 2000), Compression::None);
        PartitionProduceData { index, records: Some(Records::from(batch.bytes().clone())) }
    };
    let partition_data = partitions.clone().map(data).collect();
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: -1, timeout_ms: i32::MAX, topic_data, ..Default::default() };
    let results = socket.call(BY_NAME, &request).responses.remove(0).partition_responses;
    assert_eq!(results.len(), partitions.len());
    results.iter().for_each(|one| assert_eq!((one.error_code, one.base_offset), (0, offset), "{one:?}"));
}

/// Reads one record of each partition, all in one response.
fn fetch(socket: &mut Socket, topic: &str, partitions: Range<i32>, offset: i64) {
    let partition = |partition| FetchPartition {
        partition,
        fetch_offset: offset,
        partition_max_bytes: 120,
        ..Default::default()
    };
    let named = partitions.clone().map(partition).collect();
    let topics = vec![FetchTopic { topic: topic.into(), partitions: named, ..Default::default() }];
    let request = FetchRequest { max_bytes: 50 << 20, topics, ..Default::default() };
    let results = socket.call(BY_NAME, &request).responses.remove(0).partitions;
    assert_eq!(results.len(), partitions.len());
    for one in results {
        let expected = value(topic, one.partition_index, offset);
        let bytes = one.records.as_ref().and_then(|records| records.bytes());
        assert!(
            bytes.is_some_and(|bytes| bytes.windows(expected.len()).any(|part| part == expected)),
            "{one:?}"
        );
    }
}

/// Checks that files leave room for sockets, and stops the broker.
fn finish(mut broker: Broker, limit: usize) {
    let open = broker.open_files();
    assert!(open < limit / 2, "{open} files are open");
    broker.stop();
    let log = broker.log();
    assert!(!log.contains("ERROR") && !log.contains("too many open files"), "{log}");
}

/// Each partition is in one of two topics, because a request creates at most 10,000.
fn check_partitions(name: &str, limit: usize, partitions: i32, setting: &str) {
    let mut broker = Broker::start(name, &format!("-n {limit}"), &format!("{SETTINGS}\n{setting}"));
    let (mut socket, each) = (Socket::connect(&broker.clients), partitions / 2);
    for name in ["a", "b"] {
        socket.create(topic(name, each));
    }
    for offset in 0..2 {
        for name in ["a", "b"] {
            produce(&mut socket, name, 0..each, offset);
            (0..=offset).for_each(|offset| fetch(&mut socket, name, 0..each, offset));
        }
        if offset == 0 {
            broker.restart();
            socket = Socket::connect(&broker.clients);
        }
    }
    finish(broker, limit);
}

fn check_segments(limit: usize, segments: i64) {
    let mut broker = Broker::start(&format!("segments-{segments}"), &format!("-n {limit}"), SETTINGS);
    let mut socket = Socket::connect(&broker.clients);
    let configs = vec![CreatableTopicConfig { name: "segment.ms".into(), value: Some("1000".into()) }];
    socket.create(CreatableTopic { configs, ..topic("a", 1) });
    (0..segments).for_each(|offset| produce(&mut socket, "a", 0..1, offset));
    assert_eq!(broker.count_files("a-0", ".log"), segments as usize);
    (0..segments).for_each(|offset| fetch(&mut socket, "a", 0..1, offset));
    broker.restart();
    let mut socket = Socket::connect(&broker.clients);
    (0..segments).for_each(|offset| fetch(&mut socket, "a", 0..1, offset));
    finish(broker, limit);
}

#[test]
fn partitions_share_the_open_files() {
    check_partitions("partitions", 128, 300, "");
    check_partitions("partitions-fsync", 128, 300, "klamm.durability=fsync");
    check_partitions("partitions-in-steps", 128, 300, "klamm.controller.step.partitions=1");
}

#[test]
fn segments_share_the_open_files() {
    check_segments(128, 200);
}

#[test]
fn long_test_of_five_thousand_segments_with_1024_files() {
    check_segments(1024, 5000);
}

#[test]
fn long_test_of_twenty_thousand_partitions_with_1024_files() {
    check_partitions("partitions-20000", 1024, 20_000, "");
}
