//! Acknowledged records and committed offsets survive the loss of each leader. The leader of three brokers is killed again and again.

use crate::processes::{Cluster, IDS, SOON};
use klamm_client::ClientError;
use klamm_launcher::Signal;
use klamm_protocol::{
    ErrorCode, FindCoordinatorRequest, OffsetCommitRequest, OffsetFetchRequest,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
};
use klamm_records::Compression;
use klamm_sdk::{NewTopic, Position, Record};
use klamm_types::{BrokerId, Offset, PartitionIndex, Str, Wall};
use std::{collections::BTreeMap, time::Duration};

pub const TOPIC: Str = Str::from_static("t");
const GROUP: Str = Str::from_static("g");
pub const PARTITION: PartitionIndex = PartitionIndex(0);
/// The number of records before each kill, and after it.
const RECORDS: i64 = 50;

/// Produces the numbers from `next` on, each in a request with acks=all.
pub async fn produce(client: &klamm_sdk::Cluster, next: &mut i64) {
    for _ in 0..RECORDS {
        let record = Record { value: Some(next.to_string().into_bytes()), ..Record::default() };
        let batch = Record::batch(&[record], Wall(0), Compression::None);
        client.produce_batch(&TOPIC, PARTITION, &batch).await.expect("two of three brokers are running");
        *next += 1;
    }
}

/// Reads all numbers in the partition, in log order.
pub async fn read_all(client: &klamm_sdk::Cluster) -> Vec<i64> {
    let (mut at, mut numbers) = (Offset(0), Vec::new());
    let ends =
        client.offsets(&[(TOPIC, PARTITION)], Position::End).await.expect("the partition has a leader");
    let end = ends[&(TOPIC, PARTITION)];
    while at < end {
        let fetched = client.fetch(&TOPIC, PARTITION, at, Duration::from_secs(1)).await;
        let fetched = fetched.expect("the partition has a leader");
        let values = fetched.records.iter().filter_map(|record| record.value.as_deref());
        numbers.extend(
            values.map(|value| String::from_utf8_lossy(value).parse::<i64>().expect("it is a number")),
        );
        at = fetched.next;
    }
    numbers
}

pub async fn leader_and_isr(client: &klamm_sdk::Cluster) -> (i32, usize) {
    let metadata = client.metadata(Some(&[TOPIC])).await.expect("a broker responds");
    let partition = &metadata.topics[0].partitions[0];
    (partition.leader.unwrap_or(BrokerId::NONE).0, partition.isr.len())
}

pub async fn until_all_in_sync(cluster: &Cluster, client: &klamm_sdk::Cluster) {
    let began = cluster.now();
    while leader_and_isr(client).await.1 < IDS.len() {
        assert!(cluster.now().since(began) < SOON, "a replica does not rejoin the ISR");
        cluster.world.sleep(Duration::from_millis(20)).await;
    }
}

async fn coordinator(client: &klamm_sdk::Cluster) -> Option<BrokerId> {
    let request = FindCoordinatorRequest { coordinator_keys: vec![GROUP], ..Default::default() };
    let coordinator = client.ask(&request).await.ok()?.coordinators.into_iter().next()?;
    (coordinator.error_code == 0).then_some(BrokerId(coordinator.node_id))
}

/// Commits an offset. Returns the error code of the response.
async fn commit(client: &klamm_sdk::Cluster, offset: i64) -> Result<i16, ClientError> {
    let Some(at) = coordinator(client).await else { return Ok(ErrorCode::CoordinatorNotAvailable.code()) };
    let request = OffsetCommitRequest {
        group_id: GROUP,
        generation_id_or_member_epoch: -1,
        topics: vec![OffsetCommitRequestTopic {
            name: TOPIC,
            partitions: vec![OffsetCommitRequestPartition {
                partition_index: PARTITION.0,
                committed_offset: offset,
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    };
    let response = client.ask_broker_with_max_version(at, &request, 9, Duration::ZERO).await?;
    Ok(response.topics[0].partitions[0].error_code)
}

/// Fetches the committed offset. The inner error is the error code of the response.
async fn committed(client: &klamm_sdk::Cluster) -> Result<Result<i64, i16>, ClientError> {
    let Some(at) = coordinator(client).await else {
        return Ok(Err(ErrorCode::CoordinatorNotAvailable.code()));
    };
    let request = OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id: GROUP,
            topics: Some(vec![OffsetFetchRequestTopics {
                name: TOPIC,
                partition_indexes: vec![PARTITION.0],
                ..Default::default()
            }]),
            ..Default::default()
        }],
        ..Default::default()
    };
    let response = client.ask_broker_with_max_version(at, &request, 9, Duration::ZERO).await?;
    let group = &response.groups[0];
    if group.error_code != 0 {
        return Ok(Err(group.error_code));
    }
    Ok(Ok(group.topics[0].partitions[0].committed_offset))
}

/// Commits an offset. Retries until a coordinator accepts it.
async fn commit_until_accepted(cluster: &Cluster, client: &klamm_sdk::Cluster, offset: i64) {
    let began = cluster.now();
    while !matches!(commit(client, offset).await, Ok(0)) {
        assert!(cluster.now().since(began) < SOON, "no commit is accepted");
        cluster.world.sleep(Duration::from_millis(20)).await;
    }
}

/// Checks the committed offset. Retries after errors, but a response without an error must have the right offset.
async fn check_committed(cluster: &Cluster, client: &klamm_sdk::Cluster, offset: i64) {
    let began = cluster.now();
    loop {
        if let Ok(Ok(committed)) = committed(client).await {
            assert_eq!(committed, offset);
            return;
        }
        assert!(cluster.now().since(began) < SOON, "no offset is returned");
        cluster.world.sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_records_and_offsets_survive_each_killed_leader() {
    let settings = "min.insync.replicas=2\noffsets.topic.replication.factor=3\n\
                    offsets.topic.num.partitions=3\nreplica.lag.time.max.ms=5000\n";
    let mut cluster = Cluster::new("replicated", settings);
    cluster.until_all(&IDS).await;
    let client = cluster.client(&IDS);
    let topic = NewTopic { name: TOPIC, partitions: 1, replicas: 3, config: BTreeMap::new() };
    client.create_topic(&topic).await.expect("the name is unused");
    for id in IDS {
        cluster.until(id, "each broker knows the topic", |metadata| metadata.topics.len() == 1).await;
    }
    let mut next = 0;
    for _ in IDS {
        until_all_in_sync(&cluster, &client).await;
        produce(&client, &mut next).await;
        commit_until_accepted(&cluster, &client, next).await;
        let leader = leader_and_isr(&client).await.0;
        cluster.nodes[leader].stop(Signal::KILL).expect("the broker is running");
        produce(&client, &mut next).await; // needs a new leader long before the session expires
        check_committed(&cluster, &client, next - RECORDS).await;
        if let Some(coordinator) = coordinator(&client).await {
            assert_ne!(coordinator.0, leader, "the response names the dead coordinator");
        }
        cluster.nodes[leader].start().expect("the program exists");
        cluster.until_all(&IDS).await;
    }
    until_all_in_sync(&cluster, &client).await;
    let mut numbers = read_all(&client).await;
    // The producer is not idempotent, so a retry after a lost response may have written a record twice in a row.
    numbers.dedup();
    assert_eq!(numbers, (0..next).collect::<Vec<_>>());
}
