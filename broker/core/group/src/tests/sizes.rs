//! The limit on what one request stores.

use super::{
    consumer::commit_request,
    readers::{Reader, heartbeat},
    rig::{GROUP, Rig},
    streams::Thread,
};
use crate::{GroupConfig, Request, Response, ShareRequest};
use klamm_protocol::{
    ErrorCode, JoinGroupRequest, ShareGroupHeartbeatRequest, SyncGroupRequest,
    join_group_request::JoinGroupRequestProtocol, sync_group_request::SyncGroupRequestAssignment,
};
use klamm_types::{Bytes, Str, Uuid};

/// Each kind of request that stores something, with about `count` times 200 bytes.
fn requests(count: usize) -> Vec<Request> {
    let names: Vec<Str> = (0..count).map(|number| format!("{number:0200}").into()).collect();
    let bytes = Bytes::from(vec![0; count * 200]);

    let mut streams = Thread::new("a", "p").0;
    streams.topology.as_mut().unwrap().subtopologies[0].source_topics = names.clone();
    let mut commit = commit_request(&Rig::new(GroupConfig::default()), "", -1, 0);
    commit.topics[0].partitions[0].committed_metadata = Some(names[0].clone());
    commit.topics = vec![commit.topics[0].clone(); count];
    let share = ShareGroupHeartbeatRequest {
        group_id: GROUP,
        member_id: "a".into(),
        subscribed_topic_names: Some(names.clone()),
        ..Default::default()
    };
    let join = JoinGroupRequest {
        group_id: GROUP,
        session_timeout_ms: 10_000,
        protocol_type: "other".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "p".into(), metadata: bytes.clone() }],
        ..Default::default()
    };
    let assignments = vec![SyncGroupRequestAssignment { member_id: "a".into(), assignment: bytes }];

    vec![
        heartbeat(Reader { topics: names, ..Reader::new("a") }.request()),
        Request::StreamsHeartbeat(streams),
        Request::Share(GROUP, ShareRequest::Heartbeat(share)),
        Request::CommitOffsets(commit),
        Request::Join(join, Uuid([7; 16])),
        Request::Sync(SyncGroupRequest { group_id: GROUP, assignments, ..Default::default() }),
    ]
}

fn is_refused(rig: &mut Rig, request: Request) -> bool {
    let caller = rig.send(5, request);
    let code = match rig.responses.remove(&caller).unwrap() {
        Response::ConsumerHeartbeat(response) => response.error_code,
        Response::StreamsHeartbeat(answer) => answer.response.error_code,
        Response::Share(response) => response.0.err().map_or(0, |refused| refused.code.code()),
        Response::CommitOffsets(response) => response.topics[0].partitions[0].error_code,
        Response::Join(response) => response.error_code,
        Response::Sync(response) => response.error_code,
        other => panic!("{other:?}"),
    };
    code == ErrorCode::UnknownServerError.code()
}

#[test]
fn a_request_above_the_limit_leaves_no_trace() {
    for (number, (large, fitting)) in requests(5300).into_iter().zip(requests(5000)).enumerate() {
        let rig = &mut Rig::new(GroupConfig::default());
        assert!(is_refused(rig, large), "request {number}");
        assert_eq!((rig.log.len(), rig.listed()), (0, String::new()));
        assert!(!is_refused(rig, fitting), "request {number}");
    }
}
