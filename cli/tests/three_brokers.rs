//! Three brokers in three processes. Each serves all requests, and the cluster survives that one is killed, frozen or stopped.

mod processes;

use klamm_client::NewTopic;
use klamm_protocol::{
    DescribeQuorumRequest, InitProducerIdRequest, MetadataResponse,
    describe_quorum_request::{PartitionData, TopicData},
};
use klamm_types::{BrokerId, Str};
use processes::{Cluster, IDS, SESSION, SOON, ids};
use std::{
    collections::{BTreeMap, BTreeSet},
    process::Command,
    time::Duration,
};

const PARTITIONS: i32 = 6;

fn signal(cluster: &Cluster, id: i32, signal: &str) {
    let pid = cluster.running[&id].id().to_string();
    let sent = Command::new("kill").args([signal, &pid]).status().expect("the program kill exists");
    assert!(sent.success(), "broker {id} is running");
}

/// Sends SIGTERM to a broker and returns its exit code.
async fn stop(cluster: &mut Cluster, id: i32) -> Option<i32> {
    signal(cluster, id, "-TERM");
    exit_code(cluster, id).await
}

/// Waits until a broker has stopped, and returns its exit code.
async fn exit_code(cluster: &mut Cluster, id: i32) -> Option<i32> {
    let mut child = cluster.running.remove(&id).expect("the broker is running");
    let deadline = cluster.now().plus(SOON);
    while cluster.now() < deadline {
        if let Some(status) = child.try_wait().expect("it is a child of this process") {
            return status.code();
        }
        cluster.world.sleep(Duration::from_millis(5)).await;
    }
    cluster.running.insert(id, child);
    None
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
    let mut client = cluster.client(&[by]);
    client.create_topic(&topic).await.expect("any broker creates a topic");
    let created = client.topic(&topic.name).await.expect("the broker responds");
    assert!(created.is_some(), "broker {by} has created {name}, but does not know it");
}

fn leads(metadata: &MetadataResponse, id: i32) -> usize {
    let partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.filter(|partition| partition.leader_id == id).count()
}

/// Returns true if all partitions have a leader, and it is not `id`.
fn is_led_by_others(metadata: &MetadataResponse, id: i32) -> bool {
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
    let mut cluster = Cluster::with_voters("observers", "", &[1]);
    IDS.iter().for_each(|id| cluster.start(*id));
    cluster.until_all(&IDS).await;
    create(&cluster, 2, "t").await;
    // every broker forwards DescribeQuorum to the leader
    let mut client = cluster.client(&[3]);
    let deadline = cluster.now().plus(SOON);
    loop {
        let quorum = client.quorum().await.expect("the quorum has a leader");
        assert_eq!(quorum.voters.iter().map(|one| one.id.0).collect::<Vec<_>>(), [1]);
        let ids: Vec<i32> = quorum.observers.iter().map(|one| one.id.0).collect();
        assert_eq!(ids, [2, 3], "brokers without a vote fetch the metadata log");
        let caught_up = |behind: Option<u64>| behind.is_some_and(|millis| millis < 10_000);
        if quorum.observers.iter().all(|one| caught_up(one.behind_millis)) {
            break;
        }
        assert!(cluster.now() < deadline, "the observers do not catch up: {quorum:?}");
        cluster.world.sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_survives_killed_frozen_and_stopped_brokers() {
    let mut cluster = Cluster::new("come-and-go", "min.insync.replicas=1\n");
    IDS.iter().for_each(|id| cluster.start(*id));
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
        let created =
            cluster.client(&[id]).topic_or_auto_created(&name).await.expect("any broker creates topics");
        assert!(created.is_some());
    }
    for id in IDS {
        cluster.until(id, "each broker knows all topics", |metadata| metadata.topics.len() >= 6).await;
    }
    cluster.until(1, "all brokers lead", |metadata| IDS.iter().all(|id| leads(metadata, *id) > 0)).await;
    let controller = active_controller(&cluster, 1).await;
    let [victim, witness] = others(controller);
    assert_eq!(active_controller(&cluster, victim).await, controller, "all brokers know the same controller");

    // a killed broker is fenced at once, and other brokers take over its partitions
    cluster.kill(victim);
    let took = cluster
        .until(witness, "the killed broker leads nothing", |metadata| is_led_by_others(metadata, victim));
    let took = took.await;
    assert!(took < SESSION / 2, "fenced after {took:?}, when its session had expired");
    println!("fenced {took:?} after SIGKILL");
    cluster.start(victim);
    cluster.until_all(&IDS).await;

    // a frozen broker is fenced when its session expires, and unfenced after it continues
    signal(&cluster, victim, "-STOP");
    let took =
        cluster.until(witness, "the frozen broker is fenced", |metadata| !ids(metadata).contains(&victim));
    let took = took.await;
    assert!(
        took >= SESSION - Duration::from_secs(1),
        "fenced after {took:?}, before its session has expired"
    );
    println!("fenced {took:?} after SIGSTOP, with a session of {SESSION:?}");
    signal(&cluster, victim, "-CONT");
    cluster.until_all(&[controller, witness]).await;

    // a broker that is stopped hands its partitions over first
    assert_eq!(stop(&mut cluster, victim).await, Some(0), "the broker stops cleanly");
    let metadata = cluster.metadata_of(witness).await.expect("the broker responds");
    assert!(!ids(&metadata).contains(&victim) && is_led_by_others(&metadata, victim), "{metadata:?}");
    let mark = cluster.path().join(victim.to_string()).join("data/.kafka_cleanshutdown");
    let mark = std::fs::read_to_string(mark).expect("the shutdown was clean");
    assert!(!mark.contains("-1"), "the mark contains the broker epoch: {mark}");
    cluster.start(victim);
    cluster.until_all(&IDS).await;

    // when the active controller is killed, another broker takes its place and fences it
    let began = cluster.now();
    cluster.kill(controller);
    // Metadata responses wait until the dead leader is replaced, for one second at most.
    let metadata = cluster.metadata_of(witness).await.expect("the broker responds");
    let waited = cluster.now().since(began);
    assert!(
        is_led_by_others(&metadata, controller) || waited >= Duration::from_secs(1),
        "the response after {waited:?} contains the dead leader: {metadata:?}"
    );
    create(&cluster, witness, "after").await;
    println!("a topic was created {:?} after SIGKILL of the active controller", cluster.now().since(began));
    let took = cluster.until(witness, "the killed controller leads nothing", |metadata| {
        !ids(metadata).contains(&controller) && is_led_by_others(metadata, controller)
    });
    took.await;
    let took = cluster.now().since(began);
    assert!(took < SESSION, "fenced after {took:?}, when its session had expired");
    println!("the killed controller leads nothing {took:?} after SIGKILL");
    assert_ne!(active_controller(&cluster, witness).await, controller);
    cluster.start(controller);
    cluster.until_all(&IDS).await;

    // If all brokers stop together, none is left for a hand-over. They must not wait for it, which would take ten seconds.
    let began = cluster.now();
    IDS.iter().for_each(|id| signal(&cluster, *id, "-TERM"));
    for id in IDS {
        assert_eq!(exit_code(&mut cluster, id).await, Some(0), "broker {id} stops cleanly");
    }
    let took = cluster.now().since(began);
    assert!(took < Duration::from_secs(10), "all brokers have stopped after {took:?}");
    println!("all brokers have stopped {took:?} after SIGTERM");
}
