//! `klamm standby`. The active controller decides everything; these commands repeat their request until it is done.

use crate::{
    backup::iso,
    connection::Connection,
    output::{self, Format, escape},
};
use anyhow::{Context, bail, ensure};
use clap::{Args, Subcommand};
use klamm_client::{ClientError, check_error_code};
use klamm_evidence::{MirrorState, Standby, StandbyRole, StandbyTopic};
use klamm_private::{
    AwaitPromotion, ChangeStandby, DescribeStandby, Failure, Outcome, PrivateRequest, StandbyAction,
};
use klamm_protocol::ListGroupsRequest;
use klamm_sdk::Cluster;
use klamm_types::{Str, Wall};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

const ASK_AGAIN_AFTER: Duration = Duration::from_millis(250);

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Action,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Action {
    /// Show the RPO, the age of the group offsets, and each stopped partition with its remedy
    Status {
        #[command(flatten)]
        connection: Connection,
    },
    /// Make copies writable once they lack nothing. Stop the source's producers and consumers first
    Promote {
        #[command(flatten)]
        promotion: Promotion,
    },
    /// Make copies writable although the source is lost; without --execute, show what would be lost and aborted
    Failover {
        #[command(flatten)]
        promotion: Promotion,
        /// Carry out the failover
        #[arg(long)]
        execute: bool,
        /// Fail over although the source is alive; both clusters then take records
        #[arg(long)]
        force: bool,
    },
    /// Refuse producers, and follow the other cluster once it is promoted. Stop the Connect workers first
    Demote {
        /// Demote although Connect workers still run; their connectors may then repeat records
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        connection: Connection,
    },
}

#[derive(Args)]
struct Promotion {
    /// Only these topics [default: the whole cluster, which then stops being a standby]
    topics: Vec<String>,
    /// Longest wait, such as 30s or 10m
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = parse_wait)]
    wait: Duration,
    #[command(flatten)]
    connection: Connection,
}

fn parse_wait(text: &str) -> Result<Duration, &'static str> {
    klamm_units::parse_duration_millis(text)
        .map(Duration::from_millis)
        .ok_or("it takes a time such as 30s or 10m")
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let format = arguments.output;
    match arguments.action {
        Action::Status { connection } => print_status(&describe(&connection.cluster()?).await?, format),
        Action::Promote { promotion } => promote(&promotion, StandbyAction::Promote, false, format).await,
        Action::Failover { promotion, execute: true, force } => {
            promote(&promotion, StandbyAction::Failover, force, format).await
        }
        Action::Failover { promotion, execute: false, .. } => preview_failover(&promotion, format).await,
        Action::Demote { force, connection } => demote(&connection.cluster()?, force, format).await,
    }
}

fn accepted<T>(outcome: Outcome<T>) -> anyhow::Result<T> {
    match outcome {
        Ok(value) => Ok(value),
        Err(Failure::Unsupported) => {
            bail!("this cluster cannot be a standby: it is Apache Kafka")
        }
        Err(Failure::Malformed) => bail!("the cluster's answer is malformed"),
        Err(Failure::Refused(code, message)) => bail!("{}", message.as_deref().unwrap_or(code.message())),
    }
}

/// Waits for an active controller.
async fn describe(cluster: &Cluster) -> anyhow::Result<Standby> {
    let began = Instant::now();
    loop {
        match cluster.call(None, &DescribeStandby).await? {
            Err(Failure::Refused(code, _)) if code.is_retriable() && began.elapsed() < cluster.timeout() => {
                tokio::time::sleep(ASK_AGAIN_AFTER).await;
            }
            outcome => return accepted(outcome),
        }
    }
}

/// Repeats a request, which is harmless, until it waits for nothing.
async fn repeat<R: PrivateRequest<Response = Vec<String>>>(
    cluster: &Cluster,
    request: &R,
    deadline: Instant,
) -> anyhow::Result<()> {
    let mut shown = Vec::new();
    loop {
        let waits_for = match cluster.call(None, request).await {
            Ok(Err(Failure::Refused(code, _))) if code.is_retriable() => vec![code.message().to_owned()],
            Ok(outcome) => accepted(outcome)?,
            // The first attempt fails for a wrong address.
            Err(error) if error.is_retriable() && !shown.is_empty() => vec![error.to_string()],
            Err(error) => return Err(error.into()),
        };
        if waits_for.is_empty() {
            return Ok(());
        }

        ensure!(Instant::now() < deadline, "{}; run the command again to go on", waits_for.join("; "));
        for line in waits_for.iter().filter(|line| !shown.contains(*line)) {
            output::progress(format_args!("waiting: {line}"));
        }
        shown = waits_for;
        tokio::time::sleep(ASK_AGAIN_AFTER).await;
    }
}

impl Promotion {
    fn includes(&self, topic: &StandbyTopic) -> bool {
        self.topics.is_empty() || self.topics.contains(&topic.name)
    }
}

async fn promote(
    promotion: &Promotion,
    action: StandbyAction,
    is_forced: bool,
    format: Format,
) -> anyhow::Result<()> {
    let cluster = promotion.connection.cluster()?;
    let mut topics: Vec<_> = promotion.topics.iter().map(|name| Str::from(name.as_str())).collect();
    topics.extend(is_forced.then(|| Str::from(klamm_standby::FORCED)));
    let deadline = Instant::now().checked_add(promotion.wait).context("--wait is too long")?;

    if action == StandbyAction::Promote {
        repeat(&cluster, &AwaitPromotion(topics.clone()), deadline).await?;

        // They name the groups that keep their own offsets, and end with the promotion.
        for note in describe(&cluster).await?.notes {
            output::progress(format_args!("note: {}", escape(&note)));
        }
    }
    repeat(&cluster, &ChangeStandby { action, topics }, deadline).await?;

    let mut status = describe(&cluster).await?;
    status.topics.retain(|topic| promotion.includes(topic));
    if format == Format::Json {
        return output::json(&json!({ "role": status.role, "topics": status.topics }));
    }

    if action == StandbyAction::Failover && status.topics.iter().any(|topic| topic.fork.is_some()) {
        let mut rows = Vec::new();
        for (name, fork) in status.topics.iter().filter_map(|topic| Some((&topic.name, topic.fork.as_ref()?)))
        {
            let time = fork.complete_until_millis.map(|time| iso(Wall(time)));
            rows.extend(
                fork.ends
                    .iter()
                    .enumerate()
                    .map(|(index, end)| vec![json!(name), json!(index), json!(end), json!(time)]),
            );
        }
        output::rows(format, &["TOPIC", "PARTITION", "FORK", "COMPLETE UNTIL"], &rows)?;
        output::line(
            "New records reuse the offsets from each fork on. Resume Flink and Spark from an earlier checkpoint.",
        )?;
    }

    let next = match status.role {
        StandbyRole::Standby => "the cluster stays a standby until a promotion without topics",
        _ => "restart the clients with the address of this cluster",
    };
    output::line(format_args!("{} promoted; {next}", output::counted(status.topics.len(), "topic")))
}

async fn preview_failover(promotion: &Promotion, format: Format) -> anyhow::Result<()> {
    let mut status = describe(&promotion.connection.cluster()?).await?;
    ensure!(status.role != StandbyRole::Primary, "this cluster is no standby");
    if let Some(name) =
        promotion.topics.iter().find(|name| status.topics.iter().all(|topic| topic.name != **name))
    {
        bail!("this cluster has no copy of a topic {name}");
    }

    status.topics.retain(|topic| promotion.includes(topic) && topic.state != MirrorState::Promoted);
    if format == Format::Json {
        return output::json(&json!(status));
    }

    let rows = status.topics.iter().map(|topic| {
        vec![
            json!(topic.name),
            age(topic.rpo_millis).into(),
            json!(topic.lag_records),
            json!(topic.open_transactions),
        ]
    });
    output::rows(format, &["TOPIC", "RPO", "KNOWN LOSS", "ABORTED TRANSACTIONS"], &Vec::from_iter(rows))?;
    print_problems(&status)?;
    output::line(format_args!(
        "What the source has got within the RPO would be lost. Consumers would repeat what they have read since their \
         offsets were copied ({}). --execute carries out the failover.",
        status
            .offsets_age_millis
            .map_or_else(|| "unknown".to_owned(), |millis| format!("{} ago", age(Some(millis))))
    ))
}

/// The groups of Connect workers and of sink connectors that have members.
async fn running_connect_groups(cluster: &Cluster) -> Result<Vec<String>, ClientError> {
    let mut names = Vec::new();
    for (broker, response) in cluster.ask_all(&ListGroupsRequest::default()).await? {
        let response = response?;
        check_error_code(response.error_code, None, || format!("list the groups of broker {broker}"))?;

        for group in response.groups {
            let is_of_connect = group.protocol_type == "connect" || group.group_id.starts_with("connect-");
            if is_of_connect && !matches!(group.group_state.as_str(), "Empty" | "Dead") {
                names.push(escape(&group.group_id).to_string());
            }
        }
    }
    names.sort();
    Ok(names)
}

/// A demoted cluster refuses the last offsets of source connectors, and sinks would read what it copies afterwards.
async fn check_workers_are_stopped(cluster: &Cluster) -> anyhow::Result<()> {
    let deadline = Instant::now() + cluster.timeout();
    let groups = loop {
        match running_connect_groups(cluster).await {
            Err(error) if error.is_retriable() && Instant::now() < deadline => {
                tokio::time::sleep(ASK_AGAIN_AFTER).await;
            }
            found => {
                break found.context("cannot tell whether Connect workers run; --force skips this check")?;
            }
        }
    };

    ensure!(
        groups.is_empty(),
        "Connect workers still run in the groups {}, and their connectors would repeat records. Stop them first: set \
         their replicas in spec.connect to 0, or run `klamm up --no-connect`. --force demotes the cluster anyway",
        groups.join(", ")
    );
    Ok(())
}

async fn demote(cluster: &Cluster, is_forced: bool, format: Format) -> anyhow::Result<()> {
    let before = describe(cluster).await?; // fails at once for a wrong address, or for Apache Kafka
    let has_demoted = before.topics.iter().any(|topic| topic.state == MirrorState::Demoted);
    if before.role == StandbyRole::Standby && before.mirrored_partitions > 0 && !has_demoted {
        let source = escape(before.source.as_deref().unwrap_or("its source"));
        let text = format!("nothing has changed: this cluster is already a standby of {source}");
        return output::done(format, text, &json!(before));
    }

    if !is_forced {
        check_workers_are_stopped(cluster).await?;
    }

    let request = ChangeStandby { action: StandbyAction::Demote, topics: Vec::new() };
    repeat(cluster, &request, Instant::now() + cluster.timeout()).await?;

    let status = describe(cluster).await?;
    let next = match &status.source {
        Some(source) => format!("it follows {source} once that is promoted"),
        None => {
            "to follow the other cluster, it needs spec.standby or klamm.standby.bootstrap.servers".to_owned()
        }
    };
    output::done(format, format!("the cluster refuses producers; {next}"), &json!(status))
}

fn age(millis: Option<u64>) -> String {
    millis.map_or_else(|| "unknown".to_owned(), |millis| klamm_units::duration(Duration::from_millis(millis)))
}

fn print_status(status: &Standby, format: Format) -> anyhow::Result<()> {
    if format == Format::Json {
        return output::json(&json!(status));
    }

    let source = escape(status.source.as_deref().unwrap_or("no source"));
    match status.role {
        StandbyRole::Primary if status.source.is_none() => return output::line("this cluster is no standby"),
        StandbyRole::Primary => {
            return output::line(format_args!(
                "this cluster is no standby; `klamm standby demote` has it follow {source}"
            ));
        }
        StandbyRole::Promoted => output::line("role:           promoted")?,
        StandbyRole::Standby => {
            output::line(format_args!("role:           standby of {source}"))?;
            output::line(format_args!("RPO:            {}", age(status.rpo_millis)))?;
            output::line(format_args!("age of offsets: {}", age(status.offsets_age_millis)))?;
            output::line(format_args!("groups:         {}", status.groups))?;
            let Standby { mirrored_partitions: all, stopped_partitions: stopped, .. } = status;
            output::line(format_args!("partitions:     {all}, of which {stopped} are stopped"))?;
        }
    }

    if !status.topics.is_empty() {
        output::line("")?;
        let rows: Vec<_> = status.topics.iter().map(topic_row).collect();
        output::rows(format, &["TOPIC", "STATE", "PARTITIONS", "RPO", "LAG"], &rows)?;
    }
    print_problems(status)?;

    let lists = [
        ("Notes", &status.notes),
        ("Skipped settings", &status.skipped_settings),
        ("Principals that only the source has", &status.missing_principals),
    ];
    for (title, lines) in lists.into_iter().filter(|(_, lines)| !lines.is_empty()) {
        output::line(format_args!("\n{title}:"))?;
        lines.iter().try_for_each(|line| output::line(format_args!("  {}", escape(line))))?;
    }
    Ok(())
}

fn topic_row(topic: &StandbyTopic) -> Vec<Value> {
    let follows = matches!(topic.state, MirrorState::Following | MirrorState::Stopped);
    let rpo = follows.then(|| age(topic.rpo_millis));
    let lag = follows.then_some(topic.lag_records);
    vec![json!(topic.name), json!(topic.state), json!(topic.partitions), json!(rpo), json!(lag)]
}

fn print_problems(status: &Standby) -> anyhow::Result<()> {
    if !status.problems.is_empty() {
        output::line("\nProblems:")?;
    }
    for problem in &status.problems {
        output::line(format_args!("  {}\n    {}", escape(&problem.text), escape(&problem.remedy)))?;
    }
    Ok(())
}
