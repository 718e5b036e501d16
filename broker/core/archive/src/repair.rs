//! Replaces the extents of lost objects by new uploads from the leader's disk.
//!
//! A log that was never compacted has the same batches as the lost objects, so only those are replaced. A compacted
//! one may lack tombstones whose values are in other objects, so all of it is uploaded again.

use crate::{Agenda, Extent, Head, LogView, mutants};
use klamm_log::LeaderEpochCache;
use klamm_types::{Offset, invariant};
use std::ops::Range;

const WHOLE_LOG: Range<Offset> = Offset(0)..Offset(i64::MAX);

impl Agenda {
    /// A running rewrite ends first. The scrub asks again for what is still lost then.
    pub fn plan_repair(&mut self, offsets: Range<Offset>, log: &LogView) {
        if self.rewritten.is_empty() {
            self.repair = Some(if log.config.cleanup_policy.compact { WHOLE_LOG } else { offsets });
        }
    }

    #[must_use]
    pub fn rewrites_whole_log(&self) -> bool {
        self.repair.as_ref().is_none_or(|offsets| *offsets == WHOLE_LOG)
    }

    /// Adds uploads to the rewrite. One that has gaps shows that the log was compacted, whatever its policy is now.
    pub fn add_rewritten(&mut self, uploads: &[(Extent, bool)]) {
        if uploads.iter().any(|(_, has_gaps)| *has_gaps) && !self.rewrites_whole_log() {
            self.repair = Some(WHOLE_LOG);
            self.rewritten.clear();
        } else {
            self.rewritten.extend(uploads.iter().map(|(extent, _)| *extent));
        }
    }

    /// The offsets that the rewrite replaces: whole extents and pages, as far as the disk has them.
    #[must_use]
    pub fn rewrite_range(&self, head: &Head, log: &LogView) -> Range<Offset> {
        let Some(lost) = self.repair.as_ref().filter(|_| !self.rewrites_whole_log()) else {
            return log.local_start..head.end;
        };

        let first = self.rewritten.first().or(head.extents_from(lost.start).first());
        let reach = self.rewritten.last().map_or(lost.end, |last| last.end.max(lost.end));
        let last = head.extents_from(reach.plus(-1)).first();

        first.map_or(head.end, |first| first.start).max(log.local_start)
            ..last.map_or(head.end, |last| last.end)
    }
}

impl Head {
    /// Replaces the records from `start` on by those of `extents`, and keeps the ones after them.
    pub fn replace(&mut self, start: Offset, extents: &[Extent], epochs: &LeaderEpochCache) {
        let before = self.clone();

        self.cut(start);
        self.extents.retain(|extent| extent.end > before.start);
        for extent in extents {
            self.append(*extent, epochs);
        }

        let kept = before.extents_from(self.end);
        invariant("a_repair_ends_with_an_extent", kept.first().is_none_or(|first| first.start == self.end));
        for extent in kept.iter().filter(|_| !mutants::RepairDropsLaterRecords.active()) {
            self.append(*extent, &before.epochs);
        }
    }
}
