//! The owners of Kafka topics: the operator deletes a Kafka topic after the Topic object that owns it.
//!
//! Each Cluster has a ConfigMap with an [`Owner`] per Kafka topic. Kubernetes deletes it with the Cluster; the volumes then keep all topics.

mod orphans;
#[cfg(test)]
mod tests;

pub(crate) use orphans::{Orphan, delete_orphans};

use crate::{
    caches::api_resource,
    context::Context,
    error::{During, Error, is_absent, is_conflict},
    managers,
};
use klamm_operator_api::Cluster;
use klamm_plan::{
    Kind,
    cluster::{Names, names},
    topic::Owner,
};
use kube::{
    Api, Resource, ResourceExt,
    api::{DynamicObject, Patch},
};
use serde_json::{Value, json};
use std::{collections::BTreeMap, sync::Arc};

/// Returns the owner of a Kafka topic.
pub(crate) fn of_topic(context: &Context, cluster: &Cluster, topic: &str) -> Option<Owner> {
    parse(&map_of(context, cluster)?.data["data"][topic])
}

/// Returns the owners of all Kafka topics by their names.
fn all(context: &Context, cluster: &Cluster) -> BTreeMap<String, Owner> {
    let map = map_of(context, cluster);
    let entries = map.as_ref().and_then(|map| map.data["data"].as_object()).into_iter().flatten();
    entries.filter_map(|(topic, text)| Some((topic.clone(), parse(text)?))).collect()
}

/// Returns `None` for an entry that is not from an operator.
fn parse(text: &Value) -> Option<Owner> {
    serde_json::from_str(text.as_str()?).ok()
}

fn map_of(context: &Context, cluster: &Cluster) -> Option<Arc<DynamicObject>> {
    let names = names(cluster);
    context.caches.objects(Kind::ConfigMap)?.get(&names.namespace, &map_name(cluster, &names))
}

fn map_name(cluster: &Cluster, names: &Names) -> String {
    names.topic_owners(&cluster.uid().unwrap_or_default())
}

/// Records the owner of a Kafka topic, or removes the record.
pub(crate) async fn write(
    context: &Context,
    cluster: &Cluster,
    topic: &str,
    owner: Option<&Owner>,
) -> Result<(), Error> {
    let names = names(cluster);
    let name = map_name(cluster, &names);
    let maps: Api<DynamicObject> =
        Api::namespaced_with(context.client.clone(), &names.namespace, &api_resource(Kind::ConfigMap));
    let text = owner.map(serde_json::to_string).transpose();
    let text = text.map_err(|error| Error::Unreadable(format!("owner of topic {topic}: {error}")))?;
    let patch = Patch::Merge(json!({ "metadata": { "labels": labels(&names) }, "data": { topic: text } }));
    let params = managers::patches(managers::TOPIC);
    let mut written = maps.patch(&name, &params, &patch).await;
    if written.as_ref().is_err_and(is_absent) {
        if owner.is_none() {
            return Ok(());
        }
        match maps.create(&managers::posts(managers::TOPIC), &empty_map(cluster, &name)).await {
            Err(error) if !is_conflict(&error) => {
                return Err(error).during(|| format!("create ConfigMap {name}"));
            }
            _ => written = maps.patch(&name, &params, &patch).await,
        }
    }
    let written = written.during(|| format!("write the owner of topic {topic} to ConfigMap {name}"))?;
    context.caches.add_object(Kind::ConfigMap, written);
    Ok(())
}

pub(crate) fn empty_map(cluster: &Cluster, name: &str) -> DynamicObject {
    let mut map = DynamicObject::new(name, &api_resource(Kind::ConfigMap));
    map.metadata.owner_references = cluster.controller_owner_ref(&()).map(|owner| vec![owner]);
    map.metadata.labels = Some(labels(&names(cluster)));
    map
}

/// Returns the labels of the ConfigMap. It lacks the one with which a change triggers a reconciliation of the Cluster.
fn labels(names: &Names) -> BTreeMap<String, String> {
    let mut labels = names.labels();
    labels.remove("klamm.dev/cluster");
    labels
}
