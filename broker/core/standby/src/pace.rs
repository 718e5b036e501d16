//! Notices a partition for which the source answers without an error, and without records.
//!
//! Apache Kafka does so when a read of tiered records takes longer than `remote.fetch.max.wait.ms`. It then discards
//! what it has read, so only a smaller read gets through.

use klamm_types::Mono;
use std::time::Duration;

const BYTES_MAX: i32 = 8 << 20;
const BYTES_MIN: i32 = 128 << 10;
const BYTES_STEP: i32 = 16 << 10;

/// Kafka reads tiered records for only one partition of each request, so the others wait for their turn.
const STALLED_AFTER: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug)]
pub struct Pace {
    bytes: i32,
    withheld_since: Option<Mono>,
}

impl Default for Pace {
    fn default() -> Self {
        Self { bytes: BYTES_MAX, withheld_since: None }
    }
}

impl Pace {
    /// The most that the next fetch asks for.
    #[must_use]
    pub fn bytes(self) -> i32 {
        self.bytes
    }

    #[must_use]
    pub fn is_stalled(self, now: Mono) -> bool {
        self.withheld_since.is_some_and(|since| now.since(since) > STALLED_AFTER)
    }

    /// The source has sent records, or has none to send.
    pub fn served(&mut self, has_records: bool) {
        self.withheld_since = None;
        if has_records {
            self.bytes = (self.bytes + BYTES_STEP).min(BYTES_MAX);
        }
    }

    /// The source has records, and has sent none in a response that had room for them.
    pub fn withheld(&mut self, was_slow: bool, now: Mono) {
        self.withheld_since.get_or_insert(now);
        if was_slow {
            self.bytes = (self.bytes / 4).max(BYTES_MIN);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_without_records_gets_smaller_reads_and_is_reported() {
        let at = |seconds| Mono(0).plus(Duration::from_secs(seconds));
        let mut pace = Pace::default();

        pace.withheld(false, at(1));
        assert_eq!(pace.bytes(), BYTES_MAX);
        (2..60).for_each(|second| pace.withheld(true, at(second)));
        assert_eq!(
            (pace.bytes(), pace.is_stalled(at(60)), pace.is_stalled(at(62))),
            (BYTES_MIN, false, true)
        );

        pace.served(true);
        assert!(pace.bytes() > BYTES_MIN && !pace.is_stalled(at(62)));
    }
}
