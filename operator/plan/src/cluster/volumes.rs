//! Replacement of StatefulSets and volume claims. Kubernetes does not change the claim template of a StatefulSet, so the operator replaces
//! the StatefulSet and keeps the pods. It also replaces claims that have no volume or are retired.

use super::{
    Accepted, Observed, ObservedClaim, ObservedStatefulSet, Step, ValidatedCluster, ValidatedPool,
    pools_or_default, removal, same_size,
};
use crate::{Reason, Refusal};
use klamm_operator_api::{Pool, Storage};
use klamm_types::BrokerId;
use std::collections::BTreeMap;

/// Returns the accepted spec with the storage of the current spec for each pool without volumes, so that the change is allowed.
pub(super) fn release_storage(accepted: &Accepted, observed: &Observed) -> Accepted {
    let mut accepted = accepted.clone();
    let desired = pools_or_default(&observed.cluster.spec);
    let mut pools = pools_or_default(&accepted.spec);
    for pool in &mut pools {
        let Some(desired) = desired.iter().find(|other| other.name == pool.name) else { continue };
        if has_no_volume(pool, observed) && pool.storage != desired.storage {
            let of = |pool: &Pool| pool.storage.clone().unwrap_or_default();
            let Storage { size, class, .. } = of(desired);
            pool.storage = Some(Storage { size, class, ..of(pool) });
        }
    }
    if pools != pools_or_default(&accepted.spec) {
        accepted.spec.pools = Some(pools);
    }
    accepted
}

/// Returns true if the pool has volume claims, and Kubernetes has provisioned a volume for none of them.
fn has_no_volume(pool: &Pool, observed: &Observed) -> bool {
    let first = pool.first_id.unwrap_or(0);
    let ids = (first..first + pool.replicas.unwrap_or(3)).map(BrokerId);
    let claims: Vec<_> = ids.filter_map(|id| observed.claims.get(&id)).collect();
    !claims.is_empty() && claims.iter().all(|claim| claim.pending)
}

/// Returns an error if a new Cluster would start beside volumes of an earlier one that none of its brokers mounts.
pub(super) fn unused(cluster: &ValidatedCluster, observed: &Observed) -> Option<Refusal> {
    let unused = observed.kept_claims.iter().filter(|kept| {
        !kept.claim.terminating
            && !cluster.brokers().any(|(pool, id)| pool.name == kept.pool && id == kept.broker)
    });
    let claims: Vec<String> = unused.map(|kept| cluster.names.claim(&kept.pool, kept.broker)).collect();
    let message = format!(
        "spec.pools: no broker would use these volume claims of an earlier Cluster: {}; give the pools their earlier \
         names and firstId, or delete the claims with their records",
        claims.join(", ")
    );
    (!claims.is_empty()).then(|| Refusal::new(Reason::InvalidSpec, message))
}

/// Returns the StatefulSets that must not be applied now, each with the steps that come first.
pub(super) fn withheld_sets(cluster: &ValidatedCluster, observed: &Observed) -> BTreeMap<String, Vec<Step>> {
    let of_pool = |pool: &ValidatedPool| {
        let name = cluster.names.stateful_set(&pool.name);
        let set = observed.stateful_sets.get(&name);
        let is_removed = pool.brokers.is_empty() && removal::is_pool_unused(&pool.name, observed);
        if is_removed || set.is_some_and(|set| has_other_storage(pool, set)) {
            let delete = set.map(|set| Step::DeleteStatefulSet { name: name.clone(), uid: set.uid.clone() });
            return Some((name, Vec::from_iter(delete)));
        }
        // The old StatefulSet would create a pending claim again.
        let is_unusable = |(id, claim): &(&BrokerId, &ObservedClaim)| {
            (claim.retired && !observed.pods.contains_key(id))
                || (set.is_none() && claim.pending && !claim.has_source && !claim.terminating)
        };
        let unusable: Vec<_> = pool
            .brokers
            .iter()
            .filter_map(|id| observed.claims.get_key_value(id))
            .filter(is_unusable)
            .collect();
        let steps = unusable.iter().filter(|(_, claim)| !claim.terminating);
        let steps =
            steps.map(|(id, claim)| delete_claim(cluster.names.claim(&pool.name, **id), claim)).collect();
        (!unusable.is_empty()).then_some((name, steps))
    };
    cluster.pools.iter().filter_map(of_pool).collect()
}

/// Returns true if pods are without a StatefulSet, or will be in a moment.
pub(crate) fn is_replacing_stateful_set(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    cluster.brokers().filter(|(_, id)| observed.pods.contains_key(id)).any(|(pool, _)| {
        observed
            .stateful_sets
            .get(&cluster.names.stateful_set(&pool.name))
            .is_none_or(|set| has_other_storage(pool, set))
    })
}

fn has_other_storage(pool: &ValidatedPool, set: &ObservedStatefulSet) -> bool {
    set.storage
        .as_ref()
        .is_some_and(|(size, class)| !same_size(size, &pool.storage.size) || *class != pool.storage.class)
}

pub(super) fn delete_claim(name: String, claim: &ObservedClaim) -> Step {
    Step::DeleteClaim { name, uid: claim.uid.clone(), resource_version: claim.resource_version.clone() }
}
