//! Growth of volumes, to `storage.size` and automatically up to `storage.maxSize`. Volumes never shrink.

use super::{
    Observed, ObservedClaim, ObservedDisk, Outcome, ValidatedCluster, ValidatedPool, Wait, size_bytes,
};
use crate::{Reason, Refusal};
use klamm_types::BrokerId;

const MIB: u64 = 1 << 20;

/// A new request for a volume claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expansion {
    pub claim: String,
    /// Precondition.
    pub uid: String,
    pub size: String,
}

pub(super) fn all(cluster: &ValidatedCluster, observed: &Observed) -> Vec<Expansion> {
    let expansion = |(pool, id): (&ValidatedPool, BrokerId)| {
        let claim = observed
            .claims
            .get(&id)
            .filter(|claim| !claim.pending && !claim.terminating && !claim.retired)?;
        let present = size_bytes(&claim.requested_size).max(size_bytes(&claim.capacity))?;
        let disk = observed.broker(id).and_then(|broker| broker.disks.first());
        let size = if size_bytes(&pool.storage.size)? > present {
            pool.storage.size.clone()
        } else if is_growing(claim) && claim.resize_error.is_some() && !is_wanted(pool, claim) {
            lowest_request(pool, claim)?
        } else if let Some(grown) =
            size_of_others(pool, observed).filter(|grown| claim.cluster_id.is_none() && *grown > present)
        {
            grown.to_string()
        } else if is_nearly_full(disk?) && !is_growing(claim) {
            next_size(present, pool.storage.max_size.as_ref()?)?
        } else {
            return None;
        };
        Some(Expansion { claim: cluster.names.claim(&pool.name, id), uid: claim.uid.clone(), size })
    };
    cluster.brokers().filter_map(expansion).collect()
}

/// Returns true if the spec allows the size that the claim requests.
fn is_wanted(pool: &ValidatedPool, claim: &ObservedClaim) -> bool {
    let max = pool.storage.max_size.as_deref().and_then(size_bytes);
    size_bytes(&claim.requested_size) <= size_bytes(&pool.storage.size).max(max)
}

/// Takes back a request that the storage has refused. Kubernetes accepts only a request above the present capacity.
fn lowest_request(pool: &ValidatedPool, claim: &ObservedClaim) -> Option<String> {
    let least = size_bytes(&claim.capacity)? / MIB + 1;
    let size = if size_bytes(&pool.storage.size)? >= least * MIB {
        pool.storage.size.clone()
    } else {
        format!("{least}Mi")
    };
    (size_bytes(&size) < size_bytes(&claim.requested_size)).then_some(size)
}

/// Returns the size to which the pool's volumes have grown by themselves. A new volume gets as many records as they
/// have.
fn size_of_others(pool: &ValidatedPool, observed: &Observed) -> Option<u64> {
    let claims = pool.brokers.iter().filter_map(|id| observed.claims.get(id));
    let largest =
        claims.filter_map(|claim| size_bytes(&claim.requested_size).min(size_bytes(&claim.capacity))).max();
    largest.min(size_bytes(pool.storage.max_size.as_ref()?))
}

/// A very small disk refuses producers before four fifths are used, so it grows earlier. The limit of a third prevents a second growth while
/// `is_full` is out of date.
fn is_nearly_full(disk: &ObservedDisk) -> bool {
    match disk.free_bytes.zip(disk.total_bytes) {
        Some((free, total)) => free < total / if disk.is_full { 3 } else { 5 },
        None => disk.is_full,
    }
}

fn next_size(present: u64, max_size: &str) -> Option<String> {
    let (mib, max) = ((present / 2 * 3).div_ceil(MIB), size_bytes(max_size).filter(|max| *max > present)?);
    Some(if mib * MIB < max { format!("{mib}Mi") } else { max_size.to_owned() })
}

fn is_growing(claim: &ObservedClaim) -> bool {
    size_bytes(&claim.capacity).is_some_and(|capacity| Some(capacity) < size_bytes(&claim.requested_size))
}

/// Waits for the storage driver, and reports its errors. A growth that the spec does not ask for delays nothing.
pub(super) fn phase(cluster: &ValidatedCluster, observed: &Observed) -> Outcome {
    let mut outcome = Outcome::default();
    for (pool, id) in cluster.brokers() {
        let Some(seen) = observed.claims.get(&id).filter(|claim| is_growing(claim) && is_wanted(pool, claim))
        else {
            continue;
        };
        let claim = cluster.names.claim(&pool.name, id);
        if let Some(error) = seen.resize_error.as_ref().filter(|_| outcome.refusals.is_empty()) {
            let message = format!(
                "the volume of the claim {claim} does not grow to {}: {error}; resolve this, or lower storage.size and \
                 storage.maxSize",
                seen.requested_size
            );
            outcome.refusals.push(Refusal::new(Reason::Refused, message));
        }
        outcome.wait_for(Wait::Growth { claim });
    }
    if let Some(Expansion { claim, .. }) = all(cluster, observed).into_iter().next() {
        outcome.wait_for(Wait::Growth { claim });
    }
    outcome
}
