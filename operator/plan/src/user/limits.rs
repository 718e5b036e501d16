//! Keeps the user of a tenant within the [`Grant`] of its namespace.

use super::{KafkaUser, Step, WorkerNames, kafka, username};
use crate::{Reason, Refusal, connect::storage, tenancy::Grant};
use klamm_operator_api::User;
use klamm_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use std::collections::BTreeSet;

/// A pattern that begins with the prefix matches only names that begin with it; a prefix has no `*`.
fn is_permitted(grant: &Grant, user: &User, acl: &Acl) -> bool {
    let is_own = match acl.pattern.resource_type {
        ResourceType::Topic | ResourceType::Group | ResourceType::TransactionalId => {
            grant.covers(&acl.pattern.name)
        }
        // Clients before Kafka 2.8 need it for their producer ids.
        ResourceType::Cluster => acl.operation == Operation::IdempotentWrite,
        _ => false,
    };
    is_own
        || reads_shared_topic(grant, acl)
        || is_of_own_workers(user, acl)
        || acl.permission == Permission::Deny
        || grant.prefix.is_none()
}

fn reads_shared_topic(grant: &Grant, Acl { pattern, operation, .. }: &Acl) -> bool {
    (pattern.resource_type, pattern.pattern_type) == (ResourceType::Topic, PatternType::Literal)
        && matches!(operation, Operation::Read | Operation::Describe | Operation::DescribeConfigs)
        && grant.shared.contains(pattern.name.as_str())
}

/// Only the user of a tenant's workers gets their topics and their group.
fn is_of_own_workers(user: &User, Acl { pattern, .. }: &Acl) -> bool {
    let owner = match (pattern.pattern_type, pattern.resource_type) {
        (PatternType::Literal, ResourceType::Topic) => storage::user_of_topic(&pattern.name),
        (PatternType::Literal, ResourceType::Group) => storage::user_of_group(&pattern.name),
        _ => None,
    };
    owner.is_some_and(|owner| owner == username(user))
}

/// Removes the ACLs that reach beyond the namespace, and returns the error of the first.
pub(super) fn confine_acls(grant: &Grant, user: &User, acls: &mut BTreeSet<Acl>) -> Option<Refusal> {
    let Acl { pattern, operation, .. } = acls.iter().find(|acl| !is_permitted(grant, user, acl))?;
    let star = if pattern.pattern_type == PatternType::Prefixed { "*" } else { "" };
    let message = format!(
        "{operation:?} on {:?} {}{star} is not permitted: this namespace has only the topics, groups and transactional ids \
         that begin with {:?}. It can read another topic by its full name if that Topic has it in spec.readers",
        pattern.resource_type,
        pattern.name,
        grant.prefix.as_deref().unwrap_or_default()
    );
    acls.retain(|acl| is_permitted(grant, user, acl));
    Some(Refusal::new(Reason::NotPermitted, message))
}

/// Returns the quotas that the user gets, and an error if the spec asks for more.
pub(super) fn quotas(grant: &Grant, user: &User) -> (kafka::QuotaValues, Option<Refusal>) {
    let (mut quotas, mut refusal) = (kafka::quotas(&user.spec.quotas.clone().unwrap_or_default()), None);
    for ((name, value), (_, most)) in quotas.iter_mut().zip(kafka::quotas(&grant.quotas)) {
        let Some(most) = most else { continue };
        if value.is_some_and(|value| value > most) {
            let message =
                format!("spec.quotas: the limits of this namespace leave a {name} of at most {most}");
            refusal.get_or_insert(Refusal::new(Reason::NotPermitted, message));
        }
        *value = Some(value.map_or(most, |value| value.min(most)));
    }
    (quotas, refusal)
}

/// Returns the steps for a User that gets no plan, for example because it is paused. A tenant must not be able to keep
/// in this way what the Cluster has taken from it.
#[must_use]
pub fn revocation_steps(
    user: &User,
    kafka_name: &str,
    grant: &Grant,
    workers: &WorkerNames,
    actual: &KafkaUser,
) -> Vec<Step> {
    let mut permitted = actual.acls.iter().filter(|acl| is_permitted(grant, user, acl)).cloned().collect();
    workers.close(user, kafka_name, grant, &mut permitted);
    let mut limits = kafka::quotas(&grant.quotas);
    limits.retain(|(name, most)| {
        most.is_some_and(|most| actual.quotas.get(*name).is_none_or(|now| *now > most))
    });
    kafka::acl_steps(&permitted, actual).chain(kafka::quota_step(limits, actual)).collect()
}
