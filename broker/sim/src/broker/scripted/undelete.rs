//! A topic is deleted and restored under running clients.

use super::{
    SETTLE, Setup,
    bucket::start,
    check,
    last_point::{batches, delete_and_restore},
    require,
};
use crate::{
    Simulation, Violation,
    broker::{cluster::Node, idle::coordinator, workload::TOPIC},
    mutants,
};
use klamm_protocol::{
    ErrorCode, FindCoordinatorRequest, JoinGroupRequest, JoinGroupResponse, OffsetCommitRequest,
    OffsetFetchRequest, SyncGroupRequest,
    join_group_request::JoinGroupRequestProtocol,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_fetch_request::OffsetFetchRequestTopic,
};
use klamm_records::{BatchBuilder, Compression};
use klamm_types::{Offset, Str};
use std::time::Duration;

const GROUP: Str = Str::from_static("billing");

async fn topic_is_deleted_under_a_producer(simulation: Simulation) -> Result<(), Violation> {
    let (setup, _) = start(&simulation).await;
    let leader = setup.create_topic("delete").await;

    let produce = async {
        let mut acknowledged = 0;
        while acknowledged < 2000 {
            let mut batch = BatchBuilder::new(Offset(0), Compression::None);
            batch.push(setup.world.clock.now().wall, None, Some(b"value"), &[]);
            if setup.send_batch(leader, batch, -1).await != ErrorCode::None {
                break;
            }
            acknowledged += 1;
        }
        acknowledged
    };
    let undelete = async {
        simulation.sleep(Duration::from_millis(200)).await;
        delete_and_restore(&setup).await
    };
    let (acknowledged, restored) = tokio::join!(produce, undelete);
    restored?;

    simulation.sleep(SETTLE).await;
    require(batches(&setup).await.len() >= acknowledged, "a restored topic lacks acknowledged records")
}

#[test]
fn a_deletion_loses_no_acknowledged_record() {
    check(topic_is_deleted_under_a_producer, mutants::AcknowledgeBeforeDeletion);
}

async fn find_coordinator(setup: &Setup) -> &Node {
    let request = FindCoordinatorRequest { key: GROUP, ..Default::default() };
    setup.node(setup.call(setup.node(1), 3, &request).await.node_id)
}

async fn join(setup: &Setup, node: &Node) -> JoinGroupResponse {
    let metadata = [&[0, 0, 0, 0, 0, 1, 0, TOPIC.len() as u8], TOPIC.as_bytes()].concat().into();
    let request = JoinGroupRequest {
        group_id: GROUP,
        session_timeout_ms: 600_000,
        rebalance_timeout_ms: 600_000,
        protocol_type: "consumer".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "cooperative-sticky".into(), metadata }],
        ..Default::default()
    };
    let member = setup.call(node, 3, &request).await;

    let JoinGroupResponse { member_id, generation_id, .. } = member.clone();
    let sync = SyncGroupRequest { group_id: GROUP, member_id, generation_id, ..Default::default() };
    assert_eq!(setup.call(node, 3, &sync).await.error_code, 0);
    member
}

async fn commit(setup: &Setup, node: &Node, member: &JoinGroupResponse, committed_offset: i64) {
    let partitions = vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
    let request = OffsetCommitRequest {
        group_id: GROUP,
        member_id: member.member_id.clone(),
        generation_id_or_member_epoch: member.generation_id,
        topics: vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }],
        ..Default::default()
    };
    setup.call(node, 8, &request).await;
}

/// The member notices nothing, and later commits a position from before the restore.
async fn coordinator_dies_during_an_undelete(simulation: Simulation) -> Result<(), Violation> {
    let (setup, _) = start(&simulation).await;
    coordinator(&setup.world, &setup.cluster.names(), &GROUP).await;
    let leader = setup.create_topic("delete").await;
    for value in ["read", "unread"] {
        setup.produce(leader, value, -1).await;
    }

    let first = find_coordinator(&setup).await;
    let member = join(&setup, first).await;
    commit(&setup, first, &member, 1).await;
    delete_and_restore(&setup).await?;

    let millis = simulation.random().within(0..1000);
    simulation.sleep(Duration::from_millis(millis)).await;
    first.host.kill();
    simulation.sleep(SETTLE).await;
    first.host.restart();
    simulation.sleep(2 * SETTLE).await;

    let second = find_coordinator(&setup).await;
    commit(&setup, second, &member, 2).await;
    let topics = vec![OffsetFetchRequestTopic { name: TOPIC.into(), partition_indexes: vec![0] }];
    let request = OffsetFetchRequest { group_id: GROUP, topics: Some(topics), ..Default::default() };
    let response = setup.call(second, 7, &request).await;

    let offset = response.topics.first().map(|topic| topic.partitions[0].committed_offset);
    require(offset == Some(1), "a group does not continue at its offset in a restored topic")
}

#[test]
fn a_group_continues_at_its_restored_offset() {
    check(coordinator_dies_during_an_undelete, mutants::KeepPositionsAcrossUndelete);
}
