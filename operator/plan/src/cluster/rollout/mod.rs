//! Rolling restart: replaces the pods whose template has changed, only when partitions and quorum stay available.
//!
//! Normally, the update strategy of the StatefulSets is `RollingUpdate` with a partition above all ordinals. Kubernetes then replaces no
//! pod by itself, and a pod that is lost comes back with its old revision. While pods of a pool are replaced, the strategy of its
//! StatefulSet is `OnDelete`. The next broker is computed from the observed state each time.

mod outdated;
mod ticket;

pub(super) use ticket::returning_broker;

use super::{
    Observed, Step, ValidatedCluster, ValidatedPool, balance, drain, impact, removal, retirement, safe,
    status::was_ready,
    voters::{self, VoterChange},
};
use klamm_operator_api::RolloutStatus;
use klamm_types::BrokerId;
use outdated::{OutdatedPod, outdated_pods};
use std::collections::BTreeSet;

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
    let soak = canary.map(|id| {
        (id, format!("the canary, broker {id}, to stay healthy for {} s", cluster.soak_millis / 1000))
    });
    let outdated = outdated_pods(cluster, observed);
    // An outdated pod that is not ready does not count as down, because it may need its new template to become ready.
    let is_down = |id: &BrokerId| {
        let is_next = outdated.first().is_some_and(|next| next.broker == *id);
        let is_outdated = outdated.iter().any(|pod| pod.broker == *id);
        !is_next && (is_ending(observed, *id) || (!is_outdated && !is_ready(observed, *id)))
    };
    let down: BTreeSet<BrokerId> = cluster.brokers().map(|(_, id)| id).filter(is_down).collect();
    let set_of = |pool: &ValidatedPool| observed.stateful_sets.get(&cluster.names.stateful_set(&pool.name));
    let was_replacing = |pool: &ValidatedPool| set_of(pool).is_some_and(|set| set.replacing);
    let Some(next) = outdated.first() else {
        // The last pods are replaced. The update strategy changes back when all pods of the pool are ready.
        let is_any_unready = |pool: &ValidatedPool| pool.brokers.iter().any(|id| !is_ready(observed, *id));
        let replacing: Vec<bool> =
            cluster.pools.iter().map(|pool| was_replacing(pool) && is_any_unready(pool)).collect();
        let restarting = down
            .first()
            .filter(|_| replacing.contains(&true))
            .map(|id| (*id, format!("broker {id} to be ready again")));
        let returning = ticket::holder(observed).map(|id| (id, leads_again(id)));
        let reason = previous(observed).map_or("the pod was replaced", |rollout| &rollout.reason);
        let status = restarting
            .or(returning)
            .or(soak)
            .map(|(id, event)| status(cluster, observed, reason, event, 1, id));
        return Rollout { replacing, steps: ticket::release(cluster, observed), status };
    };
    let blocker =
        blocker(cluster, observed, next, &down).or(soak.filter(|_| next.pod.ready).map(|(_, event)| event));
    let blocker = blocker.or(returning_broker(observed).filter(|_| next.pod.ready).map(leads_again));
    let set = if blocker.is_none() { ticket::safe_set(cluster, observed, &outdated) } else { vec![] };
    let replacing =
        |pool: &ValidatedPool| was_replacing(pool) || set.iter().any(|one| one.pool.name == pool.name);
    // The restart of a process that does not run has no further impact.
    let is_running = next.pod.trouble.is_none();
    let impact = if is_running { impact::of_restart(next.broker, cluster, observed) } else { None };
    let event = blocker.unwrap_or_else(|| match &impact {
        Some(impact) => format!("broker {} to stop; {impact}", next.broker),
        None => format!("broker {} to stop", next.broker),
    });
    let deletions: Option<Vec<Step>> =
        set.iter().map(|one| delete_pod(cluster, one, one.broker == next.broker, impact.clone())).collect();
    let steps = match deletions {
        Some(deletions) if !deletions.is_empty() => {
            ticket::before_deletions(cluster, observed, &set, deletions)
        }
        _ => ticket::release(cluster, observed),
    };
    Rollout {
        replacing: cluster.pools.iter().map(replacing).collect(),
        steps,
        status: Some(status(cluster, observed, &next.reason, event, outdated.len(), next.broker)),
    }
}

fn leads_again(id: BrokerId) -> String {
    format!("broker {id} to be reachable through its Service and to lead its partitions again")
}

fn previous(observed: &Observed) -> Option<&RolloutStatus> {
    observed.cluster.status.as_ref()?.rollout.as_ref()
}

/// Returns the event that must happen before the next pod can be deleted.
fn blocker(
    cluster: &ValidatedCluster,
    observed: &Observed,
    next: &OutdatedPod<'_>,
    down: &BTreeSet<BrokerId>,
) -> Option<String> {
    if cluster.rollout_paused {
        return Some("spec.rollout.pause to become false".to_owned());
    }
    if observed.claims.get(&next.broker).is_some_and(|claim| claim.terminating) {
        let id = next.broker;
        return Some(format!(
            "the volume claim of broker {id} to be replaced: it is being deleted, and its data would be lost with the pod"
        ));
    }
    if cluster.brokers().count() == 1 || next.pod.trouble.is_some() {
        return None; // The restart of a single broker always has an impact, and a process that does not run is down already.
    }
    // Other brokers may need the restart of a broker that is not ready. That restart waits only for missing and terminating pods.
    if let Some(id) = down.iter().find(|id| next.pod.ready || is_ending(observed, **id)) {
        return Some(format!("broker {id} to be ready and in sync again"));
    }
    let known = (
        observed.quorum_leader().filter(|_| !next.pod.ready || observed.controller().is_some()),
        &observed.quorum_members,
        &observed.partitions,
    );
    let (Some(leader), Some(quorum), Some(partitions)) = known else {
        // The quorum of a new Cluster may need this change to elect a leader.
        let is_new = !was_ready(observed) && !next.pod.ready;
        let event = "the metadata quorum to have a leader that reports partitions and voters";
        return (!is_new).then(|| event.to_owned());
    };
    let stopped = down.iter().copied().chain([next.broker]).collect();
    let blockers = safe::blockers(&stopped, partitions, quorum);
    if blockers.is_empty() && !next.pod.ready && next.broker != leader {
        return None; // voters and topics may wait for this broker
    }
    // If a change adds brokers and changes settings, voters and replicas are added first. They are then all up during the restarts.
    match voters::next_change(cluster, observed) {
        VoterChange::Done => {}
        VoterChange::Wait(event) => return Some(event),
        VoterChange::Act(_) => return Some("the voters to change".to_owned()),
    }
    if balance::has_throttles(observed)
        || observed.controller().is_some_and(|controller| controller.reassigning_partitions > 0)
    {
        return Some("the running moves of partitions to end".to_owned());
    }
    if let Some(topic) = observed.growing_topics.first() {
        return Some(format!("topic {topic} to have all of its replicas"));
    }
    let first = blockers.first()?;
    let others = match blockers.len() - 1 {
        0 => String::new(),
        more => format!(", and {more} more"),
    };
    Some(format!("{first}{others}, before broker {} can be restarted", next.broker))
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
    waiting_on: String,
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
        waiting_on: Some(waiting_on),
        started_at: Some(started_at.unwrap_or_else(|| observed.now.clone())),
        ..RolloutStatus::default()
    }
}

/// Returns the deletion of the pod. It waits until the StatefulSet controller knows the new template, because it creates the next pod.
fn delete_pod(
    cluster: &ValidatedCluster,
    next: &OutdatedPod<'_>,
    is_first: bool,
    impact: Option<String>,
) -> Option<Step> {
    let will_differ = next.pod.revision != next.set.update_revision || next.is_restart_enough;
    let is_known = next.set.replacing && next.set.settled && will_differ;
    (is_known && !next.pod.terminating).then(|| Step::DeletePod {
        broker: next.broker,
        pod: cluster.names.broker(&next.pool.name, next.broker),
        uid: next.pod.uid.clone(),
        resource_version: next.pod.resource_version.clone(),
        evict: next.pod.ready && is_first,
        reason: next.reason.clone(),
        impact,
    })
}
