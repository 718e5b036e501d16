//! The groups of a coordinator, as the health checks sample them.

use crate::{
    Exits, GroupConfig, GroupCoordinator, Phase,
    consumer::classic_assignments,
    group::Group,
    kind::{
        Either::{Classic, Modern},
        Kind,
    },
    modern::Cluster,
    stats::Tally,
};
use klamm_types::{Mono, Now, Str, Wall};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The topics and partitions of each member.
pub type Assignments = Vec<Vec<(Str, i32)>>;

/// The changes of a group's membership under this coordinator. They are counted when they happen, because a member can
/// come and go between two samples. The counters wrap around.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Turnover {
    /// The time at which the group was created or loaded.
    pub since: Mono,
    pub joins: u32,
    pub leaves: u32,
    pub rebalances: u32,
    /// The topics of the last assignment that was not empty.
    pub topics: Vec<Str>,
    joined_at: Option<Wall>,
    /// `None` if the group was loaded.
    created_at: Option<Wall>,
}

#[derive(Clone, Debug)]
pub struct GroupSnapshot {
    pub id: Str,
    /// Kafka's names of its type and its state.
    pub kind: &'static str,
    pub state: &'static str,
    pub assignments: Assignments,
    /// Of the last commit.
    pub client_id: Option<Str>,
    pub turnover: Turnover,
    pub exits: Exits,
    /// The time of the last stored commit in each topic.
    pub commit_times: BTreeMap<Str, Wall>,
    /// For a group without members: the time from which its last offset expires, and the retention.
    pub offsets_expiry: Option<(Wall, Duration)>,
    /// From this time on the group only keeps its offsets for a late return, and is not watched any more.
    pub dormant_from: Option<Wall>,
    pub created_at: Option<Wall>,
    /// The last join or commit.
    pub used_at: Option<Wall>,
}

impl Turnover {
    pub(crate) fn new(now: Now, is_new: bool) -> Self {
        Self {
            since: now.mono,
            joins: 0,
            leaves: 0,
            rebalances: 0,
            topics: Vec::new(),
            joined_at: None,
            created_at: is_new.then_some(now.wall),
        }
    }
}

impl Kind {
    pub(crate) fn member_count(&self) -> usize {
        match self.modern() {
            Classic(group) => group.members.len(),
            Modern(group) => group.member_count(),
        }
    }

    fn assignments(&self, cluster: &dyn Cluster) -> Assignments {
        match self.modern() {
            Classic(group) => classic_assignments(group, cluster),
            Modern(group) => group.assignments(cluster),
        }
    }
}

impl Group {
    /// Each commit stores this time, so that the next coordinator knows it too.
    pub(crate) fn created_at(&self) -> Option<Wall> {
        let stored = || self.offsets.committed().next().and_then(|(.., offset)| offset.group_created_at);
        self.turnover.created_at.or_else(stored)
    }

    /// Counts the changes of one event, from the size of the group and the tally before it.
    pub(crate) fn count_turnover(
        &mut self,
        now: Now,
        cluster: &dyn Cluster,
        before: (usize, Tally),
        tally: Tally,
    ) {
        let (members_before, tally_before) = before;
        let members = self.kind.member_count();
        let replacements = (tally.replacements - tally_before.replacements) as u32;
        let rebalances = (tally.rebalances - tally_before.rebalances) as u32;
        let joins = members.saturating_sub(members_before) as u32 + replacements;
        let leaves = members_before.saturating_sub(members) as u32 + replacements;

        if rebalances > 0 {
            self.attendance.note_assignment(now.mono);
        }

        let turnover = &mut self.turnover;
        turnover.joins = turnover.joins.wrapping_add(joins);
        turnover.leaves = turnover.leaves.wrapping_add(leaves);
        turnover.rebalances = turnover.rebalances.wrapping_add(rebalances);
        if joins > 0 {
            turnover.joined_at = Some(now.wall);
        }

        // Static members can restart for ever without a rebalance.
        if rebalances > 0 || replacements > 0 && turnover.topics.is_empty() {
            let assigned = self.kind.assignments(cluster).into_iter().flatten();
            let topics: BTreeSet<Str> = assigned.map(|(topic, _)| topic).collect();
            if !topics.is_empty() {
                turnover.topics = Vec::from_iter(topics);
            }
        }
    }

    fn snapshot(&self, cluster: &dyn Cluster, config: &GroupConfig) -> GroupSnapshot {
        let summary = self.summary();
        let mut commit_times = BTreeMap::new();
        for (topic, _, offset) in self.offsets.committed() {
            let last = commit_times.entry(topic.clone()).or_insert(offset.committed_at);
            *last = offset.committed_at.max(*last);
        }
        let committed_at = commit_times.values().copied().max();

        let expiring = self.offsets.committed().take_while(|_| summary.members == 0);
        let expires_from = expiring.filter_map(|(_, _, offset)| self.kind.retention_start(offset)).max();

        GroupSnapshot {
            id: self.id().clone(),
            kind: summary.kind,
            state: summary.state,
            assignments: self.kind.assignments(cluster),
            client_id: self.attendance.committer.clone(),
            exits: self.attendance.exits.clone(),
            commit_times,
            offsets_expiry: expires_from
                .map(|start| (start, config.offsets_retention.max(config.offsets_retention_max))),
            dormant_from: expires_from
                .map(|start| Wall(start.0.saturating_add(config.offsets_retention.as_millis() as i64))),
            turnover: self.turnover.clone(),
            created_at: self.created_at(),
            used_at: committed_at.max(self.turnover.joined_at),
        }
    }
}

impl GroupCoordinator {
    /// Returns `None` before the log is loaded.
    #[must_use]
    pub fn snapshots(&self) -> Option<Vec<GroupSnapshot>> {
        (self.phase == Phase::Active)
            .then(|| self.groups().map(|group| group.snapshot(&*self.cluster, &self.config)).collect())
    }
}
