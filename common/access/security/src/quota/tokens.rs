//! Quota on changes of partitions by the controller (KIP-599).

use super::{Window, delay, milliseconds};
use klamm_types::Mono;
use std::time::Duration;

/// Tokens of a client. They come at a constant rate and allow a burst, which may exceed them once.
#[derive(Clone, Copy, Debug, Default)]
pub struct TokenBucket {
    /// Tokens and the time of their last update. A new bucket is full.
    state: Option<(f64, i64)>,
}

impl TokenBucket {
    /// Takes tokens, or returns the delay after which the client may try again.
    pub fn take(&mut self, window: Window, limit: f64, tokens: f64, now: Mono) -> Result<(), Duration> {
        let available = self.refill(window, limit, now);
        if available < 0.0 {
            return Err(delay(-available / limit * 1000.0));
        }
        self.spend(window, limit, tokens, now);
        Ok(())
    }

    /// Takes tokens in any case. Returns the delay of the client, for old versions of requests that cannot be refused.
    pub fn charge(&mut self, window: Window, limit: f64, tokens: f64, now: Mono) -> Duration {
        self.spend(window, limit, tokens, now);
        let available = self.refill(window, limit, now);
        if available < 0.0 { delay(-available / limit * 1000.0) } else { Duration::ZERO }
    }

    fn spend(&mut self, window: Window, limit: f64, tokens: f64, now: Mono) {
        let left = self.refill(window, limit, now) - tokens;
        self.state = Some((left.min(largest(window, limit)), milliseconds(now)));
    }

    /// Returns the tokens that are left.
    fn refill(&mut self, window: Window, limit: f64, now: Mono) -> f64 {
        let (now, largest) = (milliseconds(now), largest(window, limit));
        let tokens = self.state.map_or(largest, |(tokens, then)| {
            let seconds = (now - then) as f64 / 1000.0;
            largest.min(tokens + limit * seconds)
        });
        self.state = Some((tokens, now));
        tokens
    }
}

fn largest(window: Window, limit: f64) -> f64 {
    f64::from(window.samples) * f64::from(window.sample_seconds) * limit
}
