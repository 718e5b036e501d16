//! A local cluster whose file has a listener with OAuth. It is secured as by `--secure`, and also accepts tokens.

use klamm_operator_api::AuthenticationType;
use klamm_plan::{cluster::ValidatedCluster, connect::Settings};

const MECHANISMS: &str = "sasl.enabled.mechanisms";

/// Adds OAUTHBEARER to the mechanisms of `--secure`. A listener without OAuth in the file gets the settings of the
/// first one that has it, because the registry, the console and the worker may check tokens at any listener.
pub fn configure<'a>(
    cluster: &ValidatedCluster,
    settings: &mut Settings,
    listeners: impl Iterator<Item = &'a str>,
) {
    let prefix_of = |name: &str| format!("listener.name.{}.", name.to_lowercase());
    let with_oauth = cluster.listeners.iter().filter(|one| one.authentication == AuthenticationType::Oauth);
    let declared: Vec<String> = with_oauth.map(|one| prefix_of(&one.name)).collect();
    let Some(first) = declared.first() else { return };

    let of_first =
        settings.iter().filter_map(|(key, value)| Some((key.strip_prefix(first)?.to_owned(), value.clone())));
    let shared: Settings = of_first.filter(|(key, _)| key.contains("oauth")).collect();
    let mechanisms = format!("{},OAUTHBEARER", settings[MECHANISMS]);

    for prefix in listeners.map(prefix_of) {
        if !declared.contains(&prefix) {
            settings.extend(shared.iter().map(|(key, value)| (format!("{prefix}{key}"), value.clone())));
        }
        settings.insert(format!("{prefix}{MECHANISMS}"), mechanisms.clone());
    }

    let authorization = cluster.accepted.spec.authorization.iter();
    for principal in authorization.flat_map(|one| one.super_users.iter().flatten()) {
        settings.entry("super.users".to_owned()).or_default().extend([";", principal.as_str()]);
    }
}
