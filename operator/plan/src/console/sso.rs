//! `spec.console.oidc` as client settings, for the pod and for `klamm up`.

use crate::{cluster::config::security_config::values_of, connect::Settings};
use klamm_operator_api::{AuthenticationType, ClusterSpec};

/// The environment variable from which the console takes the secret of its client.
pub const SECRET_VARIABLE: &str = "KLAMM_OIDC_CLIENT_SECRET";

const USER_CLAIM: &str = "sasl.oauthbearer.sub.claim.name";

/// Returns no settings without single sign-on.
#[must_use]
pub fn sso_settings(spec: &ClusterSpec) -> Settings {
    let Some(oidc) = spec.console.as_ref().and_then(|console| console.oidc.as_ref()) else {
        return Settings::new();
    };
    let own = [
        ("sasl.mechanism", Some("OAUTHBEARER")),
        ("klamm.oidc.issuer.url", Some(oidc.issuer_url.as_str())),
        ("klamm.oidc.client.id", Some(oidc.client_id.as_str())),
        ("klamm.oidc.scope", oidc.scope.as_deref()),
    ];

    let own = own.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned())));
    own.chain(user_claim(spec)).collect()
}

/// Returns the setting with which the console and the workers name a person as the brokers do, in their audit events.
#[must_use]
pub fn user_claim(spec: &ClusterSpec) -> Option<(String, String)> {
    let named = spec.console.as_ref().and_then(|console| console.listener.as_ref());
    let listeners = spec.listeners.iter().flatten();
    let listener = listeners
        .filter(|one| {
            one.authentication.as_ref().is_some_and(|login| login.kind == AuthenticationType::Oauth)
        })
        .min_by_key(|one| Some(&one.name) != named)?;

    let prefix = format!("listener.name.{}.", listener.name);
    let prefixes = [format!("{prefix}oauthbearer."), prefix, String::new()];
    let claim = prefixes.iter().find_map(|prefix| values_of(spec, &format!("{prefix}{USER_CLAIM}")).pop())?;
    Some((USER_CLAIM.to_owned(), claim))
}
