//! The assignor `simple`. Each partition gets a member, and each member a partition of its topics.

use super::Partition;
use std::collections::{BTreeMap, BTreeSet};

/// `topics` has the partitions of each topic with the indexes of its subscribers. Returns a target for each member.
///
/// Topics with the same subscribers are spread together, so that many small topics do not all go to the first member.
pub(super) fn assign(
    topics: impl Iterator<Item = (Vec<usize>, Vec<Partition>)>,
    current: &[&BTreeSet<Partition>],
) -> Vec<BTreeSet<Partition>> {
    let mut by_subscribers: BTreeMap<Vec<usize>, Vec<Partition>> = BTreeMap::new();
    for (members, partitions) in
        topics.filter(|(members, partitions)| !members.is_empty() && !partitions.is_empty())
    {
        by_subscribers.entry(members).or_default().extend(partitions);
    }

    let mut holders: BTreeMap<Partition, Vec<usize>> = BTreeMap::new();
    for (member, partitions) in current.iter().enumerate() {
        partitions.iter().for_each(|partition| holders.entry(*partition).or_default().push(member));
    }

    let mut targets = vec![BTreeSet::new(); current.len()];
    for (members, partitions) in by_subscribers {
        let mut held: BTreeMap<usize, BTreeSet<Partition>> = BTreeMap::new();
        for partition in &partitions {
            for member in holders.remove(partition).unwrap_or_default() {
                held.entry(member).or_default().insert(*partition);
            }
        }
        spread(&members, &partitions, &held, &mut targets);
    }
    targets
}

/// Gives all partitions the same number of members, the least that leaves no member without one. The numbers of
/// partitions of two members differ by at most one. Within these limits a member keeps what it has.
fn spread(
    members: &[usize],
    partitions: &[Partition],
    held: &BTreeMap<usize, BTreeSet<Partition>>,
    targets: &mut [BTreeSet<Partition>],
) {
    let sharing = members.len().div_ceil(partitions.len());
    let seats = sharing * partitions.len();
    let (quota, mut extras) = (seats / members.len(), seats % members.len());
    let mut free: BTreeMap<Partition, usize> =
        partitions.iter().map(|partition| (*partition, sharing)).collect();
    let mut loads = BTreeSet::new();
    for &member in members {
        let mut load = 0;
        for partition in held.get(&member).into_iter().flatten() {
            let Some(free) = free.get_mut(partition).filter(|free| **free > 0) else { continue };
            if load > quota || load == quota && extras == 0 {
                break;
            }
            extras -= usize::from(load == quota);
            (*free, load) = (*free - 1, load + 1);
            targets[member].insert(*partition);
        }
        loads.insert((load, member));
    }
    for (partition, free) in free {
        for _ in 0..free {
            let least = loads.iter().find(|(_, member)| !targets[*member].contains(&partition));
            let (load, member) = *least.expect("a partition has no more seats than there are members");
            loads.remove(&(load, member));
            loads.insert((load + 1, member));
            targets[member].insert(partition);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::Uuid;
    use proptest::{prelude::*, test_runner::RngSeed};

    fn run(partitions: i32, current: &[BTreeSet<Partition>]) -> Vec<BTreeSet<Partition>> {
        let topics = (0..partitions).map(|index| ((0..current.len()).collect(), vec![(Uuid::ZERO, index)]));
        assign(topics, &current.iter().collect::<Vec<_>>())
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(932), ..ProptestConfig::default() })]

        #[test]
        fn assignments_are_complete_balanced_and_stable(sizes in prop::collection::vec((1..14usize, 1..14i32), 1..6)) {
            let mut targets = Vec::new();
            for (members, partitions) in sizes {
                targets.resize(members, BTreeSet::new());
                targets = run(partitions, &targets);
                for index in 0..partitions {
                    let sharing = targets.iter().filter(|target| target.contains(&(Uuid::ZERO, index))).count();
                    prop_assert_eq!(sharing, members.div_ceil(partitions as usize));
                }
                let loads = || targets.iter().map(BTreeSet::len);
                let (least, most) = (loads().min().unwrap(), loads().max().unwrap());
                prop_assert!(least >= 1 && most <= least + 1, "{targets:?}");
                prop_assert_eq!(&run(partitions, &targets), &targets);
            }
        }
    }

    #[test]
    fn the_time_for_different_subscriptions_is_about_linear() {
        crate::tests::growth::assert_about_linear(5000, |size| {
            let partition = |number: usize| (Uuid((number as u128).to_be_bytes()), 0);
            let mut current = vec![BTreeSet::new(); size];
            current[0] = (1..size).map(partition).collect();

            let topics = (1..size).map(|number| (vec![0, number], vec![partition(number)]));
            assert_eq!(assign(topics, &current.iter().collect::<Vec<_>>())[0], current[0]);
        });
    }
}
