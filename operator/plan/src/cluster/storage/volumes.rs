//! Replacement of StatefulSets and volume claims. Kubernetes does not change the claim template of a StatefulSet, so the operator replaces
//! the StatefulSet and keeps the pods. It also replaces claims that have no volume or are retired.

use super::volume_size;
use crate::{
    Reason, Refusal,
    cluster::{
        Accepted, BrokerClaim, ClaimTemplate, Observed, ObservedClaim, ObservedStatefulSet, Step,
        ValidatedCluster, ValidatedPool, ValidatedVolume, pools_or_default,
        quorum::known_voters,
        removal, same_size,
        validated::{broker_ids, check_storage},
    },
};
use klamm_operator_api::Pool;
use std::collections::BTreeMap;

/// Returns the accepted spec with the classes of the current spec for volumes that do not exist, so that the change is
/// allowed.
pub(in crate::cluster) fn release_storage(accepted: &Accepted, observed: &Observed) -> Accepted {
    let mut accepted = accepted.clone();
    let desired = pools_or_default(&observed.cluster.spec);
    let mut pools = pools_or_default(&accepted.spec);
    for pool in &mut pools {
        let Some(desired) = desired.iter().find(|other| other.name == pool.name) else { continue };
        if can_take_classes(pool, desired, observed) {
            let new = desired.storage.clone().unwrap_or_default();
            let storage = pool.storage.get_or_insert_default();
            storage.size = new.size;
            storage.class = new.class;
            storage.volumes = new.volumes;
        }
    }
    if pools != pools_or_default(&accepted.spec) {
        accepted.spec.pools = Some(pools);
    }
    accepted
}

/// Returns true if `desired` has the same volumes with other classes, and Kubernetes has provisioned none of these.
fn can_take_classes(pool: &Pool, desired: &Pool, observed: &Observed) -> bool {
    let (Ok(old), Ok(new)) = (check_storage(pool), check_storage(desired)) else { return false };
    let place = |volume: &ValidatedVolume| (volume.name.clone(), volume.is_metadata);
    if !old.volumes.iter().map(place).eq(new.volumes.iter().map(place)) {
        return false;
    }

    let is_pending = |volume: &ValidatedVolume| {
        let claims: Vec<_> = broker_ids(pool).filter_map(|id| observed.claim(volume, id)).collect();
        !claims.is_empty() && claims.iter().all(|claim| claim.pending)
    };
    let changed: Vec<_> =
        old.volumes.iter().zip(&new.volumes).filter(|(old, new)| old.class != new.class).collect();
    !changed.is_empty() && changed.iter().all(|(old, _)| is_pending(old))
}

/// Returns an error if a new Cluster would start beside volumes of an earlier one that none of its brokers mounts, or
/// without the voters that these volumes record.
pub(in crate::cluster) fn unused(cluster: &ValidatedCluster, observed: &Observed) -> Option<Refusal> {
    let mut unused = vec![];
    for kept in observed.kept_claims.iter().filter(|kept| !kept.claim.terminating) {
        let Some(volume) = &kept.volume else { continue };
        let name = cluster.names.claim(volume, &kept.pool, kept.broker);
        let pool =
            cluster.pools.iter().find(|pool| pool.name == kept.pool && pool.brokers.contains(&kept.broker));
        let pool = pool.filter(|pool| !pool.storage.is_ephemeral);

        match pool.and_then(|pool| Some((pool, pool.storage.volumes.iter().find(|one| one.name == *volume)?)))
        {
            None => unused.push(name),
            Some((pool, volume)) if is_voter(kept) && !(pool.roles.controller && volume.is_metadata) => {
                let message = format!(
                    "spec.pools[{}]: the claim {name} of an earlier Cluster has the metadata log of a voter; the pool \
                     needs the role controller, and this volume for its metadata log",
                    pool.name
                );
                return Some(Refusal::new(Reason::InvalidSpec, message));
            }
            Some(_) => {}
        }
    }

    let message = format!(
        "spec.pools: no broker would use these volume claims of an earlier Cluster: {}; give the pools their earlier \
         names, node ids and volumes, or delete the claims with their records",
        unused.join(", ")
    );
    (!unused.is_empty()).then(|| Refusal::new(Reason::InvalidSpec, message))
}

fn is_voter(kept: &BrokerClaim) -> bool {
    let voters = kept.claim.voters.as_deref().and_then(known_voters::parse);
    voters.is_some_and(|voters| voters.contains_key(&kept.broker))
}

/// Returns the StatefulSets that must not be applied now, each with the steps that come first.
pub(in crate::cluster) fn withheld_sets(
    cluster: &ValidatedCluster,
    observed: &Observed,
) -> BTreeMap<String, Vec<Step>> {
    let of_pool = |pool: &ValidatedPool| {
        let name = cluster.names.stateful_set(&pool.name);
        let set = observed.stateful_sets.get(&name);
        let is_removed = pool.brokers.is_empty() && removal::is_pool_unused(&pool.name, observed);
        if is_removed || set.is_some_and(|set| has_other_storage(cluster, observed, pool, set)) {
            let delete = set.map(|set| Step::DeleteStatefulSet { name: name.clone(), uid: set.uid.clone() });
            return Some((name, Vec::from_iter(delete)));
        }
        let mut unusable = vec![];
        for id in &pool.brokers {
            for (volume, claim) in observed.claims_of(pool, *id) {
                // The old StatefulSet would create a pending claim again.
                let is_pending = set.is_none() && claim.pending && !claim.has_source && !claim.terminating;
                if is_pending || (claim.retired && !observed.pods.contains_key(id)) {
                    unusable.push((cluster.names.claim(&volume.name, &pool.name, *id), claim));
                }
            }
        }
        let steps = unusable.iter().filter(|(_, claim)| !claim.terminating);
        let steps = steps.map(|(name, claim)| delete_claim(name.clone(), claim)).collect();
        (!unusable.is_empty()).then_some((name, steps))
    };
    cluster.pools.iter().filter_map(of_pool).collect()
}

/// Returns true if pods are without a StatefulSet, or will be in a moment.
pub(crate) fn is_replacing_stateful_set(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    let has_pods = |pool: &&ValidatedPool| pool.brokers.iter().any(|id| observed.pods.contains_key(id));
    cluster.pools.iter().filter(has_pods).any(|pool| {
        observed
            .stateful_sets
            .get(&cluster.names.stateful_set(&pool.name))
            .is_none_or(|set| has_other_storage(cluster, observed, pool, set))
    })
}

fn has_other_storage(
    cluster: &ValidatedCluster,
    observed: &Observed,
    pool: &ValidatedPool,
    set: &ObservedStatefulSet,
) -> bool {
    let is_outdated = |template: &ClaimTemplate| {
        let volume = pool.storage.volumes.iter().find(|volume| volume.name == template.volume);
        let differs = |volume: &ValidatedVolume| {
            let size = volume_size::of_template(cluster, observed, pool, volume);
            !same_size(&template.size, size) || template.class != volume.class
        };
        volume.is_some_and(differs) || template.annotations != pool.storage.annotations
    };
    set.claim_templates.iter().any(is_outdated)
}

pub(in crate::cluster) fn delete_claim(name: String, claim: &ObservedClaim) -> Step {
    Step::DeleteClaim { name, uid: claim.uid.clone(), resource_version: claim.resource_version.clone() }
}
