//! Three brokers in three processes. Each serves all requests, and the cluster survives that one is killed, frozen or stopped.

use crate::processes::{Cluster, IDS, SOON, ids};
use klamm_launcher::Signal;
use klamm_protocol::{
    DescribeQuorumRequest, InitProducerIdRequest, MetadataRequest,
    describe_quorum_request::{PartitionData, TopicData},
    metadata_request::MetadataRequestTopic,
};
use klamm_sdk::{Metadata, NewTopic};
use klamm_types::{BrokerId, Str};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const PARTITIONS: i32 = 6;
/// In the log of a broker whose hand-over has timed out.
const NO_HAND_OVER: &str = "stops before the active controller has moved";

/// Waits until a broker has stopped, and returns its exit code.
fn exit_code(cluster: &mut Cluster, id: i32) -> Option<i32> {
    cluster.nodes[id].process().expect("it has started").wait().expect("the broker stops").code()
}

/// The active controller by the metadata of a broker.
async fn active_controller(cluster: &Cluster, by: i32) -> i32 {
    let request = DescribeQuorumRequest {
        topics: vec![TopicData {
            topic_name: Str::from_static("__cluster_metadata"),
            partitions: vec![PartitionData { partition_index: 0 }],
        }],
    };
    let response = cluster.client(&[by]).ask(&request).await.expect("the broker responds");
    response.topics[0].partitions[0].leader_id
}

/// Creates a topic through a broker. The broker must know the topic at once.
async fn create(cluster: &Cluster, by: i32, name: &str) {
    let topic =
        NewTopic { name: Str::from(name), partitions: PARTITIONS, replicas: 3, config: BTreeMap::new() };
    let client = cluster.client(&[by]);
    client.create_topic(&topic).await.expect("any broker creates a topic");
    let created = client.find_topic(&topic.name).await.expect("the broker responds");
    assert!(created.is_some(), "broker {by} has created {name}, but does not know it");
}

fn leads(metadata: &Metadata, id: i32) -> usize {
    let partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.filter(|partition| partition.leader.unwrap_or(BrokerId::NONE).0 == id).count()
}

/// Returns true if all partitions have a leader, and it is not `id`.
fn is_led_by_others(metadata: &Metadata, id: i32) -> bool {
    leads(metadata, id) == 0 && leads(metadata, BrokerId::NONE.0) == 0
}

fn others(id: i32) -> [i32; 2] {
    match IDS.map(|one| (one != id).then_some(one)) {
        [Some(a), Some(b), _] | [Some(a), _, Some(b)] | [_, Some(a), Some(b)] => [a, b],
        _ => [id, id],
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn brokers_without_a_vote_are_observers() {
    let cluster = Cluster::with_voters("observers", "", &[1]);
    cluster.until_all(&IDS).await;
    create(&cluster, 2, "t").await;
    // every broker forwards DescribeQuorum to the leader
    let client = cluster.client(&[3]);
    let deadline = cluster.now().plus(SOON);
    loop {
        let quorum = client.quorum().await.expect("the quorum has a leader");
        assert_eq!(quorum.voters().map(|one| one.id.0).collect::<Vec<_>>(), [1]);
        let ids: Vec<i32> = quorum.observers().map(|one| one.id.0).collect();
        assert_eq!(ids, [2, 3], "brokers without a vote fetch the metadata log");
        let caught_up = |behind: Option<Duration>| behind.is_some_and(|time| time < Duration::from_secs(10));
        if quorum.observers().all(|one| caught_up(one.behind)) {
            break;
        }
        assert!(cluster.now() < deadline, "the observers do not catch up: {quorum:?}");
        cluster.world.sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_survives_killed_frozen_and_stopped_brokers() {
    let mut cluster = Cluster::new("come-and-go", "min.insync.replicas=1\n");
    cluster.until_all(&IDS).await;

    // every broker forwards requests to the active controller
    let mut producers = BTreeSet::new();
    for id in IDS {
        create(&cluster, id, &format!("by-{id}")).await;
        let request = InitProducerIdRequest {
            transaction_timeout_ms: -1,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        let allocated =
            cluster.client(&[id]).ask(&request).await.expect("any broker allocates a producer id");
        assert!(allocated.error_code == 0 && producers.insert(allocated.producer_id), "{allocated:?}");
        let name = Str::from(format!("auto-{id}").as_str());
        let topics = Some(vec![MetadataRequestTopic { name: Some(name.clone()), ..Default::default() }]);
        let request = MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
        let client = cluster.client(&[id]);
        client.ask(&request).await.expect("the broker responds");
        client.topic(&name).await.expect("any broker creates topics");
    }
    for id in IDS {
        cluster.until(id, "each broker knows all topics", |metadata| metadata.topics.len() >= 6).await;
    }
    cluster.until(1, "all brokers lead", |metadata| IDS.iter().all(|id| leads(metadata, *id) > 0)).await;
    let controller = active_controller(&cluster, 1).await;
    let [victim, witness] = others(controller);
    assert_eq!(active_controller(&cluster, victim).await, controller, "all brokers know the same controller");

    // a killed broker is fenced at once, and other brokers take over its partitions
    cluster.nodes[victim].stop(Signal::KILL).expect("the broker is running");
    cluster
        .until(witness, "the killed broker leads nothing", |metadata| is_led_by_others(metadata, victim))
        .await;
    cluster.nodes[victim].start().expect("the program exists");
    cluster.until_all(&IDS).await;

    // a frozen broker keeps its session: only a closed port proves that a broker is dead
    cluster.nodes[victim].signal(Signal::STOP).expect("the broker is running");
    cluster.world.sleep(Duration::from_secs(3)).await;
    let metadata = cluster.metadata_of(witness).await.expect("the broker responds");
    assert!(ids(&metadata).contains(&victim), "fenced before its session has expired: {metadata:?}");
    cluster.nodes[victim].signal(Signal::CONT).expect("the broker is running");
    cluster.until_all(&IDS).await;

    // a broker that is stopped hands its partitions over first
    cluster.nodes[victim].signal(Signal::TERM).expect("the broker is running");
    assert_eq!(exit_code(&mut cluster, victim), Some(0), "the broker stops cleanly");
    let has_left = |metadata: &Metadata, id| !ids(metadata).contains(&id) && is_led_by_others(metadata, id);
    cluster.until(witness, "the stopped broker leads nothing", |metadata| has_left(metadata, victim)).await;
    assert!(!cluster.nodes[victim].log().contains(NO_HAND_OVER), "{}", cluster.nodes[victim].log());
    let mark = cluster.nodes[victim].data().join(".kafka_cleanshutdown");
    let mark = std::fs::read_to_string(mark).expect("the shutdown was clean");
    assert!(!mark.contains("-1"), "the mark contains the broker epoch: {mark}");
    cluster.nodes[victim].start().expect("the program exists");
    cluster.until_all(&IDS).await;

    // when the active controller is killed, another broker takes its place and fences it
    let began = cluster.now();
    cluster.nodes[controller].stop(Signal::KILL).expect("the broker is running");
    // Metadata responses wait until the dead leader is replaced, for one second at most.
    let metadata = cluster.metadata_of(witness).await.expect("the broker responds");
    let waited = cluster.now().since(began);
    assert!(
        is_led_by_others(&metadata, controller) || waited >= Duration::from_secs(1),
        "the response after {waited:?} contains the dead leader: {metadata:?}"
    );
    create(&cluster, witness, "after").await;
    cluster
        .until(witness, "the killed controller leads nothing", |metadata| has_left(metadata, controller))
        .await;
    assert_ne!(active_controller(&cluster, witness).await, controller);
    cluster.nodes[controller].start().expect("the program exists");
    cluster.until_all(&IDS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frozen_broker_is_fenced_and_all_stop_together() {
    let mut cluster = Cluster::new("frozen", "broker.session.timeout.ms=4000");
    cluster.until_all(&IDS).await;
    let [victim, witness] = others(active_controller(&cluster, 1).await);
    cluster.nodes[victim].signal(Signal::STOP).expect("the broker is running");
    cluster.until(witness, "the frozen broker is fenced", |metadata| !ids(metadata).contains(&victim)).await;
    cluster.nodes[victim].signal(Signal::CONT).expect("the broker is running");
    cluster.until_all(&IDS).await;

    // If all brokers stop together, none is left for a hand-over. The benchmark has the aim for the time.
    IDS.iter().for_each(|id| cluster.nodes[*id].signal(Signal::TERM).expect("the broker is running"));
    for id in IDS {
        assert_eq!(exit_code(&mut cluster, id), Some(0), "broker {id} stops cleanly");
    }
}
