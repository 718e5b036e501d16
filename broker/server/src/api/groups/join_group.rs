//! JoinGroup: joins a group, or rejoins it. The response is sent when all members have joined.

use super::forward::ASK_AGAIN_AFTER;
use crate::{api::call::Call, standby::members::check_join};
use klamm_group::{Request, subscribed_topics};
use klamm_protocol::{ErrorCode, JoinGroupRequest, JoinGroupResponse};
use klamm_security::acl::Operation;
use klamm_types::Str;
use std::{sync::Arc, time::Duration};

/// The first version whose response may lack the protocol's name.
const NO_PROTOCOL_FROM: i16 = 7;

/// A KafkaJS consumer crashes and restarts if its coordinator is loading. Most loads are shorter than this.
const AWAIT_LOAD_MAX: Duration = Duration::from_secs(1);

pub async fn handle(call: Arc<Call>, request: JoinGroupRequest) -> JoinGroupResponse {
    let group = request.group_id.clone();
    if let Err(error) = admit(&call, &request).await {
        return JoinGroupResponse {
            error_code: error.code(),
            generation_id: -1,
            protocol_name: (call.version < NO_PROTOCOL_FROM).then(Str::default),
            member_id: request.member_id,
            ..Default::default()
        };
    }

    let node = &call.broker.node;
    let member_uuid = node.world.uuid();
    loop {
        let response: JoinGroupResponse =
            call.ask_group(&group, Request::Join(request.clone(), member_uuid)).await;
        let is_loading = response.error_code == ErrorCode::CoordinatorLoadInProgress.code();
        if !is_loading || node.now().since(call.arrived) >= AWAIT_LOAD_MAX {
            return response;
        }
        node.world.sleep(ASK_AGAIN_AFTER).await;
    }
}

async fn admit(call: &Call, request: &JoinGroupRequest) -> Result<(), ErrorCode> {
    call.check_group(Operation::Read, &request.group_id)?;

    let subscription = || subscribed_topics(request.protocols.first()?.metadata.clone());
    let check = || check_join(&call.broker, &request.group_id, || subscription().unwrap_or_default());
    if request.protocol_type != "consumer" || check().is_ok() {
        return Ok(());
    }

    // Some clients ask again without a pause.
    call.broker.node.world.sleep(AWAIT_LOAD_MAX).await;
    check().map_err(|refused| refused.code)
}
