//! Removal of brokers that the spec does not have any more. A broker is removed when it has no partitions and is no voter of the metadata
//! quorum, for example after `replicas` was raised for a moment. Until then it keeps running.

use super::{
    Accepted, BrokerClaim, Observed, ObservedMember, Roles, ValidatedCluster, Wait, pools_or_default,
    quorum::{retirement, roles},
    validated::{broker_ids, names, node_ids},
};
use crate::{Reason, Refusal};
use klamm_operator_api::{Cluster, ClusterSpec, Pool, annotation};
use klamm_types::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

/// Returns the spec with all brokers that run already. For a new Cluster, returns it with the brokers of an earlier one whose formatted
/// volumes were kept. A pool also keeps the role controller. A spec without brokers or controllers
/// stays as it is, because it is invalid.
pub(super) fn keep_brokers(
    spec: &ClusterSpec,
    accepted: Option<&Accepted>,
    kept: &[BrokerClaim],
) -> ClusterSpec {
    let mut pools = pools_or_default(spec);
    if !roles::are_complete(&pools) {
        return spec.clone();
    }
    let previous = accepted.map(|accepted| pools_or_default(&accepted.spec)).unwrap_or_default();
    for pool in &mut pools {
        let running = previous.iter().find(|other| other.name == pool.name);
        if let Some(running) = running {
            roles::keep_controller(pool, running);
        }
        let running = running.map_or(0, count);
        let kept =
            kept.iter().filter(|one| one.pool == pool.name && accepted.is_none()).map(|one| one.broker).max();
        let with_volume = kept.map_or(0, |last| node_ids::replicas_up_to(spec, &pool.name, last));
        let least = running.max(with_volume);
        if count(pool) < least {
            pool.replicas = Some(least);
        }
    }
    // A pool whose ids a new pool wants is left out, so that the validation refuses this change of its name.
    let is_new = |pool: &&Pool| previous.iter().all(|old| old.name != pool.name);
    let new_ids: BTreeSet<BrokerId> = pools.iter().filter(is_new).flat_map(broker_ids).collect();
    let is_removed = |old: &&Pool| {
        pools.iter().all(|pool| pool.name != old.name) && broker_ids(old).all(|id| !new_ids.contains(&id))
    };
    let removed: Vec<Pool> = previous.iter().filter(is_removed).cloned().collect();
    if !removed.is_empty() {
        pools.extend(removed);
        pools.iter_mut().for_each(|pool| pool.first_id = pool.first_id.or(Some(0)));
    }
    let is_same = pools == pools_or_default(spec);
    let pools = if is_same { spec.pools.clone() } else { Some(pools) };
    ClusterSpec { pools, ..spec.clone() }
}

fn count(pool: &Pool) -> i32 {
    pool.replicas.unwrap_or(3)
}

/// Returns the brokers that run although the spec does not have them.
pub(super) fn leaving(cluster: &ValidatedCluster, observed: &Observed) -> BTreeSet<BrokerId> {
    leaving_for(cluster, &observed.cluster.spec)
}

pub(super) fn leaving_for(cluster: &ValidatedCluster, spec: &ClusterSpec) -> BTreeSet<BrokerId> {
    surplus(spec, &cluster.brokers().map(|(pool, id)| (id, (pool.name.as_str(), pool.roles))).collect())
}

/// Returns the leaving brokers, and the stopped ones that got replicas of a new topic at the last moment.
pub(super) fn draining(cluster: &ValidatedCluster, observed: &Observed) -> BTreeSet<BrokerId> {
    let is_controller =
        |id: &BrokerId| cluster.brokers().any(|(pool, other)| other == *id && !pool.roles.broker);
    let stopped = retirement::claims(cluster, observed).map(|former| former.broker);
    let stopped = stopped.filter(|id| cluster.brokers().all(|(_, other)| other != *id));
    stopped
        .filter(|id| matches!(use_of(*id, observed), Some(Use::Partitions(_))))
        .chain(leaving(cluster, observed).into_iter().filter(|id| !is_controller(id)))
        .collect()
}

/// Returns true for a leaving controller that is gone while the quorum works. No restart waits for it, because the
/// quorum may need that restart to leave its pool.
pub(super) fn is_abandoned(cluster: &ValidatedCluster, observed: &Observed, id: BrokerId) -> bool {
    let Some(quorum) = &observed.quorum_members else { return false };

    observed.broker(id).is_none()
        && quorum.voters.iter().filter(|voter| voter.broker == id).all(ObservedMember::is_gone)
        && cluster.brokers().any(|(pool, other)| other == id && !pool.roles.broker)
        && leaving(cluster, observed).contains(&id)
}

/// Returns the brokers in the status that the operator is going to remove.
#[must_use]
pub fn leaving_brokers(cluster: &Cluster) -> BTreeSet<BrokerId> {
    if annotation::is_paused(cluster) {
        return BTreeSet::new();
    }
    let Some(status) = &cluster.status else { return BTreeSet::new() };

    // The status does not say which brokers are controllers too.
    let only_controller = Roles { broker: false, controller: true };
    let mut running = Nodes::new();
    for (nodes, roles) in [(&status.brokers, Roles::BOTH), (&status.controllers, only_controller)] {
        running.extend(nodes.iter().flatten().map(|node| (BrokerId(node.id), (node.pool.as_str(), roles))));
    }

    surplus(&cluster.spec, &running).into_iter().filter(|id| running[id].1.broker).collect()
}

/// The pool and the roles of each node.
pub(super) type Nodes<'a> = BTreeMap<BrokerId, (&'a str, Roles)>;

pub(super) fn nodes_of(pools: &[Pool]) -> Nodes<'_> {
    pools
        .iter()
        .flat_map(|pool| broker_ids(pool).map(move |id| (id, (pool.name.as_str(), Roles::of(pool)))))
        .collect()
}

/// Returns the pools of `spec` that have replicas, if they can take over from all other nodes. Nothing leaves while a
/// new pool or role is refused, because that may be its replacement.
pub(super) fn replacement(spec: &ClusterSpec, running: &Nodes<'_>) -> Option<Vec<Pool>> {
    let mut desired = pools_or_default(spec);
    desired.retain(|pool| count(pool) > 0);

    let is_running = |pool: &Pool| {
        let wanted = Roles::of(pool);
        let has_roles =
            |roles: &Roles| roles.broker == wanted.broker && (roles.controller || !wanted.controller);
        running.values().any(|(name, roles)| *name == pool.name && has_roles(roles))
    };
    (roles::are_complete(&desired) && desired.iter().all(is_running)).then_some(desired)
}

/// Returns the brokers of removed pools, and the last brokers of each other pool that exceed its `replicas`.
fn surplus(spec: &ClusterSpec, running: &Nodes<'_>) -> BTreeSet<BrokerId> {
    let Some(desired) = replacement(spec, running) else { return BTreeSet::new() };
    let staying = desired.iter().flat_map(|pool| {
        running
            .iter()
            .filter(|(_, (name, _))| *name == pool.name)
            .map(|(id, _)| *id)
            .take(broker_ids(pool).count())
    });
    &running.keys().copied().collect::<BTreeSet<_>>() - &staying.collect::<BTreeSet<_>>()
}

/// Returns true if the spec does not have the pool, and its brokers have left neither claims to retire nor Services.
pub(super) fn is_pool_unused(name: &str, observed: &Observed) -> bool {
    let prefix =
        super::adoption::node_service_prefix(&names(&observed.cluster), &observed.cluster.spec, name);
    let is_broker =
        |service: &String| service.strip_prefix(&prefix).is_some_and(|id| id.parse::<u32>().is_ok());
    let accepted = observed.accepted.iter().flat_map(|accepted| pools_or_default(&accepted.spec));
    accepted
        .filter(|pool| count(pool) > 0)
        .chain(pools_or_default(&observed.cluster.spec))
        .all(|pool| pool.name != name)
        && observed.former_claims.iter().all(|former| former.pool != name)
        && !observed.external_services.keys().any(is_broker)
}

/// Returns the accepted spec without the pools and the last brokers that the current spec does not have and that can be removed.
pub(super) fn release_brokers(accepted: &Accepted, observed: &Observed) -> Accepted {
    let mut accepted = accepted.clone();
    let mut pools = pools_or_default(&accepted.spec);
    roles::release(&mut pools, observed);
    let leaving = surplus(&observed.cluster.spec, &nodes_of(&pools));
    let has_set =
        |pool: &Pool| observed.stateful_sets.contains_key(&names(&observed.cluster).stateful_set(&pool.name));
    pools.retain(|pool| has_set(pool) || !is_pool_unused(&pool.name, observed));
    for pool in &mut pools {
        while broker_ids(pool)
            .last()
            .is_some_and(|id| leaving.contains(&id) && use_of(id, observed).is_none())
        {
            pool.replicas = Some(count(pool) - 1);
        }
    }
    if pools != pools_or_default(&accepted.spec) {
        accepted.spec.pools = Some(pools);
    }
    accepted
}

/// Returns the event to wait for while brokers are removed. Brokers that cannot be removed need a person instead.
pub(super) fn event(cluster: &ValidatedCluster, observed: &Observed) -> Option<Wait> {
    let leaving: Vec<BrokerId> = leaving(cluster, observed).into_iter().collect();
    let is_removed = !leaving.is_empty() && refusal(cluster, observed).is_none();
    is_removed.then_some(Wait::Removal(leaving))
}

/// Returns an error that says why brokers cannot be removed yet. Brokers that only leave the voters need no help.
pub(super) fn refusal(cluster: &ValidatedCluster, observed: &Observed) -> Option<Refusal> {
    let with_partitions = |id: &BrokerId| match use_of(*id, observed) {
        Some(Use::Partitions(text)) => Some((*id, text)),
        _ => None,
    };
    let (id, partitions) = draining(cluster, observed).iter().rev().find_map(with_partitions)?;
    let Some((pool, _)) = cluster.brokers().find(|(_, other)| *other == id) else {
        let message = format!(
            "spec.pools: the removed broker {id} has replicas of {partitions}; add it again, or delete these topics"
        );
        return Some(Refusal::new(Reason::BrokerInUse, message));
    };
    let message = format!(
        "spec.pools[{}].replicas: broker {id} keeps running, because it has replicas of {partitions}; move them to other brokers \
         with kafka-reassign-partitions, or set replicas to {}",
        pool.name,
        pool.brokers.len()
    );
    Some(Refusal::new(Reason::BrokerInUse, message))
}

/// The reason why a broker cannot be removed.
enum Use {
    /// It has replicas. The text names the partitions.
    Partitions(String),
    /// It is a voter or may have to stand in for one, or the voters and partitions are unknown.
    Quorum,
}

fn use_of(id: BrokerId, observed: &Observed) -> Option<Use> {
    let (Some(quorum), Some(partitions)) = (&observed.quorum_members, &observed.partitions) else {
        // A pool that gets no volumes keeps a new Cluster from forming its quorum.
        let is_empty = observed.claims.get(&id).is_some_and(retirement::has_no_volume)
            || observed.broker(id).is_some_and(|node| node.cluster_id.is_none());
        return (!is_empty || !roles::is_unformed(observed)).then_some(Use::Quorum);
    };

    let is_voter = quorum.voters.iter().any(|voter| voter.broker == id);
    let may_stand_in = quorum.voters.len().is_multiple_of(2)
        && observed.broker(id).is_some()
        && roles::can_vote(observed, id);
    let mut mine = partitions.iter().filter(|one| one.replicas.contains(&id));
    match (mine.next(), mine.count()) {
        (Some(first), 0) => Some(Use::Partitions(format!("partition {}", first.name))),
        (Some(first), more) => Some(Use::Partitions(format!("partition {} and {more} more", first.name))),
        (None, _) => (is_voter || may_stand_in).then_some(Use::Quorum),
    }
}
