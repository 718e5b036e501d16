//! The time of the cluster, derived from the wall clocks of several nodes (`docs/internals/clocks.md`).
//!
//! Each clock is kept as its offset from this node's monotonic clock, in milliseconds. A sample therefore stays valid
//! while time passes, and a jump of the own wall clock changes only the own offset.

use crate::mutants;
use klamm_types::{BrokerId, Mono, Now, Wall};
use std::{collections::BTreeMap, ops::RangeInclusive, time::Duration};

/// Clocks that differ by at most this agree.
const TOLERANCE_MS: u64 = 2000;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(30);

/// The wall time of a clock minus this node's monotonic time, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClockOffset(pub i64);

impl ClockOffset {
    #[must_use]
    pub fn of(now: Now) -> Self {
        Self(now.wall.0.saturating_sub(millis(now.mono)))
    }

    #[must_use]
    pub fn agrees_with(self, other: Self) -> bool {
        self.0.abs_diff(other.0) <= TOLERANCE_MS
    }

    /// The time of this clock, or that of `now` if they agree. Right clocks never see the errors of the samples.
    fn correct(self, now: Now) -> Wall {
        if self.agrees_with(Self::of(now)) { now.wall } else { Wall(self.0.saturating_add(millis(now.mono))) }
    }
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    received: Now,
    /// `None` if the peer does not report its clock.
    offset: Option<ClockOffset>,
}

impl Sample {
    /// After a jump of the own clock the machine may have been suspended, and the peer's clock has then jumped too.
    fn precedes_jump(self, now: Now) -> bool {
        !ClockOffset::of(self.received).agrees_with(ClockOffset::of(now))
    }
}

/// What a node knows about the clocks of its peers. Each `now` is a reading of the uncorrected system clock.
#[derive(Debug)]
pub struct ClusterTime {
    /// `None` until the node knows its peers.
    peers: Option<BTreeMap<BrokerId, Option<Sample>>>,
    /// The cluster time at the last change of `peers`. It breaks ties.
    last: ClockOffset,
}

impl ClusterTime {
    /// A sample is off by at most half of its round trip, which must stay within the tolerance.
    pub const ROUND_TRIP_MAX: Duration = Duration::from_millis(2 * TOLERANCE_MS);

    #[must_use]
    pub fn new(now: Now) -> Self {
        Self { peers: None, last: ClockOffset::of(now) }
    }

    /// Sets the nodes whose clocks count. One that has stopped answering keeps its last sample.
    pub fn set_peers(&mut self, now: Now, ids: impl Iterator<Item = BrokerId>) {
        self.peers = Some(ids.map(|id| (id, self.sample(id))).collect());
        self.last = self.offset(now);
    }

    /// A clock that differs is sampled again at each chance, so that its correction is noticed soon.
    #[must_use]
    pub fn is_due(&self, now: Now, peer: BrokerId) -> bool {
        self.sample(peer).is_none_or(|sample| {
            now.mono.since(sample.received.mono) >= SAMPLE_INTERVAL
                || sample.precedes_jump(now)
                || sample.offset.is_some_and(|offset| !offset.agrees_with(ClockOffset::of(now)))
        })
    }

    /// Records the response to a request from the time `sent`. An older version responds without a `time`.
    pub fn record(&mut self, now: Now, peer: BrokerId, sent: Now, time: Option<Wall>) {
        let Some(sample) = self.peers.as_mut().and_then(|peers| peers.get_mut(&peer)) else { return };
        let round_trip = now.mono.since(sent.mono);
        let spans_jump = !ClockOffset::of(sent).agrees_with(ClockOffset::of(now));
        if round_trip > Self::ROUND_TRIP_MAX || spans_jump {
            return;
        }

        let offset = time.map(|wall| ClockOffset::of(Now { mono: sent.mono.plus(round_trip / 2), wall }));
        *sample = Some(Sample { received: now, offset });
        self.last = self.offset(now);
    }

    /// The median of all clocks. Of three or more with one wrong, both medians lie between right clocks. Between two
    /// clocks the time runs on as before, so neither can move it alone.
    #[must_use]
    pub fn offset(&self, now: Now) -> ClockOffset {
        if mutants::StampByOwnClock.active() {
            return ClockOffset::of(now);
        }

        let (lower, upper) = self.medians(now);
        self.last.clamp(lower, upper)
    }

    #[must_use]
    pub fn majority_time(&self, now: Now) -> Wall {
        self.offset(now).correct(now)
    }

    /// The times between the own clock and the median, since either can be the wrong one. Timestamps get the last of
    /// them, so that other clocks can only delay a deletion.
    #[must_use]
    pub fn plausible_times(&self, now: Now) -> RangeInclusive<Wall> {
        let median = self.majority_time(now);
        if mutants::OutvoteOwnClock.active() {
            return median..=median;
        }

        median.min(now.wall)..=median.max(now.wall)
    }

    /// The time for deletions: the latest that the own clock and more than half of all have reached. `None` until a
    /// peer responds.
    #[must_use]
    pub fn expiry_time(&self, now: Now) -> Option<Wall> {
        if mutants::ExpireByOwnClock.active() {
            return Some(now.wall);
        }

        let peers = self.peers.as_ref()?;
        let is_known = peers.is_empty() || peers.values().any(Option::is_some);
        let (lower, _) = self.medians(now);
        let of_majority = lower.correct(now);
        let time = if mutants::OutvoteOwnClock.active() { of_majority } else { of_majority.min(now.wall) };
        is_known.then_some(time)
    }

    /// Milliseconds by which the own clock is ahead of most peers; negative if it is behind. 0 without samples.
    #[must_use]
    pub fn skew_ms(&self, now: Now) -> i64 {
        let own = ClockOffset::of(now);
        medians(self.current_offsets(now).map(|(_, offset)| offset))
            .map_or(0, |(lower, upper)| own.0.saturating_sub(own.clamp(lower, upper).0))
    }

    /// The peers whose clocks differ from the own one, with the milliseconds by which they are ahead. Empty if they are
    /// the majority of all clocks.
    #[must_use]
    pub fn skewed_peers(&self, now: Now) -> Vec<(BrokerId, i64)> {
        let own = ClockOffset::of(now);
        let (agreeing, skewed): (Vec<_>, Vec<_>) =
            self.current_offsets(now).partition(|(_, offset)| offset.agrees_with(own));
        if skewed.len() > agreeing.len() + 1 {
            return Vec::new();
        }

        skewed.into_iter().map(|(id, offset)| (id, offset.0.saturating_sub(own.0))).collect()
    }

    /// The samples that can show a clock to be wrong. The others still delay deletions.
    fn current_offsets(&self, now: Now) -> impl Iterator<Item = (BrokerId, ClockOffset)> {
        self.peers.iter().flatten().filter_map(move |(id, sample)| {
            let sample = sample.filter(|sample| !sample.precedes_jump(now))?;
            Some((*id, sample.offset?))
        })
    }

    fn sample(&self, peer: BrokerId) -> Option<Sample> {
        *self.peers.as_ref()?.get(&peer)?
    }

    fn peer_offsets(&self) -> impl Iterator<Item = ClockOffset> {
        self.peers.iter().flatten().filter_map(|(_, sample)| sample.as_ref()?.offset)
    }

    fn medians(&self, now: Now) -> (ClockOffset, ClockOffset) {
        medians(self.peer_offsets().chain([ClockOffset::of(now)])).expect("there is the own clock")
    }
}

/// The lower and the upper median. They are the same for an odd count.
fn medians(offsets: impl Iterator<Item = ClockOffset>) -> Option<(ClockOffset, ClockOffset)> {
    let mut sorted: Vec<_> = offsets.collect();
    sorted.sort_unstable();

    let last = sorted.len().checked_sub(1)?;
    Some((sorted[last / 2], sorted[sorted.len() / 2]))
}

fn millis(mono: Mono) -> i64 {
    (mono.0 / 1_000_000) as i64
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 86_400_000;
    const PEER: BrokerId = BrokerId(1);

    /// Reads a clock that is `error` milliseconds ahead.
    fn at(second: u64, error: i64) -> Now {
        Now { mono: Mono(second * 1_000_000_000), wall: Wall(100 * DAY + second as i64 * 1000 + error) }
    }

    fn sampled(own: i64, peers: &[i64]) -> ClusterTime {
        let now = at(0, own);
        let mut time = ClusterTime::new(now);
        time.set_peers(now, (1..=peers.len() as i32).map(BrokerId));
        for (id, error) in (1..).zip(peers) {
            time.record(now, BrokerId(id), now, Some(at(0, *error).wall));
        }
        time
    }

    /// `own` has the error of the own clock at the start and after the samples.
    #[track_caller]
    fn check(own: [i64; 2], peers: &[i64], [wall_error, expiry_error, skew]: [i64; 3]) {
        let time = sampled(own[0], peers);
        let now = at(10, own[1]);

        assert_eq!(*time.plausible_times(now).end(), at(10, wall_error).wall);
        assert!(time.plausible_times(now).contains(&now.wall));
        assert_eq!(time.expiry_time(now), Some(at(10, expiry_error).wall));
        assert_eq!(time.skew_ms(now), skew);
    }

    #[test]
    fn one_wrong_clock_of_three_or_more_only_delays_deletions() {
        for wrong in [DAY, -DAY] {
            for count in 2..=4 {
                let mut peers = vec![0; count];
                check([wrong, wrong], &peers, [wrong.max(0), wrong.min(0), wrong]);
                check([0, wrong], &peers, [wrong.max(0), wrong.min(0), 0]);
                assert_eq!(sampled(0, &peers).majority_time(at(1, wrong)), at(1, 0).wall);

                peers[0] = wrong;
                check([0, 0], &peers, [0, 0, 0]);
            }
        }
    }

    #[test]
    fn two_clocks_expire_by_the_earlier() {
        check([0, DAY], &[0], [DAY, 0, 0]);
        check([0, -DAY], &[0], [0, -DAY, 0]);
        check([0, 0], &[DAY], [0, 0, -DAY]);
        check([0, 0], &[-DAY], [0, -DAY, DAY]);
        check([DAY, DAY], &[0], [DAY, 0, DAY]);
        check([DAY, 0], &[0], [0, 0, 0]);
    }

    #[test]
    fn a_single_clock_and_a_small_skew_are_not_corrected() {
        check([0, DAY], &[], [DAY, DAY, 0]);
        check([2000, 2000], &[0, 0], [2000, 2000, 2000]);
        check([2001, 2001], &[0, 0], [2001, 0, 2001]);
    }

    #[test]
    fn nothing_expires_until_a_peer_responds_in_time() {
        let now = at(5, 0);
        let mut time = ClusterTime::new(now);
        assert_eq!(time.expiry_time(now), None);

        time.set_peers(now, [PEER].into_iter());
        time.record(now, PEER, at(0, 0), Some(now.wall));
        assert_eq!(time.expiry_time(now), None);

        time.record(now, PEER, now, None);
        assert_eq!(time.expiry_time(now), Some(now.wall));
    }

    #[test]
    fn a_sample_is_due_by_its_age_or_after_a_jump() {
        let time = sampled(0, &[0]);
        assert_eq!([at(29, 0), at(30, 0), at(1, DAY)].map(|now| time.is_due(now, PEER)), [false, true, true]);
    }

    #[test]
    fn a_wrong_majority_only_delays_deletions() {
        check([0, 0], &[DAY, DAY], [DAY, 0, -DAY]);
        check([0, 0], &[-DAY, -DAY], [0, -DAY, DAY]);
    }

    #[test]
    fn no_clock_is_blamed_after_a_suspend() {
        let mut time = sampled(0, &[0]);
        let now = at(1, DAY);
        time.record(now, PEER, at(1, 0), Some(at(1, 0).wall));

        assert_eq!((time.skew_ms(now), time.skewed_peers(now)), (0, vec![]));
    }

    #[test]
    fn peers_are_blamed_unless_they_are_the_majority() {
        assert_eq!(sampled(0, &[-DAY, 0]).skewed_peers(at(1, 0)), [(PEER, -DAY)]);
        assert_eq!(sampled(0, &[-DAY, -DAY]).skewed_peers(at(1, 0)), []);
    }
}
