//! Number and placement of a topic's replicas. A change moves as few replicas as possible and spreads replicas and leaders over racks
//! and brokers.

use super::{Observed, ObservedTopic, Step, ValidatedTopic};
use klamm_types::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

/// The replicas of a partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replicas {
    /// All replicas. The first one is the preferred leader.
    pub all: Vec<BrokerId>,
    /// Replicas that a reassignment adds and that are not in sync yet.
    pub adding: BTreeSet<BrokerId>,
    /// Replicas that are removed when the added ones are in sync.
    pub removing: BTreeSet<BrokerId>,
    pub leaderless: bool,
}

impl Replicas {
    /// Returns the replicas after the current reassignment.
    fn target(&self) -> Vec<BrokerId> {
        self.all.iter().copied().filter(|id| !self.removing.contains(id)).collect()
    }

    pub(super) fn is_reassigning(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// Returns the number of replicas, without those that are not in sync yet after being added.
    pub(super) fn count(&self) -> usize {
        self.all.len() - self.adding.len()
    }
}

/// Returns the desired number of replicas, regardless of the number of brokers. Returns `None` for an adopted topic whose spec sets no
/// number: it keeps its replicas.
pub(super) fn desired_count(observed: &Observed, valid: &ValidatedTopic, adopted: bool) -> Option<usize> {
    let is_set = observed.topic.spec.replicas.is_some();
    (is_set || !adopted).then(|| usize::try_from(valid.replicas).unwrap_or(1).max(1))
}

/// Returns the brokers that must not have replicas of the topic. Only a topic without `spec.replicas` follows the size of its Cluster.
fn avoided_brokers(observed: &Observed) -> BTreeSet<BrokerId> {
    if observed.topic.spec.replicas.is_none() { observed.leaving.clone() } else { BTreeSet::new() }
}

/// Returns the number of the Cluster's `brokers` that may have replicas of the topic.
pub(super) fn usable_brokers(observed: &Observed, brokers: i32) -> i32 {
    brokers - i32::try_from(avoided_brokers(observed).len()).unwrap_or(brokers)
}

/// Plans a reassignment of the partitions that have too many or too few replicas. It avoids brokers that leave. A partition that needs
/// more live brokers than there are stays unchanged.
pub(super) fn reassign(
    observed: &Observed,
    actual: &ObservedTopic,
    desired: Option<usize>,
    brokers: i32,
) -> Option<Step> {
    let count = desired?.min(usize::try_from(brokers).unwrap_or(1).max(1));
    let avoided = avoided_brokers(observed);
    let mut racks = observed.racks.clone();
    racks.retain(|id, _| !avoided.contains(id));
    let mut load = Load::of(&racks, actual);
    let mut targets = BTreeMap::new();
    for (index, replicas) in &actual.partitions {
        let target = replicas.target();
        let changed = match target.len() {
            now if now == count => None, // the Cluster moves it off leaving brokers, with a throttle
            _ if target.iter().any(|id| avoided.contains(id)) => load.move_replicas(&target, &avoided, count),
            now if now < count => load.add_replicas(&target, count),
            _ => Some(load.remove_replicas(&target, count)),
        };
        targets.extend(changed.map(|changed| (*index, changed)));
    }
    (!targets.is_empty()).then_some(Step::Reassign { targets })
}

/// The topic's replicas and preferred leaders per broker.
struct Load<'a> {
    racks: &'a BTreeMap<BrokerId, Option<String>>,
    replicas: BTreeMap<BrokerId, usize>,
    preferred_leaders: BTreeMap<BrokerId, usize>,
}

impl<'a> Load<'a> {
    fn of(racks: &'a BTreeMap<BrokerId, Option<String>>, actual: &ObservedTopic) -> Self {
        let mut load = Self { racks, replicas: BTreeMap::new(), preferred_leaders: BTreeMap::new() };
        for target in actual.partitions.values().map(Replicas::target) {
            load.count(&target);
        }
        load
    }

    fn count(&mut self, target: &[BrokerId]) {
        target.iter().for_each(|id| *self.replicas.entry(*id).or_default() += 1);
        target.first().into_iter().for_each(|id| *self.preferred_leaders.entry(*id).or_default() += 1);
    }

    fn uncount(&mut self, target: &[BrokerId]) {
        for id in target {
            self.replicas.entry(*id).and_modify(|count| *count -= 1);
        }
        target.first().into_iter().for_each(|id| {
            self.preferred_leaders.entry(*id).and_modify(|count| *count -= 1);
        });
    }

    /// Returns the number of other replicas in `target` that share the rack of broker `id`. A broker without a rack shares none.
    fn rack_sharers(&self, target: &[BrokerId], id: BrokerId) -> usize {
        let rack = |id: &BrokerId| self.racks.get(id).and_then(Option::as_ref);
        let own = rack(&id);
        target.iter().filter(|other| **other != id && own.is_some() && rack(other) == own).count()
    }

    fn replica_count(&self, id: BrokerId) -> usize {
        self.replicas.get(&id).copied().unwrap_or_default()
    }

    /// Adds replicas on live brokers, and makes the broker with the fewest preferred leaders the preferred leader. Returns `None` if too
    /// few brokers are live.
    fn add_replicas(&mut self, target: &[BrokerId], count: usize) -> Option<Vec<BrokerId>> {
        let mut replicas = target.to_vec();
        while replicas.len() < count {
            let others = self.racks.keys().copied().filter(|id| !replicas.contains(id));
            let added =
                others.min_by_key(|id| (self.rack_sharers(&replicas, *id), self.replica_count(*id), *id))?;
            replicas.push(added);
        }
        self.uncount(target);
        let leader_count = |id: &BrokerId| self.preferred_leaders.get(id).copied().unwrap_or_default();
        let preferred = (0..replicas.len()).min_by_key(|place| (leader_count(&replicas[*place]), *place));
        if let Some(place) = preferred {
            let preferred = replicas.remove(place);
            replicas.insert(0, preferred);
        }
        self.count(&replicas);
        Some(replicas)
    }

    /// Replaces the replicas on `avoided` brokers, up to a total of `count`. Returns `None` if a remaining replica is down or too few
    /// brokers are live.
    fn move_replicas(
        &mut self,
        target: &[BrokerId],
        avoided: &BTreeSet<BrokerId>,
        count: usize,
    ) -> Option<Vec<BrokerId>> {
        let remaining: Vec<_> = target.iter().copied().filter(|id| !avoided.contains(id)).collect();
        if self.racks.len() < count || !remaining.iter().all(|id| self.racks.contains_key(id)) {
            return None;
        }
        self.uncount(target);
        self.count(&remaining);
        self.add_replicas(&remaining, count)
    }

    /// Removes replicas: first those on brokers that are down, then those on the racks and brokers with the most replicas. The preferred
    /// leader stays if its broker is live.
    fn remove_replicas(&mut self, target: &[BrokerId], count: usize) -> Vec<BrokerId> {
        let mut replicas = target.to_vec();
        while replicas.len() > count {
            let removed = replicas.iter().enumerate().max_by_key(|(place, id)| {
                let is_down = !self.racks.contains_key(id);
                (is_down, *place > 0, self.rack_sharers(&replicas, **id), self.replica_count(**id), **id)
            });
            let Some((place, _)) = removed else { break };
            replicas.remove(place);
        }
        self.uncount(target);
        self.count(&replicas);
        replicas
    }
}
