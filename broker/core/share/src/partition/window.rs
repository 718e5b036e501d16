//! The records between the start offset and the first record that was never acquired.

use super::Rules;
use crate::{DeliveryState, StateBatch};
use klamm_types::{Mono, Offset, Str};
use std::ops::Range;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum State {
    Available,
    Acquired {
        member: Str,
        until: Mono,
    },
    /// It was released at this time, and waits for [`Rules::wait`]. It is stored as available.
    Waiting {
        since: Mono,
    },
    Acknowledged,
    Archiving {
        is_rejected: bool,
    },
    Archived,
}

/// The state of each record of a span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Delivery {
    pub(super) state: State,
    /// Includes the delivery in progress.
    pub(super) count: i16,
    /// The number of records with which it was delivered first. Portions of failing records are parts of that.
    pub(super) cohort: u32,
    /// No write has taken the last change.
    pub(super) is_unwritten: bool,
}

impl Delivery {
    pub(super) const NONE: Self = Self { state: State::Available, count: 0, cohort: 0, is_unwritten: false };

    /// A finished record that the group has left behind, while an earlier one holds the start offset. All such
    /// records are equal, so that they take one span. The count wins against each stored one.
    pub(super) const PASSED: Self =
        Self { state: State::Archived, count: i16::MAX, cohort: 0, is_unwritten: true };

    pub(super) fn is_finished(&self) -> bool {
        matches!(self.state, State::Acknowledged | State::Archived)
    }

    fn is_passed(&self) -> bool {
        self.is_finished() && self.count == Self::PASSED.count
    }

    /// It is not finished, and is past its first delivery.
    fn is_retried(&self) -> bool {
        match self.state {
            State::Available | State::Waiting { .. } => self.count > 0,
            State::Acquired { .. } | State::Archiving { .. } => self.count > 1,
            State::Acknowledged | State::Archived => false,
        }
    }

    /// The end of its lock or its wait.
    pub(super) fn deadline(&self, rules: &Rules) -> Option<Mono> {
        match self.state {
            State::Acquired { until, .. } => Some(until),
            State::Waiting { since } => Some(since.plus(rules.wait(self.count))),
            _ => None,
        }
    }

    pub(super) fn settle(&mut self, state: State) {
        (self.state, self.is_unwritten) = (state, true);
        if !matches!(self.state, State::Available | State::Waiting { .. }) {
            self.cohort = 0; // so that neighbours become one span
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Span {
    pub(super) offsets: Range<Offset>,
    pub(super) delivery: Delivery,
}

impl Span {
    pub(super) fn records(&self) -> i64 {
        self.offsets.end.0 - self.offsets.start.0
    }

    /// An acquired record is stored as it was before: a new leader does not know the lock.
    pub(super) fn stored(&self) -> StateBatch {
        let count = self.delivery.count;
        let (state, deliveries) = match self.delivery.state {
            State::Available | State::Waiting { .. } => (DeliveryState::AVAILABLE, count),
            State::Acquired { .. } => (DeliveryState::AVAILABLE, count - 1),
            State::Acknowledged => (DeliveryState::ACKNOWLEDGED, count),
            State::Archiving { .. } => (DeliveryState::ARCHIVING, count),
            State::Archived => (DeliveryState::ARCHIVED, count),
        };
        StateBatch { first: self.offsets.start, last: self.offsets.end.plus(-1), state, deliveries }
    }
}

/// Spans without holes from `start` on. Records after them have not been delivered. The limits of locks and of
/// discarded ranges bound the number of spans, but not their length: compaction may leave a hole of any size.
#[derive(Debug)]
pub(super) struct Window {
    pub(super) start: Offset,
    pub(super) spans: Vec<Span>,
}

impl Window {
    pub(super) fn end(&self) -> Offset {
        self.spans.last().map_or(self.start, |span| span.offsets.end)
    }

    /// The spans that end after `offset`.
    pub(super) fn after(&self, offset: Offset) -> &[Span] {
        &self.spans[self.spans.partition_point(|span| span.offsets.end <= offset)..]
    }

    /// Changes the records of a range, and extends the window to its end. Records before the start are left out.
    pub(super) fn change(&mut self, offsets: Range<Offset>, mut change: impl FnMut(&mut Delivery)) {
        let (first, end) = (offsets.start.max(self.start), self.end());
        if offsets.end <= first {
            return;
        }
        if offsets.end > end {
            self.spans.push(Span { offsets: end..offsets.end, delivery: Delivery::NONE });
        }
        let (from, to) = (self.split(first), self.split(offsets.end));
        self.spans[from..to].iter_mut().for_each(|span| change(&mut span.delivery));
    }

    /// Moves the start back. The records in between stay finished.
    pub(super) fn rewind(&mut self, start: Offset) {
        if start < self.start {
            self.spans.insert(0, Span { offsets: start..self.start, delivery: Delivery::PASSED });
            self.start = start;
        }
    }

    /// Returns the offset from which the limit of locks counts. That is the start, plus the records that hold nothing
    /// up: as many retried ones as that limit, and the passed ones.
    ///
    /// A finished record is passed once only such records are before it. So the finished records behind a slow first
    /// delivery still count, as in Kafka, and each side of a retried record costs one span however long it waits.
    pub(super) fn pass_finished(&mut self, rules: &Rules) -> Offset {
        let limit = i64::from(rules.locks_max);
        let mut retried_room = if rules.release_delay.is_zero() { 0 } else { limit };
        let mut counted = 0;
        let mut base = self.start;

        for span in &mut self.spans {
            if counted == 0 && span.delivery.is_finished() && !span.delivery.is_passed() {
                span.delivery = Delivery::PASSED;
            }

            let mut free = if span.delivery.is_passed() { span.records() } else { 0 };
            if span.delivery.is_retried() {
                free = span.records().min(retried_room);
                retried_room -= free;
            }
            base = base.plus(free);
            counted += span.records() - free;
            if counted >= limit {
                break;
            }
        }
        base
    }

    /// Makes a span begin at `offset`, and returns its index.
    fn split(&mut self, offset: Offset) -> usize {
        let index = self.spans.partition_point(|span| span.offsets.end <= offset);
        match self.spans.get_mut(index) {
            Some(span) if span.offsets.start < offset => {
                let second = Span { offsets: offset..span.offsets.end, delivery: span.delivery.clone() };
                span.offsets.end = offset;
                self.spans.insert(index + 1, second);
                index + 1
            }
            _ => index,
        }
    }

    /// Moves the start past finished records, and joins equal neighbours.
    pub(super) fn tidy(&mut self) {
        let finished = self.spans.iter().take_while(|span| span.delivery.is_finished()).count();
        if let Some(last) = self.spans.drain(..finished).next_back() {
            self.start = last.offsets.end;
        }
        self.spans.dedup_by(|second, first| {
            let is_equal = first.delivery == second.delivery;
            if is_equal {
                first.offsets.end = second.offsets.end;
            }
            is_equal
        });
    }
}
