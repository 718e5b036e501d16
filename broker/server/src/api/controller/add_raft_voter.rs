//! AddRaftVoter (KIP-853): makes an observer of the metadata quorum a voter.

use super::raft;
use crate::{api::call::Call, membership::voters::kraft_versions};
use klamm_broker_controller::{NotController, wire};
use klamm_metadata::decide::Refused;
use klamm_protocol::{AddRaftVoterRequest, AddRaftVoterResponse, ErrorCode};
use klamm_types::Str;
use std::{sync::Arc, time::Duration};

pub async fn decide(
    call: Arc<Call>,
    request: AddRaftVoterRequest,
) -> Result<AddRaftVoterResponse, NotController> {
    let wait = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let deadline = call.arrived.plus(wait);
    let adding = call.broker.node.world.deadline(deadline, add(&call, &request)).await;
    let late = || Refused::new(ErrorCode::RequestTimedOut, "the new voter was not committed in time");
    match adding.unwrap_or_else(|_| Ok(Err(late())))? {
        Ok(()) => Ok(AddRaftVoterResponse::default()),
        Err(refused) => Ok(error_response(&request, &refused)),
    }
}

pub fn error_response(_: &AddRaftVoterRequest, error: &Refused) -> AddRaftVoterResponse {
    AddRaftVoterResponse {
        error_code: error.code.code(),
        error_message: Some(Str::from(error.message.as_str())),
        ..Default::default()
    }
}

async fn add(call: &Call, request: &AddRaftVoterRequest) -> Result<Result<(), Refused>, NotController> {
    if !call.broker.controller.leadership().active {
        return Err(NotController); // before the new voter is contacted, which only the active controller does
    }
    if let Err(code) = wire::of_cluster(request.cluster_id.as_ref(), &call.broker.node.cluster_id) {
        return Ok(Err(Refused::new(code, code.message())));
    }
    let versions = match kraft_versions(&call.broker, request).await {
        Ok(versions) => versions,
        Err(refused) => return Ok(Err(refused)),
    };
    raft::change_voters(call, request.cluster_id.as_ref(), wire::parse_add_voter(request, versions)).await
}
