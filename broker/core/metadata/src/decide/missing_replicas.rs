//! Topics that were created with too few brokers get their missing replicas when brokers join.

use super::{
    CONSUMER_OFFSETS, Change, Load, Rules, TRANSACTION_STATE, hidden::REQUESTED_FACTOR, reassign::move_to,
};
use crate::{Partition, Record, Resource, Topic};
use klamm_settings::keys;

pub(super) fn add_missing_replicas(rules: Rules<'_>, load: &mut Load) -> Vec<Record> {
    let settings = [
        (CONSUMER_OFFSETS, keys::OFFSETS_TOPIC_REPLICATION_FACTOR),
        (TRANSACTION_STATE, keys::TRANSACTION_STATE_LOG_REPLICATION_FACTOR),
        (super::SHARE_GROUP_STATE, keys::SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR),
    ];
    let mut records = Vec::new();
    for (name, setting) in settings {
        let Some(topic) = rules.image.topic(name) else { continue };
        grow(rules, load, topic, rules.layers().read(setting).into(), &mut records);
    }
    for topic in rules.image.topics() {
        let factor = REQUESTED_FACTOR.get(rules.image.config(&Resource::topic(topic.name.clone())));
        if factor.is_some_and(|factor| grow(rules, load, topic, factor, &mut records)) {
            records.push(REQUESTED_FACTOR.set_on(&topic.name, None)); // a user may lower the factor later
        }
    }
    records
}

/// Returns true if all partitions have `factor` replicas afterwards.
fn grow(rules: Rules<'_>, load: &mut Load, topic: &Topic, factor: usize, records: &mut Vec<Record>) -> bool {
    let possible = factor.min(load.usable());
    // partitions with an unfinished reassignment are included: there may be no later occasion
    let can_grow = |one: &Partition| one.removing.is_empty() && one.has_leader();
    for (index, partition) in
        topic.indexed().filter(|(_, one)| one.replicas.len() < possible && can_grow(one))
    {
        let Ok(target) = load.extend(&partition.replicas, possible) else { continue };
        let mut change = Change::of(rules, topic, index, partition);
        move_to(&mut change.to, &target);
        records.extend(change.finish());
    }
    possible == factor && topic.partitions.iter().all(|one| can_grow(one))
}
