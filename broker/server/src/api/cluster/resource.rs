//! The resources in requests about configurations.

use crate::{
    api::call::{Call, Scope},
    background::certificates,
};
use klamm_metadata::{Resource, ResourceKind, decide::Refused};
use klamm_protocol::ErrorCode;
use klamm_security::acl::{Operation, ResourceType};
use klamm_types::{BrokerId, Str};

/// Parses the resource of a request.
pub(super) fn of_request(kind: i8, name: &Str) -> Result<Resource, Refused> {
    let kind = ResourceKind::from_wire(kind).ok_or_else(|| {
        let text = format!(
            "resource type {kind} has no settings in Klamm; topics (2), brokers (4), client metrics (16) and groups (32) have"
        );
        Refused::new(ErrorCode::InvalidRequest, text)
    })?;
    Ok(Resource { kind, name: name.detached() })
}

pub(super) fn repeated_resource() -> Refused {
    Refused::new(ErrorCode::InvalidRequest, "Each resource must appear at most once.")
}

pub(super) fn repeated_setting(name: &str) -> Refused {
    Refused::new(ErrorCode::InvalidRequest, format!("Error due to duplicate config keys: {name}"))
}

/// Checks the permission for the settings of a resource. Those of brokers belong to the cluster.
pub(super) fn check_permission(
    call: &Call,
    operation: Operation,
    kind: i8,
    name: &str,
) -> Result<(), Refused> {
    let checked = match ResourceKind::from_wire(kind) {
        Some(ResourceKind::Topic) => call.check_topic(operation, name),
        Some(ResourceKind::Group) => call.check_group(operation, name),
        Some(ResourceKind::Broker | ResourceKind::ClientMetrics) | None => call.check_cluster(operation),
    };
    checked.map_err(|error| Refused::new(error, error.message()))
}

/// Like `check_permission`, without recording a denial.
pub fn may_alter(call: &Call, kind: i8, name: &str) -> bool {
    match ResourceKind::from_wire(kind) {
        Some(ResourceKind::Topic) => call.may(Operation::AlterConfigs, ResourceType::Topic, name),
        Some(ResourceKind::Group) => call.may(Operation::AlterConfigs, ResourceType::Group, name),
        _ => call.may_on_cluster(Operation::AlterConfigs),
    }
}

/// Checks the permission for a change of settings, and what only this broker can check: that the settings are its own, and that it can use
/// the certificates. A change without a value removes the setting.
pub(super) async fn check_changes(
    call: &Call,
    kind: i8,
    name: &str,
    changes: Vec<(Str, Option<Str>)>,
) -> Result<(), Refused> {
    check_permission(call, Operation::AlterConfigs, kind, name)?;
    if ResourceKind::from_wire(kind) == Some(ResourceKind::Group) {
        return check_dead_letter_topic(call, name, &changes);
    }

    // The next checks open files that the changes name. The permission for a topic or a group must not reach them.
    // A controller listener takes the settings of any broker (KIP-919), whose files are elsewhere.
    if ResourceKind::from_wire(kind) != Some(ResourceKind::Broker) || call.scope == Scope::Controller {
        return Ok(());
    }
    check_broker(kind, name, call.broker.node.id)?;
    certificates::check_changes(call.broker.shared(), changes).await
}

/// The broker writes dead letters with its own permissions, so naming a topic needs the permission to write to it.
fn check_dead_letter_topic(call: &Call, group: &str, changes: &[(Str, Option<Str>)]) -> Result<(), Refused> {
    const SETTING: &str = "errors.deadletterqueue.topic.name";

    let image = call.broker.metadata.image();
    let present = image.config(&Resource { kind: ResourceKind::Group, name: group.into() }).get(SETTING);
    let new = changes.iter().filter(|(name, value)| *name == SETTING && value.as_ref() != present);
    let topics = new.filter_map(|(_, value)| value.as_deref()).map(str::trim);

    for topic in topics.filter(|topic| !topic.is_empty()) {
        call.check_topic(Operation::Write, topic).map_err(|code| {
            Refused::new(code, format!("{} {SETTING} needs Write on the topic {topic:.249}.", code.message()))
        })?;
    }
    Ok(())
}

/// Refuses a change of another broker's settings. As in Kafka, each broker accepts only changes of its own.
pub(super) fn check_broker(kind: i8, name: &str, me: BrokerId) -> Result<(), Refused> {
    if ResourceKind::from_wire(kind) != Some(ResourceKind::Broker)
        || name.is_empty()
        || name.parse() == Ok(me.0)
    {
        return Ok(());
    }
    let text = match name.parse::<i32>() {
        Ok(_) => format!("Unexpected broker id, expected {me}, but received {name}; ask that broker"),
        Err(_) => format!("Node id must be an integer, but it is: {name}"),
    };
    Err(Refused::new(ErrorCode::InvalidRequest, text))
}
