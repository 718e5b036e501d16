//! How a restore copies the records of its source, and how long that will take.

use crate::{Extent, Head, Limits};
use klamm_metadata::decide::RestoredPartition;
use klamm_types::{Mono, Offset, invariant};
use std::{collections::VecDeque, ops::Range, time::Duration};

const RATE_WINDOW: Duration = Duration::from_secs(60);

/// One new object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyJob {
    /// Consecutive extents of the source.
    pub extents: Vec<Extent>,
    pub offsets: Range<Offset>,
    /// The object storage may copy the object of the only extent.
    pub is_server_side: bool,
}

/// Plans a round that copies the end of `offsets`. `extents` and the result begin with the newest records.
///
/// Small extents are merged, because readers pay for each object. An object with deleted or later records is cut.
#[must_use]
pub fn plan_copy(
    extents: &[Extent],
    offsets: &Range<Offset>,
    limits: &Limits,
    can_copy: impl Fn(&Extent) -> bool,
) -> Vec<CopyJob> {
    let mut jobs: Vec<CopyJob> = Vec::new();
    for extent in extents {
        let wanted = extent.start.max(offsets.start)..extent.end.min(offsets.end);
        let is_whole = extent.object.is_records() && wanted == (extent.start..extent.end);
        let is_server_side = is_whole && extent.bytes >= limits.block_bytes() as u64 && can_copy(extent);

        if let Some(last) = jobs.last_mut().filter(|last| !last.is_server_side && !is_server_side)
            && last.extents.iter().map(|one| one.bytes).sum::<u64>() + extent.bytes
                <= limits.object_bytes as u64
        {
            last.extents.insert(0, *extent);
            last.offsets.start = wanted.start;
            continue;
        }

        jobs.push(CopyJob { extents: vec![*extent], offsets: wanted, is_server_side });
    }

    let are_consecutive = jobs.windows(2).all(|pair| pair[1].offsets.end == pair[0].offsets.start);
    let reach_the_end = jobs.first().is_none_or(|first| first.offsets.end == offsets.end);
    invariant("copies_leave_no_hole", are_consecutive && reach_the_end);
    jobs
}

/// The restored records that a head still lacks.
#[must_use]
pub fn uncopied_bytes(head: &Head, restored: &RestoredPartition) -> u64 {
    if head.is_complete() || restored.is_local {
        return 0;
    }

    // A page can have both restored and new records.
    let share = |extent: &Extent| {
        let offsets = |end: Offset| u128::try_from(end.0 - extent.start.0).unwrap_or(0);
        (u128::from(extent.bytes) * offsets(extent.end.min(restored.end)) / offsets(extent.end).max(1)) as u64
    };
    restored.bytes.saturating_sub(head.extents.iter().map(share).sum())
}

/// The recent speed of a broker's copies.
#[derive(Debug, Default)]
pub struct CopyRate {
    /// The start, the end and the size of each copy.
    copies: VecDeque<(Mono, Mono, u64)>,
}

impl CopyRate {
    pub fn add(&mut self, began: Mono, now: Mono, bytes: u64) {
        while self.copies.front().is_some_and(|(_, ended, _)| now.since(*ended) > RATE_WINDOW) {
            self.copies.pop_front();
        }
        self.copies.push_back((began, now, bytes));
    }

    /// `None` if nothing was copied recently.
    #[must_use]
    pub fn seconds_for(&self, bytes: u64, now: Mono) -> Option<u64> {
        let recent = || self.copies.iter().filter(|(_, ended, _)| now.since(*ended) <= RATE_WINDOW);
        let elapsed = now.since(recent().map(|(began, ..)| *began).min()?);
        let copied: u64 = recent().map(|(.., bytes)| bytes).sum();

        let millis = (elapsed.as_millis() * u128::from(bytes)).checked_div(copied.into())?;
        u64::try_from(millis.div_ceil(1000)).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ObjectName;
    use klamm_types::{LeaderEpoch, Wall};

    /// Each extent has ten offsets, and the newest ends at 1,000.
    fn plan(sizes: &[u64], offsets: Range<i64>, can_copy: bool) -> Vec<(i64, bool)> {
        let extent = |(index, bytes): (i64, &u64)| Extent {
            object: ObjectName::Records(LeaderEpoch(0), 0),
            start: Offset(990 - 10 * index),
            end: Offset(1000 - 10 * index),
            bytes: *bytes,
            max_timestamp: Wall(0),
            uploaded: Wall(0),
            index_position: *bytes,
            index_length: 1,
        };
        let extents: Vec<_> = (0..).zip(sizes).map(extent).collect();
        let limits = Limits { has_backup: true, object_bytes: 100, interval: Duration::ZERO };

        let jobs = plan_copy(&extents, &(Offset(offsets.start)..Offset(offsets.end)), &limits, |_| can_copy);
        jobs.iter().map(|job| (job.offsets.start.0, job.is_server_side)).collect()
    }

    #[test]
    fn the_store_copies_only_large_objects_that_are_wanted_whole() {
        assert_eq!(plan(&[5, 5, 90, 5], 0..1000, true), [(980, false), (970, true), (960, false)]);
        assert_eq!(plan(&[90; 3], 975..995, true), [(990, false), (980, true), (975, false)]);
        assert_eq!(plan(&[40; 5], 0..1000, false), [(980, false), (960, false), (950, false)]);
    }

    #[test]
    fn the_time_left_follows_the_recent_rate() {
        let at = |seconds| Mono(0).plus(Duration::from_secs(seconds));
        let mut rate = CopyRate::default();
        rate.add(at(0), at(10), 1);
        rate.add(at(100), at(110), 1 << 30);

        assert_eq!(rate.seconds_for(1 << 40, at(110)), Some(10_240));
        assert_eq!(rate.seconds_for(1 << 40, at(200)), None);
    }
}
