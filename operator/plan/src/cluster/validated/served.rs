//! The spec that the operator carries out: the current one, except for refused fields and a failed canary.

use super::{Accepted, Defaults, ValidatedCluster, guard};
use crate::{
    Reason, Refusal,
    cluster::{
        Observed, access,
        backup::{bucket_use, sites},
    },
};
use klamm_operator_api::{Cluster, ClusterSpec};

/// A valid spec, and the errors of the fields that keep their previous values.
pub(in crate::cluster) struct Served {
    pub(in crate::cluster) cluster: ValidatedCluster,
    pub(in crate::cluster) refusals: Vec<Refusal>,
}

/// Validates `spec`. A field that is refused keeps the value of the last accepted spec, and so do the fields that could
/// do harm without it. The fields that a failed canary has taken back keep their older values.
///
/// # Errors
/// Returns the first refusal if no spec was accepted before.
pub(in crate::cluster) fn serve(
    cluster: &Cluster,
    spec: &ClusterSpec,
    accepted: Option<&Accepted>,
    defaults: &Defaults,
    observed: Option<&Observed>,
) -> Result<Served, Refusal> {
    let validate = |spec: &ClusterSpec| {
        bucket_use::check_change(cluster, spec, accepted, observed)?;
        let valid = ValidatedCluster::new(cluster, spec, accepted, defaults)?;
        access::check_copy(&cluster.spec, &valid.accepted.spec, accepted).map(|()| valid)
    };
    let rejected = observed.and_then(|observed| observed.rejected.as_deref());
    let spec = &sites::write_out(cluster, spec, accepted);
    let mut served = without_refused(spec, accepted, rejected, validate)?;

    // The way back comes second. Otherwise it could replace a refused value, and so release the rest of its edit.
    if let Some(restored) = served.cluster.accepted.canary.restore(&served.cluster.accepted.spec) {
        let Served { cluster, refusals } = without_refused(&restored, accepted, None, validate)?;
        served.cluster = cluster;
        served.refusals.extend(refusals);
    }
    Ok(served)
}

/// `rejected` is Kubernetes' error about the StatefulSets of `spec`.
fn without_refused(
    spec: &ClusterSpec,
    accepted: Option<&Accepted>,
    rejected: Option<&str>,
    validate: impl Fn(&ClusterSpec) -> Result<ValidatedCluster, Refusal>,
) -> Result<Served, Refusal> {
    let rejected = rejected.map(|error| {
        Refusal::new(Reason::InvalidTemplate, format!("Kubernetes refuses the pod template: {error}"))
    });
    let Some(accepted) = accepted else {
        let cluster = validate(spec)?;
        return rejected.map_or(Ok(Served { cluster, refusals: vec![] }), Err);
    };
    // The guard compares it with the accepted spec, which has its choices written out.
    let spec = &access::decide(spec, Some(accepted));
    let spec = match &rejected {
        Some(_) => &guard::with_previous_pods(spec, &accepted.spec),
        None => spec,
    };
    let error = match (validate(spec), &rejected) {
        (Ok(cluster), None) => return Ok(Served { cluster, refusals: vec![] }),
        (validated, _) => validated.err(),
    };
    let merged = guard::merge_harmless(&accepted.spec, spec, |spec| validate(spec).map(drop));
    let cluster = validate(&merged.spec).map_err(|other| error.clone().unwrap_or(other))?;
    let errors = if merged.refusals.is_empty() { Vec::from_iter(error) } else { merged.refusals };
    let mut refusals: Vec<Refusal> = rejected.into_iter().chain(errors).collect();
    for refusal in &mut refusals {
        refusal.message.push_str(" (the previous value stays in effect)");
    }
    if let Some(last) = refusals.last_mut() {
        last.name_withheld(&merged.withheld);
    }
    Ok(Served { cluster, refusals })
}
