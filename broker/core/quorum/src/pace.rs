//! Timeouts that follow the speed of the network and of the disks (ADR 9).
//!
//! Only work that has ended is measured. A node that never answers may be dead, and must not delay its own replacement.

use crate::{Quorum, Role, Timeouts, mutants};
use klamm_types::Mono;
use std::time::Duration;

/// A timeout is at least this many times the longest recent delay. A step of the protocol has up to two delays: a
/// candidate waits for a voter's answer, and that voter then waits for the new leader's disk.
const DELAYS_PER_TIMEOUT: u32 = 3;

/// Longer delays are stalls, and say no more about the next operation than this one.
const DELAY_MAX: Duration = Duration::from_secs(5);

/// A delay counts until this many newer ones of its kind are known, and for this many times its own length.
const RECENT: usize = 8;

/// Short delays count for this long, which covers an election.
const RECENT_MIN: Duration = Duration::from_secs(2);

/// Epochs without a working leader that do not lengthen the timeouts. Split votes are normal.
const FREE_EPOCHS: u32 = 2;

/// Each further epoch doubles the configured timeouts, this many times at most.
const DOUBLINGS_MAX: u32 = 4;

/// The measured duration of work that has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delay {
    /// This node has waited for its disk, and has handled no events meanwhile.
    Disk(Duration),
    /// Another node has accepted a connection, or answered a request. The maximum wait of a fetch is subtracted.
    Response(Duration),
}

/// The last delays of one kind, each with the time until which it counts.
#[derive(Clone, Copy, Debug, Default)]
struct RecentDelays([(Duration, Mono); RECENT]);

impl RecentDelays {
    fn record(&mut self, now: Mono, delay: Duration) {
        let delay = delay.min(DELAY_MAX);
        self.0.rotate_right(1);
        self.0[0] = (delay, now.plus(RECENT_MIN.max(delay * RECENT as u32)));
    }

    fn longest(&self, now: Mono) -> Duration {
        self.0.iter().filter(|(_, until)| now < *until).map(|(delay, _)| *delay).max().unwrap_or_default()
    }

    /// The shorter of the last two delays, however old they are. One stall does not raise it.
    fn lasting(&self) -> Duration {
        self.0[0].0.min(self.0[1].0)
    }
}

/// What a node knows about the speed of its cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    pub configured: Timeouts,
    disk: RecentDelays,
    responses: RecentDelays,
    /// Epochs that this node has entered since it last had a working leader.
    pub failed_epochs: u32,
}

impl Pace {
    pub fn new(configured: Timeouts) -> Self {
        Self {
            configured,
            disk: RecentDelays::default(),
            responses: RecentDelays::default(),
            failed_epochs: 0,
        }
    }

    fn record(&mut self, now: Mono, delay: Delay) {
        match delay {
            Delay::Disk(took) => self.disk.record(now, took),
            Delay::Response(took) => self.responses.record(now, took),
        }
    }

    /// A disk that was slow when it was last used still counts, because an idle cluster does not write its metadata
    /// log. The next commit would otherwise block the leader for longer than its followers wait.
    pub fn delay(&self, now: Mono) -> Duration {
        self.disk.longest(now).max(self.disk.lasting()).max(self.responses.longest(now))
    }

    /// Like [`Self::delay`], without a single stall. A leader sends few requests, so no newer responses replace one
    /// that has waited for the end of an outage.
    fn lasting_delay(&self, now: Mono) -> Duration {
        let response = self.responses.lasting().min(self.responses.longest(now));

        self.disk.lasting().max(response)
    }

    /// The timeouts at this time. With short delays and a working leader they are the configured ones.
    pub fn timeouts(&self, now: Mono) -> Timeouts {
        if mutants::FixedQuorumTimeouts.active() {
            return self.configured;
        }
        let Timeouts { election, fetch, backoff_max, fetch_wait, .. } = self.configured;
        let growth = 1 << self.failed_epochs.saturating_sub(FREE_EPOCHS).min(DOUBLINGS_MAX);
        let delay = self.delay(now);
        Timeouts {
            election: (election * growth).max(delay * DELAYS_PER_TIMEOUT),
            fetch: (fetch * growth).max(fetch_wait + delay * DELAYS_PER_TIMEOUT),
            // candidates split the votes again if they start within one round trip
            backoff_max: (backoff_max * growth).max(delay * 2),
            ..self.configured
        }
    }
}

impl Quorum {
    /// Replaces the configured timeouts. A running timer keeps its end.
    pub fn set_timeouts(&mut self, timeouts: Timeouts) {
        self.pace.configured = timeouts;
    }

    /// Learns a delay, and extends the running timer by what it would have been longer with this knowledge.
    pub(crate) fn record_delay(&mut self, now: Mono, delay: Delay) {
        let before = self.timeouts;
        self.pace.record(now, delay);
        self.timeouts = self.pace.timeouts(now);
        let growth = match &self.role {
            // these timers wait for no other node
            Role::Follower if self.fetcher.resigned => Duration::ZERO,
            Role::Prospective(campaign) | Role::Candidate(campaign) if campaign.lost => Duration::ZERO,
            Role::Follower => self.timeouts.fetch.saturating_sub(before.fetch),
            _ => self.timeouts.election.saturating_sub(before.election),
        };
        // A request is sent only after the disk has what it names, so this time is not the other node's silence.
        let own = match delay {
            Delay::Disk(took) if !mutants::FixedQuorumTimeouts.active() => took,
            _ => Duration::ZERO,
        };
        self.timer = self.timer.plus(growth + own);
    }

    /// The time that one response or one sync may take at present.
    #[must_use]
    pub fn expected_delay(&self, now: Mono) -> Duration {
        self.pace.delay(now)
    }

    /// The time that both of the last two responses or syncs have taken. It is at most [`Self::expected_delay`].
    #[must_use]
    pub fn lasting_delay(&self, now: Mono) -> Duration {
        self.pace.lasting_delay(now)
    }

    /// A leader has committed a record of the present epoch, and this node is that leader or hears from it.
    #[must_use]
    pub fn has_working_leader(&self) -> bool {
        match &self.role {
            Role::Leader(leader) => leader.high_watermark.is_some(),
            Role::Follower => self.fetcher.is_served(),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn millis(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    /// `delays` have their time in milliseconds. `expected` are the election timeout, fetch timeout and backoff.
    #[track_caller]
    fn check(delays: &[(u64, Delay)], failed_epochs: u32, at: u64, expected: [u64; 3]) {
        let configured = Timeouts::new(millis(300), millis(600), millis(200), millis(20));
        let mut pace = Pace { failed_epochs, ..Pace::new(configured) };
        delays.iter().for_each(|(at, delay)| pace.record(Mono(0).plus(millis(*at)), *delay));
        let timeouts = pace.timeouts(Mono(0).plus(millis(at)));
        assert_eq!([timeouts.election, timeouts.fetch, timeouts.backoff_max], expected.map(millis));
    }

    const CONFIGURED: [u64; 3] = [300, 600, 200];

    #[test]
    fn delays_of_up_to_100_ms_change_nothing() {
        check(&[], 0, 0, CONFIGURED);
        check(&[(0, Delay::Disk(millis(100))), (0, Delay::Response(millis(100)))], 0, 1, CONFIGURED);
    }

    #[test]
    fn timeouts_follow_the_longest_recent_delay() {
        check(&[(0, Delay::Response(millis(300))), (1, Delay::Response(millis(1)))], 0, 2, [900, 1100, 600]);
        check(&[(0, Delay::Disk(millis(1000))), (1, Delay::Response(millis(300)))], 0, 2, [3000, 3200, 2000]);
        check(&[(0, Delay::Disk(millis(3_600_000)))], 0, 2, [15_000, 15_200, 10_000]);
    }

    #[test]
    fn a_stall_is_forgotten() {
        let stall = (0, Delay::Response(millis(1000)));
        check(&[stall], 0, 7999, [3000, 3200, 2000]);
        check(&[stall], 0, 8000, CONFIGURED);
        check(&[&[stall][..], &[(1, Delay::Response(millis(1))); RECENT]].concat(), 0, 2, CONFIGURED);
    }

    #[test]
    fn a_slow_disk_is_remembered_until_it_is_fast() {
        let (slow, fast) = ((0, Delay::Disk(millis(1000))), (0, Delay::Disk(millis(1))));
        check(&[slow, slow], 0, 3_600_000, [3000, 3200, 2000]);
        check(&[fast, slow], 0, 3_600_000, CONFIGURED);
        check(&[slow, slow, fast], 0, 3_600_000, CONFIGURED);
    }

    #[test]
    fn only_a_repeated_delay_is_lasting() {
        let lasting = |kind: fn(Duration) -> Delay, delays: [u64; 2], at| {
            let mut pace = Pace::new(Timeouts::new(millis(300), millis(600), millis(200), millis(20)));
            for delay in delays {
                pace.record(Mono(0), kind(millis(delay)));
            }

            pace.lasting_delay(Mono(0).plus(millis(at))).as_millis()
        };

        for kind in [Delay::Response, Delay::Disk] {
            assert_eq!(lasting(kind, [1800, 1], 0), 1);
            assert_eq!(lasting(kind, [1, 1800], 0), 1);
            assert_eq!(lasting(kind, [900, 1000], 0), 900);
        }

        assert_eq!(lasting(Delay::Response, [900, 1000], 8000), 0);
        assert_eq!(lasting(Delay::Disk, [900, 1000], 8000), 900);
    }

    #[test]
    fn timeouts_double_with_each_failed_epoch_after_the_second() {
        check(&[], 2, 0, CONFIGURED);
        check(&[], 3, 0, [600, 1200, 400]);
        check(&[], u32::MAX, 0, [4800, 9600, 3200]);
    }
}
