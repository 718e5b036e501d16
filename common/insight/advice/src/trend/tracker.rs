//! The history of one group. Each sample takes these steps:
//!
//! 1. The counters of the coordinator give the joins, leaves and rebalances since the previous sample.
//! 2. The cursor of each partition advances. One whose leader is silent stays as it is.
//! 3. A partition without a commit is excused if its member was busy with another backlog.
//! 4. The pauses that have ended become a part of the past, from which each cursor takes its patience.
//! 5. The totals become a point of the series.
//! 6. The unread records are compared with the retention of their topics.

use super::{
    LAG_MIN, PATIENCE_MAX, RECENT, WAIT_OF_WARNING,
    cursor::{Cursor, Duty, Reading, Tick},
    peaks::Peaks,
    presence::{ExitFacts, Presence, Work},
    retention::{ABANDONED_AFTER, Outlook},
    series::{Point, Series, Workload},
};
use crate::{Group, PartitionName};
use klamm_evidence::{Expiry, GroupReport, MembershipChange, Pace, Trend};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

const CHANGES_MAX: usize = 16;

/// For the names of two clients, a host and a topic.
const NAME_BYTES: usize = 512;

/// The part of a sample that only the coordinator knows. The counters wrap around.
#[derive(Clone, Debug, Default)]
pub struct CoordinatorFacts<'a> {
    /// Changes when the group is created or loaded again.
    pub incarnation: u64,
    pub joins: u32,
    pub leaves: u32,
    pub rebalances: u32,
    pub exits: ExitFacts,
    /// The time since the group was created, unless Kafka or an earlier version has done that.
    pub age: Option<Duration>,
    /// Of the last commit.
    pub client_id: Option<String>,
    /// The time for which the offsets have been expiring, and `offsets.retention.minutes`.
    pub offsets_expiry: Option<(Duration, Duration)>,
    /// `klamm.max.lag.ms`
    pub max_lag: Option<Duration>,
    pub topics: BTreeMap<&'a str, TopicFacts>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct TopicFacts {
    pub id: [u8; 16],
    /// It was in the last assignment, whose members may have left since.
    pub was_assigned: bool,
    /// The time since the last stored commit. Share groups store none.
    pub commit_age: Option<Duration>,
    /// The limits by which records are deleted, unless the topic is compacted.
    pub retention: Option<Duration>,
    pub is_limited_by_size: bool,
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
    max_lag: Option<Duration>,
    client_id: Option<String>,
    presence: Presence,
    /// The times without a commit, and behind an open transaction.
    pauses: Peaks,
    blocks: Peaks,
    /// The lags in time up to which it has fallen behind, and from which the same members have recovered.
    backlogs: Peaks,
    /// The same for the present backlog. `None` once members have joined, which may be somebody's remedy.
    backlog: Option<Duration>,
    /// The least lag in time, and the least age of committed records, since it has had consumers.
    least_lag_time: Duration,
    least_served_age: Option<Duration>,
    /// Some leaders have not answered.
    is_partial: bool,
    pace: Pace,
    expiry: Option<Expiry>,
}

impl CoordinatorFacts<'_> {
    fn topic(&self, name: &PartitionName) -> TopicFacts {
        self.topics.get(name.0.as_str()).copied().unwrap_or_default()
    }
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

    tracker.record(Duration::ZERO, before, &facts);
    tracker.record(interval, group, &facts);
    for (_, cursor) in tracker.cursors.iter_mut().filter(|(_, cursor)| cursor.reading.committed.is_some()) {
        cursor.drop_patience();
    }

    // Two states cover only seconds, so the age of the records stands in for the time before.
    let mut trend = tracker.trend();
    for stall in &mut trend.stalled {
        stall.duration = stall.duration.max(stall.age);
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
        size_of::<Self>() + Series::HEAP_BYTES_MAX + CHANGES_MAX * size_of::<MembershipChange>() + NAME_BYTES;

    pub fn new(now: Duration, incarnation: u64) -> Self {
        Self { incarnation, began: now, updated: now, ..Self::default() }
    }

    pub fn record(&mut self, now: Duration, group: &Group, facts: &CoordinatorFacts<'_>) {
        let tick = self.record_membership(now, group, facts);
        let had_records = self.wanted().any(|(_, cursor)| cursor.reading.lag > 0);
        let lag_time_before = self.lag_time().unwrap_or_default();
        let work = self.advance_cursors(&tick, group, facts);
        self.mark_wanted(&tick, facts);
        self.learn_patience();

        let is_active = tick.members > 0 || self.cursors.iter().any(|(_, cursor)| cursor.is_read(now));

        // Time alone cannot make the lag jump. The group was rewound, or its leader has only now told the age.
        let has_jumped = self.lag_time() > Some(2 * lag_time_before + tick.elapsed + WAIT_OF_WARNING);
        if is_active != self.active_since.is_some() || now == self.began || has_jumped {
            self.least_lag_time = Duration::MAX;
        }
        if !is_active {
            self.least_served_age = None;
        }
        self.active_since = is_active.then(|| self.active_since.unwrap_or(now));

        let is_needed = self.wanted().map(|(_, cursor)| cursor.reading.lag).sum::<i64>() >= LAG_MIN;
        let has_offsets = self.wanted().any(|(_, cursor)| cursor.has_unread_records());
        let work = Work { is_active, had_records, is_needed, has_offsets, ..work };
        self.presence.record(&tick, work, &facts.exits);

        let is_known = group.unknown.is_empty() && !group.progress.is_empty();
        self.totals.lag = is_known.then(|| group.progress.values().map(|one| one.lag + one.held).sum());
        self.totals.millis = now.as_millis() as u64;
        self.series.push(self.totals);
        self.updated = now;
        self.is_partial = !group.unknown.is_empty();
        self.max_lag = facts.max_lag;
        self.client_id.clone_from(&facts.client_id);

        self.judge_pace(&tick);
        self.judge_retention(group, facts);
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
        Tick { now, elapsed: now - self.updated, is_paused, joins, leaves, members, has_offsets }
    }

    fn advance_cursors(&mut self, tick: &Tick, group: &Group, facts: &CoordinatorFacts<'_>) -> Work {
        let owners = owners(group);
        let old = std::mem::take(&mut self.cursors);
        let find = |name: &PartitionName| {
            let index = old.binary_search_by(|(other, _)| other.cmp(name)).ok()?;
            Some(old[index].1).filter(|cursor| cursor.topic_id == facts.topic(name).id)
        };

        let by_hand = old.iter().filter(|(_, cursor)| tick.members == 0 && cursor.is_read(tick.now));
        let read_partitions = owners.keys().copied().chain(by_hand.map(|(name, _)| name));
        let read_topics: BTreeSet<&String> = read_partitions.map(|(topic, _)| topic).collect();
        let whole_topics: BTreeSet<&String> = old
            .chunk_by(|a, b| a.0.0 == b.0.0)
            .filter(|cursors| cursors.iter().all(|(_, cursor)| cursor.reading.committed.is_some()))
            .map(|cursors| &cursors[0].0.0)
            .collect();

        self.cursors.reserve_exact(group.progress.len() + group.uncommitted.len() + group.unknown.len());
        self.cursors.extend(group.unknown.iter().filter_map(|name| Some((name.clone(), find(name)?))));

        let committed = group.progress.iter().map(|(name, progress)| (name, Reading::committed(progress)));
        let uncommitted = group.uncommitted.iter().map(|(name, log)| (name, Reading::uncommitted(log)));
        let mut served_waits = vec![None; group.members.len()];
        let mut longest_served_wait = None;
        let mut is_draining = false;
        for (name, reading) in committed.chain(uncommitted) {
            let owner = owners.get(name);
            let duty = Duty { is_assigned: owner.is_some(), is_topic_read: read_topics.contains(&name.0) };
            let Some(mut cursor) = find(name) else {
                let mut cursor = Cursor::new(tick.now, facts.topic(name).id, reading, duty);
                cursor.is_added = whole_topics.contains(&name.0) && !self.is_partial;
                self.cursors.push((name.clone(), cursor));
                continue;
            };

            let movement = cursor.advance(tick, reading, duty);
            self.cursors.push((name.clone(), cursor));
            self.totals.produced += movement.produced;
            self.totals.consumed += movement.consumed;
            is_draining |= movement.is_draining;
            longest_served_wait = movement.served_wait.max(longest_served_wait);
            if let Some(&owner) = owner {
                served_waits[owner] = movement.served_wait.max(served_waits[owner]);
            }

            for (peaks, length) in [(&mut self.pauses, movement.pause), (&mut self.blocks, movement.block)] {
                if !length.is_zero() {
                    peaks.add(tick.now, length);
                }
            }
        }
        self.cursors.sort_by(|a, b| a.0.cmp(&b.0));

        let lag: i64 = self.cursors.iter().map(|(_, cursor)| cursor.reading.lag).sum();
        for (name, cursor) in &mut self.cursors {
            let served_wait = owners.get(&*name).map_or(longest_served_wait, |owner| served_waits[*owner]);
            if let Some(served_wait) = served_wait {
                cursor.pass_over(tick.now, served_wait);
            }
            if is_draining {
                cursor.note_draining(lag);
            }
            if tick.now - self.joined_at > RECENT || !facts.topic(name).was_assigned {
                cursor.forget_joins();
            }
        }

        let keeps_up = !is_draining && longest_served_wait.is_some_and(|wait| wait <= WAIT_OF_WARNING);
        Work { has_committed: longest_served_wait.is_some(), keeps_up, ..Work::default() }
    }

    /// A group reads the topics of its last assignment. Without one, the stored commits tell which it has left.
    fn mark_wanted(&mut self, tick: &Tick, facts: &CoordinatorFacts<'_>) {
        let has_assignment = facts.topics.values().any(|topic| topic.was_assigned);
        let last_commit =
            facts.topics.values().filter_map(|topic| topic.commit_age).min().unwrap_or_default();

        for (name, cursor) in &mut self.cursors {
            let topic = facts.topic(name);
            let is_recent = topic.commit_age.is_none_or(|age| age <= last_commit + ABANDONED_AFTER);
            let is_chosen = cursor.reading.committed.is_some() || cursor.is_added;
            cursor.is_wanted =
                topic.was_assigned || cursor.is_read(tick.now) || !has_assignment && is_recent && is_chosen;
        }
    }

    fn wanted(&self) -> impl Iterator<Item = &(PartitionName, Cursor)> {
        self.cursors.iter().filter(|(_, cursor)| cursor.is_wanted)
    }

    fn left_topics(&self) -> Vec<String> {
        let mut left = std::collections::BTreeSet::from_iter(self.cursors.iter().map(|(name, _)| &name.0));
        for (name, _) in self.wanted() {
            left.remove(&name.0);
        }
        left.into_iter().map(ToString::to_string).collect()
    }

    fn learn_patience(&mut self) {
        let has_offset = |cursor: &Cursor| cursor.reading.committed.is_some();
        let committed = self.cursors.iter_mut().filter(|(_, cursor)| has_offset(cursor));
        let least = committed.map(|(_, cursor)| cursor.learn_patience(&self.pauses)).min();

        for (_, cursor) in self.cursors.iter_mut().filter(|(_, cursor)| !has_offset(cursor)) {
            cursor.borrow_patience(least);
        }
    }

    fn lag_time(&self) -> Option<Duration> {
        self.wanted().map(|(_, cursor)| cursor.lag_time()).max()
    }

    /// More traffic also raises the lag of a consumer that holds each record back for a fixed time. So a group falls
    /// behind only if its records get older than they have been.
    fn judge_pace(&mut self, tick: &Tick) {
        self.pace = self.workload().map_or(Pace::Unknown, |workload| self.series.pace(&workload));

        let lag_time = self.lag_time().unwrap_or_default();
        let served_age = self.wanted().filter_map(|(_, cursor)| cursor.served_age()).max();
        self.least_lag_time = self.least_lag_time.min(lag_time);
        self.least_served_age = self.least_served_age.into_iter().chain(served_age).min();

        if matches!(self.pace, Pace::FallingBehind { .. }) {
            self.backlog = self.backlog.map(|backlog| backlog.max(lag_time));
            let usual = self.backlogs.longest().max(self.least_served_age.unwrap_or_default());
            if usual >= WAIT_OF_WARNING && lag_time < usual + (usual / 2).min(PATIENCE_MAX) {
                self.pace = Pace::Behind;
            }
        } else if self.pace == Pace::KeepingUp
            && let Some(backlog) = self.backlog.replace(Duration::ZERO).filter(|backlog| !backlog.is_zero())
        {
            self.backlogs.add(tick.now, backlog);
        }

        if tick.joins > 0 {
            self.backlog = None;
        }
    }

    fn judge_retention(&mut self, group: &Group, facts: &CoordinatorFacts<'_>) {
        let usual = self.presence.absences.repeated().max(self.least_served_age.unwrap_or_default());
        let outlook = Outlook {
            may_be_abandoned: self.active_since.is_none() && facts.max_lag.is_none(),
            age: facts.age,
            offsets: facts.offsets_expiry.filter(|_| self.active_since.is_none()),
            expected_wait: facts.max_lag.unwrap_or(usual + usual / 10),
            growth: self.lag_time().unwrap_or_default().saturating_sub(self.least_lag_time),
        };

        let delay =
            |name: &PartitionName| group.progress.get(name).map_or(Duration::ZERO, |one| one.timestamp_delay);

        // A replay begins at the start of the log, and clients drain their partitions in turn.
        let is_catching_up = matches!(self.pace, Pace::CatchingUp { .. });
        for (name, cursor) in &mut self.cursors {
            cursor.is_neglected = cursor.is_wanted
                && !is_catching_up
                && outlook.neglects(cursor, &facts.topic(name), delay(name));
        }

        let neglected = self.cursors.iter().filter(|(_, cursor)| cursor.is_neglected);
        let expiries = neglected
            .filter_map(|(name, cursor)| outlook.expiry(name, cursor, &facts.topic(name), delay(name)));
        self.expiry = expiries.max_by_key(|expiry| expiry.age);
    }

    /// Returns the partition with most of the lag, if it gets twice the traffic of the others of its topic.
    fn hot_partition(&self) -> Option<(PartitionName, u8)> {
        let (name, hottest) = self.wanted().max_by_key(|(_, cursor)| cursor.reading.lag)?;
        let lag: i64 = self.wanted().map(|(_, cursor)| cursor.reading.lag).sum();

        let others = || self.cursors.iter().filter(|(other, _)| other.0 == name.0 && other.1 != name.1);
        let of_others: f32 = others().map(|(_, cursor)| cursor.traffic).sum();
        let is_hot = hottest.traffic * others().count() as f32 > 2.0 * of_others;

        let percent = (100.0 * hottest.traffic / (hottest.traffic + of_others)).round() as u8;
        (is_hot && lag >= LAG_MIN && hottest.reading.lag >= lag / 2).then(|| (name.clone(), percent))
    }

    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.cursors.chunk_by(|a, b| a.0.0 == b.0.0).map(|cursors| cursors[0].0.0.as_str())
    }

    pub fn trend(&self) -> Trend {
        let now = self.updated;
        let oldest = self.wanted().max_by_key(|(_, cursor)| cursor.lag_time());
        let exceeds_limit = |lag_time: &Duration| self.max_lag.is_some_and(|limit| *lag_time > limit);

        let mut trend = Trend {
            observed: now - self.began,
            is_active: self.active_since.is_some(),
            max_lag: self.max_lag,
            lag_time: self.lag_time().filter(|lag_time| !self.is_partial || exceeds_limit(lag_time)),
            left_topics: self.left_topics(),
            pace: self.pace,
            rebalancing: self.rebalancing_since.map_or(Duration::ZERO, |since| now - since),
            expiry: self.expiry.clone(),
            oldest: oldest.map(|(name, cursor)| cursor.position(name)).filter(|one| !one.age.is_zero()),
            hot_partition: self.hot_partition(),
            client_id: self.client_id.clone(),
            ..Trend::default()
        };
        self.presence.add_to(&mut trend);

        // The transactions of a stream processor last as long as its checkpoints are apart.
        let block_patience = match self.blocks.show_habit() {
            true => 2 * self.blocks.repeated(),
            false => PATIENCE_MAX.max(2 * self.blocks.longest()),
        };
        for (name, cursor) in &self.cursors {
            cursor.add_to(&mut trend, now, name, block_patience);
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
