//! The size of new volumes. A volume that replaces another gets all of its records, so it must be as large as the
//! pool's volumes are, whether the spec, a person or an autoresizer has made them so.

use crate::{
    ConditionState, Reason,
    cluster::{Observed, ObservedClaim, ValidatedCluster, ValidatedPool, ValidatedVolume, size_bytes},
};
use std::collections::BTreeMap;

/// Condition that exists while volumes are larger than the spec explains.
pub(in crate::cluster) const CONDITION: &str = "VolumesLarger";

fn key(pool: &ValidatedPool, volume: &ValidatedVolume) -> String {
    format!("{}/{}", pool.name, volume.name)
}

/// Returns the size that a claim has asked for and got. Storage may give more, which nobody can rely on.
fn granted(claim: &ObservedClaim) -> Option<&String> {
    let size = [&claim.requested_size, &claim.capacity].into_iter().min_by_key(|size| size_bytes(size));
    size.filter(|size| size_bytes(size).is_some() && !claim.pending && !claim.retired)
}

/// Returns the size of the largest volume of this name in the pool, if that is more than the spec has.
pub(in crate::cluster) fn largest<'a>(
    observed: &'a Observed,
    pool: &ValidatedPool,
    volume: &ValidatedVolume,
) -> Option<&'a String> {
    let sizes = Vec::from_iter(pool.brokers.iter().map(|id| granted(observed.claim(volume, *id)?)));

    // The volume that is missing or still empty may be the successor of the largest.
    let is_in_use = |id| observed.claim(volume, id).is_some_and(|claim| claim.cluster_id.is_some());
    let is_complete = pool.brokers.iter().copied().all(is_in_use);
    let recorded =
        observed.accepted.as_ref().and_then(|accepted| accepted.volume_sizes.get(&key(pool, volume)));

    let all = sizes.into_iter().flatten().chain(recorded.filter(|_| !is_complete));
    all.max_by_key(|size| size_bytes(size)).filter(|size| size_bytes(size) > size_bytes(&volume.size))
}

fn volumes(cluster: &ValidatedCluster) -> impl Iterator<Item = (&ValidatedPool, &ValidatedVolume)> {
    cluster.pools.iter().flat_map(|pool| pool.storage.volumes.iter().map(move |volume| (pool, volume)))
}

/// Returns the new value of [`Accepted::volume_sizes`](crate::cluster::Accepted::volume_sizes).
pub(in crate::cluster) fn record(
    cluster: &ValidatedCluster,
    observed: &Observed,
) -> BTreeMap<String, String> {
    let entry = |(pool, volume)| Some((key(pool, volume), largest(observed, pool, volume)?.clone()));
    volumes(cluster).filter_map(entry).collect()
}

/// Returns the size in the StatefulSet's template of the volume's claims.
///
/// Another size needs a new StatefulSet, which forgets the revision with which a lost pod returns. So a growth does not
/// change the template in the middle of a rollout. A new claim is then expanded, as the others were.
pub(crate) fn of_template<'a>(
    cluster: &ValidatedCluster,
    observed: &'a Observed,
    pool: &ValidatedPool,
    volume: &'a ValidatedVolume,
) -> &'a String {
    let Some(largest) = largest(observed, pool, volume) else { return &volume.size };

    let set = observed.stateful_sets.get(&cluster.names.stateful_set(&pool.name));
    let rolling = set.filter(|set| set.current_revision != set.update_revision);
    let present = rolling.and_then(|set| set.claim_templates.iter().find(|one| one.volume == volume.name));
    let present = present.map(|template| &template.size);
    present.filter(|size| size_bytes(size) >= size_bytes(&volume.size)).unwrap_or(largest)
}

pub(in crate::cluster) fn condition(
    cluster: &ValidatedCluster,
    observed: &Observed,
) -> Option<ConditionState> {
    let describe = |(pool, volume): (&ValidatedPool, &ValidatedVolume)| {
        let max_bytes = pool.storage.max_size.as_deref().and_then(size_bytes);
        let largest = largest(observed, pool, volume).filter(|size| size_bytes(size) > max_bytes)?;
        Some(format!(
            "spec.pools[{}].storage.size is {} for the volume {}, but its claims have up to {largest}. ",
            pool.name, volume.size, volume.name
        ))
    };
    let differences: String = volumes(cluster).filter_map(describe).collect();

    let message = format!(
        "{differences}Kubernetes cannot shrink a volume, and new ones get the larger size too. Raise the size in the \
         spec, or replace the pool with a smaller one"
    );
    (!differences.is_empty()).then(|| ConditionState::yes(Reason::SizeBelowVolumes, message))
}
