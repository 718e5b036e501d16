//! The health checks of idle brokers: each outage raises a critical one, and nothing else does.

use super::{
    Cluster, Durability, LOG_DIRECTORY, Layout, Node, SETTLE, Setup, TOPIC, TOPIC_RESOURCE, check_seeds,
    configure, coordinator, require,
};
use crate::{Simulation, Violation, mutants, run_once};
use klamm_protocol::{
    DeleteTopicsRequest, OffsetCommitRequest, OffsetFetchRequest,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
};
use std::{path::Path, time::Duration};

const INTER_BROKER_PORT: u16 = 9092;
const GROUP_RESOURCE: i8 = 32;
const DAY_MS: i64 = 24 * 3_600_000;
const STEP: Duration = Duration::from_millis(100);

async fn start(simulation: &Simulation, brokers: i32) -> Setup {
    let layout = Layout { brokers, health_interval_ms: 200, ..Layout::single(Durability::Replicated) };
    let cluster = Cluster::start(simulation, layout);
    let setup = Setup { cluster, world: simulation.host("clients").boot() };

    check_all_pass(&setup).await;
    setup
}

/// The checks that have not passed, with their severities.
fn raised(node: &Node) -> Vec<(&'static str, &'static str)> {
    let Some(advice) = node.broker().and_then(|broker| broker.monitor.advice()) else {
        return vec![("all", "unknown")];
    };
    advice.gauges().filter(|(.., is_set)| *is_set).map(|(check, severity, _)| (check, severity)).collect()
}

fn check_raises(node: &Node, check: &str) -> Result<(), Violation> {
    require(raised(node).contains(&(check, "critical")), "an outage raises no critical check")
}

async fn check_all_pass(setup: &Setup) {
    setup.world.sleep(SETTLE).await;

    let all: Vec<_> = setup.cluster.nodes.iter().flat_map(raised).collect();
    assert_eq!(all, [], "checks of a healthy cluster");
}

/// There is no topic, so nothing but a probe uses the port.
async fn port_is_closed(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 3).await;

    simulation.close_port(&setup.node(1).host, &setup.node(2).host, INTER_BROKER_PORT);
    simulation.sleep(SETTLE).await;
    check_raises(setup.node(1), "peer-unreachable")?;

    simulation.heal();
    check_all_pass(&setup).await;
    Ok(())
}

#[test]
fn a_closed_port_is_found_without_traffic() {
    check_seeds(port_is_closed, mutants::TrustUnfencedPeers, 0..2);
}

/// Node 4 is no voter.
async fn quorum_is_lost(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 4).await;

    [1, 2].iter().for_each(|id| setup.node(*id).host.kill());
    simulation.sleep(SETTLE).await;
    for id in 3..=4 {
        check_raises(setup.node(id), "no-quorum")?;
    }

    [1, 2].iter().for_each(|id| setup.node(*id).host.restart());
    check_all_pass(&setup).await;
    Ok(())
}

#[test]
fn each_survivor_reports_a_lost_quorum() {
    for seed in 0..2 {
        assert_eq!(run_once(seed, quorum_is_lost, false).result, Ok(()));
    }
}

async fn controller_loses_power(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 3).await;
    setup.create_topic("delete").await;
    let (controller, _) = setup.quorum().await;

    controller.host.power_off();
    for _ in 0..SETTLE.as_millis() / STEP.as_millis() {
        let mut all = setup.others(controller).into_iter().flat_map(raised);
        require(all.all(|(_, severity)| severity != "critical"), "a failover raises a critical check")?;
        simulation.sleep(STEP).await;
    }

    controller.host.restart();
    check_all_pass(&setup).await;
    Ok(())
}

#[test]
fn a_failover_raises_no_critical_check() {
    check_seeds(controller_loses_power, mutants::TakeElectionForOutage, 0..12);
}

async fn recording_controller_loses_power(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 3).await;
    setup.create_topic("delete").await;
    let (controller, _) = setup.quorum().await;

    controller.host.power_off();
    setup.others(controller).iter().for_each(|node| node.host.kill());
    setup.cluster.nodes.iter().for_each(|node| node.host.restart());
    check_all_pass(&setup).await;

    for node in setup.cluster.nodes.iter() {
        let file = node.host.read_file(&Path::new(LOG_DIRECTORY).join("klamm-timeline")).unwrap();
        let copies = String::from_utf8_lossy(&file).matches("topic-created").count();
        require(copies == 1, "a timeline has lost or repeated an event")?;
    }
    Ok(())
}

#[test]
fn each_timeline_has_an_event_once_after_all_nodes_have_crashed() {
    check_seeds(recording_controller_loses_power, mutants::KeepEventsLocal, 0..2);
}

/// A group without members exceeds its declared lag, in a topic that keeps its records.
async fn group_is_idle(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 1).await;
    let node = setup.create_topic("delete").await;
    configure(&setup, node, (TOPIC_RESOURCE, TOPIC), "retention.ms", "-1").await;
    configure(&setup, node, (GROUP_RESOURCE, "idle"), "klamm.max.lag.ms", "1000").await;
    for _ in 0..20 {
        setup.produce(node, "record", -1).await;
    }

    let partitions = vec![OffsetCommitRequestPartition { committed_offset: 1, ..Default::default() }];
    let commit = OffsetCommitRequest {
        group_id: "idle".into(),
        generation_id_or_member_epoch: -1,
        topics: vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }],
        ..Default::default()
    };
    coordinator(&setup.world, &setup.cluster.names(), "idle").await.call(7, &commit).await.unwrap();

    node.host.jump_clock(6 * DAY_MS);
    simulation.sleep(SETTLE).await;
    assert_eq!(raised(node), [("lag-limit", "warning")]);
    node.host.jump_clock(2 * DAY_MS);
    check_all_pass(&setup).await;

    let fetch = OffsetFetchRequest { group_id: "idle".into(), topics: None, ..Default::default() };
    require(!setup.call(node, 7, &fetch).await.topics.is_empty(), "the group has lost its offset")?;

    let delete =
        DeleteTopicsRequest { topic_names: vec![TOPIC.into()], timeout_ms: 10_000, ..Default::default() };
    require(setup.call(node, 5, &delete).await.responses[0].error_code == 0, "the group blocks a deletion")
}

#[test]
fn a_group_raises_no_alert_and_blocks_no_deletion_after_seven_idle_days() {
    assert_eq!(run_once(0, group_is_idle, false).result, Ok(()));
}
