//! The next step of a leader for its partition in the bucket. An idle partition has none.

use crate::{Extent, Head, ObjectName, mutants};
use klamm_log::{LateAppends, LogConfig, RestoredLog};
use klamm_types::{LeaderEpoch, Mono, Now, Offset, TopicIdPartition, Wall};
use std::{collections::VecDeque, ops::Range, sync::Arc, time::Duration};

const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// The number of small objects from which they are merged.
const MERGED_MIN: usize = 8;

/// An object loses its deleted records after this many intervals. In a busy partition all of it has expired by then.
const TRIM_INTERVALS: u32 = 3;

/// Records that would fill this many objects do not wait for the interval.
const BACKLOG_OBJECTS: usize = 4;

/// Expired records wait this many intervals at most for a step of retention. That is six hours by default.
const RETENTION_INTERVALS: u32 = 36;

/// The most objects of an upload from the first one on that has not ended. A failure leaves fewer behind its hole.
pub const UNCONFIRMED_OBJECTS_MAX: usize = 32;

/// A log that this broker leads.
#[derive(Clone, Debug)]
pub struct LogView {
    pub id: TopicIdPartition,
    pub epoch: LeaderEpoch,
    /// The log start offset that clients see.
    pub start: Offset,
    /// The records before this offset are not on the disk.
    pub local_start: Offset,
    /// The last stable offset. A head has only records before it, so none of its transactions is open.
    pub stable: Offset,
    /// No record from this offset on was acknowledged with `acks=all`.
    pub committed: Offset,
    pub end: Offset,
    pub local_bytes: u64,
    /// The local retention has passed for the records before this offset.
    pub offloadable: Offset,
    /// No compaction of this process has removed a record because of one from this offset on.
    pub compaction_reach: Offset,
    /// False for a topic that a restore does not need.
    pub belongs_in_backup: bool,
    pub late_appends: LateAppends,
    /// No record was appended later.
    pub last_write: Wall,
    pub config: Arc<LogConfig>,
}

impl LogView {
    /// Returns true if `retention.ms` has passed for all records of the extent.
    fn has_expired(&self, extent: &Extent, retention_ms: i64, now: Wall) -> bool {
        let start =
            self.late_appends.retention_start(&self.config, extent.end, extent.newest(), self.last_write);
        retention_ms >= 0 && now.0.saturating_sub(start.0) > retention_ms
    }

    /// An estimate from the mean size of the local records.
    #[must_use]
    pub fn stable_bytes_from(&self, offset: Offset) -> usize {
        let count = |from: Offset, until: Offset| u128::try_from(until.0 - from.0).unwrap_or(0);
        let bytes = count(offset, self.stable) * u128::from(self.local_bytes);
        (bytes / count(self.local_start, self.end).max(1)) as usize
    }

    /// The end of the records that a running restore copies from bucket to bucket.
    fn restored_end(&self) -> Offset {
        self.config.restored_in_bucket().filter(|one| one.is_copying).map_or(Offset(0), |one| one.end)
    }

    /// The end of the records that a running restore copies to the disks.
    fn copied_end(&self) -> Offset {
        let copies = |one: &RestoredLog| one.is_copying && (one.is_local || one.tail_end > one.end);
        self.config.restored.filter(copies).map_or(Offset(0), |one| one.tail_end)
    }

    /// The head or the disk must have the records from this offset on.
    #[must_use]
    pub fn own_start(&self) -> Offset {
        self.start.max(self.restored_end()).min(self.local_start)
    }

    /// Returns true if the extents begin too late, and no restore is going to add the others.
    #[must_use]
    pub fn lacks_start_in(&self, head: &Head) -> bool {
        !head.is_complete() && head.covered().start > self.own_start()
    }
}

/// The settings of a broker.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub has_backup: bool,
    pub object_bytes: usize,
    /// `klamm.bucket.archive.interval.ms`
    pub interval: Duration,
}

impl Limits {
    /// The size of a read from the bucket, which is that of a consumer's usual fetch.
    #[must_use]
    pub fn block_bytes(&self) -> usize {
        (self.object_bytes / 4).min(1 << 20)
    }

    /// The most bytes of one partition in a journal object. More are not worth two uploads.
    #[must_use]
    pub fn piece_bytes(&self) -> usize {
        self.object_bytes / 4
    }

    /// A journal object of this size takes no further partition.
    #[must_use]
    pub fn journal_bytes(&self) -> usize {
        2 * self.object_bytes
    }

    /// The limit for the next object of an estimated backlog. It also takes a rest of up to half an object, which would
    /// cost a put of its own.
    #[must_use]
    pub fn next_object_bytes(&self, backlog: usize) -> usize {
        let is_last = backlog <= self.object_bytes * 3 / 2;
        if is_last { self.object_bytes.max(backlog * 4 / 3) } else { self.object_bytes }
    }

    /// 128 with the default size of objects, and few with the small objects of tests.
    fn page_extents(&self) -> usize {
        (self.object_bytes >> 17).clamp(4, 128)
    }

    #[must_use]
    pub fn backs_up(&self, log: &LogView) -> bool {
        self.has_backup && log.belongs_in_backup
    }

    fn uploads(&self, log: &LogView) -> bool {
        let tiering = log.config.tiering;
        // a restore ends when the bucket has the records that were copied to the disks
        self.backs_up(log) || tiering.is_enabled && !tiering.is_paused || log.copied_end() > Offset(0)
    }

    /// Returns true if the partition has objects, or will have some.
    #[must_use]
    pub fn concerns(&self, log: &LogView) -> bool {
        let tiering = log.config.tiering;
        let must_clear = tiering.deletes_on_disable || tiering.is_excluded_from_backup;

        self.uploads(log) || log.config.reads_bucket() || must_clear
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Reads the head, rebuilds what it lacks, and writes the leader's epoch into it.
    Claim,
    /// Uploads records from the end of the head.
    Upload,
    /// Deletes the records before this offset in the log. The head follows.
    RaiseLogStart(Offset),
    DropBefore(Offset),
    /// Removes all extents, because tiering is off.
    Clear,
    UnfoldFirst,
    Fold(Range<usize>),
    ExpireSetAside,
    /// Copies the records before the first extent from the source of a restore.
    CopyRestored,
    /// Uploads the next part of a compacted log again, or of the records in a lost object.
    Rewrite,
    /// Replaces these extents by one object, without the records before the log start.
    Merge(Range<usize>),
    /// Deletes the objects of the oldest change, if the history has passed it.
    Delete,
    /// Puts the objects that the head does not name into a change.
    Sweep,
}

impl Action {
    /// Returns true if the age of the backup or the room on the disk depends on it.
    #[must_use]
    pub fn is_urgent(&self) -> bool {
        !matches!(self, Self::CopyRestored | Self::Rewrite | Self::Merge(_) | Self::Sweep)
    }
}

/// A leader's knowledge of a [`Change`](crate::Change).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    Unread,
    /// It is due when the history has passed this entry.
    Waiting(u64),
    /// Its objects are deleted. It stays as the newest change, until there is another.
    Executed,
}

/// The plans of a leader besides its head.
#[derive(Clone, Debug, Default)]
pub struct Agenda {
    upload_until: Offset,
    unarchived_since: Option<Mono>,
    /// The first object, and the time since which it has records before the log start.
    trimmable: Option<(ObjectName, Mono)>,
    /// The changes in the bucket, oldest first: the generation that each has ended, and its stage.
    pub changes: VecDeque<(u64, Stage)>,
    /// The changes before this entry are due.
    pub kept: u64,
    /// The log start of a restore point whose uploads go on. The head keeps it meanwhile.
    pub pinned_start: Option<Offset>,
    /// [`LogView::compaction_reach`] at the start of the last rewrite.
    pub rewritten_for: Offset,
    pub sweep_at: Option<Mono>,
    /// Deletions pause until then after a failure, so that the other steps go on.
    pub delete_at: Mono,
    /// The offsets of lost objects. The next rewrite is limited to them.
    pub repair: Option<Range<Offset>>,
    /// The extents of a rewrite that has not reached the end of the head yet.
    pub rewritten: Vec<Extent>,
    /// The last stable offset at the claim. Later tombstones wait for the head. Earlier ones may not have: the backup
    /// may have been off, the version an earlier one, or the head longer.
    pub held_from: Offset,
}

impl Agenda {
    /// Compaction must keep the tombstones and markers from this offset on, because the head or a rewrite may have
    /// their records and lacks them.
    #[must_use]
    pub fn backup_end(&self, head: &Head) -> Offset {
        self.rewritten.last().map_or(head.end, |last| last.end.min(head.end))
    }

    /// Returns true if compaction may have removed tombstones after the end of the head, whose values the head has.
    #[must_use]
    pub fn may_have_missed_tombstones(&self, head: &Head, log: &LogView, now: Wall) -> bool {
        let is_late = now.0.saturating_sub(head.caught_up.0) > log.config.delete_retention_ms;
        is_late && head.end < self.held_from && !head.extents.is_empty()
    }

    /// Decides whether the records after the head get an object now. `is_behind` says that the journal does not take
    /// them.
    pub fn review(&mut self, head: &Head, log: &LogView, limits: &Limits, is_behind: bool, now: Mono) {
        let first = head.extents.first().filter(|first| first.start < head.start).map(|first| first.object);
        if first != self.trimmable.map(|(object, _)| object) {
            self.trimmable = first.map(|object| (object, now));
        }
        if head.end >= log.stable || !limits.uploads(log) {
            self.unarchived_since = None;
            return;
        }
        let waited = now.since(*self.unarchived_since.get_or_insert(now));
        let is_large = log.stable_bytes_from(head.end) >= BACKLOG_OBJECTS * limits.object_bytes;
        if is_behind
            || is_large
            || waited >= limits.interval
            || log.offloadable.max(log.copied_end()) > head.end
        {
            (self.upload_until, self.unarchived_since) = (log.stable, None);
        }
    }

    #[must_use]
    pub fn next_action(
        &self,
        head: Option<&Head>,
        log: &LogView,
        limits: &Limits,
        now: Now,
    ) -> Option<Action> {
        let Some(head) = head else { return (log.end > Offset(0)).then_some(Action::Claim) };
        let is_due = |time: Mono| time <= now.mono;
        let is_expired = |extent: &Extent| extent.is_expired(log.config.retention_ms, now.wall);
        let uploads = head.end < self.upload_until.min(log.stable) && limits.uploads(log);
        let is_repairing = self.repair.is_some() && can_rewrite(head, log);

        // The pages stay as they are during a repair, which replaces whole ones. The first may be the lost object.
        follow_start(head, log, limits, self.pinned_start)
            .filter(|action| !is_repairing || *action != Action::UnfoldFirst)
            .or(uploads.then_some(Action::Upload))
            .or_else(|| retain(head, log, limits, now))
            .or(is_repairing.then_some(Action::Rewrite))
            .or_else(|| head.foldable(limits.page_extents()).map(Action::Fold))
            .or_else(|| (is_due(self.delete_at) && self.has_due_change(head)).then_some(Action::Delete))
            .or_else(|| head.set_aside.iter().any(is_expired).then_some(Action::ExpireSetAside))
            .or_else(|| self.sweep_at.is_some_and(is_due).then_some(Action::Sweep))
            .or_else(|| {
                (!head.is_complete() && head.start < log.restored_end()).then_some(Action::CopyRestored)
            })
            .or_else(|| self.needs_rewrite(head, log, limits, now.wall).then_some(Action::Rewrite))
            .or_else(|| self.needs_trim(head, limits, now.mono).then_some(Action::Merge(0..1)))
            .or_else(|| mergeable(head, &log.config, limits).map(Action::Merge))
    }

    /// A change counts once the head has left its generation.
    #[must_use]
    pub fn has_due_change(&self, head: &Head) -> bool {
        let kept = if mutants::DeleteWithinHistory.active() { u64::MAX } else { self.kept };
        match self.changes.front().filter(|(generation, _)| *generation < head.generation()) {
            Some((_, Stage::Unread)) => kept > 0,
            Some((_, Stage::Waiting(entry))) => *entry < kept,
            Some((_, Stage::Executed)) | None => false,
        }
    }

    fn needs_trim(&self, head: &Head, limits: &Limits, now: Mono) -> bool {
        self.trimmable.zip(head.extents.first()).is_some_and(|((object, since), first)| {
            object == first.object && now.since(since) >= TRIM_INTERVALS * limits.interval
        })
    }

    /// The extents of a compacted log have all records as they were written. A rewrite at twice the size of the log
    /// costs at most as much as their first upload. Erased values must not wait for that.
    fn needs_rewrite(&self, head: &Head, log: &LogView, limits: &Limits, now: Wall) -> bool {
        let local = head.extents_from(log.local_start);
        let is_compacted = log.config.cleanup_policy.compact;
        let bytes = local.iter().map(|extent| extent.bytes).sum::<u64>();
        let is_wasteful = is_compacted && bytes > 2 * log.local_bytes + limits.block_bytes() as u64;

        let lag_ms = log.config.max_compaction_lag_ms.min(DAY_MS).max(limits.interval.as_millis() as i64);
        let is_old = local.first().is_some_and(|first| now.0.saturating_sub(first.uploaded.0) >= lag_ms);
        let has_erased =
            log.compaction_reach > self.rewritten_for.max(log.local_start) || head.has_erased_records(log);
        // a log that is not compacted any more may become tiered
        let is_overdue = has_erased && (is_old || !is_compacted);

        let is_possible = limits.uploads(log) && can_rewrite(head, log);
        is_possible && (head.lacks_tombstones || is_wasteful || is_overdue || !self.rewritten.is_empty())
    }
}

fn can_rewrite(head: &Head, log: &LogView) -> bool {
    log.local_start < head.end && head.end <= log.stable
}

/// The first run of small extents that fits into one block, which a reader gets with one request. An object expires as
/// a whole, so a run stays within an eighth of the retention, and within a day.
fn mergeable(head: &Head, config: &LogConfig, limits: &Limits) -> Option<Range<usize>> {
    let span_ms = if config.retention_ms < 0 { DAY_MS } else { (config.retention_ms / 8).clamp(1, DAY_MS) };
    let share = u64::try_from(config.retention_bytes).map_or(u64::MAX, |bytes| bytes / 8);
    let bytes_max = share.min(limits.block_bytes() as u64);

    head.extents.iter().enumerate().find_map(|(from, first)| {
        let mut bytes = 0;
        let run = head.extents[from..].iter().take_while(|extent| {
            bytes += extent.bytes;
            !extent.is_page()
                && bytes <= bytes_max
                && extent.newest().0 / span_ms == first.newest().0 / span_ms
        });
        let count = run.count();
        (count >= MERGED_MIN).then_some(from..from + count)
    })
}

/// Keeps the start of the head equal to that of the log, and its end within the local log.
fn follow_start(head: &Head, log: &LogView, limits: &Limits, pinned: Option<Offset>) -> Option<Action> {
    if !limits.uploads(log) && !log.config.reads_bucket() {
        return (!head.extents.is_empty()).then_some(Action::Clear);
    }
    let start =
        pinned.filter(|_| head.end >= log.local_start).map_or(log.start, |pinned| pinned.min(log.start));
    if head.extents.first().is_some_and(Extent::is_page) {
        Some(Action::UnfoldFirst)
    } else if head.start < start {
        Some(Action::DropBefore(start))
    } else {
        (head.end < log.local_start || log.lacks_start_in(head)).then_some(Action::Claim)
    }
}

/// Retention of the records that are only in the bucket. The log start may also be too low after a crash, because its
/// checkpoint is older than the head. Records that the head merely lacks never raise it.
fn retain(head: &Head, log: &LogView, limits: &Limits, now: Now) -> Option<Action> {
    let config = &log.config;
    let start = if head.is_complete() && config.reads_bucket() && config.cleanup_policy.delete {
        start_after_retention(head, log, limits, now.wall)
    } else {
        head.start
    };
    Some(start.min(log.stable)).filter(|start| *start > log.start).map(Action::RaiseLogStart)
}

/// A step costs two puts, so it takes a segment's worth of records, as in Kafka. It comes earlier if all records have
/// expired, or if a limit is exceeded by an eighth.
fn start_after_retention(head: &Head, log: &LogView, limits: &Limits, now: Wall) -> Offset {
    let config = &log.config;
    let retention_ms = config.retention_ms_at(now);
    let start =
        head.retained_start(config.retention_bytes, |extent| log.has_expired(extent, retention_ms, now));

    let expired = head.extents.iter().take_while(|extent| extent.end <= start);
    let share = u64::try_from(config.retention_bytes).map_or(u64::MAX, |bytes| bytes / 8);
    let is_large = expired.map(|extent| extent.bytes).sum::<u64>() >= share.min(config.segment_bytes.into());

    let delay_max = (RETENTION_INTERVALS * limits.interval).as_millis() as i64;
    let earlier = Wall(now.0 - (retention_ms / 8).min(config.segment_ms).min(delay_max));
    let is_late = head.extents.first().is_some_and(|first| log.has_expired(first, retention_ms, earlier));

    if is_large || is_late || start == head.end { start } else { head.start }
}
