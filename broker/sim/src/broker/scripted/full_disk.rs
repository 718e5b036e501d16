//! A broker whose disk fills up while the others have space.

use super::{
    Client, Cluster, Durability, Layout, Node, SETTLE, Setup,
    bucket::create,
    check_seeds,
    compaction::{TOPIC_RESOURCE, configure},
    has_record, require,
};
use crate::{
    DiskFaults, Simulation, Violation,
    broker::{
        idle::{coordinator, fetch_offsets},
        workload::TOPIC,
    },
    mutants,
};
use klamm_protocol::{
    CreateTopicsRequest, DeleteTopicsRequest, ErrorCode, FindCoordinatorRequest, InitProducerIdRequest,
    OffsetCommitRequest,
    create_topics_request::CreatableTopic,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
};
use klamm_records::{BatchBuilder, Compression};
use klamm_types::Offset;
use std::time::Duration;

/// Enough for a check of the disk space, or for a hand-over. Nobody is fenced or lags in this time.
const MOMENT: Duration = Duration::from_secs(2);

const GROUP: &str = "app";

/// Less than the broker's reserve.
const LOW: u64 = 20 << 20;

/// Leaves this many bytes, also after the broker has deleted its ballast file.
async fn fill(setup: &Setup, nodes: &[&Node], bytes: u64) {
    for _ in 0..2 {
        for node in nodes {
            let excess = node.host.disk_room().saturating_sub(bytes);
            node.host.disk_faults(|faults| faults.capacity -= excess);
        }
        setup.world.sleep(MOMENT).await;
    }
}

async fn start_with_group(simulation: &Simulation) -> Setup {
    let setup = Setup::start(simulation).await;
    setup.create_topic("delete").await;
    coordinator(&setup.world, &setup.cluster.names(), GROUP).await;
    simulation.sleep(SETTLE).await;
    setup
}

async fn find_coordinator(setup: &Setup) -> &Node {
    let find = FindCoordinatorRequest { key: GROUP.into(), ..Default::default() };
    setup.node(setup.call(setup.quorum().await.0, 3, &find).await.node_id)
}

/// The commit is larger than the rest of a block.
async fn try_to_commit(setup: &Setup) -> bool {
    let committed_metadata = Some("m".repeat(4096).into());
    let partitions = vec![OffsetCommitRequestPartition { committed_metadata, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }];
    let commit = OffsetCommitRequest { group_id: GROUP.into(), topics, ..Default::default() };

    let mut client = Client::connect(&setup.world, find_coordinator(setup).await.host.name()).await.unwrap();
    client.call(8, &commit).await.is_ok_and(|one| one.topics[0].partitions[0].error_code == 0)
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
    fill(&setup, &[first], LOW).await;
    assert_eq!(try_to_produce(&setup, "<refused>").await, ErrorCode::KafkaStorageError);

    simulation.sleep(MOMENT).await;
    require(try_to_produce(&setup, "<after>").await == ErrorCode::None, "a full leader stops the partition")?;

    // `acks=all` needs both remaining replicas.
    let second = setup.leader(first).await;
    fill(&setup, &[second], LOW).await;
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

async fn follower_of_offsets_has_no_reserve(simulation: Simulation) -> Result<(), Violation> {
    let setup = start_with_group(&simulation).await;
    let (controller, _) = setup.quorum().await;
    let followers = setup.others(find_coordinator(&setup).await);
    let follower = followers.into_iter().find(|node| node.id != controller.id).unwrap();
    fill(&setup, &[follower], 0).await;

    let began = simulation.elapsed();
    let is_committed = try_to_commit(&setup).await;
    require(is_committed && simulation.elapsed() < began + MOMENT, "a full follower delays a commit")
}

/// The metadata of the internal topic fits into the last block, but its logs do not. So the broker stays their leader.
///
/// Returns a connection to the coordinator of each partition, with one of its keys.
async fn create_coordinators_on_full_disk(
    simulation: &Simulation,
    key_type: i8,
) -> Vec<(Client, &'static str)> {
    let layout = Layout { brokers: 3, transactions: true, ..Layout::single(Durability::Replicated) };
    let cluster = Cluster::start(simulation, layout);
    simulation.sleep(SETTLE).await;

    let setup = Setup { cluster, world: simulation.host("clients").boot() };
    let (controller, _) = setup.quorum().await;
    let full = setup.others(controller)[0];
    let find = |key: &str| FindCoordinatorRequest { key: key.into(), key_type, ..Default::default() };

    fill(&setup, &[full], 0).await;
    setup.call(controller, 3, &find("a")).await;
    simulation.sleep(MOMENT).await;

    full.host.disk_faults(|faults| faults.capacity = DiskFaults::default().capacity);
    simulation.sleep(SETTLE).await;

    let mut coordinators = Vec::new();
    for key in ["a", "b", "c"] {
        let found = setup.call(controller, 3, &find(key)).await;
        coordinators.push((Client::connect(&setup.world, &found.host).await.unwrap(), key));
    }
    coordinators
}

async fn group_coordinator_gets_its_log_late(simulation: Simulation) -> Result<(), Violation> {
    for (mut client, group) in create_coordinators_on_full_disk(&simulation, 0).await {
        let code = fetch_offsets(&mut client, group).await.unwrap();
        require(code == ErrorCode::None, "a group has no coordinator although the disk has space again")?;
    }
    Ok(())
}

async fn transaction_coordinator_gets_its_log_late(simulation: Simulation) -> Result<(), Violation> {
    for (mut client, id) in create_coordinators_on_full_disk(&simulation, 1).await {
        let init = InitProducerIdRequest {
            transactional_id: Some(id.into()),
            transaction_timeout_ms: 1000,
            ..Default::default()
        };
        let code = client.call(4, &init).await.unwrap().error_code;
        require(code == 0, "a transactional id has no coordinator although the disk has space again")?;
    }
    Ok(())
}

#[test]
fn coordinators_load_once_their_disk_has_space() {
    check_seeds(group_coordinator_gets_its_log_late, mutants::GiveUpOnLateLog, 0..2);
    check_seeds(transaction_coordinator_gets_its_log_late, mutants::GiveUpOnLateLog, 0..2);
}

/// One replica is enough for a commit, so nothing but the leader's own disk can refuse it.
async fn all_disks_fill_up(simulation: Simulation) -> Result<(), Violation> {
    let setup = start_with_group(&simulation).await;
    configure(&setup, setup.node(1), (TOPIC_RESOURCE, "__consumer_offsets"), "min.insync.replicas", "1")
        .await;
    let nodes: Vec<_> = setup.cluster.nodes.iter().collect();
    fill(&setup, &nodes, 256 << 10).await;

    let (_, before) = setup.quorum().await;
    for _ in 0..100 {
        require(!try_to_commit(&setup).await, "commits take the space of the metadata")?;
        simulation.sleep(MOMENT / 4).await;
    }

    // One leader may resign before it knows that the others are full too. It then joins the ISR again.
    let (controller, after) = setup.quorum().await;
    require(after <= before + 2, "full brokers elect each other in turn")?;

    let deletion =
        DeleteTopicsRequest { topic_names: vec![TOPIC.into()], timeout_ms: 5000, ..Default::default() };
    require(setup.call(controller, 5, &deletion).await.responses[0].error_code == 0, "no space can be freed")
}

async fn lists(setup: &Setup, asked: &Node, node: &Node) -> bool {
    let mut client = Client::connect(&setup.world, asked.host.name()).await.unwrap();
    client.metadata().await.unwrap().brokers.iter().any(|broker| broker.node_id == node.id)
}

async fn metadata_does_not_fit(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    let (controller, _) = setup.quorum().await;
    let full = setup.others(controller)[0];
    let is_listed = || lists(&setup, controller, full);

    fill(&setup, &[full], 0).await;
    create(&setup, controller, "wide", 100).await;
    simulation.sleep(SETTLE).await;
    require(!is_listed().await, "clients are sent to a broker that learns no metadata")?;

    full.host.disk_faults(|faults| faults.capacity = DiskFaults::default().capacity);
    simulation.sleep(SETTLE).await;
    require(is_listed().await, "a broker stays fenced although it has space again")
}

/// Asks for a change that needs a new block of the metadata log. It may time out.
async fn grow_metadata(setup: &Setup, controller: &Node, name: &str) {
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: 100,
        replication_factor: 2,
        ..Default::default()
    };
    let creation = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, validate_only: false };

    let mut admin = Client::connect(&setup.world, controller.host.name()).await.unwrap();
    admin.send(5, &creation).await.unwrap();
}

/// The active controller and a follower of the quorum wait for space at different places.
async fn clients_ask_a_broker_without_metadata(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;

    for is_controller in [false, true] {
        let (controller, _) = setup.quorum().await;
        let full = if is_controller { controller } else { setup.others(controller)[0] };
        let mut early = Client::connect(&setup.world, full.host.name()).await.unwrap();
        early.metadata().await.unwrap();

        fill(&setup, &[full], 0).await;
        grow_metadata(&setup, controller, &format!("wide-{is_controller}")).await;

        // The first round has stalled a voter. With the longest timeouts of ADR 9, its election takes 15 s, and it then
        // gives the brokers 20 s to find it.
        let deadline = simulation.elapsed() + 2 * SETTLE;
        while lists(&setup, setup.others(full)[0], full).await {
            require(simulation.elapsed() < deadline, "nobody takes over from a broker without space")?;
            simulation.sleep(MOMENT / 4).await;
        }

        simulation.sleep(2 * MOMENT).await;
        require(early.metadata().await.is_err(), "a broker keeps its clients on old metadata")?;

        full.host.disk_faults(|faults| faults.capacity = DiskFaults::default().capacity);
        simulation.sleep(SETTLE).await;
        let mut late = Client::connect(&setup.world, full.host.name()).await.unwrap();
        require(late.metadata().await.is_ok(), "a broker refuses clients although it has space again")?;
    }

    Ok(())
}

#[test]
fn a_broker_without_space_for_metadata_sends_its_clients_away() {
    check_seeds(clients_ask_a_broker_without_metadata, mutants::ServeWithoutMetadata, 0..2);
}

/// The quorum commits nothing, so no broker is fenced.
async fn most_disks_have_no_space_for_metadata(simulation: Simulation) -> Result<(), Violation> {
    let setup = Setup::start(&simulation).await;
    let (controller, _) = setup.quorum().await;
    let others = setup.others(controller);
    let nodes = [controller, others[0], others[1]];

    let spared = simulation.random().within(0..4) as usize;
    let mut full = nodes.to_vec();
    if spared < full.len() {
        full.remove(spared);
    }

    fill(&setup, &full, 0).await;
    grow_metadata(&setup, controller, "wide").await;
    simulation.sleep(2 * SETTLE).await;

    for node in nodes {
        let mut client = Client::connect(&setup.world, node.host.name()).await.unwrap();
        require(client.metadata().await.is_ok(), "a broker refuses clients although none has taken over")?;
    }
    Ok(())
}

#[test]
fn brokers_keep_their_clients_while_most_disks_are_full() {
    check_seeds(most_disks_have_no_space_for_metadata, mutants::TakeExpiryForFencing, 0..6);
}

#[test]
fn commits_leave_space_for_metadata() {
    check_seeds(all_disks_fill_up, mutants::CommitIntoLastReserve, 0..2);
}

#[test]
fn a_follower_without_a_reserve_delays_no_commit() {
    check_seeds(follower_of_offsets_has_no_reserve, mutants::FollowWithoutReserve, 0..2);
}

#[test]
fn a_broker_without_space_for_metadata_is_fenced() {
    check_seeds(metadata_does_not_fit, mutants::BeatWithoutMetadata, 0..2);
}

#[test]
fn a_leader_with_a_full_disk_hands_over() {
    check_seeds(leaders_fill_up, mutants::LeadWithoutSpace, 0..2);
}
