//! A share partition: the state of each record that a group is working on.
//!
//! 1. A fetch reads the log at [`SharePartition::next_offset`], and locks records with [`SharePartition::acquire`].
//! 2. The member acknowledges them, or its lock ends. The state changes at once, and gets a new [`Revision`].
//! 3. The caller takes the changes with [`SharePartition::begin_write`] and sends them until the coordinator has them.
//!    Changes that happen meanwhile go into the next write together.
//! 4. An acknowledgement is confirmed when its revision is stored.
//!
//! Nothing is rolled back after a failed write: the member has processed the records, whether or not it learns that
//! this is stored. The limit of locks counts from what is stored. So delivery stops while writes fail, and a new leader
//! repeats no more records than that limit allows.

mod acknowledge;
mod acquire;
mod discard;
#[cfg(test)]
mod tests;
mod window;

pub use acknowledge::Acknowledgement;
pub use acquire::{Acquired, Demand, LogBatch};
pub use discard::Remedy;

use crate::{Cause, DeliveryState, Discards, Progress, mutants, progress::flatten};
use klamm_types::{Mono, Offset, invariant};
use std::{ops::Range, time::Duration};
use window::{Delivery, Span, State, Window};

/// The settings of a group. They may change between two calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    pub lock_duration: Duration,
    /// The sum of the waits of a record that is released each time.
    pub release_delay: Duration,
    pub deliveries_max: i16,
    pub locks_max: u32,
    pub may_renew: bool,
    pub has_dead_letter_topic: bool,
}

impl Rules {
    /// The wait after the release of this delivery. The first has none, so that a record that a consumer only hands
    /// back goes to another at once. The last has no successor. Each wait in between is twice the previous one.
    fn wait(&self, deliveries: i16) -> Duration {
        if !(2..self.deliveries_max).contains(&deliveries) {
            return Duration::ZERO;
        }
        let doubled = |deliveries: i16| 1_u64 << (deliveries - 2).min(62);
        let first = self.release_delay.as_nanos() as u64 / (doubled(self.deliveries_max) - 1);
        Duration::from_nanos(first * doubled(deliveries))
    }
}

/// Counts the changes that must be stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Revision(u64);

/// Numbers of records, for the metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub delivered: u64,
    pub accepted: u64,
    /// By their member, or because its session has ended.
    pub released: u64,
    pub rejected: u64,
    pub expired: u64,
    /// Records that have reached the limit of deliveries.
    pub exhausted: u64,
}

/// Records that wait for the dead-letter topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetters {
    pub offsets: Range<Offset>,
    pub deliveries: i16,
    pub cause: Cause,
}

/// One group's delivery of one partition, in one leader epoch.
#[derive(Debug)]
pub struct SharePartition {
    window: Window,
    revision: Revision,
    stored: Revision,
    /// `NONE` until the coordinator has a start offset. Nothing is delivered before: a new leader would apply
    /// `share.auto.offset.reset` again, and with `latest` skip the records that are locked here.
    stored_start: Offset,
    /// The offset from which the limit of locks counts.
    stored_base: Offset,
    stored_generation: i32,
    writing: Option<Write>,
    discards: Discards,
    /// Those that no write has taken.
    new_discards: Discards,
    /// Something was undone, so the next write must replace all that the coordinator has.
    needs_whole_write: bool,
    /// The last fetch got a small portion of records that have failed often.
    gave_portion: bool,
    counts: Counts,
}

/// The stored state after the write in progress.
#[derive(Clone, Copy, Debug)]
struct Write {
    revision: Revision,
    start: Offset,
    base: Offset,
    generation: i32,
}

impl SharePartition {
    /// Begins at an offset that the coordinator does not have yet.
    #[must_use]
    pub fn starting_at(start: Offset) -> Self {
        Self {
            window: Window { start, spans: Vec::new() },
            revision: Revision(1),
            stored: Revision(0),
            stored_start: Offset::NONE,
            stored_base: start,
            stored_generation: 0,
            writing: None,
            discards: Discards::default(),
            new_discards: Discards::default(),
            needs_whole_write: false,
            gave_portion: false,
            counts: Counts::default(),
        }
    }

    /// Continues from what the coordinator has. A record with an unknown state is delivered again.
    #[must_use]
    pub fn restore(stored: &Progress, rules: &Rules) -> Self {
        let start = stored.start.max(Offset(0));
        let mut partition = Self { revision: Revision(0), stored_start: start, ..Self::starting_at(start) };
        partition.stored_generation = stored.generation;
        if !mutants::ForgetDiscardsAtLoad.active() {
            partition.discards = stored.discards.clone();
        }

        for batch in flatten(stored.batches.iter(), start) {
            let (end, count) = (Offset(batch.last.0.saturating_add(1)), batch.deliveries.max(0));
            let state = match batch.state {
                DeliveryState::ACKNOWLEDGED if !mutants::ForgetStoredAcknowledgements.active() => {
                    State::Acknowledged
                }
                DeliveryState::ARCHIVING => State::Archiving { is_rejected: count < rules.deliveries_max },
                DeliveryState::ARCHIVED => State::Archived,
                _ => State::Available,
            };
            let cohort = u32::try_from(end.0 - batch.first.0).unwrap_or(u32::MAX);
            let restored = Delivery { state, count, cohort, is_unwritten: false };
            partition.window.change(batch.first..end, |delivery| *delivery = restored.clone());
        }
        partition.window.tidy();

        partition.stored_base = partition.window.pass_finished(rules);
        let has_passed = partition.window.spans.iter().any(|span| span.delivery.is_unwritten);
        partition.finish_change(has_passed || partition.window.start != start);
        partition
    }

    /// All earlier records are finished.
    #[must_use]
    pub fn start(&self) -> Offset {
        self.window.start
    }

    /// The last generation and start offset that the coordinator has confirmed.
    #[must_use]
    pub fn stored_start(&self) -> (i32, Offset) {
        (self.stored_generation, self.stored_start)
    }

    /// The time at which the first lock or wait ends.
    #[must_use]
    pub fn deadline(&self, rules: &Rules) -> Option<Mono> {
        self.window.spans.iter().filter_map(|span| span.delivery.deadline(rules)).min()
    }

    /// Returns true if no record is locked or waits, and the coordinator has everything.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        let is_at_rest = |span: &Span| span.delivery.is_finished() || span.delivery.state == State::Available;
        self.stored == self.revision && self.window.spans.iter().all(is_at_rest)
    }

    /// Returns the counts since the previous call.
    pub fn take_counts(&mut self) -> Counts {
        std::mem::take(&mut self.counts)
    }

    /// The last revision that the coordinator has.
    #[must_use]
    pub fn stored(&self) -> Revision {
        self.stored
    }

    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Takes the changes that are not stored. `None` if there are none, or while a write is in progress.
    pub fn begin_write(&mut self, rules: &Rules) -> Option<Progress> {
        if self.writing.is_some() || self.stored == self.revision {
            return None;
        }
        let base = self.window.pass_finished(rules);
        let is_whole = std::mem::take(&mut self.needs_whole_write) | self.discards.bound();
        let generation = self.stored_generation.saturating_add(is_whole.into());
        let new_discards = std::mem::take(&mut self.new_discards);
        let discards = if is_whole { self.discards.clone() } else { new_discards };

        let spans = &mut self.window.spans;
        let finished: i64 = spans.iter().filter(|span| span.delivery.is_finished()).map(Span::records).sum();
        let finished = i32::try_from(finished).unwrap_or(i32::MAX);
        let batches =
            spans.iter().filter(|span| is_whole || span.delivery.is_unwritten).map(Span::stored).collect();
        spans.iter_mut().for_each(|span| span.delivery.is_unwritten = false);

        let start = match spans.first() {
            Some(Span { offsets, delivery: Delivery { state: State::Acquired { .. }, .. } })
                if mutants::StoreStartPastLocks.active() =>
            {
                offsets.end
            }
            _ => self.window.start,
        };
        self.writing = Some(Write { revision: self.revision, start: self.window.start, base, generation });
        self.finish_change(false);
        Some(Progress { start, finished, batches, discards, generation, is_whole })
    }

    /// The coordinator has stored the result of [`Self::begin_write`].
    pub fn finish_write(&mut self) {
        if let Some(write) = self.writing.take() {
            self.stored = write.revision;
            self.stored_start = write.start;
            self.stored_base = write.base;
            self.stored_generation = write.generation;
        }
    }

    /// The first records that wait for the dead-letter topic.
    #[must_use]
    pub fn dead_letters(&self) -> Option<DeadLetters> {
        self.window.spans.iter().find_map(|Span { offsets, delivery }| {
            let State::Archiving { is_rejected } = delivery.state else { return None };
            let cause = if is_rejected { Cause::Rejected } else { Cause::Exhausted };
            Some(DeadLetters { offsets: offsets.clone(), deliveries: delivery.count, cause })
        })
    }

    /// The dead-letter topic has these records.
    pub fn archive(&mut self, offsets: Range<Offset>) {
        self.window.change(offsets.start..offsets.end.min(self.window.end()), |delivery| {
            if matches!(delivery.state, State::Archiving { .. }) {
                delivery.settle(State::Archived);
            }
        });
        self.finish_change(true);
    }

    fn finish_change(&mut self, must_be_stored: bool) {
        self.window.tidy();
        self.revision.0 += u64::from(must_be_stored);
        if cfg!(debug_assertions) {
            self.check_invariants();
        }
    }

    fn check_invariants(&self) {
        let Window { start, spans } = &self.window;
        let ends = std::iter::once(*start).chain(spans.iter().map(|span| span.offsets.end));
        let is_whole =
            spans.iter().zip(ends).all(|(span, end)| span.offsets.start == end && span.records() > 0);
        invariant("window_has_no_holes", is_whole);
        invariant("start_is_not_finished", spans.first().is_none_or(|span| !span.delivery.is_finished()));

        let (written, written_start) =
            self.writing.map_or((self.stored, self.stored_start), |write| (write.revision, write.start));
        let is_written = written_start == *start
            && spans.iter().all(|span| !span.delivery.is_unwritten)
            && self.new_discards.is_empty()
            && !self.needs_whole_write;
        invariant("changes_have_a_revision", is_written || written < self.revision);
        invariant("only_whole_writes_go_back", written_start <= *start || self.needs_whole_write);

        let has_locks = spans.iter().any(|span| matches!(span.delivery.state, State::Acquired { .. }));
        invariant("locks_wait_for_a_start", self.stored_start != Offset::NONE || !has_locks);
    }
}
