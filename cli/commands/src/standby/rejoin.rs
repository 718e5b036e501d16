//! `klamm standby rejoin`

use super::{ASK_AGAIN_AFTER, ask, describe, print_list};
use crate::{
    connection::Connection,
    output::{self, Format, escape},
};
use anyhow::{Context, ensure};
use clap::Args;
use klamm_client::if_supported;
use klamm_evidence::{RejoinPreview, RejoinedTopic, StandbyRole};
use klamm_private::{ChangeStandby, PreviewRejoin, StandbyAction, Traffic, Writers};
use klamm_sdk::Cluster;
use klamm_types::{PartitionIndex, Str};
use serde::Serialize;
use serde_json::json;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

/// A client that has used a topic within this time counts as active.
const RECENT_MILLIS: u64 = 60_000;

#[derive(Args)]
pub struct Arguments {
    /// Addresses of the cluster to follow; they are stored [default: the present source]
    #[arg(long, value_name = "HOST:PORT")]
    to: Option<String>,
    /// Move the records that only this cluster has to topics of their own, drop its group offsets, and follow
    #[arg(long)]
    execute: bool,
    /// Rejoin although clients use this cluster
    #[arg(long)]
    force: bool,
    /// Longest wait, such as 30s or 10m
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = crate::duration::parse)]
    wait: Duration,
    #[command(flatten)]
    connection: Connection,
}

/// The offsets of a partition that only this cluster has.
#[derive(Serialize)]
struct Tail {
    topic: String,
    partition: i32,
    from: i64,
    end: i64,
}

pub async fn run(arguments: &Arguments, format: Format) -> anyhow::Result<()> {
    let cluster = arguments.connection.cluster()?;
    let before = describe(&cluster).await?;
    let preview = ask(&cluster, &PreviewRejoin { to: arguments.to.clone() }).await?;
    let tails = read_tails(&cluster, &preview).await?;

    let clients = active_clients(&cluster, before.role == StandbyRole::Standby).await;
    let clients =
        clients.unwrap_or_else(|error| vec![format!("it is unknown whether there are others: {error:#}")]);
    let mut effects = Vec::from_iter(preview.topics.iter().filter_map(|topic| effect(topic, &tails)));
    effects.extend(before.promoted_patterns.iter().map(|pattern| {
        format!("{pattern} stays promoted; to return it, fail over the whole cluster, and then rejoin")
    }));

    let mut report = json!({
        "source": preview.source,
        "cuts": tails,
        "effects": effects,
        "lost_access": preview.lost_access,
        "active_clients": clients,
    });
    if format != Format::Json {
        print_tails(&tails, format)?;
        print_list("Whole topics", &effects)?;
        print_list("Access that is deleted, or replaced by the source's", &preview.lost_access)?;
        print_list("Active clients", &clients)?;
    }

    let source = escape(&preview.source);
    if !arguments.execute {
        let text = format!(
            "\n--execute moves these records to topics of their own, drops the group offsets that were committed here, \
             and follows {source}."
        );
        return if format == Format::Json { output::json(&report) } else { output::line(text) };
    }
    ensure!(
        clients.is_empty() || arguments.force,
        "this cluster has active clients, so it may be the one in production: {}. Stop them, or add --force",
        escape(&clients[0])
    );

    let (to, topics) = (Some(Str::from(preview.source.as_str())), cluster.metadata(None).await?.topics);
    ask(&cluster, &ChangeStandby { to, is_forced: arguments.force, ..StandbyAction::Rejoin.into() }).await?;
    let mut saved = await_following(&cluster, &preview.source, arguments.wait).await?;
    saved.retain(|topic| !before.cut_topics.contains(topic));

    // The preview does not know the reasons that only the frozen logs show.
    let left = BTreeSet::from_iter(cluster.metadata(None).await?.topics.iter().map(|topic| topic.id));
    let deleted =
        BTreeSet::from_iter(topics.iter().filter(|one| !left.contains(&one.id)).map(|one| &*one.name));
    let unforeseen =
        preview.topics.iter().filter(|one| deleted.contains(&*one.name) && effect(one, &tails).is_none());
    let recopied = Vec::from_iter(unforeseen.map(|topic| topic.name.clone()));

    report["cut_topics"] = json!(saved);
    report["also_copied_again"] = json!(recopied);
    if format != Format::Json {
        print_list("Copied again, because they have deleted or tiered records that they need", &recopied)?;
        print_list("The records are in these topics, until you delete them", &saved)?;
    }
    output::done(format, format!("this cluster follows {source}"), &report)
}

async fn read_tails(cluster: &Cluster, preview: &RejoinPreview) -> anyhow::Result<Vec<Tail>> {
    let mut forks = BTreeMap::new();
    for topic in &preview.topics {
        for (index, fork) in (0..).zip(&topic.forks) {
            forks.extend(fork.map(|fork| ((Str::from(topic.name.as_str()), PartitionIndex(index)), fork)));
        }
    }

    let bounds = cluster.all_watermarks(&Vec::from_iter(forks.keys().cloned())).await?;
    let tails = bounds.into_iter().map(|(key, bounds)| {
        let from = forks[&key].max(bounds.start.0);
        Tail { topic: key.0.to_string(), partition: key.1.0, from, end: bounds.end.0 }
    });
    Ok(tails.filter(|tail| tail.from < tail.end).collect())
}

fn print_tails(tails: &[Tail], format: Format) -> anyhow::Result<()> {
    if tails.is_empty() {
        return output::line("No record has to be cut.");
    }

    let row =
        |one: &Tail| vec![json!(one.topic), json!(one.partition), json!(one.from), json!(one.end - one.from)];
    output::rows(format, &["TOPIC", "PARTITION", "FORK", "ONLY HERE"], &Vec::from_iter(tails.iter().map(row)))
}

fn effect(topic: &RejoinedTopic, tails: &[Tail]) -> Option<String> {
    let name = &topic.name;
    if !topic.is_in_source {
        return Some(format!("{name} is removed, because the source lacks it"));
    }

    let is_cut = || tails.iter().any(|tail| tail.topic == *name);
    let compaction = (topic.is_compacted && is_cut())
        .then_some("compaction may have removed what the cut records replace");
    topic.recopy.as_deref().or(compaction).map(|reason| format!("{name} is copied again, because {reason}"))
}

/// A standby already refuses producers, and a team that has moved there is not affected.
async fn active_clients(cluster: &Cluster, is_standby: bool) -> anyhow::Result<Vec<String>> {
    let (groups, silent) = cluster.groups_and_silent_brokers().await?;
    ensure!(silent.is_empty(), "broker {} does not list its groups", silent[0]);

    let active = groups.iter().filter(|group| !matches!(group.state.as_str(), "Empty" | "Dead"));
    let mut clients = BTreeSet::from_iter(active.map(|group| format!("the group {} has members", group.id)));

    for broker in cluster.metadata(Some(&[])).await?.brokers.iter().filter(|_| !is_standby) {
        if let Some(writers) =
            if_supported(cluster.call(Some(broker.id), &Writers).await?, "list the producers")?
        {
            let recent = writers.items.iter().filter(|one| one.idle_millis < RECENT_MILLIS);
            clients.extend(recent.map(|one| format!("{} has got records within the last minute", one.topic)));
            continue;
        }

        // Without its history, a broker does not tell producers from consumers.
        let traffic = if_supported(cluster.call(Some(broker.id), &Traffic).await?, "list the traffic")?;
        let used = traffic.context("a broker does not report its traffic")?.unused_millis;
        let recent = used.into_iter().filter(|(_, millis)| *millis < RECENT_MILLIS);
        clients.extend(recent.map(|(topic, _)| format!("{topic} was used within the last minute")));
    }
    Ok(Vec::from_iter(clients))
}

/// Returns the topics with records that were cut.
async fn await_following(cluster: &Cluster, source: &str, wait: Duration) -> anyhow::Result<Vec<String>> {
    let deadline = Instant::now().checked_add(wait).context("--wait is too long")?;
    let mut shown = None;
    loop {
        // The broker that answers may not know the new role yet.
        let status = describe(cluster).await?;
        let Some(first) = status.rejoin_waits_for.first().cloned() else {
            if status.role == StandbyRole::Standby && status.source.as_deref() == Some(source) {
                return Ok(status.cut_topics);
            }
            ensure!(
                Instant::now() < deadline,
                "the cluster does not follow {source}; see `klamm standby status`"
            );
            tokio::time::sleep(ASK_AGAIN_AFTER).await;
            continue;
        };

        ensure!(
            Instant::now() < deadline,
            "{first}; the rejoin goes on, and `klamm standby status` shows it"
        );
        if shown.as_ref() != Some(&first) {
            output::progress(format_args!("waiting: {}", escape(&first)));
        }
        shown = Some(first);
        tokio::time::sleep(ASK_AGAIN_AFTER).await;
    }
}
