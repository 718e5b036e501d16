//! Gives converters and tables the address of the Cluster's own registry, its authority, and the workers' login.

use super::{Secrets, Settings, Tenant, oauth, settings::of_user, status::Phase, validated::ValidatedPool};
use klamm_operator_api::{AuthenticationType, Cluster, WorkerKind};

const URL: &str = "schema.registry.url";
const LOGIN: &str = "basic.auth.";
const TLS: &str = "schema.registry.ssl.";

const CONVERTERS: [&str; 3] = [
    "io.confluent.connect.avro.AvroConverter",
    "io.confluent.connect.json.JsonSchemaConverter",
    "io.confluent.connect.protobuf.ProtobufConverter",
];

/// Returns the prefixes of the converters in `settings` that use a registry.
#[must_use]
pub fn converters(settings: &Settings) -> Vec<String> {
    let uses_registry = |key: &&str| {
        settings.get(*key).map(|name| name.trim()).is_some_and(|name| {
            let short = |class: &'static str| class.rsplit('.').next().unwrap_or(class);
            CONVERTERS.iter().any(|class| *class == name || short(class) == name)
        })
    };
    ["key.converter", "value.converter"]
        .into_iter()
        .filter(uses_registry)
        .map(|key| format!("{key}."))
        .collect()
}

/// Returns what the registry clients with these prefixes lack. A client of another registry gets nothing, and neither
/// does one with a proxy, because that would receive the password.
pub(crate) fn defaults(
    settings: &Settings,
    prefixes: &[String],
    cluster: &Cluster,
    tenant: Option<&Tenant>,
    kind: WorkerKind,
    secrets: &Secrets,
) -> Result<Settings, Phase> {
    let mut defaults = Settings::new();
    let Some(registry) = cluster.status.as_ref().and_then(|status| status.registry.as_ref()) else {
        return Ok(defaults);
    };

    let mut listeners = cluster.status.iter().flat_map(|status| status.listeners.iter().flatten());
    let takes_tokens = listeners
        .any(|one| one.name == registry.listener && one.authentication == Some(AuthenticationType::Oauth));

    for prefix in prefixes {
        let has = |part: &str| {
            settings.keys().filter_map(|key| key.strip_prefix(prefix)).any(|key| key.contains(part))
        };
        let url_key = format!("{prefix}{URL}");
        if has("proxy.") || settings.get(&url_key).is_some_and(|url| !is_same_service(url, &registry.url)) {
            continue;
        }

        let has_login = has("basic.auth.") || has("bearer.auth.");
        let groups =
            Vec::from_iter([(!has_login).then_some(LOGIN), (!has(TLS)).then_some(TLS)].into_iter().flatten());
        let pool = ValidatedPool::new(cluster, tenant, kind)?;
        let mut of_user = of_user(&pool, secrets, &groups)?;
        if takes_tokens && !has_login {
            of_user.extend(pool.spec.oauth.iter().flat_map(oauth::registry_client));
        }

        defaults.extend(of_user.into_iter().map(|(key, value)| (format!("{prefix}{key}"), value)));
        defaults.insert(url_key, registry.url.clone());
    }
    defaults.retain(|key, _| !settings.contains_key(key));
    Ok(defaults)
}

/// `own` has the form `SCHEME://SERVICE.NAMESPACE.svc[.DOMAIN]:PORT`. Pods also reach it by shorter names.
fn is_same_service(url: &str, own: &str) -> bool {
    let Some(((host, port), (own_host, own_port))) =
        url.trim().trim_end_matches('/').rsplit_once(':').zip(own.rsplit_once(':'))
    else {
        return false;
    };

    let full = if own_host.ends_with(".svc") {
        format!("{own_host}.cluster.local.")
    } else {
        format!("{own_host}.")
    };
    port == own_port && full.starts_with(&format!("{host}."))
}
