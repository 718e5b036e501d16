//! Deposed leaders that still reach the bucket, copies of a cluster, and a bucket that takes no records.

use super::{
    SETTLE, Setup, check, check_seeds,
    compaction::{TOPIC_RESOURCE, configure},
    has_record,
    producers::{send, value},
    require,
};
use crate::{
    Simulation, Violation,
    broker::{
        bucket::{Buckets, Store},
        cluster::{Cluster, Durability, Layout, Node},
        workload::TOPIC,
    },
    mutants,
};
use klamm_archive::Mark;
use klamm_protocol::{
    CreateTopicsRequest, ErrorCode, OffsetCommitRequest,
    create_topics_request::{CreatableReplicaAssignment, CreatableTopic},
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
};
use klamm_types::TopicIdPartition;
use std::time::Duration;

/// Enough for a claim, an upload and a sweep.
pub(super) const ROUNDS: Duration = Duration::from_secs(8);

pub(super) async fn start(simulation: &Simulation) -> (Setup, Store) {
    let cluster = Cluster::start(simulation, Layout { brokers: 3, ..Layout::single(Durability::Replicated) });
    let buckets = Buckets::new(simulation, None).with_few_rounds();
    buckets.attach(&cluster);
    simulation.sleep(ROUNDS).await;
    (Setup { cluster, world: simulation.host("clients").boot() }, buckets.own())
}

/// Cuts `old` off, and lets its successor take the head. If that adds a record, `old` also stops because it lacks the
/// newest entries of the history. Without one, only the later claim stops it.
async fn depose(simulation: &Simulation, setup: &Setup, old: &Node, adds_record: bool) {
    let others = setup.others(old);
    for other in &others {
        simulation.cut(&old.host, &other.host);
        simulation.cut(&other.host, &old.host);
    }

    // `old` must go on before 30 s without an entry have it look into the bucket
    simulation.sleep(ROUNDS).await;
    if adds_record {
        setup.produce(setup.leader(others[0]).await, "second", -1).await;
    }
    simulation.sleep(ROUNDS).await;
}

/// A leader pauses before it has uploaded its record, and goes on after its successor has.
async fn deposed_leader_uploads(simulation: Simulation, adds_record: bool) -> Result<(), Violation> {
    let (setup, store) = start(&simulation).await;
    let old = setup.create_topic("delete").await;
    store.fail_for(Duration::from_secs(2));
    setup.produce(old, "first", -1).await;
    old.host.pause();
    depose(&simulation, &setup, old, adds_record).await;
    old.host.resume();
    simulation.sleep(2 * ROUNDS).await;
    store.result()
}

#[test]
fn a_deposed_leader_does_not_take_the_head_back() {
    check_seeds(|simulation| deposed_leader_uploads(simulation, false), mutants::IgnoreLaterClaim, 0..4);

    for seed in 4..6 {
        let report = crate::run_once(seed, |simulation| deposed_leader_uploads(simulation, true), false);
        assert_eq!(report.result, Ok(()), "seed {seed}");
    }
}

async fn bucket_is_full(simulation: Simulation) -> Result<(), Violation> {
    let (setup, store) = start(&simulation).await;
    let leader = setup.create_topic("delete").await;
    let age = || leader.broker().unwrap().bucket_report().unwrap().backup_age.unwrap();
    setup.produce(leader, "first", -1).await;
    simulation.sleep(ROUNDS).await;
    assert!(age() < ROUNDS / 2);
    store.refuse(&[".journal", ".records"]);
    setup.produce(leader, "second", -1).await;
    simulation.sleep(ROUNDS).await;
    store.result()?;
    require(age() >= ROUNDS, "the age promises a record that the bucket lacks")
}

#[test]
fn the_age_grows_while_uploads_fail() {
    check(bucket_is_full, mutants::CountFailedJournal);
}

/// The bucket loses the object of a record just before the local retention passes it.
async fn object_is_lost(simulation: Simulation) -> Result<(), Violation> {
    const VALUE: &str = "<lost value>";

    let (setup, store) = start(&simulation).await;
    let leader = setup.create_topic("delete").await;
    configure(&setup, leader, (TOPIC_RESOURCE, TOPIC), "remote.storage.enable", "true").await;
    configure(&setup, leader, (TOPIC_RESOURCE, TOPIC), "segment.index.bytes", "96").await;
    setup.produce(leader, VALUE, -1).await;
    for _ in 0..25 {
        setup.produce(leader, &"filler".repeat(500), -1).await;
    }
    simulation.sleep(2 * ROUNDS).await;

    let lost = store.objects_with(VALUE);
    assert!(!lost.is_empty());
    lost.iter().for_each(|key| store.lose(key));

    configure(&setup, leader, (TOPIC_RESOURCE, TOPIC), "local.retention.ms", "1").await;
    simulation.sleep(3 * ROUNDS).await;

    require(!has_record(leader, VALUE), "a lost object keeps its records on the disk for ever")?;
    require(!store.objects_with(VALUE).is_empty(), "the disks have deleted the last copy of a record")
}

#[test]
fn a_lost_object_is_uploaded_again_before_its_records_leave_the_disks() {
    check_seeds(object_is_lost, mutants::OffloadUnarchived, 0..2);
}

async fn start_alone(simulation: &Simulation) -> (Setup, Buckets) {
    let cluster = Cluster::start(simulation, Layout::single(Durability::Replicated));
    let buckets = Buckets::new(simulation, None).with_few_rounds();
    buckets.attach(&cluster);
    simulation.sleep(ROUNDS).await;
    let setup = Setup { cluster, world: simulation.host("clients").boot() };
    create(&setup, setup.node(1), TOPIC, 1).await;
    (setup, buckets)
}

/// The broker loses its power when a batch is only in the bucket. Its producer has missed the answer.
async fn offloaded_batch_is_sent_again(simulation: Simulation) -> Result<(), Violation> {
    let (setup, _) = start_alone(&simulation).await;
    let node = setup.node(1);
    for (name, value) in
        [("remote.storage.enable", "true"), ("segment.index.bytes", "96"), ("local.retention.ms", "1")]
    {
        configure(&setup, node, (TOPIC_RESOURCE, TOPIC), name, value).await;
    }
    assert_eq!(send(&setup, node, 1, 0).await, ErrorCode::None);
    for _ in 0..25 {
        setup.produce(node, &"filler".repeat(500), -1).await;
    }
    simulation.sleep(2 * ROUNDS).await;
    assert!(!has_record(node, &value(1, 0)));

    node.host.power_off();
    node.host.restart();
    simulation.sleep(SETTLE).await;
    assert_eq!(send(&setup, node, 1, 0).await, ErrorCode::None);
    require(!has_record(node, &value(1, 0)), "a batch is stored twice")
}

#[test]
fn a_power_loss_forgets_no_producer_of_offloaded_records() {
    check(offloaded_batch_is_sent_again, mutants::OffloadBeforeSnapshotSync);
}

/// Creates a topic whose only replicas are on `node`.
pub(super) async fn create(setup: &Setup, node: &Node, name: &str, partitions: i32) {
    let assign = |partition_index| CreatableReplicaAssignment { partition_index, broker_ids: vec![node.id] };
    let assignments = (0..partitions).map(assign).collect();
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments,
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    assert_eq!(setup.call(node, 5, &request).await.topics[0].error_code, 0);
}

/// A snapshot of the running or the stopped broker starts beside it. Its logs outgrow those of the original.
async fn copy_runs_beside(simulation: Simulation) -> Result<(), Violation> {
    let (setup, buckets) = start_alone(&simulation).await;
    let original = setup.node(1);
    setup.produce(original, "both", -1).await;
    let host = simulation.host("copy");
    simulation.cut(&host, &original.host);
    let is_stopped = simulation.random().once_in(2);
    if is_stopped {
        original.host.kill();
    }
    host.copy_disk(&original.host);
    if is_stopped {
        original.host.restart();
    }
    simulation.sleep(SETTLE).await;

    let copy = Cluster::start_copy(setup.cluster.layout, host);
    buckets.for_copy().attach(&copy);
    let copy = &copy.nodes[0];
    simulation.sleep(SETTLE).await;
    setup.produce(copy, "copy", -1).await;
    original.host.kill();
    create(&setup, copy, "long", 100).await;
    copy.host.kill();
    copy.host.restart();
    simulation.sleep(SETTLE).await;
    buckets.result()?;

    original.host.restart();
    simulation.sleep(ROUNDS).await;
    let [original, copy] = [original, copy].map(|node| node.broker().unwrap());
    assert!(copy.metadata.image().position.end > original.metadata.image().position.end);
    require(original.bucket_report().unwrap().backup_age.is_some(), "the original has lost its bucket")?;
    let error = copy.bucket_report().unwrap().error.unwrap_or_default();
    require(error.contains("is ahead of this cluster"), "the copy does not say why it has no backup")
}

#[test]
fn a_copy_of_the_cluster_writes_nothing() {
    check(copy_runs_beside, mutants::IgnoreForeignSeal);
}

/// A client commits an offset after each record, while a slow broker draws the rounds out. So no restore point may
/// have more commits than records.
async fn offsets_follow_output(simulation: Simulation) -> Result<(), Violation> {
    let (setup, store) = start(&simulation).await;
    let leader = setup.quorum().await.0;
    let slow = setup.others(leader)[0];
    for (name, node) in [(TOPIC, leader), ("__consumer_offsets", leader), ("elsewhere", slow)] {
        create(&setup, node, name, 1).await;
    }
    slow.host.slow_links(Duration::from_millis(200));
    simulation.sleep(ROUNDS).await;

    let partitions = vec![OffsetCommitRequestPartition::default()];
    let topics = vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }];
    let commit = OffsetCommitRequest { group_id: "app".into(), topics, ..Default::default() };
    for _ in 0..50 {
        setup.produce(leader, "output", -1).await;
        assert_eq!(setup.call(leader, 8, &commit).await.topics[0].partitions[0].error_code, 0);
        simulation.sleep(Duration::from_millis(100)).await;
    }

    let topic = store.topic_id(TOPIC).unwrap();
    let leads: Vec<i64> = store.with_rules(|rules| {
        let signed =
            |(id, mark): (&TopicIdPartition, &Mark)| if id.topic == topic { mark.end.0 } else { -mark.end.0 };
        rules.points.values().map(|point| point.marks.iter().map(signed).sum()).collect()
    });
    require(leads.iter().all(|lead| *lead >= 0), "a restore point has an offset without its output")
}

#[test]
fn no_restored_offset_is_ahead_of_its_output() {
    check(offsets_follow_output, mutants::SampleOffsetsLast);
}
