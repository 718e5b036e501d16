//! What the kinds of groups after the classic one have in common: the coordinator assigns, and members only send
//! heartbeats.
//!
//! Such a group changes its memory at once and writes a record for each change. Its [`Journal`] holds each answer until
//! the records before it are committed. `docs/internals/groups.md` argues why that is safe.

mod cluster;
mod deadlines;
mod instances;
mod journal;
mod membership;
mod pace;
mod progress;
mod roster;
mod step;
mod topic_hash;

pub(crate) use cluster::NoTopics;
pub use cluster::{Cluster, TopicFilter, TopicInfo};
pub(crate) use deadlines::Deadlines;
pub(crate) use journal::Journal;
pub(crate) use membership::{Commit, Membership, Summary};
pub use pace::{AnswerDelay, Patience, is_librdkafka};
pub(crate) use progress::{MemberState, Progress, pair_with_epochs};
pub(crate) use roster::{Format, Member, Roster, Timer};
pub(crate) use step::{KEY_TEXT_MAX, Step, check_id, tombstone};
pub(crate) use topic_hash::metadata_hash;

use klamm_protocol::{ErrorCode, Refused};

/// The member epoch of a heartbeat that joins the group.
pub(crate) const JOIN: i32 = 0;
/// The member epoch of a heartbeat that leaves the group.
pub(crate) const LEAVE: i32 = -1;
/// The member epoch of a static member that will return, and keeps its partitions until its session ends.
pub(crate) const LEAVE_FOR_NOW: i32 = -2;

/// The first version of OffsetCommit with a member epoch.
pub(crate) const COMMITS_WITH_EPOCH_FROM: i16 = 9;

pub(crate) fn not_found(group: &str) -> Refused {
    if group.is_empty() {
        return Refused::new(ErrorCode::InvalidGroupId, "The group id is empty.");
    }
    Refused::new(ErrorCode::GroupIdNotFound, format!("Group {group} not found."))
}

pub(crate) fn to_millis(duration: std::time::Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}

/// Groups sorted pairs by their first part, as the messages list partitions by topic.
pub(crate) fn nest<K: PartialEq, V>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let mut nested: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        match nested.last_mut() {
            Some((last, values)) if *last == key => values.push(value),
            _ => nested.push((key, vec![value])),
        }
    }
    nested
}
