//! The private requests about discarded records. They carry only offsets: the records stay in their topic, and leave
//! it through ordinary fetches.

use super::{STORE_MAX, admit, ask_group, partition_id, refusal};
use crate::api::call::Call;
use klamm_group::ShareRequest;
use klamm_monitor::lag::offset_ranges;
use klamm_private::{ChangeDiscards, DiscardAction, DiscardCause, DiscardedRecords, ListDiscards};
use klamm_protocol::{ErrorCode, Refused};
use klamm_security::acl::Operation;
use klamm_share::{Cause, Discard, Discards, Operation as StateOperation, Remedy, ShareKey};
use klamm_share_runtime::{ask_until, resolve_discards};
use klamm_types::{LeaderEpoch, Offset, Str, TopicId, TopicIdPartition};
use std::collections::BTreeMap;

/// A group of another kind has none.
pub async fn list(call: &Call, request: ListDiscards) -> Result<Vec<DiscardedRecords>, Refused> {
    let group = Str::from(request.group);
    call.check_group(Operation::Describe, &group).map_err(refusal)?;
    let partitions = match ask_group(call, &group, ShareRequest::ListPartitions).await {
        Err(refused) if refused.code == ErrorCode::GroupIdNotFound => return Ok(Vec::new()),
        answer => answer?.partitions,
    };

    let image = call.broker.metadata.image();
    let mut names = BTreeMap::new();
    for (id, index) in partitions {
        let Some(topic) = image.topic_by_id(TopicId(id)) else { continue };
        let is_asked = request.partition.as_ref().is_none_or(|one| (&*one.0, one.1) == (&*topic.name, index));
        if is_asked && call.may_describe_topic(&topic.name) {
            names.insert(partition_id(id, index), topic.name.clone());
        }
    }

    // Summaries are small, and most partitions have no discarded records.
    let summaries = read(call, &group, names.keys().copied().collect(), StateOperation::Summarize).await?;
    let ids: Vec<_> = summaries.into_keys().collect();
    let states =
        read(call, &group, ids.clone(), StateOperation::Read { leader_epoch: LeaderEpoch::NONE }).await?;
    let logs = offset_ranges(&*call.broker, &ids).await;

    let mut rows = Vec::new();
    for (id, mut discards) in states {
        if let Some(Ok(log)) = logs.get(&id) {
            discards.retain(log.start..Offset(i64::MAX));
        }
        if request.partition.is_none() {
            discards = discards.summary();
        }
        rows.extend(discards.iter().map(|discard| describe(&names[&id], id, &discard)));
    }
    rows.sort_by(|a, b| (&a.topic, a.partition, a.first).cmp(&(&b.topic, b.partition, b.first)));
    Ok(rows)
}

/// Returns the partitions that have discarded records.
async fn read(
    call: &Call,
    group: &str,
    ids: Vec<TopicIdPartition>,
    operation: StateOperation,
) -> Result<BTreeMap<TopicIdPartition, Discards>, Refused> {
    let items = ids.iter().map(|id| (*id, operation.clone())).collect();
    let answers = ask_until(call.broker.shared().clone(), group, items, call.arrived.plus(STORE_MAX)).await;

    let mut found = BTreeMap::new();
    for (id, answer) in ids.into_iter().zip(answers) {
        let discards = answer?.progress.discards;
        if !discards.is_empty() {
            found.insert(id, discards);
        }
    }
    Ok(found)
}

fn describe(topic: &str, id: TopicIdPartition, discard: &Discard) -> DiscardedRecords {
    DiscardedRecords {
        topic: topic.to_owned(),
        partition: id.partition.0,
        cause: match discard.cause {
            Cause::Exhausted => DiscardCause::Exhausted,
            Cause::Rejected => DiscardCause::Rejected,
        },
        first: discard.offsets.start.0,
        last: discard.offsets.end.0 - 1,
        records: discard.records(),
    }
}

/// It needs the permissions of a reset of the offsets, which can do the same and more.
pub async fn change(call: &Call, request: ChangeDiscards) -> Result<i64, Refused> {
    let ChangeDiscards { group, selection, action } = request;
    admit(call, Operation::Read, &group)?;
    call.check_topic(Operation::Read, &selection.topic).map_err(refusal)?;

    let topic = call.broker.metadata.image().topic(&selection.topic).map(|topic| topic.id.0);
    let topic = topic.ok_or_else(|| refusal(ErrorCode::UnknownTopicOrPartition))?;
    let key = ShareKey { group: group.into(), partition: partition_id(topic, selection.partition) };
    let remedy = match action {
        DiscardAction::Redeliver => Remedy::Redeliver,
        DiscardAction::RedeliverWithAccepted => Remedy::RedeliverWithAccepted,
        DiscardAction::Forget => Remedy::Forget,
    };
    let cause = match selection.cause {
        DiscardCause::Exhausted => Cause::Exhausted,
        DiscardCause::Rejected => Cause::Rejected,
    };
    let offsets = Offset(selection.first)..Offset(selection.last.saturating_add(1));

    let resolved = resolve_discards(call.broker.shared().clone(), key, remedy, cause, offsets);
    let resolved = call.broker.node.world.deadline(call.arrived.plus(STORE_MAX), resolved).await;
    resolved.unwrap_or_else(|_| Err(refusal(ErrorCode::RequestTimedOut)))
}
