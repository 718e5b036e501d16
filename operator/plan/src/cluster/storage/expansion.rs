//! Growth of volumes, to `storage.size` and automatically up to `storage.maxSize`. Volumes never shrink.

use super::volume_size;
use crate::{
    Reason, Refusal,
    cluster::{
        Observed, ObservedClaim, ObservedDisk, Outcome, ValidatedCluster, ValidatedPool, ValidatedVolume,
        Wait, size_bytes,
    },
};
use klamm_types::BrokerId;
use std::path::Path;

const MIB: u64 = 1 << 20;

/// A new request for a volume claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expansion {
    pub claim: String,
    /// Precondition.
    pub uid: String,
    pub size: String,
}

/// One claim of a broker.
struct BrokerVolume<'a> {
    pool: &'a ValidatedPool,
    id: BrokerId,
    volume: &'a ValidatedVolume,
    claim: &'a ObservedClaim,
}

fn volumes<'a>(
    cluster: &'a ValidatedCluster,
    observed: &'a Observed,
) -> impl Iterator<Item = BrokerVolume<'a>> {
    cluster.brokers().flat_map(|(pool, id)| {
        observed.claims_of(pool, id).map(move |(volume, claim)| BrokerVolume { pool, id, volume, claim })
    })
}

pub(in crate::cluster) fn all(cluster: &ValidatedCluster, observed: &Observed) -> Vec<Expansion> {
    let expansion = |one: BrokerVolume<'_>| {
        let size = one.next_request(observed)?;
        Some(Expansion { claim: one.name(cluster), uid: one.claim.uid.clone(), size })
    };
    volumes(cluster, observed).filter_map(expansion).collect()
}

/// Returns the volume of a pool that has this disk.
pub(in crate::cluster) fn volume_of<'a>(
    pool: &'a ValidatedPool,
    disk: &ObservedDisk,
) -> Option<&'a ValidatedVolume> {
    match pool.storage.volumes.as_slice() {
        [only] => Some(only),
        all => all.iter().find(|volume| Path::new(&disk.path).starts_with(volume.mount_path())),
    }
}

impl BrokerVolume<'_> {
    fn name(&self, cluster: &ValidatedCluster) -> String {
        cluster.names.claim(&self.volume.name, &self.pool.name, self.id)
    }

    fn next_request(&self, observed: &Observed) -> Option<String> {
        let Self { pool, volume, claim, .. } = *self;
        if claim.pending || claim.terminating || claim.retired {
            return None;
        }

        let present = size_bytes(&claim.requested_size).max(size_bytes(&claim.capacity))?;
        let mut disks = observed.broker(self.id).into_iter().flat_map(|broker| &broker.disks);
        let disk = disks.find(|disk| volume_of(pool, disk) == Some(volume));

        if size_bytes(&volume.size)? > present {
            Some(volume.size.clone())
        } else if is_growing(claim) && claim.resize_error.is_some() && !self.is_wanted() {
            self.lowest_request()
        } else if let Some(largest) =
            self.size_of_others(observed).filter(|size| size_bytes(size) > Some(present))
        {
            Some(largest.clone())
        } else if is_nearly_full(disk?) && !is_growing(claim) {
            next_size(present, pool.storage.max_size.as_ref()?)
        } else {
            None
        }
    }

    /// Returns true if the spec allows the size that the claim requests.
    fn is_wanted(&self) -> bool {
        let max = self.pool.storage.max_size.as_deref().and_then(size_bytes);
        size_bytes(&self.claim.requested_size) <= size_bytes(&self.volume.size).max(max)
    }

    /// Takes back a request that the storage has refused. Kubernetes accepts only a request above the present capacity.
    fn lowest_request(&self) -> Option<String> {
        let least = size_bytes(&self.claim.capacity)? / MIB + 1;
        let size = if size_bytes(&self.volume.size)? >= least * MIB {
            self.volume.size.clone()
        } else {
            format!("{least}Mi")
        };
        (size_bytes(&size) < size_bytes(&self.claim.requested_size)).then_some(size)
    }

    /// Returns the size that an empty volume needs. It may have come from a template that the others had outgrown.
    fn size_of_others<'a>(&self, observed: &'a Observed) -> Option<&'a String> {
        self.claim.cluster_id.is_none().then(|| volume_size::largest(observed, self.pool, self.volume))?
    }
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
pub(in crate::cluster) fn phase(cluster: &ValidatedCluster, observed: &Observed) -> Outcome {
    let mut outcome = Outcome::default();
    for one in volumes(cluster, observed).filter(|one| is_growing(one.claim) && one.is_wanted()) {
        let seen = one.claim;
        let claim = one.name(cluster);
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
