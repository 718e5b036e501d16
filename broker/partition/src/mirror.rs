//! The leader's part in a standby (docs/internals/standby.md).
//!
//! A copy has the offsets of its source only as long as nothing else is appended to it. So:
//!
//! 1. All batches of producers, coordinators and the registry pass `Partition::enqueue`, which asks
//!    `Partition::divert_from_mirror`.
//! 2. A batch of the source is appended only while the log's own configuration says that it follows, and only at the
//!    position for which it was fetched. Both are checked on the log thread, so no append comes after a report that
//!    the log is frozen.
//! 3. It is appended only when all earlier ones are committed, so that the followers keep up.
//!
//! A rejoin removes committed records. Each replica does that by itself, before it takes a role in a later leader
//! epoch. So a log with a later epoch has been cut, and no election brings the records back.

use super::{Partition, ProduceError, Shard, partition::QueuedBatch, watch::PartitionEvent};
use crate::mutants;
use klamm_log::{Marker, MarkerCheck, Mirroring, OpenTransaction};
use klamm_protocol::ErrorCode;
use klamm_records::{Batches, HEADER_BYTES, ValidatedBatch};
use klamm_replication::{Acks, Event, Refusal};
use klamm_storage::{Limit, Origin};
use klamm_types::{Bytes, FileSlice, LeaderEpoch, Now, Offset, TopicIdPartition, Wall, invariant};

/// A copy that can take batches now.
#[derive(Clone, Debug)]
pub struct MirrorPosition {
    pub start: Offset,
    pub end: Offset,
    /// The header of the last batch. `None` if the disk has none.
    pub last: Option<FileSlice>,
    /// A marker for each open transaction, oldest first.
    pub aborts: Vec<klamm_records::Batch>,
}

/// The result of a fetch from the source.
#[derive(Clone, Debug)]
pub struct MirrorAppend {
    pub epoch: LeaderEpoch,
    /// The end of the copy before these records.
    pub end: Offset,
    /// Whole batches with `epoch`.
    pub records: Bytes,
    /// The source's notes for `retention.ms`. Its offsets are those of the copy.
    pub late_appends: Bytes,
    pub log_start: Offset,
    /// The start of the source's log, and the time before which records have expired. The log start also passes the
    /// records that are before both.
    pub expiry: Option<(Offset, Wall)>,
}

#[derive(Clone, Debug)]
pub struct MirrorLog {
    pub id: TopicIdPartition,
    pub epoch: LeaderEpoch,
    pub start: Offset,
    /// The records before it are only in the bucket.
    pub local_start: Offset,
    pub committed: Offset,
    pub stable: Offset,
    pub end: Offset,
    /// Those at `end`.
    pub open_transactions: Vec<OpenTransaction>,
    /// Nothing more is copied, and all records are committed.
    pub is_final: bool,
}

impl Partition {
    /// Returns true if the log must have no batch of this cluster.
    pub(super) fn is_mirror(&self) -> bool {
        !matches!(self.log.config().mirroring, Mirroring::Off | Mirroring::Demoted)
    }

    /// Precedes each role. `epoch` is that of the role.
    pub(super) fn apply_cut(&mut self, now: Now, epoch: LeaderEpoch) {
        let Some(cut) = self.log.config().cut.filter(|cut| epoch > cut.epoch) else { return };
        let is_uncut = self.log.epochs().latest().is_some_and(|latest| latest.epoch <= cut.epoch);
        if !is_uncut || self.log.end() <= cut.from {
            return;
        }

        self.apply_event(now, Event::Follow { epoch, leader: None });
        self.execute_effects(now);
        self.reject_waiting();

        // A replica that has the fork only in the bucket begins again like a new one.
        let removal = if cut.from < self.log.start() {
            self.log.truncate_fully(self.log.earliest().min(cut.from), now)
        } else {
            self.log.truncate_to(cut.from, now)
        };
        self.finish_truncation(now, removal);
        self.execute_effects(now);
        self.acknowledged_end = self.acknowledged_end.min(self.log.end());
    }

    /// Answers a batch that must not be appended. Returns false for any other.
    pub(super) fn divert_from_mirror(&mut self, now: Now, queued: &QueuedBatch) -> bool {
        let Origin::Marker(rule) = queued.origin else {
            let topic = &self.log.name().topic;
            let message = format!(
                "{} {topic} is read-only, because this cluster is a standby: produce to its source, or run `klamm \
                 standby promote`.",
                ErrorCode::PolicyViolation.message()
            );
            let error = ProduceError { message: Some(message), ..ErrorCode::PolicyViolation.into() };
            queued.pending.refuse(queued.slot, error);
            return true;
        };

        let is_orphan = matches!(rule, MarkerCheck::Orphan { .. });
        let producer = self.log.producer(queued.header().producer_id);
        let is_own = !self.is_mirror() && producer.is_some_and(|known| known.transaction_start.is_some());
        if is_own || (is_orphan && mutants::AbortMirroredTransactions.active()) {
            return false;
        }

        // The transaction has no records here, unless a later leader has them or an earlier marker is not committed.
        if is_orphan || self.may_be_deposed(now, queued.cut_off) {
            queued.pending.refuse(queued.slot, ErrorCode::NotLeaderOrFollower.into());
        } else {
            self.acknowledge_at_commit(now, self.log.end(), &queued.pending, queued.slot);
            queued.pending.mark_written(queued.slot, self.outbox.now());
        }
        true
    }

    fn check_mirror_append(&self) -> Result<(), ErrorCode> {
        match self.replica.check_append(Acks::All) {
            _ if self.log.config().mirroring != Mirroring::Following => Err(ErrorCode::NotLeaderOrFollower),
            Err(Refusal::NotLeader | Refusal::Draining) => Err(ErrorCode::NotLeaderOrFollower),
            _ if self.log.device().is_low() => Err(ErrorCode::KafkaStorageError),
            Err(_) => Err(ErrorCode::NotEnoughReplicas),
            Ok(()) if self.log.high_watermark() < self.log.end() => Err(ErrorCode::NotEnoughReplicas),
            Ok(()) => Ok(()),
        }
    }

    /// # Errors
    /// `NOT_LEADER_OR_FOLLOWER`, `NOT_ENOUGH_REPLICAS`, `KAFKA_STORAGE_ERROR`.
    pub fn mirror_position(&mut self, now: Now) -> Result<MirrorPosition, ErrorCode> {
        self.check_mirror_append()?;

        let end = self.log.end();
        let mut last = None;
        if self.log.start() < end {
            let read = self.log.read(end.plus(-1), Limit::End, 1, true);
            last = read.map_err(|error| self.read_error(&error))?.records;
        }

        Ok(MirrorPosition {
            start: self.log.earliest(),
            end,
            last: last.map(|batch| FileSlice { length: HEADER_BYTES as u32, ..batch }),
            aborts: self.abort_markers(now),
        })
    }

    /// Returns the start and the end of the log afterwards. The end shows how many of the batches were appended.
    ///
    /// # Errors
    /// Those of [`Partition::mirror_position`]. `OFFSET_OUT_OF_RANGE` if the log has another end.
    pub fn append_mirrored(
        &mut self,
        now: Now,
        append: &MirrorAppend,
    ) -> Result<(Offset, Offset), ErrorCode> {
        self.check_mirror_append()?;
        if append.end != self.log.end() {
            return Err(ErrorCode::OffsetOutOfRange);
        }

        if !append.records.is_empty() {
            self.log.merge_late_appends(&append.late_appends);
            self.append_records(now, append.epoch, &append.records, true);
            self.execute_effects(now);
            self.watchers.notify(PartitionEvent::Appended);
            if self.log.end() == append.end {
                return Err(ErrorCode::KafkaStorageError);
            }
            self.count_mirrored(&append.records);
        }

        let expired = append.expiry.and_then(|(start, time)| Some(self.first_unexpired(time)?.min(start)));
        let start = append.log_start.max(expired.unwrap_or_default()).min(self.log.high_watermark());
        if start > self.log.earliest() {
            self.expire_before(start)?;
        }
        Ok((self.log.earliest(), self.log.end()))
    }

    /// `None` if that is unknown, because the disk fails or the oldest records are only in the bucket.
    fn first_unexpired(&mut self, time: Wall) -> Option<Offset> {
        if self.log.earliest() < self.log.start() {
            return None;
        }
        Some(self.log.offset_for_timestamp(time).ok()?.map_or(self.log.end(), |found| found.offset))
    }

    fn count_mirrored(&mut self, records: &Bytes) {
        let end = self.log.end();
        let headers = Batches::new(records.clone()).map_while(Result::ok).map(|batch| *batch.header());

        for header in headers.take_while(|header| header.base_offset < end) {
            invariant("a_mirrored_batch_has_the_local_epoch", header.leader_epoch == self.epoch());
            self.traffic.window.produced += u64::from(header.size_bytes);
            self.counters
                .count_other_batch(header.size_bytes.into(), header.record_count.unsigned_abs().into());
        }
    }

    fn abort_markers(&self, now: Now) -> Vec<klamm_records::Batch> {
        let markers = self.log.open_transactions().map(|open| {
            let marker = Marker { aborts: true, coordinator_epoch: open.coordinator_epoch };
            marker.batch(open.producer, open.epoch, now.wall)
        });
        markers.collect()
    }

    /// No coordinator of this cluster knows these transactions. The next report repeats an append that fails.
    fn abort_mirrored_transactions(&mut self, now: Now) {
        let markers: Vec<_> = self.abort_markers(now).into_iter().map(ValidatedBatch::own).collect();
        if markers.is_empty() || self.replica.check_append(Acks::Leader).is_err() {
            return;
        }

        self.log.append(now, self.epoch(), Origin::Broker, &markers);
        self.append_times.record(now.mono, self.log.end(), true);
        self.apply_event(now, Event::Appended { end: self.log.end() });
        self.execute_effects(now);
        self.watchers.notify(PartitionEvent::Appended);
        self.request_flush(now.mono);
    }
}

impl Shard {
    /// The time for [`Partition::mirror_position`] and [`Partition::append_mirrored`].
    #[must_use]
    pub fn now(&self) -> Now {
        self.world.clock.now()
    }

    /// The copies that this broker leads. Those that are being promoted first abort their open transactions.
    pub fn report_mirrors(&mut self) -> Vec<MirrorLog> {
        let now = self.now();
        let mut logs = Vec::new();

        for partition in self.partitions.values_mut().filter(|one| one.replica.is_leader() && one.is_mirror())
        {
            let mirroring = partition.log.config().mirroring;
            if mirroring == Mirroring::Aborting {
                partition.abort_mirrored_transactions(now);
            }

            let log = &partition.log;
            logs.push(MirrorLog {
                id: partition.id,
                epoch: partition.epoch(),
                start: log.earliest(),
                local_start: log.start(),
                committed: log.high_watermark(),
                stable: log.last_stable_offset(),
                end: log.end(),
                open_transactions: log.open_transactions().collect(),
                is_final: mirroring != Mirroring::Following && log.high_watermark() == log.end(),
            });
        }
        logs
    }
}
