//! The restart ticket (docs/internals/rollouts.md): the active controller permits a restart, and moves the leaderships
//! away before it and back afterwards.

use super::{is_ready, outdated::OutdatedPod, state::TicketRequest};
use crate::cluster::{Observed, Operation, RestartTicket, Step, ValidatedCluster, rollout::safe};
use klamm_operator_api::RolloutStrategy;
use klamm_types::BrokerId;

/// kube-proxy updates its routes at most once a second, so other nodes may be this far behind the operator's node.
const ROUTES_MILLIS: u64 = 1_000;

/// Returns the next pod, and with the strategy Parallel all further ones of its rack that can stop at the same time.
/// The pods of another namespace all stop together.
pub(super) fn safe_set<'a>(
    cluster: &ValidatedCluster,
    observed: &Observed,
    outdated: &'a [OutdatedPod<'a>],
) -> Vec<&'a OutdatedPod<'a>> {
    let keeps_volume = |id| !observed.is_claim_deleted(id);
    if outdated.first().is_some_and(|first| first.pod.is_foreign) {
        return outdated.iter().filter(|one| one.pod.is_foreign && keeps_volume(one.broker)).collect();
    }
    let mut set = Vec::from_iter(outdated.first());
    let known = (outdated.first(), observed.metadata(), &observed.partitions, &observed.quorum_members);
    let (Some(first), Some(controller), Some(partitions), Some(quorum)) = known else { return set };
    if cluster.strategy != Some(RolloutStrategy::Parallel) || !is_ready(observed, first.broker) {
        return set;
    }
    for other in outdated[1..].iter().filter(|one| {
        // Two ephemeral volumes may be each other's only copy.
        let keeps_data = keeps_volume(one.broker) && !one.pool.storage.is_ephemeral;
        // The eviction of the first pod keeps drains only from the pods of its own disruption budget.
        let is_peer = one.pool.roles.broker == first.pool.roles.broker;
        is_peer && one.pod.rack == first.pod.rack && one.broker != controller.id && keeps_data
    }) {
        set.push(other);
        if !safe::blockers(&set.iter().map(|one| one.broker).collect(), partitions, quorum).is_empty() {
            set.pop();
        }
    }
    set
}

/// Returns the pods of the granted ticket: their uids by broker.
fn granted_pods(observed: &Observed) -> impl Iterator<Item = (&BrokerId, &String)> {
    observed.metadata().into_iter().flat_map(|active| &active.metadata.ticket.0)
}

/// Returns the first broker of the granted ticket.
pub(super) fn holder(observed: &Observed) -> Option<BrokerId> {
    granted_pods(observed).next().map(|(id, _)| *id)
}

/// The active controller's position on the restart of some pods.
pub(super) enum Permission {
    NotNeeded,
    HeldByOthers,
    /// The ticket is not granted, or its brokers still lead partitions.
    Pending(TicketRequest),
    Granted(TicketRequest),
}

pub(super) fn permission(
    cluster: &ValidatedCluster,
    observed: &Observed,
    batch: &[&OutdatedPod<'_>],
) -> Permission {
    // A broker that is not ready may be the reason why no controller can grant a ticket.
    let is_needed = cluster.brokers().count() > 1 && batch.iter().all(|one| one.pod.ready);
    let Some(active) = observed.metadata().filter(|_| is_needed) else { return Permission::NotNeeded };
    let ticket = RestartTicket(batch.iter().map(|one| (one.broker, one.pod.uid.clone())).collect());
    let is_granted = active.metadata.ticket == ticket;
    let request = TicketRequest { controller: active.id, ticket };
    match is_granted {
        true if active.metadata.has_handed_over => Permission::Granted(request),
        false if holder(observed).is_some() => Permission::HeldByOthers,
        _ => Permission::Pending(request),
    }
}

/// Releases the ticket once clients can reach its brokers, whether they have restarted or not.
pub(super) fn release(cluster: &ValidatedCluster, observed: &Observed) -> Vec<Step> {
    let Some(active) = observed.metadata().filter(|_| holder(observed).is_some()) else { return vec![] };
    let are_ready = granted_pods(observed)
        .filter(|(id, _)| cluster.brokers().any(|(_, other)| other == **id))
        .all(|(id, old_uid)| is_reachable(observed, *id, old_uid));
    let release = || Step::Operate(active.id, Operation::ReleaseTicket(active.metadata.ticket.clone()));
    Vec::from_iter(are_ready.then(release))
}

/// A client that connects before its node routes to the new pod waits for seconds. The operator can only test the route of its own node.
fn is_reachable(observed: &Observed, id: BrokerId, old_uid: &str) -> bool {
    observed
        .pods
        .get(&id)
        .filter(|_| is_ready(observed, id))
        .is_some_and(|pod| pod.uid == old_uid || pod.route_age_millis.is_some_and(|age| age >= ROUTES_MILLIS))
}

/// Returns a restarted broker that waits for its leaderships.
pub(in crate::cluster) fn returning_broker(observed: &Observed) -> Option<BrokerId> {
    granted_pods(observed)
        .find(|(id, old)| observed.pods.get(id).is_some_and(|pod| pod.ready && pod.uid != **old))
        .map(|(id, _)| *id)
}
