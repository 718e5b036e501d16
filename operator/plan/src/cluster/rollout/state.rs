//! The state of a rollout. It is derived from the observed state in each reconciliation, and stored nowhere.

use super::{
    Hold, is_ending, is_part_of_outage, is_ready,
    outdated::OutdatedPod,
    ticket::{self, Permission},
};
use crate::cluster::{
    Observed, RestartTicket, Successor, ValidatedCluster, ValidatedPool, Wait,
    admission::{self, Obstacle},
    balance,
    quorum::voters::{self, VoterChange},
    removal,
    rollout::safe,
    status::was_ready,
    storage::ephemeral,
};
use klamm_types::BrokerId;
use std::collections::BTreeSet;

pub(super) enum State<'a> {
    /// All pods match their templates.
    Idle,
    /// The next pod must not stop yet.
    Blocked { next: &'a OutdatedPod<'a>, event: Wait },
    /// `batch` has the pods that restart together. `next` is the first of them.
    Restarting { next: &'a OutdatedPod<'a>, batch: Vec<&'a OutdatedPod<'a>>, stage: Stage },
    /// All pods are replaced, and the last broker is not back yet.
    Finishing { broker: BrokerId, event: Wait },
}

/// The stages of one restart, in their order.
pub(super) enum Stage {
    /// It is not known yet whether Kubernetes admits the new pod.
    Admitting,
    /// The StatefulSet controller does not know the new template yet, or the ticket of other pods is still held.
    Preparing,
    /// The active controller has to grant the ticket and to move the leaderships away.
    HandingOver(TicketRequest),
    /// The pods can be deleted. Some need no ticket.
    Deleting(Option<TicketRequest>),
    /// A pod is terminating.
    Stopping,
}

pub(super) struct TicketRequest {
    pub(super) controller: BrokerId,
    pub(super) ticket: RestartTicket,
}

impl<'a> State<'a> {
    /// Adds to `successors` the pods whose admission the state depends on.
    pub(super) fn of(
        cluster: &ValidatedCluster,
        observed: &Observed,
        outdated: &'a [OutdatedPod<'a>],
        hold: Option<Hold>,
        successors: &mut Vec<Vec<Successor>>,
    ) -> Self {
        let canary = match (hold, outdated.first()) {
            (Some(Hold::Halt), Some(next)) => return Self::Blocked { next, event: Wait::CorrectedSpec },
            (Some(Hold::Soak(canary)), _) => Some(canary),
            (Some(Hold::Halt) | None, _) => None,
        };
        let down = down_brokers(cluster, observed, outdated);
        let Some(next) = outdated.first() else {
            return Self::after_last_deletion(cluster, observed, &down, canary);
        };
        if let Err(event) = may_stop(cluster, observed, next, &down) {
            return Self::Blocked { next, event };
        }
        // Only a broker that serves clients waits for the one before it.
        if next.pod.ready {
            if let Some(canary) = canary {
                return Self::Blocked { next, event: soak(cluster, canary) };
            }
            if let Some(id) = ticket::returning_broker(observed) {
                return Self::Blocked { next, event: Wait::LeadingAgain(id) };
            }
        }
        Self::admitted(cluster, observed, next, ticket::safe_set(cluster, observed, outdated), successors)
    }

    /// Keeps those pods in the batch whose successors Kubernetes admits. A pod without a process has nothing to lose.
    fn admitted(
        cluster: &ValidatedCluster,
        observed: &Observed,
        next: &'a OutdatedPod<'a>,
        mut batch: Vec<&'a OutdatedPod<'a>>,
        successors: &mut Vec<Vec<Successor>>,
    ) -> Self {
        let is_at_stake = |one: &OutdatedPod<'_>| one.pod.runs() && !one.pod.terminating;
        let successor = |one: &OutdatedPod<'_>| Successor::newest(cluster, observed, one.pool, one.broker);
        let check = |one: &OutdatedPod<'_>| match is_at_stake(one) {
            true => admission::check(observed, successor(one).as_ref()),
            false => Ok(()),
        };

        let group =
            Vec::from_iter(batch.iter().copied().filter(|one| is_at_stake(one)).filter_map(successor));
        successors.extend(Some(group).filter(|group| !group.is_empty()));

        match check(next) {
            Err(Obstacle::NotTried) => return Self::Restarting { next, batch, stage: Stage::Admitting },
            Err(Obstacle::Refused(text)) => {
                let event = Wait::Admission { broker: next.broker, refusal: text.to_owned() };
                return Self::Blocked { next, event };
            }
            Ok(()) => batch.retain(|one| check(one).is_ok()),
        }
        Self::Restarting { next, stage: Stage::of(cluster, observed, &batch), batch }
    }

    fn after_last_deletion(
        cluster: &ValidatedCluster,
        observed: &Observed,
        down: &BTreeSet<BrokerId>,
        canary: Option<BrokerId>,
    ) -> Self {
        let is_any_pool_incomplete = cluster.pools.iter().any(|pool| is_incomplete(cluster, observed, pool));
        if is_any_pool_incomplete && let Some(&broker) = down.first() {
            Self::Finishing { broker, event: Wait::ReadyAgain(broker) }
        } else if let Some(broker) = ticket::holder(observed) {
            Self::Finishing { broker, event: Wait::LeadingAgain(broker) }
        } else if let Some(broker) = canary {
            Self::Finishing { broker, event: soak(cluster, broker) }
        } else {
            Self::Idle
        }
    }

    /// Returns true if the pool's StatefulSet needs the update strategy `OnDelete`.
    pub(super) fn is_replacing(
        &self,
        cluster: &ValidatedCluster,
        observed: &Observed,
        pool: &ValidatedPool,
    ) -> bool {
        match self {
            Self::Idle | Self::Finishing { .. } => is_incomplete(cluster, observed, pool),
            Self::Blocked { .. } | Self::Restarting { stage: Stage::Admitting, .. } => {
                was_replacing(cluster, observed, pool)
            }
            Self::Restarting { batch, .. } => {
                was_replacing(cluster, observed, pool) || batch.iter().any(|one| one.pool.name == pool.name)
            }
        }
    }
}

impl Stage {
    fn of(cluster: &ValidatedCluster, observed: &Observed, batch: &[&OutdatedPod<'_>]) -> Self {
        if batch.iter().any(|one| one.pod.terminating) {
            return Self::Stopping;
        }
        if !batch.iter().all(|one| one.is_successor_known()) {
            return Self::Preparing;
        }
        match ticket::permission(cluster, observed, batch) {
            Permission::NotNeeded => Self::Deleting(None),
            Permission::HeldByOthers => Self::Preparing,
            Permission::Pending(request) => Self::HandingOver(request),
            Permission::Granted(request) => Self::Deleting(Some(request)),
        }
    }
}

fn soak(cluster: &ValidatedCluster, canary: BrokerId) -> Wait {
    Wait::Soak { canary, seconds: cluster.soak_millis / 1000 }
}

fn was_replacing(cluster: &ValidatedCluster, observed: &Observed, pool: &ValidatedPool) -> bool {
    observed.stateful_sets.get(&cluster.names.stateful_set(&pool.name)).is_some_and(|set| set.replacing)
}

/// Returns true if pods of the pool were replaced, and some are not ready yet.
fn is_incomplete(cluster: &ValidatedCluster, observed: &Observed, pool: &ValidatedPool) -> bool {
    was_replacing(cluster, observed, pool) && pool.brokers.iter().any(|id| !is_ready(observed, *id))
}

/// Returns the brokers that are down, except the next one. An outdated pod that is not ready does not count, because it
/// may need its new template to become ready.
fn down_brokers(
    cluster: &ValidatedCluster,
    observed: &Observed,
    outdated: &[OutdatedPod<'_>],
) -> BTreeSet<BrokerId> {
    let is_down = |id: &BrokerId| {
        let is_next = outdated.first().is_some_and(|next| next.broker == *id);
        let is_outdated = outdated.iter().any(|pod| pod.broker == *id);
        !is_next && (is_ending(observed, *id) || (!is_outdated && !is_ready(observed, *id)))
    };
    cluster
        .brokers()
        .map(|(_, id)| id)
        .filter(is_down)
        .filter(|id| !removal::is_abandoned(cluster, observed, *id))
        .collect()
}

/// The error is the event that must happen before the next pod can be deleted.
fn may_stop(
    cluster: &ValidatedCluster,
    observed: &Observed,
    next: &OutdatedPod<'_>,
    down: &BTreeSet<BrokerId>,
) -> Result<(), Wait> {
    if cluster.rollout_paused {
        return Err(Wait::Unpaused);
    }
    if observed.is_claim_deleted(next.broker) {
        return Err(Wait::ClaimReplaced(next.broker));
    }
    ephemeral::may_stop(next.pool, next.broker, observed)?;
    // The restart of a single broker always has an impact, and a process that does not run is down already.
    if cluster.brokers().count() == 1 || !next.pod.runs() {
        return Ok(());
    }
    // Other brokers may need the restart of a broker that is not ready. That restart waits only for missing and
    // terminating pods.
    if let Some(id) = down.iter().find(|id| next.pod.ready || is_ending(observed, **id)) {
        return Err(Wait::InSyncAgain(*id));
    }
    let leader = observed.quorum_leader().filter(|_| !next.pod.ready || observed.controller().is_some());
    let (Some(leader), Some(quorum), Some(partitions)) =
        (leader, &observed.quorum_members, &observed.partitions)
    else {
        // The quorum of a new Cluster may need this change to elect a leader.
        let is_new = !was_ready(observed) && !next.pod.ready;
        let is_needed = is_new || is_part_of_outage(observed, next.broker);
        return if is_needed { Ok(()) } else { Err(Wait::PartitionsAndVotersReported) };
    };
    let stopped = down.iter().copied().chain([next.broker]).collect();
    let mut blockers = safe::blockers(&stopped, partitions, quorum).into_iter();
    if blockers.len() == 0 && !next.pod.ready && next.broker != leader {
        return Ok(()); // voters and topics may wait for this broker
    }
    are_changes_done(cluster, observed)?;
    match blockers.next() {
        Some(first) => Err(Wait::SafeToStop { broker: next.broker, first, more: blockers.len() }),
        None => Ok(()),
    }
}

/// If a change adds brokers and changes settings, voters and replicas are added first. They are then all up during the
/// restarts.
fn are_changes_done(cluster: &ValidatedCluster, observed: &Observed) -> Result<(), Wait> {
    match voters::next_change(cluster, observed) {
        VoterChange::Done => {}
        VoterChange::Wait(event) => return Err(event),
        VoterChange::Act(_) => return Err(Wait::VoterChange),
    }
    if balance::has_throttles(observed)
        || observed.controller().is_some_and(|one| one.reassigning_partitions > 0)
    {
        return Err(Wait::MovesEnded);
    }
    match observed.growing_topics.first() {
        Some(topic) => Err(Wait::TopicReplicas { topic: topic.clone() }),
        None => Ok(()),
    }
}
