//! The form of IncrementalAlterConfigs that holds restore points. Its only resource has the type
//! [`HOLD_RESOURCE_TYPE`], which earlier versions and Apache Kafka refuse, and the name of the hold.
//!
//! The setting `hold` has a time or no value, `release` has no value, and a resource without settings lists the holds.
//! The message of a successful response has a line `NAME MILLISECONDS` for each hold concerned.

use crate::api::call::Call;
use klamm_metadata::decide::{Hold, Refused};
use klamm_protocol::{
    ErrorCode, IncrementalAlterConfigsRequest, incremental_alter_configs_request::AlterConfigsResource,
};
use klamm_security::acl::Operation;
use klamm_tiering::{HOLD_RESOURCE_TYPE, hold_point, release_hold};
use klamm_types::{Str, Wall};

pub(super) fn resource_of(request: &IncrementalAlterConfigsRequest) -> Option<&AlterConfigsResource> {
    let [only] = &request.resources[..] else { return None };
    (only.resource_type == HOLD_RESOURCE_TYPE && !request.validate_only).then_some(only)
}

pub(super) async fn execute(call: &Call, resource: &AlterConfigsResource) -> Result<Str, Refused> {
    let operation = if resource.configs.is_empty() { Operation::Describe } else { Operation::Alter };
    call.check_cluster(operation)
        .map_err(|code| Refused::new(code, format!("this needs {operation:?} on the cluster")))?;

    let name = resource.resource_name.detached();
    let holds = match &resource.configs[..] {
        [] => Hold::all(&call.broker.metadata.image()).collect(),
        [only] if only.name == "hold" => {
            let now = call.broker.node.world.clock.majority_time();
            let time = only.value.as_ref().map(|text| klamm_units::parse_time(text, now.0)).transpose();
            let time = time.map_err(|error| Refused::new(ErrorCode::InvalidConfig, error.to_string()))?;

            vec![hold_point(&*call.broker, name, time.map(Wall)).await?]
        }
        [only] if only.name == "release" => release_hold(&*call.broker, name).await.map(|()| Vec::new())?,
        _ => return Err(Refused::new(ErrorCode::InvalidConfig, "the only setting must be hold or release")),
    };

    let lines: Vec<_> = holds.iter().map(|hold| format!("{} {}", hold.name, hold.time.0)).collect();
    Ok(lines.join("\n").into())
}
