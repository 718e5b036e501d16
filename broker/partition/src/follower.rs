//! The follower's side of a partition: appends fetched records, and truncates the log where it differs from the leader's. The results of
//! ISR changes, which only a leader gets, are here too.

use super::{Partition, partition::PendingAck, watch::PartitionEvent};
use crate::mutants;
use klamm_metadata::decide::is_internal;
use klamm_records::Batches;
use klamm_replication::{DAMAGED_LOG_START, EpochEnd, Event, Proposal, ProposalResult, ThrottleEffect};
use klamm_storage::{Removal, StorageError};
use klamm_types::{BrokerId, Bytes, LeaderEpoch, Now, Offset};
use std::time::Duration;

/// A consumer that has not fetched for this long is gone. An idle one's session reads each partition far more often.
const CONSUMER_SILENCE_MAX: Duration = Duration::from_secs(60);

/// The position from which a follower fetches next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchPosition {
    pub leader: BrokerId,
    /// The leader epoch.
    pub epoch: LeaderEpoch,
    /// The end of the follower's log.
    pub offset: Offset,
    /// The epoch of the last record. `NONE` for an empty log.
    pub last_epoch: LeaderEpoch,
    pub log_start: Offset,
    pub high_watermark: Offset,
    /// The effect of the follower throttle on this partition.
    pub throttled: ThrottleEffect,
    /// True if there is no disk space for more records.
    pub is_full: bool,
    /// Consumers read from this replica, so it needs each new high watermark at once.
    pub has_consumers: bool,
}

/// The part of a fetch response for one partition.
#[derive(Clone, Debug)]
pub struct FetchedPartition {
    /// The epoch of the request.
    pub epoch: LeaderEpoch,
    /// The offset of the request.
    pub offset: Offset,
    /// The leader's high watermark.
    pub high_watermark: Offset,
    /// The start of the leader's log.
    pub log_start: Offset,
    /// The end of the last common epoch, if the logs differ. Then there are no records.
    pub diverging: Option<EpochEnd>,
    pub records: Bytes,
    /// The encoded times of late appends.
    pub late_appends: Bytes,
}

impl Partition {
    /// The position of the next fetch. `None` for a leader, without a leader, and while records must be flushed first.
    #[must_use]
    pub fn position(&self) -> Option<FetchPosition> {
        let position = self.replica.position()?;
        Some(FetchPosition {
            leader: position.leader,
            epoch: position.epoch,
            offset: position.offset,
            last_epoch: self.log.latest_epoch().map_or(LeaderEpoch::NONE, |latest| latest.epoch),
            log_start: if self.log.is_damaged() { DAMAGED_LOG_START } else { self.log.earliest() },
            high_watermark: self.log.high_watermark(),
            throttled: self.replica.throttled(),
            is_full: self.is_full(),
            has_consumers: self.last_consumer_fetch.is_some(),
        })
    }

    /// Returns true if there is no disk space for fetched records. The reserved space is for metadata, and for internal topics such as that of
    /// committed offsets, until it is used up too.
    fn is_full(&self) -> bool {
        let device = self.log.device();
        if is_internal(&self.log.name().topic) {
            return device.is_exhausted() && !mutants::FollowWithoutReserve.active();
        }

        device.is_low()
    }

    /// Call this after an append has failed for lack of space, which can happen between two checks of the disk.
    pub(super) fn note_lack_of_space(&self) {
        if is_internal(&self.log.name().topic) {
            self.log.device().note_exhausted();
        }
    }

    /// Appends fetched records, or truncates the log where it differs from the leader's. Ignores responses to requests of another epoch or
    /// offset.
    pub(super) fn append_fetched(&mut self, now: Now, sent: FetchedPartition) {
        if self.replica.is_leader() || sent.epoch != self.replica.epoch() || sent.offset != self.log.end() {
            return;
        }
        self.last_consumer_fetch.take_if(|last| now.mono.since(*last) > CONSUMER_SILENCE_MAX);
        if let Some(leader) = sent.diverging {
            let own = self.log.end_of_epoch(leader.epoch);
            let own = own.map(|own| EpochEnd { epoch: own.epoch, end: own.end });
            self.apply_event(now, Event::Diverged { leader, own });
            return self.execute_effects(now);
        }
        if self.replica.begins_anew(self.log.earliest(), sent.log_start) {
            self.restart_at(now, sent.log_start);
        }
        self.log.merge_late_appends(&sent.late_appends);
        if !sent.records.is_empty() && !self.is_full() {
            self.append_records(now, sent.epoch, &sent.records, sent.offset >= sent.high_watermark);
        }
        if self.log.end() >= sent.high_watermark.max(self.log.lost_end().unwrap_or(Offset(0))) {
            self.log.forget_lost_end();
            self.log.accept_end();
            self.mark_complete();
        }
        let own_start = self.log.earliest();
        let FetchedPartition { high_watermark, log_start, .. } = sent;
        self.apply_event(now, Event::LeaderOffsets { high_watermark, log_start, own_start });
        self.execute_effects(now);
    }

    /// Appends the batches of another replica. `are_new` is true if they were not committed yet.
    pub(super) fn append_records(&mut self, now: Now, epoch: LeaderEpoch, records: &Bytes, are_new: bool) {
        let start = self.restart_within_batch(now, records);
        if let Err(error) = self.log.append_fetched(now, epoch, records) {
            tracing::error!(partition = %self.log.name(), %error, "fetched records cannot be appended");
            if error.is_no_space() {
                self.note_lack_of_space();
            }
        }
        self.gap.record_append(now.mono);
        if let Some(start) = start {
            self.log.set_high_watermark(start); // deleted records were committed
            self.advance_log_start(start);
        }
        self.append_times.record(now.mono, self.log.end(), are_new);
        self.apply_event(now, Event::Appended { end: self.log.end() });
        self.request_flush(now.mono);
    }

    /// Prepares an empty log for a first batch that begins before the log start. DeleteRecords can move the start of the leader's log into
    /// a batch, and the leader sends the whole batch. Returns the log start, which must be set again after the append.
    fn restart_within_batch(&mut self, now: Now, records: &Bytes) -> Option<Offset> {
        let start = self.log.start();
        let first = Batches::new(records.clone()).next()?.ok()?;
        let within = first.header().base_offset < start && start <= first.header().last_offset();
        let within = within && !mutants::RefuseStartWithinBatch.active();
        if self.log.end() != start || !within {
            return None;
        }
        match self.log.truncate_fully(first.header().base_offset, now) {
            Ok(removal) => self.unlink(removal),
            Err(error) => {
                tracing::error!(partition = %self.log.name(), %error, "a log cannot begin with the batch that contains its start");
            }
        }
        Some(start)
    }

    /// Applies the bounds of the leader's log, after a fetch was out of range.
    pub(super) fn handle_out_of_range(&mut self, now: Now, epoch: LeaderEpoch, start: Offset, end: Offset) {
        if epoch == self.replica.epoch() {
            self.apply_event(now, Event::OutOfRange { start, end });
            self.execute_effects(now);
        }
    }

    /// Applies the result of an ISR change.
    pub(super) fn apply_isr_result(&mut self, now: Now, proposal: &Proposal, result: ProposalResult) {
        let Proposal { epoch, partition_epoch, .. } = *proposal;
        self.apply_event(now, Event::Decided { epoch, partition_epoch, result });
        self.execute_effects(now);
    }

    pub(super) fn truncate(&mut self, now: Now, offset: Offset) {
        let committed = self.log.high_watermark();
        let cut = if offset < committed && self.log.start() < committed {
            let (partition, last) = (self.log.name(), committed.plus(-1));
            tracing::warn!(%partition, first = %offset, %last, "the leader lacks committed records: they are set aside in files that end with .cut");
            self.outbox.count_cut_records(committed.0.abs_diff(offset.max(self.log.start()).0));
            self.log.truncate_and_keep(offset, now)
        } else {
            self.log.truncate_to(offset, now)
        };
        self.finish_truncation(now, cut);
    }

    pub(super) fn restart_at(&mut self, now: Now, offset: Offset) {
        let cut = self.log.truncate_fully(offset, now);
        self.finish_truncation(now, cut);
    }

    pub(super) fn finish_truncation(&mut self, now: Now, cut: Result<Removal, StorageError>) {
        match cut {
            Ok(removal) => self.unlink(removal),
            Err(error) => {
                tracing::error!(partition = %self.log.name(), %error, "a log cannot be truncated to match its leader's");
            }
        }
        let (start, end, synced) = (self.log.start(), self.log.end(), self.log.durable_end());
        self.append_times.truncate(end);
        self.apply_event(now, Event::<PendingAck>::Truncated { start, end, synced });
        self.request_flush(now.mono); // the truncation has voided the commits under way
    }

    pub(super) fn advance_log_start(&mut self, offset: Offset) {
        if mutants::IgnoreLeaderLogStart.active() {
            return;
        }
        if let Err(error) = self.log.delete_records(offset) {
            tracing::warn!(partition = %self.log.name(), %error, "the log start cannot follow the leader's");
        }
        self.watchers.notify(PartitionEvent::LogStartMoved);
    }
}
