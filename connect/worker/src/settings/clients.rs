//! The settings of Kafka's clients. Those of the worker apply to all, `producer.` and the like override them, and a
//! connector's `producer.override.` and the like override both.

use super::unused;
use klamm_auth::{ClientSettings, follow_password};
use klamm_client::ClientError;
use klamm_connect_api::{Error, Reread};
use klamm_connect_core::{Key, Problem, Setting, SettingValue, Settings, Shape, Type};
use klamm_sdk::Cluster;
use std::{sync::Arc, time::Duration};

const POSITIVE: Type = Type::Int(1, i32::MAX as i64);

pub const POLICY: Key = Key::new(
    "connector.client.config.override.policy",
    Type::Class,
    "All",
    "The settings of clients that a connector may override.",
);
pub(super) const ALLOWLIST: Key =
    Key::optional("connector.client.config.override.allowlist", Type::List, "For the policy Allowlist.");
const BOOTSTRAP: Key = Key::new("bootstrap.servers", Type::List, "localhost:9092", "The brokers.");
pub(super) const TIMEOUT: Setting<Duration> =
    Key::new("request.timeout.ms", POSITIVE, "30000", "For a response.").typed();
pub const METADATA_AGE: Setting<Duration> =
    Key::new("metadata.max.age.ms", Type::Long(0, i64::MAX), "10000", "Until new partitions are seen.")
        .typed();
pub const COMPRESSION: Key = Key::new(
    "compression.type",
    Type::Choice(&["none", "gzip", "snappy", "lz4", "zstd"]),
    "none",
    "Of batches.",
);
pub const BATCH_BYTES: Setting<usize> =
    Key::new("batch.size", Type::Int(0, i32::MAX as i64), "524288", "Of a batch.").typed();
pub const RECORD_BYTES: Setting<usize> =
    Key::new("max.request.size", POSITIVE, "1048576", "Of a record.").typed();
const RESET: Setting<Reset> = Key::new(
    "auto.offset.reset",
    Type::Choice(&["earliest", "latest", "none"]),
    "earliest",
    "Without an offset.",
)
.typed();
const ISOLATION: Key = Key::new(
    "isolation.level",
    Type::Choice(&["read_uncommitted", "read_committed"]),
    "read_committed",
    "With read_uncommitted, a sink also gets the records of open and aborted transactions.",
);
const POLL_RECORDS: Setting<usize> =
    Key::new("max.poll.records", POSITIVE, "500", "In one call of a sink.").typed();
const POLL_INTERVAL: Setting<Duration> =
    Key::new("max.poll.interval.ms", POSITIVE, "300000", "For all tasks to join.").typed();
const SESSION_TIMEOUT: Setting<Duration> =
    Key::new("session.timeout.ms", POSITIVE, "45000", "Until a silent task loses its partitions.").typed();
const HEARTBEAT_INTERVAL: Setting<Duration> =
    Key::new("heartbeat.interval.ms", POSITIVE, "1000", "Between heartbeats.").typed();
const FETCH_BYTES: Setting<i32> = Key::new("fetch.max.bytes", POSITIVE, "4194304", "Of a response.").typed();
const PARTITION_BYTES: Setting<i32> =
    Key::new("max.partition.fetch.bytes", POSITIVE, "1048576", "Of a partition in it.").typed();
const RACK: Key = Key::optional("client.rack", Type::String, "A sink reads from the replicas in this rack.");
const EXCLUDES_INTERNAL: Setting<bool> =
    Key::new("exclude.internal.topics", Type::Boolean, "true", "From topics.regex.").typed();

pub(super) const KEYS: &[Key] = &[
    EXCLUDES_INTERNAL.key,
    TIMEOUT.key,
    METADATA_AGE.key,
    COMPRESSION,
    BATCH_BYTES.key,
    RECORD_BYTES.key,
    RESET.key,
    ISOLATION,
    POLL_RECORDS.key,
    POLL_INTERVAL.key,
    SESSION_TIMEOUT.key,
    HEARTBEAT_INTERVAL.key,
    FETCH_BYTES.key,
    PARTITION_BYTES.key,
    RACK,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reset {
    Earliest,
    Latest,
    None,
}

impl SettingValue for Reset {
    const SHAPE: Shape = Shape::Choice;

    fn read(settings: &Settings, key: &Key) -> Self {
        match settings.choice(key) {
            "latest" => Self::Latest,
            "none" => Self::None,
            _ => Self::Earliest,
        }
    }
}

pub struct ConsumerSettings {
    pub reset: Reset,
    pub reads_committed: bool,
    pub excludes_internal: bool,
    pub metadata_age: Duration,
    pub poll_records: usize,
    pub poll_interval: Duration,
    pub session_timeout: Duration,
    pub heartbeat_interval: Duration,
    /// It was set, so an idle task keeps it.
    pub has_heartbeat_interval: bool,
    pub fetch_bytes: i32,
    pub partition_bytes: i32,
    /// Empty without one.
    pub rack: String,
}

impl ConsumerSettings {
    pub fn of(client: &Settings) -> Self {
        Self {
            reset: client.read(&RESET),
            reads_committed: client.choice(&ISOLATION) != "read_uncommitted",
            excludes_internal: client.read(&EXCLUDES_INTERNAL),
            metadata_age: client.read(&METADATA_AGE),
            poll_records: client.read(&POLL_RECORDS),
            poll_interval: client.read(&POLL_INTERVAL),
            session_timeout: client.read(&SESSION_TIMEOUT),
            heartbeat_interval: client.read(&HEARTBEAT_INTERVAL),
            has_heartbeat_interval: client.given(&HEARTBEAT_INTERVAL.key).is_some(),
            fetch_bytes: client.read(&FETCH_BYTES),
            partition_bytes: client.read(&PARTITION_BYTES),
            rack: client.text(&RACK).to_owned(),
        }
    }

    /// A sink that writes the records of each call at once could never fill a larger batch. `keys` are the sink's.
    pub fn of_sink(client: &Settings, connector: &Settings, keys: &[Key]) -> Self {
        let mut settings = Self::of(client);
        if client.given(&POLL_RECORDS.key).is_none()
            && let Some(batch) = keys.iter().find(|key| key.name == "batch.size")
        {
            settings.poll_records =
                settings.poll_records.max(connector.number(batch).try_into().unwrap_or(0));
        }
        settings
    }
}

pub const PRODUCER: &str = "producer";
pub const CONSUMER: &str = "consumer";
pub const ADMIN: &str = "admin";

pub fn of(worker: &Settings, connector: &Settings, client: &str) -> Settings {
    let is_shared = |name: &str| {
        ["bootstrap.", "security.", "ssl.", "sasl."].iter().any(|prefix| name.starts_with(prefix))
    };
    let shared = worker.0.clone().into_iter().filter(|(name, _)| is_shared(name));
    let (own, overrides) =
        (worker.below(&format!("{client}.")), connector.below(&format!("{client}.override.")));
    Settings(shared.chain(own.0).chain(overrides.0).collect())
}

/// Returns the consumer group of the sink `name`.
pub fn group_of(name: &str, consumer: &Settings) -> klamm_types::Str {
    consumer.0.get("group.id").cloned().unwrap_or_else(|| format!("connect-{name}")).trim().into()
}

/// `client_id` applies unless the settings have one.
pub fn connect(settings: &Settings, client_id: &str) -> Result<Cluster, String> {
    connect_following(settings, client_id, Arc::new(|| None))
}

/// For a client that runs for long. Each of its logins takes the password that `reread` returns then.
pub fn connect_following(settings: &Settings, client_id: &str, reread: Reread) -> Result<Cluster, String> {
    let mut client = read(settings, client_id)?;
    let again = Box::new(move || Some(reread()?.0));
    client.login = client.login.map(|login| follow_password(login, &settings.0, again));

    // Each task has its own connections, and the memory budget does not count their buffers.
    Ok(klamm_client::Pool::with_buffer_limit(klamm_world::real::world(), client, Some(64 << 10)).into())
}

/// Returns the protocol below SASL, if the settings use SASL.
pub fn sasl_transport(settings: &Settings) -> Option<String> {
    settings.0.get("security.protocol")?.trim().to_uppercase().strip_prefix("SASL_").map(str::to_owned)
}

/// Returns the way to a listener with SASL, for the credentials of somebody else.
pub fn without_login(settings: &Settings) -> Result<Option<klamm_client::Settings>, String> {
    let Some(transport) = sasl_transport(settings) else { return Ok(None) };

    let mut settings = settings.clone();
    settings.0.insert("security.protocol".to_owned(), transport);
    read(&settings, "connect-rest").map(Some)
}

fn read(settings: &Settings, client_id: &str) -> Result<klamm_client::Settings, String> {
    let addresses: Vec<_> =
        settings.list(&BOOTSTRAP).iter().map(|one| one.rsplit("://").next().unwrap_or(one)).collect();
    let bootstrap = klamm_client::Settings::parse_bootstrap(&addresses.join(","))
        .map_err(|reason| format!("{}: {reason}", BOOTSTRAP.name))?;
    let world = klamm_world::real::world();
    let ClientSettings { tls, login } = ClientSettings::of(&settings.0, world.disk.as_ref())?;
    let client_id = settings.0.get("client.id").map_or(client_id, |id| id.trim()).into();
    Ok(klamm_client::Settings { bootstrap, tls, login, client_id, timeout: settings.read(&TIMEOUT) })
}

/// Checks the worker's clients if `connector` is `None`, and otherwise those that the connector overrides.
pub fn check(worker: &Settings, connector: Option<&Settings>) -> Vec<Problem> {
    let (mut problems, none) = (Vec::new(), Settings::default());
    for client in [PRODUCER, CONSUMER, ADMIN] {
        let prefix = format!("{client}.{}", if connector.is_some() { "override." } else { "" });
        let own = connector.unwrap_or(worker).below(&prefix);
        let mut found = own.check(KEYS);
        let forbidden = own.0.keys().filter(|name| connector.is_some() && !may_override(worker, name));
        found.extend(
            forbidden.map(|name| Problem::error(name, format!("the worker's {} forbids it", POLICY.name))),
        );
        if found.is_empty() && !own.0.is_empty() {
            found.extend(
                connect(&of(worker, connector.unwrap_or(&none), client), "")
                    .err()
                    .map(|reason| problem(&reason)),
            );
        }
        found.extend(unused::of_client(&own));
        problems.extend(found.into_iter().map(|one| one.with_prefix(&prefix)));
    }
    problems
}

/// Most errors of [`connect`] begin with their setting.
pub fn problem(reason: &str) -> Problem {
    let named = reason.split_once(": ").filter(|(name, _)| !name.contains(' '));
    let (name, message) = named.unwrap_or(("security.protocol", reason));
    Problem::error(name, message)
}

/// An unknown policy allows nothing.
fn may_override(worker: &Settings, name: &str) -> bool {
    let policy = worker.text(&POLICY).trim_start_matches("org.apache.kafka.connect.connector.policy.");
    match policy.trim_end_matches("ConnectorClientConfigOverridePolicy") {
        "All" => true,
        "Principal" => ["security.protocol", "sasl.jaas.config", "sasl.mechanism"].contains(&name),
        "Allowlist" => worker.list(&ALLOWLIST).contains(&name),
        _ => false,
    }
}

/// Classes that would change the records or their partitions, and a start that only Java's consumer has.
pub fn java_only(settings: &Settings) -> Vec<Problem> {
    let needs_java = |(name, value): &(&String, &String)| {
        let value = value.trim();
        let own = name.strip_prefix("producer.").or(name.strip_prefix("consumer.")).unwrap_or_default();

        match own.trim_start_matches("override.") {
            "interceptor.classes" | "partitioner.class" => !value.is_empty(),
            "key.serializer" | "value.serializer" | "key.deserializer" | "value.deserializer" => {
                // Kafka's other classes for them cannot take a converter's bytes, so Java's worker fails with those.
                !value.is_empty() && !value.starts_with("org.apache.kafka.common.serialization.")
            }
            // The mirror has a consumer of its own.
            _ => name.ends_with(RESET.name) && value.starts_with("by_duration:"),
        }
    };
    settings.0.iter().filter(needs_java).map(|(name, _)| Problem::needs_java(name)).collect()
}

pub fn error(error: ClientError) -> Error {
    if error.is_retriable() { Error::Retriable(error.to_string()) } else { Error::Fatal(error.to_string()) }
}
