//! OAuth client credentials for a schema registry, with the settings `bearer.auth.*` of Confluent's clients.

use crate::session::{Options, parse_login};
use klamm_client::{Login, Mechanism};
use klamm_settings::keys;
use std::collections::BTreeMap;

pub const TOKEN_URL: &str = "bearer.auth.issuer.endpoint.url";

/// Confluent's settings, each with Kafka's setting of the same meaning.
pub const SETTINGS: [(&str, &str); 4] = [
    (TOKEN_URL, keys::SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL.name),
    ("bearer.auth.client.id", keys::SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_ID.name),
    ("bearer.auth.client.secret", keys::SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_SECRET.name),
    (SCOPE, keys::SASL_OAUTHBEARER_SCOPE.name),
];

const SCOPE: &str = "bearer.auth.scope";

/// Returns `None` if the settings name no token endpoint.
///
/// # Errors
/// The reason, without the secret.
pub fn parse(pairs: &BTreeMap<String, String>) -> Result<Option<Login>, String> {
    let get = |name: &str| pairs.get(name).map(|value| value.trim()).filter(|value| !value.is_empty());
    let Some(url) = get(TOKEN_URL) else { return Ok(None) };

    // With `file:`, a connector could send any file of its worker to a registry of its choice.
    if !url.starts_with("https://") && !url.starts_with("http://") {
        return Err(format!("{TOKEN_URL} must begin with https:// or http://"));
    }

    let mut translated = BTreeMap::new();
    for (name, of_kafka) in SETTINGS {
        match get(name) {
            Some(value) => _ = translated.insert(of_kafka.to_owned(), value.to_owned()),
            None if name == SCOPE => {}
            None => return Err(format!("{TOKEN_URL} needs {name}")),
        }
    }
    parse_login(Mechanism::OAuthBearer, Options::Client(&translated)).map(Some)
}
