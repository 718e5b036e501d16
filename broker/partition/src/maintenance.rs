//! Functions of a shard for the periodic work: flushes, checkpoints, retention, sizes.

use super::{Shard, watch::PartitionEvent};
use crate::mutants;
use klamm_storage::{Checkpoint, FlushDepth, FlushWork, Flushed, Journaled, Log, SmallLog};
use klamm_types::{Offset, TopicIdPartition, TopicPartition};
use std::path::PathBuf;

/// The size of a log.
#[derive(Clone, Debug)]
pub struct LogSize {
    pub name: TopicPartition,
    pub directory: PathBuf,
    pub bytes: u64,
    /// The log end minus the log start.
    pub offsets: u64,
}

/// The offsets of a log, and its size on disk.
#[derive(Clone, Copy, Debug)]
pub struct LogBounds {
    /// The first offset that clients can read. It may be in the bucket.
    pub start: Offset,
    pub high_watermark: Offset,
    pub end: Offset,
    pub bytes: u64,
}

impl Shard {
    /// The offsets of the open logs in the directory at `path`.
    #[must_use]
    pub fn checkpoint(&self, path: &std::path::Path, which: Checkpoint) -> Vec<(TopicPartition, Offset)> {
        let offset = match which {
            Checkpoint::RecoveryPoints => Log::recovery_point,
            Checkpoint::LogStarts => Log::earliest,
            Checkpoint::HighWatermarks => Log::high_watermark,
        };
        let logs = self.partitions.values().map(|one| &one.log).filter(|log| log.device().path() == path);
        logs.map(|log| (log.name().clone(), offset(log))).collect()
    }

    /// The unflushed bytes of each log in the directory at `path`. Flushed logs are left out.
    #[must_use]
    pub fn unflushed_bytes(&self, path: &std::path::Path) -> Vec<(TopicIdPartition, u64)> {
        let logs = self.partitions.iter().filter(|(_, one)| one.log.device().path() == path);
        logs.map(|(id, one)| (*id, one.log.unflushed_bytes())).filter(|(_, bytes)| *bytes > 0).collect()
    }

    /// Starts a flush of these logs. The caller runs the returned work, and passes the results to [`Shard::finish_flushes`].
    pub fn begin_flush(
        &mut self,
        ids: &[TopicIdPartition],
        depth: FlushDepth,
    ) -> Vec<(TopicIdPartition, FlushWork)> {
        let mut work = Vec::new();
        for id in ids {
            let Some(partition) = self.partitions.get_mut(id) else { continue };
            match partition.log.begin_flush(depth) {
                Ok(Some(flush)) => {
                    partition.flush_due = None;
                    work.push((*id, flush));
                }
                Ok(None) => {}
                Err(error) => {
                    tracing::warn!(partition = %partition.log.name(), %error, "a log cannot be flushed")
                }
            }
        }
        work
    }

    /// The logs in the directory at `path` with records that must be flushed now.
    #[must_use]
    pub fn unsynced_logs(&self, path: &std::path::Path) -> Vec<TopicIdPartition> {
        let now = self.world.clock.now().mono;
        let logs =
            self.partitions.iter().filter(|(_, one)| one.log.device().path() == path && one.needs_flush(now));
        logs.map(|(id, _)| *id).collect()
    }

    /// The partitions with a log in the directory at `path`.
    #[must_use]
    pub fn partitions_in(&self, path: &std::path::Path) -> Vec<TopicIdPartition> {
        let logs = self.partitions.iter().filter(|(_, one)| one.log.device().path() == path);
        logs.map(|(id, _)| *id).collect()
    }

    /// Returns true if all logs in the directory at `path` are flushed. A partition that waits for disk space counts as unflushed.
    #[must_use]
    pub fn is_flushed(&self, path: &std::path::Path) -> bool {
        let mut logs = self.partitions.values().map(|one| &one.log).filter(|log| log.device().path() == path);
        !self.waiting.values().any(|one| one.lacks_space) && logs.all(|log| log.recovery_point() == log.end())
    }

    /// The small logs in the directory at `path`, after the last flush.
    pub fn small_logs(&mut self, path: &std::path::Path) -> Vec<(TopicIdPartition, SmallLog)> {
        let logs = self.partitions.iter_mut().filter(|(_, one)| one.log.device().path() == path);
        logs.filter_map(|(id, one)| Some((*id, one.log.small_log()?))).collect()
    }

    /// The encoded append times of the logs in the directory at `path`.
    #[must_use]
    pub fn append_times(&self, path: &std::path::Path) -> Vec<(TopicIdPartition, Vec<u8>)> {
        let now = self.world.clock.now();
        let logs = self.partitions.iter().filter(|(_, one)| one.log.device().path() == path);
        logs.map(|(id, one)| (*id, one.append_times.encode(now)))
            .filter(|(_, spans)| !spans.is_empty())
            .collect()
    }

    /// Applies the results of flushes.
    pub fn finish_flushes(&mut self, done: &[(TopicIdPartition, Flushed)]) {
        self.finish_syncs(done.iter().map(|(id, flushed)| (*id, flushed)), |log, flushed| {
            if let Err(error) = log.flushed(flushed) {
                tracing::error!(partition = %log.name(), %error, "a flush failed");
            }
        });
    }

    /// Applies the results of commits of a journal.
    pub fn finish_commits(&mut self, done: &[Journaled]) {
        self.finish_syncs(done.iter().map(|result| (result.id, result)), Log::journaled);
    }

    fn finish_syncs<T>(&mut self, done: impl Iterator<Item = (TopicIdPartition, T)>, apply: fn(&mut Log, T)) {
        let now = self.world.clock.now();
        let mut may_fetch = false;
        for (id, result) in done {
            let Some(partition) = self.partitions.get_mut(&id) else { continue };
            apply(&mut partition.log, result);
            may_fetch |= partition.note_durable_end(now);
        }
        if may_fetch {
            self.outbox.notify_synced();
        }
    }

    /// Deletes the segments that retention does not keep.
    pub fn apply_retention(&mut self) {
        let now = self.world.clock.now_for_expiry();
        let retain = |one: &mut super::Partition| {
            let start = one.log.earliest();
            let trusts_clock =
                (one.replica.is_leader() && !one.is_mirror()) || mutants::ExpireOnFollower.active();
            let removal = if trusts_clock { one.log.retain(now) } else { one.log.retain_as_follower(now) };
            one.marker_offsets.retain(|producer| one.log.producer(producer).is_some());
            if one.log.earliest() > start {
                one.watchers.notify(PartitionEvent::LogStartMoved);
            }
            (removal, one.log.name().clone())
        };
        let removals: Vec<_> = self.partitions.values_mut().map(Box::as_mut).map(retain).collect();
        for (removal, partition) in removals {
            match removal {
                Ok(removal) => self.unlink(removal),
                Err(error) => tracing::warn!(%partition, %error, "retention failed"),
            }
        }
    }

    /// Forgets idle producers of partitions that have too many. Returns their number.
    pub fn evict_producers(&mut self) -> usize {
        let now = self.world.clock.now();
        self.partitions.values_mut().map(|one| one.log.evict_producers(now)).sum()
    }

    /// The largest number of committed records that a follower on this shard lacks.
    #[must_use]
    pub fn lag_max(&self) -> u64 {
        self.partitions.values().filter_map(|one| one.replica.lag()).max().unwrap_or(0)
    }

    #[must_use]
    pub fn log_sizes(&self) -> Vec<LogSize> {
        let size = |one: &super::Partition| LogSize {
            name: one.log.name().clone(),
            directory: one.log.device().path().to_owned(),
            bytes: one.log.size_bytes(),
            offsets: (one.log.end().0 - one.log.start().0) as u64,
        };
        self.partitions.values().map(Box::as_ref).map(size).chain(self.unopened_sizes()).collect()
    }

    #[must_use]
    pub fn log_bounds(&self) -> Vec<(TopicIdPartition, LogBounds)> {
        let bounds = |one: &super::Partition| LogBounds {
            start: one.log.earliest(),
            high_watermark: one.log.high_watermark(),
            end: one.log.end(),
            bytes: one.log.size_bytes(),
        };
        self.partitions.iter().map(|(id, one)| (*id, bounds(one))).collect()
    }
}
