//! UnregisterController: removes the registration of a controller that was taken out of service.

use crate::api::call::Call;
use klamm_broker_controller::{Decision, NotController};
use klamm_metadata::decide::{Refused, unregister_controller};
use klamm_protocol::{UnregisterControllerRequest, UnregisterControllerResponse};
use klamm_quorum::Role;
use klamm_types::{BrokerId, Str};
use std::sync::Arc;

pub async fn decide(
    call: Arc<Call>,
    request: UnregisterControllerRequest,
) -> Result<UnregisterControllerResponse, NotController> {
    let id = BrokerId(request.controller_id);
    let quorum = call.broker.controller.quorum();
    let Role::Leader(leader) = quorum.role() else { return Err(NotController) };
    let voters: Vec<_> = leader.voters.keys().map(|key| key.id).collect();

    let controller = call.controller();
    let decided = controller.decide(move |image| {
        unregister_controller(image, &voters, id)
            .map(|record| Decision { records: vec![record], answer: () })
            .into()
    });

    let outcome: Result<(), Refused> = decided.await?;
    Ok(outcome.err().map(|refused| error_response(&request, &refused)).unwrap_or_default())
}

pub fn error_response(_: &UnregisterControllerRequest, error: &Refused) -> UnregisterControllerResponse {
    UnregisterControllerResponse {
        error_code: error.code.code(),
        error_message: Some(Str::from(error.message.as_str())),
        ..Default::default()
    }
}
