//! The permission to restart brokers (docs/internals/rollouts.md). The metadata has at most one ticket, so two
//! operators cannot stop brokers at the same time.

use super::{Refused, Rules, hidden::TICKET};
use crate::{Image, Partition, Record, mutants};
use klamm_protocol::{ErrorCode, PartitionChangeRecord};
use klamm_types::BrokerId;
use std::collections::BTreeMap;

/// Partitions accept no records during their hand-over, and a small one is short.
const LEADERS_AT_ONCE_MAX: usize = 200;

/// The brokers that may stop, each with the uid of the pod to replace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestartTicket(pub BTreeMap<BrokerId, String>);

/// Returns the number of in-sync replicas that must remain during a restart. One replica can always stop, or its broker could never restart.
#[must_use]
pub fn required_in_sync(replicas: usize, min_in_sync: usize) -> usize {
    if replicas <= 1 { 0 } else { min_in_sync.min(replicas - 1).max(1) }
}

impl RestartTicket {
    /// The granted ticket. It is empty if there is none.
    #[must_use]
    pub fn of(image: &Image) -> Self {
        Self(TICKET.of(image).unwrap_or_default())
    }

    #[must_use]
    pub fn contains(&self, id: BrokerId) -> bool {
        self.0.contains_key(&id)
    }

    /// Records that grant the ticket and move some leaderships away from its brokers. The caller repeats it until none is left. `voters` has
    /// the value true for each voter that has caught up.
    ///
    /// # Errors
    /// `POLICY_VIOLATION` if another ticket exists, or if partitions or the quorum need the brokers.
    pub fn acquire(
        &self,
        rules: Rules<'_>,
        voters: &BTreeMap<BrokerId, bool>,
    ) -> Result<Vec<Record>, Refused> {
        TICKET.check(rules.image)?;
        let granted = Self::of(rules.image);
        let other = granted
            .0
            .keys()
            .next()
            .filter(|_| granted != *self)
            .map(|id| format!("broker {id} has the restart ticket"));
        let obstacle =
            other.or_else(|| self.quorum_obstacle(voters)).or_else(|| self.partition_obstacle(rules));
        if let Some(message) = obstacle.filter(|_| !mutants::GrantUnsafeTicket.active()) {
            return Err(Refused::new(ErrorCode::PolicyViolation, message));
        }
        let mut records = self.hand_overs(rules.image);
        if granted != *self {
            records.push(TICKET.set(Some(&self.0)));
        }
        Ok(records)
    }

    /// Records that return some leaderships to the ticket's brokers. The last ones remove the ticket.
    #[must_use]
    pub fn release(&self, image: &Image) -> Vec<Record> {
        if Self::of(image) != *self || TICKET.check(image).is_err() {
            return Vec::new();
        }
        let mut records = change_leaders(image, |partition| {
            partition
                .replicas
                .first()
                .copied()
                .filter(|id| self.contains(*id) && can_take_over(image, partition, *id))
        });
        if records.len() < LEADERS_AT_ONCE_MAX {
            records.push(TICKET.set(None));
        }
        records
    }

    /// Returns true if the ticket's brokers lead no partition that another broker could lead.
    #[must_use]
    pub fn has_handed_over(&self, image: &Image) -> bool {
        self.0.is_empty() || self.hand_overs(image).is_empty()
    }

    fn hand_overs(&self, image: &Image) -> Vec<Record> {
        change_leaders(image, |partition| {
            let mut others = partition.replicas.iter().copied().filter(|id| !self.contains(*id));
            self.contains(partition.leader).then(|| others.find(|id| can_take_over(image, partition, *id)))?
        })
    }

    fn quorum_obstacle(&self, voters: &BTreeMap<BrokerId, bool>) -> Option<String> {
        let left =
            voters.iter().filter(|(id, has_caught_up)| **has_caught_up && !self.contains(**id)).count();
        let is_safe = left * 2 > voters.len() || (voters.len() == 1 && self.0.len() == 1);
        (!is_safe).then(|| format!("the metadata quorum would keep only {left} of {} voters", voters.len()))
    }

    fn partition_obstacle(&self, rules: Rules<'_>) -> Option<String> {
        rules.image.topics().find_map(|topic| {
            let minimum = rules.min_in_sync(&topic.name);
            let mut affected =
                topic.indexed().filter(|(_, one)| one.replicas.iter().any(|id| self.contains(*id)));
            let (index, _) = affected.find(|(_, one)| {
                let left = one.isr.iter().filter(|id| !self.contains(**id)).count();
                left < required_in_sync(one.replicas.len(), minimum)
                    || (one.replicas.len() <= minimum && self.0.len() > 1)
            })?;
            Some(format!("partition {}-{index} would have too few in-sync replicas", topic.name))
        })
    }
}

fn can_take_over(image: &Image, partition: &Partition, id: BrokerId) -> bool {
    let is_up = image.broker(id).is_some_and(|broker| broker.is_active() && partition.is_online_on(broker));
    is_up && partition.has_leader() && partition.leader != id && partition.isr.contains(&id)
}

fn change_leaders(image: &Image, new_leader: impl Fn(&Partition) -> Option<BrokerId>) -> Vec<Record> {
    let partitions =
        image.topics().flat_map(|topic| topic.indexed().map(move |(index, one)| (topic.id, index, one)));
    let changes = partitions.filter_map(|(topic, index, partition)| {
        let leader = new_leader(partition)?.0;
        Some(
            PartitionChangeRecord { topic_id: topic.0, partition_id: index.0, leader, ..Default::default() }
                .into(),
        )
    });
    changes.take(LEADERS_AT_ONCE_MAX).collect()
}
