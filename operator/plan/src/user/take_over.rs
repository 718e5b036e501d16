//! The first claim of a User to a Kafka user of an adopted cluster.
//!
//! A User replaces the password of its Kafka user, and deletes the ACLs that its spec lacks. In an adopted cluster both
//! may come from elsewhere: from a Secret of another name, or from a person or a tool that keeps the ACLs. So the User
//! gets no record of ownership until it would lose neither. Without that record, its deletion removes nothing either.

use super::{
    KafkaUser, Outcome, SecretData, acls,
    kafka::{self, mechanism},
    secret::PASSWORD,
    secret_conflict,
};
use crate::{
    Reason, Refusal,
    cluster::{CLUSTER_LABEL, KIND_LABEL},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use klamm_operator_api::User;

/// Returns what the Kafka user `name` would lose. `secret` is the content of the Secret with the User's name.
#[must_use]
pub fn take_over_conflict(
    user: &User,
    name: &str,
    actual: &KafkaUser,
    secret: &SecretData,
) -> Option<Refusal> {
    let mut messages = vec![];

    let has_reference =
        user.spec.authentication.as_ref().is_some_and(|one| one.password_secret_ref.is_some());
    let has_password = has_reference || secret.get(PASSWORD).is_some_and(|text| !text.is_empty());
    if mechanism(user).is_some() && !actual.mechanisms.is_empty() && !has_password {
        messages.push(format!(
            "the Kafka user {name} has a password that a new one would replace; name its Secret in \
             spec.authentication.passwordSecretRef, or remove it with `klamm users delete`"
        ));
    }

    let (desired, invalid_rule) = acls::desired(name, &user.spec);
    if let Some(acl) = actual.acls.difference(&desired).next() {
        messages.push(format!(
            "the Kafka user {name} has ACLs that the spec lacks, such as {:?} {:?} on {:?} {}; add them to spec.acls, \
             or remove them with `klamm acls delete`",
            acl.permission, acl.operation, acl.pattern.resource_type, acl.pattern.name
        ));
    }

    let conflict = Refusal::join(messages.into_iter().map(|text| Refusal::new(Reason::NameConflict, text)))?;
    Refusal::join([conflict].into_iter().chain(invalid_rule))
}

/// Returns true if the Secret with the User's name still belongs to a KafkaUser of the adopted cluster.
#[must_use]
pub fn awaits_release(user: &User, secret: &ObjectMeta) -> bool {
    let label = |key: &str| secret.labels.as_ref()?.get(key).map(String::as_str);
    let cluster = &user.spec.cluster_ref;

    label(KIND_LABEL) == Some("KafkaUser")
        && label(CLUSTER_LABEL) == Some(cluster.name.as_str())
        && (cluster.namespace.is_none() || cluster.namespace == user.metadata.namespace)
        && secret_conflict(user, secret).is_some()
}

/// Such a User changes nothing. It is ready if nothing has to change, and stalled if its spec is not in effect.
#[must_use]
pub fn outcome_before_release(user: &User, name: &str, actual: &KafkaUser) -> Outcome {
    let (acls, invalid_rule) = acls::desired(name, &user.spec);
    let quotas = kafka::quotas(&user.spec.quotas.clone().unwrap_or_default());

    let difference = if acls != actual.acls {
        Some("ACLs")
    } else if kafka::quota_step(quotas, actual).is_some() {
        Some("quotas")
    } else {
        mechanism(user).filter(|one| !actual.mechanisms.contains(one)).map(|_| "credentials")
    };
    let conflict = difference.map(|part| {
        let message = format!(
            "the Kafka user {name} has other {part} than the spec, and belongs to its KafkaUser until the adoption is \
             finalized; make the spec match, or change the user with `klamm acls`, `klamm quotas` or `klamm users`"
        );
        Refusal::new(Reason::NameConflict, message)
    });
    invalid_rule.or(conflict).map_or(Outcome::Inherited, Outcome::Stalled)
}
