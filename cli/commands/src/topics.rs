//! `klamm topics`.

use crate::{
    connection::Connection,
    output::{self, Format},
};
use anyhow::{anyhow, bail};
use clap::{Args, Subcommand};
use klamm_client::{Client, NewTopic, TopicInfo};
use klamm_types::Str;
use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    connection: Connection,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Action {
    /// List all topics (the default)
    List,
    /// Show a topic and its settings
    Describe { topic: String },
    /// Create a topic
    Create {
        topic: String,
        /// Number of partitions [default: num.partitions of the cluster]
        #[arg(long, short)]
        partitions: Option<i32>,
        /// Number of replicas of each partition [default: default.replication.factor of the cluster]
        #[arg(long, short)]
        replicas: Option<i16>,
        /// Setting of the topic; can be given several times
        #[arg(long, short, value_name = "NAME=VALUE")]
        config: Vec<String>,
    },
    /// Add partitions to a topic
    Grow {
        topic: String,
        /// Number of partitions afterwards
        partitions: i32,
    },
    /// Delete a topic and all its records
    Delete { topic: String },
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let mut client = arguments.connection.client()?;
    match arguments.action.unwrap_or(Action::List) {
        Action::List => {
            print_topics(arguments.output, client.topics().await?.iter().filter(|topic| !topic.internal))
        }
        Action::Describe { topic } => {
            let info = find_topic(&mut client, &topic).await?;
            print_topics(arguments.output, std::iter::once(&info))?;
            let config = client.topic_config(&info.name).await?;
            let rows: Vec<_> =
                config.into_iter().map(|(name, value)| vec![name.into(), value.into()]).collect();
            if rows.is_empty() {
                Ok(())
            } else {
                output::rows(arguments.output, &["SETTING", "VALUE"], &rows)
            }
        }
        Action::Create { topic, partitions, replicas, config } => {
            let new = NewTopic {
                name: Str::from(topic),
                partitions: partitions.unwrap_or(-1),
                replicas: replicas.unwrap_or(-1),
                config: parse_settings(&config)?,
            };
            let id = client.create_topic(&new).await?;
            output::line(format_args!("topic {} created, id {id}", new.name))
        }
        Action::Grow { topic, partitions } => {
            client.grow_topic(&Str::from(topic.as_str()), partitions).await?;
            output::line(format_args!("topic {topic} has {partitions} partitions"))
        }
        Action::Delete { topic } => {
            let info = find_topic(&mut client, &topic).await?;
            client.delete_topic(info.id).await?;
            output::line(format_args!("topic {topic} deleted"))
        }
    }
}

async fn find_topic(client: &mut Client, topic: &str) -> anyhow::Result<TopicInfo> {
    client
        .topic(&Str::from(topic))
        .await?
        .ok_or_else(|| anyhow!("topic {topic} does not exist; `klamm topics` lists all topics"))
}

fn print_topics<'a>(format: Format, topics: impl Iterator<Item = &'a TopicInfo>) -> anyhow::Result<()> {
    let row = |topic: &TopicInfo| -> Vec<Value> {
        vec![
            topic.name.as_str().into(),
            topic.partitions.into(),
            topic.replicas.into(),
            topic.offline.into(),
            topic.under_replicated.into(),
            topic.id.to_string().into(),
        ]
    };
    let headers = ["TOPIC", "PARTITIONS", "REPLICAS", "OFFLINE", "UNDER-REPLICATED", "ID"];
    output::rows(format, &headers, &topics.map(row).collect::<Vec<_>>())
}

fn parse_settings(settings: &[String]) -> anyhow::Result<BTreeMap<String, String>> {
    let mut parsed = BTreeMap::new();
    for setting in settings {
        let Some((name, value)) = setting.split_once('=') else {
            bail!("--config {setting}: the form is NAME=VALUE, for example retention.ms=3600000")
        };
        parsed.insert(name.trim().to_owned(), value.trim().to_owned());
    }
    Ok(parsed)
}
