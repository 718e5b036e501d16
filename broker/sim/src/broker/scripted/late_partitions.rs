//! Restore points while one partition is offline, slow or without the marker of a commit, and held points.

use super::{
    SETTLE, Setup,
    bucket::{ROUNDS, create, start},
    check_seeds, require,
};
use crate::{
    Simulation, Violation,
    broker::{bucket::Store, cluster::Node, workload::TOPIC},
    mutants,
};
use klamm_archive::Delay;
use klamm_metadata::decide::{History, TRANSACTION_STATE};
use klamm_private::{ChangeHold, PrivateRequest};
use klamm_protocol::{
    AddPartitionsToTxnRequest, DeleteRecordsRequest, EndTxnRequest, InitProducerIdRequest,
    add_partitions_to_txn_request::AddPartitionsToTxnTopic,
    delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
};
use klamm_types::{PartitionIndex, TopicIdPartition};

const OTHER: &str = "other";

/// Requires the end and the delay of a topic in the newest point.
fn require_state(store: &Store, topic: &str, end: i64, delay: Option<Delay>) -> Result<(), Violation> {
    let id = TopicIdPartition { topic: store.topic_id(topic).unwrap(), partition: PartitionIndex(0) };
    let point = store.with_rules(|rules| rules.points.values().last().unwrap().clone());

    let found =
        (point.marks.get(&id).map_or(0, |mark| mark.end.0), point.lag.late.get(&id).map(|late| late.delay));
    store.result()?;
    require(found == (end, delay), &format!("the last point has {topic} as {found:?}"))
}

/// Commits a transaction without records, which adds one marker to each topic. `before_end` runs while it is open.
async fn commit(setup: &Setup, coordinator: &Node, id: &str, before_end: impl FnOnce()) {
    let init = InitProducerIdRequest {
        transactional_id: Some(id.into()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    let producer = setup.call(coordinator, 1, &init).await;
    assert_eq!(producer.error_code, 0);

    let topics =
        [TOPIC, OTHER].map(|name| AddPartitionsToTxnTopic { name: name.into(), partitions: vec![0] });
    let add = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: id.into(),
        v3_and_below_producer_id: producer.producer_id,
        v3_and_below_producer_epoch: producer.producer_epoch,
        v3_and_below_topics: topics.into(),
        ..Default::default()
    };
    setup.call(coordinator, 1, &add).await;
    before_end();

    let end = EndTxnRequest {
        transactional_id: id.into(),
        producer_id: producer.producer_id,
        producer_epoch: producer.producer_epoch,
        committed: true,
    };
    assert_eq!(setup.call(coordinator, 1, &end).await.error_code, 0);
}

/// Returns the leaders of [`TOPIC`] and [`OTHER`]. Each has a marker, and the first is the transaction coordinator.
async fn two_topics(setup: &Setup) -> [&Node; 2] {
    let nodes = setup.others(setup.quorum().await.0);
    for (name, node) in [(TOPIC, nodes[0]), (TRANSACTION_STATE, nodes[0]), (OTHER, nodes[1])] {
        create(setup, node, name, 1).await;
    }
    setup.world.sleep(ROUNDS).await;

    commit(setup, nodes[0], "first", || {}).await;
    setup.world.sleep(ROUNDS).await;
    [nodes[0], nodes[1]]
}

/// The partition is away for longer than the history, a commit waits for it, and the controller restarts.
async fn partition_is_offline(simulation: Simulation) -> Result<(), Violation> {
    let (setup, store) = start(&simulation).await;
    let controller = setup.quorum().await.0;
    let [healthy, victim] = two_topics(&setup).await;

    commit(&setup, healthy, "second", || victim.host.kill()).await;
    simulation.sleep(SETTLE).await;
    controller.host.kill();
    controller.host.restart();
    simulation.sleep(2 * SETTLE).await;

    setup.produce(healthy, "value", -1).await;
    simulation.sleep(ROUNDS).await;
    require_state(&store, TOPIC, 3, None)?;
    require_state(&store, OTHER, 1, Some(Delay::Offline))?;

    victim.host.restart();
    simulation.sleep(2 * SETTLE).await;
    require_state(&store, OTHER, 2, None)
}

#[test]
fn an_offline_partition_holds_back_no_other() {
    check_seeds(partition_is_offline, mutants::ForgetLateMarks, 0..2);
}

/// A marker cannot reach its partition, and then the coordinator that knows this is gone.
async fn commit_is_stuck(simulation: Simulation) -> Result<(), Violation> {
    let (setup, store) = start(&simulation).await;
    let [coordinator, other] = two_topics(&setup).await;

    commit(&setup, coordinator, "second", || simulation.cut(&coordinator.host, &other.host)).await;
    simulation.sleep(3 * SETTLE).await;
    require_state(&store, TOPIC, 2, None)?;
    require_state(&store, OTHER, 1, Some(Delay::Commit))?;

    coordinator.host.kill();
    simulation.sleep(2 * SETTLE).await;
    require_state(&store, TOPIC, 2, Some(Delay::Offline))?;
    require_state(&store, OTHER, 1, Some(Delay::Commit))
}

#[test]
fn a_point_names_the_partition_that_lacks_a_commit() {
    check_seeds(commit_is_stuck, mutants::IgnoreUnconfirmedCommits, 0..2);
}

/// The leader deletes the records of its last mark, and cannot upload newer ones for longer than the history.
async fn records_of_a_late_mark_are_deleted(simulation: Simulation) -> Result<(), Violation> {
    let (setup, store) = start(&simulation).await;
    let leader = setup.create_topic("delete").await;
    setup.produce(leader, "first", -1).await;
    simulation.sleep(2 * ROUNDS).await;

    store.refuse(&[".journal", ".records"]);
    setup.produce(leader, "second", -1).await;
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 1 }];
    let topics = vec![DeleteRecordsTopic { name: TOPIC.into(), partitions }];
    setup.call(leader, 1, &DeleteRecordsRequest { topics, timeout_ms: 10_000 }).await;
    simulation.sleep(2 * SETTLE).await;
    require_state(&store, TOPIC, 1, Some(Delay::Uploading))?;

    store.refuse(&[]);
    simulation.sleep(2 * SETTLE).await;
    require_state(&store, TOPIC, 2, None)?;
    require(store.objects_with("first").is_empty(), "deleted records stay in the bucket")
}

#[test]
fn the_objects_of_a_late_mark_outlive_the_history() {
    check_seeds(records_of_a_late_mark_are_deleted, mutants::DeleteBehindLateMark, 0..2);
}

async fn point_is_held(simulation: Simulation) -> Result<(), Violation> {
    let (setup, store) = start(&simulation).await;
    let kept = || History::of(&setup.node(1).broker().unwrap().metadata.image()).unwrap().kept;
    simulation.sleep(SETTLE).await;

    let controller = setup.quorum().await.0;
    change_hold(&setup, ChangeHold::Hold { name: "audit".into(), time: None }).await;
    let held = store.with_rules(|rules| *rules.points.keys().last().unwrap());
    controller.host.kill();
    controller.host.restart();
    simulation.sleep(2 * SETTLE).await;
    require(kept() <= held, "a held point has expired")?;

    change_hold(&setup, ChangeHold::Release { name: "audit".into() }).await;
    simulation.sleep(SETTLE).await;
    require(kept() > held, "a released point does not expire")?;
    store.result()
}

async fn change_hold(setup: &Setup, change: ChangeHold) {
    let request = change.to_carrier();
    let response = setup.call(setup.node(1), 1, &request).await.responses.remove(0);
    assert_eq!(response.error_code, 0, "{response:?}");
}

#[test]
fn a_hold_outlives_the_history_and_its_controller() {
    check_seeds(point_is_held, mutants::IgnoreHolds, 0..2);
}
