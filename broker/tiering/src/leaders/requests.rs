//! What other tasks want of the leaders: to upload the marks of a restore point, or to read a head again.

use crate::error::BucketError;
use klamm_archive::{Delay, JournalRef, Loan, LogView, Mark, Point, Uploads};
use klamm_types::TopicIdPartition;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use tokio::sync::Notify;

/// The marks of one round.
#[derive(Default)]
pub(super) struct Marks {
    round: u64,
    /// The bucket lacks records of these.
    pub open: BTreeMap<TopicIdPartition, Mark>,
    pub stored: BTreeMap<TopicIdPartition, Mark>,
    pub journals: BTreeSet<JournalRef>,
    pub loans: BTreeMap<TopicIdPartition, Loan>,
    pub failed: BTreeMap<TopicIdPartition, Delay>,
    /// Journal objects before this period do not count. `None` while the sample goes on.
    pub first_period: Option<u32>,
    /// The marks that were open at the round's last report. Later rounds report only on these.
    unreported: BTreeSet<TopicIdPartition>,
}

impl Marks {
    fn uploads(&self) -> Uploads {
        let stored = Point {
            marks: self.stored.clone(),
            journals: self.journals.iter().cloned().collect(),
            loans: self.loans.clone(),
            ..Point::default()
        };

        let mut delays = self.failed.clone();
        delays.extend(self.open.keys().map(|id| (*id, Delay::Uploading)));
        Uploads { stored, delays }
    }
}

#[derive(Default)]
pub(crate) struct Requests {
    /// The unfinished rounds, and then the current one.
    pub(super) rounds: Mutex<Vec<Marks>>,
    pub(super) doubted: Mutex<BTreeSet<TopicIdPartition>>,
    pub(super) lost_journals: Mutex<BTreeSet<JournalRef>>,
    pub(super) flush: Notify,
    /// A round has no open mark any more.
    pub(super) settled: Notify,
}

impl Requests {
    /// Has the new records uploaded now.
    pub fn flush(&self) {
        self.flush.notify_one();
    }

    /// An idle leader does not notice by itself that its head is lost or older.
    pub fn doubt_after(&self, id: TopicIdPartition, error: &BucketError) {
        if matches!(error, BucketError::Missing(_) | BucketError::NotCovered { .. }) {
            self.doubt(id);
        }
    }

    pub fn doubt(&self, id: TopicIdPartition) {
        self.doubted.lock().insert(id);
    }

    /// Has the next round upload the records of these objects again.
    pub fn note_lost_journals(&self, lost: Vec<JournalRef>) {
        *self.lost_journals.lock() = lost.into_iter().collect();
    }

    pub fn begin_round(&self, round: u64) {
        let mut rounds = self.rounds.lock();
        rounds.retain(|marks| !marks.unreported.is_empty());
        for Marks { stored, unreported, .. } in rounds.iter_mut() {
            stored.retain(|id, _| unreported.contains(id));
        }

        rounds.push(Marks { round, ..Marks::default() });
    }

    pub fn add_marks(&self, logs: &[LogView]) {
        let mut rounds = self.rounds.lock();
        let Some(marks) = rounds.last_mut() else { return };
        for log in logs {
            let mark = Mark::of(log);
            if mark.start < mark.end { &mut marks.open } else { &mut marks.stored }.insert(log.id, mark);
        }
    }

    /// Has the marks of these rounds uploaded, and forgets the others.
    pub fn store_marks(&self, is_wanted: impl Fn(u64) -> bool, first_period: u32) {
        let mut rounds = self.rounds.lock();
        rounds.retain(|marks| is_wanted(marks.round));
        for marks in rounds.iter_mut() {
            if marks.first_period.replace(first_period).is_none() {
                self.flush();
            }
        }
    }

    /// Waits until the current round has no open mark.
    pub async fn wait_for_marks(&self) {
        loop {
            let settled = self.settled.notified();
            if self.rounds.lock().last().is_none_or(|marks| marks.open.is_empty()) {
                return;
            }
            settled.await;
        }
    }

    pub fn report_uploads(&self) -> BTreeMap<u64, Uploads> {
        let mut rounds = self.rounds.lock();
        if let Some(current) = rounds.last_mut() {
            current.unreported = current.open.keys().copied().collect();
        }

        rounds.iter().map(|marks| (marks.round, marks.uploads())).collect()
    }
}
