//! `klamm standby`. The active controller decides everything; these commands repeat their request until it is done.

mod rejoin;

use crate::{
    backup::iso,
    connection::Connection,
    output::{self, Format, escape},
};
use anyhow::{Context, anyhow, bail, ensure};
use clap::{Args, Subcommand};
use klamm_client::{ClientError, check_error_code};
use klamm_evidence::{MirrorState, Standby, StandbyRole, StandbyTopic};
use klamm_metadata::decide::standby::TopicPattern;
use klamm_private::{
    AwaitPromotion, ChangeStandby, DescribeStandby, Failure, Outcome, PrivateRequest, StandbyAction,
};
use klamm_protocol::ListGroupsRequest;
use klamm_sdk::Cluster;
use klamm_types::{Str, Wall};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

const ASK_AGAIN_AFTER: Duration = Duration::from_millis(250);

/// The controller needs a few rounds through the source to tell what a promotion waits for.
const DRY_RUN_MAX: Duration = Duration::from_secs(10);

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
        /// Only show the topics, and what is in the way; the exit code is 1 if anything is
        #[arg(long)]
        dry_run: bool,
        /// Go on although the status lists something that cannot be copied or read
        #[arg(long)]
        accept_differences: bool,
    },
    /// Make copies writable although the source is lost; without --execute, show what would be lost and aborted
    Failover {
        #[command(flatten)]
        promotion: Promotion,
        /// Carry out the failover
        #[arg(long)]
        execute: bool,
        /// Fail over although the source is alive, so that both clusters take records, or a rejoin is not done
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
    /// Follow the other cluster after a failover or a drill; without --execute, show what only this cluster has
    Rejoin(rejoin::Arguments),
}

#[derive(Args)]
struct Promotion {
    /// Only these topics. A prefix ends with *, as in 'shop.*' [default: the whole cluster, which then stops being a
    /// standby]
    #[arg(value_name = "PATTERN")]
    topics: Vec<String>,
    /// Longest wait, such as 30s or 10m
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = crate::duration::parse)]
    wait: Duration,
    #[command(flatten)]
    connection: Connection,
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let format = arguments.output;
    match arguments.action {
        Action::Status { connection } => print_status(&describe(&connection.cluster()?).await?, format),
        Action::Promote { promotion, dry_run: true, accept_differences } => {
            preview_promotion(&promotion, accept_differences, format).await
        }
        Action::Promote { promotion, dry_run: false, accept_differences } => {
            promote(&promotion, StandbyAction::Promote, accept_differences, format).await
        }
        Action::Rejoin(arguments) => rejoin::run(&arguments, format).await,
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
async fn ask<R: PrivateRequest>(cluster: &Cluster, request: &R) -> anyhow::Result<R::Response> {
    let began = Instant::now();
    loop {
        match cluster.call(None, request).await? {
            Err(Failure::Refused(code, _)) if code.is_retriable() && began.elapsed() < cluster.timeout() => {
                tokio::time::sleep(ASK_AGAIN_AFTER).await;
            }
            outcome => return accepted(outcome),
        }
    }
}

async fn describe(cluster: &Cluster) -> anyhow::Result<Standby> {
    ask(cluster, &DescribeStandby).await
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
    fn request(&self, action: StandbyAction, is_forced: bool) -> anyhow::Result<ChangeStandby> {
        self.patterns()?;
        let topics = self.topics.iter().map(|name| Str::from(name.as_str())).collect();
        Ok(ChangeStandby { topics, is_forced, ..action.into() })
    }

    fn patterns(&self) -> anyhow::Result<Vec<TopicPattern>> {
        self.topics
            .iter()
            .map(|text| TopicPattern::parse(text).map_err(|refused| anyhow!(refused.message)))
            .collect()
    }

    /// Returns the status with only the topics that it includes.
    async fn describe(&self, cluster: &Cluster) -> anyhow::Result<Standby> {
        let patterns = self.patterns()?;
        let mut status = describe(cluster).await?;

        status
            .topics
            .retain(|topic| patterns.is_empty() || patterns.iter().any(|one| one.matches(&topic.name)));
        Ok(status)
    }
}

async fn preview_promotion(promotion: &Promotion, is_forced: bool, format: Format) -> anyhow::Result<()> {
    let cluster = promotion.connection.cluster()?;
    let request = AwaitPromotion(promotion.request(StandbyAction::Promote, is_forced)?);
    let deadline = Instant::now() + promotion.wait.min(DRY_RUN_MAX);

    let mut obstacles = ask(&cluster, &request).await?;
    while !obstacles.is_empty() && Instant::now() < deadline {
        tokio::time::sleep(ASK_AGAIN_AFTER).await;
        obstacles = ask(&cluster, &request).await?;
    }

    let mut status = promotion.describe(&cluster).await?;
    status.topics.retain(|topic| topic.state != MirrorState::Promoted);
    if format == Format::Json {
        output::json(&json!({ "topics": status.topics, "obstacles": obstacles }))?;
    } else {
        print_topics(&status, format)?;
        print_list("In the way", &obstacles)?;
    }

    ensure!(obstacles.is_empty(), "the promotion would wait");
    output::progress(format_args!(
        "nothing is in the way of {}",
        output::counted(status.topics.len(), "topic")
    ));
    Ok(())
}

async fn promote(
    promotion: &Promotion,
    action: StandbyAction,
    is_forced: bool,
    format: Format,
) -> anyhow::Result<()> {
    let cluster = promotion.connection.cluster()?;
    let request = promotion.request(action, is_forced)?;
    let deadline = Instant::now().checked_add(promotion.wait).context("--wait is too long")?;

    if action == StandbyAction::Promote {
        repeat(&cluster, &AwaitPromotion(request.clone()), deadline).await?;

        // They name the groups that keep their own offsets, and end with the promotion.
        for note in describe(&cluster).await?.notes {
            output::progress(format_args!("note: {}", escape(&note)));
        }
    }
    repeat(&cluster, &request, deadline).await?;

    let status = promotion.describe(&cluster).await?;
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
    let mut status = promotion.describe(&promotion.connection.cluster()?).await?;
    ensure!(status.role != StandbyRole::Primary, "this cluster is no standby");
    for name in promotion.patterns()?.iter().filter(|pattern| pattern.prefix().is_none()) {
        ensure!(
            status.topics.iter().any(|topic| name.matches(&topic.name)),
            "this cluster has no copy of a topic {name}"
        );
    }

    status.topics.retain(|topic| topic.state != MirrorState::Promoted);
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
    print_list("Not copied", &status.differences)?;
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
         their replicas in spec.connect and spec.tenants[].worker to 0, or run `klamm up --no-connect`. --force demotes the cluster anyway",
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

    repeat(cluster, &ChangeStandby::from(StandbyAction::Demote), Instant::now() + cluster.timeout()).await?;

    let status = describe(cluster).await?;
    let next = match &status.source {
        Some(source) => format!("it follows {source} once that is promoted"),
        None => {
            "once the other cluster is promoted, `klamm standby rejoin --to HOST:PORT` follows it".to_owned()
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
        StandbyRole::Primary => return output::line("this cluster is no standby"),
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
        print_topics(status, format)?;
    }
    print_problems(status)?;

    print_list("Not copied, so that a promotion needs --accept-differences", &status.differences)?;
    print_list("Notes", &status.notes)?;
    print_list("Skipped settings", &status.skipped_settings)?;
    print_list("Access that does not follow the source", &status.own_access)?;
    print_list("Promoted patterns", &status.promoted_patterns)?;
    print_list("Records that were cut, until you delete these topics", &status.cut_topics)
}

fn print_list(title: &str, lines: &[String]) -> anyhow::Result<()> {
    if !lines.is_empty() {
        output::line(format_args!("\n{title}:"))?;
    }
    lines.iter().try_for_each(|line| output::line(format_args!("  {}", escape(line))))
}

fn print_topics(status: &Standby, format: Format) -> anyhow::Result<()> {
    let rows: Vec<_> = status.topics.iter().map(topic_row).collect();
    output::rows(format, &["TOPIC", "STATE", "PARTITIONS", "RPO", "LAG"], &rows)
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
