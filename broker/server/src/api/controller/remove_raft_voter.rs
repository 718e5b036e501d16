//! RemoveRaftVoter (KIP-853): makes a voter of the metadata quorum an observer.

use super::raft;
use crate::api::call::Call;
use klamm_broker_controller::{NotController, wire};
use klamm_metadata::decide::Refused;
use klamm_protocol::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};
use klamm_types::Str;
use std::sync::Arc;

pub async fn decide(
    call: Arc<Call>,
    request: RemoveRaftVoterRequest,
) -> Result<RemoveRaftVoterResponse, NotController> {
    match raft::change_voters(&call, request.cluster_id.as_ref(), wire::parse_remove_voter(&request)).await? {
        Ok(()) => Ok(RemoveRaftVoterResponse::default()),
        Err(refused) => Ok(error_response(&request, &refused)),
    }
}

pub fn error_response(_: &RemoveRaftVoterRequest, error: &Refused) -> RemoveRaftVoterResponse {
    RemoveRaftVoterResponse {
        error_code: error.code.code(),
        error_message: Some(Str::from(error.message.as_str())),
        ..Default::default()
    }
}
