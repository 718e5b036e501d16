//! `klamm cluster health`.

use crate::output::{self, Colour, Format};
use anyhow::ensure;
use clap::Args;
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, Partition, QuorumReplica, Topic};
use serde_json::{Value, json};
use std::{collections::BTreeMap, time::Duration};

const INTERVAL: Duration = Duration::from_secs(1);

/// A member of the quorum fetches twice a second.
const BEHIND_MAX: Duration = Duration::from_secs(5);

/// A table names this many brokers or partitions for each check.
const NAMED_MAX: usize = 8;

#[derive(Args)]
pub struct Arguments {
    /// Check each second, and print each change
    #[arg(long, short)]
    watch: bool,
    /// Like --watch, but exit when the cluster is healthy
    #[arg(long, alias = "exit-when-healthy")]
    until_healthy: bool,
}

#[derive(PartialEq, Eq)]
struct Check {
    name: &'static str,
    /// `None` if the user may not see it.
    problems: Option<Vec<String>>,
}

impl Check {
    fn has_failed(&self) -> bool {
        self.problems.as_ref().is_some_and(|problems| !problems.is_empty())
    }
}

pub fn is_behind(member: &QuorumReplica) -> bool {
    member.behind.is_none_or(|behind| behind > BEHIND_MAX)
}

pub async fn run(cluster: &Cluster, arguments: &Arguments, format: Format) -> anyhow::Result<()> {
    let (is_watching, mut last) = (arguments.watch || arguments.until_healthy, Vec::new());
    loop {
        let checks = match check_all(cluster).await {
            Err(error) if is_watching && error.is_retriable() => {
                vec![Check { name: "connection", problems: Some(vec![error.to_string()]) }]
            }
            checks => checks?,
        };
        let failed: Vec<&str> =
            checks.iter().filter(|check| check.has_failed()).map(|check| check.name).collect();
        if checks != last {
            print(&checks, is_watching, format)?;
        }
        if !is_watching || (arguments.until_healthy && failed.is_empty()) {
            ensure!(failed.is_empty(), "the cluster is not healthy: {}", failed.join(", "));
            return Ok(());
        }
        last = checks;
        output::check_open()?;
        tokio::time::sleep(INTERVAL).await;
    }
}

async fn check_all(cluster: &Cluster) -> klamm_sdk::Result<Vec<Check>> {
    let (brokers, metadata) = (cluster.brokers().await?, cluster.metadata(None).await?);
    let names: Vec<_> = metadata.topics.iter().map(|topic| topic.name.clone()).collect();
    let (quorum, directories, configs) = tokio::join!(
        cluster.quorum(),
        cluster.log_dirs(),
        cluster.topic_configs(&names, Some(&["min.insync.replicas"]))
    );
    let mut minimums = BTreeMap::new();
    for (topic, entries) in configs? {
        let minimum = entries.first().and_then(|entry| entry.value.as_deref()?.parse::<usize>().ok());
        minimums.extend(minimum.map(|minimum| (topic, minimum)));
    }
    let partitions = |is_bad: &dyn Fn(&Topic, &Partition) -> bool| {
        let bad = metadata.partitions().filter(|(topic, partition)| is_bad(topic, partition));
        Some(bad.map(|(topic, partition)| format!("{}-{}", topic.name, partition.index)).collect())
    };
    // The controller fences a broker only some seconds after its end.
    let down = brokers.iter().filter_map(|broker| {
        let is_silent = directories.as_ref().is_ok_and(|all| all.iter().all(|one| one.broker != broker.id));
        let state = if broker.fenced { "is fenced" } else { "does not answer" };
        (broker.fenced || is_silent).then(|| format!("broker {} {state}", broker.id))
    });
    let down = Some(down.collect());
    let voters = quorum.map(|quorum| {
        let behind = quorum.members.into_iter().filter(|member| member.is_voter && is_behind(member));
        behind.map(|member| format!("voter {} is behind", member.id)).collect()
    });
    let disks = directories.map(|all| {
        let failed = all.iter().filter(|directory| directory.error.is_some());
        failed
            .map(|directory| format!("{} of broker {} is offline", directory.path, directory.broker))
            .collect()
    });
    let is_below_minimum = |topic: &Topic, one: &Partition| {
        minimums.get(&topic.name).is_some_and(|minimum| one.isr.len() < one.replicas.len().min(*minimum))
    };
    Ok(vec![
        Check { name: "brokers", problems: down },
        Check { name: "quorum", problems: unless_forbidden(voters) },
        Check { name: "disks", problems: unless_forbidden(disks) },
        Check { name: "offline", problems: partitions(&|_, one| one.leader.is_none()) },
        Check { name: "under-min-isr", problems: partitions(&is_below_minimum) },
        Check {
            name: "under-replicated",
            problems: partitions(&|_, one| one.isr.len() < one.replicas.len()),
        },
    ])
}

fn unless_forbidden(problems: klamm_sdk::Result<Vec<String>>) -> Option<Vec<String>> {
    match problems {
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => None,
        Err(error) => Some(vec![error.to_string()]),
        Ok(problems) => Some(problems),
    }
}

fn print(checks: &[Check], is_watching: bool, format: Format) -> anyhow::Result<()> {
    let now = format!("{:.0}", jiff::Timestamp::now());
    let is_healthy = !checks.iter().any(Check::has_failed);
    if format == Format::Json {
        let checks: BTreeMap<_, _> = checks.iter().map(|check| (check.name, &check.problems)).collect();
        let document = json!({"time": now, "healthy": is_healthy, "problems": checks});
        return if is_watching {
            output::line(output::escape(&document.to_string()))
        } else {
            output::json(&document)
        };
    }
    let row = |check: &Check| -> Vec<Value> {
        let (state, mut named) = match &check.problems {
            None => ("unknown", vec!["the user may not describe the cluster".to_owned()]),
            Some(problems) => (if problems.is_empty() { "ok" } else { "failed" }, problems.clone()),
        };
        if named.len() > NAMED_MAX {
            let more = named.drain(NAMED_MAX..).count();
            named.push(format!("and {more} more"));
        }
        vec![check.name.into(), state.into(), named.join(", ").into()]
    };
    if is_watching {
        output::write(format!("\n{}\n", output::paint(Colour::Dim, now)).as_bytes())?;
    }
    let colour = |index: usize| Some(if checks[index].has_failed() { Colour::Red } else { Colour::Green });
    output::rows_in_colour(
        format,
        &["CHECK", "STATE", "PROBLEMS"],
        &checks.iter().map(row).collect::<Vec<_>>(),
        colour,
    )
}
