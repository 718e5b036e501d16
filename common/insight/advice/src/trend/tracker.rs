//! The history of one group. Each sample takes these steps:
//!
//! 1. The counters of the coordinator give the joins, leaves and rebalances since the previous sample.
//! 2. The cursor of each partition advances. One whose leader is silent stays as it is.
//! 3. A partition without a commit is excused if its member was busy with another backlog.
//! 4. The totals become a point of the series.

use super::{
    HANG_MIN, RECENT, SINK_WAIT, WAIT_OF_WARNING,
    cursor::{Cursor, Reading, Tick},
    has_sink_tasks,
    series::{Point, Series, Workload},
};
use crate::{Group, PartitionName};
use klamm_evidence::{GroupReport, MembershipChange, Pace, Trend};
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

const CHANGES_MAX: usize = 16;

/// The part of a sample that only the coordinator knows. The counters wrap around.
#[derive(Clone, Debug, Default)]
pub struct CoordinatorFacts<'a> {
    /// Changes when the group is created or loaded again.
    pub incarnation: u64,
    pub joins: u32,
    pub leaves: u32,
    pub rebalances: u32,
    pub topics: BTreeMap<&'a str, TopicFacts>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct TopicFacts {
    pub id: [u8; 16],
    /// It was in the last assignment, whose members may have left since.
    pub was_assigned: bool,
}

#[derive(Debug, Default)]
pub(super) struct Tracker {
    pub incarnation: u64,
    began: Duration,
    updated: Duration,
    /// Sorted.
    cursors: Vec<(PartitionName, Cursor)>,
    totals: Point,
    series: Series,
    /// Joins, leaves and rebalances.
    counters: [u32; 3],
    /// With the time of each in `age`.
    changes: VecDeque<MembershipChange>,
    joined_at: Duration,
    active_since: Option<Duration>,
    rebalancing_since: Option<Duration>,
    has_members: bool,
    /// Its last members were the tasks of a sink connector.
    is_sink: bool,
}

pub(crate) fn is_rebalancing(group: &Group) -> bool {
    ["PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"].contains(&group.state.as_str())
}

/// Returns the trend of a group whose coordinator reports none. `earlier` has the time between the two states.
pub(crate) fn compare_states(earlier: Option<(&Group, Duration)>, group: &Group) -> Trend {
    let facts = CoordinatorFacts::default();
    let mut tracker = Tracker::default();
    let Some((before, interval)) = earlier.filter(|(before, _)| !before.members.is_empty()) else {
        tracker.record(Duration::ZERO, group, &facts);
        return tracker.trend();
    };

    // Two states cover only seconds, so the records that were there at the start stand in for the time before.
    tracker.record(Duration::ZERO, before, &facts);
    let old_records =
        |name: &PartitionName| before.uncommitted.get(name).map_or(0, |log| log.end - log.start);
    for (name, cursor) in &mut tracker.cursors {
        cursor.reading.lag += old_records(name);
    }
    tracker.record(interval, group, &facts);

    let mut trend = tracker.trend();
    for stall in &mut trend.stalled {
        let age = group.progress.get(&stall.partition).and_then(|progress| progress.age);
        stall.duration = stall.duration.max(age.unwrap_or_default());
    }
    for stall in &mut trend.uncommitted {
        stall.records -= old_records(&stall.partition);
        stall.duration = stall.duration.max(WAIT_OF_WARNING);
    }
    trend
}

/// Returns a number for the member of each assigned partition. The members of a share group count as one. So do those
/// of a streams group if only their tasks are known.
fn owners(group: &Group) -> BTreeMap<&PartitionName, usize> {
    let mut owners = BTreeMap::new();
    for (index, member) in group.members.iter().enumerate() {
        let owner = if group.kind == "share" { 0 } else { index };
        owners.extend(member.partitions.iter().map(|name| (name, owner)));
    }

    if group.kind == "streams" && owners.is_empty() && !group.members.is_empty() {
        owners.extend(group.progress.keys().map(|name| (name, 0)));
    }
    owners
}

impl Tracker {
    /// Without the cursors.
    pub const BYTES_MAX: usize =
        size_of::<Self>() + Series::HEAP_BYTES_MAX + CHANGES_MAX * size_of::<MembershipChange>();

    pub fn new(now: Duration, incarnation: u64) -> Self {
        Self { incarnation, began: now, updated: now, ..Self::default() }
    }

    pub fn record(&mut self, now: Duration, group: &Group, facts: &CoordinatorFacts<'_>) {
        let tick = self.record_membership(now, group, facts);
        self.advance_cursors(&tick, group, facts);

        self.has_members = !group.members.is_empty();
        if self.has_members {
            self.is_sink = has_sink_tasks(group);
        }

        let is_active = self.has_members || self.cursors.iter().any(|(_, cursor)| cursor.is_read(now));
        self.active_since = is_active.then(|| self.active_since.unwrap_or(now));

        let is_known = group.unknown.is_empty() && !group.progress.is_empty();
        self.totals.lag = is_known.then(|| group.progress.values().map(|one| one.lag + one.held).sum());
        self.totals.millis = now.as_millis() as u64;
        self.series.push(self.totals);
        self.updated = now;
    }

    fn record_membership(&mut self, now: Duration, group: &Group, facts: &CoordinatorFacts<'_>) -> Tick {
        let counters = [facts.joins, facts.leaves, facts.rebalances];
        let before = std::mem::replace(&mut self.counters, counters);
        let [joins, leaves, rebalances] =
            std::array::from_fn(|index| counters[index].wrapping_sub(before[index]));
        let members = group.members.len() as u32;

        if counters != before {
            if self.changes.len() == CHANGES_MAX {
                self.changes.pop_front();
            }
            self.changes.push_back(MembershipChange { age: now, joins, leaves, rebalances, members });
        }
        if joins > 0 {
            self.joined_at = now;
        }

        // A rolling restart is a row of rebalances, each of which finishes.
        let unfinished = self.rebalancing_since.filter(|_| rebalances == 0);
        self.rebalancing_since = (is_rebalancing(group) && members > 0).then(|| unfinished.unwrap_or(now));

        let is_paused = self.rebalancing_since.is_some() && rebalances == 0;
        let has_offsets = !(group.progress.is_empty() && group.unknown.is_empty());
        Tick { now, elapsed: now - self.updated, is_paused, joins, members, has_offsets }
    }

    fn advance_cursors(&mut self, tick: &Tick, group: &Group, facts: &CoordinatorFacts<'_>) {
        let owners = owners(group);
        let topic = |name: &PartitionName| facts.topics.get(name.0.as_str()).copied().unwrap_or_default();
        let old = std::mem::take(&mut self.cursors);
        let find = |name: &PartitionName| {
            let index = old.binary_search_by(|(other, _)| other.cmp(name)).ok()?;
            Some(old[index].1).filter(|cursor| cursor.topic_id == topic(name).id)
        };

        self.cursors.reserve_exact(group.progress.len() + group.uncommitted.len() + group.unknown.len());
        self.cursors.extend(group.unknown.iter().filter_map(|name| Some((name.clone(), find(name)?))));

        let committed = group.progress.iter().map(|(name, progress)| (name, Reading::committed(progress)));
        let uncommitted = group.uncommitted.iter().map(|(name, log)| (name, Reading::uncommitted(log)));
        let mut served_waits = vec![None; group.members.len()];
        let mut is_draining = false;
        for (name, reading) in committed.chain(uncommitted) {
            let owner = owners.get(name);
            let Some(mut cursor) = find(name) else {
                self.cursors
                    .push((name.clone(), Cursor::new(tick.now, topic(name).id, reading, owner.is_some())));
                continue;
            };

            let movement = cursor.advance(tick, reading, owner.is_some());
            self.cursors.push((name.clone(), cursor));
            self.totals.produced += movement.produced;
            self.totals.consumed += movement.consumed;
            is_draining |= movement.is_draining;
            if let Some(&owner) = owner {
                served_waits[owner] = movement.served_wait.max(served_waits[owner]);
            }
        }
        self.cursors.sort_by(|a, b| a.0.cmp(&b.0));

        for (name, cursor) in &mut self.cursors {
            if let Some(served_wait) = owners.get(&*name).and_then(|owner| served_waits[*owner]) {
                cursor.pass_over(tick.now, served_wait);
            }
            if is_draining || tick.now - self.joined_at > RECENT || !topic(name).was_assigned {
                cursor.forget_joins();
            }
        }
    }

    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.cursors.chunk_by(|a, b| a.0.0 == b.0.0).map(|cursors| cursors[0].0.0.as_str())
    }

    pub fn trend(&self) -> Trend {
        let now = self.updated;
        let mut trend = Trend {
            observed: now - self.began,
            is_active: self.active_since.is_some(),
            pace: self.workload().map_or(Pace::Unknown, |workload| self.series.pace(&workload)),
            rebalancing: self.rebalancing_since.map_or(Duration::ZERO, |since| now - since),
            ..Trend::default()
        };

        for (name, cursor) in &self.cursors {
            cursor.add_to(&mut trend, now, name);
        }

        // A task also joins again after each failure of its destination, which its connector's status reports. One
        // that hangs reports nothing, but it leaves the group.
        if self.is_sink {
            let wait = if self.has_members { SINK_WAIT } else { HANG_MIN };
            trend.crash_loops.clear();
            trend.stalled.retain(|one| one.duration >= wait);
            trend.uncommitted.retain(|one| one.duration >= wait);
        }
        trend
    }

    fn workload(&self) -> Option<Workload> {
        let since = self.active_since.filter(|_| self.totals.lag.is_some())?;
        let read =
            self.cursors.iter().map(|(_, cursor)| cursor).filter(|cursor| cursor.is_read(self.updated));

        Some(Workload {
            since,
            lag: read.clone().map(|cursor| cursor.reading.lag).sum(),
            wait: read.clone().map(|cursor| cursor.wait(self.updated)).max()?,
            idle: read.clone().map(|cursor| cursor.idle).max()?,
            commit_pause: read.map(Cursor::commit_pause).max()?,
        })
    }

    pub fn report(&self, now: Duration) -> GroupReport {
        let aged =
            |change: &MembershipChange| MembershipChange { age: now.saturating_sub(change.age), ..*change };
        let changes = self.changes.iter().map(aged).collect();

        GroupReport { trend: self.trend(), samples: self.series.samples(now), changes }
    }
}
