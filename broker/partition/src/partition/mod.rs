//! One partition with a replica on this broker: its log, its replication state, and the requests that wait for it.

mod append;
mod flush;
mod search;

pub(super) use append::QueuedBatch;
pub use search::TimestampAndOffset;

use super::{
    AppendInfo, BackupEnd, Outbox, PendingProduce, Placement, TopicCounters,
    produce_errors::error_after_append,
    produce_gap::GapTimer,
    repair::RepeatedFetches,
    traffic::TrafficMeter,
    watch::{Interest, PartitionEvent, Watchers},
};
use crate::mutants;
use crate::trace::UncommittedBatches;
use klamm_group::AppendTimes;
use klamm_log::{MarkerOffsets, SequenceRefusals};
use klamm_metadata::decide::is_internal;
use klamm_protocol::ErrorCode;
use klamm_replication::{Durability, Effect, Event, Leadership, Replica, ReplicaSettings};
use klamm_storage::{Log, ReadError, Removal, StorageError};
use klamm_types::{BrokerId, LeaderEpoch, Mono, Now, Offset, TopicIdPartition, Wall};
use std::sync::Arc;
use tokio::sync::oneshot;

/// The acknowledgement of a batch that is not committed yet.
#[derive(Clone)]
pub(crate) struct PendingAck {
    slot: usize,
    pending: PendingProduce,
    produced: AppendInfo,
    /// False for `acks=1`.
    needs_commit: bool,
}

/// One partition with a replica on this broker.
pub struct Partition {
    pub(super) id: TopicIdPartition,
    pub(super) log: Log,
    pub(super) placement: Arc<Placement>,
    pub(super) replica: Replica<PendingAck>,
    pub(super) append_times: AppendTimes,
    pub(super) gap: GapTimer,
    pub(super) traffic: TrafficMeter,
    pub(super) counters: Arc<TopicCounters>,
    /// When `flush.ms` is over for the oldest record that no flush has begun for.
    pub(super) flush_due: Option<Mono>,
    /// The end of the last batch that has not waited for its commit.
    pub(super) acknowledged_end: Offset,
    queued: Vec<QueuedBatch>,
    /// Batches that arrive during a hand-over.
    held: Vec<QueuedBatch>,
    pub(super) sequence_refusals: SequenceRefusals,
    pub(super) marker_offsets: MarkerOffsets,
    effects: Vec<Effect<PendingAck>>,
    pub(super) watchers: Watchers,
    /// A follower forgets it after some time.
    pub(super) last_consumer_fetch: Option<Mono>,
    /// When the leader last sent a consumer to a follower.
    pub(super) last_redirect: Option<Mono>,
    /// The DeleteRecords requests that wait for followers.
    pub(super) deleters: Watchers,
    drained: Vec<oneshot::Sender<()>>,
    traced: UncommittedBatches,
    pub(super) outbox: Arc<Outbox>,
    pub(super) repeated_fetches: RepeatedFetches,
    /// A leadership that waits until the log is complete.
    pub(super) deferred: Option<Box<(Leadership, ReplicaSettings)>>,
    /// The log ends below its checkpointed high watermark, and no other replica has the rest.
    pub(super) lacks_committed: bool,
    /// The leader epoch, while a reassignment adds this replica and its compacted log belongs to that reassignment.
    pub(super) added_in: Option<LeaderEpoch>,
    /// From the last leadership of this process that has written to the bucket.
    pub(super) backup_end: Option<BackupEnd>,
}

impl Partition {
    /// Creates a partition with an open log and without a leader.
    pub(super) fn new(
        me: BrokerId,
        id: TopicIdPartition,
        log: Log,
        placement: Arc<Placement>,
        outbox: Arc<Outbox>,
        now: Now,
    ) -> Self {
        let append_times = AppendTimes::decode(&log.device().take_append_times(id), now, log.end());
        let replica = Replica::new(me, log.high_watermark(), log.end(), log.durable_end());
        Self {
            id,
            counters: outbox.topic_traffic.counters(id.topic, &log.name().topic),
            log,
            placement,
            replica,
            append_times,
            gap: GapTimer::default(),
            traffic: TrafficMeter::default(),
            flush_due: None,
            acknowledged_end: Offset::NONE,
            queued: Vec::new(),
            held: Vec::new(),
            sequence_refusals: SequenceRefusals::default(),
            marker_offsets: MarkerOffsets::default(),
            effects: Vec::new(),
            watchers: Watchers::default(),
            last_consumer_fetch: None,
            last_redirect: None,
            deleters: Watchers::default(),
            drained: Vec::new(),
            traced: UncommittedBatches::default(),
            outbox,
            repeated_fetches: RepeatedFetches::default(),
            deferred: None,
            lacks_committed: false,
            added_in: None,
            backup_end: None,
        }
    }

    /// Leads the partition, or applies a change of the leadership.
    pub(super) fn lead(&mut self, now: Now, leadership: Leadership, settings: ReplicaSettings) {
        self.apply_cut(now, leadership.epoch);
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
        self.apply_cut(now, epoch);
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
        self.log.use_journal(settings.durability == Durability::Fsync);
        self.check_aborted_index();
        if !mutants::AssumeOpenedLogIsSynced.active() {
            self.request_flush(now.mono);
        }
    }

    /// Ends the role of this broker, before the partition is deleted. Waiting requests are rejected.
    pub(super) fn resign(&mut self, now: Now) {
        self.apply_event(now, Event::Follow { epoch: LeaderEpoch(self.replica.epoch().0 + 1), leader: None });
        self.execute_effects(now);
        self.reject_waiting();
    }

    pub(super) fn reject_waiting(&mut self) {
        self.trim_gate();
        self.traced = UncommittedBatches::default();
        self.marker_offsets = MarkerOffsets::default();
        self.sequence_refusals.clear();
        self.reject_unwritten();
        self.watchers.notify(PartitionEvent::LeadershipEnded);
        self.deleters.notify(PartitionEvent::LeadershipEnded);
        self.notify_drained();
    }

    /// Rejects the batches that are queued, or held for a hand-over.
    pub(super) fn reject_unwritten(&mut self) {
        let queued = std::mem::take(&mut self.queued).into_iter().chain(std::mem::take(&mut self.held));
        for queued in queued {
            queued.pending.refuse(queued.slot, ErrorCode::NotLeaderOrFollower.into());
        }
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
                    self.trim_gate();
                    self.traced.remove_committed(offset);
                    self.watchers.notify(PartitionEvent::Committed);
                    if let Some(gap) = self.gap.record_commit(now.mono, offset, self.log.end()) {
                        self.outbox.produce_gaps.add(gap);
                    }
                }
                Effect::Acknowledge(PendingAck { slot, pending, produced, .. }) => {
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

    /// Completes when all records before `end` are committed. Fails if this leadership ends before.
    pub fn wait_for_commit(&mut self, now: Now, end: Offset) -> PendingProduce {
        let pending = PendingProduce::new(1);
        self.acknowledge_at_commit(now, end, &pending, 0);
        pending
    }

    pub(super) fn acknowledge_at_commit(
        &mut self,
        now: Now,
        end: Offset,
        pending: &PendingProduce,
        slot: usize,
    ) {
        let produced = AppendInfo {
            base_offset: end,
            append_time: Wall(-1),
            log_start: self.log.earliest(),
            newest_timestamp: None,
        };
        self.apply_event(
            now,
            Event::Await {
                end,
                token: PendingAck { slot, pending: pending.clone(), produced, needs_commit: true },
            },
        );
        self.execute_effects(now);
    }

    /// Returns true if another broker may lead the partition by now. A deposed leader must not report errors in sequence numbers: its log
    /// is old, the error would end the producer's session, and a new session would write records again that the new leader has.
    #[must_use]
    pub fn may_be_deposed(&self, now: Now, cut_off: bool) -> bool {
        self.replica.may_be_deposed(now.mono, cut_off || self.is_withdrawing())
    }

    /// See [`Replica::rivals`].
    #[must_use]
    pub fn rivals(&self, cut_off: bool) -> Vec<BrokerId> {
        self.replica.rivals(cut_off || self.is_withdrawing())
    }

    /// Notifies `interest` of all later changes.
    pub(super) fn watch(&mut self, interest: &Arc<Interest>) {
        self.watchers.add(interest);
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
