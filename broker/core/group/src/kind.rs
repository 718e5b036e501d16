//! The kinds of groups, and the rules of each for the offsets of its group.

use crate::{
    classic::{self, ClassicGroup, State},
    consumer::ConsumerGroup,
    event::LogRecord,
    modern::{Commit, Membership, Step, Summary},
    offsets::CommittedOffset,
    records,
    share::ShareGroup,
    streams::StreamsGroup,
};
use klamm_protocol::{EncodeError, ErrorCode, offset_fetch_request::OffsetFetchRequestGroup};
use klamm_types::{Now, Str, Wall};

/// The membership of a group. A group that has only offsets is an empty classic one, as in Kafka.
#[derive(Debug)]
pub(crate) enum Kind {
    Classic(ClassicGroup),
    Consumer(ConsumerGroup),
    Share(ShareGroup),
    Streams(StreamsGroup),
}

/// A kind by its interface.
pub(crate) enum Either<C, M> {
    Classic(C),
    Modern(M),
}
use Either::{Classic, Modern};

impl Kind {
    /// An empty group of the kind that has records with this type of key. `None` for offsets and classic groups.
    pub(crate) fn of_record(key_type: i16) -> Option<Self> {
        match key_type {
            3..=8 | 16 => Some(Self::Consumer(ConsumerGroup::default())),
            17 | 19..=23 => Some(Self::Streams(StreamsGroup::default())),
            10..=15 => Some(Self::Share(ShareGroup::default())),
            _ => None,
        }
    }

    pub(crate) fn modern(&self) -> Either<&ClassicGroup, &dyn Membership> {
        match self {
            Self::Classic(group) => Classic(group),
            Self::Consumer(group) => Modern(group),
            Self::Share(group) => Modern(group),
            Self::Streams(group) => Modern(group),
        }
    }

    pub(crate) fn modern_mut(&mut self) -> Either<&mut ClassicGroup, &mut dyn Membership> {
        match self {
            Self::Classic(group) => Classic(group),
            Self::Consumer(group) => Modern(group),
            Self::Share(group) => Modern(group),
            Self::Streams(group) => Modern(group),
        }
    }

    pub(crate) fn classic(&self) -> Option<&ClassicGroup> {
        if let Self::Classic(group) = self { Some(group) } else { None }
    }

    pub(crate) fn classic_mut(&mut self) -> Option<&mut ClassicGroup> {
        if let Self::Classic(group) = self { Some(group) } else { None }
    }

    /// The protocol type of a classic group is not in it, since its members choose that.
    pub(crate) fn summary(&self) -> Summary {
        match self.modern() {
            Classic(group) => Summary {
                kind: classic::GROUP_TYPE,
                protocol_type: "",
                state: group.state.name(),
                epoch: group.generation,
                members: group.members.len(),
            },
            Modern(group) => group.summary(),
        }
    }

    /// The tombstones of the membership.
    pub(crate) fn tombstones(&self, id: &Str) -> Result<Vec<LogRecord>, EncodeError> {
        match self.modern() {
            Classic(_) => Ok(vec![records::no_group(id)?]),
            Modern(group) => group.tombstones(id),
        }
    }

    /// Replaces a membership without members by one of another kind. The offsets stay.
    pub(crate) fn replace(&mut self, step: &mut Step<'_>, other: Self) {
        step.write_all(self.tombstones(step.group));
        step.journal.stored = false;
        *self = other;
    }

    /// Checks the sender of a commit. In a classic group a commit extends its session like a heartbeat.
    pub(crate) fn admit_commit(&mut self, now: Now, commit: Commit<'_>) -> Result<(), ErrorCode> {
        match self.modern_mut() {
            Classic(group) => group.admit_commit(now, commit),
            Modern(group) => group.check_commit(commit),
        }
    }

    pub(crate) fn check_fetch(&self, request: &OffsetFetchRequestGroup) -> Result<(), ErrorCode> {
        match self.modern() {
            Classic(_) => Ok(()),
            Modern(group) => group.check_fetch(request),
        }
    }

    pub(crate) fn check_delete_offsets(&self) -> Result<(), ErrorCode> {
        match self.modern() {
            Classic(group) => group.check_delete_offsets(),
            Modern(group) => group.check_delete_offsets(),
        }
    }

    pub(crate) fn check_delete(&self) -> Result<(), ErrorCode> {
        match self.modern() {
            Classic(group) => group.check_delete(),
            Modern(group) => group.check_delete(),
        }
    }

    /// The members may read the topic, so its offsets must not be deleted (KIP-496).
    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        match self.modern() {
            Classic(group) => group.is_subscribed_to(topic),
            Modern(group) => group.is_subscribed_to(topic),
        }
    }

    /// The time from which `offsets.retention.minutes` counts for an offset. `None` while it cannot expire.
    pub(crate) fn retention_start(&self, offset: &CommittedOffset) -> Option<Wall> {
        match self.modern() {
            Classic(group) => group.retention_start(offset.committed_at),
            Modern(group) => group.emptied_at().max(Some(offset.committed_at)),
        }
    }

    /// The group has no members and expects none, so only its offsets are of value.
    pub(crate) fn is_vacant(&self) -> bool {
        match self.modern() {
            Classic(group) => group.state == State::Empty && group.pending_join.is_empty(),
            Modern(group) => group.expires() && group.summary().members == 0,
        }
    }
}
