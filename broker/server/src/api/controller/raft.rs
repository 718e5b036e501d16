//! Requests between the replicas of the metadata log, served on controller listeners only: Vote, BeginQuorumEpoch, EndQuorumEpoch,
//! Fetch, FetchSnapshot, UpdateRaftVoter.

use crate::api::call::Call;
use klamm_broker_controller::{NotController, Reply, wire};
use klamm_metadata::decide::{METADATA_TOPIC, Refused};
use klamm_protocol::{
    BeginQuorumEpochRequest, BeginQuorumEpochResponse, EndQuorumEpochRequest, EndQuorumEpochResponse,
    ErrorCode, FetchRequest, FetchResponse, FetchSnapshotRequest, FetchSnapshotResponse,
    UpdateRaftVoterRequest, UpdateRaftVoterResponse, VoteRequest, VoteResponse,
};
use klamm_quorum::{ReplicaKey, Request};
use klamm_security::acl::Operation;
use klamm_types::{LeaderEpoch, PartitionIndex, Str};
use std::sync::Arc;

pub async fn vote(call: Arc<Call>, request: VoteRequest) -> VoteResponse {
    let raft_request = wire::parse_vote(me(&call), &request).map(|parsed| (parsed, 0));
    let reply = ask(&call, request.cluster_id.as_ref(), raft_request).await;
    wire::vote_response(reply.map(|reply| reply.answer), &call.peer.listener)
}

pub async fn begin_epoch(call: Arc<Call>, request: BeginQuorumEpochRequest) -> BeginQuorumEpochResponse {
    let raft_request = wire::parse_begin_epoch(me(&call), &request).map(|parsed| (parsed, 0));
    let reply = ask(&call, request.cluster_id.as_ref(), raft_request).await;
    wire::begin_response(reply.map(|reply| reply.answer), &call.peer.listener)
}

pub async fn end_epoch(call: Arc<Call>, request: EndQuorumEpochRequest) -> EndQuorumEpochResponse {
    if request.topics.iter().any(|topic| *topic.topic_name != *METADATA_TOPIC) {
        return hand_over(&call, &request).await;
    }
    let raft_request = wire::parse_end_epoch(me(&call), call.version, &request).map(|parsed| (parsed, 0));
    let reply = ask(&call, request.cluster_id.as_ref(), raft_request).await;
    wire::end_response(reply.map(|reply| reply.answer), &call.peer.listener)
}

/// Hands over partitions that this broker leads, because the active controller is about to elect other leaders.
async fn hand_over(call: &Call, request: &EndQuorumEpochRequest) -> EndQuorumEpochResponse {
    let answer = |code: ErrorCode| EndQuorumEpochResponse { error_code: code.code(), ..Default::default() };
    if let Err(code) = call.check_cluster(Operation::ClusterAction) {
        return answer(code);
    }
    if let Err(code) = wire::of_cluster(request.cluster_id.as_ref(), &call.broker.node.cluster_id) {
        return answer(code);
    }

    let mut led = Vec::new();
    for topic in &request.topics {
        for one in &topic.partitions {
            led.push((
                topic.topic_name.clone(),
                PartitionIndex(one.partition_index),
                LeaderEpoch(one.leader_epoch),
            ));
        }
    }
    match call.broker.shared().hand_over(&led).await {
        true => answer(ErrorCode::None),
        false => answer(ErrorCode::RequestTimedOut),
    }
}

pub async fn fetch(call: Arc<Call>, request: FetchRequest) -> FetchResponse {
    let raft_request = wire::parse_fetch(call.version, &request);
    let reply = ask(&call, request.cluster_id.as_ref(), raft_request).await;
    wire::fetch_response(reply, &call.peer.listener)
}

pub async fn fetch_snapshot(call: Arc<Call>, request: FetchSnapshotRequest) -> FetchSnapshotResponse {
    let reply = ask(&call, request.cluster_id.as_ref(), wire::parse_fetch_snapshot(&request)).await;
    wire::snapshot_response(reply, &request, &call.peer.listener)
}

pub async fn update_voter(call: Arc<Call>, request: UpdateRaftVoterRequest) -> UpdateRaftVoterResponse {
    let raft_request = Ok((wire::parse_update_voter(&request), 0));
    let reply = ask(&call, request.cluster_id.as_ref(), raft_request).await;
    wire::update_response(reply.map(|reply| reply.answer), &call.peer.listener)
}

/// This node as a replica of the metadata log.
fn me(call: &Call) -> ReplicaKey {
    ReplicaKey { id: call.broker.node.id, directory: call.broker.controller.meta().directory_id }
}

/// Passes a parsed request to the quorum after checking the cluster id. The number is the maximum size of the records in the answer.
async fn ask(
    call: &Call,
    cluster_id: Option<&Str>,
    request: Result<(Request, u32), ErrorCode>,
) -> Result<Reply, ErrorCode> {
    wire::of_cluster(cluster_id, &call.broker.node.cluster_id)?;
    let (request, bytes_max) = request?;
    let reply = call.broker.controller.ask_quorum(request, bytes_max).await;
    reply.map_err(|_| ErrorCode::BrokerNotAvailable) // this node is stopping
}

/// Changes the voters if this node is the leader of the quorum.
pub async fn change_voters(
    call: &Call,
    cluster_id: Option<&Str>,
    request: Request,
) -> Result<Result<(), Refused>, NotController> {
    let answer = match ask(call, cluster_id, Ok((request, 0))).await {
        Ok(reply) => reply.answer,
        Err(ErrorCode::BrokerNotAvailable) => return Err(NotController),
        Err(code) => return Ok(Err(Refused::new(code, code.message()))),
    };
    Ok(match answer.error {
        ErrorCode::None => Ok(()),
        ErrorCode::NotLeaderOrFollower => return Err(NotController),
        code => Err(Refused::new(code, answer.message.unwrap_or_else(|| code.message().to_owned()))),
    })
}
