//! Chooses the voters of the metadata quorum and changes them one at a time (KIP-853).
//!
//! 1. A voter whose volume was replaced is removed, because a node has only one vote.
//! 2. New voters are added when they have caught up. That keeps a majority, whoever else is down.
//! 3. Until they can, a leaving node makes up an even number, so that the quorum tolerates a failure meanwhile.
//! 4. Surplus voters are removed, those that are down first. A live one only goes if the rest has a live majority.
//!
//! Each step waits for a voter that has just stopped, but not for one that is gone.

use super::roles;
use crate::cluster::{
    Observed, ObservedMember, ObservedQuorum, Step, ValidatedCluster, Wait, removal, rollout::is_ready,
    status,
};
use klamm_operator_api::Role;
use klamm_types::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

/// More than five voters make the quorum slower without making it much safer.
const VOTERS_MAX: usize = 5;

/// Chooses the largest possible odd number of voters up to five, spread over racks. Current voters stay if possible, because each change
/// is a risk.
#[must_use]
pub fn choose_voters(
    eligible: &BTreeMap<BrokerId, Option<String>>,
    current: &BTreeSet<BrokerId>,
) -> BTreeSet<BrokerId> {
    let count = match eligible.len().min(VOTERS_MAX) {
        0 => return BTreeSet::new(),
        count if count % 2 == 0 => count - 1,
        count => count,
    };
    let mut chosen: BTreeSet<BrokerId> =
        current.iter().copied().filter(|id| eligible.contains_key(id)).collect();
    // If some brokers have racks, a broker without one is not scheduled yet and is chosen last. If no broker has a rack, each counts as
    // a rack of its own.
    let has_racks = eligible.values().any(Option::is_some);
    let rack_sharers = |chosen: &BTreeSet<BrokerId>, id: BrokerId| match &eligible[&id] {
        Some(rack) => chosen.iter().filter(|other| eligible[other].as_ref() == Some(rack)).count(),
        None if has_racks => chosen.len(),
        None => usize::from(chosen.contains(&id)),
    };
    while chosen.len() > count {
        let removed = chosen.iter().copied().max_by_key(|id| (rack_sharers(&chosen, *id), *id));
        removed.map(|id| chosen.remove(&id));
    }
    while chosen.len() < count {
        let others = eligible.keys().copied().filter(|id| !chosen.contains(id));
        let added = others.min_by_key(|id| (rack_sharers(&chosen, *id), *id));
        added.map(|id| chosen.insert(id));
    }
    chosen
}

/// The next change of the voters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::cluster) enum VoterChange {
    /// The step to carry out now.
    Act(Step),
    /// The event to wait for.
    Wait(Wait),
    /// The voters are the desired ones.
    Done,
}

pub(in crate::cluster) fn next_change(cluster: &ValidatedCluster, observed: &Observed) -> VoterChange {
    if cluster.is_on_trial() {
        return VoterChange::Done; // the quorum is static
    }
    let Some(quorum) = &observed.quorum_members else {
        // A failed request must neither end a change in the status nor begin one.
        return if cluster.brokers().count() > 1 && status::was_reconciling(observed) {
            VoterChange::Wait(Wait::VotersReported)
        } else {
            VoterChange::Done
        };
    };
    let current: BTreeSet<BrokerId> = quorum.voters.iter().map(|voter| voter.broker).collect();
    let rack = |id: BrokerId| observed.pods.get(&id).and_then(|pod| pod.rack.clone());
    let mut leaving = removal::leaving(cluster, observed);
    leaving.extend(roles::resigning_nodes(cluster, &observed.cluster.spec));
    let staying = cluster.with_role(Role::Controller).map(|(_, id)| id).filter(|id| !leaving.contains(id));
    let eligible = staying.map(|id| (id, rack(id))).collect();
    let eligible = without_gone_surplus(eligible, &current, quorum);
    let desired = crate::cluster::spread::spread_voters(observed, &eligible, &current);
    let lost = quorum.voters.iter().find(|voter| is_lost(observed, voter));
    let down = quorum.restarting_voter(|voter| is_lost(observed, voter));

    // Future voters that need a restart first are no change yet: the rollout would wait for it, and it for the rollout.
    // The present voters stay until then.
    let restarting = cluster.pools.iter().filter(|pool| roles::awaits_restart(pool, observed));
    let restarting: BTreeSet<BrokerId> = restarting.flat_map(|pool| pool.brokers.iter().copied()).collect();
    let (later, joining): (Vec<BrokerId>, Vec<BrokerId>) =
        desired.difference(&current).partition(|id| restarting.contains(id));
    if let Some(lost) = lost {
        return remove_voter(observed, quorum, lost);
    }

    if joining.is_empty() && later.is_empty() {
        // The active controller leaves last, so that a move of the quorum needs one election.
        let surplus = quorum.voters.iter().filter(|voter| !desired.contains(&voter.broker));
        let next =
            surplus.min_by_key(|voter| (voter.is_live(), Some(voter.broker) == observed.quorum_leader()));
        return next.map_or(VoterChange::Done, |voter| remove_voter(observed, quorum, voter));
    }

    let addition = joining.first().map(|first| add_voter(observed, quorum, &joining, *first, down));
    let stand_in = leaving.difference(&current).find(|id| {
        current.len().is_multiple_of(2)
            && cluster.with_role(Role::Controller).any(|(_, other)| other == **id)
            && caught_up_directory(observed, quorum, **id).is_some()
    });
    match (addition, stand_in) {
        (None | Some(VoterChange::Wait(_)), Some(id)) => add_voter(observed, quorum, &[*id], *id, down),
        (addition, _) => addition.unwrap_or(VoterChange::Done),
    }
}

/// Lets a quorum that shrinks drop the voters that are gone.
fn without_gone_surplus(
    mut eligible: BTreeMap<BrokerId, Option<String>>,
    current: &BTreeSet<BrokerId>,
    quorum: &ObservedQuorum,
) -> BTreeMap<BrokerId, Option<String>> {
    let count = choose_voters(&eligible, current).len();
    for voter in quorum.voters.iter().filter(|voter| voter.is_gone()) {
        if current.iter().filter(|id| eligible.contains_key(id)).count() > count {
            eligible.remove(&voter.broker);
        }
    }
    eligible
}

fn remove_voter(observed: &Observed, quorum: &ObservedQuorum, removed: &ObservedMember) -> VoterChange {
    match quorum.awaited_before_removal(removed.broker, |voter| is_lost(observed, voter)) {
        Some(voter) => VoterChange::Wait(Wait::VoterBeforeRemoval { voter, removed: removed.broker }),
        None => VoterChange::Act(Step::RemoveVoter {
            broker: removed.broker,
            directory: removed.directory.clone(),
        }),
    }
}

/// Adds the next of the `joining` brokers when it has caught up. An even number of voters tolerates no more failures than the odd number
/// below it, so the first of two voters is only added when the second has caught up too.
fn add_voter(
    observed: &Observed,
    quorum: &ObservedQuorum,
    joining: &[BrokerId],
    first: BrokerId,
    down: Option<BrokerId>,
) -> VoterChange {
    if let Some(down) = down {
        return VoterChange::Wait(Wait::VoterBeforeAddition { voter: down, added: first });
    }
    let directory = |id: &BrokerId| caught_up_directory(observed, quorum, *id);
    let (ready, late): (Vec<BrokerId>, Vec<BrokerId>) =
        joining.iter().copied().partition(|id| directory(id).is_some());
    let needed = if quorum.voters.len().is_multiple_of(2) { 1 } else { joining.len().min(2) };
    let next = ready.first().filter(|_| ready.len() >= needed);
    match next.and_then(|id| Some((*id, directory(id)?))) {
        Some((broker, directory)) => VoterChange::Act(Step::AddVoter { broker, directory }),
        None => {
            let late = late.first().unwrap_or(&first);
            VoterChange::Wait(Wait::ObserverCaughtUp(*late))
        }
    }
}

/// Returns true if the voter's broker has another log directory now. Such a voter never comes back.
fn is_lost(observed: &Observed, voter: &ObservedMember) -> bool {
    let broker = observed.broker(voter.broker);
    let directory = broker.and_then(|broker| broker.directory_id.as_ref());
    directory.is_some_and(|directory| *directory != voter.directory)
}

/// Returns true if the quorum tolerates an eviction at a time when all pods are ready. A broker with a new volume becomes ready before it
/// has its vote again. A single voter never has a substitute, so it may stop.
pub(crate) fn has_spare_voter(observed: &Observed, quorum: &ObservedQuorum) -> bool {
    let votes_when_ready = |voter: &&ObservedMember| {
        let has_log = observed
            .broker(voter.broker)
            .is_none_or(|broker| broker.directory_id.as_ref() == Some(&voter.directory));
        has_log && (voter.is_live() || !is_ready(observed, voter.broker))
    };
    let all = quorum.voters.len();
    all == 1 || quorum.voters.iter().filter(votes_when_ready).count() > all / 2 + 1
}

/// Returns true if no voter may be in the middle of a restart.
pub(in crate::cluster) fn are_ready_or_gone(observed: &Observed) -> bool {
    let mut voters = observed.quorum_members.iter().flat_map(|quorum| &quorum.voters);
    voters.all(|voter| is_ready(observed, voter.broker) || voter.is_gone() || is_lost(observed, voter))
}

/// Returns the directory with which the broker is an observer, if it has the complete metadata log.
fn caught_up_directory(observed: &Observed, quorum: &ObservedQuorum, id: BrokerId) -> Option<String> {
    let own = observed.broker(id)?.directory_id.as_ref().filter(|_| roles::can_vote(observed, id))?;
    let follows =
        |member: &&ObservedMember| member.broker == id && member.directory == *own && member.is_live();
    quorum.observers.iter().find(follows).map(|member| member.directory.clone())
}
