//! `klamm groups`.

mod describe;
mod discarded;
mod history;
mod max_lag;
mod reset;

use crate::{
    configs::Changes,
    connection::Connection,
    output::{self, Format},
};
use anyhow::{anyhow, bail};
use clap::{Args, Subcommand};
use klamm_client::ClientError;
use klamm_observer::Waiting;
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, ConfigResource, GroupDescription};
use klamm_types::{BrokerId, Str};
use serde_json::{Value, json};
use std::time::Duration;

/// Those of all types of groups.
const STATES: [&str; 8] = [
    "Stable",
    "Empty",
    "PreparingRebalance",
    "CompletingRebalance",
    "Assigning",
    "Reconciling",
    "NotReady",
    "Dead",
];

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    connection: Connection,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table, global = true)]
    output: Format,
    /// Add the type of each group to the list: classic, consumer, share or streams
    #[arg(long, global = true)]
    wide: bool,
}

#[derive(Subcommand)]
enum Action {
    /// List all groups with their lag and its declared limit (the default)
    List {
        /// Only groups in these states, such as Stable or Empty, separated by commas
        #[arg(long, value_name = "STATES", num_args = 0..=1, value_delimiter = ',', value_parser = STATES)]
        #[arg(ignore_case = true)]
        state: Vec<String>,
    },
    /// Show the committed offsets and the lag of a group
    Describe {
        #[arg(required_unless_present = "all_groups")]
        group: Option<String>,
        /// Describe all groups, with their names in a first column
        #[arg(long, conflicts_with = "group")]
        all_groups: bool,
        /// Show the state and the number of members instead
        #[arg(long)]
        state: bool,
    },
    /// Show the members of a group with their partitions or tasks
    Members { group: String },
    /// Show the lag of a group in the last hours, with times in UTC
    History {
        group: String,
        /// Show its recent joins, leaves and rebalances instead
        #[arg(long)]
        rebalances: bool,
    },
    /// Move the offsets of a group that has no members
    #[command(alias = "reset-offsets")]
    Reset(reset::Arguments),
    /// List, redeliver or forget the records that a share group has discarded
    Discarded(discarded::Arguments),
    /// Show or declare how long a record may wait for a group before the health checks report it (klamm.max.lag.ms)
    MaxLag {
        group: String,
        /// A time such as 30s, 5m or 26h, or `none`
        #[arg(value_parser = max_lag::Limit::parse)]
        limit: Option<max_lag::Limit>,
    },
    /// Show or change the settings of a group
    Config {
        group: String,
        #[command(flatten)]
        changes: Changes,
        /// Show the defaults too
        #[arg(long)]
        all: bool,
    },
    /// Delete a group that has no members, with all its offsets
    Delete { group: String },
    /// Delete the offsets of a group for a topic that it no longer reads
    DeleteOffsets {
        group: String,
        /// Name of the topic
        #[arg(long, short)]
        topic: String,
    },
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let is_listing = matches!(
        arguments.action,
        None | Some(Action::List { .. } | Action::Describe { .. } | Action::Members { .. })
    );
    let cluster = arguments.connection.cluster()?;
    act(cluster.clone(), arguments).await?;

    if is_listing {
        crate::staleness::note(&cluster).await;
    }
    Ok(())
}

async fn act(cluster: Cluster, arguments: Arguments) -> anyhow::Result<()> {
    let format = arguments.output;
    match arguments.action.unwrap_or(Action::List { state: Vec::new() }) {
        Action::List { state } => list(&cluster, &state, arguments.wide, format).await,
        Action::Describe { group, state, .. } => {
            describe::run(&cluster, group.map(Str::from), state, format).await
        }
        Action::Members { group } => {
            let members = find(&cluster, &Str::from(group)).await?.members;
            let headers = ["MEMBER", "PROTOCOL", "INSTANCE", "CLIENT", "HOST", "ASSIGNMENT"];
            output::rows(format, &headers, &members.iter().map(member_row).collect::<Vec<_>>())
        }
        Action::History { group, rebalances } => {
            history::run(&cluster, &group.into(), rebalances, format).await
        }
        Action::Reset(arguments) => reset::run(&cluster, &arguments, format).await,
        Action::Discarded(arguments) => discarded::run(&cluster, &arguments, format).await,
        Action::MaxLag { group, limit } => max_lag::run(&cluster, &group, limit, format).await,
        Action::Config { group, changes, all } => {
            changes.run(&cluster, &ConfigResource::Group(group.into()), all, format).await
        }
        Action::Delete { group } => {
            cluster.delete_group(&Str::from(group.as_str())).await.map_err(|error| explain(&group, error))?;
            output::done(
                format,
                format_args!("group {group} deleted"),
                &json!({"group": group, "deleted": true}),
            )
        }
        Action::DeleteOffsets { group, topic } => {
            let name = crate::topics::find(&cluster, &topic).await?.name;
            cluster
                .delete_offsets(&Str::from(group.as_str()), &name)
                .await
                .map_err(|error| explain(&group, error))?;
            let document = json!({"group": group, "topic": topic, "deleted": true});
            output::done(
                format,
                format_args!("group {group} has no offsets for topic {topic} now"),
                &document,
            )
        }
    }
}

async fn list(cluster: &Cluster, states: &[String], is_wide: bool, format: Format) -> anyhow::Result<()> {
    let (mut groups, silent) = cluster.groups_and_silent_brokers().await?;
    groups.retain(|group| {
        states.is_empty() || states.iter().any(|state| state.eq_ignore_ascii_case(&group.state))
    });

    let names: Vec<Str> = groups.iter().map(|group| group.id.clone()).collect();
    let lags = klamm_observer::lags_of_listed(cluster, &names).await?;
    let trends = klamm_observer::group_trends(cluster).await;
    let mut rows = Vec::new();
    for group in &groups {
        let unknown = |reason: String| {
            output::progress(output::escape(&format!("The lag of group {} is unknown: {reason}", group.id)));
            [Value::Null, Value::Null]
        };
        let lag = match &lags[&group.id] {
            Ok(waiting) if !waiting.uncommitted.is_empty() => unknown("it has never committed".to_owned()),
            Ok(waiting @ Waiting { lag, .. }) => match lag.unknown.first() {
                None => {
                    note_blocked(&group.id, waiting);
                    [lag.messages().into(), seconds(lag.age())]
                }
                Some((topic, index)) => unknown(format!("no leader answers for {topic}-{index}")),
            },
            Err(error) => unknown(error.to_string()),
        };
        let mut row = [[group.id.as_str().into(), group.state.as_str().into()], lag].concat();
        row.extend(is_wide.then(|| group.kind.as_str().into()));
        row.push(seconds(trends.get(group.id.as_str()).and_then(|trend| trend.max_lag)));
        rows.push(row);
    }

    let mut headers = vec!["GROUP", "STATE", "LAG", "SECONDS"];
    headers.extend(is_wide.then_some("TYPE"));
    headers.push("MAX-SECONDS");
    output::rows(format, &headers, &rows)?;
    history::note_trends(&trends, &names);
    check_complete(&silent)
}

fn check_complete(silent: &[BrokerId]) -> anyhow::Result<()> {
    match silent.first() {
        Some(broker) => bail!("broker {broker} has not listed its groups; `klamm cluster health` shows more"),
        None => Ok(()),
    }
}

fn note_blocked(group: &str, waiting: &Waiting) {
    if let Some((topic, index)) = waiting.blocked() {
        output::progress(output::escape(&format!(
            "Group {group} waits behind an open transaction in {topic}-{index}; `klamm transactions` shows it."
        )));
    }
}

async fn find(cluster: &Cluster, group: &Str) -> anyhow::Result<GroupDescription> {
    let found = cluster.describe_group(group).await.map_err(|error| explain(group, error))?;
    // the answer of Kafka before 4.0
    if found.state == "Dead" { Err(missing(group)) } else { Ok(found) }
}

fn missing(group: &str) -> anyhow::Error {
    anyhow!("group {} does not exist; `klamm groups` lists all groups", output::escape(group))
}

fn explain(group: &str, error: ClientError) -> anyhow::Error {
    match error.code() {
        Some(ErrorCode::GroupIdNotFound) => missing(group),
        Some(ErrorCode::NonEmptyGroup | ErrorCode::GroupSubscribedToTopic) => {
            anyhow!("group {} has members; stop its consumers first", output::escape(group))
        }
        _ => error.into(),
    }
}

fn member_row(member: &klamm_sdk::MemberInfo) -> Vec<Value> {
    let part = |(name, indexes): &(Str, Vec<i32>)| {
        format!("{name}:{}", indexes.iter().map(i32::to_string).collect::<Vec<_>>().join(","))
    };
    vec![
        member.id.as_str().into(),
        member.protocol.into(),
        member.instance.as_deref().into(),
        member.client_id.as_str().into(),
        member.host.trim_start_matches('/').into(),
        member.assignment.iter().map(part).collect::<Vec<_>>().join(" ").into(),
    ]
}

fn seconds(age: Option<Duration>) -> Value {
    age.map(|age| (age.as_secs_f64() * 10.0).round() / 10.0).into()
}
