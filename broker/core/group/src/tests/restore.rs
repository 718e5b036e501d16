//! The topic `t` is replaced by a restored one, under a member that has committed offset 4 in the original.

use super::rig::{GROUP, Rig};
use crate::{Cluster, Event, GroupConfig, Notice, Request, SavedOffsets, UnrestoredGroups};
use klamm_protocol::{
    ErrorCode, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, OffsetCommitRequest,
    OffsetCommitResponse, SyncGroupRequest,
    join_group_request::JoinGroupRequestProtocol,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
    offset_fetch_response::OffsetFetchResponseGroup,
};
use klamm_types::{Bytes, Offset, Str, Uuid};
use std::{ops::Range, sync::Arc};

struct Undelete {
    rig: Rig,
    member: JoinGroupResponse,
    saved: Option<Arc<SavedOffsets>>,
}

impl Undelete {
    fn new() -> Self {
        Self { rig: Rig::new(GroupConfig::default()), member: Default::default(), saved: None }
    }

    fn begin(assignor: &str, end: i64) -> Self {
        let mut this = Self::new();
        this.join(assignor);
        this.commit(4);
        this.replace(Offset(0)..Offset(end));
        this
    }

    fn replace(&mut self, log: Range<Offset>) {
        let former = self.topic_id();
        self.rig.change_cluster(|cluster| {
            cluster.set("t", 0);
            cluster.set("t", 1);
            cluster.is_restoring = true;
        });
        let saved = self.rig.coordinator.saved_offsets(&"t".into(), former, self.topic_id(), &[log]);
        self.saved = Some(Arc::new(saved));
        self.rig.handle(Event::Notice(Notice::TopicsDeleted(vec!["t".into()])));
    }

    fn topic_id(&self) -> Uuid {
        self.rig.cluster.topic("t").unwrap().id
    }

    fn join(&mut self, assignor: &str) {
        let metadata = Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t");
        let request = JoinGroupRequest {
            group_id: GROUP,
            member_id: self.member.member_id.clone(),
            session_timeout_ms: 300_000,
            rebalance_timeout_ms: 300_000,
            protocol_type: "consumer".into(),
            protocols: vec![JoinGroupRequestProtocol { name: assignor.into(), metadata }],
            ..Default::default()
        };
        let caller = self.rig.send(3, Request::Join(request, Uuid([7; 16])));
        self.rig.wait(3000);
        self.member = self.rig.responses.remove(&caller).unwrap().try_into().unwrap();

        let JoinGroupResponse { member_id, generation_id, .. } = self.member.clone();
        let sync = SyncGroupRequest { group_id: GROUP, member_id, generation_id, ..Default::default() };
        self.rig.send(3, Request::Sync(sync));
    }

    fn heartbeat(&mut self) -> ErrorCode {
        let JoinGroupResponse { member_id, generation_id, .. } = self.member.clone();
        let beat = HeartbeatRequest { group_id: GROUP, member_id, generation_id, ..Default::default() };
        self.rig.ask(3, Request::Heartbeat(beat))
    }

    fn commit(&mut self, committed_offset: i64) -> ErrorCode {
        let partitions = vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
        let request = OffsetCommitRequest {
            group_id: GROUP,
            member_id: self.member.member_id.clone(),
            generation_id_or_member_epoch: self.member.generation_id,
            topics: vec![OffsetCommitRequestTopic {
                name: "t".into(),
                topic_id: self.topic_id(),
                partitions,
            }],
            ..Default::default()
        };
        let response: OffsetCommitResponse = self.rig.ask(8, Request::CommitOffsets(request));
        ErrorCode::from_code(response.topics[0].partitions[0].error_code).unwrap()
    }

    fn fetch(&mut self) -> Option<i64> {
        let topic = OffsetFetchRequestTopics {
            name: "t".into(),
            topic_id: self.topic_id(),
            partition_indexes: vec![0],
        };
        let group =
            OffsetFetchRequestGroup { group_id: GROUP, topics: Some(vec![topic]), ..Default::default() };
        let response: OffsetFetchResponseGroup =
            self.rig.ask(8, Request::FetchOffsets { group, require_stable: false });
        Some(response.topics.first()?.partitions[0].committed_offset)
    }

    fn is_done(&mut self) -> bool {
        let UnrestoredGroups(groups) = self.rig.ask(0, Request::RestoreOffsets(self.saved.clone().unwrap()));
        groups.unwrap().is_empty()
    }

    fn finish(&mut self) -> Option<i64> {
        assert!(self.is_done());
        self.rig.change_cluster(|cluster| cluster.is_restoring = false);
        self.rig.fail_over();
        self.fetch()
    }
}

#[test]
fn an_eager_member_rebalances_and_its_stale_commit_has_no_effect() {
    for (end, expected) in [(10, 4), (3, 3)] {
        let mut undelete = Undelete::begin("range", end);
        assert_eq!(undelete.fetch(), None);
        assert!(!undelete.is_done());
        assert_eq!(undelete.heartbeat(), ErrorCode::RebalanceInProgress);
        assert_eq!(undelete.commit(9), ErrorCode::None);
        assert!(!undelete.is_done());

        undelete.join("range");
        assert_eq!(undelete.finish(), Some(expected));

        undelete.commit(6);
        undelete.is_done();
        undelete.rig.handle(Event::Notice(Notice::TopicsDeleted(vec!["t".into()])));
        assert_eq!(undelete.fetch(), Some(6), "a late request and a late notice change nothing");
    }
}

#[test]
fn members_that_keep_their_partitions_are_fenced() {
    for (assignor, patience) in [("cooperative-sticky", 0), ("range", 20_000)] {
        let mut undelete = Undelete::begin(assignor, 10);
        assert!(!undelete.is_done());
        undelete.rig.wait(patience);
        assert!(!undelete.is_done());

        undelete.rig.wait(10_000);
        assert_eq!(undelete.finish(), Some(4));
        assert_eq!(undelete.commit(9), ErrorCode::UnknownMemberId);
    }
}

#[test]
fn failed_appends_are_repeated() {
    let mut undelete = Undelete::begin("cooperative-sticky", 10);
    undelete.rig.holds = true;
    assert!(!undelete.is_done());
    while !undelete.rig.appends.is_empty() {
        undelete.rig.fail(false);
    }

    undelete.rig.holds = false;
    undelete.rig.wait(10_000);
    assert!(!undelete.is_done());
    assert_eq!(undelete.finish(), Some(4));
    assert_eq!(undelete.heartbeat(), ErrorCode::UnknownMemberId);
}

#[test]
fn a_reset_by_an_administrator_waits() {
    let mut undelete = Undelete::begin("cooperative-sticky", 10);
    undelete.is_done();

    undelete.member =
        JoinGroupResponse { generation_id: -1, member_id: Str::default(), ..Default::default() };
    assert_eq!(undelete.commit(0), ErrorCode::CoordinatorLoadInProgress);
}

#[test]
fn a_reader_without_a_valid_commit_gets_the_log_start() {
    for (joins_before, commit) in [(true, None), (true, Some(1)), (false, None)] {
        let mut undelete = Undelete::new();
        if joins_before {
            undelete.join("cooperative-sticky");
            undelete.rig.fail_over();
        }
        if let Some(offset) = commit {
            undelete.commit(offset);
        }

        undelete.replace(Offset(2)..Offset(10));
        if joins_before {
            // The session expires, so only the restore point tells of the member.
            undelete.rig.wait(301_000);
        } else {
            undelete.join("cooperative-sticky");
            assert!(!undelete.is_done());
        }

        assert!(!undelete.is_done());
        undelete.rig.wait(10_000);
        assert_eq!(undelete.finish(), Some(2), "{joins_before} {commit:?}");
    }
}
