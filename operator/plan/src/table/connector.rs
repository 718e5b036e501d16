//! The Connector of a table.

use super::{Observed, place};
use crate::{
    Kind, Reason, Refusal, Resource,
    cluster::{
        backup::bucket::{BUCKET, RESTORE},
        names,
    },
    connect::{Settings, names::COMPONENT_LABEL, objects::owned_metadata},
    hash,
    labels::is_domain,
    tenancy::{Tenancy, tenant_of},
    topic::kafka_name,
};
use klamm_operator_api::{ClusterSpec, Connector, Table, Topic, WorkerKind};
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub const CLASS: &str = "klamm.TableSink";

const COMPONENT: &str = "table";
const CATALOG_FIELD: &str = "spec.table.catalog.secretRef";

/// The logins that the Secret of a catalog can have. Each is the end of a setting's name.
const CATALOG_KEYS: [&str; 2] = ["credential", "token"];

/// Its keys with these prefixes are settings too. It may have others for other programs.
const CATALOG_PREFIXES: [&str; 5] = ["rest.", "s3.", "adls.", "gcs.", "header."];

/// Returns true for the class of tables, or its short name.
#[must_use]
pub fn is_class(class: &str) -> bool {
    [CLASS, "TableSink"].contains(&class.trim())
}

/// Returns true if the operator has created this Connector for a Topic.
#[must_use]
pub fn is_derived(connector: &Connector) -> bool {
    let label = connector.metadata.labels.as_ref().and_then(|labels| labels.get(COMPONENT_LABEL));
    connector.spec.class == CLASS && label.is_some_and(|label| label == COMPONENT)
}

/// The name of a topic can be longer than that of an object, and have other letters.
#[must_use]
pub fn connector_name(cluster: &str, topic: &str) -> String {
    let plain = format!("{cluster}-table-{topic}");
    if is_domain(&plain) {
        return plain;
    }
    let letters =
        topic.chars().map(|one| if one.is_ascii_alphanumeric() { one.to_ascii_lowercase() } else { '-' });
    format!("{cluster}-table-{}-{}", String::from_iter(letters.take(100)), hash(topic))
}

/// Returns the settings of the connector, without the bucket and without secrets.
#[must_use]
pub fn settings(topic: &Topic, table: &Table) -> Settings {
    let catalog = table.catalog.as_ref();
    let all = [
        ("topics", Some(kafka_name(topic))),
        ("table.mode", (table.changes == Some(true)).then(|| "changes".to_owned())),
        ("table.format", Some(format!("{:?}", table.format.unwrap_or_default()))),
        ("table.partition.by", table.partition_by.as_ref().map(|terms| terms.join(","))),
        ("table.column.types", table.column_types.as_ref().map(|types| types.join(","))),
        ("table.column.renames", table.column_renames.as_ref().map(|names| names.join(","))),
        ("schema.changes.reviewed", table.schema_changes_reviewed.map(|time| time.to_string())),
        ("table.deletion.vectors", table.deletion_vectors.map(|flag| flag.to_string())),
        ("table.replay", table.replay.map(|number| number.to_string())),
        ("table.takeover", table.takeover.clone()),
        ("table.catalog.url", catalog.map(|catalog| catalog.url.clone())),
        ("table.catalog.warehouse", catalog.and_then(|catalog| catalog.warehouse.clone())),
        ("table.namespace", catalog.and_then(|catalog| catalog.namespace.clone())),
        ("table.name", catalog.and_then(|catalog| catalog.table_name.clone())),
    ];

    let properties =
        catalog.and_then(|catalog| catalog.properties.as_ref()).into_iter().flat_map(|all| &all.0);
    let properties = properties.map(|(name, value)| {
        (format!("table.catalog.{name}"), value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    });
    properties.chain(all.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)))).collect()
}

fn catalog_secret(topic: &Topic) -> Option<&String> {
    Some(&topic.spec.table.as_ref()?.catalog.as_ref()?.secret_ref.as_ref()?.name)
}

fn is_of_tenant(topic: &Topic) -> bool {
    tenant_of(&topic.metadata, &topic.spec.cluster_ref).is_some()
}

/// Returns the names of the Secrets in the Cluster's namespace that these tables need.
#[must_use]
pub fn secret_names(accepted: &ClusterSpec, topics: &[Topic]) -> BTreeSet<String> {
    let of_catalogs = topics.iter().filter(|topic| !is_of_tenant(topic)).filter_map(catalog_secret);
    of_catalogs.chain(BUCKET.secret(accepted).filter(|_| !topics.is_empty())).cloned().collect()
}

pub(super) fn build(
    observed: &Observed,
    topic: &Topic,
    table: &Table,
    name: String,
) -> Result<Resource, Refusal> {
    let (spec, mut config) = (&observed.accepted, settings(topic, table));
    // The Cluster's workers would resolve it with the config providers of the Cluster's namespace.
    if is_of_tenant(topic) && config.values().any(|value| value.contains("${")) {
        return Err(Refusal::new(Reason::NotPermitted, "spec.table of a tenant cannot contain ${"));
    }
    // The workers may read the schemas of all tables, and a record can name any id.
    if spec.authorization.as_ref().is_some_and(|one| one.enabled == Some(true)) {
        let grant = Tenancy::new(spec).grant(tenant_of(&topic.metadata, &topic.spec.cluster_ref))?;
        config.extend(grant.prefix.map(|prefix| ("schema.registry.subject.prefix".to_owned(), prefix)));
    }
    match (&table.catalog, &spec.bucket) {
        // A catalog chooses where the workers write with the Cluster's keys.
        (Some(_), _) if is_of_tenant(topic) => {
            let message = "spec.table.catalog is only for Topics in the namespace of the Cluster";
            return Err(Refusal::new(Reason::NotPermitted, message));
        }
        (Some(_), _) => {}
        (None, Some(bucket)) => drop(config.insert("table.bucket.url".to_owned(), bucket.url.clone())),
        (None, None) => {
            let message = "a table needs spec.bucket of the Cluster, or spec.table.catalog";
            return Err(Refusal::new(Reason::InvalidSpec, message));
        }
    }
    if let Some((secret, folder)) = BUCKET.secret(spec).zip(BUCKET.folder(spec)) {
        keys(observed, "spec.bucket.secretRef of the Cluster", secret)?;
        config.insert("table.bucket.credentials.dir".to_owned(), folder);
    }
    // A new table takes the rows that its topic has lost from its previous place.
    let restored = RESTORE.url(spec).filter(|_| table.catalog.is_none());
    if let Some(url) = place::former_bucket(observed, topic).or(restored) {
        let keys = if restored.is_some_and(|source| place::is_same(source, url)) { RESTORE } else { BUCKET };
        config.insert("table.restore.url".to_owned(), url.to_owned());
        config.extend(keys.folder(spec).map(|folder| ("table.restore.credentials.dir".to_owned(), folder)));
    }
    let names = names(&observed.cluster);
    let mut spec = json!({
        "clusterRef": { "name": names.cluster },
        "class": CLASS,
        "worker": WorkerKind::Native,
        "config": config,
    });
    if let Some(secret) = catalog_secret(topic) {
        spec["secretConfig"] = catalog_login(observed, secret)?;
    }
    let mut labels = names.labels();
    labels.insert(COMPONENT_LABEL.to_owned(), COMPONENT.to_owned());
    let metadata = owned_metadata(&observed.cluster, &name, &labels);
    Ok(Resource::new(Kind::Connector, name, json!({ "metadata": metadata, "spec": spec })))
}

fn unusable(field: &str, secret: &str, problem: &str) -> Refusal {
    Refusal::new(Reason::SecretUnusable, format!("{field}: the Secret {secret} {problem}"))
}

fn keys<'a>(observed: &'a Observed, field: &str, secret: &str) -> Result<&'a BTreeSet<String>, Refusal> {
    let found = observed.secrets.get(secret).ok_or_else(|| unusable(field, secret, "does not exist"))?;
    found.as_ref().map_err(|problem| unusable(field, secret, problem))
}

fn catalog_login(observed: &Observed, secret: &str) -> Result<Value, Refusal> {
    catalog_secret_config(secret, keys(observed, CATALOG_FIELD, secret)?)
}

/// Returns `spec.secretConfig` for the Secret of a catalog, which has the keys `found`.
/// # Errors
/// Refuses a Secret without a login.
pub fn catalog_secret_config(secret: &str, found: &BTreeSet<String>) -> Result<Value, Refusal> {
    let login = CATALOG_KEYS.into_iter().find(|key| found.contains(*key));
    let properties = found.iter().filter(|key| CATALOG_PREFIXES.iter().any(|prefix| key.starts_with(prefix)));

    let settings: Vec<Value> = login
        .into_iter()
        .chain(properties.map(String::as_str))
        .map(|key| json!({ "key": format!("table.catalog.{key}"), "secretKeyRef": { "name": secret, "key": key } }))
        .collect();
    if settings.is_empty() {
        let problem =
            "has neither the key token nor the key credential, nor a property such as rest.access-key-id";
        return Err(unusable(CATALOG_FIELD, secret, problem));
    }
    Ok(settings.into())
}
