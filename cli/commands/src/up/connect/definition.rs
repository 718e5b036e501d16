//! The Connectors and tables of the files, as a worker takes them. The operator's plan makes their settings.

use super::{secrets, tables};
use crate::up::{deployment::Deployment, security::Security};
use anyhow::{anyhow, ensure};
use klamm_operator_api::{Config, Connector, TargetState, WorkerKind};
use klamm_plan::{
    connect::{Settings, registry_converters, secret_file},
    connector::{lacks_history_servers, own_settings, resync_request, schema_history, topic_creation},
    table,
    topic::kafka_name,
};
use klamm_security::redaction::Secrets;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A shorter value occurs in too many harmless words.
const HIDDEN_BYTES_MIN: usize = 4;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    pub config: Settings,
    pub state: TargetState,
}

impl Definition {
    pub fn class(&self) -> &str {
        self.config.get("connector.class").map_or("", |class| class.trim())
    }
}

/// A Connector or a table of a file.
pub struct Entry {
    pub name: String,
    /// Its name in messages, such as `the table of topic orders`.
    pub title: String,
    /// Where the table of a Topic is.
    pub place: Option<String>,
    pub definition: Definition,
    /// The values to which its settings refer, by the names of their files.
    pub secrets: BTreeMap<String, String>,
    pub worker: Option<WorkerKind>,
    pub is_table: bool,
    /// True if it is from the file of this call. Otherwise, what people have changed in it stays.
    pub is_new: bool,
    /// The reason why no worker can get it. It then has no settings.
    pub obstacle: Option<String>,
    /// The annotation `klamm.dev/resync`.
    pub resync: Option<String>,
}

impl Entry {
    pub fn all(deployment: &Deployment) -> Vec<Self> {
        let declared = &deployment.wanted.declared;
        let mut all = Vec::new();
        for connector in declared.connectors.values() {
            all.push(Self::new(deployment, &connector.resource, connector.is_new));
        }

        for table in declared.tables.values() {
            let topic = &table.resource;
            let Some((mut connector, place)) = tables::connector(deployment, topic) else { continue };
            let obstacle = tables::connect(deployment, topic, &mut connector).err();
            let entry = Self::new(deployment, &connector, table.is_new);
            all.push(Self {
                title: format!("the table of topic {}", kafka_name(topic)),
                place: Some(place),
                obstacle: obstacle.map(|error| format!("{error:#}")).or(entry.obstacle.clone()),
                ..entry
            });
        }
        all
    }

    fn new(deployment: &Deployment, connector: &Connector, is_new: bool) -> Self {
        let name = connector.metadata.name.clone().unwrap_or_default();
        let mut secrets = BTreeMap::new();
        let config = settings(deployment, connector, &mut secrets);

        Self {
            title: format!("Connector {name}"),
            name,
            place: None,
            obstacle: config.as_ref().err().map(|error| format!("{error:#}")),
            definition: Definition {
                config: config.unwrap_or_default(),
                state: connector.spec.state.unwrap_or_default(),
            },
            secrets,
            worker: connector.spec.worker,
            is_table: table::is_class(&connector.spec.class),
            is_new,
            resync: resync_request(connector),
        }
    }

    pub fn failure(&self, cause: impl std::fmt::Display) -> String {
        format!("{} does not run: {}", self.title, self.without_secrets(cause))
    }

    /// The errors of Java's worker repeat the values of references.
    pub fn without_secrets(&self, text: impl std::fmt::Display) -> String {
        let mut known = Secrets::default();
        self.secrets
            .values()
            .filter(|value| value.len() >= HIDDEN_BYTES_MIN)
            .for_each(|value| known.add(value));
        known.hide_known(&format!("{text:#}"))
    }
}

/// `files` gets the values of its secrets.
fn settings(
    deployment: &Deployment,
    connector: &Connector,
    files: &mut BTreeMap<String, String>,
) -> anyhow::Result<Settings> {
    let is_remote = deployment.record.options.connect.url().is_some();
    let visible = deployment.wanted.declared.secrets_in(connector.metadata.namespace.as_ref());
    let mut own = own_settings(connector, |setting| {
        let (file, value) = secret_file(&visible, connector, &setting.secret_key_ref)?;
        let reference = secrets::reference(deployment, &file);
        files.insert(file, value);
        Ok(reference)
    })?;
    ensure!(
        !is_remote || files.is_empty(),
        "the worker of --connect-url cannot read a Secret; give it a config provider, and refer to that in spec.config"
    );

    let mut settings = topic_creation(&own);
    if lacks_history_servers(&own) && !is_remote {
        settings.extend(schema_history(kafka_client(deployment)));
    }

    let mut clients = registry_converters(&own);
    clients.extend(table::is_class(&connector.spec.class).then(String::new));
    for prefix in clients {
        let client = registry_client(deployment, &own, &prefix)?;
        settings.extend(client.into_iter().map(|(key, value)| (format!("{prefix}{key}"), value)));
    }

    settings.append(&mut own);
    Ok(settings)
}

/// Returns the settings with which a client in a worker reaches the brokers.
pub fn kafka_client(deployment: &Deployment) -> Settings {
    let servers: Vec<_> =
        deployment.folder.internal_addresses().map(|(host, port)| format!("{host}:{port}")).collect();
    let login = deployment.access.security.iter().flat_map(Security::internal_client);

    login
        .chain([("bootstrap.servers", servers.join(","))])
        .map(|(key, value)| (key.to_owned(), value))
        .collect()
}

/// Returns what the registry client with this prefix lacks. As on Kubernetes, a client of another registry gets nothing,
/// and neither does one with a proxy, because that would receive the password.
fn registry_client(deployment: &Deployment, own: &Settings, prefix: &str) -> anyhow::Result<Settings> {
    const URL: &str = "schema.registry.url";

    let Some(registry) = &deployment.access.registry else { return Ok(Settings::new()) };
    let urls = match deployment.record.options.connect.url() {
        Some(_) => registry.remote_urls(),
        None => registry.local_urls(),
    };

    let has =
        |part: &str| own.keys().filter_map(|key| key.strip_prefix(prefix)).any(|key| key.contains(part));
    let is_foreign = |url: &str| urls.split(',').all(|one| one != url.trim().trim_end_matches('/'));
    if has("proxy.")
        || own.get(&format!("{prefix}{URL}")).is_some_and(|given| given.split(',').any(is_foreign))
    {
        return Ok(Settings::new());
    }

    let mut settings = Settings::from([(URL.to_owned(), urls)]);
    if let Some(security) = &deployment.access.security {
        let is_given = |key: &str| if key.contains(".ssl.") { has(".ssl.") } else { has(".auth.") };
        let missing = security.registry_client()?.into_iter().filter(|(key, _)| !is_given(key));
        settings.extend(missing.map(|(key, value)| (key.to_owned(), value)));
    }
    Ok(settings)
}

pub fn as_text(field: &str, config: Option<&Config>) -> anyhow::Result<Settings> {
    klamm_plan::connect::as_text(field, config).map_err(|refusal| anyhow!(refusal.message))
}
