//! Removal of brokers that the spec does not have any more. A broker is removed when it has no partitions and is no voter of the metadata
//! quorum, for example after `replicas` was raised for a moment. Until then it keeps running.

use super::{Accepted, Observed, ValidatedCluster, pools_or_default, problem::list};
use crate::{Reason, Refusal};
use klamm_operator_api::{Cluster, ClusterSpec, Pool, annotation};
use klamm_types::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

/// Returns the spec with all brokers that run already. For a new Cluster, returns it with the brokers of an earlier one whose formatted
/// volumes were kept: `kept` has the highest id per pool. A spec without any brokers stays as it is, because it is invalid.
pub(super) fn keep_brokers(
    spec: &ClusterSpec,
    accepted: Option<&Accepted>,
    kept: &BTreeMap<String, BrokerId>,
) -> ClusterSpec {
    let mut pools = pools_or_default(spec);
    if pools.iter().all(|pool| count(pool) == 0) {
        return spec.clone();
    }
    let previous = accepted.map(|accepted| pools_or_default(&accepted.spec)).unwrap_or_default();
    for pool in &mut pools {
        let running = previous.iter().find(|other| other.name == pool.name).map_or(0, count);
        let kept = kept.get(&pool.name).filter(|_| accepted.is_none());
        let with_volume = kept.map_or(0, |last| last.0 + 1 - pool.first_id.unwrap_or(0));
        let least = running.max(with_volume);
        if count(pool) < least {
            pool.replicas = Some(least);
        }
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
    let running = cluster.brokers().map(|(pool, id)| (id, pool.name.as_str()));
    surplus(&observed.cluster.spec, &running.collect())
}

/// Returns the brokers in the status that the operator is going to remove.
#[must_use]
pub fn leaving_brokers(cluster: &Cluster) -> BTreeSet<BrokerId> {
    if annotation::is_paused(cluster) {
        return BTreeSet::new();
    }
    let running = cluster.status.iter().flat_map(|status| status.brokers.iter().flatten());
    surplus(&cluster.spec, &running.map(|broker| (BrokerId(broker.id), broker.pool.as_str())).collect())
}

/// Returns the last brokers of each pool that exceed its `replicas`. `running` has the pool of each broker.
fn surplus(spec: &ClusterSpec, running: &BTreeMap<BrokerId, &str>) -> BTreeSet<BrokerId> {
    let desired = pools_or_default(spec);
    if desired.iter().all(|pool| count(pool) == 0) {
        return BTreeSet::new();
    }
    let of_pools = desired.iter().flat_map(|pool| {
        let brokers = running.iter().filter(|(_, name)| **name == pool.name).map(|(id, _)| *id);
        brokers.skip(usize::try_from(count(pool)).unwrap_or(usize::MAX))
    });
    of_pools.collect()
}

/// Returns the accepted spec without the last brokers of each pool that the current spec does not have and that can be removed.
pub(super) fn release_brokers(accepted: &Accepted, observed: &Observed) -> Accepted {
    let mut accepted = accepted.clone();
    let desired = pools_or_default(&observed.cluster.spec);
    if desired.iter().all(|pool| count(pool) == 0) {
        return accepted;
    }
    let mut pools = pools_or_default(&accepted.spec);
    for pool in &mut pools {
        let Some(desired) = desired.iter().find(|other| other.name == pool.name) else { continue };
        let first = pool.first_id.unwrap_or(0);
        while count(pool) > count(desired) && use_of(BrokerId(first + count(pool) - 1), observed).is_none() {
            pool.replicas = Some(count(pool) - 1);
        }
    }
    if pools != pools_or_default(&accepted.spec) {
        accepted.spec.pools = Some(pools);
    }
    accepted
}

/// Returns the event to wait for while brokers are removed. Brokers that cannot be removed need a person instead.
pub(super) fn event(cluster: &ValidatedCluster, observed: &Observed) -> Option<String> {
    let leaving: Vec<BrokerId> = leaving(cluster, observed).into_iter().collect();
    let is_removed = !leaving.is_empty() && refusal(cluster, observed).is_none();
    is_removed.then(|| format!("the removal of these brokers: {}", list(&leaving)))
}

/// Returns an error that says why brokers cannot be removed yet. Brokers that only leave the voters need no help.
pub(super) fn refusal(cluster: &ValidatedCluster, observed: &Observed) -> Option<Refusal> {
    let with_partitions = |id: &BrokerId| match use_of(*id, observed) {
        Some(Use::Partitions(text)) => Some((*id, text)),
        _ => None,
    };
    let (id, partitions) = leaving(cluster, observed).iter().rev().find_map(with_partitions)?;
    let (pool, _) = cluster.brokers().find(|(_, other)| *other == id)?;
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
    /// It is a voter, or the voters and partitions are unknown.
    Quorum,
}

fn use_of(id: BrokerId, observed: &Observed) -> Option<Use> {
    let (Some(quorum), Some(partitions)) = (&observed.quorum_members, &observed.partitions) else {
        return Some(Use::Quorum);
    };
    let mut mine = partitions.iter().filter(|one| one.replicas.contains(&id));
    match (mine.next(), mine.count()) {
        (Some(first), 0) => Some(Use::Partitions(format!("partition {}", first.name))),
        (Some(first), more) => Some(Use::Partitions(format!("partition {} and {more} more", first.name))),
        (None, _) => quorum.voters.iter().any(|voter| voter.broker == id).then_some(Use::Quorum),
    }
}
