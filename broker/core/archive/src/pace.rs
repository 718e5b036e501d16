//! The pace at which a broker reads its logs for uploads.
//!
//! All uploads of a round become due at the same moment, and all brokers have their rounds together. At full speed
//! they would take every core for a while, and producers would wait. So they take turns at a low rate, but only in the
//! first part of the round. A broker with more to upload does the rest at full speed. One with much more has no
//! pace, which would only make its backup older.

use klamm_types::Mono;
use std::time::Duration;

/// Reading, checking and sending this much takes about a tenth of a core.
const BYTES_PER_SECOND: f64 = (32 << 20) as f64;

/// One part in this many of a round is paced. The backup gets older by that time at most.
const PARTS: u32 = 5;

/// A broker that stops waits seven seconds for its last restore point, and that needs the uploads of all brokers.
const PACED_MAX: Duration = Duration::from_secs(2);

/// A round has no pace if that would cover less than one part in this many of its bytes.
const BACKLOG_PARTS: f64 = 4.0;

#[derive(Clone, Copy, Debug, Default)]
pub struct Pace {
    began: Option<Mono>,
    until: Mono,
    next_turn: Mono,
    backlog_bytes: usize,
}

impl Pace {
    /// Somebody waits for a round that comes early, so that one has no pace.
    pub fn begin_round(&mut self, now: Mono, interval: Duration) {
        let is_early = self.began.is_some_and(|began| now.since(began) < interval / 2);
        let paced = if is_early { Duration::ZERO } else { PACED_MAX.min(interval / PARTS) };

        *self = Self { began: Some(now), until: now.plus(paced), next_turn: now, backlog_bytes: 0 };
    }

    /// Counts bytes that this round has to upload.
    pub fn add_backlog(&mut self, bytes: usize) {
        let Some(began) = self.began else { return };
        self.backlog_bytes = self.backlog_bytes.saturating_add(bytes);

        let paced_bytes = self.until.since(began).as_secs_f64() * BYTES_PER_SECOND;
        if self.backlog_bytes as f64 > BACKLOG_PARTS * paced_bytes {
            self.until = began;
        }
    }

    #[must_use]
    pub fn applies(&self, now: Mono) -> bool {
        now < self.until
    }

    /// Counts a read. Returns the time at which its reader may go on.
    pub fn take_turn(&mut self, now: Mono, bytes: usize) -> Mono {
        let turn = self.next_turn.max(now);
        self.next_turn = turn.plus(Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND));

        turn.min(self.until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EIGHTH: usize = 4 << 20;

    fn at(millis: u64) -> Mono {
        Mono(0).plus(Duration::from_millis(millis))
    }

    #[test]
    fn readers_take_turns_only_in_the_first_part_of_a_round() {
        let mut pace = Pace::default();
        assert!(!pace.applies(at(0)));

        pace.begin_round(at(1000), Duration::from_secs(2));
        let turns = [1000, 1000, 1300, 1300, 1300].map(|now| pace.take_turn(at(now), EIGHTH));
        assert_eq!(turns, [1000, 1125, 1300, 1400, 1400].map(at));
        assert_eq!([1399, 1400].map(|now| pace.applies(at(now))), [true, false]);

        // the next round inherits no debt
        pace.take_turn(at(1400), 1 << 30);
        pace.begin_round(at(3000), Duration::from_secs(2));
        assert_eq!(pace.take_turn(at(3000), EIGHTH), at(3000));
    }

    #[test]
    fn a_round_with_a_large_backlog_has_no_pace() {
        let interval = Duration::from_secs(10);
        let mut pace = Pace::default();

        pace.begin_round(at(0), interval);
        pace.add_backlog(200 << 20);
        assert!(pace.applies(at(1)));
        pace.add_backlog(100 << 20);
        assert!(!pace.applies(at(1)));

        pace.begin_round(at(10_000), interval);
        pace.add_backlog(100 << 20);
        assert!(pace.applies(at(10_001)));
    }

    #[test]
    fn a_long_interval_does_not_delay_the_last_point_of_a_broker() {
        let interval = Duration::from_secs(60);
        let mut pace = Pace::default();

        pace.begin_round(at(0), interval);
        assert_eq!([1999, 2000].map(|now| pace.applies(at(now))), [true, false]);

        pace.begin_round(at(1000), interval);
        assert!(!pace.applies(at(1000)));
    }
}
