//! The allocations of three brokers for one batch of an idempotent producer with `acks=all`, which a consumer reads.
//! This test has a program of its own, because it counts all allocations. Its clients make none while it counts.

#![cfg(test)]

use klamm_broker_controller::{InitialVoters, format};
use klamm_protocol::{
    FetchRequest, FetchResponse, ProduceRequest, ProduceResponse, Request, decode_response, encode_request,
    fetch_request::{FetchPartition, FetchTopic},
    produce_request::{PartitionProduceData, TopicProduceData},
};
use klamm_records::{BatchBuilder, Compression, Producer};
use klamm_sdk::{Cluster, NewTopic, Record};
use klamm_server::{HostInfo, Running, start};
use klamm_settings::Settings;
use klamm_types::{
    Bytes, Chunk, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, Str, Uuid, Wall,
};
use klamm_world::{World, real};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};
use std::{
    alloc::System,
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    path::Path,
    time::Duration,
};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Today's count. Lower it with each gain, and raise it only for a reason that is worth the CPU time.
const ALLOCATIONS: usize = 102;

const BATCHES: usize = 1000;
const TOPIC: Str = Str::from_static("counted");
const PRODUCE_VERSION: i16 = 11;
const FETCH_VERSION: i16 = 16;
const SOON: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_replicated_batch_needs_few_allocations() {
    let folder = std::env::temp_dir().join(format!("klamm-allocations-{}", std::process::id()));
    let (world, controller) = (real::world(), real::unused_port().unwrap());
    let mut brokers = Vec::new();
    for id in 1..=3 {
        brokers.push(start_broker(&world, &folder, id, controller).await);
    }

    let (topic, leader) = create_topic(&world, brokers[0].addresses["PLAINTEXT"]).await;
    let address = brokers[leader - 1].addresses["PLAINTEXT"];
    let now = world.clock.now().wall;
    let mut counts = tokio::task::spawn_blocking(move || count(address, topic, now)).await.unwrap();

    for broker in brokers.into_iter().rev() {
        broker.stop().await;
    }
    std::fs::remove_dir_all(folder).unwrap();

    // Timers add to some batches, and a follower's next fetch can fall into either of two.
    counts.sort_unstable();
    let median = counts[BATCHES / 2];
    println!(
        "{median} allocations; the deciles are {:?}",
        Vec::from_iter(counts.iter().step_by(BATCHES / 10))
    );
    assert!(median * 10 < ALLOCATIONS * 11, "a batch needs {median} allocations instead of {ALLOCATIONS}");
}

async fn start_broker(world: &World, folder: &Path, id: usize, controller: u16) -> Running {
    let controller = format!("127.0.0.1:{controller}");
    let (roles, listener, voters) = match id {
        1 => ("broker,controller", format!(",CONTROLLER://{controller}"), InitialVoters::Standalone),
        _ => ("broker", String::new(), InitialVoters::None),
    };
    let settings = Settings::new([
        ("node.id", id.to_string().as_str()),
        ("process.roles", roles),
        ("broker.rack", &format!("zone-{id}")),
        ("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector"),
        ("log.dirs", &folder.join(id.to_string()).to_string_lossy()),
        ("listeners", &format!("PLAINTEXT://127.0.0.1:0{listener}")),
        ("controller.listener.names", "CONTROLLER"),
        ("controller.quorum.bootstrap.servers", &controller),
    ]);
    let settings = settings.unwrap();
    format(world, &settings, "c1", &voters).unwrap();

    let host_info = HostInfo { memory_bytes: 1 << 30, hostname: "localhost".to_owned(), files_max: 20_000 };
    start(world.clone(), settings, &host_info).await.unwrap()
}

/// Returns the topic's id and its leader, once all replicas have a first record.
async fn create_topic(world: &World, address: SocketAddr) -> (Uuid, usize) {
    let settings = klamm_client::Settings {
        bootstrap: vec![(address.ip().to_string(), address.port())],
        tls: None,
        login: None,
        client_id: Str::from("test"),
        timeout: SOON,
    };
    let cluster = Cluster::new(world.clone(), settings);
    let config = [("min.insync.replicas".to_owned(), "3".to_owned())].into();
    cluster.create_topic(&NewTopic { name: TOPIC, partitions: 1, replicas: 3, config }).await.unwrap();

    let first = Record::batch(&[Record::default()], Wall(0), Compression::None);
    cluster.produce_batch(&TOPIC, PartitionIndex(0), &first).await.unwrap();

    let metadata = cluster.metadata(None).await.unwrap();
    let topic = metadata.topics.iter().find(|topic| topic.name == TOPIC).unwrap();
    (topic.id.0, topic.partitions[0].leader.unwrap().0 as usize)
}

/// Writes and reads one batch after the other, and returns the allocations for each.
fn count(leader: SocketAddr, topic: Uuid, now: Wall) -> Vec<usize> {
    let [mut producer, mut consumer] = [(); 2].map(|()| TcpStream::connect(leader).unwrap());
    let (mut produced, mut fetched) = (Vec::with_capacity(1 << 16), Vec::with_capacity(1 << 16));

    let count_one = |number: usize| {
        let offset = number as i64 + 1;
        let produce = produce_request(number, now);
        let fetch = fetch_request(topic, offset);

        let region = Region::new(ALLOCATOR);
        exchange(&mut producer, &produce, &mut produced);
        exchange(&mut consumer, &fetch, &mut fetched);
        let change = region.change();

        let copy = Bytes::copy_from_slice;
        let (_, produced): (_, ProduceResponse) = decode_response(copy(&produced), PRODUCE_VERSION).unwrap();
        let (_, fetched): (_, FetchResponse) = decode_response(copy(&fetched), FETCH_VERSION).unwrap();
        assert_eq!(produced.responses[0].partition_responses[0].base_offset, offset);
        assert!(fetched.responses[0].partitions[0].records.as_ref().unwrap().len() > 1000);

        change.allocations + change.reallocations
    };
    (0..BATCHES).map(count_one).collect()
}

fn exchange(socket: &mut TcpStream, request: &[u8], response: &mut Vec<u8>) {
    socket.set_read_timeout(Some(SOON)).unwrap();
    socket.write_all(request).unwrap();

    let mut length = [0; 4];
    socket.read_exact(&mut length).unwrap();
    response.resize(u32::from_be_bytes(length) as usize, 0);
    socket.read_exact(response).unwrap();
}

fn produce_request(number: usize, now: Wall) -> Vec<u8> {
    let producer = Producer {
        id: ProducerId(7),
        epoch: ProducerEpoch(0),
        base_sequence: Sequence(number as i32),
        transactional: false,
    };
    let mut batch = BatchBuilder::new(Offset(0), Compression::None).producer(producer);
    batch.push(now, None, Some(&[7; 1000]), &[]);

    let partition = PartitionProduceData { index: 0, records: Some(batch.build().bytes().clone().into()) };
    let topic = TopicProduceData { name: TOPIC, partition_data: vec![partition], ..Default::default() };
    let request =
        ProduceRequest { acks: -1, timeout_ms: 60_000, topic_data: vec![topic], ..Default::default() };
    frame(PRODUCE_VERSION, &request)
}

fn fetch_request(topic_id: Uuid, fetch_offset: i64) -> Vec<u8> {
    let partition = FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() };
    let topics = vec![FetchTopic { topic_id, partitions: vec![partition], ..Default::default() }];
    frame(FETCH_VERSION, &FetchRequest { max_wait_ms: 60_000, min_bytes: 1, topics, ..Default::default() })
}

fn frame(version: i16, request: &impl Request) -> Vec<u8> {
    let chunks = encode_request(0, Some(Str::from("counted")), version, request).unwrap();
    let bytes = chunks.iter().flat_map(|chunk| match chunk {
        Chunk::Bytes(bytes) => bytes.iter().copied(),
        Chunk::File(_) => unreachable!("the request is in memory"),
    });
    bytes.collect()
}
