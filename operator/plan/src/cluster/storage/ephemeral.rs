//! Pools whose volumes end with their pods.
//!
//! The restart of such a pod deletes its data. The operator therefore restarts it only if other nodes have all of it,
//! or if the annotation `klamm.dev/accept-data-loss` says that it may be lost.

use crate::cluster::{Observed, ValidatedCluster, ValidatedPool, Wait, quorum::lost_quorum, was_ready};
use klamm_types::BrokerId;

/// The error is the event to wait for if the end of the node's pod could delete the last copy of something.
pub(in crate::cluster) fn may_stop(
    pool: &ValidatedPool,
    id: BrokerId,
    observed: &Observed,
) -> Result<(), Wait> {
    if !pool.storage.is_ephemeral || is_empty(id, observed) || lost_quorum::is_loss_accepted(observed) {
        return Ok(());
    }
    match only_copy(id, observed) {
        Some(content) => Err(Wait::OtherCopy { broker: id, content }),
        None => Ok(()),
    }
}

/// Returns true if the volume has nothing of a client.
fn is_empty(id: BrokerId, observed: &Observed) -> bool {
    let is_unscheduled = observed.pods.get(&id).is_some_and(|pod| pod.node.is_none());
    let is_unformatted = observed.broker(id).is_some_and(|broker| broker.cluster_id.is_none());
    // Brokers serve clients before the Cluster is ready, but not without a quorum.
    let is_new = !was_ready(observed) && observed.quorum_leader().is_none();

    is_unscheduled || is_unformatted || is_new
}

/// Names what no other node is known to have.
fn only_copy(id: BrokerId, observed: &Observed) -> Option<String> {
    let (Some(quorum), Some(partitions)) = (&observed.quorum_members, &observed.partitions) else {
        return Some("its data".to_owned());
    };

    if !quorum.voters.iter().any(|voter| voter.broker != id && voter.is_live()) {
        return Some("the metadata log".to_owned());
    }

    let mut replicas = partitions.iter().filter(|partition| partition.replicas.contains(&id));
    let alone = replicas.find(|partition| partition.in_sync.iter().all(|other| *other == id))?;
    Some(format!("partition {}", alone.name))
}

/// Returns true if the Cluster has an ephemeral pool.
pub(in crate::cluster) fn is_used(cluster: &ValidatedCluster) -> bool {
    cluster.brokers().any(|(pool, _)| pool.storage.is_ephemeral)
}
