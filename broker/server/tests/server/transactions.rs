//! Transactions in logs that one of Apache Kafka's brokers has written: consumers get the aborted ones and the last stable offset, and an open
//! one can be ended.

use crate::alone::{Home, SOON, client};
use klamm_client::Backlog;
use klamm_protocol::{
    DescribeProducersRequest, ErrorCode, FetchRequest, FindCoordinatorRequest, ListOffsetsRequest,
    OffsetFetchRequest, WriteTxnMarkersRequest,
    coordinator::{encode_key, encode_value},
    describe_producers_request::TopicRequest,
    fetch_request::{FetchPartition, FetchTopic},
    fetch_response::PartitionData,
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    offset_commit_key::OffsetCommitKey,
    offset_commit_value::OffsetCommitValue,
    offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
    write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic},
};
use klamm_records::{Batch, BatchBuilder, Batches, Compression, ControlKind, Producer, ValidatedBatch};
use klamm_sdk::{Cluster, NewRecord, NewTopic};
use klamm_storage::{LogConfig, LogDir, Origin};
use klamm_types::{
    BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TopicId,
    TopicPartition, Uuid, Wall,
};
use klamm_world::{World, real};
use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};

const BROKER: BrokerId = BrokerId(3);
/// Another process may take a fixed port between two starts.
const ANY_PORT: &[(&str, &str)] = &[("klamm.http.listener", "127.0.0.1:0")];
/// The last version of OffsetFetch with topic names.
const BY_NAME: i16 = 9;

fn producer(id: i64, base_sequence: Sequence) -> Producer {
    Producer { id: ProducerId(id), epoch: ProducerEpoch(0), base_sequence, transactional: true }
}

/// A batch with one record. `id` is the producer of a transaction.
fn batch(id: Option<i64>, key: &[u8], value: &[u8]) -> Batch {
    let mut builder = BatchBuilder::new(Offset(0), Compression::None);
    if let Some(id) = id {
        builder = builder.producer(producer(id, Sequence(0)));
    }
    builder.push(Wall(0), Some(key), Some(value), &[]);
    builder.build()
}

fn marker(id: i64, kind: ControlKind) -> Batch {
    BatchBuilder::control_batch(Offset(0), Wall(0), kind, &[0; 6])
        .producer(producer(id, Sequence::NONE))
        .build()
}

/// Appends batches to the first partition of a topic, while no broker runs.
fn write(world: &World, path: &Path, topic: &str, batches: Vec<Batch>) {
    let dir = LogDir::open(Arc::clone(&world.disk), path).expect("no broker runs");
    let name = TopicPartition { topic: topic.into(), partition: PartitionIndex(0) };
    let now = world.clock.now();
    let mut log = dir.open_log(&name, Arc::new(LogConfig::default()), now).expect("the topic exists");
    let batches: Vec<_> = batches.into_iter().map(ValidatedBatch::own).collect();
    for appended in log.append(now, LeaderEpoch(0), Origin::Broker, &batches) {
        appended.expect("there is room");
    }
}

async fn create(client: &Cluster, name: &str) -> TopicId {
    let topic = NewTopic { name: name.into(), partitions: 1, replicas: 1, config: BTreeMap::new() };
    client.create_topic(&topic).await.expect("the name is unused")
}

/// Fetches as a read-committed consumer.
async fn fetch(client: &Cluster, topic: Uuid, offset: i64, bytes_max: i32) -> PartitionData {
    let partition = FetchPartition {
        fetch_offset: offset,
        current_leader_epoch: -1,
        last_fetched_epoch: -1,
        partition_max_bytes: bytes_max,
        ..Default::default()
    };
    let request = FetchRequest {
        max_bytes: i32::MAX,
        isolation_level: 1,
        session_epoch: -1,
        topics: vec![FetchTopic { topic_id: topic, partitions: vec![partition], ..Default::default() }],
        ..Default::default()
    };

    // A broker that has found unsynced records answers only after their sync.
    let answer = async {
        loop {
            let mut response = client.ask(&request).await.expect("the broker responds");
            let partition = response.responses[0].partitions.remove(0);
            if partition.error_code != ErrorCode::NotLeaderOrFollower.code() {
                return partition;
            }
        }
    };
    tokio::time::timeout(SOON, answer).await.expect("the broker leads")
}

/// Checks the offsets of the fetched batches, the aborted transactions, and the last stable offset.
async fn check(
    client: &Cluster,
    (topic, offset, bytes_max): (Uuid, i64, i32),
    offsets: &[i64],
    aborted: &[(i64, i64)],
    last_stable: i64,
) {
    let fetched = fetch(client, topic, offset, bytes_max).await;
    let bytes = fetched.records.as_ref().and_then(|records| records.bytes()).cloned().unwrap_or_default();
    let found: Vec<i64> = Batches::new(bytes).flatten().map(|batch| batch.header().base_offset.0).collect();
    let transactions = fetched.aborted_transactions.expect("read-committed consumers get a list");
    let transactions: Vec<_> = transactions.iter().map(|one| (one.producer_id, one.first_offset)).collect();
    let expected = (offsets.to_vec(), aborted.to_vec(), last_stable);
    assert_eq!((found, transactions, fetched.last_stable_offset), expected, "fetch at {offset}");
}

/// Ends the transaction of a producer in the first partition of a topic.
async fn end(client: &Cluster, id: i64, topic: &str, commits: bool) -> ErrorCode {
    let topics = vec![WritableTxnMarkerTopic { name: topic.into(), partition_indexes: vec![0] }];
    let marker = WritableTxnMarker {
        producer_id: id,
        producer_epoch: 0,
        transaction_result: commits,
        topics,
        ..Default::default()
    };
    let response =
        client.ask(&WriteTxnMarkersRequest { markers: vec![marker] }).await.expect("the broker responds");
    ErrorCode::from_code(response.markers[0].topics[0].partitions[0].error_code).expect("it is known")
}

/// One after the other: a broker that starts again needs the port that it had before.
#[tokio::test(flavor = "multi_thread")]
async fn transactions_of_apache_kafka_keep_their_meaning() {
    read_committed_consumers_skip_aborted_records_and_wait_for_open_transactions().await;
    offsets_of_a_transaction_apply_after_its_end().await;
}

async fn read_committed_consumers_skip_aborted_records_and_wait_for_open_transactions() {
    let (world, home) = (real::world(), Home::new("transactions", ANY_PORT));
    let running = home.start(world.clone()).await;
    let consumer = client(&world, running.addresses["PLAINTEXT"]);
    let topic = create(&consumer, "t").await.0;
    running.stop().await;
    let plain = || batch(None, b"k", b"plain");
    let in_transaction = |id| batch(Some(id), b"k", b"in a transaction");
    write(
        &world,
        &home.path,
        "t",
        vec![
            in_transaction(1),
            plain(),
            in_transaction(2),
            marker(2, ControlKind::Commit),
            in_transaction(1),
            marker(1, ControlKind::Abort),
            in_transaction(3),
            plain(),
        ],
    );

    let running = home.start(world.clone()).await;
    let consumer = client(&world, running.addresses["PLAINTEXT"]);
    check(&consumer, (topic, 0, 1 << 20), &[0, 1, 2, 3, 4, 5], &[(1, 0)], 6).await;
    check(&consumer, (topic, 0, 1), &[0], &[(1, 0)], 6).await; // the marker is after the response
    check(&consumer, (topic, 1, 1), &[1], &[(1, 0)], 6).await;
    check(&consumer, (topic, 4, 1 << 20), &[4, 5], &[(1, 0)], 6).await;
    check(&consumer, (topic, 6, 1 << 20), &[], &[], 6).await;

    let latest = ListOffsetsPartition { timestamp: -1, current_leader_epoch: -1, ..Default::default() };
    let latest = ListOffsetsRequest {
        replica_id: -1,
        isolation_level: 1,
        topics: vec![ListOffsetsTopic { name: "t".into(), partitions: vec![latest] }],
        ..Default::default()
    };
    let response = consumer.ask(&latest).await.expect("the broker responds");
    assert_eq!(response.topics[0].partitions[0].offset, 6);

    let request = DescribeProducersRequest {
        topics: vec![TopicRequest { name: "t".into(), partition_indexes: vec![0] }],
    };
    let response = consumer.ask(&request).await.expect("the broker responds");
    let producers = &response.topics[0].partitions[0].active_producers;
    let open: Vec<_> = producers.iter().map(|one| (one.producer_id, one.current_txn_start_offset)).collect();
    assert_eq!(open, [(1, -1), (2, -1), (3, 6)]);

    assert_eq!(end(&consumer, 3, "t", false).await, ErrorCode::None);
    assert_eq!(end(&consumer, 3, "unknown", false).await, ErrorCode::UnknownTopicOrPartition);
    // the records are from 1970, so the marker is in a new segment, and a read returns records of one segment only
    check(&consumer, (topic, 6, 1 << 20), &[6, 7], &[(3, 6)], 9).await;
    check(&consumer, (topic, 8, 1 << 20), &[8], &[(3, 6)], 9).await;
    running.stop().await;

    // without its index the log is searched, here up to the next segment, and the index is written again
    let index = home.path.join(format!("t-0/{:020}.txnindex", 0));
    let entries = std::fs::read(&index).expect("the segment has an abort");
    std::fs::write(&index, vec![0; entries.len()]).expect("it exists");
    let running = home.start(world.clone()).await;
    let consumer = client(&world, running.addresses["PLAINTEXT"]);
    check(&consumer, (topic, 0, 1 << 20), &[0, 1, 2, 3, 4, 5, 6, 7], &[(1, 0), (3, 6)], 9).await;
    let rebuilt = async {
        while std::fs::read(&index).ok().as_ref() != Some(&entries) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(SOON, rebuilt).await.expect("the index is rebuilt");
    running.stop().await;
}

/// Returns the committed offset of the group `g`, or the error.
async fn committed(client: &Cluster) -> Result<i64, ErrorCode> {
    let topics =
        vec![OffsetFetchRequestTopics { name: "t".into(), partition_indexes: vec![0], ..Default::default() }];
    let group = OffsetFetchRequestGroup { group_id: "g".into(), topics: Some(topics), ..Default::default() };
    let request = OffsetFetchRequest { groups: vec![group], require_stable: true, ..Default::default() };
    let response = client
        .ask_broker_with_max_version(BROKER, &request, BY_NAME, Duration::ZERO)
        .await
        .expect("the broker responds");
    let group = &response.groups[0];
    let partition = group.topics.first().map(|topic| &topic.partitions[0]);
    let code =
        if group.error_code == 0 { partition.map_or(0, |one| one.error_code) } else { group.error_code };
    match ErrorCode::from_code(code).expect("it is known") {
        ErrorCode::None => Ok(partition.map_or(-1, |one| one.committed_offset)),
        error => Err(error),
    }
}

/// Waits until the coordinator has loaded its groups.
async fn loaded(client: &Cluster) -> Result<i64, ErrorCode> {
    let answer = async {
        loop {
            match committed(client).await {
                Err(ErrorCode::CoordinatorLoadInProgress | ErrorCode::NotCoordinator) => {
                    tokio::task::yield_now().await;
                }
                answer => return answer,
            }
        }
    };
    tokio::time::timeout(SOON, answer).await.expect("the coordinator loads its groups")
}

async fn offsets_of_a_transaction_apply_after_its_end() {
    let (world, home) =
        (real::world(), Home::new("offsets", &[ANY_PORT[0], ("offsets.topic.num.partitions", "1")]));
    let running = home.start(world.clone()).await;
    let consumer = client(&world, running.addresses["PLAINTEXT"]);
    create(&consumer, "t").await;
    let find = FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() };
    consumer.ask(&find).await.expect("the broker responds"); // creates __consumer_offsets
    running.stop().await;
    let key = OffsetCommitKey { group: "g".into(), topic: "t".into(), partition: 0 };
    let value = OffsetCommitValue { offset: 42, ..Default::default() };
    let (key, value) = (encode_key(&key).expect("short"), encode_value(&value, 3).expect("short"));
    write(&world, &home.path, "__consumer_offsets", vec![batch(Some(7), &key, &value)]);

    let running = home.start(world.clone()).await;
    let consumer = client(&world, running.addresses["PLAINTEXT"]);
    assert_eq!(loaded(&consumer).await, Err(ErrorCode::UnstableOffsetCommit));
    assert_eq!(end(&consumer, 7, "__consumer_offsets", true).await, ErrorCode::None);
    assert_eq!(loaded(&consumer).await, Ok(42));
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn markers_and_uncommitted_records_are_no_lag() {
    let (world, home) = (real::world(), Home::new("markers-lag", ANY_PORT));
    let running = home.start(world.clone()).await;
    let topic = create(&client(&world, running.addresses["PLAINTEXT"]), "t").await.0;
    running.stop().await;
    let mut old = BatchBuilder::new(Offset(0), Compression::None);
    old.push(Wall(world.clock.now().wall.0 - 3_600_000), None, None, &[]);
    let (record, commit) = (|id| batch(Some(id), b"k", b"v"), |id| marker(id, ControlKind::Commit));
    write(&world, &home.path, "t", vec![record(1), commit(1), old.build(), record(2), commit(2)]);

    // The newest timestamp shows that the producers' records do not arrive late.
    let mut fresh = BatchBuilder::new(Offset(0), Compression::None);
    fresh.push(world.clock.now().wall, None, None, &[]);
    let aborted = [record(3), marker(3, ControlKind::Abort)];
    let open = [record(4), fresh.build()];
    write(&world, &home.path, "t", [aborted, open].concat());

    let running = home.start(world.clone()).await;
    let client = client(&world, running.addresses["PLAINTEXT"]);
    fetch(&client, topic, 0, 1).await; // waits for the sync
    let measure = async |offsets: &[i64]| {
        let request = Backlog::request(offsets.iter().map(|offset| ("t".into(), 0, Offset(*offset))));
        Backlog::decode(&client.ask(&request).await.expect("the broker responds"))
    };
    // after a restart, a timestamp of an hour ago counts as the append time, but one of 1970 does not
    let backlogs = measure(&[0, 1, 3]).await.into_iter().flatten();
    let hours: Vec<_> = backlogs.map(|one| (one.messages, one.age.as_secs() / 3600)).collect();
    assert_eq!(hours, [(3, 0), (2, 1), (1, 0)]);
    assert_eq!(measure(&[4, 5, 7, i64::MAX]).await, [Ok(Backlog::default()); 4]);
    assert_eq!(measure(&[8]).await[0].map(|one| one.messages), Ok(1), "this group reads uncommitted records");
    assert_eq!(measure(&vec![0; Backlog::QUERIES_MAX + 1]).await[0], Err(ErrorCode::InvalidRequest));
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backfill_is_not_old_after_a_restart() {
    let (world, home) = (real::world(), Home::new("backfill-lag", ANY_PORT));
    let running = home.start(world.clone()).await;
    let cluster = client(&world, running.addresses["PLAINTEXT"]);
    create(&cluster, "t").await;

    let mut producer = klamm_sdk::Producer::new(&cluster, klamm_sdk::ProducerSettings::default());
    let topic = producer.topic(&"t".into()).await.expect("the topic exists");
    for age_millis in [48 * 3_600_000, 0] {
        let timestamp = Some(Wall(world.clock.now().wall.0 - age_millis));
        producer.push(topic, &NewRecord { timestamp, ..NewRecord::default() }).expect("it is small");
        producer.flush().await.expect("the broker responds");
    }
    running.stop().await;

    let running = home.start(world.clone()).await;
    let request = Backlog::request([("t".into(), 0, Offset(0))].into_iter());
    let response = client(&world, running.addresses["PLAINTEXT"]).ask(&request).await;
    let backlogs = Backlog::decode(&response.expect("the broker responds"));
    assert_eq!(backlogs[0].map(|one| (one.messages, one.age.as_secs() / 3600)), Ok((2, 0)));
    running.stop().await;
}
