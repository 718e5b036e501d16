//! Rolling restart: replaces the pods whose template has changed, only when partitions and quorum stay available.
//!
//! Normally, the update strategy of the StatefulSets is `RollingUpdate` with a partition above all ordinals. Kubernetes then replaces no
//! pod by itself, and a pod that is lost comes back with its old revision. While pods of a pool are replaced, the strategy of its
//! StatefulSet is `OnDelete`. The next broker is computed from the observed state each time.
//!
//! `docs/internals/rollouts.md` has the diagram of the states, the invariants and the argument why they hold.

mod invariants;
mod outdated;
mod state;
mod ticket;

pub use invariants::{Invariant, check_invariants};
pub(super) use ticket::returning_broker;

use super::{Observed, Operation, Step, ValidatedCluster, Wait, drain, impact, removal, retirement};
use klamm_operator_api::RolloutStatus;
use klamm_types::BrokerId;
use outdated::{OutdatedPod, outdated_pods};
use state::{Stage, State, TicketRequest};

/// The next part of a rolling restart.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Rollout {
    /// For each pool: true while its pods are replaced, with the update strategy OnDelete.
    pub(super) replacing: Vec<bool>,
    pub(super) steps: Vec<Step>,
    /// Progress for the Cluster's status. `None` if no broker has to be restarted.
    pub(super) status: Option<RolloutStatus>,
}

/// Returns true if the plan depends on the partitions: pods or volumes are replaced, or brokers may be removed.
#[must_use]
pub fn needs_partitions(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    is_rolling(cluster, observed)
        || drain::blocker(cluster, observed).is_some()
        || !removal::leaving(cluster, observed).is_empty()
        || retirement::claims(cluster, observed).next().is_some()
}

/// Returns true if pods have to be replaced or are being replaced.
#[must_use]
pub fn is_rolling(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    let is_replacing = || observed.stateful_sets.values().any(|set| set.replacing);
    !cluster.rollout_paused && (!outdated_pods(cluster, observed).is_empty() || is_replacing())
}

/// `canary` is the broker whose soak has not ended.
pub(super) fn next(cluster: &ValidatedCluster, observed: &Observed, canary: Option<BrokerId>) -> Rollout {
    let outdated = outdated_pods(cluster, observed);
    let state = State::of(cluster, observed, &outdated, canary);
    let status = match &state {
        State::Idle => None,
        State::Blocked { next, event } => {
            Some(status(cluster, observed, &next.reason, event, outdated.len(), next.broker))
        }
        State::Restarting { next, .. } => {
            let event = Wait::Stop { broker: next.broker, impact: impact(cluster, observed, next) };
            Some(status(cluster, observed, &next.reason, &event, outdated.len(), next.broker))
        }
        State::Finishing { broker, event } => {
            let reason = previous(observed).map_or("the pod was replaced", |rollout| &rollout.reason);
            Some(status(cluster, observed, reason, event, 1, *broker))
        }
    };
    Rollout {
        replacing: cluster.pools.iter().map(|pool| state.is_replacing(cluster, observed, pool)).collect(),
        steps: steps(cluster, observed, state),
        status,
    }
}

fn steps(cluster: &ValidatedCluster, observed: &Observed, state: State<'_>) -> Vec<Step> {
    let acquire =
        |request: TicketRequest| Step::Operate(request.controller, Operation::AcquireTicket(request.ticket));
    match state {
        State::Restarting { stage: Stage::HandingOver(request), .. } => vec![acquire(request)],
        // The request is repeated right before the deletions, because the observed state may be old by then.
        State::Restarting { stage: Stage::Deleting(request), next, batch } => {
            let impact = impact(cluster, observed, next);
            let deletions =
                batch.iter().map(|one| delete_pod(cluster, one, one.broker == next.broker, impact.clone()));
            request.map(acquire).into_iter().chain(deletions).collect()
        }
        State::Restarting { stage: Stage::Preparing | Stage::Stopping, .. }
        | State::Idle
        | State::Blocked { .. }
        | State::Finishing { .. } => ticket::release(cluster, observed),
    }
}

/// The restart of a process that does not run has no further impact.
fn impact(cluster: &ValidatedCluster, observed: &Observed, next: &OutdatedPod<'_>) -> Option<String> {
    impact::of_restart(next.broker, cluster, observed).filter(|_| next.pod.trouble.is_none())
}

fn previous(observed: &Observed) -> Option<&RolloutStatus> {
    observed.cluster.status.as_ref()?.rollout.as_ref()
}

pub(super) fn are_all_ready(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    cluster.brokers().all(|(_, id)| is_ready(observed, id))
}

/// Returns true if all voters are ready, so that the voters can change although pods have to be replaced.
pub(super) fn are_voters_ready(observed: &Observed) -> bool {
    observed
        .quorum_members
        .iter()
        .flat_map(|quorum| &quorum.voters)
        .all(|voter| is_ready(observed, voter.broker))
}

pub(super) fn is_ready(observed: &Observed, id: BrokerId) -> bool {
    observed.pods.get(&id).is_some_and(|pod| pod.ready && !pod.terminating)
}

/// Returns true if the broker has no pod or its pod is being deleted, by the operator or somebody else. Such a pod can still be ready and
/// in sync for some seconds.
fn is_ending(observed: &Observed, id: BrokerId) -> bool {
    observed.pods.get(&id).is_none_or(|pod| pod.terminating)
}

fn status(
    cluster: &ValidatedCluster,
    observed: &Observed,
    reason: &str,
    event: &Wait,
    outdated: usize,
    current: BrokerId,
) -> RolloutStatus {
    let started_at = previous(observed).and_then(|rollout| rollout.started_at.clone());
    let total = cluster.brokers().count();
    RolloutStatus {
        reason: reason.to_owned(),
        done: i32::try_from(total.saturating_sub(outdated)).unwrap_or(i32::MAX),
        total: i32::try_from(total).unwrap_or(i32::MAX),
        current: Some(current.0),
        waiting_on: Some(event.to_string()),
        started_at: Some(started_at.unwrap_or_else(|| observed.now.clone())),
        ..RolloutStatus::default()
    }
}

fn delete_pod(
    cluster: &ValidatedCluster,
    next: &OutdatedPod<'_>,
    is_first: bool,
    impact: Option<String>,
) -> Step {
    Step::DeletePod {
        broker: next.broker,
        pod: cluster.names.broker(&next.pool.name, next.broker),
        uid: next.pod.uid.clone(),
        resource_version: next.pod.resource_version.clone(),
        evict: next.pod.ready && is_first,
        reason: next.reason.clone(),
        impact,
    }
}
