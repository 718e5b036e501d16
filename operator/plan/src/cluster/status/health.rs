//! The condition `Healthy` of a Cluster. Each node checks what it can see, so it is true only if all of them report.

use super::problem::list;
use crate::{
    Conditions,
    cluster::{Observed, ValidatedCluster},
    health::HEALTHY,
};
use klamm_advice::HealthReport;
use klamm_types::BrokerId;

pub(in crate::cluster) fn add<'a>(
    conditions: Conditions<'a>,
    valid: Option<&ValidatedCluster>,
    observed: &Observed,
) -> Conditions<'a> {
    let report = |id: &BrokerId| observed.broker(*id)?.health.as_ref();
    let mut reports: Vec<_> = observed.brokers.keys().filter_map(report).cloned().collect();
    add_memory_remedy(&mut reports, observed);

    // No node has run its checks yet.
    if reports.is_empty() && conditions.previous(HEALTHY).is_none() {
        return conditions;
    }

    let missing = match valid {
        Some(valid) => {
            let silent: Vec<_> =
                valid.brokers().map(|(_, id)| id).filter(|id| report(id).is_none()).collect();
            (!silent.is_empty()).then(|| format!("These nodes do not report their checks: {}", list(&silent)))
        }
        None => Some("The spec is invalid, so the operator does not know the nodes".to_owned()),
    };
    conditions.add_health(&Vec::from_iter(&reports), missing)
}

/// The other nodes only see that a broker is down, and advise to start it. Its pod shows why that would not help.
fn add_memory_remedy(reports: &mut [HealthReport], observed: &Observed) {
    let killed =
        Vec::from_iter(observed.pods.iter().filter(|(_, pod)| pod.is_out_of_memory).map(|(id, _)| *id));
    if killed.is_empty() {
        return;
    }

    let checks = reports.iter_mut().flat_map(|report| &mut report.failing);
    for check in checks.filter(|check| ["broker-down", "no-quorum"].contains(&check.name.as_str())) {
        check.remedy = format!(
            "Raise resources.limits.memory in spec.pools. These nodes were killed for their memory (OOMKilled): {}.",
            list(&killed)
        );
    }
}
