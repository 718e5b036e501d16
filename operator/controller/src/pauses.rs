//! The growing pauses between attempts that fail.

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};
use std::time::Duration;

/// Limits the delay after events that no watch reports, for example when a broker becomes reachable.
const MAX: Duration = Duration::from_secs(32);

/// Pauses that double up to [`MAX`], and never end.
pub(crate) struct Pauses(ExponentialBackoff);

impl Pauses {
    pub(crate) fn starting_at(first: Duration) -> Self {
        Self(ExponentialBuilder::new().with_min_delay(first).with_max_delay(MAX).without_max_times().build())
    }

    pub(crate) fn next_pause(&mut self) -> Duration {
        self.0.next().unwrap_or(MAX)
    }
}
