//! The default rate of moves. It starts low and rises while the producers' p99 stays near its value before the moves.

use crate::cluster::{
    Observed,
    status::problem::{age_millis, answers},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_operator_api::AdaptiveRate;
use std::time::Duration;

const MIN_BYTES_PER_SECOND: i64 = 4_000_000;
pub(super) const MAX_BYTES_PER_SECOND: i64 = 50_000_000;

/// Two measuring windows of a broker, so that its last complete window began after the last change.
const CHECK_MILLIS: u64 = 10_000;

const OVERDUE_SECONDS_MAX: u64 = 300;

/// Producers also wait for the network and for `linger.ms`, so they do not notice changes below this latency.
const BASELINE_MIN_MICROS: i64 = 1000;

pub(super) fn next(previous: Option<AdaptiveRate>, observed: &Observed) -> AdaptiveRate {
    let p99 = answers(observed).filter_map(|broker| broker.produce_p99_micros).max().map(i64::from);
    let now = observed.now.clone();
    let Some(previous) = previous else {
        let bytes_per_second = if p99.is_some() { MIN_BYTES_PER_SECOND } else { MAX_BYTES_PER_SECOND };
        return AdaptiveRate { bytes_per_second, baseline_micros: p99, checked_at: now, overdue_at: None };
    };
    if age_millis(observed, &previous.checked_at) < CHECK_MILLIS {
        return previous;
    }
    let is_overdue = previous.overdue_at.as_ref().is_none_or(|time| *time <= now);
    let percent = p99
        .zip(previous.baseline_micros)
        .map(|(p99, baseline)| p99 * 100 / baseline.max(BASELINE_MIN_MICROS));
    let rate = match percent.filter(|_| !is_overdue) {
        Some(175..) => previous.bytes_per_second / 2,
        Some(125..) => previous.bytes_per_second,
        _ => previous.bytes_per_second.saturating_mul(5) / 4,
    };
    let bytes_per_second = rate.clamp(MIN_BYTES_PER_SECOND, MAX_BYTES_PER_SECOND);
    AdaptiveRate { bytes_per_second, checked_at: now, ..previous }
}

/// Returns the deadline after which the rate rises regardless of the latency. New records also use the throttle, so a replica may never catch
/// up at a low rate.
pub(super) fn overdue_at(now: &Time, batch_bytes: u64) -> Option<Time> {
    let seconds = batch_bytes.div_ceil(MIN_BYTES_PER_SECOND.unsigned_abs() / 2).min(OVERDUE_SECONDS_MAX);
    now.0.checked_add(Duration::from_secs(seconds)).ok().map(Time)
}
