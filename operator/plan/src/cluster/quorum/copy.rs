//! A Cluster that was restored into another namespace together with its pods.
//!
//! These pods have started with the ConfigMap of the original. Their brokers refuse to start. Older ones advertise its
//! addresses and may be ready, but the plan treats them as brokers that do not run. It replaces them all at once: a new
//! pod cannot catch up with a leader whose address leads to the original.

use crate::{
    cluster::{Names, Observed, ValidatedCluster},
    resources::config_hash,
};
use std::borrow::Cow;

/// Returns true if a broker's settings give it an address in another namespace.
#[must_use]
pub fn has_foreign_address(names: &Names, settings: &str) -> bool {
    let namespace = settings
        .split_once("BROKERS://")
        .and_then(|(_, rest)| rest.split([':', ',']).next()?.split('.').nth(1));
    namespace.is_some_and(|namespace| namespace != names.namespace)
}

/// Returns true from the first sight of the original's ConfigMap until none of its pods is left. The plan overwrites
/// the ConfigMap, so the accepted spec stores the answer.
pub(in crate::cluster) fn is_copied(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    let has_foreign_files = observed.objects.values().any(|object| object.ours && object.has_foreign_address);
    // A restored StatefulSet creates pods of the original until it is applied.
    let is_unfinished =
        || observed.pods.values().any(|pod| pod.is_foreign) || observed.controller().is_none();
    has_foreign_files || (cluster.accepted.copied && is_unfinished())
}

/// Returns the observed state without what the pods of the original report.
pub(in crate::cluster) fn without_foreign_brokers<'a>(
    cluster: &ValidatedCluster,
    observed: &'a Observed,
) -> Cow<'a, Observed> {
    let mut result = Cow::Borrowed(observed);
    if !cluster.accepted.copied && !is_copied(cluster, observed) {
        return result;
    }
    for (pool, id) in cluster.brokers() {
        // The hash of the settings covers the addresses.
        if let Some(pod) =
            result.to_mut().pods.get_mut(&id).filter(|pod| pod.config_hash != config_hash(pool))
        {
            (pod.is_foreign, pod.ready) = (true, false);
            pod.trouble = Some("it was copied from another namespace, whose addresses it has".to_owned());
            let result = result.to_mut();
            result.brokers.remove(&id);
            (result.quorum_members, result.partitions, result.placement) = (None, None, None);
        }
    }
    result
}
