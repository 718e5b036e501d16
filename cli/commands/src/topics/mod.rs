//! `klamm topics`.

mod describe;
mod redrive;
pub mod restore;
mod trim;

use crate::{
    configs::{Changes, name_those_without_effect, parse_setting},
    connection::Connection,
    output::{self, Format},
};
use anyhow::{Context, anyhow, bail, ensure};
use clap::{ArgGroup, Args, Subcommand};
use klamm_observer::Sizes;
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, ConfigResource, NewTopic, PartitionKey, Topic};
use klamm_types::{BrokerId, PartitionIndex, Str};
use serde_json::{Value, json};

const CHANGES: [&str; 4] = ["set", "set_file", "unset", "partitions"];

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    /// List the deleted topics that can be restored from the backup
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    connection: Connection,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Action {
    /// List all topics, with the size of one replica on disk (the default)
    List {
        /// Add the internal topics
        #[arg(long)]
        internal: bool,
        /// List the deleted topics instead
        #[arg(long, conflicts_with = "internal")]
        deleted: bool,
        /// Kafka's tool needs this to leave them out
        #[arg(long = "exclude-internal", hide = true, conflicts_with = "internal")]
        _exclude_internal: bool,
    },
    /// Show a topic, its settings, and leader, replicas and offsets of each partition
    Describe(describe::Arguments),
    /// Create a topic
    Create {
        topic: String,
        /// Number of partitions [default: num.partitions of the cluster]
        #[arg(long, short)]
        partitions: Option<i32>,
        /// Number of replicas of each partition [default: default.replication.factor, or else up to 3]
        #[arg(long, short, alias = "replication-factor")]
        replicas: Option<i16>,
        /// Setting of the topic; can be given several times
        #[arg(long, short, value_name = "NAME=VALUE", value_parser = parse_setting)]
        config: Vec<(String, String)>,
        /// Succeed if the topic exists, and leave it as it is
        #[arg(long)]
        if_not_exists: bool,
    },
    /// Change settings of a topic
    #[command(group(ArgGroup::new("change").required(true).multiple(true).args(CHANGES)))]
    Alter {
        topic: String,
        #[command(flatten)]
        changes: Changes,
        /// Number of partitions afterwards
        #[arg(long, short, conflicts_with_all = ["set", "set_file", "unset"])]
        partitions: Option<i32>,
    },
    /// Add partitions to a topic
    Grow {
        topic: String,
        /// Number of partitions afterwards
        partitions: i32,
    },
    /// Delete the oldest records of a topic
    #[command(alias = "trim")]
    DeleteRecords(trim::Arguments),
    /// Send dead letters back to their topics; shows them, and acts with --execute
    Redrive(Box<redrive::Arguments>),
    /// Undelete a topic with its consumer group offsets, or recover it to a point in time
    Restore(restore::Arguments),
    /// Delete a topic and all its records
    Delete {
        topic: String,
        /// Succeed if the topic does not exist
        #[arg(long)]
        if_exists: bool,
    },
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let is_listing = matches!(arguments.action, None | Some(Action::List { .. } | Action::Describe(_)));
    let cluster = arguments.connection.cluster()?;
    act(cluster.clone(), arguments).await?;

    if is_listing {
        crate::staleness::note(&cluster).await;
    }
    Ok(())
}

async fn act(cluster: Cluster, arguments: Arguments) -> anyhow::Result<()> {
    let format = arguments.output;
    match arguments.action.unwrap_or(Action::List {
        internal: false,
        deleted: false,
        _exclude_internal: false,
    }) {
        Action::List { deleted, .. } if deleted || arguments.deleted => {
            restore::list_deleted(&cluster, format).await
        }
        _ if arguments.deleted => {
            bail!("--deleted only lists topics; `klamm topics restore` brings one back")
        }
        Action::List { internal, .. } => {
            let mut topics = cluster.metadata(None).await?.topics;
            topics.retain(|topic| internal || !topic.internal);
            describe::print_summaries(format, &topics, &Sizes::read(&cluster, &topics).await)
        }
        Action::Redrive(redrive) => redrive::run(&cluster, &arguments.connection, *redrive, format).await,
        Action::Restore(arguments) => restore::run(&cluster, &arguments, format).await,
        Action::Describe(arguments) => describe::run(&cluster, &arguments, format).await,
        Action::Create { topic, partitions, replicas, config, if_not_exists } => {
            let new = NewTopic {
                name: Str::from(topic),
                partitions: partitions.unwrap_or(-1),
                replicas: replicas.unwrap_or(-1),
                config: config.into_iter().collect(),
            };
            create(&cluster, &new, if_not_exists, format).await
        }
        Action::Grow { topic, partitions } | Action::Alter { topic, partitions: Some(partitions), .. } => {
            cluster.grow_topic(&Str::from(topic.as_str()), partitions).await?;
            let document = json!({"topic": topic, "partitions": partitions});
            output::done(format, format_args!("topic {topic} has {partitions} partitions"), &document)
        }
        Action::Alter { topic, changes, .. } => {
            let resource = ConfigResource::Topic(find(&cluster, &topic).await?.name);
            changes.run(&cluster, &resource, false, format).await
        }
        Action::DeleteRecords(arguments) => trim::run(&cluster, &arguments, format).await,
        Action::Delete { topic, if_exists } => delete(&cluster, &topic, if_exists, format).await,
    }
}

/// Deletes by id: a request that arrives late must not hit a new topic of the same name.
async fn delete(cluster: &Cluster, topic: &str, may_be_missing: bool, format: Format) -> anyhow::Result<()> {
    let name = Str::from(topic);
    let mut found = cluster.find_topic(&name).await?;

    // A broker that is cut off denies a new topic. The second lookup goes to the broker that has reached a controller.
    if found.is_none() {
        let is_stale = klamm_observer::is_stale(cluster).await;
        ensure!(
            !is_stale,
            "cannot tell whether topic {topic} exists: no controller answers; `klamm cluster` names the cause"
        );
        found = cluster.find_topic(&name).await?;
    }

    ensure!(found.is_some() || may_be_missing, missing(topic));
    if let Some(found) = &found {
        cluster.delete_topic(found.id).await.with_context(|| format!("topic {topic}"))?;
    }

    let outcome = if found.is_some() { "deleted" } else { "does not exist" };
    let document = json!({"topic": topic, "deleted": found.is_some()});
    output::done(format, format_args!("topic {topic} {outcome}"), &document)
}

async fn create(cluster: &Cluster, new: &NewTopic, may_exist: bool, format: Format) -> anyhow::Result<()> {
    let name = new.name.as_str();
    let (id, is_created) = match cluster.create_topic(new).await {
        Err(error) if may_exist && error.code() == Some(ErrorCode::TopicAlreadyExists) => {
            (find(cluster, name).await?.id, false)
        }
        created => (created?, true),
    };
    if is_created {
        let settings = new.config.keys().map(String::as_str).collect();
        name_those_without_effect(cluster, &ConfigResource::Topic(new.name.clone()), settings).await;
    }

    let outcome = if is_created { "created" } else { "exists" };
    let document = json!({"topic": name, "id": id.to_string(), "created": is_created});
    output::done(format, format_args!("topic {name} {outcome}, id {id}"), &document)
}

fn missing(topic: &str) -> anyhow::Error {
    anyhow!("topic {topic} does not exist; `klamm topics` lists all topics")
}

pub async fn find(cluster: &Cluster, topic: &str) -> anyhow::Result<Topic> {
    cluster.topic(&Str::from(topic)).await.map_err(|error| match error.code() {
        Some(ErrorCode::UnknownTopicOrPartition) => missing(topic),
        _ => error.into(),
    })
}

/// Returns these partitions of a topic, or all if the list is empty.
pub fn select(topic: &Topic, indexes: &[i32]) -> anyhow::Result<Vec<PartitionKey>> {
    if let Some(other) = indexes.iter().find(|index| topic.partition(PartitionIndex(**index)).is_none()) {
        let last = topic.partitions.len().saturating_sub(1);
        bail!("topic {} has the partitions 0 to {last}, but not {other}", topic.name);
    }
    let mut keys = topic.keys();
    keys.retain(|(_, index)| indexes.is_empty() || indexes.contains(&index.0));
    Ok(keys)
}

/// A cell with the ids of brokers.
pub fn ids(brokers: &[BrokerId]) -> Value {
    brokers.iter().map(|id| id.0).collect()
}
