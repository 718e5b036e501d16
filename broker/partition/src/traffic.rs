//! The traffic of a partition's clients, for balancing.

use super::Shard;
use klamm_types::{Mono, TopicPartition};

/// Rates are averages over at least this time, so that a short burst moves no partition.
const WINDOW_SECONDS: u64 = 300;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClientBytes {
    pub produced: u64,
    pub consumed: u64,
}

#[derive(Default)]
pub(super) struct TrafficMeter {
    pub window: ClientBytes,
    window_start: Mono,
    rates: Option<ClientBytes>,
}

impl TrafficMeter {
    pub fn new(now: Mono) -> Self {
        Self { window_start: now, ..Self::default() }
    }

    /// Returns the bytes per second of the last complete window.
    fn rates(&mut self, now: Mono) -> Option<ClientBytes> {
        let seconds = now.since(self.window_start).as_secs();
        if seconds >= WINDOW_SECONDS {
            let rates = ClientBytes {
                produced: self.window.produced / seconds,
                consumed: self.window.consumed / seconds,
            };
            *self = Self { rates: Some(rates), ..Self::new(now) };
        }
        self.rates
    }
}

impl Shard {
    /// Returns the bytes per second of the partitions that this broker has led for a whole window.
    pub fn traffic(&mut self) -> Vec<(TopicPartition, ClientBytes)> {
        let now = self.world.clock.now().mono;
        let led = self.partitions.values_mut().filter(|partition| partition.replica.is_leader());
        led.filter_map(|partition| Some((partition.log.name().clone(), partition.traffic.rates(now)?)))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_change_once_per_window() {
        let mut meter = TrafficMeter::default();
        for (second, bytes, expected) in
            [(299, 600, None), (300, 300, Some(3)), (599, 8000, Some(3)), (700, 0, Some(20))]
        {
            meter.window.produced += bytes;
            assert_eq!(meter.rates(Mono(second * 1_000_000_000)).map(|rates| rates.produced), expected);
        }
    }
}
