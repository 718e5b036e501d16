//! Access tokens for the key of a service account (RFC 7523).

use crate::keys;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use klamm_certificates::SigningKey;
use klamm_connect_api::{Error, Result};
use klamm_connect_core::{Problem, Settings};
use klamm_http::{Method, client::Client};
use serde::Deserialize;
use serde_json::json;
use std::time::{Duration, Instant};

const SCOPE: &str = "https://www.googleapis.com/auth/bigquery";

#[derive(Deserialize)]
struct KeyFile {
    client_email: String,
    private_key: String,
    #[serde(default)]
    private_key_id: String,
    token_uri: String,
}

pub struct Login {
    http: Client,
    file: KeyFile,
    key: SigningKey,
    /// With the time until which it is used.
    token: Option<(String, Instant)>,
}

impl Login {
    /// No message repeats `keyfile`, which may be the key itself.
    pub fn new(settings: &Settings, http: Client) -> Result<Self, Problem> {
        let problem = |message: String| Problem::error(keys::KEY.name, message);
        let given = settings.text(&keys::KEY);
        let bytes = if given.starts_with('{') || settings.choice(&keys::KEY_SOURCE) == "JSON" {
            given.as_bytes().to_vec()
        } else {
            let path = if given.is_empty() {
                std::env::var_os("GOOGLE_APPLICATION_CREDENTIALS")
            } else {
                Some(given.into())
            };
            let path = path.ok_or_else(|| problem(format!("is missing. {}", keys::KEY.doc)))?;
            std::fs::read(path).map_err(|error| problem(format!("the file cannot be read: {error}")))?
        };
        let text = klamm_types::decode_text(&bytes).map_err(|error| problem(error.to_string()))?;
        let file: KeyFile = serde_json::from_str(&text).map_err(|_| {
            problem(
                "is not the key of a service account: JSON with client_email, private_key and token_uri"
                    .to_owned(),
            )
        })?;
        let key = SigningKey::from_pem(file.private_key.as_bytes(), None)
            .map_err(|error| problem(format!("its private_key cannot be used: {error}")))?;
        Ok(Self { http, file, key, token: None })
    }

    pub fn account(&self) -> &str {
        &self.file.client_email
    }

    /// The next call asks for a new token.
    pub fn forget(&mut self) {
        self.token = None;
    }

    pub async fn token(&mut self) -> Result<String> {
        if let Some((token, _)) = self.token.as_ref().filter(|(_, until)| Instant::now() < *until) {
            return Ok(token.clone());
        }
        let form = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"),
            ("assertion", &self.assertion()?),
        ];
        let silent = |error| Error::Retriable(format!("the token endpoint does not answer: {error}"));
        let request = self.http.request(Method::POST, &self.file.token_uri).form(&form);
        let reply = self.http.send(request).await.map_err(silent)?;
        let status = reply.status.as_u16();
        let body: serde_json::Value = serde_json::from_slice(&reply.body).unwrap_or_default();
        let Some(token) = body["access_token"].as_str() else {
            let reason = body["error_description"].as_str().or(body["error"].as_str()).unwrap_or_default();
            let cause = format!("authentication as {} fails with {status} {reason}", self.account());
            return Err(if matches!(status, 400..=404) {
                Error::Fatal(cause)
            } else {
                Error::Retriable(cause)
            });
        };
        let lifetime = Duration::from_secs(body["expires_in"].as_u64().unwrap_or(0).min(3600));
        self.token = Some((token.to_owned(), Instant::now() + lifetime / 2));
        Ok(token.to_owned())
    }

    fn assertion(&self) -> Result<String> {
        let now = jiff::Timestamp::now().as_second();
        let head = json!({"alg": self.key.algorithm(), "typ": "JWT", "kid": self.file.private_key_id});
        let audience = &self.file.token_uri;
        let claims =
            json!({"iss": self.account(), "scope": SCOPE, "aud": audience, "iat": now, "exp": now + 3600});
        let signed = [head, claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature =
            self.key.sign(signed.as_bytes()).map_err(|error| Error::Fatal(format!("keyfile: {error}")))?;
        Ok(format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature)))
    }
}
