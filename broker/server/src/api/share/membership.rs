//! ShareGroupHeartbeat and ShareGroupDescribe.

use super::{admit, admit_member, ask_group, change_offsets::initialize, error_fields, refusal};
use crate::{
    api::{call::Call, limits::remove_repeated},
    standby::members::check_join,
};
use klamm_group::{AnswerDelay, ShareRequest};
use klamm_protocol::{
    ErrorCode, Refused, ShareGroupDescribeRequest, ShareGroupDescribeResponse, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse, share_group_describe_response::DescribedGroup,
};
use klamm_security::acl::{Operation, ResourceType};
use klamm_types::{Offset, Str};
use std::{sync::Arc, time::Duration};
use tokio::sync::oneshot;

/// The time for which a heartbeat waits for the initialization of its partitions. That continues without it.
const INITIALIZATION_WAIT: Duration = Duration::from_secs(2);

pub async fn heartbeat(call: Arc<Call>, request: ShareGroupHeartbeatRequest) -> ShareGroupHeartbeatResponse {
    let served = serve_heartbeat(&call, request).await;
    let (error_code, error_message) = error_fields(&served);
    ShareGroupHeartbeatResponse { error_code, error_message, ..served.unwrap_or_default() }
}

async fn serve_heartbeat(
    call: &Arc<Call>,
    request: ShareGroupHeartbeatRequest,
) -> Result<ShareGroupHeartbeatResponse, Refused> {
    let (group, _) = admit_member(call, Some(&request.group_id), Some(&request.member_id))?;
    for topic in request.subscribed_topic_names.iter().flatten() {
        call.check_topic(Operation::Describe, topic).map_err(refusal)?;
    }
    if request.member_epoch == 0 {
        check_join(&call.broker, group, || request.subscribed_topic_names.clone().unwrap_or_default())?;
    }
    let (world, deadline) = (&call.broker.node.world, call.arrived.plus(INITIALIZATION_WAIT));
    // The heartbeat is repeated once its partitions have a state, so that its answer assigns them.
    let mut is_repetition = false;
    loop {
        let began = if is_repetition { call.broker.node.now() } else { call.arrived };
        let answer = ask_group(call, group, ShareRequest::Heartbeat(request.clone())).await?;
        let mut response = answer.heartbeat.unwrap_or_default();
        if response.heartbeat_interval_ms > 0 {
            let delay =
                AnswerDelay { in_broker: call.broker.node.now().since(began), round_trip: call.round_trip };
            let configured = call.broker.groups.settings(group).share.heartbeat_interval;
            let interval_ms = delay.lengthen(response.heartbeat_interval_ms, configured);
            response.heartbeat_interval_ms =
                call.connection.heartbeat_patience().lengthen(interval_ms, configured);
        }

        if answer.partitions.is_empty() {
            return Ok(response);
        }
        let start = |partition| if answer.added.contains(&partition) { Offset(0) } else { Offset::NONE };
        let starts = answer.partitions.iter().map(|partition| (*partition, start(*partition))).collect();
        let (own, group, (done, is_done)) = (Arc::clone(call), group.detached(), oneshot::channel());
        let work = async move {
            let outcomes = initialize(&own, &group, answer.state_epoch, starts).await;
            let failure = outcomes.and_then(|all| all.into_values().collect::<Result<(), _>>()).err();
            if let Some(error) = &failure {
                tracing::debug!(%group, %error, "the next heartbeat initializes share partitions again");
            }
            let _ = done.send(failure.is_none());
        };
        world.spawn.spawn("share-initialization", Box::pin(work));
        if is_repetition || world.deadline(deadline, is_done).await != Ok(Ok(true)) {
            return Ok(response);
        }
        is_repetition = true;
    }
}

pub async fn describe(call: Arc<Call>, mut request: ShareGroupDescribeRequest) -> ShareGroupDescribeResponse {
    remove_repeated(&mut request.group_ids, Str::clone);
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for group_id in request.group_ids {
        let described = describe_group(&call, &group_id, request.include_authorized_operations).await;
        let (error_code, error_message) = error_fields(&described);
        groups.push(DescribedGroup { error_code, error_message, group_id, ..described.unwrap_or_default() });
    }
    ShareGroupDescribeResponse { groups, ..Default::default() }
}

async fn describe_group(call: &Call, id: &Str, with_operations: bool) -> Result<DescribedGroup, Refused> {
    admit(call, Operation::Describe, id)?;
    let group = ask_group(call, id, ShareRequest::Describe).await?.described.unwrap_or_default();
    let mut topics = group.members.iter().flat_map(|member| &member.assignment.topic_partitions);
    if !topics.all(|topic| call.check(Operation::Describe, ResourceType::Topic, &topic.topic_name)) {
        let message = "the group reads a topic that the client may not describe";
        return Err(Refused::new(ErrorCode::TopicAuthorizationFailed, message));
    }
    let authorized_operations = call.authorized_operations(with_operations, ResourceType::Group, id);
    Ok(DescribedGroup { authorized_operations, ..group })
}
