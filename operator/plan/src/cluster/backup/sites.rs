//! `spec.sites`. The accepted spec has the other site written out as `spec.standby`, so the brokers' settings, the
//! mounts and the choices of access need no second case.

use super::standby;
use crate::{Reason, Refusal, cluster::Accepted};
use klamm_operator_api::{Cluster, ClusterSpec, Site, Standby, StandbyRole, annotation::SITE};

/// Returns the site that an accepted spec is for.
#[must_use]
pub fn own(spec: &ClusterSpec) -> Option<&Site> {
    let source = &spec.standby.as_ref()?.bootstrap_servers;
    match spec.sites.as_deref()? {
        [own, other] | [other, own]
            if other.bootstrap_servers == *source && own.bootstrap_servers != *source =>
        {
            Some(own)
        }
        _ => None,
    }
}

/// A Cluster that loses the annotation stays the site that it was.
pub(in crate::cluster) fn write_out(
    cluster: &Cluster,
    spec: &ClusterSpec,
    accepted: Option<&Accepted>,
) -> ClusterSpec {
    let stated = cluster.metadata.annotations.as_ref().and_then(|all| all.get(SITE));
    let name = stated.filter(|name| !name.is_empty()).or_else(|| Some(&own(&accepted?.spec)?.name));

    let other = match spec.sites.as_deref() {
        Some([own, other] | [other, own]) if Some(&own.name) == name => other,
        _ => return spec.clone(),
    };
    let standby = Standby {
        bootstrap_servers: other.bootstrap_servers.clone(),
        secret_ref: other.secret_ref.clone(),
        ..spec.standby.clone().unwrap_or_default()
    };
    ClusterSpec { standby: Some(standby), ..spec.clone() }
}

pub(in crate::cluster) fn check(
    cluster: &Cluster,
    spec: &ClusterSpec,
    accepted: Option<&Accepted>,
) -> Result<(), Refusal> {
    let had_source = accepted.is_some_and(|accepted| accepted.spec.standby.is_some());
    let is_standby = standby::role(cluster) == Some(StandbyRole::Standby);

    let message = match spec.sites.as_deref() {
        None if had_source && is_standby && spec.standby.is_none() => {
            "spec.standby: the Cluster is a standby, and would stay read-only without a source; promote it first".into()
        }
        None if spec.primary.is_some() => "spec.primary needs spec.sites".into(),
        None => return Ok(()),
        Some([one, other]) if one.name == other.name || one.bootstrap_servers == other.bootstrap_servers => {
            "spec.sites: the sites need different names and addresses".into()
        }
        Some([one, other]) if own(spec).is_none() => format!(
            "spec.sites: give this Cluster the annotation {SITE} with the name of its site, {} or {}",
            one.name, other.name
        ),
        Some(both @ [_, _]) if both.iter().any(|site| Some(&site.name) == spec.primary.as_ref()) => return Ok(()),
        Some(_) => "spec.sites must have two sites, and spec.primary must name one of them".into(),
    };
    Err(Refusal::new(Reason::InvalidSpec, message))
}
