//! Decides when the bucket has the records of a mark, and where.

use super::{Leaders, Led};
use klamm_archive::{Delay, JournalRef, Loan, Mark, PointRef};
use klamm_metadata::{Image, decide::Origin};
use klamm_types::{Offset, TopicIdPartition};
use std::collections::BTreeSet;

enum Place {
    Stored(Mark, Vec<JournalRef>, Option<Loan>),
    Pending,
    /// The bucket will never have the log as it was.
    Lost(Delay),
}

/// The loan for a head that begins at `end`. `None` unless the topic is being restored.
fn loan(image: &Image, id: TopicIdPartition, end: Offset) -> Option<Loan> {
    match Origin::of(image, id.topic)? {
        Origin::Own { point, topic } => Some(Loan { point: PointRef::of_text(&point)?, topic, end }),
        Origin::Source { .. } => Some(Loan::of_parent(id, end)),
    }
}

impl Led {
    /// The end of the records in the bucket, with those of open transactions.
    pub(super) fn reach(&self) -> Option<Offset> {
        let mut end = self.stored_end()?;
        while let Some((offsets, _)) = self.unstable.iter().find(|(offsets, _)| offsets.contains(&end)) {
            end = offsets.end;
        }

        Some(end)
    }

    /// Only a head between two steps or during a copy counts. The change that ends its generation then begins after
    /// the sample, and is kept for as long as the point.
    fn place_of(&self, image: &Image, mark: Mark) -> Place {
        let head = self.archiver.as_ref().map_or(self.head_before_copy.as_ref(), |archiver| archiver.head());
        let Some(head) = head else {
            return Place::Pending;
        };
        if head.start > mark.start {
            return Place::Lost(Delay::Overtaken);
        }

        let first = head.covered().start;
        let is_copying = first > mark.start && !self.log.lacks_start_in(head);
        let loan = if is_copying { loan(image, self.log.id, first) } else { None };
        let is_whole = (first <= mark.start || loan.is_some()) && !head.lacks_tombstones;
        if !is_whole || self.stored_end() < Some(mark.stable) || self.reach() < Some(mark.end) {
            return Place::Pending;
        }
        if self.compaction_reach > mark.end {
            return Place::Lost(Delay::Overtaken);
        }

        let unstable = self.unstable.iter().filter(|_| self.stored_end() < Some(mark.end));
        let pieces =
            self.pieces.iter().chain(unstable).filter(|(offsets, _)| head.end.max(offsets.start) < mark.end);
        let mark = Mark { generation: head.generation(), archived: head.end.min(mark.end), ..mark };
        Place::Stored(mark, pieces.map(|(_, journal)| journal.clone()).collect(), loan)
    }
}

impl Leaders<'_> {
    /// Spans the open marks of all rounds.
    pub(super) fn open_mark(&self, id: TopicIdPartition) -> Option<Mark> {
        let rounds = self.context.broker.bucket().requests.rounds.lock();
        let open = rounds.iter().filter_map(|marks| marks.open.get(&id).copied());

        open.reduce(|older, newer| Mark { start: older.start, ..newer })
    }

    pub(super) fn settle(&mut self, id: TopicIdPartition) {
        let requests = &self.context.broker.bucket().requests;
        for marks in requests.rounds.lock().iter_mut() {
            let Some((mark, first_period)) = marks.open.get(&id).copied().zip(marks.first_period) else {
                continue;
            };

            let place = match self.led.get_mut(&id) {
                Some(led) if led.log.epoch == mark.epoch && led.log.belongs_in_backup => {
                    let lost = requests.lost_journals.lock();
                    led.forget_journals(|journal| journal.period < first_period || lost.contains(journal));
                    led.place_of(&self.context.broker.image(), mark)
                }
                _ => Place::Lost(Delay::NotServing),
            };

            match place {
                Place::Pending => continue,
                Place::Lost(delay) => {
                    marks.failed.insert(id, delay);
                }
                Place::Stored(mark, journals, loan) => {
                    marks.stored.insert(id, mark);
                    marks.journals.extend(journals);
                    marks.loans.extend(loan.map(|loan| (id, loan)));
                }
            }

            marks.open.remove(&id);
            if marks.open.is_empty() {
                requests.settled.notify_waiters();
            }
        }
    }

    pub(super) fn settle_all(&mut self) {
        let rounds = &self.context.broker.bucket().requests.rounds;
        let open: BTreeSet<_> = rounds.lock().iter().flat_map(|marks| marks.open.keys()).copied().collect();
        open.into_iter().for_each(|id| self.settle(id));
    }
}
