//! The header `Authorization`: Basic, or OAuth's client credentials grant.

use crate::{
    keys,
    target::{origin_of, parse_headers},
};
use base64::{Engine, prelude::BASE64_STANDARD};
use klamm_connect_core::{Key, Problem, Settings};
use klamm_http::{
    Method,
    client::Client,
    header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue},
};
use serde_json::Value;
use std::time::Duration;
use tokio::time::Instant;

/// The errors of RFC 6749. Any other text of an answer could repeat a secret.
const KNOWN_ERRORS: [&str; 6] = [
    "invalid_request",
    "invalid_client",
    "invalid_grant",
    "unauthorized_client",
    "unsupported_grant_type",
    "invalid_scope",
];

pub struct Login {
    header: Option<HeaderValue>,
    /// The time from which a token counts as expired.
    renewal: Option<Instant>,
    endpoint: Option<TokenEndpoint>,
}

struct TokenEndpoint {
    url: String,
    origin: String,
    headers: HeaderMap,
    form: Vec<(&'static str, String)>,
    property: String,
}

fn basic(user: &str, password: &str) -> HeaderValue {
    let text = format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}")));
    HeaderValue::try_from(text).expect("base64 is ASCII")
}

fn required<'a>(settings: &'a Settings, key: &Key) -> Result<&'a str, Problem> {
    let missing = || {
        Problem::error(key.name, format!("is missing; auth.type={} needs it", settings.choice(&keys::AUTH)))
    };
    Some(settings.text(key)).filter(|text| !text.is_empty()).ok_or_else(missing)
}

impl Login {
    pub fn new(settings: &Settings) -> Result<Self, Problem> {
        let (header, endpoint) = match settings.choice(&keys::AUTH) {
            "BASIC" => (Some(basic(required(settings, &keys::USER)?, settings.text(&keys::PASSWORD))), None),
            "OAUTH2" => (None, Some(TokenEndpoint::new(settings)?)),
            _ => (None, None),
        };
        Ok(Self { header, renewal: None, endpoint })
    }

    pub fn header(&self) -> Option<&HeaderValue> {
        self.header.as_ref()
    }

    pub fn has_tokens(&self) -> bool {
        self.endpoint.is_some()
    }

    pub fn needs_token(&self) -> bool {
        self.has_tokens()
            && (self.header.is_none() || self.renewal.is_some_and(|time| time <= Instant::now()))
    }

    pub fn forget_token(&mut self) {
        self.header.take_if(|_| self.endpoint.is_some());
    }

    /// Fetches a token if it needs one.
    pub async fn refresh(&mut self, client: &Client) -> Result<(), String> {
        let Some(endpoint) = self.endpoint.as_ref().filter(|_| self.needs_token()) else { return Ok(()) };
        let (header, lifetime) = endpoint
            .fetch(client)
            .await
            .map_err(|cause| format!("the token endpoint {} {cause}", endpoint.origin))?;

        self.header = Some(header);
        self.renewal = lifetime.and_then(|lifetime| Instant::now().checked_add(lifetime - lifetime / 5));
        Ok(())
    }
}

impl TokenEndpoint {
    fn new(settings: &Settings) -> Result<Self, Problem> {
        let url = required(settings, &keys::TOKEN_URL)?.to_owned();
        let origin = origin_of(&url).ok_or_else(|| {
            Problem::error(keys::TOKEN_URL.name, "must be a URL such as https://example.com/token")
        })?;
        let id = required(settings, &keys::CLIENT_ID)?;
        let secret = required(settings, &keys::CLIENT_SECRET)?;

        let mut headers = HeaderMap::from_iter(parse_headers(
            settings,
            &keys::TOKEN_HEADERS,
            &keys::TOKEN_HEADER_SEPARATOR,
        )?);
        headers.remove(CONTENT_TYPE);
        headers.entry(ACCEPT).or_insert(HeaderValue::from_static("application/json"));

        let mut form = vec![("grant_type", "client_credentials"), ("scope", settings.text(&keys::SCOPE))];
        form.retain(|(_, value)| !value.is_empty());
        if settings.choice(&keys::CLIENT_MODE) == "url" {
            form.extend([("client_id", id), ("client_secret", secret)]);
        } else {
            headers.insert(AUTHORIZATION, basic(id, secret));
        }

        let form = form.into_iter().map(|(name, value)| (name, value.to_owned())).collect();
        Ok(Self { url, origin, headers, form, property: settings.text(&keys::TOKEN_PROPERTY).to_owned() })
    }

    /// An error continues "the token endpoint …".
    async fn fetch(&self, client: &Client) -> Result<(HeaderValue, Option<Duration>), String> {
        let request = client.request(Method::POST, &self.url).headers(self.headers.clone()).form(&self.form);
        let reply = client.send(request).await.map_err(|error| format!("does not answer: {error}"))?;
        let answer: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
        if !reply.status.is_success() {
            let error = KNOWN_ERRORS.iter().find(|error| answer["error"] == **error);
            return Err(format!(
                "answers {}{}",
                reply.status,
                error.map(|error| format!(": {error}")).unwrap_or_default()
            ));
        }

        let token = answer[&self.property].as_str().filter(|token| !token.is_empty());
        let header = token.and_then(|token| HeaderValue::try_from(format!("Bearer {token}")).ok());
        let header =
            header.ok_or_else(|| format!("answers without a token in {}", keys::TOKEN_PROPERTY.name))?;

        // A token without a useful lifetime is renewed when the receiver refuses it.
        let seconds = answer["expires_in"].as_u64().filter(|seconds| *seconds > 0);
        Ok((header, seconds.map(Duration::from_secs)))
    }
}
