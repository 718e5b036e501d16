//! The cluster in a report: the observed state, and the settings that differ from their defaults.

use super::secrets;
use futures::future::join_all;
use klamm_advice::{Broker, Group, State, Topic};
use klamm_protocol::ApiVersionsRequest;
use klamm_sdk::{Cluster, ConfigEntry, ConfigResource, ConfigSource};
use klamm_types::{BrokerId, Str};
use serde_json::{Map, Value, json};
use std::fmt::Display;

pub async fn describe(cluster: &Cluster, state: &State) -> Value {
    let brokers = join_all(state.brokers.iter().map(|(id, one)| broker(cluster, *id, one))).await;
    let names: Vec<_> = state.topics.keys().map(|name| Str::from(name.as_str())).collect();
    let configs = cluster.topic_configs(&names, None).await.unwrap_or_default();
    let topics =
        state.topics.iter().map(|(name, one)| (name.clone(), topic(one, configs.get(name.as_str()))));
    let groups = state.groups.iter().map(|(id, one)| (id.clone(), group(one)));
    let quorum = cluster.quorum().await.map(|quorum| {
        let members =
            quorum.members.iter().map(|one| json!({"id": one.id.0, "voter": one.is_voter, "lag": one.lag}));
        json!({"leader": quorum.leader.0, "epoch": quorum.epoch, "members": Value::from_iter(members)})
    });
    let id = cluster.metadata(Some(&[])).await.ok().and_then(|metadata| metadata.cluster_id);
    json!({
        "id": id.as_deref(),
        "features": or_error(features(cluster).await),
        "quorum": or_error(quorum),
        "brokers": brokers,
        "fenced_brokers": state.fenced,
        "topics": Map::from_iter(topics),
        "groups": Map::from_iter(groups),
    })
}

fn or_error(part: Result<Value, impl Display>) -> Value {
    part.unwrap_or_else(|error| json!({"error": error.to_string()}))
}

async fn features(cluster: &Cluster) -> klamm_sdk::Result<Value> {
    let request = ApiVersionsRequest {
        client_software_name: "klamm".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..Default::default()
    };
    let features = cluster.ask(&request).await?.finalized_features;
    Ok(features.iter().map(|feature| (feature.name.to_string(), feature.max_version_level)).collect())
}

async fn broker(cluster: &Cluster, id: i32, broker: &Broker) -> Value {
    if let Some(error) = &broker.unreachable {
        return json!({"id": id, "address": broker.address, "error": error});
    }
    let configs = cluster.configs(&ConfigResource::Broker(BrokerId(id))).await;
    let evidence = broker.evidence.as_ref().map(|evidence| {
        let clients =
            evidence.clients.iter().map(|(name, activity)| json!({"name": name, "activity": activity}));
        json!({
            "version": evidence.version,
            "process": evidence.process,
            "syncs": evidence.disks,
            "clients": Value::from_iter(clients),
        })
    });
    json!({
        "id": id,
        "address": broker.address,
        "settings": or_error(configs.map(|all| settings(all.iter().filter(|one| one.source != ConfigSource::Default)))),
        "disks": or_error(broker.disks.as_ref().map(|disks| json!(disks))),
        "evidence": or_error(evidence),
    })
}

fn settings<'a>(entries: impl Iterator<Item = &'a ConfigEntry>) -> Value {
    entries.map(|entry| (entry.name.to_string(), secrets::shown_value(entry))).collect()
}

fn topic(topic: &Topic, configs: Option<&Vec<ConfigEntry>>) -> Value {
    let own = configs.map(|all| settings(all.iter().filter(|one| one.source == ConfigSource::Topic)));
    json!({"settings": own, "partitions": Vec::from_iter(topic.partitions.values())})
}

fn group(group: &Group) -> Value {
    let members =
        group.members.iter().map(|one| json!({"client_id": one.client_id, "partitions": one.partitions}));
    let offsets = group.progress.iter().map(|((topic, partition), progress)| {
        json!({"topic": topic, "partition": partition, "committed": progress.committed, "lag": progress.lag})
    });
    json!({
        "kind": group.kind,
        "state": group.state,
        "members": Value::from_iter(members),
        "offsets": Value::from_iter(offsets),
    })
}
