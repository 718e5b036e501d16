//! IncrementalAlterConfigs (KIP-339): changes single settings of a resource.

use super::{loggers, resource};
use crate::api::{call::Call, forward, limits::repeated, private};
use klamm_broker_controller::NotController;
use klamm_metadata::{
    Image, Record,
    decide::{Alteration, Operation, Refused, alter_configs},
};
use klamm_private::{AwaitPromotion, ChangeHold, ChangeStandby, ListHolds, PrivateRequest};
use klamm_protocol::{
    ErrorCode, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    incremental_alter_configs_response::AlterConfigsResourceResponse,
};
use klamm_security::acl::Operation as AclOperation;
use klamm_settings::Values;
use klamm_types::Str;
use std::sync::Arc;

/// Changes loggers, refuses changes of other brokers' settings, and forwards the others to the active controller.
pub async fn handle(
    call: Arc<Call>,
    mut request: IncrementalAlterConfigsRequest,
) -> IncrementalAlterConfigsResponse {
    if ListHolds::from_carrier(&request).is_some()
        || ChangeHold::from_carrier(&request).is_some()
        || ChangeStandby::from_carrier(&request).is_some()
        || AwaitPromotion::from_carrier(&request).is_some()
    {
        return forward::forward_and_wait(&call, &request, decide, error_response).await;
    }

    let mut answered = Vec::new();
    for one in std::mem::take(&mut request.resources) {
        if one.resource_type == loggers::RESOURCE_TYPE {
            answered.push(response(&one, loggers::alter(&call, &one, request.validate_only).err().as_ref()));
            continue;
        }
        match check(&call, &one).await {
            Ok(()) => request.resources.push(one),
            Err(error) => answered.push(response(&one, Some(&error))),
        }
    }
    if request.resources.is_empty() {
        return IncrementalAlterConfigsResponse { responses: answered, ..Default::default() };
    }
    let mut answer = forward::forward_and_wait(&call, &request, decide, error_response).await;
    answer.responses.extend(answered);
    answer
}

async fn check(call: &Call, one: &AlterConfigsResource) -> Result<(), Refused> {
    let is_set = |config: &AlterableConfig| config.config_operation != Operation::Delete as i8;
    let change = |config: &AlterableConfig| {
        let value = config.value.as_ref().filter(|_| is_set(config));
        (config.name.detached(), value.map(Str::detached))
    };
    let changes = one.configs.iter().map(change).collect();
    resource::check_changes(call, one.resource_type, &one.resource_name, changes).await
}

pub async fn decide(
    call: Arc<Call>,
    request: IncrementalAlterConfigsRequest,
) -> Result<IncrementalAlterConfigsResponse, NotController> {
    if let Some(response) = private::alter_configs(&call, &request).await? {
        return Ok(response);
    }

    let broker = Arc::clone(call.broker.shared());
    let allowed = Arc::clone(&call);
    let request = Arc::new(request);
    let shared = Arc::clone(&request);
    let controller = call.controller();
    let decided = controller.decide(move |image| {
        let repeated = repeated(shared.resources.iter().map(|one| (one.resource_type, &one.resource_name)));
        let (mut records, mut answer) = (Vec::new(), Vec::new());
        for one in &shared.resources {
            let altered = if repeated.contains(&(one.resource_type, &one.resource_name)) {
                Err(resource::repeated_resource())
            } else {
                let (kind, name) = (one.resource_type, &one.resource_name);
                resource::check_permission(&allowed, AclOperation::AlterConfigs, kind, name)
                    .and_then(|()| alter(image, one, broker.node.settings.values()))
            };
            answer.push(response(one, altered.as_ref().err()));
            records.extend(altered.unwrap_or_default());
        }
        allowed.bounded_decision(records, answer, shared.validate_only)
    });
    Ok(match decided.await? {
        Ok(responses) => IncrementalAlterConfigsResponse { responses, ..Default::default() },
        Err(error) => error_response(&request, &error),
    })
}

pub fn error_response(
    request: &IncrementalAlterConfigsRequest,
    error: &Refused,
) -> IncrementalAlterConfigsResponse {
    let responses = request.resources.iter().map(|one| response(one, Some(error))).collect();
    IncrementalAlterConfigsResponse { responses, ..Default::default() }
}

fn alter(image: &Image, one: &AlterConfigsResource, file: &Values) -> Result<Vec<Record>, Refused> {
    let resource = resource::of_request(one.resource_type, &one.resource_name)?;
    let alteration = |config: &AlterableConfig| {
        let number = config.config_operation;
        let operation = Operation::from_wire(number).ok_or_else(|| {
            Refused::new(
                ErrorCode::InvalidRequest,
                format!(
                    "{} has the unknown operation {number}; known are 0 (set), 1 (delete), 2 (append) and 3 (subtract)",
                    config.name
                ),
            )
        })?;
        Ok(Alteration {
            name: config.name.detached(),
            operation,
            value: config.value.as_ref().map(Str::detached),
        })
    };
    let alterations = one.configs.iter().map(alteration).collect::<Result<Vec<_>, Refused>>()?;
    alter_configs(image, &resource, &alterations, file)
}

fn response(one: &AlterConfigsResource, error: Option<&Refused>) -> AlterConfigsResourceResponse {
    AlterConfigsResourceResponse {
        error_code: error.map_or(ErrorCode::None, |error| error.code).code(),
        error_message: error.map(|error| Str::from(error.message.as_str())),
        resource_type: one.resource_type,
        resource_name: one.resource_name.clone(),
    }
}
