//! The file `worker.properties`. It contains references to credentials, not their values.

use super::{
    Observed, Secrets, Settings,
    names::{METRICS_PORT, PLUGINS_FOLDER, POD_IP, POD_RACK, REST_PORT, SECRETS_FOLDER, USER_FOLDER},
    secrets::{self, CLIENT_FILE},
    status::Phase,
    validated::ValidatedPool,
};
use crate::{Reason, Refusal};
use klamm_operator_api::{Config, WorkerKind};

/// Prefixes of the settings for the worker's own clients and for those of its tasks.
const CLIENTS: [&str; 4] = ["", "producer.", "consumer.", "admin."];

const DEFAULTS: [(&str, &str); 7] = [
    ("key.converter", "org.apache.kafka.connect.json.JsonConverter"),
    ("key.converter.schemas.enable", "false"),
    ("value.converter", "org.apache.kafka.connect.json.JsonConverter"),
    ("value.converter.schemas.enable", "false"),
    // Kafka waits five minutes before it moves the tasks of a worker that has ended, and 45 s for the partitions of its consumers.
    ("scheduled.rebalance.max.delay.ms", "0"),
    ("consumer.session.timeout.ms", "10000"),
    // A killed task repeats the records of this time.
    ("offset.flush.interval.ms", "10000"),
];

/// Beginnings of the names that the operator sets.
const RESERVED: [&str; 12] = [
    "bootstrap.servers",
    "config.providers.klamm",
    "config.storage.",
    "group.id",
    "listeners",
    "offset.storage.",
    "plugin.path",
    "rest.advertised.",
    "sasl.",
    "security.protocol",
    "ssl.",
    "status.storage.",
];

/// Returns the settings of `field` as text.
/// # Errors
/// Refuses a value that is a list or an object.
pub fn as_text(field: &str, config: Option<&Config>) -> Result<Settings, Refusal> {
    config.map_or_else(|| Ok(Settings::new()), Config::values_as_text).map_err(|error| {
        let message = format!(
            "{field}: {} must be text, a number or a boolean; separate the elements of a list with commas",
            error.key
        );
        Refusal::new(Reason::InvalidConfig, message)
    })
}

pub(super) fn check(field: &str, config: Option<&Config>) -> Result<Settings, Refusal> {
    let settings = as_text(&format!("{field}.config"), config)?;
    let is_reserved = |key: &&String| {
        let mut names = CLIENTS.iter().filter_map(|prefix| key.strip_prefix(prefix));
        names.any(|name| RESERVED.iter().any(|reserved| name.starts_with(reserved)))
    };
    let refuse =
        |key| Refusal::new(Reason::InvalidConfig, format!("{field}.config: the operator sets {key}"));
    Refusal::join(settings.keys().filter(is_reserved).map(refuse)).map_or(Ok(settings), Err)
}

/// Returns the settings with which a client in a worker reaches the brokers.
pub(crate) fn client(pool: &ValidatedPool<'_>, secrets: &Secrets) -> Result<Settings, Phase> {
    let mut settings = of_user(pool, secrets, &["sasl.", "security.", "ssl."])?;
    settings.extend(pool.spec.oauth.iter().flat_map(|client| super::oauth::kafka_client(client, pool.kind)));
    settings.insert("bootstrap.servers".to_owned(), pool.listener.bootstrap_servers.clone());
    Ok(settings)
}

/// Returns references to those settings of the workers' User that begin with one of `groups`.
pub(crate) fn of_user(
    pool: &ValidatedPool<'_>,
    secrets: &Secrets,
    groups: &[&str],
) -> Result<Settings, Phase> {
    if pool.credentials.is_none() {
        return Ok(Settings::new());
    }
    let name = pool.names.user();
    let missing = || Phase::Waiting(Reason::Starting, format!("Waiting for the Secret of User {name}"));
    let file = secrets::text(secrets, &name, CLIENT_FILE).ok_or_else(missing)?;
    let keys = file.lines().filter_map(|line| Some(line.split_once('=')?.0));
    let keys = keys.filter(|key| groups.iter().any(|group| key.starts_with(group)));
    Ok(keys
        .map(|key| (key.to_owned(), format!("${{klammuser:{USER_FOLDER}/{CLIENT_FILE}:{key}}}")))
        .collect())
}

pub(super) fn worker(
    pool: &ValidatedPool<'_>,
    observed: &Observed,
    client: &Settings,
    has_rack: bool,
) -> Settings {
    let mut settings: Settings = DEFAULTS.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    settings.extend(pool.config.clone());
    let [configs, offsets, status] = pool.names.topics(pool.kind).map(|topic| observed.kafka_name(&topic));
    let own = [
        ("group.id", observed.kafka_name(&pool.name())),
        ("config.storage.topic", configs),
        ("offset.storage.topic", offsets),
        ("status.storage.topic", status),
        ("listeners", format!("http://:{REST_PORT}")),
    ];
    settings.extend(own.map(|(key, value)| (key.to_owned(), value)));
    let variables = [(pool.kind == WorkerKind::Native).then_some(POD_IP), has_rack.then_some(POD_RACK)];
    let pattern = Vec::from_iter(variables.into_iter().flatten()).join("|");
    if !pattern.is_empty() {
        add_provider(&mut settings, "klammpod", "EnvVarConfigProvider", ("allowlist.pattern", &pattern));
    }
    if has_rack {
        settings
            .entry("consumer.client.rack".to_owned())
            .or_insert_with(|| format!("${{klammpod:{POD_RACK}}}"));
    }
    if pool.kind == WorkerKind::Native {
        // The operator finds the pod of a task by the address in its worker's id.
        settings.insert("rest.advertised.host.name".to_owned(), format!("${{klammpod:{POD_IP}}}"));
        settings.insert("klamm.metrics.listener".to_owned(), format!(":{METRICS_PORT}"));
    } else if pool.spec.plugins.as_ref().is_some_and(|plugins| !plugins.is_empty()) {
        settings.insert("plugin.path".to_owned(), PLUGINS_FOLDER.to_owned());
    } else if pool.spec.image.is_none() {
        // The scan of all classes takes half of the start, and only plug-ins without a manifest need it.
        settings.entry("plugin.discovery".to_owned()).or_insert_with(|| "service_load".to_owned());
    }
    add_provider(&mut settings, "klammsecrets", "DirectoryConfigProvider", ("allowed.paths", SECRETS_FOLDER));
    if pool.credentials.is_some() {
        add_provider(&mut settings, "klammuser", "FileConfigProvider", ("allowed.paths", USER_FOLDER));
    }
    for prefix in CLIENTS {
        settings.extend(client.iter().map(|(key, value)| (format!("{prefix}{key}"), value.clone())));
    }
    settings
}

/// Adds one of Kafka's config providers to the settings of a worker, with the parameter that limits it.
pub fn add_provider(settings: &mut Settings, name: &str, class: &str, (parameter, limit): (&str, &str)) {
    let all = settings.entry("config.providers".to_owned()).or_default();
    *all = if all.is_empty() { name.to_owned() } else { format!("{all},{name}") };
    settings.insert(
        format!("config.providers.{name}.class"),
        format!("org.apache.kafka.common.config.provider.{class}"),
    );
    settings.insert(format!("config.providers.{name}.param.{parameter}"), limit.to_owned());
}

/// Formats settings for `java.util.Properties`.
#[must_use]
pub fn properties(settings: &Settings) -> String {
    settings.iter().map(|(name, value)| format!("{}={}\n", escape(name), escape(value))).collect()
}

fn escape(text: &str) -> String {
    let mut escaped = String::new();
    for letter in text.chars() {
        match letter {
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            ' ' | ':' | '=' | '#' | '!' | '\\' => escaped.extend(['\\', letter]),
            '!'..='~' => escaped.push(letter),
            _ => {
                for unit in letter.encode_utf16(&mut [0; 2]) {
                    escaped.push_str(&format!("\\u{unit:04x}"));
                }
            }
        }
    }
    escaped
}
