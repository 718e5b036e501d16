//! The trends and the history of groups, as their coordinator reports them.

use crate::is_default;
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GroupReport {
    pub trend: Trend,
    /// Oldest first, like `changes`.
    pub samples: Vec<LagSample>,
    pub changes: Vec<MembershipChange>,
}

/// The result of comparing consecutive samples of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Trend {
    /// The time from the first sample to the last.
    pub observed: Duration,
    /// It has members, or consumers with manual assignment that commit.
    pub is_active: bool,
    /// The group's `klamm.max.lag.ms`.
    #[serde(skip_serializing_if = "is_default")]
    pub max_lag: Option<Duration>,
    /// The lag in time: the age of the oldest record that waits for a commit, also behind an open transaction. `None`
    /// if a leader does not answer, if the group has neither an offset nor a partition, and from older brokers.
    #[serde(skip_serializing_if = "is_default")]
    pub lag_time: Option<Duration>,
    /// The topics for which the group has offsets, but which it no longer reads. They are no part of its lag.
    #[serde(skip_serializing_if = "is_default")]
    pub left_topics: Vec<String>,
    pub pace: Pace,
    /// The duration of the current rebalance.
    pub rebalancing: Duration,
    /// Partitions without a commit for far longer than usual, whose member is not busy with another backlog.
    pub stalled: Vec<Standstill>,
    /// The same for partitions without an offset. Only records that arrived during the observation count.
    pub uncommitted: Vec<Standstill>,
    /// Partitions that make no progress while members join again and again.
    pub crash_loops: Vec<Standstill>,
    /// Partitions that are read up to an open transaction.
    pub blocked: Vec<Standstill>,
    /// Partitions whose committed offset is beyond the log end. `records` is the distance.
    pub beyond_end: Vec<Standstill>,
    pub losses: Vec<RecordLoss>,
    /// The partitions in which a share group has discarded records.
    #[serde(skip_serializing_if = "is_default")]
    pub discards: Vec<DiscardCount>,
    /// The partition in which retention is the closest to unread records, if it is close.
    #[serde(skip_serializing_if = "is_default")]
    pub expiry: Option<Expiry>,
    /// The partition with the record of `lag_time`. `duration` is the time for which it has had no commit.
    #[serde(skip_serializing_if = "is_default")]
    pub oldest: Option<Standstill>,
    /// The partition that has most of the lag and far more traffic than the others, with its share in percent.
    #[serde(skip_serializing_if = "is_default")]
    pub hot_partition: Option<((String, i32), u8)>,
    /// The time for which records have waited without a consumer.
    #[serde(skip_serializing_if = "is_default")]
    pub absence: Duration,
    /// Its past does not explain `absence`.
    #[serde(skip_serializing_if = "is_default")]
    pub is_missed: bool,
    /// The recent occasions on which a member was too slow to stay, while records waited.
    #[serde(skip_serializing_if = "is_default")]
    pub overruns: u32,
    /// The recent leaves, if rolling restarts do not explain them.
    #[serde(skip_serializing_if = "is_default")]
    pub restarts: u32,
    /// That of the last of the `overruns`, if there are any.
    #[serde(skip_serializing_if = "is_default")]
    pub last_exit: Option<MemberExit>,
    /// Of the last commit.
    #[serde(skip_serializing_if = "is_default")]
    pub client_id: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Pace {
    /// There are too few samples, or a leader does not answer.
    #[default]
    Unknown,
    KeepingUp,
    /// It has a backlog that neither grows nor shrinks clearly.
    Behind,
    CatchingUp {
        time_left: Duration,
    },
    FallingBehind {
        window: Duration,
        produced: i64,
        consumed: i64,
        lag: i64,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Standstill {
    pub partition: (String, i32),
    pub committed: Option<i64>,
    pub records: i64,
    pub duration: Duration,
    /// The members that have joined the group meanwhile.
    pub joins: u32,
    /// The age of the first of the records.
    #[serde(skip_serializing_if = "is_default")]
    pub age: Duration,
    /// The duration that the past of the group explains.
    #[serde(skip_serializing_if = "is_default")]
    pub patience: Duration,
    /// Its member has kept committing in other partitions.
    #[serde(skip_serializing_if = "is_default")]
    pub is_passed_over: bool,
}

/// Unread records that retention is about to delete.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Expiry {
    pub partition: (String, i32),
    pub records: i64,
    pub age: Duration,
    pub cause: ExpiryCause,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExpiryCause {
    /// `retention.ms`
    Time(Duration),
    /// `retention.bytes`
    #[default]
    Size,
    /// `offsets.retention.minutes`. The records stay, but the group forgets where they begin.
    Offsets(Duration),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberExit {
    pub client_id: String,
    pub host: String,
    pub cause: ExitCause,
    /// Its `max.poll.interval.ms`.
    pub poll_interval: Duration,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExitCause {
    /// Its heartbeats have ended, and it was not heard of again.
    SessionExpired,
    /// It has missed its heartbeats, but its process runs.
    LateHeartbeat,
    LatePoll,
    #[default]
    #[serde(other)]
    Left,
}

/// Records that were deleted before the group committed them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecordLoss {
    pub partition: (String, i32),
    /// From the committed offset to the start of the log.
    pub pending: i64,
    /// Those over which the group has jumped since.
    pub skipped: i64,
    /// The loss is confirmed and recent, and the group reads the partition or is expected to.
    pub is_acute: bool,
}

/// Records that a share group has discarded. Some of them may have been deleted since.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiscardCount {
    pub partition: (String, i32),
    /// They have reached the delivery limit.
    pub exhausted: i64,
    pub rejected: i64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LagSample {
    pub age: Duration,
    /// `None` if a leader did not answer, or if the group had no offset.
    pub lag: Option<i64>,
    /// The records that it has committed since the previous sample.
    pub consumed: i64,
}

/// The changes between two samples.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MembershipChange {
    pub age: Duration,
    pub joins: u32,
    pub leaves: u32,
    pub rebalances: u32,
    /// The size of the group afterwards.
    pub members: u32,
}

impl RecordLoss {
    #[must_use]
    pub fn records(&self) -> i64 {
        self.pending + self.skipped
    }
}

impl Trend {
    /// Returns whether the declared limit holds. `None` without a limit, and if the lag is unknown.
    #[must_use]
    pub fn keeps_limit(&self) -> Option<bool> {
        Some(self.lag_time? <= self.max_lag?)
    }

    /// Returns the longest one in which records wait. Without an offset and without new records, a job that starts at
    /// the end of the log looks like one that crashes in its first batch.
    #[must_use]
    pub fn proven_crash_loop(&self) -> Option<&Standstill> {
        self.crash_loops.iter().filter(|one| one.records > 0).max_by_key(|one| (one.duration, one.age))
    }
}

impl GroupReport {
    /// Sums up the lags at fixed ages, for the time that the reports cover. Each sample holds until the next known one.
    pub fn total(reports: impl Iterator<Item = Self>, covered: Duration) -> Self {
        let seconds = (0..120).step_by(5).chain((120..=5 * 3600).step_by(60));
        let ages = seconds.map(Duration::from_secs).take_while(|age| *age <= covered);
        let mut sums: Vec<_> = ages.map(|age| (age, 0_i64)).collect();

        for report in reports {
            let mut known =
                report.samples.iter().rev().filter_map(|one| Some((one.age, one.lag?))).peekable();
            for (age, sum) in &mut sums {
                while known.next_if(|(sampled, _)| sampled < age).is_some() {}
                *sum = sum.saturating_add(known.peek().map_or(0, |(_, lag)| *lag));
            }
        }

        let samples = sums.into_iter().rev().map(|(age, sum)| LagSample { age, lag: Some(sum), consumed: 0 });
        Self { samples: samples.collect(), ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_leader_does_not_lower_the_total() {
        let report = |samples: &[(u64, Option<i64>)]| {
            let sample = |&(age, lag)| LagSample { age: Duration::from_secs(age), lag, consumed: 0 };
            GroupReport { samples: samples.iter().map(sample).collect(), ..GroupReport::default() }
        };
        let groups = [report(&[(11, Some(100)), (6, None), (1, Some(70))]), report(&[(6, Some(3))])];

        let total = GroupReport::total(groups.into_iter(), Duration::from_secs(12));
        assert_eq!(total, report(&[(10, Some(100)), (5, Some(103)), (0, Some(73))]));
    }
}
