//! The request of `klamm trace` and its result. Both travel as JSON in DescribeConfigs (docs/internals/health.md).

use super::Stage;
use serde::{Deserialize, Serialize};

/// The name of the resource in the request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TraceQuery {
    pub seconds: u64,
    /// The number of batches in the report.
    pub slowest: u64,
    pub topic: Option<String>,
    /// True if [`Stage::Client`] counts as zero.
    pub without_client: bool,
}

impl TraceQuery {
    pub const SECONDS_MAX: u64 = 600;
    pub const SLOWEST_MAX: u64 = 1000;

    pub fn decode(text: &str) -> Result<Self, String> {
        let query: Self = serde_json::from_str(text).map_err(|error| format!("malformed query: {error}"))?;
        if query.seconds > Self::SECONDS_MAX || query.slowest > Self::SLOWEST_MAX {
            return Err(format!(
                "the limits are {} seconds and {} batches",
                Self::SECONDS_MAX,
                Self::SLOWEST_MAX
            ));
        }
        Ok(query)
    }
}

#[derive(Debug, Default)]
pub struct TraceReport {
    /// The number of all batches in the recording.
    pub batches: u64,
    /// The slowest is the first.
    pub slowest: Vec<BatchTrace>,
}

impl TraceReport {
    /// Returns the config values of the DescribeConfigs response. Each traced record batch is one value, because a string has at most 32 KiB.
    pub fn encode(&self) -> Vec<String> {
        let encode = |batch| serde_json::to_string(batch).expect("it has only numbers and text");
        [self.batches.to_string()].into_iter().chain(self.slowest.iter().map(encode)).collect()
    }

    pub fn decode<'a>(mut values: impl Iterator<Item = &'a str>) -> Option<Self> {
        let batches = values.next()?.parse().ok()?;
        let slowest = values.map(|value| serde_json::from_str(value).ok()).collect::<Option<_>>()?;
        Some(Self { batches, slowest })
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct BatchTrace {
    pub topic: String,
    pub partition: i32,
    /// The offset of the first record. −1 after an error.
    pub offset: i64,
    pub records: i32,
    pub error_code: i16,
    /// The time of the request's first byte.
    pub start_unix_millis: i64,
    pub stage_micros: [u64; Stage::ALL.len()],
}

impl BatchTrace {
    #[must_use]
    pub fn total_micros(&self) -> u64 {
        self.stage_micros.iter().fold(0, |sum, micros| sum.saturating_add(*micros))
    }
}
