//! AddRaftVoter (KIP-853): makes an observer of the metadata quorum a voter.

use super::raft;
use crate::{api::call::Call, state::Broker};
use klamm_broker_controller::{NotController, wire};
use klamm_client::ClientError;
use klamm_metadata::decide::Refused;
use klamm_protocol::{AddRaftVoterRequest, AddRaftVoterResponse, ApiVersionsRequest, ErrorCode};
use klamm_settings::{elements, keys};
use klamm_types::Str;
use std::{sync::Arc, time::Duration};

/// The feature whose level determines the support for changes of the voters.
const KRAFT_VERSION: &str = "kraft.version";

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

/// Asks the new voter for its supported levels of `kraft.version`. A node that cannot be reached must not become a voter.
async fn kraft_versions(broker: &Broker, request: &AddRaftVoterRequest) -> Result<(i16, i16), Refused> {
    let names = broker.node.settings.read(keys::CONTROLLER_LISTENER_NAMES);
    let is_controller_listener = |name: &str| elements(&names).any(|one| one == name);
    let listener =
        request.listeners.iter().find(|one| is_controller_listener(&one.name)).ok_or_else(|| {
            let text =
                format!("the new voter has no listener that controller.listener.names contains ({names})");
            Refused::new(ErrorCode::InvalidRequest, text)
        })?;
    let unreachable = |error: ClientError| {
        let text = format!("the supported kraft.version of node {} is unknown: {error}", request.voter_id);
        Refused::new(ErrorCode::RequestTimedOut, text)
    };
    let connected = broker.node.peers.connect(&listener.name, &listener.host, listener.port).await;
    let mut connection = connected.map_err(unreachable)?;
    let api_versions = ApiVersionsRequest {
        client_software_name: Str::from_static("klamm"),
        client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    };
    let response = connection.call(&api_versions).await.map_err(unreachable)?;
    let feature = response.supported_features.iter().find(|one| one.name == KRAFT_VERSION);
    Ok(feature.map_or((0, 0), |one| (one.min_version, one.max_version)))
}
