//! The input and the result of the solver.

use klamm_balance::{Broker, Goal, Partition, Traffic, solve};
use klamm_metadata::decide::is_internal;
use klamm_types::{BrokerId, PartitionIndex};
use std::collections::BTreeMap;

/// Moves leave one part in this many of a volume free.
const RESERVE_SHARE: u64 = 5;
/// A smaller partition counts as idle while its traffic is unknown.
const IDLE_BYTES: u64 = 1 << 20;

/// The assignment of all partitions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ObservedPlacement {
    /// Number of running reassignments. The other fields are only read if there are none.
    pub reassignments: usize,
    /// Total and free bytes of each live broker's volume with the most room.
    pub volumes: BTreeMap<BrokerId, (u64, u64)>,
    /// Partitions with a leader.
    pub partitions: Vec<PartitionPlacement>,
    pub log_dirs: BTreeMap<BrokerId, Vec<super::ObservedLogDir>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionPlacement {
    pub topic: String,
    pub index: PartitionIndex,
    pub replicas: Vec<BrokerId>,
    pub bytes: u64,
    /// `None` for some minutes after a change of the partition's leader.
    pub traffic: Option<Traffic>,
}

/// A partition and its new replicas.
pub type Move<'a> = (&'a PartitionPlacement, Vec<BrokerId>);

pub fn added<'a>((partition, target): &'a Move<'_>) -> impl Iterator<Item = &'a BrokerId> {
    target.iter().filter(|id| !partition.replicas.contains(id))
}

/// Returns the space for further replicas on a volume with these total and free bytes.
pub fn usable_bytes((total, free): (u64, u64)) -> u64 {
    free.saturating_sub(total / RESERVE_SHARE)
}

pub fn next<'a>(brokers: &[Broker], partitions: &'a [PartitionPlacement], goal: Goal) -> Vec<Move<'a>> {
    // A busy partition that has just moved would make its broker look idle.
    let is_traffic_known = partitions.iter().all(|one| one.traffic.is_some() || one.bytes < IDLE_BYTES);
    let partition = |one: &PartitionPlacement| Partition {
        replicas: one.replicas.clone(),
        bytes: round_up(one.bytes),
        traffic: one.traffic.filter(|_| is_traffic_known).unwrap_or_default(),
    };
    let moves = solve(brokers, &partitions.iter().map(partition).collect::<Vec<_>>(), goal);
    if moves.is_empty() {
        return shrink_internal_topics(brokers, partitions).unwrap_or_default();
    }
    moves.into_iter().map(|one| (&partitions[one.partition], one.replicas)).collect()
}

/// Removes the leaving brokers from internal topics that have a replica on every remaining broker. Returns `None` if a leaving broker has other
/// partitions.
fn shrink_internal_topics<'a>(
    brokers: &[Broker],
    partitions: &'a [PartitionPlacement],
) -> Option<Vec<Move<'a>>> {
    let leaving: Vec<BrokerId> =
        brokers.iter().filter(|broker| broker.is_leaving).map(|broker| broker.id).collect();
    let shrink = |partition: &'a PartitionPlacement| {
        let kept: Vec<BrokerId> =
            partition.replicas.iter().copied().filter(|id| !leaving.contains(id)).collect();
        (is_internal(&partition.topic) && kept.len() == brokers.len() - leaving.len())
            .then_some((partition, kept))
    };
    partitions.iter().filter(|one| one.replicas.iter().any(|id| leaving.contains(id))).map(shrink).collect()
}

/// Adds at most an eighth, so that the moves and the status do not change with each record.
fn round_up(bytes: u64) -> u64 {
    bytes.next_multiple_of((bytes.next_power_of_two() / 16).max(1))
}
