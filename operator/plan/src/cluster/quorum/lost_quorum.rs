//! Continues a Cluster whose quorum is lost, after a user has set the annotation `klamm.dev/accept-data-loss`.
//!
//! One broker with its old volume becomes the only voter. Replicas on old volumes then get the partitions without a leader. The empty
//! volumes are formatted last, so that an empty replica never wins against one with records.

use super::{formation::Formation, known_voters, roles};
use crate::{
    Reason, Refusal,
    cluster::{Observed, Operation, Step, ValidatedCluster, Wait, backup, status::problem::answers},
};
use klamm_operator_api::{Role, annotation::ACCEPT_DATA_LOSS};
use klamm_types::BrokerId;
use std::borrow::Cow;

pub(in crate::cluster) const NO_LEADER_REMEDY: &str = "A majority of the voters must run, and all nodes must reach them on port \
    9090: check their logs, DNS and the NetworkPolicies. If that majority has lost its volumes, restore them, or set \
    the annotation klamm.dev/accept-data-loss to status.clusterId";

fn annotation(observed: &Observed) -> Option<&String> {
    observed.cluster.metadata.annotations.as_ref()?.get(ACCEPT_DATA_LOSS)
}

fn confirmed_cluster_id(observed: &Observed) -> Option<&String> {
    annotation(observed).filter(|id| observed.quorum.as_ref().is_some_and(|quorum| quorum.cluster_id == **id))
}

pub(in crate::cluster) fn is_loss_accepted(observed: &Observed) -> bool {
    confirmed_cluster_id(observed).is_some()
}

/// Returns an error until the annotation is removed, because it would also accept the next loss.
pub(in crate::cluster) fn needless_annotation(observed: &Observed, is_formed: bool) -> Option<Refusal> {
    let problem = match confirmed_cluster_id(observed) {
        None => "its value must be status.clusterId",
        Some(_) if is_formed => "the metadata quorum works, so remove the annotation",
        Some(_) => return None,
    };
    annotation(observed).map(|_| {
        Refusal::new(Reason::InvalidSpec, format!("metadata.annotations[{ACCEPT_DATA_LOSS}]: {problem}"))
    })
}

/// Returns `formation` unchanged without the annotation.
pub(in crate::cluster) fn recover(
    cluster: &ValidatedCluster,
    observed: &Observed,
    formation: Result<Formation, Refusal>,
) -> Result<Formation, Refusal> {
    let Some(cluster_id) = confirmed_cluster_id(observed) else { return formation };
    match (formation, observed.metadata().map(|active| active.id)) {
        (Err(refusal), _) if refusal.reason == Reason::QuorumLost => {
            choose_voter(cluster, observed, cluster_id)
        }
        // Without a current record of the voters, only the user knows that the empty volumes were a majority.
        (Ok(Formation::Wait(Wait::QuorumLeader)), _)
            if (known_voters::read(observed).is_empty() || is_overdue(observed))
                && !with_empty_volumes(observed).is_empty() =>
        {
            choose_voter(cluster, observed, cluster_id)
        }
        (Ok(Formation::Act(mut steps)), controller)
            if matches!(steps.first(), Some(Step::Format { is_voter: false, .. })) =>
        {
            let all_serve = answers(observed).all(|broker| broker.serving || broker.cluster_id.is_none());
            let Some(controller) = controller.filter(|_| all_serve) else {
                return Ok(Formation::Wait(Wait::SurvivorsServing));
            };
            steps.insert(
                0,
                Step::Operate(
                    controller,
                    Operation::ElectSurvivingReplicas { lost: with_empty_volumes(observed) },
                ),
            );
            Ok(Formation::Act(steps))
        }
        (other, _) => other,
    }
}

/// The record lacks the last change of the voters if the quorum was lost right after it. No election takes this long.
fn is_overdue(observed: &Observed) -> bool {
    let stalled = backup::condition(&observed.cluster, "Stalled");
    stalled.is_some_and(|stalled| stalled.message.contains(NO_LEADER_REMEDY))
}

fn with_empty_volumes(observed: &Observed) -> Vec<BrokerId> {
    observed
        .brokers
        .keys()
        .copied()
        .filter(|id| observed.broker(*id).is_some_and(|broker| broker.cluster_id.is_none()))
        .collect()
}

/// Chooses the voter with the longest metadata log. An observer is chosen only if no voter has survived, because voters look for a
/// leader only among voters.
fn choose_voter(
    cluster: &ValidatedCluster,
    observed: &Observed,
    cluster_id: &str,
) -> Result<Formation, Refusal> {
    let empty = with_empty_volumes(observed);
    let (voters, mut candidates) = (known_voters::read(observed), vec![]);
    for (pool, id) in cluster.brokers().filter(|(_, id)| !empty.contains(id)) {
        let Some((broker, metadata)) =
            observed.broker(id).and_then(|broker| Some((broker, broker.metadata.as_ref()?)))
        else {
            return Ok(Formation::Wait(Wait::MetadataLogEnd(id)));
        };
        let is_voter = voters.get(&id) == Some(&broker.directory_id);
        candidates.push((is_voter, metadata.log_end, roles::can_vote(observed, id), id, &pool.name));
    }

    let step = match candidates.into_iter().max() {
        Some((_, _, true, id, _)) => Some(Step::Operate(id, Operation::BecomeOnlyVoter)),
        Some((_, _, false, id, pool)) => {
            let message = format!(
                "no voter has kept its volume. Broker {id} has the longest copy of the metadata log, but is not a \
                 controller: add that role to spec.pools[{pool}].roles, and its pods restart with it"
            );
            return Err(Refusal::new(Reason::QuorumLost, message));
        }
        None => {
            let first = cluster.with_role(Role::Controller).map(|(_, id)| id).min();
            first.map(|broker| Step::Format { broker, cluster_id: cluster_id.to_owned(), is_voter: true })
        }
    };
    Ok(Formation::Act(Vec::from_iter(step)))
}

/// Lets the rollout restart the brokers that must become controllers before a lost quorum can continue. It waits for a
/// quorum before it stops a pod that runs, so these count as stopped. An ephemeral one would lose its metadata log.
pub(in crate::cluster) fn stop_future_controllers(
    cluster: &ValidatedCluster,
    observed: &mut Cow<'_, Observed>,
) {
    if !is_loss_accepted(observed) || observed.controller().is_some() {
        return;
    }

    for (_, id) in cluster.with_role(Role::Controller).filter(|(pool, _)| !pool.storage.is_ephemeral) {
        if !roles::can_vote(observed, id)
            && let Some(pod) = observed.to_mut().pods.get_mut(&id)
        {
            pod.ready = false;
            pod.trouble = Some("it must become a controller, because the quorum is lost".to_owned());
        }
    }
}
