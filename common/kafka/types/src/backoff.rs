//! Pauses between attempts.

use std::time::Duration;

/// Pauses that double after each failure, up to a limit. It has no clock and no randomness: the caller waits, and adds
/// jitter where it needs some.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    first: Duration,
    max: Duration,
    next: Duration,
}

impl Backoff {
    /// The first pause is `first`, even if `max` is less.
    #[must_use]
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self { first, max, next: first }
    }

    /// Counts a failure, and returns the pause before the next attempt.
    pub fn next_pause(&mut self) -> Duration {
        let pause = self.next;
        self.next = pause.saturating_mul(2).min(self.max);
        pause
    }

    /// Returns to the first pause, after a success.
    pub fn reset(&mut self) {
        self.next = self.first;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_limit_and_start_again_after_a_reset() {
        let check = |first, max, expected: [u128; 5]| {
            let mut backoff = Backoff::new(Duration::from_millis(first), Duration::from_millis(max));
            for _ in 0..2 {
                assert_eq!(expected.map(|_| backoff.next_pause().as_millis()), expected);
                backoff.reset();
            }
        };
        check(20, 100, [20, 40, 80, 100, 100]);
        check(20, 5, [20, 5, 5, 5, 5]);
        check(0, 5, [0; 5]);
    }

    #[test]
    fn long_pauses_do_not_overflow() {
        let mut backoff = Backoff::new(Duration::from_secs(1), Duration::MAX);
        assert_eq!((0..100).map(|_| backoff.next_pause()).max(), Some(Duration::MAX));
    }
}
