//! Gives groups their offsets in a restored topic, also while their members run.
//!
//! 1. From the moment at which the topic exists, [`Cluster::is_restoring`] holds. No member learns an offset of the
//!    topic, and no commit changes one.
//! 2. Members give up their partitions, and with them their positions in memory. These may belong to another topic that
//!    had the name meanwhile, and most clients do not notice that.
//! 3. The saved offsets are appended.
//!
//! The broker repeats its request until both steps are committed, and only then has the controller end the hold. So
//! the request never overwrites a later commit, and a new coordinator can begin again.
//!
//! [`Cluster::is_restoring`]: crate::Cluster::is_restoring

use crate::{
    CommittedOffset, Effect, GroupCoordinator,
    classic::{ClassicGroup, State},
    group::Group,
    in_flight::Turn,
    kind::Kind,
    mutants,
    offsets::{OffsetChange, is_of_topic},
};
use klamm_protocol::ErrorCode;
use klamm_types::{Mono, Now, Offset, Str, Uuid};
use std::{collections::BTreeMap, time::Duration};

/// Members that have not given up their partitions by then are fenced.
const REVOKE_MAX: Duration = Duration::from_secs(20);

/// The wait for fenced members, which learn of it with their next heartbeat. Until then they would read on.
const REJOIN_MAX: Duration = Duration::from_secs(10);

/// An offset may have 4 KiB of metadata, and a batch 1 MiB.
const OFFSETS_PER_BATCH: usize = 64;

/// Members with these assignors give up all partitions in each rebalance. The last is the default of KafkaJS.
const EAGER_ASSIGNORS: [&str; 4] = ["range", "roundrobin", "sticky", "RoundRobinAssigner"];

/// The offsets that the groups of one coordinator get in a restored topic.
#[derive(Clone, Debug, PartialEq)]
pub struct SavedOffsets {
    topic: Str,
    id: Uuid,
    groups: BTreeMap<Str, Vec<(i32, CommittedOffset)>>,
}

/// The groups that are not done yet.
#[derive(Clone, Debug, PartialEq)]
pub struct UnrestoredGroups(pub Result<Vec<Str>, ErrorCode>);

/// How far the members of a group are with step 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Release {
    Revoking { generation: i32, until: Mono },
    Fenced { members: usize, until: Mono },
    Done,
}

impl GroupCoordinator {
    /// For a coordinator that has loaded the log of a restore point: the offsets of the topic `former`, as those of the
    /// topic `id`. None is beyond its partition's end in `ends`, where it would skip the next records.
    #[must_use]
    pub fn saved_offsets(&self, topic: &Str, former: Uuid, id: Uuid, ends: &[Offset]) -> SavedOffsets {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for group in self.groups() {
            for (partition, end) in (0..).zip(ends) {
                let found = group.offsets.get(topic, partition).filter(|saved| is_of_topic(saved, former));
                let Some(saved) = found else { continue };

                let mut offset = CommittedOffset { topic_id: id, expires_at: None, ..saved.clone() };
                if offset.offset > *end {
                    offset.offset = *end;
                    offset.leader_epoch = -1;
                }
                groups.entry(group.id().clone()).or_default().push((partition, offset));
            }
        }
        SavedOffsets { topic: topic.clone(), id, groups }
    }

    pub(crate) fn restore_offsets(
        &mut self,
        now: Now,
        saved: &SavedOffsets,
        out: &mut Vec<Effect>,
    ) -> Vec<Str> {
        // An empty group expires soon after the offsets of its last topic are gone.
        saved.groups.keys().for_each(|id| self.create(now, id));

        let mut unrestored = Vec::new();
        self.for_all(now, out, |group, turn| {
            if turn.cluster.topic_by_id(saved.id).is_none()
                || !turn.cluster.is_restoring(&saved.topic, group.id())
            {
                return;
            }

            let is_released = group.release(turn, saved);
            let has_offsets = group.append_saved(turn, saved);
            if !is_released || !has_offsets {
                unrestored.push(group.id().clone());
            }
        });
        unrestored
    }
}

impl Group {
    /// Returns true once the log shows that no member has a position from before the restore.
    fn release(&mut self, turn: &mut Turn<'_>, saved: &SavedOffsets) -> bool {
        let now = turn.now.mono;
        let next = match self.releases.get(&saved.id).copied() {
            None => self.begin_release(turn, &saved.topic),
            Some(Release::Revoking { generation, .. }) if self.has_revoked(turn, generation) => Release::Done,
            Some(Release::Revoking { until, .. }) if until <= now => self.fence_members(turn),
            Some(Release::Fenced { members, until })
                if (self.kind.member_count() >= members || until <= now)
                    && self.is_membership_stored(turn) =>
            {
                Release::Done
            }
            Some(unchanged) => unchanged,
        };

        if let Some(group) = self.kind.classic_mut().filter(|_| matches!(next, Release::Fenced { .. })) {
            group.store_if_stale(turn);
        }

        self.releases.retain(|id, _| turn.cluster.topic_by_id(*id).is_some());
        self.releases.insert(saved.id, next);
        next == Release::Done
    }

    /// Prefers a rebalance, in which members commit their other topics and see no error.
    fn begin_release(&mut self, turn: &mut Turn<'_>, topic: &str) -> Release {
        let is_reading = self.kind.member_count() > 0 && self.kind.is_subscribed_to(topic);
        if !is_reading || mutants::KeepPositionsAcrossUndelete.active() {
            return Release::Done;
        }

        let generation = self.summary().epoch;
        match &mut self.kind {
            // The first generation has not begun, so nothing is assigned.
            Kind::Classic(group) if group.protocol.is_none() => return Release::Done,
            Kind::Classic(group) if is_eager(group) => group.rebalance_or_complete(turn),
            // These members own partitions by topic id, so the deletion already revokes them.
            Kind::Consumer(group) if !group.has_classic_members() => {}
            _ => return self.fence_members(turn),
        }
        Release::Revoking { generation, until: turn.now.mono.plus(REVOKE_MAX) }
    }

    fn has_revoked(&self, turn: &Turn<'_>, generation: i32) -> bool {
        let has_revoked = match &self.kind {
            Kind::Classic(group) => {
                is_eager(group)
                    && group.generation != generation
                    && matches!(group.state, State::Stable | State::Empty)
            }
            Kind::Consumer(group) => !group.has_classic_members() && !group.owns_deleted_topic(turn.cluster),
            // The group has been empty meanwhile.
            Kind::Share(_) | Kind::Streams(_) => true,
        };
        has_revoked && self.is_membership_stored(turn)
    }

    fn fence_members(&mut self, turn: &mut Turn<'_>) -> Release {
        let members = self.kind.member_count();
        self.dispatch(turn, ClassicGroup::remove_all, |group, step| group.remove_all(step));
        Release::Fenced { members, until: turn.now.mono.plus(REJOIN_MAX) }
    }

    fn is_membership_stored(&self, turn: &Turn<'_>) -> bool {
        self.journal.is_settled()
            && !turn.in_flight.changes_members(self.id())
            && self.kind.classic().is_none_or(|group| !group.stale)
    }

    /// Returns true if all saved offsets are committed.
    fn append_saved(&mut self, turn: &mut Turn<'_>, saved: &SavedOffsets) -> bool {
        let offsets = saved.groups.get(self.id()).filter(|_| !matches!(self.kind, Kind::Share(_)));
        let Some(offsets) = offsets else { return true };
        if self.is_being_deleted || self.offsets.is_changing(&saved.topic) {
            return false;
        }

        let mut changes = Vec::new();
        for (partition, offset) in offsets {
            if self.offsets.get(&saved.topic, *partition).is_none_or(|present| present.topic_id != saved.id) {
                let offset = Some(CommittedOffset { committed_at: turn.now.wall, ..offset.clone() });
                changes.push(OffsetChange { topic: saved.topic.clone(), partition: *partition, offset });
            }
        }

        changes.chunks(OFFSETS_PER_BATCH).for_each(|batch| self.change_offsets(turn, batch.to_vec(), None));
        changes.is_empty()
    }
}

/// An empty group has no assignor.
fn is_eager(group: &ClassicGroup) -> bool {
    group.protocol.as_ref().is_none_or(|name| EAGER_ASSIGNORS.contains(&name.as_str()))
}
