//! `klamm cluster`.

mod can_restart;
pub mod health;
mod moves;
mod nodes;
mod progress;
mod reassign;
mod remove;
mod restore_status;
mod throttle;

use crate::{
    configs::Changes,
    connection::Connection,
    doctor::{Workers, announce},
    output::{self, Colour, Format},
    topics,
    up::features,
};
use anyhow::ensure;
use clap::{Args, Subcommand};
use klamm_advice::{Condition, Place, Status, Voter, advise};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, ConfigResource, Election, QuorumReplica};
use klamm_types::BrokerId;

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    workers: Workers,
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
    /// Check the cluster and what runs on it; the exit code is 1 for a fault of brokers, quorum, disks or partitions
    Health(health::Arguments),
    /// Make the preferred replicas the leaders, or give a leader to partitions without one
    Elect(Elect),
    /// Move replicas to other brokers, or change their number
    Reassign(reassign::Arguments),
    /// List the reassignments that are in progress
    Reassignments(progress::Arguments),
    /// Move a node's replicas away, take its vote, and unregister it once you have stopped it
    Remove(remove::Arguments),
    /// Check that partitions and the metadata quorum can do without a node now; the exit code is 1 if they cannot
    CanRestart(can_restart::Arguments),
    /// Show the bytes and the time that running restores have left; the exit code is 1 if one lacks records
    RestoreStatus,
    /// Raise the feature levels once all nodes are upgraded; older versions cannot open the data afterwards
    FinalizeUpgrade,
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
        Action::Brokers => brokers(&cluster, &arguments.workers, format).await,
        Action::Quorum => quorum(&cluster, format).await,
        Action::Health(own) => health::run(&cluster, &arguments.workers, &own, format).await,
        Action::Elect(arguments) => elect(&cluster, &arguments, format).await,
        Action::Reassign(arguments) => reassign::run(&cluster, &arguments, format).await,
        Action::Reassignments(arguments) => progress::run(&cluster, &arguments, format).await,
        Action::Remove(arguments) => remove::run(&cluster, &arguments, format).await,
        Action::CanRestart(arguments) => can_restart::run(&cluster, &arguments, format).await,
        Action::RestoreStatus => restore_status::run(&cluster, format).await,
        Action::FinalizeUpgrade => features::finalize(&cluster, format).await,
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

async fn brokers(cluster: &Cluster, workers: &Workers, format: Format) -> anyhow::Result<()> {
    let mut state = klamm_observer::observe_briefly(cluster, health::BRIEF).await?;
    workers.observe(cluster, &mut state).await?;
    let health = advise(&state, None).health;
    if health.status != Status::Healthy {
        announce(&health);
    }

    let row = |(&id, place): (&i32, &Place)| {
        let condition = match state.condition(id) {
            Condition::Running | Condition::DiskFailed => "running",
            Condition::Silent => "unreachable",
            Condition::Fenced => "fenced",
        };
        let disks = || state.disks_of(id).into_iter().flatten();
        vec![
            id.into(),
            place.address.as_str().into(),
            place.rack.as_deref().into(),
            condition.into(),
            state.leaders_on(id).into(),
            state.replicas_on(id).into(),
            output::size(format, disks().map(|disk| disk.log_bytes).reduce(|a, b| a + b)),
            output::size(format, disks().filter_map(|disk| disk.free_bytes).reduce(|a, b| a + b)),
        ]
    };
    let headers = ["BROKER", "ADDRESS", "RACK", "STATE", "LEADERS", "REPLICAS", "SIZE", "FREE"];
    let rows: Vec<_> = state.places.iter().map(row).collect();
    let is_running: Vec<_> =
        state.places.keys().map(|id| state.condition(*id) == Condition::Running).collect();
    output::rows_in_colour(format, &headers, &rows, |index| (!is_running[index]).then_some(Colour::Red))
}

async fn quorum(cluster: &Cluster, format: Format) -> anyhow::Result<()> {
    let state = klamm_observer::observe_brokers(cluster).await?;
    ensure!(!state.is_stale(), "{}", advise(&state, None).health.summary);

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
    let colour = |index: usize| {
        let QuorumReplica { id, behind, .. } = quorum.members[index];
        Voter { id: id.0, behind }.is_behind().then_some(Colour::Yellow)
    };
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
