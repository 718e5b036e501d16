//! Expiry of offsets (KIP-211). The retention of a group's offsets starts when the group becomes empty, not with the commit.
//!
//! By default an empty group keeps an offset for longer, unless its log is known to begin after it. A consumer that
//! returns would otherwise skip or repeat records that still exist.

use super::{CommittedOffset, OffsetChange, delete::forget};
use crate::{
    event::{Caller, LogStarts, Response},
    group::Group,
    in_flight::{Purpose, Turn},
    modern::Cluster,
    records,
};
use klamm_protocol::ErrorCode;
use klamm_types::{Offset, PartitionIndex, TopicId, TopicIdPartition, Wall};
use std::time::Duration;

/// What the coordinator knows of the logs.
pub(crate) struct Logs<'a> {
    pub(crate) cluster: &'a dyn Cluster,
    pub(crate) starts: &'a LogStarts,
}

impl Logs<'_> {
    fn may_contain(&self, topic: &str, partition: i32, offset: Offset) -> bool {
        let Some(topic) = self.cluster.topic(topic) else { return false };
        let id = TopicIdPartition { topic: TopicId(topic.id), partition: PartitionIndex(partition) };

        offset >= self.starts.get(&id).copied().unwrap_or(Offset(0))
    }
}

impl Group {
    /// Deletes expired offsets, and the group if it has no members and no other offsets.
    pub(crate) fn expire(&mut self, turn: &mut Turn<'_>, now: Wall, logs: &Logs<'_>) {
        if self.is_being_deleted || !self.journal.is_settled() {
            return;
        }
        // The consumers of a group's topics may return one after the other.
        let vacant_at = self.vacant_at.filter(|_| !self.kind.is_vacant()).unwrap_or(now);
        self.vacant_at = Some(vacant_at);
        let may_return = age(vacant_at, now) < turn.config.offsets_retention;

        let expired: Vec<OffsetChange> = self
            .offsets
            .slots()
            .filter(|(_, _, slot)| slot.pending == 0 && slot.open.is_empty())
            .filter_map(|(topic, partition, slot)| Some((topic, partition, slot.committed.as_ref()?)))
            .filter(|(topic, partition, offset)| {
                let is_useful = || may_return && logs.may_contain(topic, *partition, offset.offset);
                !self.kind.is_subscribed_to(topic) && self.is_expired(offset, turn, now, is_useful)
            })
            .map(|(topic, partition, _)| forget(topic, partition))
            .collect();
        let all = expired.len() == self.offsets.partitions().count();
        if all && self.kind.is_vacant() {
            self.delete(turn, None);
        } else if !expired.is_empty() {
            self.change_offsets(turn, expired, None);
        } else if let Some(classic) = self.kind.classic_mut() {
            classic.store_if_stale(turn);
        }
    }

    fn is_expired(
        &self,
        offset: &CommittedOffset,
        turn: &Turn<'_>,
        now: Wall,
        is_useful: impl Fn() -> bool,
    ) -> bool {
        if let Some(end) = offset.expires_at {
            return now >= end;
        }
        let Some(age) = self.kind.retention_start(offset).map(|since| age(since, now)) else { return false };
        age >= turn.config.offsets_retention && (age >= turn.config.offsets_retention_max || !is_useful())
    }

    /// Deletes the group on request, if it has no members.
    pub(crate) fn delete_on_request(&mut self, turn: &mut Turn<'_>, caller: Caller) {
        match if self.is_being_deleted { Err(ErrorCode::GroupIdNotFound) } else { self.kind.check_delete() } {
            Ok(()) => self.delete(turn, Some((caller, Response::Delete(ErrorCode::None)))),
            Err(error) => turn.answer(caller, Response::Delete(error)),
        }
    }

    /// Appends the tombstones of the group and of all its offsets.
    fn delete(&mut self, turn: &mut Turn<'_>, answer: Option<(Caller, Response)>) {
        let changes: Vec<_> =
            self.offsets.partitions().map(|(topic, partition)| forget(topic, partition)).collect();
        let offsets = changes.iter().map(|change| records::offset(self.id(), change));
        let records = self
            .kind
            .tombstones(self.id())
            .and_then(|last| offsets.chain(last.into_iter().map(Ok)).collect());
        self.set_being_deleted(true, turn.now);
        turn.append(self.id(), records, Purpose::Deletion(changes), answer);
    }
}

fn age(since: Wall, now: Wall) -> Duration {
    Duration::from_millis(u64::try_from(now.0.saturating_sub(since.0)).unwrap_or(0))
}
