//! The rules of OTLP for failed requests: which may be repeated, and how long the collector wants the client to wait.

use base64::{Engine as _, engine::general_purpose::STANDARD_NO_PAD};
use http::{
    HeaderMap, StatusCode,
    header::{DATE, RETRY_AFTER},
};
use prost::Message;
use std::{
    fmt::Display,
    time::{Duration, SystemTime},
};
use tonic_types::pb::{RetryInfo, Status};

const RETRIABLE_HTTP: [u16; 4] = [429, 502, 503, 504];

/// `CANCELLED`, `DEADLINE_EXCEEDED`, `ABORTED`, `OUT_OF_RANGE`, `UNAVAILABLE` and `DATA_LOSS`.
const RETRIABLE_GRPC: [u8; 6] = [1, 4, 10, 11, 14, 15];

/// Retriable only with a `RetryInfo`. Without one it can mean that the request is too large.
const RESOURCE_EXHAUSTED: u8 = 8;

/// One wrong response must not end the export until the next restart.
const THROTTLE_MAX: Duration = Duration::from_secs(3600);

pub struct Failure {
    /// Contains no text of the collector, which could repeat a secret header.
    pub reason: String,
    /// The shortest wait before the next request. `None` if this request must not be repeated.
    pub retry_after: Option<Duration>,
}

impl Failure {
    pub fn temporary(reason: impl Display) -> Self {
        Self { reason: reason.to_string(), retry_after: Some(Duration::ZERO) }
    }

    pub fn permanent(reason: impl Display) -> Self {
        Self { reason: reason.to_string(), retry_after: None }
    }
}

impl<E: std::error::Error> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::temporary(error)
    }
}

pub fn check_http_status(status: StatusCode, headers: &HeaderMap, now: SystemTime) -> Result<(), Failure> {
    if status.is_success() {
        return Ok(());
    }
    let wait = retry_after(headers, now).unwrap_or_default().min(THROTTLE_MAX);
    Err(Failure {
        reason: format!("the response has the HTTP status {status}"),
        retry_after: RETRIABLE_HTTP.contains(&status.as_u16()).then_some(wait),
    })
}

/// `Retry-After` is a number of seconds or a date. A date counts from the collector's own `Date`, if it sends one.
fn retry_after(headers: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let text = |name| headers.get(name)?.to_str().ok();
    if let Ok(seconds) = text(RETRY_AFTER)?.parse() {
        return Some(Duration::from_secs(seconds));
    }
    let date = |name| httpdate::parse_http_date(text(name)?).ok();
    date(RETRY_AFTER)?.duration_since(date(DATE).unwrap_or(now)).ok()
}

/// `headers` are the trailers, or the headers of a response without a body.
pub fn check_grpc_status(headers: &HeaderMap) -> Result<(), Failure> {
    let code = headers.get("grpc-status").and_then(|code| code.to_str().ok()?.parse::<u8>().ok());
    let code = code.ok_or_else(|| Failure::permanent("the response has no gRPC status"))?;
    let retry_after = match code {
        0 => return Ok(()),
        RESOURCE_EXHAUSTED => retry_delay(headers),
        _ => RETRIABLE_GRPC.contains(&code).then(|| retry_delay(headers).unwrap_or_default()),
    };
    Err(Failure { reason: format!("the response has the gRPC status {code}"), retry_after })
}

/// The delay of the `RetryInfo` in the details of a status. `None` if there is no `RetryInfo`.
fn retry_delay(headers: &HeaderMap) -> Option<Duration> {
    // gRPC permits Base64 with and without padding.
    let text = headers.get("grpc-status-details-bin")?.to_str().ok()?.trim_end_matches('=');
    let status = Status::decode(STANDARD_NO_PAD.decode(text).ok()?.as_slice()).ok()?;
    let detail = status.details.iter().find(|detail| detail.type_url.ends_with("/google.rpc.RetryInfo"))?;
    let delay = RetryInfo::decode(detail.value.as_slice()).ok()?.retry_delay;
    Some(delay.and_then(|delay| Duration::try_from(delay).ok()).unwrap_or_default().min(THROTTLE_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::engine::general_purpose::STANDARD;

    fn headers(pairs: &[(&str, &str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect()
    }

    #[test]
    fn four_http_statuses_are_repeated_after_the_requested_time() {
        let now = httpdate::parse_http_date("Sat, 01 Aug 2026 10:00:00 GMT").unwrap();
        let check = |status, pairs: &[(&str, &str)], seconds: Option<u64>| {
            let result = check_http_status(StatusCode::from_u16(status).unwrap(), &headers(pairs), now);
            assert_eq!(
                result.unwrap_err().retry_after,
                seconds.map(Duration::from_secs),
                "{status} {pairs:?}"
            );
        };
        for status in 300..600 {
            check(status, &[("retry-after", "90")], matches!(status, 429 | 502..=504).then_some(90));
        }
        let later = ("retry-after", "Sat, 01 Aug 2026 10:02:00 GMT");
        check(503, &[later], Some(120));
        check(503, &[later, ("date", "Sat, 01 Aug 2026 10:01:55 GMT")], Some(5));
        check(503, &[later, ("date", "Sat, 01 Aug 2026 11:00:00 GMT")], Some(0));
        check(429, &[], Some(0));
        check(429, &[("retry-after", "soon")], Some(0));
        check(429, &[("retry-after", &u64::MAX.to_string())], Some(3600));
    }

    /// A `google.rpc.Status` with one detail, whose first field is a duration.
    fn details(kind: &str, seconds: u8) -> Vec<u8> {
        let field = |tag, content: &[u8]| [&[tag, content.len() as u8], content].concat();
        let url = format!("type.googleapis.com/google.rpc.{kind}");
        field(0x1A, &[field(0x0A, url.as_bytes()), field(0x12, &field(0x0A, &[0x08, seconds]))].concat())
    }

    #[test]
    fn grpc_statuses_are_repeated_after_the_delay_of_their_retry_info() {
        let check = |code: u8, details: &str, seconds: Option<u64>| {
            let pairs = [("grpc-status", &*code.to_string()), ("grpc-status-details-bin", details)];
            let retry_after = check_grpc_status(&headers(&pairs)).unwrap_err().retry_after;
            assert_eq!(retry_after, seconds.map(Duration::from_secs), "{code} {details}");
        };
        for code in 1..=17 {
            let is_retriable = matches!(code, 1 | 4 | 10 | 11 | 14 | 15);
            for engine in [STANDARD, STANDARD_NO_PAD] {
                check(
                    code,
                    &engine.encode(details("RetryInfo", 90)),
                    (is_retriable || code == 8).then_some(90),
                );
            }
            for other in ["", "!", &STANDARD.encode(details("QuotaFailure", 90))] {
                check(code, other, is_retriable.then_some(0));
            }
        }
        assert_eq!(check_grpc_status(&HeaderMap::new()).unwrap_err().retry_after, None);
    }
}
