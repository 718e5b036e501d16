//! A log's use of the journal of its directory (`journal/mod.rs`).
//!
//! An append is durable when its entry is committed and all earlier records are durable. So the journal takes it only
//! if each earlier record is durable, in the journal's queue, or in a running flush. A log that has needed a flush thus
//! returns to the journal as soon as that flush begins, also under a load without gaps.

use super::{Change, Log};
use crate::{
    AppendError, Journaled, StorageError,
    journal::{Bucket, OfferedAppend, RecoveredAppend},
    mutants,
};
use klamm_log::JournalAppend;
use klamm_records::Batches;
use klamm_types::{LeaderEpoch, Mono, Now, Offset};
use std::{io::IoSlice, ops::Range};

#[derive(Default)]
pub(super) struct Journaling {
    is_on: bool,
    /// The bytes whose commit has no result yet.
    waiting_bytes: u64,
    load: Bucket,
    /// Committed offsets that wait for the flush of the records before them.
    ahead: Option<Range<Offset>>,
}

impl Log {
    /// Offers later appends to the journal, because somebody waits until they are durable.
    pub fn use_journal(&mut self, is_on: bool) {
        self.journaling.is_on = is_on;
    }

    /// Returns true if the log has records that become durable only by a further flush.
    #[must_use]
    pub fn needs_flush(&self) -> bool {
        self.covered_end < self.end
    }

    /// Offers the batches that have moved the log end from `from`.
    pub(super) fn offer_to_journal(&mut self, now: Mono, from: Offset, batches: &[IoSlice<'_>], bytes: u64) {
        // The reserve of a full disk is not for the journal.
        let Some(topic) = self.topic_id.filter(|_| self.journaling.is_on && !self.device.is_low()) else {
            return;
        };

        let offer = OfferedAppend {
            name: &self.name,
            generation: &self.generation,
            append: JournalAppend { topic, offsets: from..self.end, epoch_before: self.epoch_before(from) },
            batches,
            bytes,
            waiting_bytes: self.journaling.waiting_bytes,
            load: &mut self.journaling.load,
            continues: !self.new && (self.covered_end == from || mutants::JournalAfterGap.active()),
        };
        if self.device.journal.offer(now, offer) {
            self.covered_end = self.end;
            self.journaling.waiting_bytes += bytes;
        }
    }

    fn epoch_before(&self, offset: Offset) -> LeaderEpoch {
        self.epochs.epoch_of(offset.plus(-1)).unwrap_or(LeaderEpoch::NONE)
    }

    /// Applies the result of a commit. Results must come in the order of their appends.
    pub fn journaled(&mut self, result: &Journaled) {
        if result.generation != self.generation {
            return; // truncated since the append
        }

        let before = self.before();
        let Range { start, end } = result.offsets;
        self.journaling.waiting_bytes -= result.bytes;
        if result.is_committed {
            let continued = self.journaling.ahead.take().filter(|ahead| ahead.end == start);
            self.journaling.ahead = Some(continued.map_or(start, |ahead| ahead.start)..end);
            self.raise_durable_end(self.durable_end);
        } else {
            self.covered_end = self.covered_end.min(start).max(self.durable_end);
        }
        self.check_invariants(before, Change::Forward);
    }

    /// Raises the durable end to `end`, and over the committed entries that continue it.
    pub(super) fn raise_durable_end(&mut self, end: Offset) {
        let end = self.durable_end.max(end);
        let ahead =
            self.journaling.ahead.take_if(|ahead| ahead.start <= end || mutants::JournalAfterGap.active());

        self.durable_end = ahead.map_or(end, |ahead| ahead.end.max(end));
        self.covered_end = self.covered_end.max(self.durable_end);
        self.remove_incomplete_file();
    }

    /// Voids the results of running flushes and commits, after the records or the files of the log have changed.
    pub(super) fn begin_generation(&mut self) {
        self.generation = Default::default();
        self.covered_end = self.durable_end;
        self.journaling = Journaling { is_on: self.journaling.is_on, ..Journaling::default() };
    }

    /// The end that the recovered appends can give the log, as far as their offsets tell.
    pub(super) fn end_after_replay(&self) -> Offset {
        let extend = |end, one: &RecoveredAppend| {
            if one.append.offsets.contains(&end) { one.append.offsets.end } else { end }
        };
        self.device.journal.recovered(&self.name).iter().fold(self.end, extend)
    }

    /// Appends the batches that only the journal has, like fetched ones. It never overwrites a byte.
    pub(super) fn replay_journal(
        &mut self,
        appends: &[RecoveredAppend],
        now: Now,
    ) -> Result<(), StorageError> {
        let recovered_end = self.end;
        for one in appends {
            if one.append.offsets.end > self.end && !self.replay_append(one, now)? {
                tracing::warn!(log = %self.name, end = %self.end, "the journal has records that do not continue the log");
                break;
            }
        }

        if self.end > recovered_end {
            tracing::debug!(log = %self.name, from = %recovered_end, to = %self.end, "replayed the journal");
        }
        Ok(())
    }

    /// Returns false if the append does not continue the log. That needs damage, or another program's changes.
    fn replay_append(&mut self, one: &RecoveredAppend, now: Now) -> Result<bool, StorageError> {
        let JournalAppend { topic, offsets, epoch_before } = &one.append;
        if self.topic_id != Some(*topic) {
            return Ok(false);
        }

        // The log may have the first batches already.
        let mut end = offsets.start;
        let mut epoch = *epoch_before;
        let bytes = one.read().map_err(|error| self.handle_error(&error))?;
        for batch in Batches::new(bytes).map_while(Result::ok) {
            let header = batch.header();
            if header.next_offset() > self.end && header.next_offset() <= offsets.end {
                let own = self.epoch_before(self.end);
                let is_same_epoch = own == epoch || own == LeaderEpoch::NONE || epoch == LeaderEpoch::NONE;
                if end != self.end || !is_same_epoch {
                    return Ok(false);
                }

                match self.append_fetched(now, header.leader_epoch, batch.bytes()) {
                    Ok(_) => {}
                    Err(AppendError::Storage(error)) => return Err(error),
                    Err(_) => return Ok(false),
                }
            }
            end = header.next_offset();
            epoch = header.leader_epoch;
        }
        Ok(true)
    }
}
