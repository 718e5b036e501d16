//! Expiry on brokers whose clocks differ.

use super::{
    Cluster, Durability, Layout, Node, SETTLE, Setup, TOPIC, TOPIC_RESOURCE, check_seeds,
    compaction::{KEY, compact, write_key},
    configure, coordinator, has_record, require,
};
use crate::{Simulation, Violation, broker::idle::commit, mutants};
use klamm_protocol::{
    ElectLeadersRequest, ErrorCode, FindCoordinatorRequest, OffsetCommitRequest, OffsetFetchRequest,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
};
use klamm_records::{BatchBuilder, Compression};
use klamm_types::{Offset, Wall};
use std::time::Duration;

/// The default of `log.retention.check.interval.ms`.
const RETENTION_CHECK: Duration = Duration::from_secs(300);

/// The default of `offsets.retention.check.interval.ms`.
const OFFSETS_CHECK: Duration = Duration::from_secs(600);

/// More than the defaults of `retention.ms`, `delete.retention.ms` and `offsets.retention.minutes`.
const EIGHT_DAYS_MS: i64 = 8 * 24 * 3_600_000;

/// More than any offset of an empty group stays by default.
const HUNDRED_DAYS_MS: i64 = 100 * 24 * 3_600_000;

const RECORD: &str = "<record>";
const GROUP: &str = "group";

async fn start(simulation: &Simulation, brokers: i32) -> Setup {
    let layout = Layout { brokers, compacts: true, ..Layout::single(Durability::Replicated) };
    let cluster = Cluster::start(simulation, layout);
    simulation.sleep(SETTLE).await;

    Setup { cluster, world: simulation.host("clients").boot() }
}

fn jump_all(setup: &Setup, milliseconds: i64) {
    setup.cluster.nodes.iter().for_each(|node| node.host.jump_clock(milliseconds));
}

/// Restarts a broker with a wrong clock, and returns its leaderships to it.
async fn restart_with_skew(setup: &Setup, node: &Node, milliseconds: i64) {
    node.host.kill();
    node.host.jump_clock(milliseconds);
    node.host.restart();
    setup.world.sleep(SETTLE).await;

    let request = ElectLeadersRequest { topic_partitions: None, timeout_ms: 10_000, ..Default::default() };
    setup.call(node, 2, &request).await;
    setup.world.sleep(SETTLE).await;
}

async fn find_coordinator(setup: &Setup) -> &Node {
    coordinator(&setup.world, &setup.cluster.names(), GROUP).await;

    let request = FindCoordinatorRequest { key: GROUP.into(), ..Default::default() };
    setup.node(setup.call(setup.node(1), 3, &request).await.node_id)
}

async fn commit_offset(setup: &Setup) {
    let mut client = coordinator(&setup.world, &setup.cluster.names(), GROUP).await;
    commit(&mut client, GROUP).await.unwrap();
    assert!(has_offset(setup).await);
}

async fn has_offset(setup: &Setup) -> bool {
    let request = OffsetFetchRequest { group_id: GROUP.into(), topics: None, ..Default::default() };
    let response = setup.call(find_coordinator(setup).await, 7, &request).await;

    assert_eq!(response.error_code, 0);
    !response.topics.is_empty()
}

/// All clocks are ahead during a follower's retention check, but not during the leader's. Later the same time has
/// really passed.
async fn follower_is_ahead(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 3).await;
    let leader = setup.create_topic("delete").await;
    let follower = setup.others(leader)[0];
    setup.produce(leader, RECORD, -1).await;

    follower.host.kill();
    follower.host.restart();
    simulation.sleep(RETENTION_CHECK - SETTLE).await;
    jump_all(&setup, EIGHT_DAYS_MS);
    simulation.sleep(2 * SETTLE).await;
    require(has_record(follower, RECORD), "a follower has deleted a record that its leader has")?;

    simulation.sleep(2 * RETENTION_CHECK).await;
    let is_kept = setup.cluster.nodes.iter().any(|node| has_record(node, RECORD));
    require(!is_kept, "an expired record stays on a disk")
}

/// A leader starts with a clock that is ahead. It still is when the record has really expired.
async fn leader_is_ahead(simulation: Simulation, brokers: i32) -> Result<(), Violation> {
    let setup = start(&simulation, brokers).await;
    let leader = setup.create_topic("delete").await;
    setup.produce(leader, RECORD, -1).await;

    restart_with_skew(&setup, leader, EIGHT_DAYS_MS).await;
    assert_eq!(setup.leader(leader).await.id, leader.id);
    simulation.sleep(RETENTION_CHECK).await;
    require(has_record(leader, RECORD), "a leader has deleted a record early")?;

    jump_all(&setup, EIGHT_DAYS_MS);
    simulation.sleep(RETENTION_CHECK).await;
    require(!has_record(leader, RECORD), "one wrong clock stops retention")
}

/// A leader that has started with a clock that is behind appends with `LogAppendTime`. Then the clock is set.
async fn leader_is_behind(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 3).await;
    let leader = setup.create_topic("delete").await;
    configure(&setup, leader, (TOPIC_RESOURCE, TOPIC), "message.timestamp.type", "LogAppendTime").await;

    restart_with_skew(&setup, leader, -EIGHT_DAYS_MS).await;
    setup.produce(leader, RECORD, -1).await;
    leader.host.jump_clock(EIGHT_DAYS_MS);

    simulation.sleep(RETENTION_CHECK).await;
    require(has_record(leader, RECORD), "a record has expired by a wrong timestamp")
}

/// One of two brokers starts with a clock that is past the delete horizon of a tombstone.
async fn cleaner_is_ahead(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 2).await;
    let leader = setup.create_topic("compact").await;
    write_key(&setup, leader, None).await;
    compact(&setup, leader).await;

    restart_with_skew(&setup, leader, EIGHT_DAYS_MS).await;
    compact(&setup, leader).await;
    require(has_record(leader, KEY), "a tombstone is removed early")
}

/// A coordinator starts with a clock that is ahead, and has only one peer.
async fn coordinator_is_ahead(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 2).await;
    let node = find_coordinator(&setup).await;
    commit_offset(&setup).await;

    restart_with_skew(&setup, node, HUNDRED_DAYS_MS).await;
    assert_eq!(find_coordinator(&setup).await.id, node.id);
    simulation.sleep(OFFSETS_CHECK).await;
    require(has_offset(&setup).await, "a committed offset has expired early")?;

    jump_all(&setup, HUNDRED_DAYS_MS);
    simulation.sleep(OFFSETS_CHECK).await;
    require(!has_offset(&setup).await, "an expired offset stays")
}

/// The clock of a coordinator jumps back just before a commit, and is set afterwards.
async fn coordinator_is_behind(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 2).await;
    let node = find_coordinator(&setup).await;

    node.host.jump_clock(-HUNDRED_DAYS_MS);
    commit_offset(&setup).await;
    node.host.jump_clock(HUNDRED_DAYS_MS);

    simulation.sleep(OFFSETS_CHECK + SETTLE).await;
    require(has_offset(&setup).await, "a committed offset has expired by a wrong timestamp")
}

/// Two groups are away for eight days. Retention deletes the record of only one of them.
async fn groups_are_away(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 2).await;
    let leader = setup.create_topic("delete").await;
    setup.produce(leader, RECORD, -1).await;

    for (group, committed_offset) in [("behind", 0), (GROUP, 1)] {
        let partitions = vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
        let request = OffsetCommitRequest {
            group_id: group.into(),
            generation_id_or_member_epoch: -1,
            topics: vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }],
            ..Default::default()
        };
        coordinator(&setup.world, &setup.cluster.names(), group).await.call(7, &request).await.unwrap();
    }
    let is_kept = async |group: &'static str| {
        let request = OffsetFetchRequest { group_id: group.into(), topics: None, ..Default::default() };
        let mut client = coordinator(&setup.world, &setup.cluster.names(), group).await;
        !client.call(7, &request).await.unwrap().topics.is_empty()
    };
    assert!(is_kept("behind").await);

    jump_all(&setup, EIGHT_DAYS_MS);
    simulation.sleep(3 * OFFSETS_CHECK).await;
    require(is_kept(GROUP).await, "an offset that points into the log has expired")?;
    require(!is_kept("behind").await, "an offset before the start of the log stays")
}

/// The machine of a single broker wakes from a suspend.
async fn only_clock_jumps(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 1).await;
    let leader = setup.create_topic("delete").await;
    setup.produce(leader, RECORD, -1).await;

    jump_all(&setup, EIGHT_DAYS_MS);
    simulation.sleep(RETENTION_CHECK).await;
    require(!has_record(leader, RECORD), "an expired record stays on the disk")
}

/// The two followers are behind, and then ahead. To the leader, the first is like the moment after a suspend.
async fn majority_is_wrong(simulation: Simulation) -> Result<(), Violation> {
    let setup = start(&simulation, 3).await;
    let leader = setup.create_topic("delete").await;
    for limit in ["message.timestamp.before.max.ms", "message.timestamp.after.max.ms"] {
        configure(&setup, leader, (TOPIC_RESOURCE, TOPIC), limit, "3600000").await;
    }

    for jump in [-EIGHT_DAYS_MS, 2 * EIGHT_DAYS_MS] {
        setup.others(leader).iter().for_each(|node| node.host.jump_clock(jump));
        simulation.sleep(2 * SETTLE).await;

        for (error, expected) in [(0, ErrorCode::None), (2 * EIGHT_DAYS_MS, ErrorCode::InvalidTimestamp)] {
            let mut batch = BatchBuilder::new(Offset(0), Compression::None);
            batch.push(Wall(setup.world.clock.now().wall.0 + error), None, Some(RECORD.as_bytes()), &[]);
            require(setup.send_batch(leader, batch, -1).await == expected, "a timestamp is misjudged")?;
        }
    }

    simulation.sleep(RETENTION_CHECK).await;
    require(has_record(leader, RECORD), "a leader with the right time has deleted a record early")
}

#[test]
fn a_wrong_majority_refuses_and_deletes_nothing() {
    check_seeds(majority_is_wrong, mutants::OutvoteOwnClock, 0..1);
}

#[test]
fn a_follower_with_a_wrong_clock_deletes_nothing() {
    check_seeds(follower_is_ahead, mutants::ExpireOnFollower, 0..1);
}

#[test]
fn a_leader_that_is_ahead_deletes_nothing_early() {
    check_seeds(|simulation| leader_is_ahead(simulation, 2), mutants::ExpireByOwnClock, 0..1);
    check_seeds(|simulation| leader_is_ahead(simulation, 3), mutants::ExpireByOwnClock, 0..1);
}

#[test]
fn a_leader_that_is_behind_appends_with_the_cluster_time() {
    check_seeds(leader_is_behind, mutants::StampByOwnClock, 0..1);
}

#[test]
fn a_cleaner_that_is_ahead_keeps_tombstones() {
    check_seeds(cleaner_is_ahead, mutants::ExpireByOwnClock, 0..1);
}

#[test]
fn a_coordinator_that_is_ahead_keeps_offsets() {
    check_seeds(coordinator_is_ahead, mutants::ExpireByOwnClock, 0..1);
}

#[test]
fn a_coordinator_that_is_behind_commits_with_the_cluster_time() {
    check_seeds(coordinator_is_behind, mutants::StampByOwnClock, 0..1);
}

#[test]
fn an_empty_group_keeps_only_an_offset_that_points_into_the_log() {
    assert_eq!(crate::run_once(0, groups_are_away, false).result, Ok(()));
}

#[test]
fn a_single_broker_follows_its_clock() {
    assert_eq!(crate::run_once(0, only_clock_jumps, false).result, Ok(()));
}
