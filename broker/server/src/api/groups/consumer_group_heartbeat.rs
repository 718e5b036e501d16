//! ConsumerGroupHeartbeat (KIP-848): joins a consumer group, stays in it or leaves it. The response has the partitions.

use super::protocols;
use crate::{api::call::Call, standby::members::check_join};
use klamm_group::{AnswerDelay, ConsumerHeartbeat, Request, TopicFilter, consumer_heartbeat_error};
use klamm_protocol::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use klamm_security::acl::Operation;
use klamm_settings::GROUP_VERSION;
use std::sync::Arc;

pub(super) const PROTOCOL: (&str, &str) = ("consumer", GROUP_VERSION);

pub async fn handle(
    call: Arc<Call>,
    request: ConsumerGroupHeartbeatRequest,
) -> ConsumerGroupHeartbeatResponse {
    let group = request.group_id.clone();
    let allowed = protocols::check(&call, PROTOCOL, Operation::Read, &group)
        .and_then(|()| protocols::check_topics(&call, request.subscribed_topic_names.iter().flatten()))
        .and_then(|()| match request.member_epoch {
            0 => check_join(&call.broker, &group, || {
                request.subscribed_topic_names.clone().unwrap_or_default()
            }),
            _ => Ok(()),
        });
    if let Err(refused) = allowed {
        return consumer_heartbeat_error(refused);
    }
    let member = Arc::clone(&call);
    let may_describe = TopicFilter(Arc::new(move |topic| member.may_describe_topic(topic)));
    let fresh = if request.member_id.is_empty() { call.broker.node.world.uuid() } else { Default::default() };
    let patience = call.connection.heartbeat_patience();
    let beat = Request::ConsumerHeartbeat(ConsumerHeartbeat { request, fresh, may_describe, patience });
    let mut response: ConsumerGroupHeartbeatResponse = call.ask_group(&group, beat).await;

    // an error and the answer to a member that leaves have no interval
    if response.heartbeat_interval_ms > 0 {
        let delay = AnswerDelay {
            in_broker: call.broker.node.now().since(call.arrived),
            round_trip: call.round_trip,
        };
        let configured = call.broker.groups.settings(&group).consumer.heartbeat_interval;
        response.heartbeat_interval_ms = delay.lengthen(response.heartbeat_interval_ms, configured);
    }
    response
}
