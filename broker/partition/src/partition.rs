//! One partition with a replica on this broker: its log, its replication state, and the requests that wait for it.

use super::{
    AppendInfo, Outbox, PendingProduce, ProduceError, TopicCounters,
    produce_errors::{error_after_append, error_before_append, error_of_unexpected_sequence},
    produce_gap::GapTimer,
    repair::RepeatedFetches,
    traffic::TrafficMeter,
    watch::{Interest, PartitionEvent, Watchers},
};
use crate::trace::{Milestone, UncommittedBatches};
use klamm_group::AppendTimes;
use klamm_log::{MarkerOffsets, SequenceRefusals, TransactionGuard};
use klamm_metadata::decide::is_internal;
use klamm_net::Reservation;
use klamm_protocol::ErrorCode;
use klamm_records::{BatchHeader, ValidatedBatch};
use klamm_replication::{Acks, Durability, Effect, Event, Leadership, Refusal, Replica, ReplicaSettings};
use klamm_storage::{AppendError, Limit, Log, LogAppendInfo, Origin, ReadError, Removal, StorageError};
use klamm_types::{BrokerId, LeaderEpoch, Mono, Now, Offset, TopicIdPartition, Wall};
use klamm_world::Mutant;
use std::{sync::Arc, time::Duration};
use tokio::sync::oneshot;

/// Timestamps of ListOffsets with a special meaning.
const LATEST: Wall = Wall(-1);
const EARLIEST: Wall = Wall(-2);
const MAX_TIMESTAMP: Wall = Wall(-3);
const EARLIEST_LOCAL: Wall = Wall(-4);

/// A batch that waits for the next write.
pub(super) struct QueuedBatch {
    pub batch: ValidatedBatch,
    pub guard: Option<TransactionGuard>,
    pub origin: Origin,
    pub slot: usize,
    pub wait_for_all: bool,
    pub cut_off: bool,
    pub pending: PendingProduce,
    pub _reservation: Option<Arc<Reservation>>,
}

impl QueuedBatch {
    pub(super) fn header(&self) -> &BatchHeader {
        self.batch.batch().header()
    }
}

/// The acknowledgement of a batch that is not committed yet.
#[derive(Clone)]
pub(crate) struct PendingAck {
    slot: usize,
    pending: PendingProduce,
    produced: AppendInfo,
}

/// The result of a search for an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimestampAndOffset {
    /// The record's timestamp. −1 for the start or end of the log.
    pub timestamp: Wall,
    /// The record's offset. −1 if no record was found.
    pub offset: Offset,
    /// The leader epoch of the record.
    pub epoch: LeaderEpoch,
}

impl TimestampAndOffset {
    pub const NOTHING: TimestampAndOffset =
        TimestampAndOffset { timestamp: Wall(-1), offset: Offset::NONE, epoch: LeaderEpoch::NONE };
}

/// One partition with a replica on this broker.
pub struct Partition {
    pub(super) id: TopicIdPartition,
    pub(super) log: Log,
    pub(super) replica: Replica<PendingAck>,
    pub(super) append_times: AppendTimes,
    pub(super) gap: GapTimer,
    pub(super) traffic: TrafficMeter,
    pub(super) counters: Arc<TopicCounters>,
    queued: Vec<QueuedBatch>,
    /// Batches that arrive during a hand-over.
    held: Vec<QueuedBatch>,
    pub(super) sequence_refusals: SequenceRefusals,
    pub(super) marker_offsets: MarkerOffsets,
    effects: Vec<Effect<PendingAck>>,
    pub(super) watchers: Watchers,
    /// The DeleteRecords requests that wait for followers.
    pub(super) deleters: Watchers,
    drained: Vec<oneshot::Sender<()>>,
    traced: UncommittedBatches,
    pub(super) outbox: Arc<Outbox>,
    pub(super) repeated_fetches: RepeatedFetches,
    /// A leadership that waits until the log is complete.
    pub(super) deferred: Option<Box<(Leadership, ReplicaSettings)>>,
    /// The leader epoch, while a reassignment adds this replica and its compacted log belongs to that reassignment.
    pub(super) added_in: Option<LeaderEpoch>,
}

impl Partition {
    /// Creates a partition with an open log and without a leader.
    pub(super) fn new(me: BrokerId, id: TopicIdPartition, log: Log, outbox: Arc<Outbox>) -> Self {
        let replica = Replica::new(me, log.high_watermark(), log.end(), log.durable_end());
        Self {
            id,
            counters: outbox.topic_traffic.counters(id.topic, &log.name().topic),
            log,
            replica,
            append_times: AppendTimes::default(),
            gap: GapTimer::default(),
            traffic: TrafficMeter::default(),
            queued: Vec::new(),
            held: Vec::new(),
            sequence_refusals: SequenceRefusals::default(),
            marker_offsets: MarkerOffsets::default(),
            effects: Vec::new(),
            watchers: Watchers::default(),
            deleters: Watchers::default(),
            drained: Vec::new(),
            traced: UncommittedBatches::default(),
            outbox,
            repeated_fetches: RepeatedFetches::default(),
            deferred: None,
            added_in: None,
        }
    }

    /// Leads the partition, or applies a change of the leadership.
    pub(super) fn lead(&mut self, now: Now, leadership: Leadership, settings: ReplicaSettings) {
        if self.defer_leadership(now, &leadership, settings) {
            return;
        }
        if !self.replica.is_leader() && !is_internal(&self.log.name().topic) {
            self.gap.start(now.mono, self.log.end());
        }
        // a deferred leadership begins in the epoch that the replica has already
        let news = leadership.epoch > self.replica.epoch()
            || leadership.epoch == self.replica.epoch() && !self.replica.is_leader();
        if news {
            self.log.assign_epoch(leadership.epoch);
            self.traffic = TrafficMeter::new(now.mono);
        }
        let may_grow = leadership.may_grow_from(self.replica.in_sync());
        self.configure(now, settings);
        self.apply_replica_event(now, Event::Lead(leadership));
        self.execute_effects(now);
        if may_grow {
            self.watchers.notify(PartitionEvent::FollowerMayJoin);
        }
        if news {
            self.report_open_transactions();
            self.reject_waiting(); // these requests belong to an earlier leadership
        }
    }

    /// Follows a leader, if there is one. Waiting requests are rejected.
    pub(super) fn follow(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        leader: Option<BrokerId>,
        settings: ReplicaSettings,
    ) {
        self.deferred = None;
        self.gap.stop();
        self.configure(now, settings);
        self.apply_event(now, Event::Follow { epoch, leader });
        self.execute_effects(now);
        self.reject_waiting();
    }

    /// Applies the replica's settings. Records that were appended before, or under another durability, may not be flushed yet.
    fn configure(&mut self, now: Now, settings: ReplicaSettings) {
        self.append_times.record(now.mono, self.log.end(), false); // the records of a log that was just opened
        self.apply_event(now, Event::Configured(settings));
        self.check_aborted_index();
        if self.log.durable_end() < self.log.end() && !Mutant::AssumeOpenedLogIsSynced.active() {
            self.request_flush();
        }
    }

    /// Ends the role of this broker, before the partition is deleted. Waiting requests are rejected.
    pub(super) fn resign(&mut self, now: Now) {
        self.apply_event(now, Event::Follow { epoch: LeaderEpoch(self.replica.epoch().0 + 1), leader: None });
        self.execute_effects(now);
        self.reject_waiting();
    }

    fn reject_waiting(&mut self) {
        self.traced = UncommittedBatches::default();
        self.marker_offsets = MarkerOffsets::default();
        self.sequence_refusals.clear();
        let queued = std::mem::take(&mut self.queued).into_iter().chain(std::mem::take(&mut self.held));
        for queued in queued {
            queued.pending.complete(queued.slot, Err(ErrorCode::NotLeaderOrFollower.into()));
        }
        self.watchers.notify(PartitionEvent::LeadershipEnded);
        self.deleters.notify(PartitionEvent::LeadershipEnded);
        self.notify_drained();
    }

    /// Starts the hand-over: appends no more records until another broker leads or until `until`. `drained` completes when every in-sync
    /// replica has all records, or when another broker leads.
    pub(super) fn drain(&mut self, now: Now, until: Mono, drained: oneshot::Sender<()>) {
        self.drained.push(drained);
        self.gap.record_delay(now.mono, until);
        self.apply_event(now, Event::Drain { until });
        self.execute_effects(now);
    }

    pub(super) fn apply_event(&mut self, now: Now, event: Event<PendingAck>) {
        if let Event::Fetched { follower, end, .. } = &event
            && !self.traced.is_empty()
            && self.replica.in_sync().contains(follower)
        {
            self.traced.mark_read(*end);
        }
        if let Err(rejected) = self.replica.on_event(now, event, &mut self.effects) {
            tracing::debug!(partition = %self.log.name(), %rejected, "an event was ignored");
        }
    }

    /// Executes the decisions of the replica's state machine.
    pub(super) fn execute_effects(&mut self, now: Now) {
        let mut effects = std::mem::take(&mut self.effects);
        for effect in effects.drain(..) {
            match effect {
                Effect::HighWatermark(offset) => {
                    self.log.set_high_watermark(offset);
                    self.traced.remove_committed(offset);
                    self.watchers.notify(PartitionEvent::Committed);
                    if let Some(gap) = self.gap.record_commit(now.mono, offset, self.log.end()) {
                        self.outbox.produce_gaps.add(gap);
                    }
                }
                Effect::Acknowledge(PendingAck { slot, pending, produced }) => {
                    pending.complete(slot, Ok(produced))
                }
                Effect::Refuse(PendingAck { slot, pending, .. }, refusal) => {
                    pending.complete(slot, Err(error_after_append(refusal)));
                }
                Effect::Propose(proposal) => self.outbox.propose_isr(self.id, proposal),
                Effect::Truncate(offset) => self.truncate(now, offset),
                Effect::BeginAt(offset) => self.restart_at(now, offset),
                Effect::LogStart(offset) => self.advance_log_start(offset),
                Effect::Drained => self.notify_drained(),
                Effect::Resume => self.resume(now),
            }
        }
        if self.effects.is_empty() {
            self.effects = effects; // reuses the memory
        } else {
            self.execute_effects(now); // a truncation is an event with effects of its own
        }
    }

    pub(super) fn request_flush(&self) {
        if self.replica.durability() == Durability::Fsync {
            self.outbox.request_flush();
        }
    }

    pub(super) fn unlink(&self, removal: Removal) {
        self.outbox.unlink(removal);
    }

    fn notify_drained(&mut self) {
        for drained in self.drained.drain(..) {
            let _ = drained.send(()); // the receiver may be gone
        }
    }

    fn resume(&mut self, now: Now) {
        self.drained.clear();
        for queued in std::mem::take(&mut self.held) {
            self.enqueue(now, queued);
        }
        if !self.queued.is_empty() {
            self.write_queued(now);
        }
    }

    #[must_use]
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// The log, for reads by the broker itself.
    pub fn log_mut(&mut self) -> &mut Log {
        &mut self.log
    }

    #[must_use]
    pub fn epoch(&self) -> LeaderEpoch {
        self.replica.epoch()
    }

    pub(super) fn check_leads(&self) -> Result<(), ErrorCode> {
        if self.replica.is_leader() { Ok(()) } else { Err(ErrorCode::NotLeaderOrFollower) }
    }

    pub(super) fn check_epoch(&self, theirs: LeaderEpoch) -> Result<(), ErrorCode> {
        match theirs {
            LeaderEpoch::NONE => Ok(()),
            theirs if theirs < self.epoch() => Err(ErrorCode::FencedLeaderEpoch),
            theirs if theirs > self.epoch() => Err(ErrorCode::UnknownLeaderEpoch),
            _ => Ok(()),
        }
    }

    /// Queues a batch for the next write. Returns true if the queue was empty.
    pub(super) fn enqueue(&mut self, now: Now, queued: QueuedBatch) -> bool {
        let acks = if queued.wait_for_all { Acks::All } else { Acks::Leader };
        if let Err(refusal) = self.replica.check_append(acks) {
            if refusal == Refusal::Draining {
                self.held.push(queued); // rejected when the next leader is known, so that the response can name it
                return false;
            }
            self.sequence_refusals.clear();
            self.refuse(now, &queued, error_before_append(refusal));
            return false;
        }
        let producer = queued.header().producer_id;
        let is_known = || {
            self.log.producer(producer).is_some()
                || self.queued.iter().any(|other| other.header().producer_id == producer)
        };
        // idempotent producers use acks=all
        if queued.wait_for_all && self.sequence_refusals.refuse_first_batch(queued.header(), is_known) {
            self.refuse(now, &queued, error_of_unexpected_sequence(queued.header()));
            return false;
        }
        let starts_at_zero = queued.guard.is_some_and(|guard| guard.starts_at_zero);
        if starts_at_zero && queued.header().base_sequence.0 > 0 && !is_known() {
            // the producer's state cannot have expired within its transaction, so a batch is lost
            let is_deposed = self.may_be_deposed(now, queued.cut_off);
            let code =
                if is_deposed { ErrorCode::NotLeaderOrFollower } else { ErrorCode::OutOfOrderSequenceNumber };
            self.refuse(now, &queued, code.into());
            return false;
        }
        if Mutant::AcknowledgeBeforeAppend.active() && self.queued.is_empty() {
            let (base_offset, log_start) = (self.log.end(), self.log.earliest());
            let info = AppendInfo { base_offset, append_time: Wall(-1), log_start };
            queued.pending.complete(queued.slot, Ok(info));
        }
        self.queued.push(queued);
        self.queued.len() == 1
    }

    fn refuse(&mut self, now: Now, queued: &QueuedBatch, error: ProduceError) {
        self.gap.record_delay(now.mono, now.mono);
        queued.pending.complete(queued.slot, Err(error));
    }

    /// Appends the queued batches. Batches with acks=1 are acknowledged at once.
    pub(super) fn write_queued(&mut self, now: Now) {
        let queued = std::mem::take(&mut self.queued);
        // markers have their own origin, so a run has either markers or guards
        for run in queued.chunk_by(|one, next| one.origin == next.origin) {
            if run.iter().any(|queued| queued.guard.is_some()) {
                let passed: Vec<_> = run.iter().filter(|queued| self.passes_guard(now, queued)).collect();
                self.write_run(now, run[0].origin, passed.into_iter());
                self.report_open_transactions();
            } else {
                self.write_run(now, run[0].origin, run.iter());
            }
        }
        self.append_times.record(now.mono, self.log.end(), true);
        self.apply_event(now, Event::Appended { end: self.log.end() });
        self.execute_effects(now);
        // after the effects: a batch that needs no followers is acknowledged by now, and cannot time out
        queued.iter().filter(|queued| queued.wait_for_all).for_each(|one| one.pending.mark_written(one.slot));
        self.watchers.notify(PartitionEvent::Appended);
        self.request_flush();
    }

    fn write_run<'a>(
        &mut self,
        now: Now,
        origin: Origin,
        run: impl Iterator<Item = &'a QueuedBatch> + Clone,
    ) {
        let batches: Vec<_> = run.clone().map(|queued| queued.batch.clone()).collect();
        run.clone().for_each(|queued| queued.pending.trace(queued.slot, Milestone::WriteStart));
        let results = self.log.append(now, self.epoch(), origin, &batches);
        for (queued, result) in run.zip(results) {
            self.finish_append(now, queued, result);
        }
    }

    fn passes_guard(&mut self, now: Now, queued: &QueuedBatch) -> bool {
        self.check_guard(queued).map_err(|error| self.refuse(now, queued, error)).is_ok()
    }

    /// Completes when all records before `end` are committed. Fails if this leadership ends before.
    pub fn wait_for_commit(&mut self, now: Now, end: Offset) -> PendingProduce {
        let pending = PendingProduce::new(1);
        let produced = AppendInfo { base_offset: end, append_time: Wall(-1), log_start: self.log.earliest() };
        self.apply_event(
            now,
            Event::Await { end, token: PendingAck { slot: 0, pending: pending.clone(), produced } },
        );
        self.execute_effects(now);
        pending
    }

    /// Returns true if another broker may lead the partition by now. A deposed leader must not report errors in sequence numbers: its log
    /// is old, the error would end the producer's session, and a new session would write records again that the new leader has.
    #[must_use]
    pub fn may_be_deposed(&self, now: Now, cut_off: bool) -> bool {
        self.replica.may_be_deposed(now.mono, cut_off)
    }

    /// The followers of which one may lead by now, and the time without a sign of them after which that is possible. See [`Replica::rivals`].
    #[must_use]
    pub fn rivals(&self, cut_off: bool) -> (Option<Vec<BrokerId>>, Duration) {
        (self.replica.rivals(cut_off), self.replica.silence_max())
    }

    fn finish_append(&mut self, now: Now, queued: &QueuedBatch, result: Result<LogAppendInfo, AppendError>) {
        queued.pending.trace(queued.slot, Milestone::WriteEnd);
        let appended = match result {
            Ok(appended) => appended,
            Err(error) => {
                let error = self.produce_error(now, queued, &error);
                return self.refuse(now, queued, error);
            }
        };
        self.sequence_refusals.remove(queued.header().producer_id);
        if let Origin::Marker(rule) = queued.origin {
            self.marker_offsets.add(queued.header().producer_id, appended.base_offset, rule);
        }
        if !appended.duplicate {
            self.gap.record_append(now.mono); // no commit follows a duplicate, so it would hide a pause of its producer
        }
        let bytes = queued.batch.batch().bytes().len() as u64;
        self.traffic.window.produced += bytes;
        if queued.origin == Origin::Client && !appended.duplicate {
            self.counters.count_batch(bytes, u64::try_from(queued.header().record_count).unwrap_or(0));
        }
        let produced = AppendInfo {
            base_offset: appended.base_offset,
            append_time: appended.append_time.unwrap_or(Wall(-1)),
            log_start: self.log.earliest(),
        };
        if queued.wait_for_all {
            let end = appended.last_offset.plus(1);
            // a repeated batch may be committed already
            if let Some(timeline) = queued.pending.timeline()
                && end > self.log.high_watermark()
            {
                self.traced.add(end, timeline, queued.slot);
            }
            let token = PendingAck { slot: queued.slot, pending: queued.pending.clone(), produced };
            self.apply_event(now, Event::Await { end, token });
        } else {
            queued.pending.complete(queued.slot, Ok(produced));
        }
    }

    fn produce_error(&mut self, now: Now, queued: &QueuedBatch, error: &AppendError) -> ProduceError {
        if let AppendError::Producer(error) = error
            && queued.wait_for_all
        {
            if self.may_be_deposed(now, queued.cut_off) {
                return ErrorCode::NotLeaderOrFollower.into();
            }
            if self.sequence_refusals.refuse_overtaking_batch(queued.header(), error) {
                return error_of_unexpected_sequence(queued.header());
            }
        }
        let refusal = ProduceError::from(error);
        if refusal.code == ErrorCode::KafkaStorageError {
            self.sequence_refusals.clear();
            tracing::warn!(partition = %self.log.name(), %error, "a batch cannot be appended");
        }
        refusal
    }

    /// Notifies `interest` of all later changes.
    pub(super) fn watch(&mut self, interest: &Arc<Interest>) {
        self.watchers.add(interest);
    }

    /// The largest epoch up to `epoch`, and its end offset (KIP-279). `NONE` if there is none.
    #[must_use]
    pub fn end_of_epoch(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        self.log
            .end_of_epoch(epoch)
            .map_or((LeaderEpoch::NONE, Offset::NONE), |found| (found.epoch, found.end))
    }

    /// Finds the first offset at or after a timestamp, or the start or end of the log. `limit` is the end of the log for the client.
    ///
    /// # Errors
    /// `KAFKA_STORAGE_ERROR`, `OFFSET_NOT_AVAILABLE`.
    pub fn find_offset(&mut self, timestamp: Wall, limit: Limit) -> Result<TimestampAndOffset, ErrorCode> {
        let end = match limit {
            Limit::HighWatermark => self.log.high_watermark(),
            Limit::LastStable => self.log.last_stable_offset(),
            Limit::End => self.log.end(),
        };
        let end_is_known = limit == Limit::End || self.replica.high_watermark_is_known();
        let at = |offset, epoch| TimestampAndOffset { timestamp: Wall(-1), offset, epoch };
        let found = match timestamp {
            LATEST if !end_is_known => return Err(ErrorCode::OffsetNotAvailable),
            LATEST => return Ok(at(end, self.epoch())),
            EARLIEST | EARLIEST_LOCAL => {
                let start = if timestamp == EARLIEST { self.log.earliest() } else { self.log.start() };
                return Ok(at(start, self.log.epoch_of(start).unwrap_or(self.epoch())));
            }
            MAX_TIMESTAMP => self.log.offset_of_max_timestamp(),
            Wall(time) if time < 0 => return Ok(TimestampAndOffset::NOTHING), // the bucket answers these
            time => self.log.offset_for_timestamp(time),
        };
        let found = found.map_err(|error| self.read_error(&ReadError::Storage(error)))?;
        match found {
            Some(found) if found.offset < end => Ok(TimestampAndOffset {
                timestamp: found.timestamp,
                offset: found.offset,
                epoch: found.leader_epoch,
            }),
            // The record may be committed. A consumer that gets no offset would skip it and read from the end of the log.
            Some(_) if !end_is_known => Err(ErrorCode::OffsetNotAvailable),
            _ => Ok(TimestampAndOffset::NOTHING),
        }
    }

    pub(super) fn read_error(&self, error: &ReadError) -> ErrorCode {
        match error {
            ReadError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            // the log has reported the damage
            ReadError::Storage(StorageError::Damaged { .. }) => ErrorCode::KafkaStorageError,
            ReadError::Storage(error) => {
                tracing::error!(partition = %self.log.name(), %error, "a log cannot be read");
                ErrorCode::KafkaStorageError
            }
        }
    }
}
