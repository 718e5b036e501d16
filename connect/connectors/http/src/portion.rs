//! The number of records in one `put`. Those with the same key are sent one after the other, so a slow receiver would
//! keep a task with many from its commits and from its group.

use std::time::Duration;

/// The time that a `put` should take, unless single requests are slow.
const TARGET: Duration = Duration::from_secs(5);

pub struct Portion {
    pub records: usize,
}

impl Portion {
    pub fn new(batch_size: usize) -> Self {
        Self { records: batch_size.max(2) }
    }

    /// `slowest` is the longest request among these records. Fewer records would not make that one quicker.
    pub fn learn(&mut self, records: usize, took: Duration, slowest: Duration) {
        let allowed = TARGET.max(2 * slowest);
        let fitting = (records as f64 * allowed.div_duration_f64(took)) as usize;

        self.records = match took > allowed {
            true => fitting.max(2),
            false => self.records.max(fitting.min(4 * records)),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the last number of records, and the longest call in seconds. The worker reads at most 500.
    fn settle(latency_millis: u64, keys: usize) -> (usize, u64) {
        let (latency, mut portion, mut longest) = (Duration::from_millis(latency_millis), Portion::new(1), 0);
        for _ in 0..20 {
            let records = portion.records.min(500);
            let took = latency * records.div_ceil(keys) as u32;
            portion.learn(records, took, latency);
            portion.learn(0, Duration::ZERO, Duration::ZERO);
            longest = longest.max(took.as_secs());
        }
        (portion.records.min(500), longest)
    }

    #[test]
    fn a_call_stays_short_and_keeps_requests_in_flight() {
        assert_eq!(settle(20, 256), (500, 0));
        assert_eq!(settle(1000, 1), (5, 5));
        assert_eq!(settle(10_000, 1), (2, 20));
        assert_eq!(settle(10_000, 256), (500, 20));
    }
}
