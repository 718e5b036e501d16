//! Reassignment of partitions (KIP-455). New replicas are added first. Once all of them are in sync, the old ones are removed.

use super::{Change, Election, Refused, Rules, create_topics::check_replicas};
use crate::{Image, Partition, Record};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, PartitionIndex, Str};
use std::{cell::LazyCell, collections::BTreeSet};

/// The record that starts a reassignment to `target`, or cancels one if `target` is `None`. `None` if nothing changes.
///
/// # Errors
/// `UNKNOWN_TOPIC_OR_PARTITION`, `INVALID_REPLICA_ASSIGNMENT`, `INVALID_REPLICATION_FACTOR`, `NO_REASSIGNMENT_IN_PROGRESS`.
pub fn reassign_partition(
    rules: Rules<'_>,
    topic: &str,
    index: PartitionIndex,
    target: Option<&[BrokerId]>,
    may_change_factor: bool,
) -> Result<Option<Record>, Refused> {
    let unknown = |text| Refused::new(ErrorCode::UnknownTopicOrPartition, text);
    let topic =
        rules.image.topic(topic).ok_or_else(|| unknown(format!("Unable to find a topic named {topic}.")))?;
    let partition = topic
        .partition(index)
        .ok_or_else(|| unknown(format!("Unable to find partition {}:{index}.", topic.name)))?;

    let mut change = Change::of(rules, topic, index, partition);
    match target {
        None => cancel(&mut change, rules.allows_unclean(&topic.name), &topic.name, index)?,
        Some(target) => {
            check_replicas(rules.image, index, target, target.len())?;
            let factor = partition.replicas.len() - partition.adding.len();
            if !may_change_factor && target.len() != factor {
                return Err(Refused::new(
                    ErrorCode::InvalidReplicationFactor,
                    format!(
                        "The replication factor is changed from {factor} to {}, which the request does not allow",
                        target.len()
                    ),
                ));
            }
            move_to(&mut change.to, target);
        }
    }
    Ok(change.finish())
}

/// Sets the replica list to the target followed by the replicas to remove. All stay until the reassignment is complete.
pub(super) fn move_to(to: &mut Partition, target: &[BrokerId]) {
    // replicas that only an earlier reassignment was adding are dropped at once, unless the partition depends on them
    let dropped: Vec<_> = to.adding.iter().filter(|id| !target.contains(id)).copied().collect();
    if can_spare(to, &dropped) {
        to.replicas.retain(|id| !dropped.contains(id));
        to.isr.retain(|id| !dropped.contains(id));
        to.adding.retain(|id| !dropped.contains(id));
    }
    let original: Vec<_> = to.replicas.iter().filter(|id| !to.adding.contains(id)).copied().collect();
    to.adding = target.iter().filter(|id| !original.contains(id)).copied().collect();
    to.removing = to.replicas.iter().filter(|id| !target.contains(id)).copied().collect();
    to.replicas = target.iter().chain(&to.removing).copied().collect();
}

/// The partition keeps a replica that may lead without `leaving`: one of the ISR, or of the ELR if the ISR is empty, or else of
/// the last known leaders.
fn can_spare(partition: &Partition, leaving: &[BrokerId]) -> bool {
    let Partition { isr, elr, last_known_elr, .. } = partition;
    let next = [isr, elr, last_known_elr].into_iter().find(|ids| !ids.is_empty());
    next.is_none_or(|ids| ids.iter().any(|id| !leaving.contains(id)))
}

fn cancel(change: &mut Change<'_>, unclean: bool, topic: &Str, index: PartitionIndex) -> Result<(), Refused> {
    let to = &mut change.to;
    if !to.is_reassigned() {
        let text = format!("{topic}-{index} is not being reassigned.");
        return Err(Refused::with_detail(ErrorCode::NoReassignmentInProgress, text));
    }
    let adding = std::mem::take(&mut to.adding);
    let is_clean = can_spare(to, &adding);
    to.removing.clear();
    to.replicas.retain(|id| !adding.contains(id));
    to.isr.retain(|id| !adding.contains(id));
    if is_clean {
        return Ok(());
    }
    if !unclean {
        return Err(Refused::new(
            ErrorCode::InvalidReplicaAssignment,
            format!(
                "Unable to revert partition assignment for {topic}:{index} because it would require an unclean \
                 leader election. Only its new replicas are in sync."
            ),
        ));
    }
    change.election = Election::Unclean;
    Ok(())
}

/// A reassignment under way, for ListPartitionReassignments.
#[derive(Clone, Debug)]
pub struct Reassignment<'a> {
    pub topic: &'a Str,
    pub index: PartitionIndex,
    pub partition: &'a Partition,
}

/// All reassignments under way, or those of the `wanted` partitions. Unknown partitions are skipped.
pub fn list_reassignments<'a>(
    image: &'a Image,
    wanted: Option<&'a [(Str, Vec<PartitionIndex>)]>,
) -> impl Iterator<Item = Reassignment<'a>> {
    let named = |(name, all): &'a (Str, Vec<PartitionIndex>)| all.iter().map(move |index| (name, *index));
    // most clusters have no reassignment, and the list of all partitions is then not needed
    let wanted =
        wanted.map(|wanted| LazyCell::new(move || wanted.iter().flat_map(named).collect::<BTreeSet<_>>()));
    let is_wanted = move |topic: &'a Str, index: PartitionIndex| {
        wanted.as_ref().is_none_or(|wanted| wanted.contains(&(topic, index)))
    };
    let topics = image.topics();
    let all = topics.flat_map(|topic| topic.indexed().map(move |(index, one)| (&topic.name, index, one)));
    all.filter(|(_, _, partition)| partition.is_reassigned())
        .filter(move |&(topic, index, _)| is_wanted(topic, index))
        .map(|(topic, index, partition)| Reassignment { topic, index, partition })
}
