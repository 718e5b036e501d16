//! What the console knows of common connectors beyond their definitions, so that a first one needs few fields.

use super::{CLASS, short};
use crate::{managed, visit::Visit};
use klamm_connect_client::{Plugin, Settings};
use klamm_security::redaction::is_secret;

pub const REGISTRY: &str = "schema.registry.url";

const PURPOSES: [(&str, &str); 20] = [
    ("JdbcSourceConnector", "Reads the rows of a database into topics."),
    ("TableSink", "Keeps a topic as an Iceberg, Delta or Hudi table."),
    ("PostgresConnector", "Streams the inserts, updates and deletes of PostgreSQL (CDC)."),
    ("MySqlConnector", "Streams the inserts, updates and deletes of MySQL (CDC)."),
    ("MariaDbConnector", "Streams the inserts, updates and deletes of MariaDB (CDC)."),
    ("JdbcSinkConnector", "Writes the records of topics into a database."),
    ("HttpSinkConnector", "Sends the records of topics to a webhook."),
    ("DatagenConnector", "Fills a topic with sample records."),
    ("BucketSink", "Writes topics as files into any bucket or directory."),
    ("S3SinkConnector", "Writes topics as files into a bucket of S3."),
    ("GcsSinkConnector", "Writes topics as files into Google Cloud Storage."),
    ("AzureBlobStorageSinkConnector", "Writes topics as files into Azure Blob Storage."),
    ("ElasticsearchSinkConnector", "Writes records as documents into Elasticsearch."),
    ("OpensearchSinkConnector", "Writes records as documents into OpenSearch."),
    ("BigQuerySinkConnector", "Writes topics into tables of BigQuery."),
    ("FileStreamSourceConnector", "Reads the lines of a file into a topic."),
    ("FileStreamSinkConnector", "Appends the records of topics to a file."),
    ("MirrorSourceConnector", "Copies the topics of another cluster."),
    ("MirrorCheckpointConnector", "Translates the offsets of another cluster's groups."),
    ("MirrorHeartbeatConnector", "Writes heartbeats, which show that a mirror works."),
];

/// Settings that most people set, in the order of the form. The native worker calls only required ones important.
const ESSENTIAL: &[&str] = &[
    "topics",
    "http.api.url",
    "connection.url",
    "connection.user",
    "connection.username",
    "connection.password",
    "database.hostname",
    "database.port",
    "database.user",
    "database.password",
    "database.dbname",
    "database.include.list",
    "table.whitelist",
    "mode",
    "incrementing.column.name",
    "timestamp.column.name",
    "topic.prefix",
    "insert.mode",
    "pk.mode",
    "pk.fields",
    "auto.create",
    "table.bucket.url",
    "table.format",
    "kafka.topic",
    "quickstart",
    "file",
    "topic",
    "source.cluster.bootstrap.servers",
];

/// Returns the place of a class in the choice, and what it does.
pub fn purpose(class: &str) -> Option<(usize, &'static str)> {
    let rank = PURPOSES.iter().position(|(name, _)| short(class).eq_ignore_ascii_case(name))?;
    Some((rank, PURPOSES[rank].1))
}

pub fn rank(setting: &str) -> Option<usize> {
    ESSENTIAL.iter().position(|name| *name == setting)
}

pub fn is_table(class: &str) -> bool {
    short(class) == "TableSink"
}

pub fn needs_registry(converter: &str) -> bool {
    ["AvroConverter", "ProtobufConverter", "JsonSchemaConverter"].contains(&short(converter))
}

/// Returns the registry for a connector to use. The operator adds its own, with the workers' login.
pub fn registry(visit: &Visit) -> Option<String> {
    visit.settings().registry_urls.clone().filter(|_| !managed::has_operator(visit))
}

/// Returns the values with which the form of a new connector starts.
pub fn suggestions(visit: &Visit, plugin: &Plugin, all: &[Plugin]) -> Settings {
    let mut settings = Settings::from([(CLASS.to_owned(), plugin.class.clone())]);
    let mut suggest = |name: &str, value: Option<String>| {
        settings.extend(value.filter(|value| !is_secret(name, value)).map(|value| (name.to_owned(), value)));
    };

    if plugin.kind == "sink" {
        suggest("topics", visit.form.has("topics").then(|| visit.form.text("topics").to_owned()));
    } else if !managed::has_operator(visit) {
        // As for a Connector resource, a source creates its topics, with the defaults of the brokers.
        suggest("topic.creation.default.partitions", Some("-1".to_owned()));
        suggest("topic.creation.default.replication.factor", Some("-1".to_owned()));
    }

    if is_table(&plugin.class) {
        suggest("table.bucket.url", managed::applied(visit).bucket);
        suggest(REGISTRY, registry(visit));
    }

    // JSON without a schema loses the types of columns. A registry with logins would need more settings.
    let avro = all.iter().find(|other| other.class == "io.confluent.connect.avro.AvroConverter");
    let is_usable = registry(visit).is_some() && !visit.settings().has_logins();
    let converters: &[&str] = match short(&plugin.class) {
        "JdbcSourceConnector" => &["value.converter"],
        "PostgresConnector" | "MySqlConnector" | "MariaDbConnector" => &["key.converter", "value.converter"],
        _ => &[],
    };
    if let Some(avro) = avro.filter(|_| is_usable) {
        for converter in converters {
            suggest(converter, Some(avro.class.clone()));
            suggest(&format!("{converter}.{REGISTRY}"), registry(visit));
        }
    }
    settings
}

/// Returns the placeholder of a field that has no default.
pub fn example(setting: &str) -> Option<&'static str> {
    (setting == "table.bucket.url").then_some("For example s3://bucket or /lake")
}
