//! Rolling restart: replaces the pods whose template has changed, only when partitions and quorum stay available.
//!
//! Normally, the update strategy of the StatefulSets is `RollingUpdate` with a partition above all ordinals. Kubernetes then replaces no
//! pod by itself, and a pod that is lost comes back with its old revision. While pods of a pool are replaced, the strategy of its
//! StatefulSet is `OnDelete`. The next broker is computed from the observed state each time.
//!
//! `docs/internals/rollouts.md` has the diagram of the states, the invariants and the argument why they hold.

pub(super) mod canary;
pub(super) mod disruption;
pub(super) mod drain;
pub(super) mod eviction;
pub(super) mod impact;
mod invariants;
mod outdated;
pub(super) mod safe;
mod state;
mod ticket;
pub(super) mod upgrade;
pub(super) mod version;

pub use invariants::{Invariant, check_invariants};
pub use outdated::restart_order;
pub(super) use ticket::returning_broker;

use super::{
    Observed, Operation, Step, Successor, ValidatedCluster, ValidatedPool, Wait,
    admission::{self, MissingPod},
    backup::restore,
    quorum::retirement,
    removal,
    status::problem::{age_millis, answers},
};
use crate::{Reason, Refusal};
use klamm_operator_api::RolloutStatus;
use klamm_types::BrokerId;
use outdated::{OutdatedPod, outdated_pods};
use state::{Stage, State, TicketRequest};

/// Time without readiness after which a pod of a quorum without a leader may be replaced.
const OUTAGE_MILLIS: u64 = 30_000;

/// The next part of a rolling restart.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Rollout {
    /// For each pool: true while its pods are replaced, with the update strategy OnDelete.
    pub(super) replacing: Vec<bool>,
    pub(super) steps: Vec<Step>,
    /// Progress for the Cluster's status. `None` if no broker has to be restarted.
    pub(super) status: Option<RolloutStatus>,
    pub(super) waiting_on: Option<Wait>,
    /// See [`Plan::successors`](super::Plan::successors).
    pub(super) successors: Vec<Vec<Successor>>,
}

impl Rollout {
    /// Returns an error if the next pod keeps running because Kubernetes would refuse its successor.
    pub(super) fn refusal(&self, cluster: &ValidatedCluster) -> Option<Refusal> {
        let Some(Wait::Admission { broker, refusal }) = &self.waiting_on else { return None };
        let message = format!(
            "The operator does not restart {}, because Kubernetes would refuse its new pod: {refusal}. {}",
            cluster.node_name(*broker),
            admission::REMEDY
        );
        Some(Refusal::new(Reason::Refused, message))
    }
}

/// The reason why a rollout waits although its next pod could stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Hold {
    /// This canary has not soaked yet. Only ready pods wait for it.
    Soak(BrokerId),
    /// No further pod may get the new template, not even a lost one, until the user acts.
    Halt,
}

/// Returns true if the plan depends on the partitions: pods or volumes are replaced, or brokers may be removed.
#[must_use]
pub fn needs_partitions(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    is_rolling(cluster, observed)
        || drain::blockers(cluster, observed).next().is_some()
        || cluster.accepted.spread_record.has_vacancy()
        || !removal::leaving(cluster, observed).is_empty()
        || retirement::claims(cluster, observed).next().is_some()
}

/// Returns true if pods have to be replaced or are being replaced.
#[must_use]
pub fn is_rolling(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    let is_replacing = || observed.stateful_sets.values().any(|set| set.replacing);
    !cluster.rollout_paused && (!outdated_pods(cluster, observed).is_empty() || is_replacing())
}

pub(super) fn next(cluster: &ValidatedCluster, observed: &Observed, hold: Option<Hold>) -> Rollout {
    let observed = &*restore::view_for_rollout(cluster, observed);
    let outdated = outdated_pods(cluster, observed);
    let mut successors = vec![];
    let state = State::of(cluster, observed, &outdated, hold, &mut successors);
    let current = match &state {
        State::Idle => None,
        State::Blocked { next, event } => Some((next.reason.as_str(), next.broker, event.clone())),
        State::Restarting { next, .. } => {
            let event = Wait::Stop { broker: next.broker, impact: impact(cluster, observed, next) };
            Some((next.reason.as_str(), next.broker, event))
        }
        State::Finishing { broker, event } => {
            let reason = previous(observed).map_or("the pod was replaced", |rollout| &rollout.reason);
            Some((reason, *broker, event.clone()))
        }
    };

    let left = outdated.len().max(1); // the last broker counts until it is back
    let status =
        current.as_ref().map(|(reason, id, event)| status(cluster, observed, reason, event, left, *id));
    let waiting_on = current.map(|(_, _, event)| event);

    let is_replacing = |pool: &ValidatedPool| {
        let missing = MissingPod::find(cluster, observed, pool);
        let needs_newest = missing.as_ref().and_then(|pod| pod.needs_newest(cluster, observed));
        successors.extend(missing.into_iter().flat_map(|pod| [vec![pod.older], vec![pod.newest]]));

        hold != Some(Hold::Halt)
            && needs_newest.unwrap_or_else(|| state.is_replacing(cluster, observed, pool))
    };
    let replacing = cluster.pools.iter().map(is_replacing).collect();
    Rollout { replacing, steps: steps(cluster, observed, state), status, waiting_on, successors }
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
        State::Restarting { stage: Stage::Admitting | Stage::Preparing | Stage::Stopping, .. }
        | State::Idle
        | State::Blocked { .. }
        | State::Finishing { .. } => ticket::release(cluster, observed),
    }
}

/// The restart of a process that does not run has no further impact.
fn impact(cluster: &ValidatedCluster, observed: &Observed, next: &OutdatedPod<'_>) -> Option<String> {
    impact::of_restart(next.broker, cluster, observed).filter(|_| next.pod.runs())
}

fn previous(observed: &Observed) -> Option<&RolloutStatus> {
    observed.cluster.status.as_ref()?.rollout.as_ref()
}

pub(super) fn are_all_ready(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    cluster.brokers().all(|(_, id)| is_ready(observed, id))
}

pub(super) fn is_ready(observed: &Observed, id: BrokerId) -> bool {
    observed.pods.get(&id).is_some_and(|pod| pod.ready && !pod.terminating)
}

/// Returns true if the pod has not been ready for longer than an election takes, and the quorum has no leader. Its
/// restart then takes nothing from clients, and its new template may be what the quorum needs.
fn is_part_of_outage(observed: &Observed, id: BrokerId) -> bool {
    let Some(pod) = observed.pods.get(&id).filter(|pod| !pod.ready) else { return false };
    let is_overdue =
        pod.unready_since.as_ref().is_some_and(|since| age_millis(observed, since) >= OUTAGE_MILLIS);
    // A restart would lose the progress of a log recovery.
    let is_recovering = observed.broker(id).is_some_and(|broker| broker.recovery.is_some());
    // An operator that reaches no broker knows nothing about a quorum whose pods are ready.
    let is_informed = answers(observed).next().is_some() || observed.pods.values().all(|pod| !pod.ready);
    let has_leader = observed.controller().is_some() || observed.quorum_members.is_some();
    is_overdue && !is_recovering && is_informed && !has_leader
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
        waiting_on: Some(event.text(cluster)),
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
