//! The invariants of a rollout. `docs/internals/rollouts.md` says why they hold.
//!
//! The checks read the finished plan and the observed state, not the rollout's own state, so that a wrong state cannot
//! hide its wrong steps.

use super::{is_part_of_outage, is_ready, ticket};
use crate::{
    Kind,
    cluster::{
        Observed, ObservedPod, Operation, Plan, RestartTicket, Step, Successor, ValidatedCluster, admission,
        backup::restore, removal, rollout::safe, status::was_ready,
    },
};
use klamm_operator_api::RolloutStrategy;
use klamm_types::BrokerId;
use std::collections::BTreeMap;

/// An invariant that a plan violates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Invariant {
    /// A paused rollout deletes no pod and requests no ticket.
    Pause,
    /// A deletion names the observed pod, and Kubernetes will create its successor from the current template.
    Successor,
    /// No running pod stops and no volume is replaced, unless Kubernetes admits the pod that follows.
    Admission,
    /// No pod is deleted while its volume claim is being deleted.
    Volume,
    /// Partitions and quorum stay available.
    Availability,
    /// Ready pods are deleted under a ticket for exactly these pods, and no second ticket is requested.
    Ticket,
    /// A plan deletes one pod, with the strategy Parallel pods of one rack, or pods that were copied from another
    /// namespace. The first ready one is evicted.
    Batch,
}

struct Deletion<'a> {
    broker: BrokerId,
    pod: &'a ObservedPod,
    evict: bool,
}

/// Checks the restarts of a plan. [`plan`](crate::cluster::plan) calls it in debug builds.
///
/// # Errors
/// Returns the first invariant that the plan violates.
pub fn check_invariants(
    cluster: &ValidatedCluster,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), Invariant> {
    let observed = &*restore::view_for_rollout(cluster, observed);
    let require = |holds: bool, invariant| if holds { Ok(()) } else { Err(invariant) };
    let deletions = deletions(observed, plan).ok_or(Invariant::Successor)?;
    let requested = requested_ticket(plan);
    require(!cluster.rollout_paused || (deletions.is_empty() && requested.is_none()), Invariant::Pause)?;
    require(
        deletions.iter().all(|one| has_successor(one.broker, cluster, observed, plan)),
        Invariant::Successor,
    )?;
    require(plan.steps.iter().all(|step| is_admitted(step, cluster, observed)), Invariant::Admission)?;
    let keeps_volume = |one: &Deletion<'_>| !observed.is_claim_deleted(one.broker);
    require(deletions.iter().all(keeps_volume), Invariant::Volume)?;
    require(is_one_batch(&deletions, cluster), Invariant::Batch)?;
    require(stays_available(&deletions, cluster, observed), Invariant::Availability)?;
    require(follows_ticket(&deletions, requested, cluster, observed), Invariant::Ticket)
}

/// Returns `None` if a deletion names another pod than the observed one.
fn deletions<'a>(observed: &'a Observed, plan: &Plan) -> Option<Vec<Deletion<'a>>> {
    let mut all = vec![];
    for step in &plan.steps {
        if let Step::DeletePod { broker, uid, evict, .. } = step {
            let pod = observed.pods.get(broker).filter(|pod| pod.uid == *uid && !pod.terminating)?;
            all.push(Deletion { broker: *broker, pod, evict: *evict });
        }
    }
    Some(all)
}

/// Returns the ticket that the plan requests before its first deletion.
fn requested_ticket(plan: &Plan) -> Option<&RestartTicket> {
    plan.steps.iter().take_while(|step| !matches!(step, Step::DeletePod { .. })).find_map(|step| match step {
        Step::Operate(_, Operation::AcquireTicket(ticket)) => Some(ticket),
        _ => None,
    })
}

fn has_successor(broker: BrokerId, cluster: &ValidatedCluster, observed: &Observed, plan: &Plan) -> bool {
    let pool = cluster.brokers().find(|(_, id)| *id == broker);
    let set = pool.and_then(|(pool, _)| observed.stateful_sets.get(&cluster.names.stateful_set(&pool.name)));
    set.is_some_and(|set| set.replacing && set.settled)
        && plan.apply.iter().all(|resource| resource.kind != Kind::StatefulSet)
        && !plan.steps.iter().any(|step| matches!(step, Step::DeleteStatefulSet { .. }))
}

fn is_admitted(step: &Step, cluster: &ValidatedCluster, observed: &Observed) -> bool {
    let none = BTreeMap::new();
    let (broker, claims) = match step {
        Step::DeletePod { broker, .. } if observed.pods.get(broker).is_some_and(ObservedPod::runs) => {
            (*broker, &none)
        }
        Step::Relocate { broker, claims, .. } | Step::ReplaceVolume { broker, claims, .. } => {
            (*broker, claims)
        }
        _ => return true,
    };

    let successor = cluster.brokers().find(|(_, id)| *id == broker).and_then(|(pool, _)| {
        let set = cluster.names.stateful_set(&pool.name);
        let revision = Some(observed.stateful_sets.get(&set)?.revision_of_lost_pod().to_owned());
        Some(Successor { set, broker, revision, claims: claims.keys().cloned().collect() })
    });
    admission::check(observed, successor.as_ref()).is_ok()
}

fn is_one_batch(deletions: &[Deletion<'_>], cluster: &ValidatedCluster) -> bool {
    let Some((first, others)) = deletions.split_first() else { return true };
    if deletions.iter().all(|one| one.pod.is_foreign) {
        return true;
    }
    let is_parallel = cluster.strategy == Some(RolloutStrategy::Parallel) && first.evict;
    first.evict == first.pod.ready
        && others.iter().all(|one| is_parallel && !one.evict && one.pod.rack == first.pod.rack)
}

fn stays_available(deletions: &[Deletion<'_>], cluster: &ValidatedCluster, observed: &Observed) -> bool {
    let running =
        || deletions.iter().filter(|one| one.pod.runs() && !is_part_of_outage(observed, one.broker));
    let is_any_ready = running().any(|one| one.pod.ready);
    let may_serve = is_any_ready || (was_ready(observed) && running().next().is_some());
    if cluster.brokers().count() == 1 || !may_serve {
        return true;
    }
    let (Some(partitions), Some(quorum)) = (&observed.partitions, &observed.quorum_members) else {
        return false;
    };
    let stopped = deletions.iter().map(|one| one.broker).collect();
    let is_awaited = |id| !is_ready(observed, id) && !removal::is_abandoned(cluster, observed, id);
    !(is_any_ready && cluster.brokers().any(|(_, id)| is_awaited(id)))
        && safe::blockers(&stopped, partitions, quorum).is_empty()
}

fn follows_ticket(
    deletions: &[Deletion<'_>],
    requested: Option<&RestartTicket>,
    cluster: &ValidatedCluster,
    observed: &Observed,
) -> bool {
    let Some(metadata) = observed.metadata().map(|active| active.metadata) else {
        return requested.is_none();
    };
    if ticket::holder(observed).is_some() && requested.is_some_and(|ticket| *ticket != metadata.ticket) {
        return false;
    }
    if cluster.brokers().count() == 1 || deletions.iter().all(|one| !one.pod.ready) {
        return true;
    }
    let needed = RestartTicket(deletions.iter().map(|one| (one.broker, one.pod.uid.clone())).collect());
    metadata.ticket == needed && metadata.has_handed_over && requested == Some(&needed)
}
