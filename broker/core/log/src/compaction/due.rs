//! Determines the part of a log that can be compacted, and whether the log is due.

use crate::LogConfig;
use klamm_types::{Offset, Wall};

/// Properties of a segment.
#[derive(Clone, Copy, Debug)]
pub struct CompactionSegment {
    pub base: Offset,
    pub size_bytes: u64,
    /// Greatest timestamp of the first batch. Needed only with `max.compaction.lag.ms`.
    pub first_timestamp: Option<Wall>,
    /// Needed only with `min.compaction.lag.ms`.
    pub largest_timestamp: Wall,
}

/// Offsets that limit compaction.
#[derive(Clone, Copy, Debug)]
pub struct CompactionBounds {
    pub start: Offset,
    pub end: Offset,
    /// Checkpointed end of the clean part.
    pub first_dirty: Option<Offset>,
    /// Later records may be truncated, or belong to an open transaction.
    pub last_stable_offset: Offset,
    /// A power loss may remove later records, so they must not replace earlier ones.
    pub durable_end: Offset,
}

impl CompactionBounds {
    #[must_use]
    pub fn compacted_end(&self) -> Offset {
        // a checkpoint outside of the log belongs to an earlier log of the partition
        self.first_dirty.filter(|offset| (self.start..=self.end).contains(offset)).unwrap_or(self.start)
    }
}

/// The part of a log that a run covers.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct DirtyPart {
    pub start: Offset,
    /// Base offset of the first segment that cannot be compacted yet.
    pub end: Offset,
    pub clean_bytes: u64,
    pub dirty_bytes: u64,
    /// True if it contains a record that is older than `max.compaction.lag.ms`.
    pub overdue: bool,
}

impl DirtyPart {
    /// Share of the dirty part in the bytes that a run reads.
    #[must_use]
    pub fn ratio(&self) -> f64 {
        match self.clean_bytes + self.dirty_bytes {
            0 => 0.0,
            all => self.dirty_bytes as f64 / all as f64,
        }
    }

    #[must_use]
    pub fn is_due(&self, config: &LogConfig) -> bool {
        self.dirty_bytes > 0 && (self.overdue || self.ratio() > config.min_cleanable_dirty_ratio)
    }
}

/// Returns the part of a log that can be compacted now. `segments` ends with the active segment.
#[must_use]
pub fn dirty_part(
    config: &LogConfig,
    segments: &[CompactionSegment],
    bounds: CompactionBounds,
    now: Wall,
) -> DirtyPart {
    let start = bounds.compacted_end();
    let inactive = segments.len().saturating_sub(1);
    let end_of = |at: usize| segments.get(at + 1).map_or(bounds.end, |next| next.base);
    let limit = bounds.last_stable_offset.min(bounds.durable_end);
    let too_young = |segment: &CompactionSegment| {
        config.min_compaction_lag_ms > 0
            && now.0.saturating_sub(segment.largest_timestamp.0) < config.min_compaction_lag_ms
    };
    let (mut part, mut at) =
        (DirtyPart { start, end: start, clean_bytes: 0, dirty_bytes: 0, overdue: false }, 0);
    while at < inactive && end_of(at) <= start {
        part.clean_bytes += segments[at].size_bytes;
        at += 1;
    }
    while at < inactive && end_of(at) <= limit && !too_young(&segments[at]) {
        part.dirty_bytes += segments[at].size_bytes;
        let waited = segments[at].first_timestamp.map_or(0, |first| now.0.saturating_sub(first.0));
        part.overdue |= waited > config.max_compaction_lag_ms;
        part.end = end_of(at);
        at += 1;
    }
    part
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUNDS: CompactionBounds = CompactionBounds {
        start: Offset(0),
        end: Offset(50),
        first_dirty: Some(Offset(10)),
        last_stable_offset: Offset(50),
        durable_end: Offset(50),
    };

    /// Creates segments of 100 bytes and ten records. Timestamps are a hundred times the offsets.
    fn segments() -> Vec<CompactionSegment> {
        let segment = |index: i64| CompactionSegment {
            base: Offset(index * 10),
            size_bytes: 100,
            first_timestamp: Some(Wall(index * 1000)),
            largest_timestamp: Wall(index * 1000 + 900),
        };
        (0..5).map(segment).collect()
    }

    #[test]
    fn bounds_are_kept() {
        let config = LogConfig::default();
        let check = |bounds, want: (i64, i64, u64, u64)| {
            let part = dirty_part(&config, &segments(), bounds, Wall(5000));
            assert_eq!((part.start.0, part.end.0, part.clean_bytes, part.dirty_bytes), want, "{bounds:?}");
        };
        check(BOUNDS, (10, 40, 100, 300));
        check(CompactionBounds { first_dirty: None, ..BOUNDS }, (0, 40, 0, 400));
        check(CompactionBounds { first_dirty: Some(Offset(15)), ..BOUNDS }, (15, 40, 100, 300));
        check(CompactionBounds { first_dirty: Some(Offset(40)), ..BOUNDS }, (40, 40, 400, 0));
        check(CompactionBounds { first_dirty: Some(Offset(51)), ..BOUNDS }, (0, 40, 0, 400));
        check(CompactionBounds { start: Offset(12), ..BOUNDS }, (12, 40, 100, 300));
        check(CompactionBounds { last_stable_offset: Offset(39), ..BOUNDS }, (10, 30, 100, 200));
        check(CompactionBounds { durable_end: Offset(30), ..BOUNDS }, (10, 30, 100, 200));
        check(CompactionBounds { durable_end: Offset(5), ..BOUNDS }, (10, 10, 100, 0));
    }

    #[test]
    fn lags_are_kept() {
        let check = |min_compaction_lag_ms, max_compaction_lag_ms, want: (i64, bool)| {
            let config = LogConfig { min_compaction_lag_ms, max_compaction_lag_ms, ..LogConfig::default() };
            let part = dirty_part(&config, &segments(), BOUNDS, Wall(5000));
            assert_eq!((part.end.0, part.overdue), want, "{config:?}");
        };
        check(0, i64::MAX, (40, false));
        check(1100, i64::MAX, (40, false));
        check(1101, i64::MAX, (30, false));
        check(9999, i64::MAX, (10, false));
        check(0, 4000, (40, false));
        check(0, 3999, (40, true));
        check(9999, 1, (10, false));
    }

    #[test]
    fn a_log_is_due_by_its_ratio_or_its_age() {
        let part = DirtyPart {
            start: Offset(0),
            end: Offset(9),
            clean_bytes: 300,
            dirty_bytes: 100,
            overdue: false,
        };
        let check = |part: DirtyPart, min_cleanable_dirty_ratio, want| {
            let config = LogConfig { min_cleanable_dirty_ratio, ..LogConfig::default() };
            assert_eq!(part.is_due(&config), want, "{part:?}");
        };
        check(part, 0.24, true);
        check(part, 0.25, false);
        check(DirtyPart { overdue: true, ..part }, 0.25, true);
        check(DirtyPart { overdue: true, dirty_bytes: 0, ..part }, 0.0, false);
    }
}
