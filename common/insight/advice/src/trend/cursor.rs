//! The progress of a group in one partition.

use super::{HANG_MIN, LAG_MIN, RECENT, WAIT_OF_WARNING};
use crate::{PartitionName, Progress};
use klamm_evidence::{RecordLoss, Standstill, Trend};
use std::{ops::Range, time::Duration};

/// A single offset may be the marker of the last transaction, or the result of a commit that is off by one.
const OFFSET_SLACK: i64 = 1;

/// A member that commits records of this age works off a backlog. It exceeds the commit interval of Kafka Streams.
const BACKLOG_AGE: Duration = Duration::from_secs(40);

/// A start or a rolling restart explains one join for each member. A crash loop has this many more.
const EXTRA_JOINS_MIN: u32 = 3;
const CRASH_LOOP_MIN: Duration = Duration::from_secs(30);

/// Records over which a group has jumped are reported until this long after its last jump.
const LOSS_MEMORY: Duration = Duration::from_secs(3600);

/// The offsets of a partition in one sample.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Reading {
    pub committed: Option<i64>,
    pub start: i64,
    pub end: i64,
    /// Without a committed offset: the records that have arrived since the first sample.
    pub lag: i64,
    pub held: i64,
}

impl Reading {
    pub fn committed(progress: &Progress) -> Self {
        let Progress { committed, start, end, lag, held, .. } = *progress;
        Self { committed: Some(committed), start: start.unwrap_or(0), end, lag, held }
    }

    pub fn uncommitted(log: &Range<i64>) -> Self {
        Self { start: log.start, end: log.end, ..Self::default() }
    }

    fn readable_end(&self) -> i64 {
        self.end - self.held
    }

    fn expired(&self) -> i64 {
        let distance = self.committed.map_or(0, |committed| self.start.saturating_sub(committed));
        if distance > OFFSET_SLACK { distance } else { 0 }
    }

    fn has_waiting_records(&self) -> bool {
        if self.committed.is_some() { self.lag >= LAG_MIN } else { self.lag > OFFSET_SLACK }
    }
}

/// One sample of a group, compared with the one before.
pub(super) struct Tick {
    pub now: Duration,
    pub elapsed: Duration,
    /// A rebalance runs, and none has finished since the previous sample.
    pub is_paused: bool,
    pub joins: u32,
    pub members: u32,
    /// The group has committed in some partition.
    pub has_offsets: bool,
}

/// The change in one partition between two samples.
#[derive(Default)]
pub(super) struct Movement {
    pub produced: i64,
    pub consumed: i64,
    /// Set after a commit: the time for which the committed records had waited.
    pub served_wait: Option<Duration>,
    /// It was committed, and older records still wait.
    pub is_draining: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Cursor {
    pub topic_id: [u8; 16],
    pub reading: Reading,
    is_assigned: bool,
    /// The log ended at `target` at the time `target_at`, and the group has not got there yet. This bounds the age of
    /// the backlog without a read of the log.
    target: i64,
    target_at: Duration,
    /// The times of the last two commits that advanced the offset, older first.
    commits: [Option<Duration>; 2],
    /// The time for which a member has let records wait, without a commit and without other urgent work.
    pub idle: Duration,
    /// `idle` at the last two commits that have ended it.
    pauses: [Duration; 2],
    /// Its member has committed other partitions during `idle`.
    is_passed_over: bool,
    blocked: Duration,
    /// The time for which the offset has stood before unread records, and the turnover in that time.
    standing: Duration,
    joins: u32,
    members_max: u32,
    /// The part of [`Reading::expired`] that two samples show.
    confirmed_loss: i64,
    skipped: i64,
    skipped_at: Duration,
}

impl Cursor {
    pub fn new(now: Duration, topic_id: [u8; 16], reading: Reading, is_assigned: bool) -> Self {
        let target = reading.readable_end();
        Self { topic_id, reading, is_assigned, target, target_at: now, ..Self::default() }
    }

    /// Consumers with manual assignment are no members. Two commits tell them from a reset of the offsets.
    pub fn is_read(&self, now: Duration) -> bool {
        let [Some(older), Some(newer)] = self.commits else { return self.is_assigned };
        let interval = newer - older;
        let commits_regularly = interval <= RECENT && now - newer <= WAIT_OF_WARNING.max(2 * interval);

        self.is_assigned || commits_regularly
    }

    /// The oldest waiting record is at least this old.
    pub fn wait(&self, now: Duration) -> Duration {
        now - self.target_at
    }

    /// The usual time between two commits. A single outage of a member does not raise it.
    pub fn commit_pause(&self) -> Duration {
        match self.commits {
            [Some(older), Some(newer)] if !self.is_assigned => newer - older,
            _ => self.pauses[0].min(self.pauses[1]),
        }
    }

    pub fn advance(&mut self, tick: &Tick, mut reading: Reading, is_assigned: bool) -> Movement {
        let before = self.reading;
        let produced = (reading.readable_end() - before.readable_end()).max(0);
        if reading.committed.is_none() && before.committed.is_none() {
            reading.lag = before.lag + produced;
        }

        let mut movement = Movement::default();
        if let (Some(from), Some(to)) = (before.committed, reading.committed)
            && self.is_read(tick.now)
        {
            movement.produced = produced;
            movement.consumed = (to.min(reading.end) - from.max(before.start)).max(0);
        }

        let is_assigned = is_assigned || tick.is_paused && self.is_assigned;
        let is_behind = reading.lag > OFFSET_SLACK && reading.committed < Some(self.target);
        if reading.committed > before.committed {
            let had_backlog = before.lag > OFFSET_SLACK || before.committed.is_none();
            movement.served_wait = Some(if had_backlog { self.wait(tick.now) } else { Duration::ZERO });
            movement.is_draining = is_behind;
            self.commits = [self.commits[1], Some(tick.now)];
            self.pauses = [self.pauses[1], self.idle];
        }

        if !is_behind {
            self.target = reading.readable_end();
            self.target_at = tick.now;
        }

        self.time_standstill(tick, &reading, is_assigned);
        self.count_losses(tick.now, &reading);
        self.reading = reading;
        self.is_assigned = is_assigned;
        movement
    }

    fn time_standstill(&mut self, tick: &Tick, reading: &Reading, is_assigned: bool) {
        let before = self.reading;
        let stands = reading.committed == before.committed;
        let records_wait = before.has_waiting_records() && reading.has_waiting_records();

        // A consumer that hangs leaves its group after max.poll.interval.ms. That does not end the standstill.
        // Without an offset, a member that leaves earlier may be a short job that never commits.
        let idle_min = if reading.committed.is_some() { WAIT_OF_WARNING } else { HANG_MIN };
        let was_stuck = self.idle >= idle_min.max(2 * self.commit_pause());
        let is_owed = self.is_assigned && is_assigned || was_stuck && tick.members == 0;
        if !(stands && records_wait && is_owed) {
            self.idle = Duration::ZERO;
            self.is_passed_over = false;
        } else if !tick.is_paused {
            self.idle += tick.elapsed;
        }

        // A single poison pill is enough, and it can be in the first batch that the group ever gets.
        let has_unread = before.lag.min(reading.lag) > 0 || !tick.has_offsets && reading.start < reading.end;
        if stands && has_unread {
            self.standing += tick.elapsed;
            self.joins = self.joins.saturating_add(tick.joins);
            self.members_max = self.members_max.max(tick.members);
        } else {
            self.standing = Duration::ZERO;
            self.forget_joins();
        }

        let stays_held = before.held.min(reading.held) > 0 && before.readable_end() == reading.readable_end();
        self.blocked = if stays_held { self.blocked + tick.elapsed } else { Duration::ZERO };
    }

    /// A sample reads the committed offset before the start of the log. Kafka Streams can commit and purge in between,
    /// so only an offset that is below the start of the *previous* sample proves a loss.
    fn count_losses(&mut self, now: Duration, reading: &Reading) {
        if now - self.skipped_at > LOSS_MEMORY {
            self.skipped = 0;
        }

        let confirmed = Reading { start: self.reading.start, ..*reading }.expired();
        if confirmed == 0 && self.confirmed_loss > 0 && reading.committed.is_some() {
            self.skipped += self.confirmed_loss;
            self.skipped_at = now;
        }
        self.confirmed_loss = confirmed;
    }

    /// Notes that its member has committed records that had waited for `served_wait`. Clients drain partitions in turn,
    /// so this one only waits for its turn if those records were about as old as its own.
    pub fn pass_over(&mut self, now: Duration, served_wait: Duration) {
        if !self.idle.is_zero() && served_wait >= BACKLOG_AGE.min(self.wait(now) / 2) {
            self.pauses = [self.pauses[1], self.idle];
            self.idle = Duration::ZERO;
        }
        self.is_passed_over = !self.idle.is_zero();
    }

    pub fn forget_joins(&mut self) {
        self.joins = 0;
        self.members_max = 0;
    }

    pub fn add_to(&self, trend: &mut Trend, now: Duration, partition: &PartitionName) {
        let Reading { committed, end, lag, held, .. } = self.reading;
        let standstill = |records, duration| Standstill {
            partition: partition.clone(),
            committed,
            records,
            duration,
            joins: self.joins,
        };

        // It takes two commits of a member to show that it has turned to a new backlog.
        let grace = if self.is_passed_over { WAIT_OF_WARNING } else { Duration::ZERO };
        let is_late = self.idle > grace + 2 * self.commit_pause();
        if self.joins >= self.members_max.max(1) + EXTRA_JOINS_MIN && self.standing >= CRASH_LOOP_MIN {
            trend.crash_loops.push(standstill(lag, self.standing));
        } else if is_late && committed.is_some() {
            trend.stalled.push(standstill(lag, self.idle));
        } else if is_late {
            trend.uncommitted.push(standstill(lag, self.idle));
        }

        if self.is_assigned && held >= LAG_MIN && lag < LAG_MIN {
            trend.blocked.push(standstill(held, self.blocked));
        }

        if let Some(committed) = committed.filter(|committed| *committed > end) {
            trend.beyond_end.push(standstill(committed.saturating_sub(end), Duration::ZERO));
        }

        let pending = self.reading.expired();
        if pending + self.skipped > 0 {
            let is_recent = self.confirmed_loss > 0 || self.skipped > 0 && now - self.skipped_at <= RECENT;
            let is_acute = is_recent && self.is_read(now);
            trend.losses.push(RecordLoss {
                partition: partition.clone(),
                pending,
                skipped: self.skipped,
                is_acute,
            });
        }
    }
}
