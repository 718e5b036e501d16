//! The produce gap of a leader change: the time from the last append before it until the new leader commits its first own record.
//!
//! A second gap follows if batches overtake each other on their way to the new leader. The leader then refuses a sequence number, and the
//! producer waits for `retry.backoff.ms`.

use klamm_types::{Mono, Offset};
use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
    time::Duration,
};

/// Only partitions with this many appends within [`BUSY_WITHIN`] count. The gaps of others are pauses of their producers.
const BUSY_APPENDS: usize = 10;
const BUSY_WITHIN: Duration = Duration::from_secs(10);

/// A refused sequence number counts as an effect of the leader change for this long.
const REORDERING_WITHIN: Duration = Duration::from_secs(1);

/// The overtaken batches arrive within this time after the refusal, and the back-off of the refused batch follows them.
const OVERTAKEN_WITHIN: Duration = Duration::from_millis(100);

/// Measures the gaps of one partition.
#[derive(Default)]
pub(super) struct GapTimer {
    /// A ring with the times of the last appends.
    times: [Mono; BUSY_APPENDS],
    appends: usize,
    /// The time of the last leader change, if the partition was busy.
    leader_change: Option<Mono>,
    /// The time of the last refused sequence number that followed this change.
    refusal: Option<Mono>,
    /// The start of each running gap, by the log end at its start.
    running: BTreeMap<Offset, Mono>,
}

impl GapTimer {
    pub fn record_append(&mut self, now: Mono) {
        self.times[self.appends % BUSY_APPENDS] = now;
        self.appends += 1;
    }

    pub fn start(&mut self, now: Mono, log_end: Offset) {
        let is_busy =
            self.appends >= BUSY_APPENDS && now.since(self.times[self.appends % BUSY_APPENDS]) <= BUSY_WITHIN;
        self.leader_change = is_busy.then_some(now);
        self.running.clear();
        if is_busy {
            self.start_at_last_append(log_end);
        }
    }

    pub fn record_refusal(&mut self, now: Mono, log_end: Offset) {
        if self.leader_change.is_some_and(|change| now.since(change) <= REORDERING_WITHIN) {
            self.refusal = Some(now);
            self.start_at_last_append(log_end);
        }
    }

    pub fn record_leader_append(&mut self, now: Mono, log_end: Offset) {
        self.record_append(now);
        if self.refusal.is_some_and(|refusal| now.since(refusal) <= OVERTAKEN_WITHIN) {
            self.start_at_last_append(log_end);
        }
    }

    fn start_at_last_append(&mut self, log_end: Offset) {
        self.running.entry(log_end).or_insert(self.times[(self.appends - 1) % BUSY_APPENDS]);
    }

    /// Returns the longest gap that this high watermark ends.
    pub fn finish(&mut self, now: Mono, high_watermark: Offset) -> Option<Duration> {
        self.running.extract_if(..high_watermark, |_, _| true).map(|(_, start)| now.since(start)).max()
    }
}

/// The produce gaps of all partitions in milliseconds, numbered in the order of their ends. The operator needs only the longest gap since
/// its last request, so a gap replaces all earlier ones that are not longer.
#[derive(Default)]
pub(crate) struct ProduceGaps(Mutex<BTreeMap<u64, u64>>);

impl ProduceGaps {
    pub(super) fn add(&self, gap: Duration) {
        let mut gaps = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (serial, millis) =
            (gaps.last_key_value().map_or(1, |(last, _)| last + 1), gap.as_millis() as u64);
        gaps.retain(|_, earlier| *earlier > millis);
        gaps.insert(serial, millis);
    }

    pub fn all(&self) -> BTreeMap<u64, u64> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_busy_partitions_have_gaps() {
        let at = |millis| Mono::default().plus(Duration::from_millis(millis));
        for (appends, interval, expected) in
            [(10, 100, Some(70)), (25, 1000, Some(70)), (9, 100, None), (25, 1200, None)]
        {
            let (mut timer, last) = (GapTimer::default(), appends * interval);
            (1..=appends).for_each(|number| timer.record_append(at(number * interval)));
            timer.start(at(last + 20), Offset(5));
            assert_eq!(timer.finish(at(last + 30), Offset(5)), None, "these records are the old leader's");
            timer.record_append(at(last + 60));
            assert_eq!(timer.finish(at(last + 70), Offset(6)), expected.map(Duration::from_millis));
            assert_eq!(timer.finish(at(last + 80), Offset(7)), None);
        }
    }

    #[test]
    fn a_refused_sequence_number_after_the_leader_change_starts_another_gap() {
        let at = |millis| Mono::default().plus(Duration::from_millis(millis));
        for (refusal, expected) in [(45, Some(110)), (1025, None)] {
            let mut timer = GapTimer::default();
            (1..=10).for_each(|millis| timer.record_append(at(millis)));
            timer.start(at(20), Offset(5));
            timer.record_append(at(40));
            timer.record_refusal(at(refusal), Offset(6));
            assert_eq!(timer.finish(at(refusal + 5), Offset(6)), Some(Duration::from_millis(refusal - 5)));
            timer.record_append(at(refusal + 100));
            assert_eq!(timer.finish(at(refusal + 105), Offset(7)), expected.map(Duration::from_millis));
        }
    }

    #[test]
    fn the_back_off_may_follow_an_overtaken_batch() {
        let at = |millis| Mono::default().plus(Duration::from_millis(millis));
        let mut timer = GapTimer::default();
        (1..=10).for_each(|millis| timer.record_append(at(millis)));
        timer.start(at(20), Offset(5));
        timer.record_refusal(at(40), Offset(5));
        for (append, log_end, expected) in [(45, 6, Some(40)), (145, 7, Some(105)), (900, 8, None)] {
            timer.record_leader_append(at(append), Offset(log_end));
            assert_eq!(timer.finish(at(append + 5), Offset(log_end)), expected.map(Duration::from_millis));
        }
    }

    #[test]
    fn the_longest_gap_after_each_number_is_kept() {
        let gaps = ProduceGaps::default();
        [50, 900, 20, 300, 300, 10].into_iter().for_each(|millis| gaps.add(Duration::from_millis(millis)));
        assert_eq!(gaps.all(), [(2, 900), (5, 300), (6, 10)].into());
    }
}
