//! Requests about consumer groups.

use super::{Answer, DONE, GROUP, Rows, TOPIC, TRANSACTION, group, topic, transaction};
use klamm_protocol::{
    ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, DeleteGroupsRequest, DescribeGroupsRequest,
    ErrorCode, FindCoordinatorRequest, HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest,
    ListGroupsRequest, OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest,
    StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest, StreamsGroupTopologyDescriptionUpdateRequest,
    SyncGroupRequest, TxnOffsetCommitRequest,
    join_group_request::JoinGroupRequestProtocol,
    leave_group_request::MemberIdentity,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic},
    offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
    streams_group_heartbeat_request::{Subtopology, Topology},
    txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic},
};
use klamm_security::acl::Operation::{Delete, Describe, Read, Write};
use klamm_types::Bytes;

pub async fn check(rows: &mut Rows) {
    membership(rows).await;
    newer_protocols(rows).await;
    offsets(rows).await;
    offsets_in_transaction(rows).await;
    administration(rows).await;
}

async fn membership(rows: &mut Rows) {
    let protocol = JoinGroupRequestProtocol { name: "range".into(), metadata: Bytes::new() };
    let join = JoinGroupRequest {
        group_id: GROUP.into(),
        session_timeout_ms: 10_000,
        protocol_type: "consumer".into(),
        protocols: vec![protocol],
        ..Default::default()
    };
    let needs = [group(Read)];
    rows.check(|_| join.clone(), &[&needs], Answer::Code(ErrorCode::MemberIdRequired)).await;
    // the other requests name a member that the group does not have
    let unknown = Answer::Code(ErrorCode::UnknownMemberId);
    let sync = SyncGroupRequest {
        group_id: GROUP.into(),
        member_id: "a".into(),
        protocol_type: Some("consumer".into()),
        protocol_name: Some("range".into()),
        ..Default::default()
    };
    rows.check(|_| sync.clone(), &[&needs], unknown).await;
    let heartbeat = HeartbeatRequest { group_id: GROUP.into(), member_id: "a".into(), ..Default::default() };
    rows.check(|_| heartbeat.clone(), &[&needs], unknown).await;
    let member = MemberIdentity { member_id: "a".into(), ..Default::default() };
    let leave = LeaveGroupRequest { group_id: GROUP.into(), members: vec![member], ..Default::default() };
    rows.check(|_| leave.clone(), &[&needs], unknown).await;
}

async fn newer_protocols(rows: &mut Rows) {
    let other_kind = Answer::Code(ErrorCode::GroupIdNotFound);
    let heartbeat = ConsumerGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: "a".into(),
        member_epoch: 1,
        subscribed_topic_names: Some(vec![TOPIC.into()]),
        ..Default::default()
    };
    rows.check(|_| heartbeat.clone(), &[&[group(Read)], &[topic(Describe)]], other_kind).await;
    let describe = ConsumerGroupDescribeRequest { group_ids: vec![GROUP.into()], ..Default::default() };
    rows.check(|_| describe.clone(), &[&[group(Describe)]], other_kind).await;

    let heartbeat = StreamsGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: "a".into(),
        member_epoch: 1,
        ..Default::default()
    };
    rows.check(|_| heartbeat.clone(), &[&[group(Read)]], other_kind).await;
    let subtopologies = vec![Subtopology { source_topics: vec![TOPIC.into()], ..Default::default() }];
    let late =
        StreamsGroupHeartbeatRequest { topology: Some(Topology { epoch: 0, subtopologies }), ..heartbeat };
    rows.check(
        |_| late.clone(),
        &[&[group(Read)], &[topic(Describe)]],
        Answer::Code(ErrorCode::InvalidRequest),
    )
    .await;
    let describe = StreamsGroupDescribeRequest { group_ids: vec![GROUP.into()], ..Default::default() };
    rows.check(|_| describe.clone(), &[&[group(Describe)]], other_kind).await;
    let update =
        StreamsGroupTopologyDescriptionUpdateRequest { group_id: GROUP.into(), ..Default::default() };
    rows.check(|_| update.clone(), &[&[group(Read)]], Answer::Code(ErrorCode::UnsupportedVersion)).await;
}

async fn offsets(rows: &mut Rows) {
    let partition = OffsetCommitRequestPartition { committed_offset: 0, ..Default::default() };
    let commit = |topic_id| OffsetCommitRequest {
        group_id: GROUP.into(),
        generation_id_or_member_epoch: -1,
        topics: vec![OffsetCommitRequestTopic {
            name: TOPIC.into(),
            topic_id,
            partitions: vec![partition.clone()],
        }],
        ..Default::default()
    };
    rows.check(commit, &[&[group(Read)], &[topic(Read)]], DONE).await;

    let fetch = |topics| OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup { group_id: GROUP.into(), topics, ..Default::default() }],
        ..Default::default()
    };
    let named = |topic_id| {
        let topic = OffsetFetchRequestTopics { name: TOPIC.into(), topic_id, partition_indexes: vec![0] };
        fetch(Some(vec![topic]))
    };
    rows.check(named, &[&[group(Describe)], &[topic(Describe)]], DONE).await;

    let delete = OffsetDeleteRequest {
        group_id: GROUP.into(),
        topics: vec![OffsetDeleteRequestTopic {
            name: TOPIC.into(),
            partitions: vec![OffsetDeleteRequestPartition { partition_index: 0 }],
        }],
    };
    rows.check(|_| delete.clone(), &[&[group(Delete)], &[topic(Read)]], DONE).await;
}

async fn offsets_in_transaction(rows: &mut Rows) {
    let partitions = vec![TxnOffsetCommitRequestPartition { partition_index: 99, ..Default::default() }];
    let commit = |topic_id| TxnOffsetCommitRequest {
        transactional_id: TRANSACTION.into(),
        group_id: GROUP.into(),
        topics: vec![TxnOffsetCommitRequestTopic {
            name: TOPIC.into(),
            topic_id,
            partitions: partitions.clone(),
        }],
        ..Default::default()
    };
    let needs: [&[_]; 3] = [&[transaction(Write)], &[group(Read)], &[topic(Read)]];
    rows.check(commit, &needs, Answer::Code(ErrorCode::UnknownTopicOrPartition)).await;
}

async fn administration(rows: &mut Rows) {
    let coordinator = |key: &str, key_type| FindCoordinatorRequest {
        key_type,
        coordinator_keys: vec![key.into()],
        ..Default::default()
    };
    rows.check(|_| coordinator(GROUP, 0), &[&[group(Describe)]], DONE).await;
    rows.check(|_| coordinator(TRANSACTION, 1), &[&[transaction(Describe)]], DONE).await;

    let describe = DescribeGroupsRequest { groups: vec![GROUP.into()], ..Default::default() };
    rows.check(|_| describe.clone(), &[&[group(Describe)]], DONE).await;
    let needs = [group(Describe), super::on_cluster(Describe)];
    rows.check(|_| ListGroupsRequest::default(), &[&needs], Answer::Contains(GROUP)).await;
    let delete = DeleteGroupsRequest { groups_names: vec![GROUP.into()] };
    rows.check(|_| delete.clone(), &[&[group(Delete)]], DONE).await;
}
