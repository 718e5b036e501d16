//! Decides from which head a partition is restored. In the order of preference:
//!
//! 1. the current head, if it has the generation of the mark
//! 2. the head that the change of this generation has saved
//! 3. the newest head, if both are lost or older
//! 4. the objects in the partition's folder, for whatever that head lacks
//!
//! Each further candidate costs requests. So a decision names the one that it needs, and the caller reads it and asks
//! again.

#[cfg(test)]
mod tests;

use crate::{Extent, Head, Mark, Piece, UNCONFIRMED_OBJECTS_MAX};
use klamm_log::LeaderEpochCache;
use klamm_types::{Offset, invariant};
use std::{collections::BTreeMap, ops::Range};

/// What has been read of one partition. The current head is read first, so that no generation can end unseen.
#[derive(Clone, Debug, Default)]
pub struct Candidates {
    pub current: Option<Head>,
    /// The last head of each generation, or `None` if its change does not exist.
    pub ended: BTreeMap<u64, Option<Head>>,
    pub changes: Option<Changes>,
    pub objects: Option<Vec<Extent>>,
}

#[derive(Clone, Debug, Default)]
pub struct Changes {
    pub generations: Vec<u64>,
    /// The current head, or the result of the last change if that is later.
    pub newest: Option<Head>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Undecided {
    NeedsChange(u64),
    NeedsChanges,
    NeedsObjects,
    /// Nothing can replace the change of this generation.
    LostChange(u64),
    /// No candidate has this offset.
    LostRecords(Offset),
}

impl Candidates {
    /// Returns the log of a mark. `pieces` are from the journal objects of its point.
    pub fn at_mark(&self, mark: &Mark, pieces: &[Piece]) -> Result<Head, Undecided> {
        // Later uploads of a compacted log may lack records because of others after the point, and the log may have
        // become compacted since. So they count only if a journal object is lost.
        let whole = self.archived(mark)?;
        let mut head = whole.clone();
        head.cut(mark.archived);
        mark.complete(&mut head, pieces);
        if head.end < mark.end && !mark.is_compacted {
            head = whole;
            mark.complete(&mut head, pieces);
        }

        let missing = if head.covered().start > mark.start { mark.start } else { head.end };
        if missing < mark.end {
            return Err(Undecided::LostRecords(missing));
        }

        invariant("a_restored_log_is_that_of_its_mark", head.covered() == (mark.start..mark.end));
        invariant(
            "a_restored_log_has_no_hole",
            head.extents.windows(2).all(|pair| pair[0].end == pair[1].start),
        );
        Ok(head)
    }

    fn archived(&self, mark: &Mark) -> Result<Head, Undecided> {
        let fits = |head: &&Head| head.covers(&(mark.start..mark.archived));
        let exact = match self.current.as_ref().filter(fits) {
            Some(head) if head.generation() == mark.generation => Some(head),
            _ => self.ended(mark.generation)?,
        };
        if let Some(head) = exact.filter(fits) {
            return Ok(head.clone());
        }

        let empty = Head::empty(mark.start, mark.start);
        if mark.archived <= mark.start {
            return Ok(empty);
        }

        // a rewrite has objects that overlap the former ones, with other records
        let newest = self.changes()?.newest.as_ref();
        if mark.is_compacted && newest.is_some_and(|head| head.generation() > mark.generation) {
            return Err(Undecided::LostChange(mark.generation));
        }

        let has_start = |head: &&Head| head.covers(&(mark.start..mark.start));
        let mut head = exact.or(newest).filter(has_start).cloned().unwrap_or(empty);
        if head.end < mark.archived {
            // a later leader may have uploaded the same records again, but only those of the point's are certain
            let mut objects = self.objects()?.to_vec();
            objects.retain(|extent| extent.object.epoch() <= Some(mark.epoch));

            head.rebuild(&objects, mark.archived, &LeaderEpochCache::default())
                .map_err(|hole| Undecided::LostRecords(hole.start))?;
        }
        Ok(head)
    }

    /// Returns the head for a restore without a point, which `pieces` then continue. If it is rebuilt from objects with
    /// a hole, it has the records on one side. With the later ones it is incomplete.
    pub fn latest(&self, pieces: &[Piece]) -> Result<Option<Head>, Undecided> {
        if self.current.is_some() {
            return Ok(self.current.clone());
        }

        let objects = self.objects()?;
        let extents = objects.iter().chain(pieces.iter().map(|piece| &piece.extent));
        let Some(start) = extents.map(|extent| extent.start).min() else { return Ok(None) };
        let end = objects.iter().map(|extent| extent.end).max().unwrap_or(Offset(0));

        let known = self.changes()?.newest.clone().unwrap_or(Head::empty(start, start));
        let mut head = last_long_run(&known, objects, end);
        head.claim = objects.iter().filter_map(|extent| extent.object.epoch()).fold(head.claim, Ord::max);
        Ok(Some(head))
    }

    /// Returns the first head from a generation on in which the copy of a restore has reached `offsets`. Without one
    /// they are still at the lender.
    pub fn after_copy(&self, first: u64, offsets: &Range<Offset>) -> Result<Option<Head>, Undecided> {
        for generation in self.changes()?.generations.iter().filter(|generation| **generation >= first) {
            match self.ended(*generation)? {
                Some(head) if head.covers(offsets) => return Ok(Some(head.clone())),
                Some(head) if head.start > offsets.start => break,
                _ => {}
            }
        }
        Ok(self.current.clone().filter(|head| head.covers(offsets)))
    }

    fn ended(&self, generation: u64) -> Result<Option<&Head>, Undecided> {
        self.ended.get(&generation).map(Option::as_ref).ok_or(Undecided::NeedsChange(generation))
    }

    fn changes(&self) -> Result<&Changes, Undecided> {
        self.changes.as_ref().ok_or(Undecided::NeedsChanges)
    }

    fn objects(&self) -> Result<&[Extent], Undecided> {
        self.objects.as_deref().ok_or(Undecided::NeedsObjects)
    }
}

/// The later records count, unless they are so few that a failed upload can have left them. Those must not hide the log
/// before the hole, so the larger part counts then.
fn last_long_run(known: &Head, objects: &[Extent], end: Offset) -> Head {
    let run_until = |end: Offset| {
        let mut run = known.clone();
        let hole = run.rebuild(objects, end, &LeaderEpochCache::default()).err();
        (run, hole)
    };

    let (mut best, mut hole) = run_until(end);
    let mut later_objects = best.extents.len();
    while let Some(offsets) = hole.take().filter(|_| later_objects < UNCONFIRMED_OBJECTS_MAX) {
        let run;
        (run, hole) = run_until(offsets.start);
        later_objects += run.extents.len();
        if run.bytes() > best.bytes() {
            best = run;
        }
    }
    best
}

impl Head {
    #[must_use]
    pub fn covers(&self, offsets: &Range<Offset>) -> bool {
        self.covered().start <= offsets.start && offsets.end <= self.end
    }
}
