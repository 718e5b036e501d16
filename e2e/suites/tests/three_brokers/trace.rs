//! `klamm trace` shows each delay in the stage in which the test has caused it.

#![allow(clippy::unwrap_used)] // everything here is a test

use crate::processes::{Cluster, IDS, SOON};
use crate::replicated::{TOPIC, leader_and_isr, produce};
use klamm_launcher::program;
use klamm_protocol::{
    ProduceRequest, encode_request,
    produce_request::{PartitionProduceData, TopicProduceData},
};
use klamm_records::Compression;
use klamm_sdk::{NewTopic, Record};
use klamm_types::{Chunk, Wall};
use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use serde_json::Value;
use std::{
    io::{Read, Write},
    net::TcpStream,
    process::{Child, Command, Stdio},
    thread::sleep,
    time::Duration,
};

const DELAY: Duration = Duration::from_millis(1500);

/// Each fetch gets one batch. The brokers stop together, so none can hand over.
const SETTINGS: &str = "replica.fetch.max.bytes=1\ncontrolled.shutdown.enable=false";

fn frame(acks: i16, created: Wall) -> Vec<u8> {
    let batch = Record::batch(&[Record::default()], created, Compression::None);
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.bytes().clone().into()) }];
    let topic_data = vec![TopicProduceData { name: TOPIC, partition_data, ..Default::default() }];
    let request = ProduceRequest { acks, timeout_ms: 60_000, topic_data, ..Default::default() };
    let bytes = |chunk| if let Chunk::Bytes(bytes) = chunk { bytes } else { unreachable!("it has no file") };
    encode_request(0, None, 9, &request).unwrap().into_iter().flat_map(bytes).collect()
}

fn skip_response(socket: &mut TcpStream) {
    let mut length = [0; 4];
    socket.read_exact(&mut length).unwrap();
    socket.read_exact(&mut vec![0; u32::from_be_bytes(length) as usize]).unwrap();
}

/// Returns when all brokers are recording.
fn start_recording(cluster: &Cluster, address: &str) -> Child {
    let mut command = Command::new(program("klamm"));
    command.args(["trace", "-b", address, "--seconds", "600", "-o", "json"]);
    let tool = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let began = cluster.now();
    while !IDS.into_iter().all(|id| cluster.nodes[id].log().contains("recording the slowest batches")) {
        assert!(cluster.now().since(began) < SOON, "a broker does not record");
        sleep(Duration::from_millis(10));
    }
    tool
}

/// Produces five batches. All but the third have a delay.
fn produce_with_delays(cluster: &Cluster, leader: &str, follower: Pid) {
    let mut socket = TcpStream::connect(leader).unwrap();
    socket.set_read_timeout(Some(SOON)).unwrap();
    socket.write_all(&frame(-1, Wall(cluster.world.clock.now().wall.0 - DELAY.as_millis() as i64))).unwrap();
    skip_response(&mut socket);

    let (to_all, to_leader) = (frame(-1, Wall(0)), frame(1, Wall(0)));
    socket.write_all(&to_all[..20]).unwrap();
    sleep(DELAY);
    socket.write_all(&to_all[20..]).unwrap();
    skip_response(&mut socket);

    kill_process(follower, Signal::STOP).unwrap();
    waitpid(Some(follower), WaitOptions::UNTRACED).unwrap();
    // The first batch uses up the follower's waiting fetch. The response to the last waits behind that to the second.
    socket.write_all(&[&to_leader[..], &to_all, &to_leader].concat()).unwrap();
    skip_response(&mut socket);
    sleep(DELAY);
    kill_process(follower, Signal::CONT).unwrap();
    skip_response(&mut socket);
    skip_response(&mut socket);
}

#[tokio::test(flavor = "multi_thread")]
async fn delays_appear_in_their_stages() {
    // The only voter is never paused, so there is no election.
    let mut cluster = Cluster::with_voters("trace", SETTINGS, &[1]);
    cluster.until_all(&IDS).await;
    let (client, mut offset) = (cluster.client(&IDS), 0);
    let topic = NewTopic { name: TOPIC, partitions: 1, replicas: 3, config: Default::default() };
    client.create_topic(&topic).await.unwrap();
    produce(&client, &mut offset).await;
    let (leader, _) = leader_and_isr(&client).await;
    let brokers = client.metadata(None).await.unwrap().brokers;
    let address = format!("127.0.0.1:{}", brokers.iter().find(|one| one.id.0 == leader).unwrap().port);
    let follower = cluster.nodes[if leader == 2 { 3 } else { 2 }].process().expect("it has started").pid();

    let tool = start_recording(&cluster, &address);
    produce_with_delays(&cluster, &address, follower);
    // This ends the recording.
    IDS.into_iter().for_each(|id| cluster.nodes[id].signal(Signal::TERM).expect("the broker is running"));
    let output = tool.wait_with_output().unwrap();
    assert!(output.status.success(), "{output:?}");

    let rows: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(rows.len(), 5, "{rows:?}");
    assert!(rows.iter().rev().is_sorted_by_key(|row| row["total"].as_f64()), "{rows:?}");
    for (batch, stage) in [(0, "client"), (1, "network"), (3, "fetch"), (4, "answer")] {
        let row = rows.iter().find(|row| row["offset"] == offset + batch).unwrap();
        let [time, total] = [stage, "total"].map(|column| row[column].as_f64().unwrap());
        // A busy machine adds to all stages, so the share of this one in the total has no lower limit.
        assert!(time > DELAY.as_millis() as f64 / 2.0 && time <= total, "{stage}: {row}");
        assert_eq!(row["broker"], leader);
    }
}
