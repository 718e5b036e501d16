//! Which pods may be down together, and which may lose their volumes.

use super::is_ready;
use crate::cluster::{
    Observed, ObservedPartition, ValidatedCluster, ValidatedPool,
    quorum::{known_voters, roles},
};
use klamm_operator_api::Role;
use klamm_types::BrokerId;

/// Number of complete copies that must remain when a volume is deleted, so that one more failure loses nothing.
const COPIES_MIN: usize = 2;

impl ValidatedCluster {
    /// Returns the nodes that are only controllers, with their pools.
    pub(crate) fn dedicated_controllers(&self) -> impl Iterator<Item = (&ValidatedPool, BrokerId)> {
        self.brokers().filter(|(pool, _)| !pool.roles.broker)
    }

    /// With fewer controllers, the quorum stops with its only voter. Nobody would then elect leaders for the partitions
    /// of a broker that stops too.
    pub(crate) fn has_redundant_controllers(&self) -> bool {
        self.dedicated_controllers().count() >= 3
    }
}

/// Returns true if a broker and a controller may be evicted together: no broker is a voter, or can become one before
/// its pool has restarted.
pub(crate) fn has_controller_budget(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    let voters = known_voters::read(observed);
    let may_vote = |(pool, id): (&ValidatedPool, BrokerId)| {
        pool.roles.controller && (voters.contains_key(&id) || !roles::awaits_restart(pool, observed))
    };

    cluster.has_redundant_controllers() && !cluster.with_role(Role::Broker).any(may_vote)
}

/// Returns the nodes that are in one disruption budget with those of `pool`.
pub(in crate::cluster) fn budget_members<'a>(
    cluster: &'a ValidatedCluster,
    observed: &Observed,
    pool: &ValidatedPool,
) -> Vec<(&'a ValidatedPool, BrokerId)> {
    let is_split = has_controller_budget(cluster, observed);
    cluster.brokers().filter(|(other, _)| !is_split || other.roles.broker == pool.roles.broker).collect()
}

/// Checks that other nodes have all that is on the volumes of node `id`. The error is the reason to keep them.
pub(in crate::cluster) fn check_copies(
    cluster: &ValidatedCluster,
    observed: &Observed,
    pool: &ValidatedPool,
    id: BrokerId,
) -> Result<(), String> {
    for (pool, other) in budget_members(cluster, observed, pool) {
        if other != id {
            check_intact(cluster, observed, pool, other)?;
        }
    }

    let (Some(quorum), Some(partitions)) = (&observed.quorum_members, &observed.partitions) else {
        return Err("the active controller does not report partitions and voters".to_owned());
    };
    let other_voters = quorum.voters.iter().filter(|voter| voter.broker != id && voter.is_live());
    if pool.roles.controller && other_voters.count() < COPIES_MIN {
        return Err(format!("fewer than {COPIES_MIN} other voters have the metadata log"));
    }

    let lacks_copies = |partition: &&ObservedPartition| {
        partition.replicas.contains(&id)
            && partition.in_sync.iter().filter(|other| **other != id).count() < COPIES_MIN
    };
    match partitions.iter().find(lacks_copies) {
        Some(partition) => {
            Err(format!("partition {} has fewer than {COPIES_MIN} other in-sync replicas", partition.name))
        }
        None => Ok(()),
    }
}

fn check_intact(
    cluster: &ValidatedCluster,
    observed: &Observed,
    pool: &ValidatedPool,
    id: BrokerId,
) -> Result<(), String> {
    let name = cluster.node_name(id);
    let Some(answer) = observed.broker(id).filter(|_| is_ready(observed, id)) else {
        return Err(format!("{name} is not ready"));
    };

    let has_volume = pool.storage.is_ephemeral || observed.claims.contains_key(&id);
    if !has_volume || observed.is_claim_deleted(id) {
        return Err(format!("the volume claim of {name} is being deleted"));
    }

    // A damaged replica stays in sync, and its repair may need the volume.
    if answer.damage.as_ref().is_some_and(|damage| damage.partitions > 0) {
        return Err(format!("{name} has damaged logs"));
    }
    Ok(())
}
