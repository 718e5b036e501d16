//! Records that the group gives up, and their way back.

use super::{
    DeadLetters, Rules, SharePartition,
    window::{Delivery, State},
};
use crate::{Cause, Discard};
use klamm_types::Offset;
use std::ops::Range;

/// The action of an administrator on discarded records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Leaves out a joined range, because it also has accepted records.
    Redeliver,
    RedeliverWithAccepted,
    Forget,
}

impl SharePartition {
    /// Ends the delivery of locked records that no consumer has accepted.
    pub(super) fn give_up(&mut self, rules: &Rules, offsets: Range<Offset>, cause: Cause) {
        if rules.has_dead_letter_topic {
            let is_rejected = cause == Cause::Rejected;
            self.window.change(offsets, |delivery| delivery.settle(State::Archiving { is_rejected }));
        } else {
            self.discard(offsets, cause);
        }
    }

    /// Discards the result of [`Self::dead_letters`], because the group no longer has a dead-letter topic.
    pub fn discard_letters(&mut self, letters: &DeadLetters) {
        self.discard(letters.offsets.clone(), letters.cause);
        self.finish_change(true);
    }

    /// One write takes both changes, so a record is never stored as archived without being in the list.
    fn discard(&mut self, offsets: Range<Offset>, cause: Cause) {
        let offsets = offsets.start.max(self.window.start)..offsets.end;
        self.window.change(offsets.clone(), |delivery| delivery.settle(State::Archived));

        let discard = Discard { offsets, cause, joined: None };
        self.discards.add(discard.clone());
        self.new_discards.add(discard);
    }

    /// Forgets the discarded records that the log no longer has.
    pub fn forget_deleted(&mut self, log_start: Offset) {
        if self.discards.retain(log_start..Offset(i64::MAX)) {
            self.needs_whole_write = true;
            self.finish_change(true);
        }
    }

    /// Applies a remedy to the discarded records of a cause within `offsets`, and returns their number. It always
    /// causes a write, which a deposed leader cannot make.
    pub fn resolve_discards(&mut self, remedy: Remedy, cause: Cause, offsets: Range<Offset>) -> i64 {
        let mut ranges = self.discards.take_exact(cause, offsets.clone());
        let mut records: i64 = ranges.iter().map(|range| range.end.0 - range.start.0).sum();

        if remedy != Remedy::Redeliver
            && let Some((joined, count)) = self.discards.take_joined(cause, &offsets)
        {
            records += count;
            if remedy == Remedy::RedeliverWithAccepted {
                let other = if cause == Cause::Rejected { Cause::Exhausted } else { Cause::Rejected };
                self.discards.take_exact(other, joined.clone());
                ranges.insert(0, joined);
            }
        }

        if remedy != Remedy::Forget {
            self.reopen(ranges);
        }
        self.needs_whole_write = true;
        self.finish_change(true);
        records
    }

    /// Makes finished records new ones, with all their deliveries.
    fn reopen(&mut self, ranges: Vec<Range<Offset>>) {
        let Some(first) = ranges.iter().map(|range| range.start).min() else { return };
        self.window.rewind(first);
        for range in ranges {
            self.window.change(range, |delivery| {
                if delivery.is_finished() {
                    *delivery = Delivery::NONE;
                }
            });
        }

        // The limit of locks applies to them from now on, and not only after the next write.
        self.stored_base = self.stored_base.min(first);
        if let Some(write) = &mut self.writing {
            write.base = write.base.min(first);
        }
    }
}
