//! The plan of a Cluster's tables. Each `spec.table` of a Topic becomes a Connector in the Cluster's namespace, which
//! the operator then runs like any other.

mod connector;
mod place;
mod status;

pub use connector::{
    CLASS, catalog_secret_config, connector_name, is_class, is_derived, secret_names, settings,
};
pub(crate) use place::is_same;
pub use status::{Figures, Reading};

use crate::{
    Reason, Refusal, Resource,
    cluster::{Ownership, names, ownership},
    connect::ObservedObject,
    tenancy::Tenancy,
    topic::{kafka_name, other_claimants},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_operator_api::{Cluster, ClusterSpec, Connector, Table, TableStatus, Topic, annotation};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// Workers report no changes, and neither the status of a Connector nor a Secret starts a reconciliation.
const REQUEUE_MILLIS: u64 = 2_000;

pub struct Observed {
    pub cluster: Cluster,
    /// The spec that the brokers have. It decides about the bucket and the tenants.
    pub accepted: ClusterSpec,
    pub now: Time,
    /// The Topics that have `spec.table` or `status.table`.
    pub topics: Vec<Topic>,
    /// The Connectors of the Cluster's namespace, by name. `None` if the operator cannot list them.
    pub connectors: Option<BTreeMap<String, Connector>>,
    /// The keys of each Secret of [`secret_names`], or the reason why it is unusable.
    pub secrets: BTreeMap<String, Result<BTreeSet<String>, String>>,
    /// The last answers of the workers, by the name of the Connector.
    pub readings: BTreeMap<String, Reading>,
    /// Error of this reconciliation that needs a person.
    pub failed: Option<Refusal>,
}

#[derive(Debug, Default)]
pub struct Plan {
    pub apply: Vec<Resource>,
    /// Names and uids of the Connectors to delete. Their tables stay.
    pub delete: Vec<(String, String)>,
    /// Changes of `status.table`, with the index in [`Observed::topics`].
    pub statuses: Vec<(usize, Option<TableStatus>)>,
    /// Time until the next reconciliation if no watched object changes.
    pub requeue_millis: Option<u64>,
}

#[must_use]
pub fn plan(observed: &Observed) -> Plan {
    let (tenancy, mut plan, mut kept) = (Tenancy::new(&observed.accepted), Plan::default(), BTreeSet::new());
    let mut claimants = Claimants::new();
    for topic in observed.topics.iter().filter(|topic| topic.spec.table.is_some()) {
        if tenancy.admit_topic(topic).is_ok() {
            claimants.entry(kafka_name(topic)).or_default().push(topic.clone());
        }
    }
    for (index, topic) in observed.topics.iter().enumerate() {
        let (name, admission) = (name_of(observed, topic), tenancy.admit_topic(topic));
        if annotation::is_paused(topic) && admission.is_ok() {
            kept.insert(name);
            continue;
        }
        let status = topic.spec.table.as_ref().map(|table| {
            let outcome = admission.and_then(|()| converge(observed, topic, table, &claimants, &mut plan));
            // A Secret that is replaced must not restart the table, and neither must the wait for a new bucket.
            let waits = [Reason::SecretUnusable, Reason::BucketFailed, Reason::Starting];
            if outcome.as_ref().err().is_none_or(|refusal| waits.contains(&refusal.reason)) {
                kept.insert(name.clone());
            }
            status::of(observed, topic, &name, &outcome)
        });
        if status.as_ref() != topic.status.as_ref().and_then(|status| status.table.as_ref()) {
            plan.statuses.push((index, status));
        }
    }
    let all = observed.connectors.iter().flatten();
    let unwanted = all.filter(|(name, connector)| is_ours(observed, connector) && !kept.contains(*name));
    plan.delete =
        unwanted.filter_map(|(name, one)| Some((name.clone(), one.metadata.uid.clone()?))).collect();
    plan.requeue_millis = (!observed.topics.is_empty()).then_some(REQUEUE_MILLIS);
    plan
}

/// The admitted Topics with a table, by the name of their Kafka topic.
type Claimants = BTreeMap<String, Vec<Topic>>;

fn name_of(observed: &Observed, topic: &Topic) -> String {
    connector_name(&names(&observed.cluster).cluster, &kafka_name(topic))
}

fn is_ours(observed: &Observed, connector: &Connector) -> bool {
    let uid = observed.cluster.metadata.uid.as_deref().unwrap_or_default();
    is_derived(connector)
        && ownership(&connector.metadata, &names(&observed.cluster), uid) != Ownership::Foreign
}

/// Returns the Connector if it needs no change. Otherwise adds it to `plan`.
fn converge<'a>(
    observed: &'a Observed,
    topic: &Topic,
    table: &Table,
    claimants: &Claimants,
    plan: &mut Plan,
) -> Result<Option<&'a Connector>, Refusal> {
    let conflict = |message: String| Err(Refusal::new(Reason::NameConflict, message));
    let (topic_name, name) = (kafka_name(topic), name_of(observed, topic));
    if let (Some(older), _) = other_claimants(topic, claimants.get(&topic_name).map_or(&[], Vec::as_slice)) {
        return conflict(format!("the Topic {older} has the table of this topic"));
    }
    if let Some(other) = topic_name.strip_suffix("_errors").filter(|other| claimants.contains_key(*other)) {
        return conflict(format!("the table {topic_name} has the rejected records of the topic {other}"));
    }
    let Some(connectors) = &observed.connectors else {
        let message = "the operator cannot list Connectors; install their definition and its current role";
        return Err(Refusal::new(Reason::Refused, message));
    };
    let existing = connectors.get(&name);
    if existing.is_some_and(|connector| !is_ours(observed, connector)) {
        return conflict(format!(
            "Connector {name} already exists and does not belong to this table: delete it"
        ));
    }
    let resource = connector::build(observed, topic, table, name)?;
    if let Some(bucket) = observed.accepted.bucket.as_ref().filter(|_| table.catalog.is_none()) {
        place::check_bucket(observed, &bucket.url, existing)?;
    }
    let matches = |one: &&Connector| {
        let object = ObservedObject { metadata: one.metadata.clone(), content: json!(one), edited: false };
        annotation::is_paused(*one) || object.matches(&resource)
    };
    let current = existing.filter(matches);
    if current.is_none() {
        plan.apply.push(resource);
    }
    Ok(current)
}
