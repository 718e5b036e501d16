//! `klamm cluster reassignments`, and the wait for their end.

use super::{
    moves::{Replicas, largest_replicas},
    throttle,
};
use crate::{
    output::{self, Bar, Format},
    topics::ids,
};
use anyhow::ensure;
use clap::Args;
use klamm_sdk::{Cluster, PartitionKey, Reassignment};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

const INTERVAL: Duration = Duration::from_millis(500);

#[derive(Args)]
pub struct Arguments {
    /// Then show their progress until they are complete
    #[arg(long, short)]
    watch: bool,
    /// Stop them all; the partitions keep their old replicas
    #[arg(long, conflicts_with = "watch")]
    cancel: bool,
    /// Then remove the throttles of all followers, such as that of `reassign --throttle`
    #[arg(long)]
    unthrottle: bool,
}

struct Move {
    reassignment: Reassignment,
    copied: u64,
    total: u64,
}

async fn observe(cluster: &Cluster) -> klamm_sdk::Result<BTreeMap<PartitionKey, Move>> {
    let running = cluster.reassignments().await?;
    let directories = if running.is_empty() { Vec::new() } else { cluster.log_dirs().await? };
    let sizes = largest_replicas(&directories);
    let measure = |(key, reassignment): (PartitionKey, Reassignment)| {
        let new = directories.iter().filter(|directory| reassignment.adding.contains(&directory.broker));
        let copied = new.filter_map(|directory| directory.replicas.get(&key)).sum();
        let total = sizes.get(&key).unwrap_or(&0) * reassignment.adding.len() as u64;
        (key, Move { reassignment, copied, total })
    };
    Ok(running.into_iter().map(measure).collect())
}

pub async fn run(cluster: &Cluster, arguments: &Arguments, format: Format) -> anyhow::Result<()> {
    let (mut rows, mut targets) = (Vec::new(), Replicas::new());
    for (key, Move { reassignment, copied, total }) in observe(cluster).await? {
        let Reassignment { mut replicas, adding, removing } = reassignment;
        replicas.retain(|id| !removing.contains(id));
        let [copied, total] = [copied, total].map(|bytes| output::size(format, Some(bytes)));
        rows.push(vec![
            key.0.as_str().into(),
            key.1.0.into(),
            ids(&replicas),
            ids(&adding),
            ids(&removing),
            copied,
            total,
        ]);
        targets.insert(key, replicas);
    }
    output::rows(format, &["TOPIC", "PARTITION", "NEW", "ADDING", "REMOVING", "COPIED", "TOTAL"], &rows)?;
    if arguments.cancel {
        cluster.reassign(&targets.keys().map(|key| (key.clone(), None)).collect()).await?;
        output::progress(format_args!("{} cancelled", output::counted(rows.len(), "reassignment")));
    } else if arguments.watch {
        wait(cluster, &targets).await?;
    }

    if arguments.unthrottle {
        let topics: Vec<_> =
            cluster.metadata(None).await?.topics.into_iter().map(|topic| topic.name).collect();
        let throttled = throttle::find(cluster, &topics).await?;
        throttle::remove(cluster, &throttled).await?;
        output::progress(format_args!(
            "{} of throttles removed",
            output::counted(throttled.len(), "setting")
        ));
    } else if !targets.is_empty() {
        throttle::tell(cluster, &[targets]).await;
    }
    Ok(())
}

/// Returns when the partitions have these replicas. Fails if a move has ended in another way.
pub async fn wait(cluster: &Cluster, targets: &Replicas) -> anyhow::Result<()> {
    let bar = Bar::new(format_args!("moving {}", output::counted(targets.len(), "partition")));
    let (mut totals, mut last_seen) = (BTreeMap::new(), Instant::now());
    let mut topics: Vec<_> = targets.keys().map(|(topic, _)| topic.clone()).collect();
    topics.dedup();
    // A broker learns of a move's end later than the controller, and a controller can change meanwhile.
    loop {
        let is_late = last_seen.elapsed() > cluster.timeout();
        let mut running = match observe(cluster).await {
            Err(error) if error.is_retriable() && !is_late => {
                sleep(INTERVAL).await;
                continue;
            }
            running => running?,
        };
        running.retain(|key, _| targets.contains_key(key));
        if running.is_empty() {
            let metadata = cluster.metadata(Some(&topics)).await?;
            let mut partitions = metadata.partitions();
            let Some((topic, other)) = partitions.find(|(topic, one)| {
                targets.get(&(topic.name.clone(), one.index)).is_some_and(|target| *target != one.replicas)
            }) else {
                return Ok(());
            };
            ensure!(!is_late, "somebody has cancelled or changed the move of {}-{}", topic.name, other.index);
        } else {
            last_seen = Instant::now();
        }
        totals.extend(running.iter().map(|(key, one)| (key.clone(), one.total)));
        let total: u64 = totals.values().sum();
        bar.show(
            total - running.values().map(|one| one.total.saturating_sub(one.copied)).sum::<u64>(),
            total,
        );
        sleep(INTERVAL).await;
    }
}
