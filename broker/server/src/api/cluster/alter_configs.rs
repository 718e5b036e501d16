//! AlterConfigs: replaces all settings of a resource. IncrementalAlterConfigs is its successor.

use super::resource;
use crate::api::{call::Call, forward, limits::repeated};
use klamm_broker_controller::NotController;
use klamm_metadata::{
    Image, Record,
    decide::{Refused, replace_configs},
};
use klamm_protocol::{
    AlterConfigsRequest, AlterConfigsResponse, ErrorCode,
    alter_configs_request::{AlterConfigsResource, AlterableConfig},
    alter_configs_response::AlterConfigsResourceResponse,
};
use klamm_security::acl::Operation;
use klamm_settings::Values;
use klamm_types::Str;
use std::sync::Arc;

/// Refuses changes of other brokers' settings, and forwards the others to the active controller.
pub async fn handle(call: Arc<Call>, mut request: AlterConfigsRequest) -> AlterConfigsResponse {
    let mut refused = Vec::new();
    for one in std::mem::take(&mut request.resources) {
        match check(&call, &one).await {
            Ok(()) => request.resources.push(one),
            Err(error) => refused.push(response(&one, Some(&error))),
        }
    }
    if request.resources.is_empty() {
        return AlterConfigsResponse { responses: refused, ..Default::default() };
    }
    let mut answer = forward::forward_and_wait(&call, &request, decide, error_response).await;
    answer.responses.extend(refused);
    answer
}

async fn check(call: &Call, one: &AlterConfigsResource) -> Result<(), Refused> {
    let change =
        |config: &AlterableConfig| (config.name.detached(), config.value.as_ref().map(Str::detached));
    let changes = one.configs.iter().map(change).collect();
    resource::check_changes(call, one.resource_type, &one.resource_name, changes).await
}

pub async fn decide(
    call: Arc<Call>,
    request: AlterConfigsRequest,
) -> Result<AlterConfigsResponse, NotController> {
    let allowed = Arc::clone(&call);
    let request = Arc::new(request);
    let shared = Arc::clone(&request);
    let controller = call.controller();
    let decided = controller.decide(move |image| {
        let repeated = repeated(shared.resources.iter().map(|one| (one.resource_type, &one.resource_name)));
        let (mut records, mut answer) = (Vec::new(), Vec::new());
        for one in &shared.resources {
            let altered = match repeated.contains(&(one.resource_type, &one.resource_name)) {
                false => resource::check_permission(
                    &allowed,
                    Operation::AlterConfigs,
                    one.resource_type,
                    &one.resource_name,
                )
                .and_then(|()| alter(image, one, allowed.broker.node.settings.values())),
                true => Err(resource::repeated_resource()),
            };
            answer.push(response(one, altered.as_ref().err()));
            records.extend(altered.unwrap_or_default());
        }
        allowed.bounded_decision(records, answer, shared.validate_only)
    });
    Ok(match decided.await? {
        Ok(responses) => AlterConfigsResponse { responses, ..Default::default() },
        Err(error) => error_response(&request, &error),
    })
}

pub fn error_response(request: &AlterConfigsRequest, error: &Refused) -> AlterConfigsResponse {
    let responses = request.resources.iter().map(|one| response(one, Some(error))).collect();
    AlterConfigsResponse { responses, ..Default::default() }
}

fn alter(image: &Image, one: &AlterConfigsResource, file: &Values) -> Result<Vec<Record>, Refused> {
    let resource = resource::of_request(one.resource_type, &one.resource_name)?;
    let mut values = Values::new();
    for config in &one.configs {
        let value = config.value.as_ref().ok_or_else(|| {
            Refused::new(
                ErrorCode::InvalidRequest,
                format!("Null value not supported for : {}; leave it out to have its default", config.name),
            )
        })?;
        if values.insert(config.name.detached(), value.detached()).is_some() {
            return Err(resource::repeated_setting(&config.name));
        }
    }
    replace_configs(image, &resource, values, file)
}

fn response(one: &AlterConfigsResource, error: Option<&Refused>) -> AlterConfigsResourceResponse {
    AlterConfigsResourceResponse {
        error_code: error.map_or(ErrorCode::None, |error| error.code).code(),
        error_message: error.map(|error| Str::from(error.message.as_str())),
        resource_type: one.resource_type,
        resource_name: one.resource_name.clone(),
    }
}
