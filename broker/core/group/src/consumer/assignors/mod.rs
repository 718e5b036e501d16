//! The assignors of consumer groups. Each gives every partition of a subscribed topic to one of its subscribers.

mod range;
#[cfg(test)]
mod tests;
mod uniform;

use super::Partition;
use klamm_types::{Str, Uuid};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// Balances the partitions of all topics together, and moves few.
    Uniform,
    /// Gives a member the same partitions of topics with the same number of partitions.
    Range,
}

/// A member as an assignor sees it. The members are in the order of their ids.
pub(super) struct Subscriber<'a> {
    pub(super) instance: Option<&'a Str>,
    /// The index of its set of topics. Members with equal subscriptions share one set.
    pub(super) subscription: usize,
    /// Its previous target.
    pub(super) before: &'a BTreeSet<Partition>,
}

/// Topics that have the same subscribers. Most groups have one pool, so work that is done for each pool does not grow
/// with the product of topics and members.
struct Pool {
    /// Indexes, in ascending order.
    members: Vec<usize>,
    /// With their numbers of partitions, in the order of their ids.
    topics: Vec<(Uuid, i32)>,
}

impl Assignor {
    /// The assignor of an element of `group.consumer.assignors`: its name, or that of Kafka's class.
    #[must_use]
    pub fn of_setting(name: &str) -> Option<Self> {
        match name.rsplit('.').next()? {
            "uniform" | "UniformAssignor" => Some(Self::Uniform),
            "range" | "RangeAssignor" => Some(Self::Range),
            _ => None,
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }

    /// The target of each member. A subscription has the number of partitions of each of its topics.
    pub(super) fn assign(
        self,
        members: &[Subscriber<'_>],
        subscriptions: &[BTreeMap<Uuid, i32>],
    ) -> Vec<BTreeSet<Partition>> {
        let pools = pools(members, subscriptions);
        let targets = match self {
            Self::Uniform => uniform::assign(members, &pools),
            Self::Range => range::assign(members, pools),
        };
        targets.into_iter().map(BTreeSet::from_iter).collect()
    }
}

/// The pools with the fewest members come first.
fn pools(members: &[Subscriber<'_>], subscriptions: &[BTreeMap<Uuid, i32>]) -> Vec<Pool> {
    let mut subscribers = vec![Vec::new(); subscriptions.len()];
    for (index, member) in members.iter().enumerate() {
        subscribers[member.subscription].push(index);
    }

    let mut by_topic: BTreeMap<(Uuid, i32), Vec<usize>> = BTreeMap::new();
    for (subscription, topics) in subscriptions.iter().enumerate() {
        for (topic, count) in topics {
            by_topic.entry((*topic, *count)).or_default().push(subscription);
        }
    }
    let mut by_subscriptions: BTreeMap<Vec<usize>, Vec<(Uuid, i32)>> = BTreeMap::new();
    for (topic, subscriptions) in by_topic {
        by_subscriptions.entry(subscriptions).or_default().push(topic);
    }

    let mut pools = Vec::new();
    for (subscriptions, topics) in by_subscriptions {
        let mut members: Vec<usize> =
            subscriptions.iter().flat_map(|one| &subscribers[*one]).copied().collect();
        members.sort_unstable();
        pools.push(Pool { members, topics });
    }
    pools.sort_by_key(|pool| pool.members.len());
    pools
}
