//! Copies one partition, so that the copy stays a prefix of its source.
//!
//! 1. After a change of either leader, the first fetch begins with the last batch of the copy. The copy continues only
//!    if the source has the same batch there. Within one leader epoch the source never replaces a committed batch, and
//!    each fetch names that epoch, so one comparison holds until the epoch ends.
//! 2. The batches after it keep all their bytes, except for the leader epoch. That is outside the checksum, and must be
//!    the local one, or replicas and consumers would take it for a truncation.
//! 3. If the source has deleted the next records, empty batches take their offsets. So the log only ever grows, and
//!    followers, tiered storage and the backup need no special case. The open transactions get abort markers among
//!    these offsets, because their own markers may have been there.
//! 4. A tombstone stays in the source for `delete.retention.ms`. One that the copy lacks was written after the copy
//!    last had everything. So missing offsets can hide a tombstone only if that is longer ago, and then the copy stops.
//! 5. The log start follows the source's only as far as the barrier has released it, or the records have expired. So
//!    retention goes on while the barrier waits.

use crate::mutants;
use klamm_metadata::decide::standby::{Stop, StopCause};
use klamm_records::{
    Attributes, Batch, BatchHeader, Batches, HEADER_BYTES, MalformedBatch, NO_TIMESTAMP, crc_of,
};
use klamm_types::{Bytes, LeaderEpoch, Mono, Offset, ProducerEpoch, ProducerId, Sequence, invariant};
use std::{ops::Range, time::Duration};

/// The offsets in a segment differ by less than 2³¹.
const FILLER_OFFSETS_MAX: i64 = 1 << 30;

/// Further ranges of missed records are merged.
const MISSED_MAX: usize = 16;

/// The part of a fetch response for one partition.
#[derive(Clone, Debug)]
pub struct Answer {
    pub records: Bytes,
    pub log_start: Offset,
    pub high_watermark: Offset,
    /// The source made it at this time or later.
    pub made: Mono,
}

#[derive(Clone, Copy, Debug)]
pub struct CopyRules {
    pub epoch: LeaderEpoch,
    /// `delete.retention.ms`, if the topic is compacted.
    pub tombstones_stay: Option<Duration>,
    /// The age of `Mirror::synced`.
    pub stored_age: Duration,
    /// No batch may end after this offset.
    pub limit: Option<Offset>,
    /// The log start that the barrier has released.
    pub released_start: Offset,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    Nothing,
    /// Append these batches, move the log start, and call [`Cursor::appended`].
    Append {
        records: Bytes,
        log_start: Offset,
        /// A new start of the source. The log start also passes the expired records before it.
        source_start: Option<Offset>,
    },
    /// Ask the source for its start and its end, and call [`Cursor::check_bounds`].
    CheckBounds,
    /// Call [`Cursor::open`] again.
    Reopen,
    Stop(Stop),
}

#[derive(Clone, Debug, Default)]
pub struct Cursor {
    start: Offset,
    end: Offset,
    last: Option<BatchHeader>,
    /// The markers for the open transactions. `None` once they may have changed.
    aborts: Option<Vec<Batch>>,
    is_verified: bool,
    source_start: Offset,
    /// `None` until the source has answered for the present fetch offset or an earlier one.
    source_end: Option<Offset>,
    /// The last batch of the running append.
    appending: Option<BatchHeader>,
    /// The limit that the next batch exceeds.
    blocked_by: Option<Offset>,
    /// An end of the source that the copy has not reached, and its time.
    target: Option<(Mono, Offset)>,
    synced: Option<Mono>,
    checked: Option<Mono>,
    /// The last time at which the copy had no records.
    was_empty: Option<Mono>,
    gap: Option<(Offset, Offset)>,
    missed: Vec<Range<Offset>>,
    /// The last start of the source that a [`Step::Append`] has named.
    named_start: Offset,
}

impl Cursor {
    /// Takes the position of the log. `aborts` has a marker for each open transaction.
    pub fn open(&mut self, start: Offset, end: Offset, last: Option<BatchHeader>, aborts: Vec<Batch>) {
        (self.start, self.end) = (start, end);
        // An empty batch is ours, or the source does not send it to consumers.
        self.last = last.filter(|last| last.record_count > 0);
        self.aborts = Some(aborts);
        self.doubt();
    }

    /// Call this when the source may have another leader.
    pub fn doubt(&mut self) {
        self.is_verified = false;
        self.source_end = None;
        self.blocked_by = None;
    }

    #[must_use]
    pub fn end(&self) -> Offset {
        self.end
    }

    #[must_use]
    pub fn source_end(&self) -> Option<Offset> {
        self.source_end
    }

    /// The copy has all that the source had at this time.
    #[must_use]
    pub fn synced(&self) -> Option<Mono> {
        self.synced
    }

    /// The copy was a prefix of the source at this time.
    #[must_use]
    pub fn checked(&self) -> Option<Mono> {
        self.checked
    }

    /// The first and the last offset of the latest records that the source deleted before they were copied.
    #[must_use]
    pub fn gap(&self) -> Option<(Offset, Offset)> {
        self.gap
    }

    /// The offsets at which the copy may lack records that the source has deleted.
    #[must_use]
    pub fn missed(&self) -> &[Range<Offset>] {
        &self.missed
    }

    /// The log start, while the copy has records that the source has deleted.
    #[must_use]
    pub fn kept_from(&self) -> Option<Offset> {
        (self.start < self.source_start.min(self.end)).then_some(self.start)
    }

    fn miss(&mut self, range: Range<Offset>) {
        self.missed.push(range);
        if self.missed.len() > MISSED_MAX {
            let (oldest, next) = (self.missed.remove(0), &mut self.missed[0]);
            *next = oldest.start.min(next.start)..oldest.end.max(next.end);
        }
    }

    /// `None` while the next batch is known to exceed `limit`.
    #[must_use]
    pub fn fetch_offset(&self, limit: Option<Offset>) -> Option<Offset> {
        let offset = self.unverified().map_or(self.end.max(self.source_start), BatchHeader::last_offset);
        (limit.is_none() || self.blocked_by != limit).then_some(offset)
    }

    /// The batch that the source must confirm. There is none if either side has deleted it.
    fn unverified(&self) -> Option<&BatchHeader> {
        let is_due = !self.is_verified && !mutants::FollowDivergedSource.active();
        self.last.as_ref().filter(|last| is_due && last.last_offset() >= self.source_start)
    }

    /// The answer that a fetch session leaves out, because nothing has changed.
    #[must_use]
    pub fn unchanged(&self, made: Mono) -> Option<Answer> {
        let high_watermark = self.source_end?;
        Some(Answer { records: Bytes::new(), log_start: self.source_start, high_watermark, made })
    }

    /// Takes the start and the end of the source's log, from a leader that is known to be the latest.
    pub fn check_bounds(&mut self, start: Offset, end: Offset) -> Option<Stop> {
        self.source_start = start;
        let is_shorter = end < self.end && !mutants::FollowDivergedSource.active();
        is_shorter.then(|| self.stop(StopCause::Shorter, end))
    }

    /// Takes the answer to a fetch at [`Cursor::fetch_offset`].
    pub fn receive(&mut self, answer: &Answer, rules: CopyRules, now: Mono) -> Step {
        if answer.high_watermark < self.end {
            return Step::CheckBounds;
        }

        let mut batches = Vec::new();
        for batch in Batches::new(answer.records.clone()) {
            match batch {
                Ok(batch) => batches.push(batch),
                Err(MalformedBatch::Magic(0 | 1)) if batches.is_empty() => {
                    return Step::Stop(self.stop(StopCause::OldFormat, self.end));
                }
                Err(_) => break,
            }
        }

        self.source_end = Some(answer.high_watermark);
        if let Some(last) = self.unverified().copied() {
            let Some(first) = batches.first() else { return Step::Nothing };
            if !confirms(first.header(), &last, rules.tombstones_stay.is_some()) {
                return Step::Stop(self.stop(StopCause::Differs, last.base_offset));
            }
            batches.retain(|batch| batch.header().base_offset > last.base_offset);
        }
        if batches.first().is_some_and(|first| first.header().base_offset < self.end) {
            return Step::Stop(self.stop(StopCause::Differs, self.end));
        }

        self.is_verified = true;
        self.source_start = self.source_start.max(answer.log_start);
        if self.checked.is_none() && self.kept_from().is_some() {
            self.miss(self.start..self.source_start.min(self.end)); // an earlier leader may have filled these offsets
        }
        self.checked = Some(answer.made);
        if self.start.max(self.source_start) >= self.end {
            self.was_empty = Some(answer.made);
        }
        if self.end >= answer.high_watermark {
            (self.synced, self.target) = (Some(answer.made), None);
        } else if self.target.is_none() {
            self.target = Some((answer.made, answer.high_watermark));
        }

        if let Some(limit) = rules.limit
            && let Some(excess) = batches.iter().position(|batch| batch.header().next_offset() > limit)
        {
            batches.truncate(excess);
            self.blocked_by = Some(limit);
        }
        if self.may_lack_tombstone(&batches, rules, now) {
            return Step::Stop(self.stop(StopCause::Compacted, self.end));
        }
        self.append(&batches, answer.high_watermark, rules)
    }

    fn may_lack_tombstone(&self, batches: &[Batch], rules: CopyRules, now: Mono) -> bool {
        let behind = self.synced.max(self.was_empty).map_or(rules.stored_age, |time| now.since(time));
        let has_records = self.start.max(self.source_start) < self.end;
        if !has_records || rules.tombstones_stay.is_none_or(|stay| behind < stay) {
            return false;
        }

        let mut next = self.end;
        batches.iter().map(Batch::header).any(|header| {
            let follows_gap = header.base_offset > next;
            next = header.next_offset();
            follows_gap || is_thinned(header)
        })
    }

    fn append(&mut self, batches: &[Batch], high_watermark: Offset, rules: CopyRules) -> Step {
        let next = match batches.first() {
            Some(first) => first.header().base_offset,
            None if high_watermark == self.source_start => high_watermark,
            None => self.end,
        };
        let is_overtaken = self.source_start > self.end && next > self.end;
        let mut headers = Vec::new();
        let mut records = Vec::with_capacity(batches.iter().map(|batch| batch.bytes().len()).sum());
        let mut add = |header: BatchHeader, body: &[u8]| {
            let header = BatchHeader { leader_epoch: rules.epoch, ..header };
            records.extend_from_slice(&header.to_bytes());
            records.extend_from_slice(body);
            headers.push(header);
        };

        let mut end = self.end;
        if is_overtaken {
            let Some(aborts) = &self.aborts else { return Step::Reopen };
            let room = usize::try_from(next.min(self.source_start).0 - end.0).unwrap_or(usize::MAX);
            for marker in aborts.iter().take(room) {
                add(BatchHeader { base_offset: end, ..*marker.header() }, &marker.body());
                end = end.plus(1);
            }

            // The source may have committed the transactions that are aborted here.
            let first = if aborts.is_empty() { self.end } else { self.start };
            self.miss(first..self.source_start);
            self.gap = (self.end > Offset(0)).then_some((self.end, self.source_start.plus(-1)));
        }
        while end < next && (is_overtaken || next.0 - end.0 > FILLER_OFFSETS_MAX) {
            let filler = filler(end, (next.0 - end.0).min(FILLER_OFFSETS_MAX));
            add(filler, &[]);
            end = filler.next_offset();
        }
        batches.iter().for_each(|batch| add(*batch.header(), &batch.body()));

        invariant("a_copy_only_grows", headers.first().is_none_or(|first| first.base_offset >= self.end));
        self.appending = headers.last().copied();

        let is_early = mutants::FollowLogStartAtOnce.active();
        let log_start =
            if is_early { self.source_start } else { self.source_start.min(rules.released_start) };
        let source_start = Some(self.source_start).filter(|start| *start > self.named_start.max(self.start));
        if records.is_empty() && source_start.is_none() && log_start.min(self.end) <= self.start {
            return Step::Nothing;
        }
        self.named_start = self.source_start;
        Step::Append { records: records.into(), log_start, source_start }
    }

    /// Takes the bounds of the log after a [`Step::Append`]. Returns false if the cursor must be opened again.
    pub fn appended(&mut self, start: Offset, end: Offset) -> bool {
        self.start = start;
        self.missed.retain(|range| range.end > start);
        let Some(last) = self.appending.take() else { return end == self.end };

        self.end = end;
        self.last = Some(last).filter(|last| last.record_count > 0);
        self.aborts = None;
        if let Some((time, _)) = self.target.take_if(|(_, offset)| *offset <= end) {
            self.synced = Some(time);
        }
        if self.source_end.is_some_and(|offset| offset <= end) {
            self.synced = self.checked;
        }
        last.next_offset() == end
    }

    fn stop(&self, cause: StopCause, from: Offset) -> Stop {
        Stop { cause, from, end: self.end }
    }
}

/// Returns true if compaction has removed records of the batch.
fn is_thinned(header: &BatchHeader) -> bool {
    i64::from(header.record_count) <= i64::from(header.last_offset_delta)
}

/// `theirs` is the source's first batch from the last offset of `ours` on.
fn confirms(theirs: &BatchHeader, ours: &BatchHeader, is_compacted: bool) -> bool {
    if theirs.base_offset > ours.last_offset() {
        return is_compacted;
    }

    let identity = |header: &BatchHeader| {
        (
            header.base_offset,
            header.last_offset_delta,
            header.producer_id,
            header.producer_epoch,
            header.base_sequence,
        )
    };
    let is_rewritten = |header: &BatchHeader| is_thinned(header) || header.delete_horizon().is_some();
    identity(theirs) == identity(ours)
        && (theirs.crc == ours.crc || is_rewritten(theirs) || is_rewritten(ours))
}

/// A batch without records, as compaction leaves them.
fn filler(base_offset: Offset, offsets: i64) -> BatchHeader {
    let header = BatchHeader {
        base_offset,
        size_bytes: HEADER_BYTES as u32,
        leader_epoch: LeaderEpoch::NONE,
        crc: 0,
        attributes: Attributes(0),
        last_offset_delta: (offsets - 1) as i32,
        base_timestamp: NO_TIMESTAMP,
        max_timestamp: NO_TIMESTAMP,
        producer_id: ProducerId::NONE,
        producer_epoch: ProducerEpoch(-1),
        base_sequence: Sequence::NONE,
        record_count: 0,
    };
    BatchHeader { crc: crc_of(&header.to_bytes()), ..header }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_records::{BatchBuilder, Compression};
    use klamm_types::Wall;

    const HOUR: Duration = Duration::from_secs(3600);
    const PLAIN: CopyRules = CopyRules {
        epoch: LeaderEpoch(9),
        tombstones_stay: None,
        stored_age: HOUR,
        limit: None,
        released_start: Offset(0),
    };

    fn batch(offset: i64, value: &str) -> Batch {
        let mut builder = BatchBuilder::new(Offset(offset), Compression::None).leader_epoch(LeaderEpoch(70));
        builder.push(Wall(1), None, Some(value.as_bytes()), &[]);
        builder.build()
    }

    /// A copy whose last batch is `a` at offset 4.
    fn cursor() -> Cursor {
        let mut cursor = Cursor::default();
        cursor.open(Offset(0), Offset(5), Some(*batch(4, "a").header()), vec![batch(0, "marker")]);
        cursor
    }

    /// Returns the first and the last offset of each appended batch.
    fn receive(
        cursor: &mut Cursor,
        rules: CopyRules,
        (start, end): (i64, i64),
        batches: &[(i64, &str)],
    ) -> Result<Vec<(i64, i64)>, Step> {
        let bytes = batches.iter().flat_map(|(offset, value)| batch(*offset, value).bytes().to_vec());
        let records = Vec::from_iter(bytes).into();
        let answer = Answer { records, log_start: Offset(start), high_watermark: Offset(end), made: Mono(1) };

        match cursor.receive(&answer, rules, Mono(2)) {
            Step::Append { records, .. } => {
                let batches: Vec<_> = Batches::new(records).map(Result::unwrap).collect();
                assert!(
                    batches.iter().all(|one| one.crc_matches() && one.header().leader_epoch == rules.epoch)
                );
                Ok(batches
                    .iter()
                    .map(|one| (one.header().base_offset.0, one.header().last_offset().0))
                    .collect())
            }
            other => Err(other),
        }
    }

    fn stopped(cause: StopCause, from: i64) -> Result<Vec<(i64, i64)>, Step> {
        Err(Step::Stop(Stop { cause, from: Offset(from), end: Offset(5) }))
    }

    #[test]
    fn a_copy_continues_only_after_its_own_last_batch() {
        let check = |end, batches: &[(i64, &str)]| receive(&mut cursor(), PLAIN, (0, end), batches);

        assert_eq!(cursor().fetch_offset(None), Some(Offset(4)));
        assert_eq!(check(6, &[(4, "a"), (5, "b")]), Ok(vec![(5, 5)]));
        assert_eq!(check(6, &[]), Err(Step::Nothing));
        assert_eq!(check(6, &[(4, "x"), (5, "b")]), stopped(StopCause::Differs, 4));
        assert_eq!(check(6, &[(5, "b")]), stopped(StopCause::Differs, 4));
        assert_eq!(check(4, &[]), Err(Step::CheckBounds));
        assert_eq!(
            cursor().check_bounds(Offset(0), Offset(4)).map(|stop| stop.cause),
            Some(StopCause::Shorter)
        );
    }

    #[test]
    fn compaction_stops_a_copy_that_was_behind_for_too_long() {
        let check = |stay| {
            let rules = CopyRules { tombstones_stay: Some(stay), ..PLAIN };
            receive(&mut cursor(), rules, (0, 8), &[(7, "b")])
        };

        assert_eq!(check(2 * HOUR), Ok(vec![(7, 7)]));
        assert_eq!(check(HOUR), stopped(StopCause::Compacted, 5));
    }

    #[test]
    fn deleted_offsets_get_markers_and_empty_batches() {
        let start = FILLER_OFFSETS_MAX + 10;
        let mut cursor = cursor();
        assert_eq!(cursor.check_bounds(Offset(start), Offset(start + 1)), None);
        assert_eq!(cursor.fetch_offset(None), Some(Offset(start)));

        let filled = vec![(5, 5), (6, start - 5), (start - 4, start - 1)];
        assert_eq!(receive(&mut cursor.clone(), PLAIN, (start, start), &[]), Ok(filled.clone()));
        assert_eq!(
            receive(&mut cursor, PLAIN, (start, start + 1), &[(start, "b")]),
            Ok([filled, vec![(start, start)]].concat())
        );
        assert!(cursor.appended(Offset(5), Offset(start + 1)));
        assert_eq!((cursor.gap(), cursor.synced()), (Some((Offset(5), Offset(start - 1))), Some(Mono(1))));
        assert_eq!(cursor.missed().last(), Some(&(Offset(0)..Offset(start))));
    }

    #[test]
    fn the_log_start_waits_for_its_release() {
        let mut cursor = cursor();
        assert_eq!(receive(&mut cursor, PLAIN, (0, 5), &[(4, "a")]), Err(Step::Nothing));

        let answer =
            Answer { records: Bytes::new(), log_start: Offset(4), high_watermark: Offset(5), made: Mono(3) };
        let rules = |released| CopyRules { released_start: Offset(released), ..PLAIN };
        let mut step = |released| match cursor.receive(&answer, rules(released), Mono(4)) {
            Step::Append { log_start, source_start, .. } => {
                assert!(cursor.appended(log_start, Offset(5)));
                Some((log_start.0, source_start, cursor.kept_from()))
            }
            _ => None,
        };

        assert_eq!(step(0), Some((0, Some(Offset(4)), Some(Offset(0)))));
        assert_eq!(step(0), None);
        assert_eq!(step(2), Some((2, None, Some(Offset(2)))));
        assert_eq!(step(9), Some((4, None, None)));
    }

    #[test]
    fn a_limit_holds_batches_back() {
        let mut cursor = cursor();
        let rules = CopyRules { limit: Some(Offset(6)), ..PLAIN };

        assert_eq!(receive(&mut cursor, rules, (0, 7), &[(4, "a"), (5, "b"), (6, "c")]), Ok(vec![(5, 5)]));
        assert!(cursor.appended(Offset(0), Offset(6)));
        assert_eq!(cursor.fetch_offset(Some(Offset(6))), None);
        assert_eq!(cursor.fetch_offset(Some(Offset(7))), Some(Offset(6)));
    }
}
