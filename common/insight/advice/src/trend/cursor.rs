//! The progress of a group in one partition.

use super::{
    LAG_MIN, PATIENCE_MAX, RECENT, WAIT_OF_WARNING,
    peaks::{HABIT_MIN, Peaks},
};
use crate::{PartitionName, Progress, ShareProgress};
use klamm_evidence::{DiscardCount, RecordLoss, Standstill, Trend};
use std::{ops::Range, time::Duration};

/// A single offset may be the marker of the last transaction, or the result of a commit that is off by one.
const OFFSET_SLACK: i64 = 1;

/// A member that commits records of this age works off a backlog. It exceeds the commit interval of Kafka Streams.
const BACKLOG_AGE: Duration = Duration::from_secs(40);

/// A start or a rolling restart explains one join for each member. A crash loop has this many more.
const EXTRA_JOINS_MIN: u32 = 3;
/// A consumer that works off other partitions may not have come to this one yet. That explains a few lives, not many.
const JOINS_FACTOR_WHILE_DRAINING: u32 = 3;
const CRASH_LOOP_MIN: Duration = Duration::from_secs(30);

/// Records over which a group has jumped are reported until this long after its last jump.
const LOSS_MEMORY: Duration = Duration::from_secs(3600);

/// Clients look for new partitions every five minutes, the default of `metadata.max.age.ms`.
const DISCOVERY: Duration = Duration::from_secs(360);

/// The weight that earlier traffic keeps in each sample.
const TRAFFIC_DECAY: f32 = 0.95;

/// The offsets of a partition in one sample.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Reading {
    pub committed: Option<i64>,
    pub start: i64,
    pub end: i64,
    /// Without a committed offset: the records that have arrived since the first sample.
    pub lag: i64,
    pub held: i64,
    /// Of the first record of the lag, if the leader was asked.
    pub age: Option<Duration>,
    pub share: ShareProgress,
}

impl Reading {
    pub fn committed(progress: &Progress) -> Self {
        let Progress { committed, start, end, lag, held, age, share, .. } = *progress;
        Self { committed: Some(committed), start: start.unwrap_or(0), end, lag, held, age, share }
    }

    pub fn uncommitted(log: &Range<i64>) -> Self {
        Self { start: log.start, end: log.end, ..Self::default() }
    }

    /// Grows with each record that the group finishes, also while the start offset of a share group stands.
    fn work_done(&self) -> Option<i64> {
        self.committed.map(|offset| offset.saturating_add(self.share.finished))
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
    pub leaves: u32,
    pub members: u32,
    /// The group has committed in some partition.
    pub has_offsets: bool,
}

/// The relation of a group to one partition.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Duty {
    pub is_assigned: bool,
    /// The group has consumers in this or in another partition of the topic.
    pub is_topic_read: bool,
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
    /// The time without a commit that has just ended.
    pub pause: Duration,
    /// The time behind an open transaction that has just ended.
    pub block: Duration,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Cursor {
    pub topic_id: [u8; 16],
    pub reading: Reading,
    duty: Duty,
    /// The partition was added to a topic that the group was reading whole.
    pub is_added: bool,
    /// The group has not left its topic. It keeps the offsets of those that it no longer reads.
    pub is_wanted: bool,
    /// The group is expected to read these records, and does not get closer to them.
    pub is_neglected: bool,
    /// The age of the first record of the lag, from the last report of the leader. Zero if there is none.
    pub age: Duration,
    /// The same as far as the samples prove it.
    pub unread_time: Duration,
    /// The age of the records of the last two commits, and the number of commits.
    served_ages: [Duration; 2],
    commit_count: u8,
    /// The `idle` time that the past explains.
    patience: Duration,
    /// The recent records, with less weight for older ones.
    pub traffic: f32,
    /// The records that retention has last deleted at once.
    last_cut: i64,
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
    /// The samples during `idle` in which its member has committed other partitions.
    passes: u8,
    /// `idle` has been a fault.
    was_stuck: bool,
    blocked: Duration,
    /// The time for which the offset has stood before unread records, and the turnover in that time.
    standing: Duration,
    joins: u32,
    members_max: u32,
    /// The lag of the whole group when it first worked off a backlog during these joins.
    draining_lag: Option<i64>,
    /// The part of [`Reading::expired`] that two samples show.
    confirmed_loss: i64,
    skipped: i64,
    skipped_at: Duration,
}

impl Cursor {
    pub fn new(now: Duration, topic_id: [u8; 16], reading: Reading, duty: Duty) -> Self {
        let target = reading.readable_end();
        let age = reading.age.unwrap_or_default();
        Self { topic_id, reading, duty, age, target, target_at: now, ..Self::default() }
    }

    /// Consumers with manual assignment are no members. Two commits tell them from a reset of the offsets.
    pub fn is_read(&self, now: Duration) -> bool {
        let [Some(older), Some(newer)] = self.commits else { return self.duty.is_assigned };
        let interval = newer - older;
        let commits_regularly = interval <= RECENT && now - newer <= WAIT_OF_WARNING.max(2 * interval);

        self.duty.is_assigned || commits_regularly
    }

    /// The oldest waiting record is at least this old.
    pub fn wait(&self, now: Duration) -> Duration {
        now - self.target_at
    }

    /// The usual time between two commits. A single outage of a member does not raise it.
    pub fn commit_pause(&self) -> Duration {
        match self.commits {
            [Some(older), Some(newer)] if !self.duty.is_assigned => newer - older,
            _ => self.pauses[0].min(self.pauses[1]),
        }
    }

    /// The age of the oldest record that waits for a commit.
    pub fn lag_time(&self) -> Duration {
        self.age.max(self.unread_time).max(self.blocked)
    }

    /// The age at which the group commits records here. `None` before it has shown a habit.
    pub fn served_age(&self) -> Option<Duration> {
        (self.commit_count >= HABIT_MIN).then(|| self.served_ages[0].max(self.served_ages[1]))
    }

    pub fn has_unread_records(&self) -> bool {
        self.reading.committed.is_some() && self.reading.lag > OFFSET_SLACK
    }

    /// The group is in the older half of the log, and a deletion like the last one would reach its offset.
    pub fn is_next_to_be_cut(&self) -> bool {
        let margin =
            self.reading.committed.map_or(i64::MAX, |offset| offset.saturating_sub(self.reading.start));
        self.last_cut > 0 && margin < self.last_cut.min(self.reading.lag)
    }

    pub fn advance(&mut self, tick: &Tick, mut reading: Reading, mut duty: Duty) -> Movement {
        let before = self.reading;
        let produced = (reading.readable_end() - before.readable_end()).max(0);
        if reading.committed.is_none() && before.committed.is_none() {
            reading.lag = before.lag + produced;
        }

        let mut movement = Movement::default();
        if let (Some(from), Some(to)) = (before.work_done(), reading.work_done())
            && self.is_read(tick.now)
        {
            movement.produced = produced;
            movement.consumed = (to.min(reading.end) - from.max(before.start)).max(0);
        }
        if before.held > 0 && produced > 0 {
            movement.block = self.blocked + tick.elapsed;
        }

        duty.is_assigned |= tick.is_paused && self.duty.is_assigned;
        duty.is_topic_read |= duty.is_assigned;
        let is_behind = reading.lag > OFFSET_SLACK && reading.committed < Some(self.target);
        if reading.committed > before.committed {
            let had_backlog = before.lag > OFFSET_SLACK || before.committed.is_none();
            let served_wait = if had_backlog { self.wait(tick.now) } else { Duration::ZERO };
            movement.served_wait = Some(served_wait);
            movement.is_draining = is_behind;
            movement.pause = self.idle;
            self.commits = [self.commits[1], Some(tick.now)];
            self.pauses = [self.pauses[1], self.idle];
            self.served_ages = [self.served_ages[1], served_wait.max(self.age)];
            self.commit_count = self.commit_count.saturating_add(1);
        }

        if !is_behind {
            self.target = reading.readable_end();
            self.target_at = tick.now;
        }
        self.unread_time = self.wait(tick.now);
        self.age = self.next_age(tick, &reading);
        self.traffic = self.traffic * TRAFFIC_DECAY + produced as f32;
        if before.lag > 0 && reading.start > before.start {
            self.last_cut = reading.start - before.start;
        }

        self.time_standstill(tick, &reading, duty);
        self.count_losses(tick.now, &reading);
        self.reading = reading;
        self.duty = duty;
        movement
    }

    /// The leader is not asked in each sample. A group that moves through a backlog keeps its last age meanwhile.
    fn next_age(&self, tick: &Tick, reading: &Reading) -> Duration {
        let has_old_records = reading.committed < Some(self.reading.readable_end());
        match reading.age {
            _ if reading.lag == 0 => Duration::ZERO,
            Some(age) => age,
            None if self.age.is_zero() || !has_old_records => Duration::ZERO,
            None if reading.committed == self.reading.committed => self.age + tick.elapsed,
            None => self.age,
        }
    }

    /// Derives the allowed time without a commit from the past. `pauses` are those of the whole group.
    ///
    /// A consumer of a retry topic holds each record back, and an archiver collects them. Both show that by the age of
    /// the records that they commit. An old backlog looks the same, so this part has an upper limit.
    pub fn learn_patience(&mut self, pauses: &Peaks) -> Duration {
        self.patience = match self.served_age() {
            Some(age) => (2 * age).min(PATIENCE_MAX).max(2 * pauses.repeated().max(self.commit_pause())),
            None => PATIENCE_MAX.max(2 * pauses.longest()),
        };
        self.patience
    }

    /// Sets the patience for a partition without an offset. `of_others` is the least of the partitions with one. A
    /// group that has none may never commit on purpose.
    pub fn borrow_patience(&mut self, of_others: Option<Duration>) {
        self.patience = match of_others {
            Some(patience) if self.is_added => DISCOVERY + patience,
            Some(patience) => PATIENCE_MAX.max(patience),
            None => Duration::MAX / 2,
        };
    }

    /// For an observation that is too short to have a past.
    pub fn drop_patience(&mut self) {
        self.patience = Duration::ZERO;
    }

    fn is_late(&self) -> bool {
        // It takes two commits of a member to show that it has turned to a new backlog.
        let grace = if self.passes > 0 { WAIT_OF_WARNING } else { Duration::ZERO };

        // Without a member, only the commits in other partitions show that somebody is there.
        let has_reader = self.duty.is_assigned || self.passes > 0 || self.was_stuck;
        has_reader && self.idle > grace + self.patience
    }

    fn time_standstill(&mut self, tick: &Tick, reading: &Reading, duty: Duty) {
        let before = self.reading;
        let stands = reading.work_done() == before.work_done();
        let records_wait = before.has_waiting_records() && reading.has_waiting_records();

        // Consumers with manual assignment may have chosen only some partitions of a topic.
        let is_due = |duty: Duty| duty.is_assigned || duty.is_topic_read && reading.committed.is_some();

        // A consumer that hangs leaves its group after max.poll.interval.ms. That does not end the standstill.
        self.was_stuck = self.is_late() && self.idle >= WAIT_OF_WARNING;
        let is_owed = is_due(self.duty) && is_due(duty) || self.was_stuck && tick.members == 0;
        if !(stands && records_wait && is_owed) {
            self.idle = Duration::ZERO;
            self.passes = 0;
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
        self.passes = if self.idle.is_zero() { 0 } else { self.passes.saturating_add(1) };
    }

    /// A job that works off a backlog in many short runs gets to each partition in turn. The `lag` of its group falls
    /// meanwhile, but that of a crashing consumer grows.
    pub fn note_draining(&mut self, lag: i64) {
        if self.draining_lag.is_some_and(|first| lag < first) {
            self.forget_joins();
        }
        self.draining_lag.get_or_insert(lag);
    }

    pub fn forget_joins(&mut self) {
        self.joins = 0;
        self.members_max = 0;
        self.draining_lag = None;
    }

    fn standstill(&self, partition: &PartitionName, records: i64, duration: Duration) -> Standstill {
        Standstill {
            partition: partition.clone(),
            committed: self.reading.committed,
            records,
            duration,
            joins: self.joins,
            age: self.lag_time(),
            patience: self.patience,
            is_passed_over: self.passes >= HABIT_MIN,
        }
    }

    /// Describes the place of the oldest record.
    pub fn position(&self, partition: &PartitionName) -> Standstill {
        let duration = if self.reading.has_waiting_records() { self.idle } else { self.standing };
        self.standstill(partition, self.reading.lag, duration)
    }

    /// `block_patience` is the time behind an open transaction that the past explains.
    pub fn add_to(
        &self,
        trend: &mut Trend,
        now: Duration,
        partition: &PartitionName,
        block_patience: Duration,
    ) {
        let Reading { committed, end, lag, held, .. } = self.reading;
        let standstill = |records, duration| self.standstill(partition, records, duration);

        let is_overlooked = self.is_added && self.duty.is_topic_read && self.unread_time > self.patience;
        let factor = if self.draining_lag.is_some() { JOINS_FACTOR_WHILE_DRAINING } else { 1 };
        if self.joins >= factor * (self.members_max.max(1) + EXTRA_JOINS_MIN)
            && self.standing >= CRASH_LOOP_MIN
        {
            trend.crash_loops.push(standstill(lag, self.standing));
        } else if self.is_late() && committed.is_some() {
            trend.stalled.push(standstill(lag, self.idle));
        } else if committed.is_none() && (self.is_late() || is_overlooked) {
            trend.uncommitted.push(standstill(lag, self.idle.max(self.unread_time)));
        }

        if self.duty.is_assigned && held >= LAG_MIN && lag < LAG_MIN {
            trend.blocked.push(Standstill { patience: block_patience, ..standstill(held, self.blocked) });
        }

        if let Some(committed) = committed.filter(|committed| *committed > end) {
            trend.beyond_end.push(standstill(committed.saturating_sub(end), Duration::ZERO));
        }

        let ShareProgress { exhausted, rejected, .. } = self.reading.share;
        if exhausted + rejected > 0 {
            trend.discards.push(DiscardCount { partition: partition.clone(), exhausted, rejected });
        }

        let pending = self.reading.expired();
        if pending + self.skipped > 0 {
            let is_recent = self.confirmed_loss > 0 || self.skipped > 0 && now - self.skipped_at <= RECENT;
            let is_acute = is_recent && self.is_read(now) || self.confirmed_loss > 0 && self.is_neglected;
            trend.losses.push(RecordLoss {
                partition: partition.clone(),
                pending,
                skipped: self.skipped,
                is_acute,
            });
        }
    }
}
