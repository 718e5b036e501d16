//! `klamm cluster`.

mod health;
mod moves;
mod progress;
mod reassign;

use crate::{
    configs::Changes,
    connection::Connection,
    output::{self, Colour, Format},
    topics,
};
use anyhow::ensure;
use clap::{Args, Subcommand};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Broker, Cluster, ConfigResource, Election, QuorumReplica};
use klamm_types::BrokerId;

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
    /// List the brokers with their leaders, replicas and disks (the default)
    Brokers,
    /// Show the voters and observers of the metadata quorum
    Quorum,
    /// Check brokers, quorum, disks and partitions; the exit code is 1 if something is wrong
    Health(health::Arguments),
    /// Make the preferred replicas the leaders, or give a leader to partitions without one
    Elect(Elect),
    /// Move replicas to other brokers, or change their number
    Reassign(reassign::Arguments),
    /// List the reassignments that are in progress
    Reassignments(progress::Arguments),
    /// Show or change the dynamic settings of all brokers, or the settings of one
    Config {
        /// Id of the broker
        #[arg(long, value_name = "ID")]
        broker: Option<i32>,
        #[command(flatten)]
        changes: Changes,
        /// Show the defaults too
        #[arg(long, requires = "broker")]
        all: bool,
    },
}

#[derive(Args)]
struct Elect {
    /// Name of a topic [default: all]
    topic: Option<String>,
    /// Only these partitions, separated by commas
    #[arg(long, short, value_delimiter = ',', requires = "topic")]
    partition: Vec<i32>,
    /// Elect a replica that is not in sync where there is no leader; the records that it lacks are lost
    #[arg(long, requires = "topic")]
    unclean: bool,
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let (cluster, format) = (arguments.connection.cluster()?, arguments.output);
    match arguments.action.unwrap_or(Action::Brokers) {
        Action::Brokers => brokers(&cluster, format).await,
        Action::Quorum => quorum(&cluster, format).await,
        Action::Health(arguments) => health::run(&cluster, &arguments, format).await,
        Action::Elect(arguments) => elect(&cluster, &arguments, format).await,
        Action::Reassign(arguments) => reassign::run(&cluster, &arguments, format).await,
        Action::Reassignments(arguments) => progress::run(&cluster, &arguments, format).await,
        Action::Config { broker, changes, all } => {
            if let Some(id) = broker {
                let is_live = cluster.metadata(Some(&[])).await?.brokers.iter().any(|one| one.id.0 == id);
                ensure!(is_live, "no running broker has the id {id}; `klamm cluster` lists the brokers");
            }
            let resource =
                broker.map_or(ConfigResource::AllBrokers, |id| ConfigResource::Broker(BrokerId(id)));
            changes.run(&cluster, &resource, all, format).await
        }
    }
}

async fn brokers(cluster: &Cluster, format: Format) -> anyhow::Result<()> {
    let (brokers, metadata) = (cluster.brokers().await?, cluster.metadata(None).await?);
    let directories = cluster.log_dirs().await.unwrap_or_else(|error| {
        output::progress(format_args!("The sizes are unknown: {error}"));
        Vec::new()
    });
    let row = |broker: &Broker| {
        let partitions = || metadata.partitions().map(|(_, partition)| partition);
        let own = || directories.iter().filter(|directory| directory.broker == broker.id);
        let size = own().map(|directory| directory.replicas.values().sum::<u64>()).reduce(|a, b| a + b);
        let free = own().filter_map(|directory| directory.free_bytes).reduce(|a, b| a + b);
        let host =
            if broker.host.contains(':') { format!("[{}]", broker.host) } else { broker.host.to_string() };
        vec![
            broker.id.0.into(),
            format!("{host}:{}", broker.port).into(),
            broker.rack.as_deref().into(),
            if broker.fenced { "fenced" } else { "running" }.into(),
            partitions().filter(|one| one.leader == Some(broker.id)).count().into(),
            partitions().filter(|one| one.replicas.contains(&broker.id)).count().into(),
            output::size(format, size),
            output::size(format, free),
        ]
    };
    let headers = ["BROKER", "ADDRESS", "RACK", "STATE", "LEADERS", "REPLICAS", "SIZE", "FREE"];
    let rows: Vec<_> = brokers.iter().map(row).collect();
    output::rows_in_colour(format, &headers, &rows, |index| brokers[index].fenced.then_some(Colour::Red))
}

async fn quorum(cluster: &Cluster, format: Format) -> anyhow::Result<()> {
    let quorum = cluster.quorum().await?;
    let row = |member: &QuorumReplica| {
        let role = match (member.id == quorum.leader, member.is_voter) {
            (true, true) => "leader",
            (false, true) => "follower",
            (_, false) => "observer",
        };
        let seconds = member.behind.map(|behind| behind.as_millis() as f64 / 1000.0);
        vec![
            member.id.0.into(),
            role.into(),
            quorum.epoch.into(),
            member.end.0.into(),
            member.lag.into(),
            seconds.into(),
        ]
    };
    let rows: Vec<_> = quorum.members.iter().map(row).collect();
    let colour = |index: usize| health::is_behind(&quorum.members[index]).then_some(Colour::Yellow);
    output::rows_in_colour(format, &["NODE", "ROLE", "EPOCH", "END", "LAG", "SECONDS"], &rows, colour)
}

async fn elect(cluster: &Cluster, arguments: &Elect, format: Format) -> anyhow::Result<()> {
    let topics = match &arguments.topic {
        Some(name) => vec![topics::find(cluster, name).await?],
        None => cluster.metadata(None).await?.topics,
    };
    let mut partitions = Vec::new();
    for topic in &topics {
        partitions.extend(topics::select(topic, &arguments.partition)?);
    }
    let election = if arguments.unclean { Election::Unclean } else { Election::Preferred };
    let (mut rows, mut failures) = (Vec::new(), Vec::new());
    for ((topic, index), result) in cluster.elect_leaders(election, &partitions).await? {
        let outcome = match result.as_ref().err().and_then(|error| error.code()) {
            Some(ErrorCode::ElectionNotNeeded) => continue,
            Some(code) => code.name(),
            None => "elected",
        };
        rows.push(vec![topic.as_str().into(), index.0.into(), outcome.into()]);
        failures.extend(result.err());
    }
    if rows.is_empty() {
        output::progress("No partition needs an election.");
    }
    output::rows(format, &["TOPIC", "PARTITION", "RESULT"], &rows)?;
    let count = output::counted(failures.len(), "election");
    failures
        .into_iter()
        .next()
        .map_or(Ok(()), |first| Err(anyhow::Error::new(first).context(count + " failed")))
}
