//! Merges and spaces the repairs of one copy, so that frequent cascades cannot keep a database busy. It reads no clock.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A migration has several statements, so a repair waits until none has come for this time.
const QUIET_MS: i64 = 3_000;
const PAUSE_MIN_MS: i64 = 3_000;
/// While causes keep coming, a repair waits for at least this time, and so many usual pauses.
const BUSY_PAUSE_MIN_MS: i64 = 60_000;
const BUSY_PAUSES: i64 = 20;
/// That time before the first repair, whose cost is unknown.
const FIRST_BUSY_PAUSE_MS: i64 = 600_000;
/// A repair that has waited this long fails a health check.
const WAIT_MAX_MS: i64 = 3_600_000;
const RETRY_FIRST_MS: i64 = 2_000;
const RETRY_MAX_MS: i64 = 600_000;

/// That of the last repair.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Cost {
    pub ended_ms: i64,
    pub duration_ms: i64,
    /// The part in which it has waited for the source's database.
    pub reading_ms: i64,
}

impl Cost {
    /// It leaves the source a twentieth of one core, and the copy a third.
    fn pause_ms(self) -> i64 {
        PAUSE_MIN_MS.max(20 * self.reading_ms).max(2 * self.duration_ms)
    }
}

#[derive(Default)]
pub struct Schedule {
    causes: BTreeSet<String>,
    /// The times at which it has seen the first of them, and the latest.
    pub first_ms: i64,
    latest_ms: i64,
    pub failures: u32,
    retry_ms: i64,
    is_stalled: bool,
}

impl Schedule {
    /// Takes the ids of the causes that wait.
    pub fn is_due(&mut self, now_ms: i64, causes: BTreeSet<String>, last: Cost) -> bool {
        if self.causes.is_empty() {
            self.first_ms = now_ms;
        }
        if self.causes != causes {
            self.causes = causes;
            self.latest_ms = now_ms;
        }

        // The clock of another worker may be ahead.
        let is_rested = now_ms - last.ended_ms.min(self.first_ms) >= last.pause_ms();
        let is_quiet = now_ms - self.latest_ms >= QUIET_MS;
        let least = if last.ended_ms == 0 { FIRST_BUSY_PAUSE_MS } else { BUSY_PAUSE_MIN_MS };
        let is_overdue = now_ms - self.first_ms >= least.max(BUSY_PAUSES * last.pause_ms());
        now_ms >= self.retry_ms && ((is_rested && is_quiet) || is_overdue)
    }

    /// True only once, or no acceptance of the notice would last.
    pub fn is_newly_stalled(&mut self, now_ms: i64) -> bool {
        now_ms - self.first_ms >= WAIT_MAX_MS && !std::mem::replace(&mut self.is_stalled, true)
    }

    /// An attempt has cost `duration_ms`, and may have read the whole table.
    pub fn fail(&mut self, now_ms: i64, duration_ms: i64) {
        let backoff = RETRY_MAX_MS.min(RETRY_FIRST_MS << self.failures.min(20));
        self.retry_ms = now_ms + backoff.max(duration_ms * i64::from(self.failures.min(20)));
        self.failures += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the times of the repairs in one hour, each of which reads for a second.
    fn repairs(mut has_cause: impl FnMut(i64) -> bool) -> Vec<i64> {
        let (mut schedule, mut last, mut waiting) = (Schedule::default(), Cost::default(), None);
        let mut times = Vec::new();

        for second in 1000..4600 {
            waiting = has_cause(second).then(|| second.to_string()).or(waiting);
            if let Some(id) = &waiting
                && schedule.is_due(second * 1000, [id.clone()].into(), last)
            {
                times.push(second);
                last = Cost { ended_ms: second * 1000, duration_ms: 2000, reading_ms: 1000 };
                (schedule, waiting) = (Schedule::default(), None);
            }
        }
        times
    }

    #[test]
    fn a_wait_of_an_hour_is_reported_once() {
        let mut schedule = Schedule::default();
        schedule.is_due(1000, ["cause".to_owned()].into(), Cost::default());

        let times = [3_600_999, 3_601_000, 3_602_000];
        assert_eq!(times.map(|now_ms| schedule.is_newly_stalled(now_ms)), [false, true, false]);
    }

    #[test]
    fn repairs_are_merged_and_spaced() {
        assert_eq!(repairs(|second| (2000..2010).contains(&second)), [2012]);
        assert_eq!(repairs(|second| [2000, 2005].contains(&second)), [2003, 2023]);

        assert_eq!(repairs(|_| true)[..2], [1600, 2001]);
        assert_eq!(repairs(|second| second % 5 == 0).len(), 3600 / 20);
    }
}
