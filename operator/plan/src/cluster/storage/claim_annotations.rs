//! Keeps `storage.annotations` and the source of a restore on the volume claims. A StatefulSet only annotates the
//! claims that it creates.

use crate::cluster::{
    OWN_ANNOTATIONS_ANNOTATION, Observed, ObservedClaim, Step, ValidatedCluster, backup::restore,
};
use std::collections::BTreeMap;

pub(in crate::cluster) fn steps(cluster: &ValidatedCluster, observed: &Observed) -> Vec<Step> {
    let source = restore::annotation(cluster, observed);
    let mut steps = vec![];
    for (pool, id) in cluster.brokers() {
        for (volume, claim) in observed.claims_of(pool, id) {
            let mut changes = changes(&pool.storage.annotations, claim);
            let is_formatted = claim.cluster_id.is_some();
            if is_formatted && claim.annotations.get(restore::SOURCE_ANNOTATION) != Some(&source) {
                changes.insert(restore::SOURCE_ANNOTATION.to_owned(), Some(source.clone()));
            }

            if !changes.is_empty() && !claim.terminating && !claim.retired {
                let name = cluster.names.claim(&volume.name, &pool.name, id);
                steps.push(Step::AnnotateClaim { name, uid: claim.uid.clone(), changes });
            }
        }
    }
    steps
}

/// Removes only annotations that an earlier spec has set. Those of Kubernetes and of users stay.
fn changes(desired: &BTreeMap<String, String>, claim: &ObservedClaim) -> BTreeMap<String, Option<String>> {
    let mut changes = BTreeMap::new();
    if let Some(own) = claim.annotations.get(OWN_ANNOTATIONS_ANNOTATION) {
        let keys = own.split(',').chain([OWN_ANNOTATIONS_ANNOTATION]);
        changes.extend(keys.map(|key| (key.to_owned(), None)));
    }

    changes.extend(desired.iter().map(|(key, value)| (key.clone(), Some(value.clone()))));
    changes.extend(crate::cluster::adoption::protection_of_claim(claim, &changes));
    changes.retain(|key, value| claim.annotations.get(key) != value.as_ref());
    changes
}
