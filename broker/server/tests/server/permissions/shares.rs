//! Requests about share groups.

use super::{Answer, DONE, GROUP, Need, Rows, TOPIC, group, on_cluster, topic};
use klamm_private::{
    ChangeDiscards, DiscardAction, DiscardCause, DiscardedRecords, ListDiscards, PrivateRequest,
};
use klamm_protocol::{
    AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, DeleteShareGroupStateRequest,
    DescribeShareGroupOffsetsRequest, ErrorCode, InitializeShareGroupStateRequest,
    ReadShareGroupStateRequest, ReadShareGroupStateSummaryRequest, ShareAcknowledgeRequest,
    ShareFetchRequest, ShareGroupDescribeRequest, ShareGroupHeartbeatRequest, WriteShareGroupStateRequest,
    alter_share_group_offsets_request::{
        AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
    },
    delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic,
    describe_share_group_offsets_request::{
        DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
    },
    share_fetch_request::{FetchPartition, FetchTopic},
};
use klamm_security::acl::{
    Operation::{ClusterAction, Delete, Describe, Read},
    Permission, ResourceType,
};
use klamm_share::{Cause, Discard, Operation, Progress, StateRequest};
use klamm_types::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicIdPartition};

const SHARED: &str = "share-group-of-rows";

fn shared(operation: klamm_security::acl::Operation) -> Need {
    Need(operation, ResourceType::Group, SHARED)
}

pub async fn check(rows: &mut Rows) {
    membership(rows).await;
    offsets(rows).await;
    delivery(rows).await;
    discards(rows).await;
    let (state_epoch, start, leader_epoch) = (1, Offset(0), LeaderEpoch(0));
    state::<InitializeShareGroupStateRequest>(rows, Operation::Initialize { state_epoch, start }).await;
    state::<ReadShareGroupStateRequest>(rows, Operation::Read { leader_epoch }).await;
    let write = Operation::Write { state_epoch, leader_epoch, change: Progress::at(start) };
    state::<WriteShareGroupStateRequest>(rows, write).await;
    state::<ReadShareGroupStateSummaryRequest>(rows, Operation::Summarize).await;
    state::<DeleteShareGroupStateRequest>(rows, Operation::Delete).await;
}

/// The group of the other rows is a classic one.
async fn membership(rows: &mut Rows) {
    let other_kind = Answer::Code(ErrorCode::GroupIdNotFound);
    let heartbeat = ShareGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: "a".into(),
        subscribed_topic_names: Some(vec![TOPIC.into()]),
        ..Default::default()
    };
    rows.check(|_| heartbeat.clone(), &[&[group(Read)], &[topic(Describe)]], other_kind).await;
    let describe = ShareGroupDescribeRequest { group_ids: vec![GROUP.into()], ..Default::default() };
    rows.check(|_| describe.clone(), &[&[group(Describe)]], other_kind).await;
}

async fn offsets(rows: &mut Rows) {
    let partitions = vec![AlterShareGroupOffsetsRequestPartition::default()];
    let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: TOPIC.into(), partitions }];
    let alter = AlterShareGroupOffsetsRequest { group_id: SHARED.into(), topics };
    rows.check(|_| alter.clone(), &[&[shared(Read)], &[topic(Read)]], DONE).await;
    let topics =
        Some(vec![DescribeShareGroupOffsetsRequestTopic { topic_name: TOPIC.into(), partitions: vec![0] }]);
    let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id: SHARED.into(), topics }];
    let describe = DescribeShareGroupOffsetsRequest { groups };
    rows.check(|_| describe.clone(), &[&[shared(Describe)], &[topic(Describe)]], DONE).await;
    let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: TOPIC.into() }];
    let delete = DeleteShareGroupOffsetsRequest { group_id: SHARED.into(), topics };
    rows.check(|_| delete.clone(), &[&[shared(Delete)], &[topic(Read)]], DONE).await;
    rows.admin.ask(&alter).await.expect("the broker responds"); // for the fetch
}

async fn delivery(rows: &mut Rows) {
    let (group_id, member_id) = (Some(SHARED.into()), Some("a".into()));
    let acknowledge =
        ShareAcknowledgeRequest { group_id, member_id, share_session_epoch: 1, ..Default::default() };
    rows.check(|_| acknowledge.clone(), &[&[shared(Read)]], Answer::Code(ErrorCode::ShareSessionNotFound))
        .await;
    let fetch = |topic_id| ShareFetchRequest {
        group_id: Some(SHARED.into()),
        member_id: Some("a".into()),
        max_records: 1,
        topics: vec![FetchTopic { topic_id, partitions: vec![FetchPartition::default()] }],
        ..Default::default()
    };
    rows.check(fetch, &[&[shared(Read)], &[topic(Read)]], DONE).await;
}

async fn discards(rows: &mut Rows) {
    let topic_id = TopicId(rows.permit(&[]).await);
    let discard = Discard { offsets: Offset(4711)..Offset(4712), cause: Cause::Rejected, joined: None };
    let change = Progress { discards: [discard].into_iter().collect(), ..Progress::at(Offset(0)) };
    let write = Operation::Write { state_epoch: -1, leader_epoch: LeaderEpoch::NONE, change };
    let partition = TopicIdPartition { topic: topic_id, partition: PartitionIndex(0) };
    let request = WriteShareGroupStateRequest::new(SHARED.into(), &[(partition, write)]);
    rows.admin.ask(&request).await.expect("the broker responds");

    let list = ListDiscards { group: SHARED.into(), partition: None }.to_carrier();
    rows.check(|_| list.clone(), &[&[shared(Describe)]], DONE).await;
    for (needs, is_shown) in [(&[shared(Describe)][..], false), (&[shared(Describe), topic(Describe)], true)]
    {
        rows.permit(&Vec::from_iter(needs.iter().map(|need| (*need, Permission::Allow)))).await;
        let text = rows.send(&list, i16::MAX).await.expect("the request can be encoded");
        assert_eq!(text.contains("4711"), is_shown, "{text}");
    }

    let selection = DiscardedRecords {
        topic: TOPIC.into(),
        partition: 0,
        cause: DiscardCause::Rejected,
        first: 0,
        last: 0,
        records: 1,
    };
    let change = ChangeDiscards { group: SHARED.into(), selection, action: DiscardAction::Redeliver };
    rows.check(|_| change.to_carrier(), &[&[shared(Read)], &[topic(Read)]], DONE).await;
}

/// The partition is negative, so that the answer does not depend on the load of a coordinator.
async fn state<R: StateRequest>(rows: &mut Rows, operation: Operation) {
    let request = |id| {
        let partition = TopicIdPartition { topic: TopicId(id), partition: PartitionIndex(-1) };
        R::new(SHARED.into(), &[(partition, operation.clone())])
    };
    rows.check(request, &[&[on_cluster(ClusterAction)]], Answer::Code(ErrorCode::InvalidRequest)).await;
}
