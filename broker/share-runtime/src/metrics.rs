//! The counters of deliveries. The broker registers them under their names.

use klamm_share::Counts;
use prometheus_client::metrics::counter::Counter;
use std::sync::Arc;

/// Counters that all share partitions increment.
#[derive(Clone)]
pub struct ShareCounters {
    /// In the order of the fields of [`Counts`].
    pub records: Arc<[Counter; 6]>,
    pub dead_letters: Counter,
    pub incomplete_dead_letters: Counter,
    pub dead_letter_failures: Counter,
}

impl ShareCounters {
    pub(crate) fn add(&self, counts: Counts) {
        let Counts { delivered, accepted, released, rejected, expired, exhausted } = counts;
        let counts = [delivered, accepted, released, rejected, expired, exhausted];
        for (counter, count) in self.records.iter().zip(counts).filter(|(_, count)| *count > 0) {
            counter.inc_by(count);
        }
    }
}
