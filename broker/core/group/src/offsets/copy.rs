//! The offsets that a standby copies from its source (docs/internals/standby.md).
//!
//! A group can also read a mirrored topic here, and each of its offsets stores the last one from the source. So a
//! coordinator knows where the group is at work, also after a restart:
//!
//! - If the source's offset has changed, the group follows it, in either direction. It skips nothing that the
//!   application in the source has not read.
//! - Otherwise an offset that a client has committed here stays.
//! - Members own the offsets of the topics that they read.

use super::{CommittedOffset, OffsetChange, delete::forget};
use crate::{
    Effect, GroupCoordinator, SharedTopic,
    event::{Caller, Response},
    group::Group,
    in_flight::Turn,
};
use klamm_protocol::ErrorCode;
use klamm_types::{LeaderEpoch, Now, Offset, Str, Uuid};
use std::collections::BTreeSet;

/// An unchanged copy is written again after this share of `offsets.retention.minutes`, or it would expire.
const REFRESHES_PER_RETENTION: u128 = 100;

/// With the longest names, these fit into one batch.
const DELETIONS_PER_BATCH: usize = 500;

#[derive(Clone, Debug, PartialEq)]
pub struct SourceOffsets {
    pub group: Str,
    pub offsets: Vec<SourceOffset>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct SourceOffset {
    pub topic: Str,
    /// The id of the copy.
    pub topic_id: Uuid,
    pub partition: i32,
    /// `None` if the source has deleted it.
    pub offset: Option<Offset>,
    pub metadata: Str,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct CopyResult {
    /// Members read one of the topics here.
    pub is_in_use: bool,
    /// The topics whose changed offsets the group could not take because of its members.
    pub contested: BTreeSet<Str>,
    /// The topics in which it keeps an offset that differs from the source's.
    pub moved: BTreeSet<Str>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CopyResponse(pub Result<CopyResult, ErrorCode>);

/// An error until the deletions are committed. Then the share groups are left, whose state other coordinators have.
#[derive(Clone, Debug, PartialEq)]
pub struct OwnOffsets(pub Result<Vec<SharedTopic>, ErrorCode>);

impl GroupCoordinator {
    /// Deletes the offsets that clients have committed here, also those of groups with members. Their output may be
    /// among the records that a rejoin cuts.
    pub(crate) fn drop_own_offsets(
        &mut self,
        now: Now,
        topics: &BTreeSet<Str>,
        out: &mut Vec<Effect>,
    ) -> Result<Vec<SharedTopic>, ErrorCode> {
        let mut is_done = true;
        self.for_all(now, out, |group, turn| {
            let partitions = group.offsets.partitions().filter(|(topic, _)| topics.contains(*topic));
            let (pending, settled): (Vec<_>, Vec<_>) =
                partitions.partition(|(topic, partition)| group.offsets.is_pending(topic, *partition));

            let is_own = |(topic, partition): &(&Str, i32)| {
                group.offsets.get(topic, *partition).is_some_and(|offset| !offset.is_copy)
            };
            let own = settled.into_iter().filter(is_own);
            let changes = Vec::from_iter(own.map(|(topic, partition)| forget(topic, partition)));

            is_done &= pending.is_empty() && changes.is_empty();
            if !group.is_being_deleted {
                changes
                    .chunks(DELETIONS_PER_BATCH)
                    .for_each(|batch| group.change_offsets(turn, batch.to_vec(), None));
            }
        });

        let shared = self.shared_topics().into_iter().filter(|one| topics.contains(&one.topic));
        if is_done { Ok(shared.collect()) } else { Err(ErrorCode::UnstableOffsetCommit) }
    }
}

impl Group {
    pub(crate) fn copy_offsets(&mut self, turn: &mut Turn<'_>, caller: Caller, source: &SourceOffsets) {
        let answer = |result| Response::CopyOffsets(CopyResponse(result));

        match self.plan_copy(turn, source) {
            Ok((changes, result)) if changes.is_empty() => turn.answer(caller, answer(Ok(result))),
            Ok((changes, result)) => self.change_offsets(turn, changes, Some((caller, answer(Ok(result))))),
            Err(error) => turn.answer(caller, answer(Err(error))),
        }
    }

    fn plan_copy(
        &self,
        turn: &Turn<'_>,
        source: &SourceOffsets,
    ) -> Result<(Vec<OffsetChange>, CopyResult), ErrorCode> {
        if self.is_being_deleted {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        let knows_subscriptions = match self.kind.check_delete_offsets() {
            Ok(()) => true,
            Err(ErrorCode::NonEmptyGroup) => false,
            Err(_) => return Err(ErrorCode::InconsistentGroupProtocol),
        };

        let mut changes = Vec::new();
        let mut result = CopyResult::default();
        for theirs in &source.offsets {
            let ours = self.offsets.get(&theirs.topic, theirs.partition);
            let is_news = ours.and_then(|ours| ours.source_offset) != theirs.offset;

            if !self.kind.is_vacant() && (!knows_subscriptions || self.kind.is_subscribed_to(&theirs.topic)) {
                result.is_in_use = true;
                if is_news
                    && theirs.offset.is_some_and(|offset| ours.is_none_or(|ours| ours.offset != offset))
                {
                    result.contested.insert(theirs.topic.clone());
                }
                continue;
            }
            // The change in progress would replace the offset with which this one is compared.
            if self.offsets.is_pending(&theirs.topic, theirs.partition) {
                return Err(ErrorCode::UnstableOffsetCommit);
            }

            match (ours, theirs.offset) {
                (Some(ours), None) if ours.is_copy => changes.push(forget(&theirs.topic, theirs.partition)),
                (_, None) => {}
                (Some(ours), Some(offset)) if !is_news && ours.offset != offset => {
                    result.moved.insert(theirs.topic.clone());
                }
                (Some(ours), Some(_)) if !is_news && is_current(ours, theirs, turn) => {}
                (_, Some(offset)) => changes.push(self.copy_of(turn, theirs, offset)),
            }
        }
        Ok((changes, result))
    }

    fn copy_of(&self, turn: &Turn<'_>, theirs: &SourceOffset, offset: Offset) -> OffsetChange {
        let copy = CommittedOffset {
            offset,
            leader_epoch: LeaderEpoch::NONE.0, // the source's would look like a truncation to a consumer
            metadata: theirs.metadata.detached(),
            committed_at: turn.now.wall,
            expires_at: None,
            topic_id: theirs.topic_id,
            group_created_at: None,
            source_offset: Some(offset),
            is_copy: true,
        };
        OffsetChange { topic: theirs.topic.detached(), partition: theirs.partition, offset: Some(copy) }
    }
}

/// Returns true if an offset that equals the source's need not be written again.
fn is_current(ours: &CommittedOffset, theirs: &SourceOffset, turn: &Turn<'_>) -> bool {
    let age = u128::try_from(turn.now.wall.0.saturating_sub(ours.committed_at.0)).unwrap_or(0);
    let is_recent = age < turn.config.offsets_retention.as_millis() / REFRESHES_PER_RETENTION;

    is_recent && (!ours.is_copy || ours.metadata == theirs.metadata)
}
