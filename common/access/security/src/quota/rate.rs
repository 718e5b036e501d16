//! Rate of a client within a window of samples.

use super::{Window, delay, milliseconds};
use klamm_types::Mono;
use std::time::Duration;

/// Rate of a client, as Kafka's metrics compute it: the sum of all samples, divided by their age. A window is at least as long as all
/// samples but one, so that the first values do not count as a high rate.
#[derive(Clone, Debug, Default)]
pub struct Rate {
    samples: Vec<Sample>,
    /// Index of the sample that receives values.
    current: usize,
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    sum: f64,
    start: i64,
    last_value: i64,
}

impl Sample {
    fn new(now: i64) -> Self {
        Self { sum: 0.0, start: now, last_value: now }
    }
}

impl Rate {
    /// Adds a value, for example a number of bytes. A negative value takes back an earlier one.
    pub fn record(&mut self, window: Window, value: f64, now: Mono) {
        let now = milliseconds(now);
        if self.samples.is_empty() {
            self.samples.push(Sample::new(now));
        }
        if now - self.samples[self.current].start >= window.sample_ms() {
            self.advance(window, now);
        }
        let sample = &mut self.samples[self.current];
        sample.sum += value;
        sample.last_value = now;
    }

    /// Delay that lowers the rate to `limit`, which must be positive.
    #[must_use]
    pub fn delay(&mut self, window: Window, limit: f64, now: Mono) -> Duration {
        let length = self.length(window, milliseconds(now)) as f64;
        let rate = self.samples.iter().map(|sample| sample.sum).sum::<f64>() / (length / 1000.0);
        if rate <= limit { Duration::ZERO } else { delay((rate - limit) / limit * length) }
    }

    /// Starts the next sample. There is one more than the window has, since the oldest one is only partly in the window.
    fn advance(&mut self, window: Window, now: i64) {
        self.current = (self.current + 1) % (window.samples as usize + 1);
        match self.samples.get_mut(self.current) {
            Some(oldest) => *oldest = Sample::new(now),
            None => {
                self.current = self.samples.len();
                self.samples.push(Sample::new(now));
            }
        }
    }

    /// Length of the window in milliseconds. Drops old samples first.
    fn length(&mut self, window: Window, now: i64) -> i64 {
        let longest = i64::from(window.samples) * window.sample_ms();
        for sample in self.samples.iter_mut().filter(|sample| now - sample.last_value >= longest) {
            *sample = Sample::new(now);
        }
        let elapsed = now - self.samples.iter().map(|sample| sample.start).min().unwrap_or(now);
        let missing = i64::from(window.samples) - 1 - elapsed / window.sample_ms();
        (elapsed + missing.max(0) * window.sample_ms()).max(1)
    }
}
