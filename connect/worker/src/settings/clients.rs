//! The settings of Kafka's clients. Those of the worker apply to all, `producer.` and the like override them, and a
//! connector's `producer.override.` and the like override both.

use klamm_auth::ClientSettings;
use klamm_client::ClientError;
use klamm_connect_api::Error;
use klamm_connect_core::{Key, Problem, Settings, Type};
use klamm_sdk::Cluster;

const POSITIVE: Type = Type::Int(1, i32::MAX as i64);

pub const POLICY: Key = Key::new(
    "connector.client.config.override.policy",
    Type::Class,
    "All",
    "The settings of clients that a connector may override.",
);
const ALLOWLIST: Key =
    Key::optional("connector.client.config.override.allowlist", Type::List, "For the policy Allowlist.");
const BOOTSTRAP: Key = Key::new("bootstrap.servers", Type::List, "localhost:9092", "The brokers.");
const TIMEOUT: Key = Key::new("request.timeout.ms", POSITIVE, "30000", "For a response.");
pub const METADATA_AGE: Key =
    Key::new("metadata.max.age.ms", Type::Long(0, i64::MAX), "10000", "Until new partitions are seen.");
pub const COMPRESSION: Key = Key::new(
    "compression.type",
    Type::Choice(&["none", "gzip", "snappy", "lz4", "zstd"]),
    "none",
    "Of batches.",
);
pub const BATCH_BYTES: Key = Key::new("batch.size", Type::Int(0, i32::MAX as i64), "524288", "Of a batch.");
pub const RECORD_BYTES: Key = Key::new("max.request.size", POSITIVE, "1048576", "Of a record.");
pub const RESET: Key = Key::new(
    "auto.offset.reset",
    Type::Choice(&["earliest", "latest", "none"]),
    "earliest",
    "Without an offset.",
);
pub const ISOLATION: Key = Key::new(
    "isolation.level",
    Type::Choice(&["read_uncommitted", "read_committed"]),
    "read_uncommitted",
    "Of transactions.",
);
pub const POLL_RECORDS: Key = Key::new("max.poll.records", POSITIVE, "500", "In one call of a sink.");
pub const POLL_INTERVAL: Key = Key::new("max.poll.interval.ms", POSITIVE, "300000", "For all tasks to join.");
pub const SESSION_TIMEOUT: Key =
    Key::new("session.timeout.ms", POSITIVE, "45000", "Until a silent task loses its partitions.");
pub const HEARTBEAT_INTERVAL: Key =
    Key::new("heartbeat.interval.ms", POSITIVE, "1000", "Between heartbeats.");
pub const FETCH_BYTES: Key = Key::new("fetch.max.bytes", POSITIVE, "4194304", "Of a response.");
pub const PARTITION_BYTES: Key =
    Key::new("max.partition.fetch.bytes", POSITIVE, "1048576", "Of a partition in it.");

const KEYS: &[Key] = &[
    TIMEOUT,
    METADATA_AGE,
    COMPRESSION,
    BATCH_BYTES,
    RECORD_BYTES,
    RESET,
    ISOLATION,
    POLL_RECORDS,
    POLL_INTERVAL,
    SESSION_TIMEOUT,
    HEARTBEAT_INTERVAL,
    FETCH_BYTES,
    PARTITION_BYTES,
];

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

/// `client_id` applies unless the settings have one.
pub fn connect(settings: &Settings, client_id: &str) -> Result<Cluster, String> {
    let addresses: Vec<_> =
        settings.list(&BOOTSTRAP).iter().map(|one| one.rsplit("://").next().unwrap_or(one)).collect();
    let bootstrap = klamm_client::Settings::parse_bootstrap(&addresses.join(","))
        .map_err(|reason| format!("{}: {reason}", BOOTSTRAP.name))?;
    let world = klamm_world::real::world();
    let ClientSettings { tls, login } = ClientSettings::of(&settings.0, world.disk.as_ref())?;
    let client_id = settings.0.get("client.id").map_or(client_id, |id| id.trim()).into();
    Ok(Cluster::new(
        world,
        klamm_client::Settings { bootstrap, tls, login, client_id, timeout: settings.millis(&TIMEOUT) },
    ))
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
        problems.extend(found.into_iter().map(|one| Problem { key: format!("{prefix}{}", one.key), ..one }));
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
    let is_class = |name: &str| {
        [PRODUCER, CONSUMER].iter().any(|client| name.starts_with(client))
            && [".interceptor.classes", ".partitioner.class"].iter().any(|end| name.ends_with(end))
    };
    let classes = settings.0.iter().filter(|(name, value)| is_class(name) && !value.trim().is_empty());
    let starts = settings
        .0
        .iter()
        .filter(|(name, value)| name.ends_with(RESET.name) && value.trim().starts_with("by_duration:"));
    classes.chain(starts).map(|(name, _)| Problem::needs_java(name)).collect()
}

pub fn error(error: ClientError) -> Error {
    if error.is_retriable() { Error::Retriable(error.to_string()) } else { Error::Fatal(error.to_string()) }
}
