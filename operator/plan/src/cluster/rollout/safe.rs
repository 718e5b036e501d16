//! Checks whether brokers can be stopped without making partitions or the metadata quorum unavailable.

use crate::cluster::{ObservedPartition, ObservedQuorum};
use klamm_metadata::decide::required_in_sync;
use klamm_types::BrokerId;
use std::collections::BTreeSet;

/// Partition or quorum that would become unavailable if brokers stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Blocker {
    /// The partition would have too few in-sync replicas.
    Partition {
        /// Topic and index: `topic-index`.
        name: String,
        /// Number of in-sync replicas that would remain.
        left: usize,
        /// Number of in-sync replicas that the partition needs.
        needs: usize,
    },
    /// The partition has no replica to spare. Its replicas are stopped one at a time.
    Together(String),
    /// The metadata quorum would have too few voters with the complete metadata log.
    Voters {
        /// Number of voters that would remain.
        left: usize,
        /// Number of voters that are a majority.
        needs: usize,
    },
}

impl std::fmt::Display for Blocker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Partition { name, left, needs } => {
                write!(f, "partition {name}, which would have {left} of {needs} required in-sync replicas")
            }
            Self::Together(name) => {
                write!(f, "partition {name}, whose replicas must be stopped one at a time")
            }
            Self::Voters { left, needs } => {
                write!(f, "the metadata quorum, which would have {left} of {needs} required voters")
            }
        }
    }
}

/// Returns the partitions and the quorum that would become unavailable if the brokers `stopped` were down at the same time. S is the set
/// of these brokers:
///
/// ```text
/// needed(p) = 0 if p has one replica, else max(1, min(min.insync.replicas, replicas - 1))
/// safe(S)   = for each partition p with a replica in S: in-sync replicas outside of S >= needed(p),
///             and |S| = 1 if p has no more than min.insync.replicas replicas;
///             for the voters: live voters outside of S >= majority, or there is one voter and |S| = 1
/// ```
#[must_use]
pub fn blockers(
    stopped: &BTreeSet<BrokerId>,
    partitions: &[ObservedPartition],
    quorum: &ObservedQuorum,
) -> Vec<Blocker> {
    let affected = partitions.iter().filter(|one| one.replicas.iter().any(|id| stopped.contains(id)));
    let mut blockers: Vec<Blocker> = affected.filter_map(|one| check_partition(stopped, one)).collect();
    blockers.extend(check_voters(stopped, quorum));
    blockers
}

fn check_partition(stopped: &BTreeSet<BrokerId>, partition: &ObservedPartition) -> Option<Blocker> {
    let (factor, name) = (partition.replicas.len(), partition.name.clone());
    if factor <= partition.min_in_sync && stopped.len() > 1 {
        return Some(Blocker::Together(name));
    }
    let left = partition.in_sync.iter().filter(|id| !stopped.contains(id)).count();
    let needs = required_in_sync(factor, partition.min_in_sync);
    (left < needs).then_some(Blocker::Partition { name, left, needs })
}

fn check_voters(stopped: &BTreeSet<BrokerId>, quorum: &ObservedQuorum) -> Option<Blocker> {
    let all = quorum.voters.len();
    if !quorum.voters.iter().any(|voter| stopped.contains(&voter.broker)) || (all == 1 && stopped.len() == 1)
    {
        return None;
    }
    let stay = quorum.voters.iter().filter(|voter| voter.is_live() && !stopped.contains(&voter.broker));
    let (left, needs) = (stay.count(), all / 2 + 1);
    (left < needs).then_some(Blocker::Voters { left, needs })
}
