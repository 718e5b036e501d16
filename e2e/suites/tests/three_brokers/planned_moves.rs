//! Planned leader changes do not lose records with acks=1.

use crate::{
    processes::{Cluster, IDS, SOON},
    replicated::{PARTITION, TOPIC, read_all},
};
use klamm_client::ClientError;
use klamm_protocol::{
    ElectLeadersRequest, ProduceRequest,
    elect_leaders_request::TopicPartitions,
    produce_request::{PartitionProduceData, TopicProduceData},
};
use klamm_records::Compression;
use klamm_sdk::{NewTopic, Record};
use klamm_types::{BrokerId, Wall};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

const WRITERS: i64 = 3;
const ROUNDS: usize = 8;

/// Produces a record with acks=1. Returns true if the leader has acknowledged it.
async fn is_acknowledged(client: &klamm_sdk::Cluster, value: i64) -> Result<bool, ClientError> {
    let record = Record { value: Some(value.to_string().into_bytes()), ..Record::default() };
    let batch = Record::batch(&[record], Wall(0), Compression::None);
    let partition = PartitionProduceData { index: PARTITION.0, records: Some(batch.bytes().clone().into()) };
    let request = ProduceRequest {
        acks: 1,
        timeout_ms: 60_000,
        topic_data: vec![TopicProduceData {
            name: TOPIC,
            partition_data: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    };
    let leader = client.leader(&TOPIC, PARTITION).await?;
    let response = client.ask_broker_with_max_version(leader, &request, 12, Duration::ZERO).await?;
    Ok(response.responses[0].partition_responses[0].error_code == 0)
}

/// Produces records until `stop` is set. Returns the acknowledged ones.
async fn write(client: klamm_sdk::Cluster, writer: i64, stop: Arc<AtomicBool>) -> Vec<i64> {
    let mut acknowledged = Vec::new();
    for value in (writer..).step_by(WRITERS as usize) {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        if is_acknowledged(&client, value).await.unwrap_or(false) {
            acknowledged.push(value);
        }
    }
    acknowledged
}

async fn until_led_by(cluster: &Cluster, client: &klamm_sdk::Cluster, leader: i32, replicas: &[i32]) {
    let began = cluster.now();
    loop {
        let metadata = client.metadata(Some(&[TOPIC])).await.expect("a broker responds");
        let partition = &metadata.topics[0].partitions[0];
        let (in_sync, all): (BTreeSet<_>, BTreeSet<_>) =
            (partition.isr.iter().map(|id| id.0).collect(), replicas.iter().copied().collect());
        if partition.leader == Some(BrokerId(leader)) && in_sync == all {
            return;
        }
        assert!(cluster.now().since(began) < SOON, "{leader} does not lead {replicas:?}: {partition:?}");
        cluster.world.sleep(Duration::from_millis(5)).await;
    }
}

async fn reassign(client: &klamm_sdk::Cluster, replicas: &[i32]) {
    let target =
        BTreeMap::from([((TOPIC, PARTITION), Some(replicas.iter().copied().map(BrokerId).collect()))]);
    client.reassign(&target).await.expect("all brokers are running");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn planned_leader_changes_keep_records_with_acks_1() {
    let cluster = Cluster::new("moves", "auto.leader.rebalance.enable=false\n");
    cluster.until_all(&IDS).await;
    let client = cluster.client(&IDS);
    let topic = NewTopic { name: TOPIC, partitions: 1, replicas: 3, config: BTreeMap::new() };
    client.create_topic(&topic).await.expect("the name is unused");
    let stop = Arc::new(AtomicBool::new(false));
    let writers: Vec<_> = (0..WRITERS)
        .map(|writer| tokio::spawn(write(cluster.client(&IDS), writer, Arc::clone(&stop))))
        .collect();

    let mut replicas = IDS;
    for _ in 0..ROUNDS {
        // make the next replica the preferred one, and elect it
        replicas.rotate_left(1);
        reassign(&client, &replicas).await;
        let partitions = TopicPartitions { topic: TOPIC, partitions: vec![PARTITION.0] };
        let elect = ElectLeadersRequest {
            topic_partitions: Some(vec![partitions]),
            timeout_ms: 60_000,
            ..Default::default()
        };
        client.ask(&elect).await.expect("the broker responds");
        until_led_by(&cluster, &client, replicas[0], &replicas).await;
        // remove the leader from the replicas; then replace the new leader by the removed replica
        let [leader, second, third] = replicas;
        reassign(&client, &[second, third]).await;
        until_led_by(&cluster, &client, second, &[second, third]).await;
        reassign(&client, &[third, leader]).await;
        until_led_by(&cluster, &client, third, &[third, leader]).await;
        reassign(&client, &replicas).await;
        until_led_by(&cluster, &client, third, &replicas).await;
    }
    stop.store(true, Ordering::Relaxed);
    let mut acknowledged = BTreeSet::new();
    for writer in writers {
        acknowledged.extend(writer.await.expect("the task does not panic"));
    }

    // consumers read up to the high watermark, which a record with acks=all takes past the others
    let last = Record::batch(&[Record::default()], Wall(0), Compression::None);
    client.produce_batch(&TOPIC, PARTITION, &last).await.expect("all brokers are running");
    let stored: BTreeSet<i64> = read_all(&client).await.into_iter().collect();
    let lost: Vec<_> = acknowledged.difference(&stored).collect();
    assert!(
        lost.is_empty(),
        "{} of {} are lost: {lost:?}; logs in {:?}",
        lost.len(),
        acknowledged.len(),
        cluster.nodes.folder
    );
    println!("{} records, {} planned moves", acknowledged.len(), 3 * ROUNDS);
}
