//! Quotas of clients: the response tells the pause, and the connection is not read during it.

use crate::alone::{Home, SOON};
use klamm_client::Connection;
use klamm_protocol::{
    AlterClientQuotasRequest, CreateTopicsRequest, ErrorCode, FetchRequest, MetadataRequest, ProduceRequest,
    Records,
    alter_client_quotas_request::{EntityData, EntryData, OpData},
    create_topics_request::CreatableTopic,
    fetch_request::{FetchPartition, FetchTopic},
    metadata_request::MetadataRequestTopic,
    produce_request::{PartitionProduceData, TopicProduceData},
};
use klamm_records::Compression;
use klamm_sdk::Record;
use klamm_server::Running;
use klamm_types::{Str, Wall};
use klamm_world::{World, real};
use std::time::{Duration, Instant};

/// The last version of Produce and Fetch with topic names.
const BY_NAME: i16 = 12;

async fn connect(world: &World, running: &Running, client_id: &str) -> Connection {
    let address = running.addresses["PLAINTEXT"];
    let (host, port) = (address.ip().to_string(), address.port());
    let opened = Connection::open(world, (&host, port), None, Str::from(client_id), SOON).await;
    opened.expect("the broker listens")
}

/// Sets a quota of a client id.
async fn limit(admin: &mut Connection, client_id: &str, quota: &str, value: f64) {
    let entity = EntityData { entity_type: "client-id".into(), entity_name: Some(client_id.into()) };
    let ops = vec![OpData { key: quota.into(), value, remove: false }];
    let entries = vec![EntryData { entity: vec![entity], ops }];
    let request = AlterClientQuotasRequest { entries, validate_only: false };
    let response = admin.call(&request).await.expect("the broker responds");
    assert_eq!(response.entries[0].error_code, 0, "{response:?}");
}

fn create(name: &str, partitions: i32) -> CreateTopicsRequest {
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: partitions,
        replication_factor: 1,
        ..Default::default()
    };
    CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false }
}

/// Produces a record of `bytes`. Returns the throttle time of the response in milliseconds.
async fn produce(client: &mut Connection, bytes: usize) -> i32 {
    let record = Record { value: Some(vec![7; bytes]), ..Default::default() };
    let batch = Record::batch(&[record], Wall(1), Compression::None);
    let data = PartitionProduceData { index: 0, records: Some(Records::from(batch.bytes().clone())) };
    let topic = TopicProduceData { name: "a".into(), partition_data: vec![data], ..Default::default() };
    let request =
        ProduceRequest { acks: -1, timeout_ms: 1000, topic_data: vec![topic], ..Default::default() };
    let response = client.call_with_max_version(&request, BY_NAME, Duration::ZERO).await;
    let response = response.expect("the broker responds");
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0, "{response:?}");
    response.throttle_time_ms
}

/// Fetches all records. Returns the throttle time of the response in milliseconds.
async fn fetch(client: &mut Connection) -> i32 {
    let partition = FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() };
    let topic = FetchTopic { topic: "a".into(), partitions: vec![partition], ..Default::default() };
    let request = FetchRequest { session_epoch: -1, topics: vec![topic], ..Default::default() };
    let response = client.call_with_max_version(&request, BY_NAME, Duration::ZERO).await;
    let response = response.expect("the broker responds");
    assert_eq!(response.responses[0].partitions[0].error_code, 0, "{response:?}");
    response.throttle_time_ms
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_pause_when_they_exceed_a_quota() {
    let (world, home) = (real::world(), Home::new("quotas", &[]));
    let running = home.start(world.clone()).await;
    let mut admin = connect(&world, &running, "admin").await;
    admin.call(&create("a", 1)).await.expect("the broker responds");
    for quota in ["producer_byte_rate", "consumer_byte_rate"] {
        limit(&mut admin, "limited", quota, 10_000.0).await;
    }
    let (mut limited, mut other) =
        (connect(&world, &running, "limited").await, connect(&world, &running, "other").await);
    // a client may use 10 s of its rate at once, and 3 % more cost 300 ms
    let began = Instant::now();
    let pause = produce(&mut limited, 103_000).await;
    assert!((300..350).contains(&pause), "{pause} ms");
    limited.call(&MetadataRequest::default()).await.expect("the broker responds");
    let waited = began.elapsed().as_millis();
    assert!(waited >= pause as u128, "the next request was read after {waited} ms, not {pause} ms");
    assert_eq!(produce(&mut other, 103_000).await, 0);
    assert_eq!(fetch(&mut other).await, 0);
    let pause = fetch(&mut limited).await;
    assert!((300..350).contains(&pause), "{pause} ms");
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_partitions_have_a_quota() {
    let (world, home) = (real::world(), Home::new("partition-quotas", &[]));
    let running = home.start(world.clone()).await;
    let mut admin = connect(&world, &running, "admin").await;
    limit(&mut admin, "limited", "controller_mutation_rate", 0.1).await;
    let mut limited = connect(&world, &running, "limited").await;
    let mut check = async |name: &str, version: i16, expected: ErrorCode, pauses: bool| {
        let created = limited.call_with_max_version(&create(name, 2), version, Duration::ZERO).await;
        let created = created.expect("the broker responds");
        let is_paused = created.throttle_time_ms > 0;
        assert_eq!((created.topics[0].error_code, is_paused), (expected.code(), pauses), "{created:?}");
    };
    check("first", 7, ErrorCode::None, false).await;
    check("second", 7, ErrorCode::ThrottlingQuotaExceeded, true).await;
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn automatic_topics_count_for_the_client_that_asks() {
    let (world, home) = (real::world(), Home::new("automatic-quotas", &[("num.partitions", "5")]));
    let running = home.start(world.clone()).await;
    let mut admin = connect(&world, &running, "admin").await;
    limit(&mut admin, "limited", "controller_mutation_rate", 0.001).await;
    let mut limited = connect(&world, &running, "limited").await;
    let partitions = async |client: &mut Connection, names: &[&str]| -> Vec<usize> {
        let topic = |name: &&str| MetadataRequestTopic { name: Some((*name).into()), ..Default::default() };
        let topics = Some(names.iter().map(topic).collect());
        let request = MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
        let response = client.call(&request).await.expect("the broker responds");
        assert_eq!(response.throttle_time_ms, 0, "the client needs the connection for its other topics");
        response.topics.iter().map(|topic| topic.partitions.len()).collect()
    };
    assert_eq!(partitions(&mut limited, &["a", "b"]).await, [5, 0]);
    assert_eq!(partitions(&mut limited, &["a", "c"]).await, [5, 0]);
    assert_eq!(partitions(&mut admin, &["b", "c"]).await, [5, 5]);
    running.stop().await;
}
