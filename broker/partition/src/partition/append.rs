//! A producer's batch from the queue to the log.

use super::{Partition, PendingAck};
use crate::{
    AppendInfo, PendingProduce, ProduceError, mutants,
    produce_errors::{error_before_append, error_of_unexpected_sequence},
    trace::Milestone,
    watch::PartitionEvent,
};
use klamm_log::{Mirroring, TransactionGuard};
use klamm_net::Reservation;
use klamm_protocol::ErrorCode;
use klamm_records::{BatchHeader, ValidatedBatch};
use klamm_replication::{Acks, Event, Refusal};
use klamm_storage::{AppendError, LogAppendInfo, Origin, StorageError};
use klamm_types::{Mono, Now, Wall};
use smallvec::SmallVec;
use std::sync::Arc;

/// A batch that waits for the next write.
pub(crate) struct QueuedBatch {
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
    pub(crate) fn header(&self) -> &BatchHeader {
        self.batch.batch().header()
    }
}

impl Partition {
    /// Queues a batch for the next write. Returns true if the queue was empty.
    pub(crate) fn enqueue(&mut self, now: Now, queued: QueuedBatch) -> bool {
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
        if self.log.config().mirroring != Mirroring::Off && self.divert_from_mirror(now, &queued) {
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
        if mutants::AcknowledgeBeforeAppend.active() && self.queued.is_empty() {
            let base_offset = self.log.end();
            let log_start = self.log.earliest();
            let info = AppendInfo { base_offset, append_time: Wall(-1), log_start, newest_timestamp: None };
            queued.pending.complete(queued.slot, Ok(info));
        }
        self.queued.push(queued);
        self.queued.len() == 1
    }

    fn refuse(&mut self, now: Now, queued: &QueuedBatch, error: ProduceError) {
        self.gap.record_delay(now.mono, now.mono);
        queued.pending.refuse(queued.slot, error);
    }

    /// Appends the queued batches. Batches with acks=1 are acknowledged at once.
    pub(crate) fn write_queued(&mut self, now: Now) {
        let queued = std::mem::take(&mut self.queued);
        let mut lacks_space = false;
        // markers have their own origin, so a run has either markers or guards
        for run in queued.chunk_by(|one, next| one.origin == next.origin) {
            if run.iter().any(|queued| queued.guard.is_some()) {
                let passed: Vec<_> = run.iter().filter(|queued| self.passes_guard(now, queued)).collect();
                lacks_space |= self.write_run(now, run[0].origin, passed.into_iter());
                self.report_open_transactions();
            } else {
                lacks_space |= self.write_run(now, run[0].origin, run.iter());
            }
        }
        self.append_times.record(now.mono, self.log.end(), true);
        self.apply_event(now, Event::Appended { end: self.log.end() });
        if lacks_space {
            self.note_lack_of_space();
            self.apply_event(now, Event::OutOfSpace); // after the new end, for which a hand-over must wait
        }
        self.execute_effects(now);
        // A client's timeout is for the followers. Without any, its batch waits for the disk like the write itself.
        let written = self.outbox.now();
        let may_time_out = |one: &&QueuedBatch| self.replica.has_followers() || one.origin != Origin::Client;
        queued.iter().filter(may_time_out).for_each(|one| one.pending.mark_written(one.slot, written));
        self.watchers.notify(PartitionEvent::Appended);
        self.request_flush(now.mono);
    }

    /// Returns true if a batch is refused because the disk is full.
    fn write_run<'a>(
        &mut self,
        now: Now,
        origin: Origin,
        run: impl Iterator<Item = &'a QueuedBatch> + Clone,
    ) -> bool {
        let batches: SmallVec<_, 4> = run.clone().map(|queued| queued.batch.clone()).collect();
        run.clone().for_each(|queued| queued.pending.trace(queued.slot, Milestone::WriteStart));
        let device = self.log.device();
        let results = if origin == Origin::Broker
            && device.is_exhausted()
            && !mutants::CommitIntoLastReserve.active()
        {
            vec![Err(StorageError::NoSpace { path: device.path().to_owned() }.into()); batches.len()]
        } else {
            self.log.append(now, self.epoch(), origin, &batches)
        };
        let lacks_space = results.iter().any(|result| result.as_ref().is_err_and(AppendError::is_no_space));

        let may_answer_alone = run.clone().any(|queued| !queued.wait_for_all) && self.pass_gate(now.mono);
        for (queued, result) in run.zip(results) {
            self.finish_append(now, queued, result, queued.wait_for_all || !may_answer_alone);
        }
        lacks_space
    }

    /// Acknowledges the batches with `acks=1` that have waited at the gate. Those of an earlier leader epoch were
    /// refused at its end.
    pub(crate) fn release_acks(&mut self, now: Mono) {
        if self.replica.waiting_tokens().all(|ack| ack.needs_commit) || !self.pass_gate(now) {
            return;
        }

        for ack in self.replica.waiting_tokens().filter(|ack| !ack.needs_commit) {
            ack.pending.complete(ack.slot, Ok(ack.produced.clone()));
        }
    }

    fn passes_guard(&mut self, now: Now, queued: &QueuedBatch) -> bool {
        self.check_guard(queued).map_err(|error| self.refuse(now, queued, error)).is_ok()
    }

    fn finish_append(
        &mut self,
        now: Now,
        queued: &QueuedBatch,
        result: Result<LogAppendInfo, AppendError>,
        wait_for_all: bool,
    ) {
        queued.pending.trace(queued.slot, Milestone::WriteEnd);
        let appended = match result {
            Ok(appended) => appended,
            Err(error) => {
                let error = self.produce_error(now, queued, &error);
                self.gap.record_delay(now.mono, now.mono);
                return queued.pending.complete(queued.slot, Err(error));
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
        let records = u64::try_from(queued.header().record_count).unwrap_or(0);
        if queued.origin == Origin::Client && !appended.duplicate {
            self.counters.count_batch(bytes, records);
            self.counters.record_use(now.mono);
        } else {
            self.counters.count_other_batch(bytes, records);
        }
        let produced = AppendInfo {
            base_offset: appended.base_offset,
            append_time: appended.append_time.unwrap_or(Wall(-1)),
            log_start: self.log.earliest(),
            newest_timestamp: self.log.newest_timestamp(),
        };
        if wait_for_all {
            let end = appended.last_offset.plus(1);
            // a repeated batch may be committed already
            if let Some(timeline) = queued.pending.timeline()
                && end > self.log.high_watermark()
            {
                self.traced.add(end, timeline, queued.slot);
            }
            let token = PendingAck {
                slot: queued.slot,
                pending: queued.pending.clone(),
                produced,
                needs_commit: queued.wait_for_all,
            };
            self.apply_event(now, Event::Await { end, token });
        } else {
            self.acknowledged_end = self.acknowledged_end.max(appended.last_offset.plus(1));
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
}
