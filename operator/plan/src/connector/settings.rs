//! The settings that the workers get for a Connector.

use super::{Observed, Step, passwords, tenant_stall};
use crate::{
    Reason, Refusal,
    cluster::backup::bucket::BUCKET,
    connect::{
        Settings, Tenant, files,
        permissions::{self, HISTORY_TOPIC, is_sink},
        registry, secrets,
        settings::{as_text, client},
        status::{Phase, check_ready},
        validated::ValidatedPool,
    },
    table,
};
use klamm_operator_api::{Cluster, Connector, CredentialType, SecretSetting, TargetState, WorkerKind};

const HISTORY_SERVERS: &str = "schema.history.internal.kafka.bootstrap.servers";

/// Prefixes of the settings of clients that inherit the workers' login.
const CLIENTS: [&str; 5] = [
    "producer.override.",
    "consumer.override.",
    "admin.override.",
    "schema.history.internal.producer.",
    "schema.history.internal.consumer.",
];

pub(super) fn desired(observed: &Observed, cluster: &Cluster, pool: WorkerKind) -> Result<Settings, Phase> {
    let mut settings = of_spec(observed)?;
    let tenant = observed.tenant.as_ref();
    permissions::of_connector(&observed.connector, tenant)?;
    check_foreign_servers(&settings, cluster, tenant, pool)?;
    passwords::check(&observed.connector, observed.instance(pool).map(|instance| &instance.settings))?;

    let mut defaults = topic_creation(&settings);
    if let Some(tenant) = tenant {
        defaults.extend(tenant.defaults(&settings["name"], &settings));
        if let Some(regex) = settings.get_mut("topics.regex") {
            *regex = tenant.without_own_topics(regex.trim());
        }
    } else if observed.connector.spec.worker_resources.is_some() {
        let message =
            "spec.workerResources is only for tenants; set the resources in spec.connect of the Cluster";
        return Err(Refusal::new(Reason::InvalidSpec, message).into());
    } else if lacks_history_servers(&settings) {
        let pool = ValidatedPool::new(cluster, tenant, pool)?;
        defaults.extend(schema_history(client(&pool, &observed.secrets)?));
    }
    let mut clients = registry::converters(&settings);
    if table::is_class(&observed.connector.spec.class) {
        clients.push(String::new());
        defaults.extend(bucket_credentials(&settings, cluster));
    }
    defaults.extend(registry::defaults(&settings, &clients, cluster, tenant, pool, &observed.secrets)?);
    defaults.append(&mut settings);
    Ok(defaults)
}

/// Tables by pattern have no Topic from which they could get the keys of the Cluster's bucket.
fn bucket_credentials(settings: &Settings, cluster: &Cluster) -> Option<(String, String)> {
    let is_of_cluster = table::is_same(settings.get("table.bucket.url")?, BUCKET.url(&cluster.spec)?);
    let folder =
        BUCKET.folder(&cluster.spec).filter(|_| is_of_cluster && settings.contains_key("topics.regex"))?;

    Some(("table.bucket.credentials.dir".to_owned(), folder))
}

/// A source must create its topics, because `auto.create.topics.enable` is off. With -1 the brokers choose the numbers.
#[must_use]
pub fn topic_creation(settings: &Settings) -> Settings {
    let keys = ["partitions", "replication.factor"].into_iter().filter(|_| !is_sink(settings));
    keys.map(|key| (format!("topic.creation.default.{key}"), "-1".to_owned())).collect()
}

fn of_spec(observed: &Observed) -> Result<Settings, Refusal> {
    let spec = &observed.connector.spec;
    let config = as_text("spec.config", spec.config.as_ref())?;
    config.iter().try_for_each(|(key, value)| files::check(&spec.class, key, value))?;

    own_settings(&observed.connector, |setting| {
        let (file, value) = secrets::file(&observed.secrets, &observed.connector, &setting.secret_key_ref)?;
        files::check(&spec.class, &setting.key, &value)?;
        Ok(secrets::reference(&file))
    })
}

/// Returns the settings that the Connector itself has. `refer` returns the text that stands for a secret.
/// # Errors
/// Refuses a setting with two values, and what `refer` refuses.
pub fn own_settings(
    connector: &Connector,
    mut refer: impl FnMut(&SecretSetting) -> Result<String, Refusal>,
) -> Result<Settings, Refusal> {
    let (spec, name) = (&connector.spec, connector.metadata.name.clone());
    let mut settings = as_text("spec.config", spec.config.as_ref())?;
    let mut own = vec![
        ("name", "metadata.name", name.unwrap_or_default()),
        ("connector.class", "spec.class", spec.class.clone()),
    ];
    own.extend(spec.tasks_max.map(|count| ("tasks.max", "spec.tasksMax", count.to_string())));
    for setting in spec.secret_config.iter().flatten() {
        own.push((&setting.key, "spec.secretConfig", refer(setting)?));
    }
    for (key, field, value) in own {
        if settings.insert(key.to_owned(), value.clone()).is_some_and(|other| other != value) {
            return Err(Refusal::new(
                Reason::InvalidConfig,
                format!("{key} has two values; keep only the one of {field}"),
            ));
        }
    }
    Ok(settings)
}

/// Refuses a client that would send the workers' password to a server of the Connector's choice. PLAIN sends it as it
/// is, and Kafka's client does so with the login of SCRAM, too, if only the mechanism is changed.
fn check_foreign_servers(
    settings: &Settings,
    cluster: &Cluster,
    tenant: Option<&Tenant>,
    pool: WorkerKind,
) -> Result<(), Phase> {
    for prefix in CLIENTS {
        if cluster.spec.connect.as_ref().is_some_and(|spec| spec.oauth.is_some()) {
            crate::connect::oauth::check_client(settings, prefix)?;
        }
        let get = |name: &str| settings.get(&format!("{prefix}{name}"));
        let has_no_login =
            get("security.protocol").is_some_and(|one| ["PLAINTEXT", "SSL"].contains(&one.as_str()));
        if get("bootstrap.servers").is_none() || get("sasl.jaas.config").is_some() || has_no_login {
            continue;
        }
        let is_sent = match ValidatedPool::new(cluster, tenant, pool)?.credentials {
            Some(CredentialType::Plain) => true,
            Some(CredentialType::ScramSha256 | CredentialType::ScramSha512) => {
                get("sasl.mechanism").is_some()
            }
            _ => false,
        };
        if is_sent {
            let message = format!(
                "{prefix}bootstrap.servers would get the workers' password; set {prefix}sasl.jaas.config"
            );
            return Err(Refusal::new(Reason::InvalidConfig, message).into());
        }
    }
    Ok(())
}

/// Returns true if the connector needs [`schema_history`].
#[must_use]
pub fn lacks_history_servers(settings: &Settings) -> bool {
    settings.contains_key(HISTORY_TOPIC) && !settings.contains_key(HISTORY_SERVERS)
}

/// Debezium's schema history has its own clients, which do not get the worker's settings.
#[must_use]
pub fn schema_history(mut client: Settings) -> Settings {
    let servers = client.remove("bootstrap.servers").map(|servers| (HISTORY_SERVERS.to_owned(), servers));
    let of_role = |role| {
        client
            .iter()
            .map(move |(key, value)| (format!("schema.history.internal.{role}.{key}"), value.clone()))
    };
    ["producer", "consumer"].into_iter().flat_map(of_role).chain(servers).collect()
}

/// Returns the step that stores the settings, once the pool has the permissions and the secrets for them.
pub(super) fn configure(
    observed: &Observed,
    cluster: &Cluster,
    settings: Settings,
    initial_state: Option<TargetState>,
) -> Result<Step, Phase> {
    Ok(Step::Configure { settings, secret_files: await_pool(observed, cluster)?, initial_state })
}

/// Returns the files of the connector's secrets, once the workers have these and the permissions.
pub(super) fn await_pool(observed: &Observed, cluster: &Cluster) -> Result<Vec<String>, Phase> {
    let names = observed.names(cluster);
    let sources = observed.connector.spec.secret_config.iter().flatten();
    let files = sources
        .map(|setting| Ok(secrets::file(&observed.secrets, &observed.connector, &setting.secret_key_ref)?.0));
    let secret_files = files.collect::<Result<Vec<String>, Refusal>>()?;
    let copies = secrets::copies(&observed.secrets, &names);
    let needed = permissions::of_connector(&observed.connector, observed.tenant.as_ref())?;
    let is_granted = observed.user.as_ref().is_none_or(|user| {
        let granted = user.spec.acls.as_deref().unwrap_or_default();
        needed.iter().all(|rule| granted.contains(rule))
    });
    if !is_granted || !secret_files.iter().all(|file| copies.contains_key(file)) {
        let hint =
            if observed.tenant.is_some() { "" } else { "; status.connect of the Cluster has their errors" };
        let message = format!("Waiting for the permissions and secrets of the workers{hint}");
        return Err(tenant_stall(observed).unwrap_or(Phase::Waiting(Reason::Starting, message)));
    }
    if let Some(user) = &observed.user {
        let conditions = user.status.as_ref().and_then(|status| status.conditions.as_ref());
        check_ready(&format!("User {}", names.user()), conditions, user.metadata.generation)?;
    }
    Ok(secret_files)
}
