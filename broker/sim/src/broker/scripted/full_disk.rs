//! A broker whose disk fills up while the others have space.

use super::{Client, Node, SETTLE, Setup, bucket::create, check_seeds, has_record, require};
use crate::{
    DiskFaults, Simulation, Violation,
    broker::{idle::coordinator, workload::TOPIC},
};
use klamm_protocol::{
    ErrorCode, FindCoordinatorRequest, OffsetCommitRequest,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
};
use klamm_records::{BatchBuilder, Compression};
use klamm_types::{Mutant, Offset};
use std::time::Duration;

/// Enough for a check of the disk space, or for a hand-over. Nobody is fenced or lags in this time.
const MOMENT: Duration = Duration::from_secs(2);

/// Leaves less than the broker's reserve.
async fn fill(setup: &Setup, node: &Node) {
    let excess = node.host.disk_room() - (20 << 20);
    node.host.disk_faults(|faults| faults.capacity -= excess);
    setup.world.sleep(MOMENT).await;
}

/// Another program takes all space, and then that of the ballast file.
async fn exhaust(setup: &Setup, node: &Node) {
    for _ in 0..2 {
        let room = node.host.disk_room();
        node.host.disk_faults(|faults| faults.capacity -= room);
        setup.world.sleep(MOMENT).await;
    }
}

async fn try_to_produce(setup: &Setup, value: &str) -> ErrorCode {
    let mut batch = BatchBuilder::new(Offset(0), Compression::None);
    batch.push(setup.world.clock.now().wall, None, Some(value.as_bytes()), &[]);
    setup.send_batch(setup.leader(setup.node(1)).await, batch, -1).await
}

async fn leaders_fill_up(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    let first = setup.create_topic("delete").await;
    setup.produce(first, "<before>", 1).await;
    fill(&setup, first).await;
    assert_eq!(try_to_produce(&setup, "<refused>").await, ErrorCode::KafkaStorageError);

    simulation.sleep(MOMENT).await;
    require(try_to_produce(&setup, "<after>").await == ErrorCode::None, "a full leader stops the partition")?;

    // `acks=all` needs both remaining replicas.
    let second = setup.leader(first).await;
    fill(&setup, second).await;
    assert_eq!(try_to_produce(&setup, "<refused>").await, ErrorCode::KafkaStorageError);
    simulation.sleep(MOMENT).await;
    assert_eq!(setup.leader(first).await.id, second.id);

    for node in [first, second] {
        node.host.disk_faults(|faults| faults.capacity = DiskFaults::default().capacity);
    }
    simulation.sleep(SETTLE).await;
    let is_right =
        |node| has_record(node, "<before>") && has_record(node, "<after>") && !has_record(node, "<refused>");
    require(setup.cluster.nodes.iter().all(is_right), "a replica differs from the answers to the producer")
}

/// The commits are larger than the rest of a block.
async fn follower_of_offsets_has_no_reserve(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    setup.create_topic("delete").await;
    let mut client = coordinator(&setup.world, &setup.cluster.names(), "app").await;
    simulation.sleep(SETTLE).await;

    let (controller, _) = setup.quorum().await;
    let find = FindCoordinatorRequest { key: "app".into(), ..Default::default() };
    let leader = setup.node(setup.call(controller, 3, &find).await.node_id);
    let follower = setup.others(leader).into_iter().find(|node| node.id != controller.id).unwrap();
    exhaust(&setup, follower).await;

    let committed_metadata = Some("m".repeat(4096).into());
    let partitions = vec![OffsetCommitRequestPartition { committed_metadata, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }];
    let commit = OffsetCommitRequest { group_id: "app".into(), topics, ..Default::default() };
    let began = simulation.elapsed();
    let is_committed =
        client.call(8, &commit).await.is_ok_and(|one| one.topics[0].partitions[0].error_code == 0);
    require(is_committed && simulation.elapsed() < began + MOMENT, "a full follower delays a commit")
}

async fn metadata_does_not_fit(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    let (controller, _) = setup.quorum().await;
    let full = setup.others(controller)[0];
    let is_listed = || async {
        let mut client = Client::connect(&setup.world, controller.host.name()).await.unwrap();
        client.metadata().await.unwrap().brokers.iter().any(|broker| broker.node_id == full.id)
    };

    exhaust(&setup, full).await;
    create(&setup, controller, "wide", 100).await;
    simulation.sleep(SETTLE).await;
    require(!is_listed().await, "clients are sent to a broker that learns no metadata")?;

    full.host.disk_faults(|faults| faults.capacity = DiskFaults::default().capacity);
    simulation.sleep(SETTLE).await;
    require(is_listed().await, "a broker stays fenced although it has space again")
}

#[test]
fn a_follower_without_a_reserve_delays_no_commit() {
    check_seeds(follower_of_offsets_has_no_reserve, Mutant::FollowWithoutReserve, 0..2);
}

#[test]
fn a_broker_without_space_for_metadata_is_fenced() {
    check_seeds(metadata_does_not_fit, Mutant::BeatWithoutMetadata, 0..2);
}

#[test]
fn a_leader_with_a_full_disk_hands_over() {
    check_seeds(leaders_fill_up, Mutant::LeadWithoutSpace, 0..2);
}
