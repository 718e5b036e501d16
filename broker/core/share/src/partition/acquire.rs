//! The choice of records for a fetch.

use super::{
    Rules, SharePartition,
    window::{Delivery, Span, State},
};
use klamm_types::{Mono, Offset, Str};
use std::ops::Range;

/// A batch of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogBatch {
    pub offsets: Range<Offset>,
    /// False for a marker, a batch that compaction has emptied, and an aborted batch with `read_committed`.
    pub is_deliverable: bool,
}

/// What a member asks for.
#[derive(Clone, Debug)]
pub struct Demand {
    pub member: Str,
    pub records_max: u32,
    /// Never exceed `records_max` (`record_limit`, KIP-1206). Otherwise the rest of the last batch is acquired too.
    pub is_strict: bool,
    /// A range of the result ends at the first batch after this many records.
    pub range_records: u32,
}

/// Records that a member has got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acquired {
    pub offsets: Range<Offset>,
    /// Includes this delivery.
    pub deliveries: i16,
}

/// The state of one call of [`SharePartition::acquire`].
struct Selection<'a> {
    demand: &'a Demand,
    acquired: Vec<Acquired>,
    records: i64,
    /// The limit for records that have failed often.
    portion: Option<i64>,
    is_complete: bool,
}

impl SharePartition {
    /// The first offset that can be acquired. `None` while the limit of locks is reached.
    #[must_use]
    pub fn next_offset(&self, rules: &Rules) -> Option<Offset> {
        let next = self.available(self.window.start).offsets.start;
        (next < self.acquirable_end(rules)).then_some(next)
    }

    /// The offset at which a fetch reads a log that ends at `log_end`. After an outage, thousands of records come in
    /// small portions. New records take turns with them, so that they do not wait for all.
    #[must_use]
    pub fn fetch_offset(&self, rules: &Rules, log_end: Offset) -> Option<Offset> {
        let new = self.gave_portion.then(|| self.first_new(self.window.start));
        new.filter(|new| *new < log_end.min(self.acquirable_end(rules))).or_else(|| self.next_offset(rules))
    }

    /// The limit applies to first deliveries. Other records can be acquired again, also after it was lowered.
    fn acquirable_end(&self, rules: &Rules) -> Offset {
        if self.stored_start == Offset::NONE {
            return Offset::NONE;
        }

        self.first_new(Offset(self.stored_base.0.saturating_add(rules.locks_max.into())))
    }

    /// The first offset from `from` on that has not been delivered.
    fn first_new(&self, from: Offset) -> Offset {
        let is_new = |span: &&Span| span.delivery.state == State::Available && span.delivery.count == 0;
        let first = self.window.after(from).iter().find(is_new).map(|span| span.offsets.start);
        first.unwrap_or(self.window.end()).max(from)
    }

    /// The first available records from an offset on.
    fn available(&self, from: Offset) -> Span {
        match self.window.after(from).iter().find(|span| span.delivery.state == State::Available) {
            Some(span) => Span { offsets: span.offsets.start.max(from)..span.offsets.end, ..span.clone() },
            None => Span { offsets: self.window.end().max(from)..Offset(i64::MAX), delivery: Delivery::NONE },
        }
    }

    /// Locks available records of a read that began at `from`. It takes only as many of the batches as it needs.
    /// Offsets between the batches, and batches that are not deliverable, are archived.
    pub fn acquire(
        &mut self,
        now: Mono,
        rules: &Rules,
        demand: &Demand,
        from: Offset,
        mut batches: impl Iterator<Item = LogBatch>,
    ) -> Vec<Acquired> {
        let mut selection =
            Selection { demand, acquired: Vec::new(), records: 0, portion: None, is_complete: false };
        let (mut next, mut has_skipped) = (from, false);
        let end = self.acquirable_end(rules);
        while !selection.is_complete
            && selection.records < i64::from(demand.records_max)
            && next < end
            && let Some(LogBatch { offsets, is_deliverable }) = batches.next()
        {
            let first = if is_deliverable { offsets.start } else { offsets.end }.max(next);
            has_skipped |= self.archive_available(next..first);
            if first >= end {
                break;
            }
            let last = if demand.is_strict { offsets.end.min(end) } else { offsets.end };
            self.select(&mut selection, rules, first..last);
            next = next.max(offsets.end);

            // The group may be far ahead of a retried record. The next fetch begins there, and reads nothing between.
            selection.is_complete |= self.available(next).offsets.start.0 - next.0 > rules.locks_max.into();
        }
        let lock = State::Acquired { member: demand.member.clone(), until: now.plus(rules.lock_duration) };
        for Acquired { offsets, deliveries } in &selection.acquired {
            let cohort = u32::try_from(offsets.end.0 - offsets.start.0).unwrap_or(u32::MAX);
            self.window.change(offsets.clone(), |delivery| {
                (delivery.state, delivery.count) = (lock.clone(), *deliveries);
                delivery.cohort = delivery.cohort.max(cohort);
            });
        }
        self.gave_portion = selection.portion.is_some();
        self.counts.delivered += selection.records.unsigned_abs();
        self.finish_change(has_skipped);
        selection.acquired
    }

    /// Selects the available records of one batch.
    fn select(&self, selection: &mut Selection<'_>, rules: &Rules, batch: Range<Offset>) {
        let mut next = batch.start;
        while !selection.is_complete {
            let Span { offsets, delivery } = self.available(next);
            if offsets.start >= batch.end {
                return;
            }
            let records = offsets.end.min(batch.end).0 - offsets.start.0;
            let taken = selection.admit(rules, &delivery, records);
            next = offsets.start.plus(taken);
            selection
                .add(Acquired { offsets: offsets.start..next, deliveries: delivery.count.saturating_add(1) });
            selection.is_complete = taken < records;
        }
    }

    /// Gives up the available records of a range that the log does not have. Locked ones may still be acknowledged.
    pub fn skip(&mut self, offsets: Range<Offset>) {
        let has_skipped = self.archive_available(offsets);
        self.finish_change(has_skipped);
    }

    fn archive_available(&mut self, offsets: Range<Offset>) -> bool {
        let mut has_changed = false;
        self.window.change(offsets, |delivery| {
            if delivery.state == State::Available {
                delivery.settle(State::Archived);
                has_changed = true;
            }
        });
        has_changed
    }
}

impl Selection<'_> {
    /// The number of these records that may be added.
    ///
    /// One record that crashes its consumer must not take its neighbours to the archive. So records that have used
    /// half of their deliveries come without others, in portions that halve with each further delivery. The last
    /// delivery is one record alone.
    fn admit(&mut self, rules: &Rules, delivery: &Delivery, records: i64) -> i64 {
        let halvings = i32::from(delivery.count) - (i32::from(rules.deliveries_max + 1) / 2).max(2) + 1;
        let portion = (halvings > 0).then(|| match delivery.count >= rules.deliveries_max - 1 {
            true => 1,
            false => (i64::from(delivery.cohort) >> halvings.min(32)).max(1),
        });
        if self.records > 0 && portion.is_some() != self.portion.is_some() {
            return 0;
        }
        self.portion = portion.map(|portion| portion.min(self.portion.unwrap_or(portion)));
        let strict = self.demand.is_strict.then_some(i64::from(self.demand.records_max));
        let limit = self.portion.into_iter().chain(strict).min();
        limit.map_or(records, |limit| (limit - self.records).clamp(0, records))
    }

    fn add(&mut self, new: Acquired) {
        self.records += new.offsets.end.0 - new.offsets.start.0;
        let range_records = if self.demand.is_strict { u32::MAX } else { self.demand.range_records };
        match self.acquired.last_mut() {
            _ if new.offsets.is_empty() => {}
            Some(Acquired { offsets, deliveries })
                if (offsets.end, *deliveries) == (new.offsets.start, new.deliveries)
                    && offsets.end.0 - offsets.start.0 < i64::from(range_records) =>
            {
                offsets.end = new.offsets.end;
            }
            _ => self.acquired.push(new),
        }
    }
}
