//! `klamm cluster reassign`.

use super::{
    moves::{Layout, Replicas},
    progress, throttle,
};
use crate::{
    output::{self, Format},
    topics::{self, ids},
};
use anyhow::{Context, bail, ensure};
use clap::{ArgGroup, Args};
use klamm_balance::Goal;
use klamm_sdk::Cluster;
use klamm_settings::keys;
use klamm_types::{BrokerId, PartitionIndex};
use serde::Deserialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

#[derive(Args)]
#[command(group(ArgGroup::new("goal").required(true).args(["to", "replicas", "drain", "balance", "file"])))]
pub struct Arguments {
    /// Name of the topic, for --to and --replicas
    #[arg(conflicts_with_all = ["drain", "balance", "file"])]
    topic: Option<String>,
    /// Only these partitions, separated by commas
    #[arg(long, short, value_delimiter = ',', requires = "topic", conflicts_with_all = ["drain", "balance", "file"])]
    partition: Vec<i32>,
    /// Brokers that hold the replicas afterwards, separated by commas; the first is the preferred leader
    #[arg(long, value_name = "IDS", value_delimiter = ',', requires = "topic")]
    to: Vec<i32>,
    /// Number of replicas afterwards
    #[arg(long, short, alias = "replication-factor", value_name = "COUNT", requires = "topic")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    replicas: Option<u16>,
    /// Move all replicas away from these brokers, separated by commas
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    drain: Vec<i32>,
    /// Distribute the replicas, bytes and preferred leaders of all topics evenly
    #[arg(long)]
    balance: bool,
    /// File in the format of kafka-reassign-partitions
    #[arg(long, short, alias = "reassignment-json-file")]
    file: Option<PathBuf>,
    /// Limit the bytes per second that each broker copies, until the moves are complete
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(i64).range(1..))]
    throttle: Option<i64>,
    /// Move the replicas and wait for the end; without this option the command only shows the moves
    #[arg(long)]
    execute: bool,
}

#[derive(Deserialize)]
struct File {
    partitions: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    topic: String,
    partition: i32,
    replicas: Vec<i32>,
    #[serde(default)]
    log_dirs: Vec<String>,
}

pub async fn run(cluster: &Cluster, arguments: &Arguments, format: Format) -> anyhow::Result<()> {
    let running = cluster.reassignments().await?;
    let layout = Layout::new(&cluster.metadata(None).await?, &cluster.log_dirs().await?);
    let mut rounds = plan(cluster, arguments, &layout).await?;
    // The replicas of such a partition are the old and the new ones together, so the plan would rest on wrong ones.
    if let Some((topic, index)) = rounds.iter().flat_map(Replicas::keys).find(|key| running.contains_key(key))
    {
        bail!("{topic}-{index} is moving already; see `klamm cluster reassignments`");
    }
    if let [only] = &mut rounds[..] {
        only.retain(|key, target| layout.replicas.get(key) != Some(target));
    }
    let (mut rows, registered) = (Vec::new(), cluster.brokers().await?);
    for (key, target) in rounds.iter().flatten().collect::<BTreeMap<_, _>>() {
        let (topic, index) = key;
        let old =
            layout.replicas.get(key).with_context(|| format!("there is no partition {topic}-{index}"))?;
        ensure!(
            target.iter().collect::<BTreeSet<_>>().len() == target.len(),
            "{topic}-{index}: a broker is named twice"
        );
        let added: Vec<_> = target.iter().filter(|id| !old.contains(id)).collect();
        if let Some(id) = added.iter().find(|id| registered.iter().all(|broker| broker.id != ***id)) {
            bail!("there is no broker {id}; `klamm cluster` lists the brokers");
        }
        let copied = layout.sizes.get(key).map(|size| size * added.len() as u64);
        rows.push(vec![
            topic.as_str().into(),
            index.0.into(),
            ids(old),
            ids(target),
            output::size(format, copied),
        ]);
    }
    output::rows(format, &["TOPIC", "PARTITION", "OLD", "NEW", "COPIED"], &rows)?;
    if let Some((topic, replicas)) = arguments.topic.as_deref().zip(arguments.replicas) {
        tell_minimum(cluster, topic, replicas).await;
    }
    if rows.is_empty() || !arguments.execute {
        output::progress(if rows.is_empty() {
            "Nothing moves."
        } else {
            "This is a preview. --execute moves the replicas."
        });
        return Ok(());
    }

    execute(cluster, &layout, &rounds, arguments.throttle).await?;
    output::progress(format_args!("{} reassigned", output::counted(rows.len(), "partition")));
    Ok(())
}

/// A topic that was created with three replicas needs two in sync, although nobody may have asked for that.
async fn tell_minimum(cluster: &Cluster, topic: &str, replicas: u16) {
    let setting = keys::MIN_INSYNC_REPLICAS.name;
    let Ok(configs) = cluster.topic_configs(&[topic.into()], Some(&[setting])).await else { return };
    let minimum = configs.values().flatten().find_map(|entry| entry.value.as_ref()?.parse::<u16>().ok());

    if let Some(minimum) = minimum.filter(|minimum| (2..=*minimum).contains(&replicas)) {
        output::progress(format_args!(
            "{topic} has {setting}={minimum}, so writes with acks=all will stop whenever one of its brokers is down. \
             `klamm topics alter {topic} --set {setting}={}` avoids that.",
            replicas - 1
        ));
    }
}

/// Returns when all moves are complete. `rate` limits the bytes per second that each broker copies.
pub async fn execute(
    cluster: &Cluster,
    layout: &Layout,
    rounds: &[Replicas],
    rate: Option<i64>,
) -> anyhow::Result<()> {
    let mut throttled = Vec::new();
    if let Some(rate) = rate {
        throttled = throttle::set(cluster, rate, &throttle::new_replicas(&layout.replicas, rounds)).await?;
        output::progress(
            "If this command ends early, the throttle stays. \
             `klamm cluster reassignments --watch --unthrottle` then removes it after the moves.",
        );
    } else {
        throttle::tell(cluster, rounds).await;
    }
    for round in rounds {
        cluster
            .reassign(&round.iter().map(|(key, target)| (key.clone(), Some(target.clone()))).collect())
            .await?;
        progress::wait(cluster, round).await?;
    }
    throttle::remove(cluster, &throttled).await
}

async fn plan(cluster: &Cluster, arguments: &Arguments, layout: &Layout) -> anyhow::Result<Vec<Replicas>> {
    if let Some(file) = &arguments.file {
        return Ok(vec![read(file).with_context(|| file.display().to_string())?]);
    }
    let Some(topic) = &arguments.topic else {
        let goal = if arguments.balance { Goal::Balance } else { Goal::Drain };
        return layout.solve(&broker_ids(&arguments.drain), goal);
    };
    let partitions = topics::select(&topics::find(cluster, topic).await?, &arguments.partition)?;
    Ok(vec![match arguments.replicas {
        Some(count) => layout.resize(&partitions, count.into())?,
        None => partitions.into_iter().map(|key| (key, broker_ids(&arguments.to))).collect(),
    }])
}

fn read(file: &Path) -> anyhow::Result<Replicas> {
    let parsed: File = serde_json::from_str(&klamm_types::decode_text(&std::fs::read(file)?)?)?;
    let mut targets = Replicas::new();
    for Entry { topic, partition, replicas, log_dirs } in parsed.partitions {
        ensure!(
            log_dirs.iter().all(|name| name == "any"),
            "only kafka-reassign-partitions moves to log_dirs"
        );
        let earlier =
            targets.insert((topic.as_str().into(), PartitionIndex(partition)), broker_ids(&replicas));
        ensure!(earlier.is_none(), "{topic}-{partition} is named twice");
    }
    Ok(targets)
}

fn broker_ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}
