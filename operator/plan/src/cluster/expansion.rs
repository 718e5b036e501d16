//! Growth of volumes, to `storage.size` and automatically up to `storage.maxSize`. Volumes never shrink.

use super::{
    Observed, ObservedClaim, ObservedDisk, Outcome, ValidatedCluster, ValidatedPool, Wait, size_bytes,
};
use klamm_types::BrokerId;

const MIB: u64 = 1 << 20;

/// A larger request for a volume claim.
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
        } else if is_nearly_full(disk?) && !is_growing(claim) {
            next_size(present, pool.storage.max_size.as_ref()?)?
        } else {
            return None;
        };
        Some(Expansion { claim: cluster.names.claim(&pool.name, id), uid: claim.uid.clone(), size })
    };
    cluster.brokers().filter_map(expansion).collect()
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

/// Waits for the storage driver.
pub(super) fn phase(cluster: &ValidatedCluster, observed: &Observed) -> Outcome {
    let growing = cluster.brokers().find(|(_, id)| observed.claims.get(id).is_some_and(is_growing));
    let claim = growing.map(|(pool, id)| cluster.names.claim(&pool.name, id));
    let claim = claim.or_else(|| Some(all(cluster, observed).into_iter().next()?.claim));
    Outcome { waiting_on: claim.map(|claim| Wait::Growth { claim }), ..Outcome::default() }
}
