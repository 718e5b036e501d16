//! The recent p99 of produce requests. The operator adapts the rate of moves to it.

use klamm_types::Mono;
use parking_lot::{Mutex, MutexGuard};
use std::{collections::BTreeMap, time::Duration};

const WINDOW_NANOS: u64 = 5_000_000_000;

#[derive(Default)]
pub struct RecentLatency(Mutex<Window>);

#[derive(Default)]
struct Window {
    number: u64,
    /// Numbers of requests by their rounded latency in microseconds.
    counts: BTreeMap<u32, u32>,
    previous_p99: Option<u32>,
}

impl RecentLatency {
    pub fn record(&self, now: Mono, latency: Duration) {
        let micros = u32::try_from(latency.as_micros()).unwrap_or(u32::MAX);
        let shift = micros.max(8).ilog2() - 3; // four significant bits bound the size of the map
        *self.window(now).counts.entry(micros >> shift << shift).or_default() += 1;
    }

    /// Returns the p99 of the last complete window, if that had at least 100 requests.
    pub fn p99_micros(&self, now: Mono) -> Option<u32> {
        self.window(now).previous_p99
    }

    fn window(&self, now: Mono) -> MutexGuard<'_, Window> {
        let mut window = self.0.lock();
        let number = now.0 / WINDOW_NANOS;
        if number > window.number {
            let previous_p99 = window.p99().filter(|_| number == window.number + 1);
            *window = Window { number, counts: BTreeMap::new(), previous_p99 };
        }
        window
    }
}

impl Window {
    fn p99(&self) -> Option<u32> {
        let slower = self.counts.values().sum::<u32>() / 100;
        let mut slowest_first = self
            .counts
            .iter()
            .rev()
            .flat_map(|(micros, count)| std::iter::repeat_n(*micros, *count as usize));
        slowest_first.nth(slower as usize).filter(|_| slower > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_p99_is_that_of_the_last_complete_window() {
        for (fast, slow, window, expected) in [
            (198, 2, 1, Some(960)),
            (197, 3, 1, Some(8192)),
            (96, 3, 1, None),
            (197, 3, 0, None),
            (197, 3, 2, None),
        ] {
            let latency = RecentLatency::default();
            (0..fast).for_each(|_| latency.record(Mono(1), Duration::from_millis(1)));
            (0..slow).for_each(|_| latency.record(Mono(1), Duration::from_millis(9)));
            assert_eq!(latency.p99_micros(Mono(window * WINDOW_NANOS + 1)), expected);
        }
    }
}
