//! The last steps for a removed broker. It is unregistered after its pod has ended, because a running broker would register again. Then its
//! volume claim is retired or deleted.

use crate::cluster::{
    BrokerClaim, Observed, ObservedClaim, Operation, Outcome, Step, ValidatedCluster, Wait,
    storage::volumes::delete_claim,
};
use klamm_operator_api::OnDelete;

/// Returns the claims to retire. There are none while the brokers' version cannot unregister a node.
pub(in crate::cluster) fn claims<'a>(
    cluster: &'a ValidatedCluster,
    observed: &'a Observed,
) -> impl Iterator<Item = &'a BrokerClaim> {
    let cluster_id = observed.quorum.as_ref().map(|quorum| &quorum.cluster_id);
    observed.former_claims.iter().filter(move |former| {
        observed.metadata().is_some()
            && former.claim.cluster_id.as_ref().is_none_or(|id| Some(id) == cluster_id)
            && !cluster.brokers().any(|(pool, id)| id == former.broker && pool.name == former.pool)
    })
}

/// Returns true if the claim has no data and asks for none. A deletion fails if it has got a volume since.
pub(in crate::cluster) fn has_no_volume(claim: &ObservedClaim) -> bool {
    claim.pending && !claim.has_source && claim.cluster_id.is_none()
}

pub(in crate::cluster) fn phase(cluster: &ValidatedCluster, observed: &Observed) -> Outcome {
    let mut outcome = Outcome::default();
    let Some(controller) = observed.metadata().map(|active| active.id) else { return outcome };
    for BrokerClaim { pool, broker, volume, claim, has_pod } in claims(cluster, observed) {
        outcome.wait_for(Wait::Retirement(*broker));
        let is_id_reused = cluster.brokers().any(|(_, id)| id == *broker);
        let is_empty = observed
            .partitions
            .as_ref()
            .is_some_and(|all| all.iter().all(|one| !one.replicas.contains(broker)));
        if *has_pod || !(is_empty || is_id_reused) {
            continue;
        }
        outcome
            .steps
            .extend((!is_id_reused).then_some(Step::Operate(controller, Operation::Unregister(*broker))));
        let Some(volume) = volume else {
            let name = cluster.node_service(pool, *broker);
            outcome.steps.push(Step::DeleteService { name, uid: claim.uid.clone() });
            continue;
        };
        let name = cluster.names.claim(volume, pool, *broker);
        let deletes =
            cluster.pools.iter().any(|one| one.name == *pool && one.storage.on_delete == OnDelete::Delete);
        outcome.steps.push(if deletes || has_no_volume(claim) {
            delete_claim(name, claim)
        } else {
            Step::RetireClaim { name, uid: claim.uid.clone() }
        });
    }
    outcome
}
