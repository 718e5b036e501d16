//! Creates the topics of the target, and keeps their partitions and settings up to date.

use crate::{
    clusters::{Clusters, failed, fatal},
    keys, retention,
};
use klamm_connect_api::{Error, Result};
use klamm_connect_core::{Key, Problem, Properties, Settings, pattern::Patterns};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, ConfigEntry, ConfigResource, ConfigSource, NewTopic, PartitionKey, Topic};
use klamm_types::Str;
use std::collections::BTreeMap;

/// Returns the partitions to copy. Each has its counterpart then, so no record meets a topic with the default
/// retention, which could delete it.
pub async fn prepare(settings: &Settings, clusters: &Clusters) -> Result<Vec<PartitionKey>> {
    let Clusters { source, target, names, .. } = clusters;
    let mut topics = Vec::new();
    for topic in source.metadata(None).await.map_err(failed)?.topics {
        if !topic.internal && names.is_copied(&topic.name).map_err(fatal)? {
            topics.push(topic);
        }
    }
    let originals: Vec<Str> = topics.iter().map(|topic| topic.name.clone()).collect();
    let remotes: Vec<Str> = originals.iter().map(|name| names.remote(name)).collect();
    let existing = target.metadata(Some(&remotes)).await.map_err(failed)?.topics;
    let existing: BTreeMap<Str, usize> =
        existing.into_iter().map(|one| (one.name, one.partitions.len())).collect();
    let wanted = source.topic_configs(&originals, None).await.map_err(failed)?;
    let mut current = target.topic_configs(&remotes, None).await.map_err(failed)?;
    let copies_settings = settings.flag(&keys::CONFIGS) && settings.number(&keys::CONFIGS_INTERVAL) >= 0;
    let excluded = Patterns::of(settings, &keys::CONFIGS_EXCLUDE).map_err(fatal)?;
    let defaults = settings.choice(&keys::DEFAULTS);

    for (topic, remote) in topics.iter().zip(&remotes) {
        let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let count = existing.get(remote);
        if count.is_some_and(|count| *count < topic.partitions.len()) {
            target.grow_topic(remote, partitions).await.map_err(failed)?;
        }

        let Some(entries) = wanted.get(&topic.name) else {
            count.ok_or_else(|| hidden(&topic.name))?;
            continue;
        };
        let mut config = copied_values(entries, &excluded, defaults == "source").map_err(fatal)?;
        let original = if defaults.is_empty() {
            copied_values(entries, &excluded, true).map_err(fatal)?
        } else {
            Properties::new()
        };

        if count.is_none() {
            config.extend(
                original.get_key_value(retention::POLICY).map(|(name, own)| (name.clone(), own.clone())),
            );
            create(target, remote, partitions, settings, &keys::REPLICATION, config.clone()).await?;
            if !original.is_empty() {
                current
                    .extend(target.topic_configs(std::slice::from_ref(remote), None).await.map_err(failed)?);
                current.get(remote).ok_or_else(|| hidden(remote))?;
            }
        }
        if let Some(current) = current.get(remote).filter(|_| copies_settings || count.is_none()) {
            update(target, remote, config, &original, &values(current.iter())).await?;
        }
    }
    Ok(topics.iter().flat_map(Topic::keys).collect())
}

fn hidden(topic: &Str) -> Error {
    Error::Retriable(format!("cannot read the settings of {topic}, which needs DescribeConfigs"))
}

fn copied_values(
    entries: &[ConfigEntry],
    excluded: &Patterns,
    with_defaults: bool,
) -> Result<Properties, Problem> {
    let mut copied = Vec::new();
    for entry in entries {
        // Klamm's default follows from the racks of each cluster.
        let is_local = entry.name == "klamm.durability" && entry.source == ConfigSource::Default;
        let is_wanted = (with_defaults && !is_local) || entry.source == ConfigSource::Topic;

        if is_wanted && !excluded.matches(&entry.name)? {
            copied.push(entry);
        }
    }
    Ok(values(copied.into_iter()))
}

fn values<'a>(entries: impl Iterator<Item = &'a ConfigEntry>) -> Properties {
    entries.filter_map(|entry| Some((entry.name.to_string(), entry.value.as_ref()?.to_string()))).collect()
}

/// A setting that the target refuses stops the mirror only if the copy would lose records without it.
async fn update(
    target: &Cluster,
    topic: &Str,
    mut wanted: Properties,
    original: &Properties,
    current: &Properties,
) -> Result<()> {
    let planned = current.clone().into_iter().chain(wanted.clone()).collect();
    let keeping = retention::lengthened(original, &planned);
    wanted.retain(|name, _| !keeping.contains_key(name));

    alter(target, topic, keeping, current).await.map_err(|error| {
        Error::Retriable(format!(
            "cannot give {topic} the retention of its source: {error}. Allow that, or set {}=target to accept \
             that the copy loses records earlier",
            keys::DEFAULTS.name
        ))
    })?;
    if let Err(error) = alter(target, topic, wanted, current).await {
        tracing::warn!(%topic, %error, "cannot copy the settings of a topic");
    }
    Ok(())
}

async fn alter(
    target: &Cluster,
    topic: &Str,
    wanted: Properties,
    current: &Properties,
) -> klamm_sdk::Result<()> {
    let differing = wanted.into_iter().filter(|(name, value)| current.get(name) != Some(value));
    let changes: BTreeMap<_, _> = differing.map(|(name, value)| (name, Some(value))).collect();
    if changes.is_empty() {
        return Ok(());
    }
    target.alter_configs(&ConfigResource::Topic(topic.clone()), &changes).await
}

pub async fn create_internal(
    cluster: &Cluster,
    name: &Str,
    settings: &Settings,
    replicas: &Key,
) -> Result<()> {
    if !cluster.metadata(Some(std::slice::from_ref(name))).await.map_err(failed)?.topics.is_empty() {
        return Ok(());
    }
    let config = Properties::from([("cleanup.policy".to_owned(), "compact".to_owned())]);
    create(cluster, name, 1, settings, replicas, config).await
}

async fn create(
    cluster: &Cluster,
    name: &Str,
    partitions: i32,
    settings: &Settings,
    replicas: &Key,
    config: Properties,
) -> Result<()> {
    let count = i16::try_from(settings.number(replicas)).unwrap_or(-1);
    let topic = NewTopic { name: name.clone(), partitions, replicas: count, config };
    let Err(error) = cluster.create_topic(&topic).await else { return Ok(()) };
    match error.code() {
        Some(ErrorCode::TopicAlreadyExists) => Ok(()),
        // Brokers may be down.
        Some(ErrorCode::InvalidReplicationFactor) => {
            Err(Error::Retriable(format!("{error}. {} is {count}.", replicas.name)))
        }
        Some(ErrorCode::InvalidConfig) => {
            Err(Error::Fatal(format!("{error}. {} can leave a setting out.", keys::CONFIGS_EXCLUDE.name)))
        }
        _ => Err(failed(error)),
    }
}
