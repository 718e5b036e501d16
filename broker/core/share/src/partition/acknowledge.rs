//! The ends of a lock: an acknowledgement, the end of a session, and the lock's timeout. Only a release by an
//! acknowledgement makes a record wait: the others say nothing about the record, or have taken their time already.

use super::{Revision, Rules, SharePartition, window::State};
use crate::{Cause, mutants};
use klamm_protocol::{ErrorCode, Refused};
use klamm_types::{Mono, Offset, Str};
use std::ops::Range;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    /// The offset has no record.
    Gap,
    Accept,
    Release,
    Reject,
    /// The lock begins again (KIP-1222).
    Renew,
}

/// The validated acknowledgements of one request for one partition. Their ranges ascend and do not overlap.
#[derive(Clone, Debug, Default)]
pub struct Acknowledgement(Vec<(Range<Offset>, Verdict)>);

impl Acknowledgement {
    /// Each batch has its first and its last offset, and Kafka's types: one for all records, or one for each.
    pub fn parse<'a>(
        batches: impl IntoIterator<Item = (i64, i64, &'a [i8])>,
        is_renewal: bool,
    ) -> Result<Self, Refused> {
        let invalid = |message| Refused::new(ErrorCode::InvalidRequest, message);
        let mut parsed = Self::default();
        for (first, last, types) in batches {
            let earliest = parsed.0.last().map_or(0, |(offsets, _)| offsets.end.0);
            if first < earliest || last < first || last == i64::MAX {
                return Err(invalid("the offsets of acknowledgements must ascend"));
            }
            let (records, count) = (last - first + 1, types.len() as i64);
            if count != 1 && count != records {
                return Err(invalid("an acknowledgement needs one type, or one for each offset"));
            }
            let mut next = Offset(first);
            for run in types.chunk_by(PartialEq::eq) {
                let verdict = match run[0] {
                    0 => Verdict::Gap,
                    1 => Verdict::Accept,
                    2 => Verdict::Release,
                    3 => Verdict::Reject,
                    4 if is_renewal => Verdict::Renew,
                    _ => return Err(invalid("the type of an acknowledgement is not valid in this request")),
                };
                let end = next.plus(run.len() as i64 * (records / count));
                parsed.0.push((next..end, verdict));
                next = end;
            }
        }
        Ok(parsed)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl SharePartition {
    /// Applies all acknowledgements or none. The member may be told of the success once the result is stored.
    ///
    /// Records before the start offset are finished, so an acknowledgement of them succeeds without an effect. It
    /// waits for the present revision too, since that start offset may not be stored.
    pub fn acknowledge(
        &mut self,
        now: Mono,
        rules: &Rules,
        member: &Str,
        acknowledgement: &Acknowledgement,
    ) -> Result<Revision, Refused> {
        for (offsets, verdict) in &acknowledgement.0 {
            self.check_locks(rules, member, offsets, *verdict)?;
        }
        let mut must_be_stored = false;
        for (offsets, verdict) in &acknowledgement.0 {
            let records = u64::try_from(offsets.end.0 - offsets.start.max(self.window.start).0).unwrap_or(0);
            must_be_stored |= records > 0 && *verdict != Verdict::Renew;
            let state = match verdict {
                Verdict::Gap => State::Archived,
                Verdict::Accept => {
                    self.counts.accepted += records;
                    State::Acknowledged
                }
                Verdict::Reject => {
                    self.counts.rejected += records;
                    self.give_up(rules, offsets.clone(), Cause::Rejected);
                    continue;
                }
                Verdict::Release => {
                    self.counts.released += self.unlock(rules, offsets.clone(), Some(now), |_, _| true);
                    continue;
                }
                Verdict::Renew => {
                    let lock =
                        State::Acquired { member: member.clone(), until: now.plus(rules.lock_duration) };
                    self.window.change(offsets.clone(), |delivery| delivery.state = lock.clone());
                    continue;
                }
            };
            self.window.change(offsets.clone(), |delivery| delivery.settle(state.clone()));
        }
        self.finish_change(must_be_stored);
        Ok(self.revision)
    }

    fn check_locks(
        &self,
        rules: &Rules,
        member: &Str,
        offsets: &Range<Offset>,
        verdict: Verdict,
    ) -> Result<(), Refused> {
        let refuse = |message| Err(Refused::new(ErrorCode::InvalidRecordState, message));
        if offsets.end <= self.window.start {
            return Ok(());
        }
        if offsets.end > self.window.end() {
            // Kafka has one error if no records are in progress, and another if some are
            let code = if self.window.spans.is_empty() {
                ErrorCode::InvalidRecordState
            } else {
                ErrorCode::InvalidRequest
            };
            return Err(Refused::new(code, "the records have not been acquired"));
        }
        for span in
            self.window.after(offsets.start).iter().take_while(|span| span.offsets.start < offsets.end)
        {
            match &span.delivery.state {
                State::Acquired { member: owner, .. } if owner == member => {}
                State::Acquired { .. } => return refuse("another member has acquired the records"),
                _ => return refuse("the records are not acquired: their lock has ended"),
            }
        }
        if verdict == Verdict::Renew && !rules.may_renew {
            return refuse("share.renew.acknowledge.enable is false for this group");
        }
        Ok(())
    }

    /// Ends all locks of a member.
    pub fn release(&mut self, rules: &Rules, member: &Str) {
        let records =
            self.unlock(rules, self.window.start..self.window.end(), None, |owner, _| owner == member);
        self.counts.released += records;
        self.finish_change(records > 0);
    }

    /// Ends the locks and the waits whose time is over.
    pub fn expire(&mut self, now: Mono, rules: &Rules) {
        let records = self.unlock(rules, self.window.start..self.window.end(), None, |_, until| until <= now);
        self.counts.expired += records;

        for delivery in self.window.spans.iter_mut().map(|span| &mut span.delivery) {
            if matches!(delivery.state, State::Waiting { .. }) && delivery.deadline(rules) <= Some(now) {
                delivery.state = State::Available;
            }
        }
        self.finish_change(records > 0);
    }

    /// Ends the selected locks in a range. Returns the number of their records. They wait from `released_at` on.
    fn unlock(
        &mut self,
        rules: &Rules,
        offsets: Range<Offset>,
        released_at: Option<Mono>,
        selects: impl Fn(&Str, Mono) -> bool,
    ) -> u64 {
        let spans =
            self.window.after(offsets.start).iter().take_while(|span| span.offsets.start < offsets.end);
        let selected = spans.filter(|span| match &span.delivery.state {
            State::Acquired { member, until } => selects(member, *until),
            _ => false,
        });
        let locks: Vec<_> = selected.map(|span| (span.offsets.clone(), span.delivery.count)).collect();

        let mut unlocked = 0;
        for (locked, deliveries) in locks {
            let locked = locked.start.max(offsets.start)..locked.end.min(offsets.end);
            let records = locked.end.0.abs_diff(locked.start.0);
            unlocked += records;
            if deliveries >= rules.deliveries_max {
                self.counts.exhausted += records;
                self.give_up(rules, locked, Cause::Exhausted);
                continue;
            }

            let waits = !rules.wait(deliveries).is_zero() && !mutants::RedeliverReleasedAtOnce.active();
            let state =
                released_at.filter(|_| waits).map_or(State::Available, |since| State::Waiting { since });
            self.window.change(locked, |delivery| delivery.settle(state.clone()));
        }
        unlocked
    }
}
