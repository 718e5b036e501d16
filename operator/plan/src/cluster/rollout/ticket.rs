//! The restart ticket (ADR 21): the active controller permits a restart, and moves the leaderships away before it and back afterwards.

use super::{is_ready, outdated::OutdatedPod};
use crate::cluster::{Observed, Operation, RestartTicket, Step, ValidatedCluster, safe};
use klamm_operator_api::RolloutStrategy;
use klamm_types::BrokerId;

/// kube-proxy updates its routes at most once a second, so other nodes may be this far behind the operator's node.
const ROUTES_MILLIS: u64 = 1_000;

/// Returns the next pod, and with the strategy Parallel all further ones of its rack that can stop at the same time.
pub(super) fn safe_set<'a>(
    cluster: &ValidatedCluster,
    observed: &Observed,
    outdated: &'a [OutdatedPod<'a>],
) -> Vec<&'a OutdatedPod<'a>> {
    let mut set = Vec::from_iter(outdated.first());
    let known = (outdated.first(), observed.metadata(), &observed.partitions, &observed.quorum_members);
    let (Some(first), Some((controller, _)), Some(partitions), Some(quorum)) = known else { return set };
    if cluster.strategy != Some(RolloutStrategy::Parallel) || !is_ready(observed, first.broker) {
        return set;
    }
    let keeps_volume = |id| observed.claims.get(&id).is_none_or(|claim| !claim.terminating);
    for other in outdated[1..]
        .iter()
        .filter(|one| one.pod.rack == first.pod.rack && one.broker != controller && keeps_volume(one.broker))
    {
        set.push(other);
        if !safe::blockers(&set.iter().map(|one| one.broker).collect(), partitions, quorum).is_empty() {
            set.pop();
        }
    }
    set
}

/// Returns the first broker of the granted ticket.
pub(super) fn holder(observed: &Observed) -> Option<BrokerId> {
    observed.metadata()?.1.ticket.0.keys().next().copied()
}

/// Returns the next steps towards the `deletions` of the pods in `set`.
pub(super) fn before_deletions(
    cluster: &ValidatedCluster,
    observed: &Observed,
    set: &[&OutdatedPod<'_>],
    deletions: Vec<Step>,
) -> Vec<Step> {
    // A broker that is not ready may be the reason why no controller can grant a ticket.
    let is_needed = cluster.brokers().count() > 1 && set.iter().all(|one| one.pod.ready);
    let Some((controller, metadata)) = observed.metadata().filter(|_| is_needed) else { return deletions };
    let ticket = RestartTicket(set.iter().map(|one| (one.broker, one.pod.uid.clone())).collect());
    let is_granted = metadata.ticket == ticket;
    if !is_granted && holder(observed).is_some() {
        return release(cluster, observed);
    }
    // The request is repeated right before the deletions, because the observed state may be old by then.
    let acquire = Step::Operate(controller, Operation::AcquireTicket(ticket));
    [acquire]
        .into_iter()
        .chain(deletions.into_iter().filter(|_| is_granted && metadata.has_handed_over))
        .collect()
}

/// Releases the ticket once clients can reach its brokers, whether they have restarted or not.
pub(super) fn release(cluster: &ValidatedCluster, observed: &Observed) -> Vec<Step> {
    let Some((controller, metadata)) = observed.metadata().filter(|_| holder(observed).is_some()) else {
        return vec![];
    };
    let are_ready = cluster
        .brokers()
        .all(|(_, id)| metadata.ticket.0.get(&id).is_none_or(|old| is_reachable(observed, id, old)));
    Vec::from_iter(
        are_ready.then(|| Step::Operate(controller, Operation::ReleaseTicket(metadata.ticket.clone()))),
    )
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
    let mut pods = observed.metadata()?.1.ticket.0.iter();
    pods.find(|(id, old)| observed.pods.get(id).is_some_and(|pod| pod.ready && pod.uid != **old))
        .map(|(id, _)| *id)
}
