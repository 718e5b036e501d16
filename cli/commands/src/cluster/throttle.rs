//! The throttle of a reassignment (KIP-73). Like the operator's, it limits what each broker fetches for its new
//! replicas, so that replicas which are in sync never wait for it.

use super::moves::Replicas;
use crate::output;
use anyhow::ensure;
use klamm_sdk::{Cluster, ConfigEntry, ConfigResource, ConfigSource};
use klamm_types::Str;
use std::collections::{BTreeMap, BTreeSet};

const RATE: &str = "follower.replication.throttled.rate";
const REPLICAS: &str = "follower.replication.throttled.replicas";

/// The value of [`REPLICAS`] for each topic that gets new replicas in one of the rounds.
pub fn new_replicas(before: &Replicas, rounds: &[Replicas]) -> BTreeMap<Str, String> {
    let mut current = before.clone();
    let mut added: BTreeMap<Str, BTreeSet<String>> = BTreeMap::new();
    for (key, target) in rounds.iter().flatten() {
        let (topic, index) = key;
        let old = current.insert(key.clone(), target.clone()).unwrap_or_default();
        for id in target.iter().filter(|id| !old.contains(id)) {
            added.entry(topic.clone()).or_default().insert(format!("{}:{id}", index.0));
        }
    }

    added.into_iter().map(|(topic, pairs)| (topic, Vec::from_iter(pairs).join(","))).collect()
}

/// Sets a throttle, and returns its settings. It refuses to replace one, which may belong to other moves.
pub async fn set(
    cluster: &Cluster,
    rate: i64,
    replicas: &BTreeMap<Str, String>,
) -> anyhow::Result<Vec<ConfigResource>> {
    let topics: Vec<_> = replicas.keys().cloned().collect();
    let existing: Vec<_> = find(cluster, &topics).await?.iter().map(ToString::to_string).collect();
    ensure!(
        existing.is_empty(),
        "there is a throttle already, for {}; `klamm cluster reassignments --unthrottle` removes it",
        existing.join(", ")
    );

    let mut settings = vec![(ConfigResource::AllBrokers, rate.to_string())];
    settings
        .extend(replicas.iter().map(|(topic, list)| (ConfigResource::Topic(topic.clone()), list.clone())));
    for (resource, value) in &settings {
        change(cluster, resource, Some(value.clone())).await?;
    }
    Ok(settings.into_iter().map(|(resource, _)| resource).collect())
}

/// Returns the brokers, and those of the topics, that have a dynamic setting of a throttle for followers.
pub async fn find(cluster: &Cluster, topics: &[Str]) -> anyhow::Result<Vec<ConfigResource>> {
    let has = |entries: &[ConfigEntry], name: &str, source: ConfigSource| {
        entries.iter().any(|entry| entry.name.as_str() == name && entry.source == source)
    };

    let mut places = vec![(ConfigResource::AllBrokers, ConfigSource::AllBrokers)];
    let brokers = cluster.metadata(Some(&[])).await?.brokers;
    places.extend(brokers.iter().map(|broker| (ConfigResource::Broker(broker.id), ConfigSource::Broker)));

    let mut found = Vec::new();
    for (resource, source) in places {
        if has(&cluster.configs(&resource).await?, RATE, source) {
            found.push(resource);
        }
    }
    for (topic, entries) in cluster.topic_configs(topics, Some(&[REPLICAS])).await? {
        if has(&entries, REPLICAS, ConfigSource::Topic) {
            found.push(ConfigResource::Topic(topic));
        }
    }
    Ok(found)
}

/// Tells of a throttle on the topics of these moves. It is only a note, so a refusal is no failure.
pub async fn tell(cluster: &Cluster, rounds: &[Replicas]) {
    let topics: BTreeSet<_> =
        rounds.iter().flat_map(Replicas::keys).map(|(topic, _)| topic.clone()).collect();
    let found = find(cluster, &Vec::from_iter(topics)).await.unwrap_or_default();

    if let Some(topic) = found.iter().find(|resource| matches!(resource, ConfigResource::Topic(_))) {
        output::progress(format_args!(
            "There is a throttle for {topic}, which can slow its moves. \
             `klamm cluster reassignments --unthrottle` removes it."
        ));
    }
}

pub async fn remove(cluster: &Cluster, resources: &[ConfigResource]) -> anyhow::Result<()> {
    for resource in resources {
        change(cluster, resource, None).await?;
    }
    Ok(())
}

async fn change(cluster: &Cluster, resource: &ConfigResource, value: Option<String>) -> anyhow::Result<()> {
    let name = if matches!(resource, ConfigResource::Topic(_)) { REPLICAS } else { RATE };
    Ok(cluster.alter_configs(resource, &[(name.to_owned(), value)].into()).await?)
}
