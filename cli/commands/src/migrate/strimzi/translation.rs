//! Translates all resources together, and checks the result with the operator's own code.

use super::{
    connect::{self, Workers},
    field::{Remark, Remarks, Weight},
    kafka, mirror,
    resource::{GROUP, Resource},
    topics, users,
};
use crate::resources;
use anyhow::ensure;
use klamm_operator_api::{Cluster, Connector, Topic, User};
use klamm_plan::cluster::{BROKERS_MAX, Defaults, ValidatedCluster};
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub struct Translation {
    pub yaml: String,
    /// The gravest ones come last, where a terminal shows them.
    pub remarks: Vec<Remark>,
}

pub fn translate(documents: Vec<Value>, adopts: bool) -> anyhow::Result<Translation> {
    let is_of_strimzi =
        |one: &Value| one["apiVersion"].as_str().is_some_and(|version| version.starts_with(GROUP));
    ensure!(documents.iter().any(is_of_strimzi), "there is no resource of {GROUP} in the input");

    let remarks = Remarks::default();
    let input = documents.into_iter().filter_map(|document| Resource::new(document, &remarks)).collect();
    let objects = translate_all(input, adopts);

    let mut remarks = remarks.take();
    let mut texts = Vec::new();
    let mut names = BTreeSet::new();
    let mut topics = BTreeSet::new();
    for object in &objects {
        let text = serde_saphyr::to_string(object)?;
        let resource = format!("{} {}", as_text(&object["kind"]), as_text(&object["metadata"]["name"]));

        let is_new = names.insert((resource.clone(), as_text(&object["metadata"]["namespace"])));
        let repeated = || (Weight::Obstacle, "the input gives two resources of this name".to_owned());
        let problem = if is_new { check(&text).err() } else { Some(repeated()) };

        // Strimzi follows the older of two, but the new objects have the same age.
        let is_rival = kafka_topic(object).is_some_and(|topic| !topics.insert(topic));
        let rivalry =
            || (Weight::Obstacle, "another KafkaTopic has the same topic; remove one of them".to_owned());
        let problem = problem.or_else(|| is_rival.then(rivalry));
        remarks.extend(problem.map(|(weight, text)| Remark { weight, resource, path: String::new(), text }));
        texts.push(text);
    }

    remarks.sort_by_key(|remark| remark.weight);
    Ok(Translation { yaml: texts.join("---\n"), remarks })
}

fn as_text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns the namespace and the name of a Topic's Cluster, and the name of its topic.
fn kafka_topic(object: &Value) -> Option<[&str; 3]> {
    let cluster = &object["spec"]["clusterRef"];
    let namespace = cluster["namespace"].as_str().unwrap_or(as_text(&object["metadata"]["namespace"]));
    let name = object["spec"]["topicName"].as_str().unwrap_or(as_text(&object["metadata"]["name"]));

    (object["kind"] == "Topic").then_some([namespace, as_text(&cluster["name"]), name])
}

fn translate_all(mut input: Vec<Resource>, adopts: bool) -> Vec<Value> {
    let mut clusters = Vec::new();
    for one in of_kind(&mut input, "Kafka") {
        let pools =
            input.extract_if(.., |pool| pool.kind == "KafkaNodePool" && pool.belongs_to(&one)).collect();
        if adopts {
            kafka::check_entities(&one, &input);
        }
        clusters.push(kafka::translate(one, pools, adopts));
    }

    let mut others = Vec::new();
    for one in of_kind(&mut input, "KafkaConnect") {
        let connectors =
            input.extract_if(.., |other| other.kind == "KafkaConnector" && other.belongs_to(&one));
        let connectors = connectors.collect();
        others.extend(connect::translate(one, connectors, &mut Workers(&mut clusters)));
    }
    for one in of_kind(&mut input, "KafkaMirrorMaker2") {
        others.extend(mirror::translate(one, &mut Workers(&mut clusters)));
    }

    let mut objects = Vec::new();
    for one in input {
        match (one.kind.as_str(), cluster_ref(&one, &clusters)) {
            ("KafkaTopic", Some(cluster)) => objects.push(topics::translate(one, cluster)),
            ("KafkaUser", Some(cluster)) => objects.push(users::translate(one, cluster, adopts)),
            ("KafkaTopic" | "KafkaUser", None) => {
                one.skip(Weight::Lost, "it has no label strimzi.io/cluster")
            }
            ("KafkaNodePool", _) => one.skip(Weight::Lost, "its Kafka is not in the input"),
            ("KafkaConnector", _) => one.skip(Weight::Lost, "its KafkaConnect is not in the input"),
            ("KafkaRebalance", _) => {
                one.skip(Weight::Note, "the operator moves partitions itself, as spec.balance says")
            }
            ("KafkaBridge", _) => one.skip(
                Weight::Lost,
                "this bridge can stay as a client; its producers can use spec.registry.produce",
            ),
            ("KafkaMirrorMaker", _) => {
                one.skip(Weight::Lost, "use Connectors with the classes of MirrorMaker 2")
            }
            _ => one.skip(Weight::Lost, "Klamm has no such kind"),
        }
    }
    [clusters, objects, others].concat()
}

fn of_kind(input: &mut Vec<Resource>, kind: &str) -> Vec<Resource> {
    input.extract_if(.., |one| one.kind == kind).collect()
}

/// Strimzi's entity operator can watch another namespace than that of its Kafka.
fn cluster_ref(resource: &Resource, clusters: &[Value]) -> Option<Value> {
    let name = resource.parent.as_ref()?;
    let named =
        clusters.iter().map(|cluster| &cluster["metadata"]).filter(|metadata| metadata["name"] == *name);
    let namespaces: Vec<Option<&str>> = named.map(|metadata| metadata["namespace"].as_str()).collect();

    Some(match (&namespaces[..], &resource.namespace) {
        ([Some(namespace)], Some(own)) if namespace != own => json!({ "name": name, "namespace": namespace }),
        _ => json!({ "name": name }),
    })
}

/// Reads the printed text again. Kubernetes would drop an unknown field in a value that was carried as a whole, such as
/// a misspelled selector of a peer, so that is an obstacle.
fn check(text: &str) -> Result<(), (Weight, String)> {
    let unreadable = |error: anyhow::Error| {
        // The error of a wrong type quotes the value.
        let text = error.to_string();
        let field = text.split_once("has no field ").map(|(_, field)| format!("Klamm has no field {field}"));
        (
            Weight::Obstacle,
            field.unwrap_or_else(|| "a required field is missing, or has the wrong type".to_owned()),
        )
    };

    for resource in resources::parse(text).map_err(unreadable)? {
        match resource.kind() {
            "Topic" => drop(resource.read::<Topic>().map_err(unreadable)?),
            "User" => drop(resource.read::<User>().map_err(unreadable)?),
            "Connector" => drop(resource.read::<Connector>().map_err(unreadable)?),
            _ => check_cluster(&resource.read().map_err(unreadable)?)?,
        }
    }
    Ok(())
}

fn check_cluster(cluster: &Cluster) -> Result<(), (Weight, String)> {
    let defaults = Defaults {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        registry: String::new(),
        namespace: String::new(),
        brokers_max: BROKERS_MAX,
        assigned_ids: false,
    };
    let validated = ValidatedCluster::new(cluster, &cluster.spec, None, &defaults);
    validated.map(drop).map_err(|refusal| (Weight::Refused, refusal.message))
}
