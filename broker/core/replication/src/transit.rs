//! The decisions of replication through a bucket: how often a follower gets records, and when a broker leaves a failing
//! bucket alone (`docs/internals/replication.md`).

use klamm_types::Mono;
use std::time::Duration;

/// A follower gets records at most this often. Without it, fast responses would be small, small ones would not be worth
/// an object, and so they would stay fast.
pub const PACE: Duration = Duration::from_millis(250);

/// The limit for the upload of a response's objects, and for their download.
pub const TRANSFER_MAX: Duration = Duration::from_secs(1);

/// The time by which the bucket can delay a follower's next fetch.
pub const DELAY_MAX: Duration = TRANSFER_MAX.saturating_mul(2);

const FAILURES_MAX: u32 = 3;
const SUSPENSION: Duration = Duration::from_secs(30);

/// Under load, the next attempt follows a suspension at once. A longer silence means that nothing needs the bucket.
const FORGOTTEN_AFTER: Duration = SUSPENSION.saturating_mul(2);

/// The time at which a follower wants its next records.
#[derive(Clone, Copy, Debug, Default)]
pub struct Pace {
    next: Mono,
}

impl Pace {
    /// The time for which the leader holds records back, for a request that is sent now.
    #[must_use]
    pub fn delay(self, now: Mono) -> Duration {
        self.next.since(now)
    }

    /// Notes that a request has brought records. The interval begins when the leader may have read them, so that the
    /// transfer is a part of it. A leader that sends directly does not wait for the planned time.
    pub fn record_delivery(&mut self, requested: Mono, now: Mono) {
        self.next = self.next.max(requested).min(now).plus(PACE);
    }
}

/// The recent transfers of a broker in one direction.
#[derive(Clone, Debug, Default)]
pub struct Attempts {
    /// One bit for each of the last attempts, which is set if it failed. The lowest is the latest.
    failures: u16,
    last_failure: Option<(Mono, String)>,
}

impl Attempts {
    pub fn record_success(&mut self) {
        self.failures <<= 1;
    }

    pub fn record_failure(&mut self, now: Mono, cause: String) {
        if self.failure_within(now, FORGOTTEN_AFTER).is_none() {
            self.failures = 0;
        }

        self.failures = self.failures << 1 | 1;
        self.last_failure = Some((now, cause));
    }

    /// Returns true while records take the network without an attempt, because each attempt can cost a second.
    #[must_use]
    pub fn is_suspended(&self, now: Mono) -> bool {
        self.failures.trailing_ones() >= FAILURES_MAX && self.failure_within(now, SUSPENSION).is_some()
    }

    /// Returns the last cause if so many attempts fail that it costs money, also if they do not fail in a row.
    #[must_use]
    pub fn trouble(&self, now: Mono) -> Option<&str> {
        self.failure_within(now, FORGOTTEN_AFTER).filter(|_| self.failures.count_ones() >= FAILURES_MAX)
    }

    fn failure_within(&self, now: Mono, time: Duration) -> Option<&str> {
        let (at, cause) = self.last_failure.as_ref()?;
        (now.since(*at) < time).then_some(cause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Mono {
        Mono(millis * 1_000_000)
    }

    #[test]
    fn the_transfer_is_part_of_the_interval() {
        let mut pace = Pace::default();
        assert_eq!(pace.delay(at(1000)), Duration::ZERO);

        pace.record_delivery(at(1000), at(1005));
        assert_eq!(pace.delay(at(1010)), Duration::from_millis(240));
        assert_eq!(pace.delay(at(1300)), Duration::ZERO);

        // The leader has held this request until 1250.
        pace.record_delivery(at(1010), at(1255));
        assert_eq!(pace.delay(at(1260)), Duration::from_millis(240));
    }

    #[test]
    fn early_records_do_not_add_up_to_a_long_delay() {
        let mut pace = Pace::default();
        (0..1000).for_each(|millis| pace.record_delivery(at(millis), at(millis + 1)));

        assert_eq!(pace.delay(at(1000)), PACE);
    }

    /// `history` has a letter for each second: `x` for a failure, `o` for a success, and a dot for no attempt.
    fn check(history: &str, is_suspended: bool, has_trouble: bool) {
        let mut attempts = Attempts::default();
        let mut now = at(0);
        for letter in history.chars() {
            match letter {
                'x' => attempts.record_failure(now, "down".to_owned()),
                'o' => attempts.record_success(),
                _ => {}
            }
            now = now.plus(Duration::from_secs(1));
        }

        let state = (attempts.is_suspended(now), attempts.trouble(now).is_some());
        assert_eq!(state, (is_suspended, has_trouble), "{history}");
    }

    #[test]
    fn failures_suspend_the_bucket_and_are_reported() {
        let pause = |seconds| ".".repeat(seconds);

        check("ooxx", false, false);
        check("oxxx", true, true);
        check("xoxoxo", false, true);
        check(&format!("xxx{}", pause(30)), false, true);
        check(&format!("xxx{}x", pause(30)), true, true);
        check(&format!("xxx{}{}", pause(30), "o".repeat(14)), false, false);
        check(&format!("xxx{}", pause(60)), false, false);
        check(&format!("xx{}x", pause(60)), false, false);
    }
}
