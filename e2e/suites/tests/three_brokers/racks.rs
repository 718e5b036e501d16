//! Consumers read from the replica in their rack (KIP-392). Without one they read from the leader.

use crate::processes::{self, Cluster, IDS, SOON};
use klamm_launcher::Signal;
use klamm_protocol::{
    ErrorCode, FetchRequest,
    fetch_request::{FetchPartition, FetchTopic},
    fetch_response::PartitionData,
};
use klamm_records::{Batches, Compression};
use klamm_sdk::{NewTopic, Record};
use klamm_types::{BrokerId, PartitionIndex, Str, Wall};
use std::{collections::BTreeMap, time::Duration};

const TOPIC: Str = Str::from_static("t");
const PARTITION: PartitionIndex = PartitionIndex(0);
/// The maximum wait of followers at their leader. It is longer than [`SOON`], so a consumer gets no
/// record from a follower that the leader did not notify.
const POLL: Duration = Duration::from_secs(300);
/// The last version of Fetch with topic names. Later ones have topic ids.
const BY_NAME: i16 = 12;
/// The last version of Fetch in which consumers can read only from the leader.
const LEADER_ONLY: i16 = 10;

/// The fetch of a consumer.
#[derive(Clone, Copy)]
struct ConsumerFetch {
    rack: i32,
    epoch: i32,
    offset: i64,
    version: i16,
    wait: Duration,
}

impl ConsumerFetch {
    fn new(rack: i32, offset: i64) -> Self {
        Self { rack, epoch: -1, offset, version: BY_NAME, wait: Duration::ZERO }
    }
}

async fn send(client: &klamm_sdk::Cluster, broker: i32, fetch: ConsumerFetch) -> PartitionData {
    let partition = FetchPartition {
        partition: PARTITION.0,
        current_leader_epoch: fetch.epoch,
        fetch_offset: fetch.offset,
        partition_max_bytes: 1 << 20,
        ..Default::default()
    };
    let request = FetchRequest {
        max_wait_ms: i32::try_from(fetch.wait.as_millis()).expect("the wait is short"),
        min_bytes: 1,
        max_bytes: 1 << 20,
        session_epoch: -1,
        rack_id: Str::from(format!("rack-{}", fetch.rack).as_str()),
        topics: vec![FetchTopic { topic: TOPIC, partitions: vec![partition], ..Default::default() }],
        ..Default::default()
    };
    let answer =
        client.ask_broker_with_max_version(BrokerId(broker), &request, fetch.version, fetch.wait).await;
    let mut answer = answer.expect("the broker responds");
    answer.responses.remove(0).partitions.remove(0)
}

/// The error code, the preferred replica, and the number of records.
fn summary(answer: &PartitionData) -> (Option<ErrorCode>, i32, i64) {
    let bytes = answer.records.as_ref().and_then(|records| records.bytes()).cloned().unwrap_or_default();
    let counts = Batches::new(bytes).map(|batch| {
        let header = *batch.expect("the batch is complete").header();
        header.next_offset().0 - header.base_offset.0
    });
    (ErrorCode::from_code(answer.error_code), answer.preferred_read_replica, counts.sum())
}

async fn produce(client: &klamm_sdk::Cluster, count: usize) {
    for _ in 0..count {
        let batch = Record::batch(&[Record::default()], Wall(0), Compression::None);
        client.produce_batch(&TOPIC, PARTITION, &batch).await.expect("all brokers are running");
    }
}

/// Waits until all replicas are in sync. Returns the leader, its epoch, and the two followers.
async fn roles(cluster: &Cluster) -> (i32, i32, [i32; 2]) {
    let all_in_sync = |metadata: &klamm_sdk::Metadata| {
        let partition = metadata.topics.first().and_then(|topic| topic.partitions.first());
        partition.is_some_and(|partition| partition.leader.is_some() && partition.isr.len() == IDS.len())
    };
    for id in IDS {
        cluster.until(id, "all replicas are in sync", all_in_sync).await;
    }
    let metadata = cluster.metadata_of(1).await.expect("the broker responds");
    let partition = &metadata.topics[0].partitions[0];
    let leader = partition.leader.expect("the partition has a leader").0;
    let followers: Vec<i32> = IDS.into_iter().filter(|id| *id != leader).collect();
    (leader, partition.leader_epoch, [followers[0], followers[1]])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn consumers_read_from_the_replica_in_their_rack() {
    let settings = format!(
        "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector\n\
         replica.fetch.wait.max.ms={poll}\nreplica.lag.time.max.ms={0}\nreplica.socket.timeout.ms={0}\n",
        2 * POLL.as_millis(),
        poll = POLL.as_millis()
    );
    let mut cluster = Cluster::new("racks", &settings);
    cluster.until_all(&IDS).await;
    let client = cluster.client(&IDS);
    let topic = NewTopic { name: TOPIC, partitions: 1, replicas: 3, config: BTreeMap::new() };
    client.create_topic(&topic).await.expect("the name is unused");
    let (leader, epoch, [near, other]) = roles(&cluster).await;
    produce(&client, 10).await;
    let none = Some(ErrorCode::None);

    // the leader redirects only consumers that have a replica in their rack
    let fetch = ConsumerFetch::new;
    assert_eq!(summary(&send(&client, leader, fetch(near, 3)).await), (none, near, 0));
    assert_eq!(summary(&send(&client, leader, fetch(other, 3)).await), (none, other, 0));
    assert_eq!(summary(&send(&client, leader, fetch(leader, 3)).await), (none, -1, 7));
    assert_eq!(summary(&send(&client, leader, fetch(9, 3)).await), (none, -1, 7));
    let old = ConsumerFetch { version: LEADER_ONLY, ..fetch(near, 3) };
    assert_eq!(summary(&send(&client, leader, old).await), (none, -1, 7));

    // a follower returns committed records; the leader notifies it of new ones at once
    let mut at = 0;
    while at < 10 {
        let waiting = ConsumerFetch { wait: SOON, ..fetch(near, at) };
        let (error, _, count) = summary(&send(&client, near, waiting).await);
        assert_eq!(error, none);
        assert!(count > 0, "the follower was not notified");
        at += count;
    }
    let (reader, writer) = (cluster.client(&IDS), cluster.client(&IDS));
    let waiting = ConsumerFetch { wait: SOON, epoch, ..fetch(near, 10) };
    let (answer, ()) = tokio::join!(send(&reader, near, waiting), produce(&writer, 1));
    assert_eq!(summary(&answer), (none, -1, 1));

    // invalid fetches from a follower
    let error = async |client: &klamm_sdk::Cluster, fetch| summary(&send(client, near, fetch).await).0;
    let valid = fetch(near, 11);
    assert_eq!(
        error(&client, ConsumerFetch { version: LEADER_ONLY, ..valid }).await,
        Some(ErrorCode::NotLeaderOrFollower)
    );
    assert_eq!(
        error(&client, ConsumerFetch { epoch: epoch + 1, ..valid }).await,
        Some(ErrorCode::UnknownLeaderEpoch)
    );
    assert_eq!(
        error(&client, ConsumerFetch { offset: 12, ..valid }).await,
        Some(ErrorCode::OffsetOutOfRange)
    );
    assert_eq!(error(&client, valid).await, none);

    // the leader does not redirect consumers to a dead replica
    cluster.nodes[near].stop(Signal::KILL).expect("the broker is running");
    cluster
        .until(leader, "the killed broker is fenced", |metadata| !processes::ids(metadata).contains(&near))
        .await;
    assert_eq!(summary(&send(&client, leader, fetch(near, 3)).await), (none, -1, 8));
}
