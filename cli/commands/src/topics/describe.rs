//! The tables of `klamm topics list` and `klamm topics describe`.

use super::{find, ids};
use crate::{
    configs,
    output::{self, Colour, Format},
};
use clap::Args;
use klamm_client::ClientError;
use klamm_observer::{Rights, Sizes};
use klamm_sdk::{Cluster, ConfigEntry, ConfigResource, ConfigSource, Partition, Topic};
use klamm_settings::keys;
use klamm_types::Str;
use serde_json::Value;

const SUMMARY: [&str; 7] = ["TOPIC", "PARTITIONS", "REPLICAS", "OFFLINE", "UNDER-REPLICATED", "ID", "SIZE"];
const DETAILS: [&str; 8] = ["PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "START", "END", "SIZE"];

#[derive(Args)]
#[group(id = "description")]
pub struct Arguments {
    /// Name of the topic [default: all but the internal ones]
    topic: Option<String>,
    /// Show all settings, each with its source
    #[arg(long)]
    all: bool,
    /// Only list the partitions that have a replica out of sync, also those of internal topics
    #[arg(long, conflicts_with = "all")]
    under_replicated_partitions: bool,
    /// Only list the partitions that have no leader, also those of internal topics
    #[arg(long, conflicts_with = "all")]
    unavailable_partitions: bool,
}

fn summary(topic: &Topic, sizes: &Sizes, format: Format) -> Vec<Value> {
    let partitions = || topic.partitions.iter();
    vec![
        topic.name.as_str().into(),
        topic.partitions.len().into(),
        partitions().map(|one| one.replicas.len()).min().unwrap_or(0).into(),
        partitions().filter(|one| one.leader.is_none()).count().into(),
        partitions().filter(|one| one.has_replica_out_of_sync()).count().into(),
        topic.id.to_string().into(),
        output::size(format, sizes.sum(&topic.keys())),
    ]
}

fn colour(partitions: &[Partition]) -> Option<Colour> {
    if partitions.iter().any(|one| one.leader.is_none()) {
        return Some(Colour::Red);
    }
    partitions.iter().any(|one| one.has_replica_out_of_sync()).then_some(Colour::Yellow)
}

pub fn print_summaries(format: Format, topics: &[Topic], sizes: &Sizes) -> anyhow::Result<()> {
    let rows: Vec<_> = topics.iter().map(|topic| summary(topic, sizes, format)).collect();
    output::rows_in_colour(format, &SUMMARY, &rows, |index| colour(&topics[index].partitions))
}

pub async fn run(cluster: &Cluster, arguments: &Arguments, format: Format) -> anyhow::Result<()> {
    let mut topics = match &arguments.topic {
        Some(name) => vec![find(cluster, name).await?],
        None => cluster.metadata(None).await?.topics,
    };
    if arguments.under_replicated_partitions || arguments.unavailable_partitions {
        return print_faulty(&topics, arguments, format);
    }

    topics.retain(|topic| arguments.topic.is_some() || !topic.internal);
    let sizes = Sizes::read(cluster, &topics).await;
    let mut documents = Vec::new();
    for (index, topic) in topics.iter().enumerate() {
        if index > 0 && format == Format::Table {
            output::line("")?;
        }
        documents.extend(describe(cluster, topic, &sizes, arguments.all, format).await?);
    }
    if format == Format::Json { output::json(&documents.into()) } else { Ok(()) }
}

fn print_faulty(topics: &[Topic], arguments: &Arguments, format: Format) -> anyhow::Result<()> {
    let is_wanted = |one: &&Partition| {
        (arguments.under_replicated_partitions && one.has_replica_out_of_sync())
            || (arguments.unavailable_partitions && one.leader.is_none())
    };

    let mut rows = Vec::new();
    for topic in topics {
        rows.extend(topic.partitions.iter().filter(is_wanted).map(|one| {
            let leader = one.leader.map(|id| id.0);
            vec![
                topic.name.as_str().into(),
                one.index.0.into(),
                leader.into(),
                ids(&one.replicas),
                ids(&one.isr),
            ]
        }));
    }
    output::rows(format, &["TOPIC", "PARTITION", "LEADER", "REPLICAS", "ISR"], &rows)
}

/// Prints the tables of a topic, or returns its document.
async fn describe(
    cluster: &Cluster,
    topic: &Topic,
    sizes: &Sizes,
    with_defaults: bool,
    format: Format,
) -> anyhow::Result<Option<Value>> {
    let watermarks = cluster.watermarks(&topic.keys()).await?;
    let row = |one: &Partition| {
        let key = (topic.name.clone(), one.index);
        let range = watermarks.get(&key);
        vec![
            one.index.0.into(),
            one.leader.map(|id| id.0).into(),
            one.leader_epoch.into(),
            ids(&one.replicas),
            ids(&one.isr),
            range.map(|range| range.start.0).into(),
            range.map(|range| range.end.0).into(),
            output::size(format, sizes.sum(&[key])),
        ]
    };
    let details: Vec<_> = topic.partitions.iter().map(row).collect();
    // A user who may read a topic need not have the right to see its settings.
    let entries = match read_settings(cluster, &topic.name).await {
        Err(error) if error.code() == Some(klamm_protocol::ErrorCode::TopicAuthorizationFailed) => {
            output::progress(format_args!("The settings are left out: {error}"));
            Vec::new()
        }
        entries => entries?,
    };
    let durability = entries.iter().find(|entry| entry.name == keys::KLAMM_DURABILITY.name);
    let durability = durability.and_then(|entry| entry.value.as_deref());
    let entries = entries.iter().filter(|entry| with_defaults || entry.source == ConfigSource::Topic);
    let settings: Vec<_> = entries.map(configs::row).collect();
    if format == Format::Json {
        let mut document = output::objects(&SUMMARY, &[summary(topic, sizes, format)]);
        document[0]["settings"] = output::objects(&configs::HEADERS, &settings);
        document[0]["durability"] = durability.into();
        document[0]["details"] = output::objects(&DETAILS, &details);
        return Ok(Some(document[0].take()));
    }
    print_summaries(format, std::slice::from_ref(topic), sizes)?;
    if !settings.is_empty() {
        output::line("")?;
        output::rows(format, &configs::HEADERS[..2 + usize::from(with_defaults)], &settings)?;
    }
    if let Some(durability) = durability {
        output::line("")?;
        output::line(format_args!("Durability: {durability}"))?;
    }
    output::line("")?;
    output::rows_in_colour(format, &DETAILS, &details, |index| colour(&topic.partitions[index..=index]))?;
    Ok(None)
}

/// Sends no request that would be a denial in the audit log.
async fn read_settings(cluster: &Cluster, topic: &Str) -> Result<Vec<ConfigEntry>, ClientError> {
    let mut readable = vec![topic.clone()];
    Rights::on_cluster(cluster).await.retain_readable_settings(cluster, &mut readable).await;
    if readable.is_empty() {
        let code = klamm_protocol::ErrorCode::TopicAuthorizationFailed;
        return Err(ClientError::Refused {
            what: format!("read the settings of {topic}"),
            code,
            message: None,
        });
    }

    cluster.configs(&ConfigResource::Topic(topic.clone())).await
}
