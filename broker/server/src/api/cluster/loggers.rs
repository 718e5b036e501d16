//! The loggers of this node as a resource with settings (KIP-412). Nothing of it is in the metadata.

use crate::{
    api::{call::Call, limits::repeated},
    state::loggers::{CHANGED_MAX, LEVELS, Loggers, ROOT},
};
use klamm_metadata::decide::{Operation, Refused};
use klamm_protocol::{
    ErrorCode,
    describe_configs_request::DescribeConfigsResource,
    describe_configs_response::DescribeConfigsResourceResult,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};
use klamm_security::acl::Operation as AclOperation;
use klamm_types::Str;

pub const RESOURCE_TYPE: i8 = 8;

/// Kafka's `DYNAMIC_BROKER_LOGGER_CONFIG`.
const SOURCE: i8 = 6;

fn check(call: &Call, operation: AclOperation, name: &str) -> Result<(), Refused> {
    super::resource::check_permission(call, operation, RESOURCE_TYPE, name)?;
    let me = call.broker.node.id;
    if name.parse() == Ok(me.0) {
        return Ok(());
    }
    Err(Refused::new(
        ErrorCode::InvalidRequest,
        format!("node {me} has only its own loggers, not those of {name:?}"),
    ))
}

pub(super) fn describe(
    call: &Call,
    one: &DescribeConfigsResource,
) -> Result<Vec<DescribeConfigsResourceResult>, Refused> {
    check(call, AclOperation::DescribeConfigs, &one.resource_name)?;
    let keys = one.configuration_keys.as_deref().unwrap_or_default();
    let levels = call.broker.node.loggers.levels().into_iter().map(|(name, level)| (Str::from(name), level));
    let result = |(name, level)| DescribeConfigsResourceResult {
        name,
        value: Some(Str::from_static(level)),
        config_source: SOURCE,
        ..Default::default()
    };
    Ok(levels.filter(|(name, _)| keys.is_empty() || keys.contains(name)).map(result).collect())
}

/// Makes all changes, or none.
pub(super) fn alter(call: &Call, one: &AlterConfigsResource, validate_only: bool) -> Result<(), Refused> {
    check(call, AclOperation::AlterConfigs, &one.resource_name)?;
    if let Some(name) = repeated(one.configs.iter().map(|config| &config.name)).first() {
        return Err(super::resource::repeated_setting(name));
    }
    let loggers = &call.broker.node.loggers;
    let changes = one.configs.iter().map(change).collect::<Result<Vec<_>, _>>()?;
    if changes.iter().any(|(_, level)| level.is_some())
        && loggers.changed_count() + changes.len() > CHANGED_MAX
    {
        return Err(Refused::new(
            ErrorCode::InvalidRequest,
            format!("at most {CHANGED_MAX} loggers can be changed"),
        ));
    }
    if !validate_only {
        loggers.change(changes);
    }
    Ok(())
}

fn change(config: &AlterableConfig) -> Result<(String, Option<&'static str>), Refused> {
    let name = config.name.as_str();
    let level = LEVELS.into_iter().find(|level| config.value.as_deref() == Some(level));
    let (code, text) = match Operation::from_wire(config.config_operation) {
        Some(Operation::Set | Operation::Delete) if !Loggers::exists(name) => (
            ErrorCode::InvalidConfig,
            format!("Logger {name} does not exist! Loggers are modules, such as klamm_storage."),
        ),
        Some(Operation::Set) if level.is_some() => return Ok((name.to_owned(), level)),
        Some(Operation::Set) => {
            let mut levels = LEVELS;
            levels.sort_unstable();
            let text = format!(
                "Cannot set the log level of {name} to {} as it is not a supported log level. Valid log levels are {}",
                config.value.as_deref().unwrap_or("null"),
                levels.join(", ")
            );
            (ErrorCode::InvalidConfig, text)
        }
        Some(Operation::Delete) if name != ROOT => return Ok((name.to_owned(), None)),
        Some(Operation::Delete) => {
            (ErrorCode::InvalidRequest, "Removing the log level of the root logger is not allowed".to_owned())
        }
        _ => (ErrorCode::InvalidRequest, "the level of a logger can only be set or deleted".to_owned()),
    };
    Err(Refused::new(code, text))
}
