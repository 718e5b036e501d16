//! The choices of a Cluster that begins with data: on retained volumes, from a backup, or as a standby.
//!
//! A default could lock out the clients of that data, or serve it to more than its source did. Nothing runs yet that
//! could keep its access, so the Cluster does not start until its spec is explicit.

use super::{
    Choice, Choices, has_authorization, has_tls, is_declared_open, open_choices, stated_authorization,
    undecided,
};
use crate::{
    Refusal,
    cluster::{Accepted, validated::listeners_or_default},
};
use klamm_operator_api::ClusterSpec;
use serde_json::json;
use std::collections::BTreeMap;

/// Annotation of volume claims: the choices for which their Cluster runs with something else than the default.
pub(in crate::cluster) const ANNOTATION: &str = "klamm.dev/access";

/// Returns the value of [`ANNOTATION`] for an accepted spec.
pub(in crate::cluster) fn annotation(spec: &ClusterSpec) -> String {
    let mut others = Choices::from([Choice::Metrics]);
    others.extend((!has_authorization(spec)).then_some(Choice::Authorization));
    for listener in listeners_or_default(spec) {
        others.extend((!has_tls(&listener)).then_some(Choice::Tls(listener.port)));
        others.insert(Choice::Login(listener.port));
    }

    json!(&others - &open_choices(spec)).to_string()
}

/// Checks a new Cluster against the annotations of the formatted claims that an earlier one has left.
///
/// # Errors
/// Names the open choices whose defaults differ from what that Cluster ran with, or all if the claims do not record it.
pub fn check_kept_volumes(spec: &ClusterSpec, claims: &[&BTreeMap<String, String>]) -> Result<(), Refusal> {
    if claims.is_empty() {
        return Ok(());
    }

    let records =
        claims.iter().filter_map(|claim| serde_json::from_str::<Choices>(claim.get(ANNOTATION)?).ok());
    let mut choices = open_choices(spec);
    if let Some(others) = records.reduce(|all, one| &all | &one) {
        choices.retain(|choice| others.contains(choice));

        let loses_authorization = !others.contains(&Choice::Authorization) && !has_authorization(spec);
        choices
            .extend((loses_authorization && !is_declared_unprotected(spec)).then_some(Choice::Authorization));
    }

    let cause =
        "the volumes have the data of an earlier Cluster, and a default could change who can connect to it";
    undecided(cause, &choices, spec).map_or(Ok(()), Err)
}

pub(super) fn is_copy(spec: &ClusterSpec) -> bool {
    spec.restore_from.is_some() || spec.standby.is_some()
}

/// Refuses a spec that becomes a restore or a standby without stating its access. The operator cannot see that of the
/// source. `asked` is the user's spec, because `spec` may have its choices written out.
pub(in crate::cluster) fn check_copy(
    asked: &ClusterSpec,
    spec: &ClusterSpec,
    accepted: Option<&Accepted>,
) -> Result<(), Refusal> {
    let mut choices = silent_listeners(spec);
    match accepted {
        _ if !is_copy(spec) => return Ok(()),
        None => choices.extend(open_choices(asked)),
        Some(accepted) if is_copy(&accepted.spec) => choices = &choices - &silent_listeners(&accepted.spec),
        Some(_) => {}
    }

    let cause = "the data of spec.restoreFrom, spec.standby or spec.sites may have had other protection than the \
                 defaults give";
    undecided(cause, &choices, spec).map_or(Ok(()), Err)
}

fn silent_listeners(spec: &ClusterSpec) -> Choices {
    let silent = listeners_or_default(spec).into_iter().filter(|listener| listener.authentication.is_none());
    silent.map(|listener| Choice::Login(listener.port)).collect()
}

fn is_declared_unprotected(spec: &ClusterSpec) -> bool {
    stated_authorization(spec) == Some(false) || spec.listeners.iter().flatten().any(is_declared_open)
}

/// Returns the settings that let the brokers serve the copy of a secured cluster with less protection, if the spec says so.
pub(crate) fn consents(spec: &ClusterSpec) -> impl Iterator<Item = &'static str> {
    let restore = spec.restore_from.as_ref().map(|_| "klamm.restore.accept.open");
    let standby = spec.standby.as_ref().map(|_| "klamm.standby.accept.open");

    restore.into_iter().chain(standby).filter(|_| is_declared_unprotected(spec))
}
