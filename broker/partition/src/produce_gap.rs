//! Produce gaps: the times between two commits of a partition, which a steady producer sees as times without an acknowledgement.
//!
//! A new leader does not know the time of the last commit, so its first gap begins at its last append as a follower.

use klamm_types::{Mono, Offset};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};

/// Only partitions with this many appends within [`BUSY_WITHIN`] count. The gaps of others are pauses of their producers.
const BUSY_APPENDS: usize = 10;
const BUSY_WITHIN: Duration = Duration::from_secs(10);

/// A longer time without a batch is a pause of the producers, unless they wait for the broker. A shorter one counts, because the
/// broker or its machine may have stalled.
const IDLE_MAX: Duration = Duration::from_millis(250);

/// A producer sends a refused batch again within this time: the default of `retry.backoff.max.ms`, plus a margin.
const BACK_OFF_MAX: Duration = Duration::from_millis(1200);

/// Shorter gaps are not reported, so that most commits do not take the lock of [`ProduceGaps`].
const REPORTED_MIN: Duration = Duration::from_millis(10);

/// Measures the gaps of one partition.
#[derive(Default)]
pub(super) struct GapTimer {
    /// A ring with the times of the last appends.
    times: [Mono; BUSY_APPENDS],
    appends: usize,
    /// The log end when this broker became the leader. `None` if the timer is stopped.
    first_own_offset: Option<Offset>,
    /// The start of the running gap. `None` if the partition is not busy.
    gap_start: Option<Mono>,
    /// True if this leader has committed own records, and no record waits for its commit.
    is_idle: bool,
    /// Producers may wait with a refused or held batch until this time.
    retries_until: Mono,
}

impl GapTimer {
    pub fn start(&mut self, now: Mono, log_end: Offset) {
        self.first_own_offset = Some(log_end);
        self.gap_start = self.is_busy(now).then(|| self.times[(self.appends - 1) % BUSY_APPENDS]);
        self.is_idle = false;
    }

    pub fn stop(&mut self) {
        self.first_own_offset = None;
    }

    pub fn record_append(&mut self, now: Mono) {
        self.skip_pause(now);
        self.is_idle = false;
        self.times[self.appends % BUSY_APPENDS] = now;
        self.appends += 1;
    }

    /// Records that the leader refuses a batch, or holds batches back until a later time.
    pub fn record_delay(&mut self, now: Mono, until: Mono) {
        self.skip_pause(now);
        self.retries_until = self.retries_until.max(until.plus(BACK_OFF_MAX));
    }

    /// Returns the gap that this high watermark ends.
    pub fn record_commit(&mut self, now: Mono, high_watermark: Offset, log_end: Offset) -> Option<Duration> {
        if high_watermark <= self.first_own_offset? {
            return None;
        }
        let gap = self.gap_start.map(|start| now.since(start));
        self.gap_start = self.is_busy(now).then_some(now);
        self.is_idle = high_watermark >= log_end;
        gap.filter(|gap| *gap >= REPORTED_MIN)
    }

    fn is_busy(&self, now: Mono) -> bool {
        self.appends >= BUSY_APPENDS && now.since(self.times[self.appends % BUSY_APPENDS]) <= BUSY_WITHIN
    }

    fn skip_pause(&mut self, now: Mono) {
        if self.is_idle
            && now > self.retries_until
            && let Some(start) = self.gap_start.as_mut().filter(|start| now.since(**start) > IDLE_MAX)
        {
            *start = now;
        }
    }
}

/// The produce gaps of all partitions in milliseconds, numbered in the order of their ends. The operator needs only the longest gap since
/// its last request, so a gap replaces all earlier ones that are not longer.
#[derive(Default)]
pub struct ProduceGaps(Mutex<BTreeMap<u64, u64>>);

impl ProduceGaps {
    pub(super) fn add(&self, gap: Duration) {
        let mut gaps = self.0.lock();
        let (serial, millis) =
            (gaps.last_key_value().map_or(1, |(last, _)| last + 1), gap.as_millis() as u64);
        gaps.retain(|_, earlier| *earlier > millis);
        gaps.insert(serial, millis);
    }

    pub fn all(&self) -> BTreeMap<u64, u64> {
        self.0.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Mono {
        Mono::default().plus(Duration::from_millis(millis))
    }

    fn commit(timer: &mut GapTimer, millis: u64, high_watermark: i64, log_end: i64) -> Option<u128> {
        timer.record_commit(at(millis), Offset(high_watermark), Offset(log_end)).map(|gap| gap.as_millis())
    }

    /// Returns the timer of a busy leader that has committed all records, up to offset 6, at 2,000 ms.
    fn idle_leader() -> GapTimer {
        let mut timer = GapTimer::default();
        timer.start(at(0), Offset(0));
        (1990..2000).for_each(|millis| timer.record_append(at(millis)));
        assert_eq!(commit(&mut timer, 2000, 6, 6), None);
        timer
    }

    #[test]
    fn a_leader_change_is_a_gap_of_busy_partitions() {
        for (appends, interval, expected) in
            [(10, 100, Some(770)), (25, 1000, Some(770)), (9, 100, None), (25, 1200, None)]
        {
            let (mut timer, last) = (GapTimer::default(), appends * interval);
            (1..=appends).for_each(|number| timer.record_append(at(number * interval)));
            timer.start(at(last + 20), Offset(5));
            assert_eq!(commit(&mut timer, last + 30, 5, 5), None, "these records are the old leader's");
            timer.record_append(at(last + 760));
            assert_eq!(commit(&mut timer, last + 770, 6, 6), expected);
        }
    }

    #[test]
    fn a_pause_of_the_producers_is_no_gap() {
        for (append, end, expected) in
            [(2005, 2007, None), (2060, 2062, Some(62)), (2251, 2253, None), (3000, 3400, Some(400))]
        {
            let mut timer = idle_leader();
            timer.record_append(at(append));
            assert_eq!(commit(&mut timer, end, 7, 7), expected, "the append is at {append} ms");
        }
    }

    #[test]
    fn the_wait_for_a_follower_is_a_gap() {
        let mut timer = idle_leader();
        [2005, 2006].into_iter().for_each(|millis| timer.record_append(at(millis)));
        assert_eq!(commit(&mut timer, 2008, 7, 8), None);
        timer.record_append(at(4000));
        assert_eq!(commit(&mut timer, 5008, 9, 9), Some(3000));
    }

    #[test]
    fn the_back_off_after_a_refusal_is_a_gap() {
        for (refusals, append, expected) in [
            (&[2010][..], 2410, Some(415)),
            (&[2010, 3000, 4000], 5000, Some(3005)),
            (&[2010], 60_000, None),
            (&[9000], 9400, Some(405)),
        ] {
            let mut timer = idle_leader();
            refusals.iter().for_each(|millis| timer.record_delay(at(*millis), at(*millis)));
            timer.record_append(at(append));
            assert_eq!(commit(&mut timer, append + 5, 7, 7), expected, "the refusals are at {refusals:?} ms");
        }
    }

    #[test]
    fn the_back_off_may_follow_an_overtaken_batch() {
        let mut timer = idle_leader();
        timer.record_delay(at(2002), at(2002));
        for (append, log_end, expected) in [(2004, 7, None), (2324, 8, Some(320)), (4000, 9, None)] {
            timer.record_append(at(append));
            assert_eq!(commit(&mut timer, append + 2, log_end, log_end), expected);
        }
    }

    #[test]
    fn a_cancelled_hand_over_is_a_gap() {
        let mut timer = idle_leader();
        timer.record_delay(at(2002), at(7000));
        timer.record_append(at(7001));
        assert_eq!(commit(&mut timer, 7003, 7, 7), Some(5003));
    }

    #[test]
    fn a_follower_has_no_gaps() {
        let mut timer = idle_leader();
        timer.stop();
        timer.record_append(at(2050));
        assert_eq!(commit(&mut timer, 2500, 7, 7), None);
    }

    #[test]
    fn the_longest_gap_after_each_number_is_kept() {
        let gaps = ProduceGaps::default();
        [50, 900, 20, 300, 300, 10].into_iter().for_each(|millis| gaps.add(Duration::from_millis(millis)));
        assert_eq!(gaps.all(), [(2, 900), (5, 300), (6, 10)].into());
    }
}
