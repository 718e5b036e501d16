//! Carries out the plan of a Connector through Kafka Connect's REST API, for the operator and for `klamm up`.

pub mod responses;

use klamm_connect_client::{Client, Error, ResyncRequest, Target};
use klamm_operator_api::{OffsetsAction, OffsetsRequest, TargetState};
use klamm_plan::connector::{Outcome, Step};
use serde_json::json;

/// Sends the requests of a step for the connector `name`. The caller has checked the step's preconditions.
pub async fn send(rest: &Client, name: &str, step: &Step) -> Result<Outcome, Error> {
    match step {
        Step::Configure { settings, initial_state: None, .. } => rest.put_config(name, settings).await?,
        Step::Configure { settings, initial_state, .. } => {
            rest.create(name, settings, initial_state.map(target_of)).await?
        }
        Step::Leave { has_ended: true, .. } => rest.delete(name).await?,
        Step::Leave { .. } => rest.set_target(name, Target::Stopped).await?,
        Step::Enter(_) => {}
        Step::ChangeState(state) => rest.set_target(name, target_of(*state)).await?,
        Step::Restart { only_failed, state } => {
            if let Some(state) = state {
                rest.set_target(name, target_of(*state)).await?;
            }
            rest.restart(name, *only_failed).await?;
        }
        Step::Resync(value) => {
            rest.resync(name, &ResyncRequest { annotation: Some(value.clone()), ..Default::default() })
                .await?;
        }
        Step::Offsets(request) => return offsets(rest, name, request).await,
    }
    Ok(Outcome::Done)
}

async fn offsets(rest: &Client, name: &str, request: &OffsetsRequest) -> Result<Outcome, Error> {
    match request.action {
        OffsetsAction::Read => {}
        OffsetsAction::Reset => rest.reset_offsets(name).await?,
        OffsetsAction::Set => rest.alter_offsets(name, &json!(request.values)).await?,
    }
    Ok(match serde_json::from_value(rest.offsets(name).await?.into()) {
        Ok(offsets) => Outcome::Offsets(offsets),
        Err(_) => Outcome::Failure("the offsets have an unknown format".to_owned()),
    })
}

pub fn target_of(state: TargetState) -> Target {
    match state {
        TargetState::Running => Target::Running,
        TargetState::Paused => Target::Paused,
        TargetState::Stopped => Target::Stopped,
    }
}
