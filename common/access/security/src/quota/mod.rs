//! Client quotas: the limit that applies to a client, and the delay of a client that exceeds it.

mod entity;
mod limits;
mod rate;
#[cfg(test)]
mod tests;
mod tokens;
mod usage;

use klamm_types::Mono;
use std::time::Duration;

pub use entity::{Entity, InvalidEntity, Name};
pub use limits::{ClientLimits, IpLimits, Limit, Sharers};
pub use rate::Rate;
pub use tokens::TokenBucket;
pub use usage::{ClientUsage, Kind, QuotaClient};

/// The period over which a quota is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// `quota.window.num`.
    pub samples: u32,
    /// `quota.window.size.seconds`.
    pub sample_seconds: u32,
}

impl Default for Window {
    fn default() -> Self {
        Self { samples: 11, sample_seconds: 1 }
    }
}

impl Window {
    /// Longest delay for a quota on request time (`request_percentage`). Other delays are not limited.
    #[must_use]
    pub fn longest_request_delay(self) -> Duration {
        Duration::from_secs(self.sample_seconds.into())
    }

    /// The most that a client can consume at once without a delay.
    #[must_use]
    pub fn largest_value(self, limit: f64) -> f64 {
        limit * f64::from(self.samples.saturating_sub(1)) * f64::from(self.sample_seconds)
    }

    fn sample_ms(self) -> i64 {
        i64::from(self.sample_seconds) * 1000
    }
}

/// Kafka measures quotas in milliseconds.
fn milliseconds(now: Mono) -> i64 {
    i64::try_from(now.0 / 1_000_000).unwrap_or(i64::MAX)
}

/// Rounds a delay to milliseconds. A negative one is zero.
fn delay(milliseconds: f64) -> Duration {
    Duration::from_millis(milliseconds.round() as u64)
}
