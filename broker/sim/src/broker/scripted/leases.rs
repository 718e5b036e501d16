//! Pauses, planned leader changes and a lost controller (`docs/internals/leases.md`).

use super::{
    Client, Durability, Layout, Node, SETTLE, Setup, TOPIC, check_seeds, coordinator, fetch_offsets,
    has_record, produce_request, read_log, require,
};
use crate::{
    Simulation, Violation,
    broker::{client::PORT, idle::commit},
    mutants,
};
use klamm_protocol::{
    AlterPartitionReassignmentsRequest, ApiVersionsRequest, CreateTopicsRequest, ElectLeadersRequest,
    ErrorCode, FetchRequest, FindCoordinatorRequest, JoinGroupRequest, OffsetCommitRequest, ProduceRequest,
    SyncGroupRequest,
    alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
    create_topics_request::{CreatableReplicaAssignment, CreatableTopic},
    join_group_request::JoinGroupRequestProtocol,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
};
use klamm_records::{BatchBuilder, Compression};
use klamm_types::Offset;
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);
const GROUP: &str = "a";

/// The partition of [`GROUP`] among three.
const OFFSETS: (&str, i32) = ("__consumer_offsets", 1);

async fn start_combined(simulation: &Simulation, session_ms: Option<u64>) -> Setup {
    let layout = Layout { brokers: 3, session_ms, ..Layout::single(Durability::Replicated) };
    Setup::start_with_layout(simulation, layout).await
}

/// Node 1 is the controller. Node 2 leads the topic and coordinates the group, and nodes 3 and 4 follow.
async fn start_dedicated(simulation: &Simulation) -> Setup {
    let layout = Layout {
        brokers: 4,
        session_ms: None,
        has_dedicated_controller: true,
        ..Layout::single(Durability::Replicated)
    };
    let setup = Setup::start_with_layout(simulation, layout).await;

    coordinator(&setup.world, &setup.cluster.names(), GROUP).await;
    create_topic(&setup, [2, 3, 4]).await;
    elect(&setup, OFFSETS, [2, 3, 4]).await;
    simulation.sleep(2 * SECOND).await;
    assert_eq!(coordinator_according_to(&setup, 3).await, 2);

    setup
}

async fn create_topic(setup: &Setup, replicas: [i32; 3]) {
    let topic = CreatableTopic {
        name: TOPIC.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: replicas.to_vec() }],
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };

    assert_eq!(setup.call(setup.node(2), 5, &request).await.topics[0].error_code, 0);
    setup.world.sleep(2 * SECOND).await;
}

/// Makes the first replica the preferred leader, and elects it.
async fn elect(setup: &Setup, (topic, partition_index): (&str, i32), replicas: [i32; 3]) {
    let via = setup.node(replicas[2]);
    let partitions = vec![ReassignablePartition { partition_index, replicas: Some(replicas.to_vec()) }];
    let topics = vec![ReassignableTopic { name: topic.into(), partitions }];

    setup.call(via, 0, &AlterPartitionReassignmentsRequest { topics, ..Default::default() }).await;
    setup.call(via, 2, &ElectLeadersRequest { topic_partitions: None, ..Default::default() }).await;
}

async fn coordinator_according_to(setup: &Setup, id: i32) -> i32 {
    setup
        .call(setup.node(id), 3, &FindCoordinatorRequest { key: GROUP.into(), ..Default::default() })
        .await
        .node_id
}

async fn connect(setup: &Setup, node: &Node) -> Client {
    let mut client = Client::connect(&setup.world, node.host.name()).await.unwrap();
    client.metadata().await.unwrap();
    client
}

async fn send(setup: &Setup, client: &mut Client, value: &str) {
    send_with_acks(setup, client, value, 1).await.unwrap();
}

async fn send_with_acks(setup: &Setup, client: &mut Client, value: &str, acks: i16) -> Result<(), Violation> {
    let mut batch = BatchBuilder::new(Offset(0), Compression::None);
    batch.push(setup.world.clock.now().wall, None, Some(value.as_bytes()), &[]);
    require(client.send(9, &produce_request(0, batch, acks)).await.is_ok(), "a producer is disconnected")
}

async fn is_acknowledged(client: &mut Client) -> bool {
    let response = client.receive::<ProduceRequest>(9).await;
    response.is_ok_and(|response| response.responses[0].partition_responses[0].error_code == 0)
}

async fn returns_offsets(client: &mut Client) -> bool {
    matches!(fetch_offsets(client, GROUP).await, Ok(ErrorCode::None))
}

async fn brokers_pause(simulation: Simulation) -> Result<(), Violation> {
    let setup = start_combined(&simulation, None).await;
    create_topic(&setup, [1, 2, 3]).await;
    let mut client = connect(&setup, setup.node(1)).await;

    for paused in [&[1][..], &[2], &[1, 2], &[2, 3], &[1, 2, 3]] {
        paused.iter().for_each(|id| setup.node(*id).host.pause());
        simulation.sleep(6 * SECOND).await;
        send(&setup, &mut client, "<kept>").await;
        paused.iter().for_each(|id| setup.node(*id).host.resume());
        require(is_acknowledged(&mut client).await, "a producer gets an error after a pause")?;

        simulation.sleep(SETTLE).await;
        let epoch = client.metadata().await.map(|metadata| metadata.topics[0].partitions[0].leader_epoch);
        require(matches!(epoch, Ok(0)), "a pause has changed the leader")?;
    }
    Ok(())
}

#[test]
fn pauses_within_the_default_session_change_no_leader() {
    check_seeds(brokers_pause, mutants::FenceAtEndOfLease, 0..3);
}

async fn leader_sleeps_through_its_session(
    simulation: Simulation,
    session_ms: Option<u64>,
    is_controller: bool,
) -> Result<(), Violation> {
    let setup = start_combined(&simulation, session_ms).await;
    let (controller, _) = setup.quorum().await;
    let old = if is_controller { controller } else { setup.others(controller)[0] };
    let others = setup.others(old);
    create_topic(&setup, [old.id, others[0].id, others[1].id]).await;
    let mut client = connect(&setup, old).await;

    old.host.pause();
    send(&setup, &mut client, "<late>").await;
    simulation.sleep(Duration::from_millis(session_ms.unwrap_or(9000)) + 2 * SECOND).await;
    let new = setup.leader(others[0]).await;
    require(new.id != old.id, "a silent leader is not replaced")?;

    old.host.resume();
    require(!is_acknowledged(&mut client).await, "a replaced leader acknowledges a record")
}

#[test]
fn a_replaced_leader_acknowledges_nothing_after_its_pause() {
    let mutant = mutants::AcknowledgeWithoutLease;
    check_seeds(|simulation| leader_sleeps_through_its_session(simulation, None, false), mutant, 0..3);
    check_seeds(|simulation| leader_sleeps_through_its_session(simulation, Some(600), false), mutant, 0..3);
    check_seeds(|simulation| leader_sleeps_through_its_session(simulation, Some(600), true), mutant, 0..12);
}

async fn controller_and_follower_vanish(simulation: Simulation) -> Result<(), Violation> {
    let setup = start_dedicated(&simulation).await;
    let mut client = connect(&setup, setup.node(2)).await;
    setup.node(1).host.kill();
    setup.node(4).host.power_off();

    let mut waited = Duration::ZERO;
    for _ in 0..100 {
        let began = simulation.elapsed();
        send(&setup, &mut client, "<alone>").await;
        require(is_acknowledged(&mut client).await, "acks=1 fails without a controller")?;

        waited += (simulation.elapsed() - began).saturating_sub(SECOND / 20);
        simulation.sleep(SECOND / 5).await;
    }
    require(waited < SECOND, "acks=1 waits for a follower")
}

#[test]
fn a_leader_that_hears_of_no_successor_goes_on() {
    check_seeds(controller_and_follower_vanish, mutants::AwaitLeaseForEver, 0..2);
}

async fn preferred_leader_is_elected(simulation: Simulation) -> Result<(), Violation> {
    let setup = start_dedicated(&simulation).await;
    let mut client = connect(&setup, setup.node(2)).await;
    simulation.slow_link(&setup.node(2).host, &setup.node(3).host, SECOND / 10);

    let writing = async {
        let mut last = String::new();
        for number in 0.. {
            let value = format!("<{number}>");
            send(&setup, &mut client, &value).await;
            if !is_acknowledged(&mut client).await {
                break;
            }
            last = value;
        }
        last
    };
    let began = simulation.elapsed();
    let (last, ()) = tokio::join!(writing, elect(&setup, (TOPIC, 0), [3, 2, 4]));
    require(simulation.elapsed() - began < SECOND, "the controller has waited for its timeout")?;

    simulation.sleep(2 * SECOND).await;
    require(has_record(setup.node(3), &last), "a planned leader change has lost a record")
}

#[test]
fn a_broker_without_a_controller_listener_hands_over() {
    check_seeds(preferred_leader_is_elected, mutants::SkipHandOverOrders, 0..3);
}

/// Like kafka-go, the producer stays with the old leader for 6 s. The successor learns of its election late.
async fn leader_moves_under_acks_0(simulation: Simulation, is_shutdown: bool) -> Result<(), Violation> {
    let setup = start_dedicated(&simulation).await;
    let mut client = connect(&setup, setup.node(2)).await;
    simulation.slow_link(&setup.node(1).host, &setup.node(3).host, SECOND / 5);

    let values: Vec<_> = (0..600).map(|number| format!("<sent {number:03}>")).collect();
    let writing = async {
        for value in &values {
            send_with_acks(&setup, &mut client, value, 0).await?;
            simulation.sleep(SECOND / 100).await;
        }
        Ok::<(), Violation>(())
    };
    let moving = async {
        simulation.sleep(SECOND / 5).await;
        if is_shutdown {
            setup.node(2).stop()
        } else {
            elect(&setup, (TOPIC, 0), [3, 2, 4]).await
        }

        simulation.sleep(3 * SECOND).await;
        let Ok(mut consumer) = Client::connect(&setup.world, setup.node(2).host.name()).await else {
            return false;
        };
        consumer.call(11, &FetchRequest::default()).await.is_ok()
    };
    let (written, serves_consumers) = tokio::join!(writing, moving);
    written?;
    require(serves_consumers != is_shutdown, "only a stopping broker sends its consumers away")?;

    simulation.sleep(SETTLE).await;
    require(setup.leader(setup.node(3)).await.id == 3, "the leader has not moved")?;
    let log = read_log(setup.node(3));
    let stored: Vec<_> = log.match_indices("<sent ").map(|(at, _)| &log[at..at + values[0].len()]).collect();
    require(stored == values, "records with acks=0 are lost, repeated or reordered")?;

    // Other clients refresh their metadata only when they are disconnected.
    let is_connected =
        send_with_acks(&setup, &mut client, "<late>", 0).await.is_ok() && client.metadata().await.is_ok();
    require(!is_connected, "the forwarding does not end")
}

#[test]
fn a_former_leader_forwards_records_with_acks_0() {
    check_seeds(
        |simulation| leader_moves_under_acks_0(simulation, false),
        mutants::ForwardToUnawareLeader,
        0..3,
    );
    check_seeds(
        |simulation| leader_moves_under_acks_0(simulation, true),
        mutants::StopBeforeMetadataRefresh,
        0..3,
    );

    // A successor of an older version allows only one attempt, which must be enough for one leader change.
    let script = |simulation| leader_moves_under_acks_0(simulation, false);
    assert_eq!(crate::run_mutant(0, script, mutants::ForwardBatchOnce), Ok(()));
}

/// The producer stays with node 2, whose metadata is late. So it forwards to leaders that have handed over too.
async fn leader_moves_twice_under_acks_0(simulation: Simulation, last: [i32; 3]) -> Result<(), Violation> {
    let setup = start_dedicated(&simulation).await;
    let mut client = connect(&setup, setup.node(2)).await;
    simulation.slow_link(&setup.node(1).host, &setup.node(2).host, SECOND / 10);

    let values: Vec<_> = (0..200).map(|number| format!("<sent {number:03}>")).collect();
    let writing = async {
        for value in &values {
            send_with_acks(&setup, &mut client, value, 0).await?;
            simulation.sleep(SECOND / 50).await;
        }
        Ok::<(), Violation>(())
    };
    let moving = async {
        for replicas in [[3, 2, 4], last] {
            simulation.sleep(SECOND / 2).await;
            elect(&setup, (TOPIC, 0), replicas).await;
        }
    };
    tokio::join!(writing, moving).0?;

    simulation.sleep(SETTLE).await;
    require(setup.leader(setup.node(3)).await.id == last[0], "the leader has not moved")?;
    let log = read_log(setup.node(3));
    let mut stored: Vec<_> =
        log.match_indices("<sent ").map(|(at, _)| &log[at..at + values[0].len()]).collect();
    if last[0] == 2 {
        stored.sort_unstable(); // the batches that it appends itself overtake those that still wait
    }
    require(stored == values, "records with acks=0 are lost, repeated or reordered")
}

#[test]
fn forwarded_records_follow_a_second_leader_change() {
    let mutant = mutants::ForwardBatchOnce;
    check_seeds(|simulation| leader_moves_twice_under_acks_0(simulation, [4, 2, 3]), mutant, 0..3);
    check_seeds(|simulation| leader_moves_twice_under_acks_0(simulation, [2, 3, 4]), mutant, 0..3);
}

/// Like kafka-go, the member stays with the old coordinator. The successor learns of its election late.
async fn coordinator_moves_under_commits(simulation: Simulation) -> Result<(), Violation> {
    let setup = start_dedicated(&simulation).await;
    let join = JoinGroupRequest {
        group_id: GROUP.into(),
        session_timeout_ms: 60_000,
        rebalance_timeout_ms: 60_000,
        protocol_type: "any".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "range".into(), ..Default::default() }],
        ..Default::default()
    };
    let member = setup.call(setup.node(2), 3, &join).await;
    let sync = SyncGroupRequest {
        group_id: GROUP.into(),
        member_id: member.member_id.clone(),
        generation_id: member.generation_id,
        ..Default::default()
    };
    assert_eq!(setup.call(setup.node(2), 3, &sync).await.error_code, 0);

    let commits_in = async |generation| {
        let partitions = vec![OffsetCommitRequestPartition::default()];
        let request = OffsetCommitRequest {
            group_id: GROUP.into(),
            member_id: member.member_id.clone(),
            generation_id_or_member_epoch: generation,
            topics: vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }],
            ..Default::default()
        };
        setup.call(setup.node(2), 2, &request).await.topics[0].partitions[0].error_code == 0
    };
    let committing = async {
        for _ in 0..100 {
            require(commits_in(member.generation_id).await, "a member's commit fails")?;
            simulation.sleep(SECOND / 50).await;
        }
        Ok::<(), Violation>(())
    };
    simulation.slow_link(&setup.node(1).host, &setup.node(3).host, SECOND / 5);
    tokio::join!(committing, elect(&setup, OFFSETS, [3, 2, 4])).0?;

    require(coordinator_according_to(&setup, 2).await == 3, "the coordinator has not moved")?;
    require(!commits_in(member.generation_id + 1).await, "a commit of another generation is accepted")
}

#[test]
fn a_former_coordinator_forwards_the_commits_of_kafka_go() {
    check_seeds(coordinator_moves_under_commits, mutants::ForwardCommitOnce, 0..3);
}

async fn successor_is_paused(simulation: Simulation, is_shutdown: bool) -> Result<(), Violation> {
    let setup = start_dedicated(&simulation).await;
    let mut client = connect(&setup, setup.node(2)).await;
    let successor = setup.node(3);

    successor.host.pause();
    for value in ["<on its way>", "<last>"] {
        send(&setup, &mut client, value).await;
        assert!(is_acknowledged(&mut client).await);
        simulation.sleep(SECOND / 10).await;
    }
    let resuming = async {
        simulation.sleep(5 * SECOND).await;
        successor.host.resume();
    };
    let moving =
        async { if is_shutdown { setup.node(2).stop() } else { elect(&setup, (TOPIC, 0), [3, 2, 4]).await } };
    tokio::join!(moving, resuming);

    simulation.sleep(2 * SECOND).await;
    require(setup.leader(successor).await.id == 3, "the election is dropped")?;
    require(has_record(successor, "<last>"), "a planned leader change has lost a record")
}

#[test]
fn a_planned_election_waits_for_a_paused_successor() {
    check_seeds(|simulation| successor_is_paused(simulation, false), mutants::MoveToSilentReplica, 0..2);
}

#[test]
fn a_shutdown_waits_for_a_paused_successor() {
    assert_eq!(crate::run_once(0, |simulation| successor_is_paused(simulation, true), false).result, Ok(()));
}

async fn controller_dies_after_a_missed_hand_over(simulation: Simulation) -> Result<(), Violation> {
    let setup = start_dedicated(&simulation).await;
    let mut client = connect(&setup, setup.node(2)).await;

    setup.node(2).host.pause();
    elect(&setup, (TOPIC, 0), [3, 2, 4]).await;
    simulation.sleep(SECOND).await;
    setup.node(1).host.kill();
    setup.node(2).host.resume();

    send(&setup, &mut client, "<late>").await;
    require(!is_acknowledged(&mut client).await, "a replaced leader acknowledges a record")
}

#[test]
fn a_leader_learns_of_its_successor_from_other_brokers() {
    check_seeds(controller_dies_after_a_missed_hand_over, mutants::IgnoreReportedSuccessors, 0..2);
}

/// Its stalled disk keeps the coordinator from reading of the election, while its heartbeats are answered.
async fn coordinator_sleeps_through_its_hand_over(simulation: Simulation) -> Result<(), Violation> {
    let setup = start_dedicated(&simulation).await;
    let old = setup.node(2);
    let mut client = connect(&setup, old).await;

    old.host.pause();
    elect(&setup, OFFSETS, [3, 2, 4]).await;
    old.host.stall_disk(SETTLE);
    old.host.resume();
    simulation.sleep(SECOND / 2).await;

    assert_eq!(coordinator_according_to(&setup, 3).await, 3);
    require(!returns_offsets(&mut client).await, "a replaced coordinator returns offsets")
}

#[test]
fn a_missed_hand_over_ends_the_lease() {
    check_seeds(coordinator_sleeps_through_its_hand_over, mutants::LeaseAfterMissedHandOver, 0..2);
}

async fn controller_is_down(simulation: Simulation) -> Result<(), Violation> {
    let setup = start_dedicated(&simulation).await;
    let mut client = connect(&setup, setup.node(2)).await;
    setup.node(1).host.kill();

    for _ in 0..20 {
        commit(&mut client, GROUP).await.unwrap();
        require(returns_offsets(&mut client).await, "a coordinator needs the controller")?;
        simulation.sleep(SECOND).await;
    }

    let follower = &setup.node(4).host;
    follower.pause();
    let resuming = async {
        simulation.sleep(6 * SECOND).await;
        follower.resume();
    };
    let (is_answered, ()) = tokio::join!(returns_offsets(&mut client), resuming);
    require(is_answered, "a coordinator does not ride out the pause of a follower")
}

#[test]
fn coordinators_serve_without_a_quorum() {
    check_seeds(controller_is_down, mutants::IgnoreFollowerEpochs, 0..2);
}

/// The coordinator reaches only a follower that has not heard of the election either.
async fn coordinator_and_follower_are_cut_off(simulation: Simulation) -> Result<(), Violation> {
    let setup = start_dedicated(&simulation).await;
    let mut client = connect(&setup, setup.node(2)).await;

    for id in [2, 4] {
        simulation.cut(&setup.node(id).host, &setup.node(1).host);
        simulation.close_port(&setup.node(id).host, &setup.node(3).host, PORT);
    }
    simulation.sleep(SETTLE).await;
    assert_eq!(coordinator_according_to(&setup, 3).await, 3);

    let began = simulation.elapsed();
    require(fetch_offsets(&mut client, GROUP).await.is_err(), "a coordinator answers without a proof")?;
    require((simulation.elapsed() - began).as_secs_f64().round() == 10.0, "the request is not held for 10 s")
}

#[test]
fn a_coordinator_without_a_proof_holds_the_request_and_closes_the_connection() {
    check_seeds(coordinator_and_follower_are_cut_off, mutants::TrustOneFollower, 0..2);
}

async fn offsets_are_fetched_from_another_broker(simulation: Simulation) -> Result<(), Violation> {
    let setup = start_dedicated(&simulation).await;

    let ask_as = async |name: &str| {
        let mut client = connect(&setup, setup.node(3)).await;
        let request = ApiVersionsRequest {
            client_software_name: name.into(),
            client_software_version: "2".into(),
            ..Default::default()
        };
        client.call(3, &request).await.unwrap();
        fetch_offsets(&mut client, GROUP).await.ok()
    };
    require(ask_as("apache-kafka-java").await == Some(ErrorCode::NotCoordinator), "Java gets another error")?;
    require(ask_as("librdkafka").await == Some(ErrorCode::None), "the request is not forwarded")?;

    setup.node(2).host.pause();
    require(ask_as("librdkafka").await.is_none(), "librdkafka gets an error")
}

#[test]
fn librdkafka_gets_no_error_that_it_takes_for_final() {
    assert_eq!(crate::run_once(0, offsets_are_fetched_from_another_broker, false).result, Ok(()));
}

/// The new processes listen before the new controller probes, so no refused port shows that the old ones are gone.
async fn cluster_is_killed_and_started(simulation: Simulation) -> Result<(), Violation> {
    let setup = start_combined(&simulation, None).await;
    setup.cluster.nodes.iter().for_each(|node| node.host.kill());
    setup.cluster.nodes.iter().for_each(|node| node.host.restart());

    simulation.sleep(5 * SECOND).await;
    require(
        setup.cluster.nodes.iter().all(|node| node.broker().is_some()),
        "a broker waits for its old session",
    )
}

#[test]
fn a_restart_does_not_wait_for_the_former_session() {
    assert_eq!(crate::run_once(0, cluster_is_killed_and_started, false).result, Ok(()));
}
