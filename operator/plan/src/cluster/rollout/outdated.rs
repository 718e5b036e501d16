//! The pods that have to be replaced.

use crate::{
    cluster::{BrokerAddresses, Observed, ObservedPod, ObservedStatefulSet, ValidatedCluster, ValidatedPool},
    resources::{config_hash, template_hash},
};
use klamm_types::BrokerId;

/// A pod that differs from its template.
pub(super) struct OutdatedPod<'a> {
    pub(super) pool: &'a ValidatedPool,
    pub(super) set: &'a ObservedStatefulSet,
    pub(super) broker: BrokerId,
    pub(super) pod: &'a ObservedPod,
    pub(super) reason: String,
    /// True if the broker needs a restart even with the current revision of the StatefulSet.
    pub(super) is_restart_enough: bool,
}

impl OutdatedPod<'_> {
    /// Returns true if the StatefulSet controller, which creates the next pod, knows the new template.
    pub(super) fn is_successor_known(&self) -> bool {
        let will_differ = self.pod.revision != self.set.update_revision || self.is_restart_enough;
        self.set.replacing && self.set.settled && will_differ
    }
}

/// Returns the pods that differ from their templates, in the order of their replacement: pods that are not ready or are
/// ending (first those without a process), then those of the restart ticket, then brokers that are no voters, then
/// voters, and last the active controller.
pub(super) fn outdated_pods<'a>(
    cluster: &'a ValidatedCluster,
    observed: &'a Observed,
) -> Vec<OutdatedPod<'a>> {
    let mut all: Vec<OutdatedPod<'a>> = cluster
        .brokers()
        .filter_map(|(pool, broker)| {
            let set = observed.stateful_sets.get(&cluster.names.stateful_set(&pool.name))?;
            let pod = observed.pods.get(&broker)?;
            let (reason, is_restart_enough) = match reason(cluster, pool, set, pod) {
                Some(reason) => (reason, is_restart_requested(set, pod)),
                None if BrokerAddresses::new(cluster, observed, pool, broker).are_outdated() => {
                    ("its address changed".to_owned(), true)
                }
                None => return None,
            };
            Some(OutdatedPod { pool, set, broker, pod, reason, is_restart_enough })
        })
        .collect();
    let leader = observed.quorum_leader();
    let voters = observed.quorum_members.iter().flat_map(|quorum| &quorum.voters);
    let voters: Vec<BrokerId> = voters.map(|voter| voter.broker).collect();
    all.sort_by_key(|one| {
        let is_up = one.pod.ready && !one.pod.terminating;
        let has_ticket =
            observed.metadata().is_some_and(|active| active.metadata.ticket.contains(one.broker));
        (is_up, one.pod.runs(), !has_ticket, restart_order(one.broker, leader, &voters))
    });
    all
}

/// The sort key of a running broker in a rolling restart. The active controller is last, so one election is enough.
#[must_use]
pub fn restart_order(broker: BrokerId, leader: Option<BrokerId>, voters: &[BrokerId]) -> impl Ord + use<> {
    (Some(broker) == leader, voters.contains(&broker), broker)
}

/// Returns the difference between the pod and its template. `None` if there is none. A pod that has a node keeps its old rule for the
/// distribution over nodes: that rule only concerns the scheduler.
fn reason(
    cluster: &ValidatedCluster,
    pool: &ValidatedPool,
    set: &ObservedStatefulSet,
    pod: &ObservedPod,
) -> Option<String> {
    let is_changed = pod.template_hash != template_hash(cluster, pool);
    let is_placed_otherwise = pod.spread != set.spread && pod.restart == set.restart;
    let is_older =
        set.settled && pod.revision != set.update_revision && !(is_placed_otherwise && pod.node.is_some());
    if !is_changed && !is_older && !is_restart_requested(set, pod) {
        None
    } else if is_changed && pod.image != cluster.image {
        Some(format!("the image changes to {}", cluster.image))
    } else if is_changed && pod.config_hash != config_hash(pool) {
        Some("the settings changed".to_owned())
    } else if is_changed {
        Some("the pod template changed".to_owned())
    } else if is_placed_otherwise {
        Some("no node without a broker accepts the pod".to_owned())
    } else {
        Some("a restart was requested".to_owned())
    }
}

/// Returns true if a user has requested a restart of this pod. Other pods have the same annotation as the template.
fn is_restart_requested(set: &ObservedStatefulSet, pod: &ObservedPod) -> bool {
    pod.restart.as_ref().is_some_and(|value| !value.trim().is_empty()) && pod.restart != set.restart
}
