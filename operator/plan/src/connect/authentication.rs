//! The authentication of the native workers' REST API. Java's workers have none.
//!
//! People log in with their own credentials, which the workers check at the console's listener. The operator has no
//! password, so it shares a token with the workers. Those of a tenant take only that token: without an authorizer, any
//! user of the Cluster could otherwise use the tenant's Secrets.

use super::{
    Observed, PoolNames, Secrets, Settings, names::SECRETS_FOLDER, secrets, validated::ValidatedPool,
};
use crate::cluster::config::security_config::{mechanism, protocol};
use klamm_operator_api::{AuthenticationType, ListenerStatus, WorkerKind};
use klamm_security::Secret;

const SETTING: &str = "klamm.rest.authentication";

/// Key in the pools' Secret.
pub(super) const TOKEN_FILE: &str = "rest-token";

#[must_use]
pub fn rest_token(secrets: &Secrets, names: &PoolNames) -> Option<Secret<String>> {
    secrets::text(secrets, &names.secrets(), TOKEN_FILE).map(|token| Secret::new(token.to_owned()))
}

/// Adds what the spec does not set.
pub(super) fn configure(pool: &mut ValidatedPool<'_>, observed: &Observed) {
    let token_file = ("klamm.rest.token.file".to_owned(), format!("{SECRETS_FOLDER}/{TOKEN_FILE}"));
    if observed.tenant.is_some() && !pool.config.contains_key(SETTING) {
        pool.config.extend([(SETTING.to_owned(), "token".to_owned()), token_file]);
        return;
    }

    let mut listeners = observed.cluster.status.iter().flat_map(|status| status.listeners.iter().flatten());
    let of_console = listeners.find(|one| Some(&one.name) == observed.console_listener.as_ref());

    // The visitors of a console without a login have no credentials.
    let has_users = |one: &ListenerStatus| one.authentication.unwrap_or_default() != AuthenticationType::None;
    let is_on = match pool.config.get(SETTING) {
        Some(chosen) => !chosen.trim().eq_ignore_ascii_case("none"),
        None => has_users(pool.listener) && of_console.is_none_or(has_users),
    };
    if !is_on || pool.kind != WorkerKind::Native {
        return;
    }

    pool.config.entry(SETTING.to_owned()).or_insert_with(|| "kafka".to_owned());
    pool.config.extend([token_file]);
    let other = of_console.filter(|one| one.name != pool.listener.name && !one.bootstrap_servers.is_empty());
    for (name, value) in other.map(client_settings).unwrap_or_default() {
        pool.config.entry(name).or_insert(value);
    }
}

fn client_settings(listener: &ListenerStatus) -> Settings {
    let authentication = listener.authentication.unwrap_or_default();
    let trusted = listener.certificates.as_ref().map(|all| all.join("\n"));
    let settings = [
        ("bootstrap.servers", Some(listener.bootstrap_servers.as_str())),
        ("security.protocol", Some(protocol(listener.tls == Some(true), authentication))),
        ("sasl.mechanism", mechanism(authentication)),
        ("ssl.truststore.type", trusted.as_ref().map(|_| "PEM")),
        ("ssl.truststore.certificates", trusted.as_deref()),
    ];
    settings
        .into_iter()
        .filter_map(|(name, value)| Some((format!("klamm.rest.client.{name}"), value?.to_owned())))
        .collect()
}
