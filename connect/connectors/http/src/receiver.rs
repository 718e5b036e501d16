//! One attempt at a request.

use crate::{config::Config, keys, login::Login, plan::Request};
use klamm_connect_core::{Key, Problem, Settings};
use klamm_http::{
    Error, StatusCode,
    client::{Client, RequestBuilder, Rules},
    header::{AUTHORIZATION, CONTENT_TYPE, DATE, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER},
};
use std::time::{Duration, SystemTime};
use tokio::time::Instant;

const RECORD_IDS: HeaderName = HeaderName::from_static("klamm-record-ids");
const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

const ANSWER_BYTES_MAX: usize = 64 << 10;
const RETRY_AFTER_MAX: Duration = Duration::from_secs(3600);

pub struct Attempt {
    pub outcome: Result<StatusCode, Error>,
    pub retry_after: Duration,
    pub took: Duration,
}

/// It follows no redirect and takes no proxy from the environment. So it reaches only the hosts that the settings
/// name, and only where the worker itself may connect.
pub fn connect(settings: &Settings) -> Result<Client, Problem> {
    let disk = klamm_world::real::world().disk;
    let tls = klamm_auth::client_tls::config(&settings.below(keys::TLS_PREFIX).0, disk.as_ref())
        .map_err(|cause| Problem::error(format!("{}ssl", keys::TLS_PREFIX), cause))?;
    let limit = |key: &Key| Some(settings.millis(key)).filter(|time| !time.is_zero());

    Ok(Client::new(Rules {
        tls: Some(tls),
        redirects_max: 0,
        uses_proxy: false,
        connect_max: limit(&keys::CONNECT_TIMEOUT),
        idle_max: None,
        request_max: limit(&keys::REQUEST_TIMEOUT),
        answer_bytes_max: Some(ANSWER_BYTES_MAX),
    }))
}

pub fn build(client: &Client, config: &Config, login: &Login, request: &Request) -> RequestBuilder {
    let mut headers = config.targets.constant_headers.clone();
    for (name, value) in &request.target.headers {
        headers.append(name, value.clone());
    }
    headers.extend(login.header().map(|value| (AUTHORIZATION, value.clone())));

    // A batch can have other records after a restart, so it has no key of its own.
    let ids = HeaderValue::try_from(&request.ids).expect("ids are ASCII");
    if request.indexes.len() == 1 {
        headers.entry(IDEMPOTENCY_KEY).or_insert(ids.clone());
    }
    headers.insert(RECORD_IDS, ids);

    let mut builder = client.request(request.target.method.clone(), &request.target.url);
    if !request.contents.is_empty() {
        let (body, media_type) = config.bodies.join(&request.contents);
        headers.entry(CONTENT_TYPE).or_insert(HeaderValue::from_static(media_type));
        builder = builder.body(body);
    }
    builder.headers(headers)
}

pub async fn send(client: &Client, request: RequestBuilder) -> Attempt {
    let begun = Instant::now();
    let (outcome, retry_after) = match client.start(request).await {
        Ok(response) => {
            let answer = (Ok(response.status()), retry_after(response.headers()));
            // Only the status counts. The rest is read so that the connection can be used again.
            let _ = client.read(response).await;
            answer
        }
        Err(error) => (Err(error), None),
    };
    Attempt {
        outcome,
        retry_after: retry_after.unwrap_or_default().min(RETRY_AFTER_MAX),
        took: begun.elapsed(),
    }
}

/// `Retry-After` is a number of seconds or a date. A date counts from the receiver's own `Date`, if it sends one.
pub fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = |name| headers.get(name)?.to_str().ok();
    let date = |name| httpdate::parse_http_date(text(name)?).ok();

    match text(RETRY_AFTER)?.parse() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).ok(),
        Err(_) => date(RETRY_AFTER)?.duration_since(date(DATE).unwrap_or_else(SystemTime::now)).ok(),
    }
}

impl Attempt {
    pub fn status(&self) -> Option<u16> {
        self.outcome.as_ref().ok().map(StatusCode::as_u16)
    }

    pub fn describe(&self, origin: &str) -> String {
        let status = match &self.outcome {
            Err(Error::Timeout) => {
                return format!("{origin} has not answered within {}", keys::REQUEST_TIMEOUT.name);
            }
            Err(error) => return format!("{origin} does not answer: {error}"),
            Ok(status) => status,
        };
        let hint = match status.as_u16() {
            300..=399 => "; the sink follows no redirect, so put the new address into http.api.url",
            401 | 403 => "; check auth.type, its credentials and headers",
            404 | 405 => "; check http.api.url and request.method",
            415 => "; set Content-Type in headers",
            _ => "",
        };
        format!("{origin} answers {status}{hint}")
    }
}
