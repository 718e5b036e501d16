//! A group: its offsets, and the membership of its protocol.
//!
//! The offsets of all kinds of groups have the same records and the same requests. They ask the membership only the
//! questions in this file.

use crate::{
    classic::{ClassicGroup, State},
    event::GroupView,
    in_flight::Turn,
    offsets::{CommittedOffset, Offsets},
};
use klamm_protocol::{ErrorCode, offset_commit_request::OffsetCommitRequest};
use klamm_types::{Mono, Now, Str, Wall};

#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) offsets: Offsets,
    pub(crate) kind: Kind,
}

/// The membership of a group. A group that has only offsets is an empty classic one, as in Kafka.
#[derive(Debug)]
pub(crate) enum Kind {
    Classic(ClassicGroup),
}

impl Group {
    pub(crate) fn new(id: Str, now: Now) -> Self {
        Self { offsets: Offsets::default(), kind: Kind::Classic(ClassicGroup::new(id, now)) }
    }

    pub(crate) fn classic(&self) -> &ClassicGroup {
        let Kind::Classic(classic) = &self.kind;
        classic
    }

    pub(crate) fn classic_mut(&mut self) -> &mut ClassicGroup {
        let Kind::Classic(classic) = &mut self.kind;
        classic
    }

    pub(crate) fn id(&self) -> &Str {
        &self.classic().id
    }

    /// Time of the next tick.
    pub(crate) fn wake(&self) -> Option<Mono> {
        self.classic().wake
    }

    /// The group can be removed: it has no members and no offsets, and the log does not contain it.
    pub(crate) fn is_unused(&self) -> bool {
        self.kind.is_vacant() && !self.classic().stored && self.offsets.is_empty()
    }

    pub(crate) fn view(&self, in_flight: bool) -> GroupView {
        let offsets = self.offsets.committed();
        let offsets = offsets.map(|(topic, partition, offset)| (topic.clone(), partition, offset.clone()));
        self.classic().view(offsets.collect(), in_flight)
    }
}

impl Kind {
    /// Checks the sender of an OffsetCommit. A commit extends its session like a heartbeat.
    pub(crate) fn admit_commit(&mut self, now: Now, request: &OffsetCommitRequest) -> Result<(), ErrorCode> {
        let Self::Classic(classic) = self;
        classic.admit_commit(now, request)
    }

    pub(crate) fn check_delete_offsets(&self) -> Result<(), ErrorCode> {
        let Self::Classic(classic) = self;
        classic.check_delete_offsets()
    }

    pub(crate) fn check_delete(&self) -> Result<(), ErrorCode> {
        let Self::Classic(classic) = self;
        classic.check_delete()
    }

    /// The members may read the topic, so its offsets must not be deleted (KIP-496).
    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        let Self::Classic(classic) = self;
        classic.is_subscribed_to(topic)
    }

    /// The time from which `offsets.retention.minutes` counts for an offset. `None` while it cannot expire.
    pub(crate) fn retention_start(&self, offset: &CommittedOffset) -> Option<Wall> {
        let Self::Classic(classic) = self;
        classic.retention_start(offset.committed_at)
    }

    /// The group has no members, and expects none.
    pub(crate) fn is_vacant(&self) -> bool {
        let Self::Classic(classic) = self;
        classic.state == State::Empty && classic.pending_join.is_empty()
    }

    pub(crate) fn is_being_deleted(&self) -> bool {
        let Self::Classic(classic) = self;
        classic.state == State::Dead
    }

    /// Refuses members and commits until the deletion is committed or has failed.
    pub(crate) fn begin_deletion(&mut self, now: Now) {
        let Self::Classic(classic) = self;
        classic.enter(State::Dead, now);
    }

    /// Appends the record of an empty group again, if it could not be written.
    pub(crate) fn store_if_stale(&mut self, turn: &mut Turn<'_>) {
        let Self::Classic(classic) = self;
        classic.store_if_stale(turn);
    }
}
