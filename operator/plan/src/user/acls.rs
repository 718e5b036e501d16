//! The ACLs that the spec of a User stands for.

use super::principal;
use crate::{Reason, Refusal};
use klamm_metadata::config::{METADATA_VERSION, METADATA_VERSION_NETWORK_ACLS};
use klamm_operator_api::{Access, AclEffect, AclOperation, AclPattern, AclResource, AclRule, UserSpec};
use klamm_security::acl::{
    Acl, CLUSTER_NAME, Operation, Pattern, PatternType, Permission, ResourceType, host_of,
};
use klamm_types::Str;
use std::collections::BTreeSet;

/// Returns the ACLs of the valid rules, and the error of the first invalid one.
pub(super) fn desired(username: &str, spec: &UserSpec) -> (BTreeSet<Acl>, Option<Refusal>) {
    let rules = spec.access.iter().flatten().flat_map(expand).chain(spec.acls.iter().flatten().cloned());
    let (mut acls, mut first_error) = (BTreeSet::new(), None);
    for rule in rules {
        for operation in &rule.operations {
            match acl(username, &rule, *operation) {
                Ok(acl) => drop(acls.insert(acl)),
                Err(error) => drop(first_error.get_or_insert(error)),
            }
        }
    }
    (acls, first_error.map(|error| Refusal::new(Reason::InvalidSpec, format!("spec.acls: {error}"))))
}

/// Takes new ACLs for networks out until all brokers enforce them. An older one stores a Deny, and denies nobody.
/// Those that exist stay, since the level may come from a broker that lags.
pub(super) fn withhold_networks(
    metadata_version: i16,
    actual: &BTreeSet<Acl>,
    acls: &mut BTreeSet<Acl>,
) -> Option<Refusal> {
    if metadata_version >= METADATA_VERSION_NETWORK_ACLS {
        return None;
    }

    let host = acls.iter().find(|acl| acl.is_for_network())?.host.clone();
    acls.retain(|acl| !acl.is_for_network() || actual.contains(acl));

    let message = format!(
        "spec.acls: the host {host} needs {METADATA_VERSION} 4.4-IV1; finish the upgrade or the adoption of the \
         Cluster, or name single addresses"
    );
    Some(Refusal::new(Reason::InvalidSpec, message))
}

/// Returns the ACLs that allow only what both `desired` and `actual` allow.
pub(super) fn narrowest(desired: &BTreeSet<Acl>, actual: &BTreeSet<Acl>) -> BTreeSet<Acl> {
    let stays =
        |acl: &&Acl| acl.permission == Permission::Deny || (desired.contains(acl) && actual.contains(acl));
    desired.union(actual).filter(stays).cloned().collect()
}

/// Read and Write imply Describe, and Write to a topic allows idempotent producers.
fn expand(access: &Access) -> impl Iterator<Item = AclRule> {
    let parts = [
        (&access.produce, AclResource::Topic, AclOperation::Write),
        (&access.transactional_id, AclResource::TransactionalId, AclOperation::Write),
        (&access.consume, AclResource::Topic, AclOperation::Read),
        (&access.group, AclResource::Group, AclOperation::Read),
    ];
    parts.into_iter().filter_map(|(name, resource, operation)| {
        let name = name.as_deref()?;
        let prefix = name.strip_suffix('*').filter(|prefix| !prefix.is_empty());
        let (name, pattern) = (Some(prefix.unwrap_or(name).to_owned()), prefix.map(|_| AclPattern::Prefix));
        Some(AclRule { resource, name, pattern, operations: vec![operation], ..AclRule::default() })
    })
}

fn acl(username: &str, rule: &AclRule, operation: AclOperation) -> Result<Acl, String> {
    let default_name = if rule.resource == AclResource::Cluster { CLUSTER_NAME } else { "" };
    let name = rule.name.as_deref().unwrap_or(default_name);
    let is_prefix = rule.pattern == Some(AclPattern::Prefix);
    // Such a rule matches no topic, so a Deny would have no effect.
    if rule.resource == AclResource::Topic && name.contains('*') && (is_prefix || name != "*") {
        return Err(format!("no topic matches {name:?}; use pattern: prefix and a name without *"));
    }
    let host = match rule.host.as_deref() {
        None | Some("*") => "*".to_owned(),
        Some(network) if network.contains('/') => network.to_owned(),
        Some(host) => host_of(
            host.parse().map_err(|_| format!("the host {host:?} is not an IP address, a network or *"))?,
        ),
    };
    let acl = Acl {
        pattern: Pattern {
            resource_type: resource_type(rule.resource),
            pattern_type: if is_prefix { PatternType::Prefixed } else { PatternType::Literal },
            name: Str::from(name),
        },
        principal: principal(username),
        host: Str::from(host),
        operation: kafka_operation(operation),
        permission: if rule.effect == Some(AclEffect::Deny) { Permission::Deny } else { Permission::Allow },
    };
    acl.validate().map_err(|error| error.to_string())?;
    Ok(acl)
}

fn resource_type(resource: AclResource) -> ResourceType {
    match resource {
        AclResource::Topic => ResourceType::Topic,
        AclResource::Group => ResourceType::Group,
        AclResource::Cluster => ResourceType::Cluster,
        AclResource::TransactionalId => ResourceType::TransactionalId,
        AclResource::User => ResourceType::User,
        AclResource::DelegationToken => ResourceType::DelegationToken,
    }
}

fn kafka_operation(operation: AclOperation) -> Operation {
    match operation {
        AclOperation::All => Operation::All,
        AclOperation::Read => Operation::Read,
        AclOperation::Write => Operation::Write,
        AclOperation::Create => Operation::Create,
        AclOperation::Delete => Operation::Delete,
        AclOperation::Alter => Operation::Alter,
        AclOperation::Describe => Operation::Describe,
        AclOperation::ClusterAction => Operation::ClusterAction,
        AclOperation::DescribeConfigs => Operation::DescribeConfigs,
        AclOperation::AlterConfigs => Operation::AlterConfigs,
        AclOperation::IdempotentWrite => Operation::IdempotentWrite,
        AclOperation::CreateTokens => Operation::CreateTokens,
        AclOperation::DescribeTokens => Operation::DescribeTokens,
    }
}
