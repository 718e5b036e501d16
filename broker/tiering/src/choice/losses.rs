//! The sentences that say where a restore is stale or torn.

use super::{LoadedPoint, Scope, iso};
use crate::{restore::ids, utc};
use klamm_archive::{Delay, LatePartition, Mark};
use klamm_metadata::decide::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use klamm_types::Wall;

/// An error has to fit into a response and a condition.
const NAMED_MAX: usize = 10;

/// One sentence for each late partition.
pub(crate) fn late_partitions(loaded: &LoadedPoint, scope: Scope) -> Vec<String> {
    let mut sentences = Vec::new();
    for topic in &loaded.backup.topics {
        for id in ids(topic).filter(|id| scope.has(*id)) {
            if let Some(late) = loaded.point.lag.late.get(&id) {
                let effect = effect(late, loaded.point.marks.get(&id));
                sentences.push(format!("{}-{} {effect} ({})", topic.name, id.partition, late.delay));
            }
        }
    }
    sentences
}

/// `None` if the point has all that the coordinators of groups had stored.
pub(super) fn late_offsets(loaded: &LoadedPoint) -> Option<String> {
    let logs = loaded
        .backup
        .topics
        .iter()
        .filter(|topic| [CONSUMER_OFFSETS, SHARE_GROUP_STATE].contains(&topic.name.as_str()));
    let late: Vec<_> = logs.flat_map(|topic| late_partitions(loaded, Scope(Some(topic.id)))).collect();

    Some(format!(
        "groups may get older offsets or none, because {}; `klamm backup describe --time {}` lists all late partitions",
        late.first()?,
        iso(loaded.reference.time)
    ))
}

fn effect(late: &LatePartition, mark: Option<&Mark>) -> String {
    if late.delay == Delay::Commit {
        return "may lack its part of a committed transaction".to_owned();
    }

    match late.base.zip(mark.filter(|mark| mark.start < mark.end)) {
        Some((base, mark)) => format!("ends at offset {}, as of {}", mark.end, utc(base.time)),
        None => "has no records in the restore point".to_owned(),
    }
}

/// `ran_until` is set if the point as a whole is stale.
pub(super) fn summarize(loaded: &LoadedPoint, scope: Scope, ran_until: Option<Wall>) -> Vec<String> {
    let time = loaded.reference.time;
    let mut losses = late_partitions(loaded, scope);

    if losses.len() > NAMED_MAX {
        let others = losses.split_off(NAMED_MAX).len();
        losses.push(format!("`klamm backup describe --time {}` lists {others} more", iso(time)));
    }
    if !losses.is_empty() {
        losses.push(format!(
            "any other partition is as of {}, so a transaction that spans both can be torn",
            utc(time)
        ));
    }
    if let Some(until) = ran_until {
        losses.push(format!(
            "the cluster has run on after the restore point of {}, until {}",
            utc(time),
            utc(until)
        ));
    }
    losses
}
