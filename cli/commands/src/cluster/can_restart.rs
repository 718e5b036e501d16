//! `klamm cluster can-restart`, with the rule of the operator's rolling restart.

use super::nodes::{self, Attempt};
use crate::output::{self, Format};
use anyhow::{bail, ensure};
use clap::Args;
use klamm_plan::cluster::{
    Blocker, ObservedMember, ObservedPartition, ObservedQuorum, blockers, impact_on_partitions,
};
use klamm_sdk::Cluster;
use klamm_settings::keys;
use klamm_types::{BrokerId, Str};
use serde_json::json;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

#[derive(Args)]
pub struct Arguments {
    /// Id of the node
    node: i32,
    /// Wait until it can be restarted
    #[arg(long, short)]
    wait: bool,
}

struct Observation {
    quorum: ObservedQuorum,
    partitions: Vec<ObservedPartition>,
}

pub async fn run(cluster: &Cluster, arguments: &Arguments, format: Format) -> anyhow::Result<()> {
    let node = BrokerId(arguments.node);
    let began = Instant::now();

    let (obstacles, impact) = nodes::repeat(cluster, async || {
        let elapsed = began.elapsed();
        let observation = match observe(cluster, node).await {
            Err(error) if arguments.wait && nodes::is_retriable(&error) => {
                return Ok(Attempt::Wait(format!("Waiting for the cluster: {error}")));
            }
            observation => observation?,
        };

        // A node that has stopped a moment ago still looks live, so the others must be heard from after the start.
        let obstacles = observation.blockers(node, Duration::MAX);
        Ok(match obstacles.first() {
            Some(first) if arguments.wait => Attempt::Wait(format!("Waiting for {first}.")),
            None if !observation.blockers(node, elapsed).is_empty() => Attempt::Again,
            _ => Attempt::Done((obstacles, observation.impact(node))),
        })
    })
    .await?;

    let texts: Vec<_> = obstacles.iter().map(Blocker::to_string).collect();
    let document =
        json!({"node": node.0, "can_restart": texts.is_empty(), "blockers": texts, "impact": impact});
    let Some((first, others)) = texts.split_first() else {
        let impact = impact.map(|impact| format!(", but {impact}")).unwrap_or_default();
        return output::done(format, format_args!("node {node} can be restarted now{impact}"), &document);
    };

    if format == Format::Json {
        output::json(&document)?;
    }
    let more = if others.is_empty() { String::new() } else { format!(", and for {} more", others.len()) };
    bail!("node {node} cannot be restarted now: it is needed for {first}{more}; --wait waits until it can")
}

async fn observe(cluster: &Cluster, node: BrokerId) -> anyhow::Result<Observation> {
    ensure!(nodes::is_known(cluster, node).await?, nodes::unknown(node));
    let quorum = nodes::members(&cluster.quorum().await?);

    let setting = keys::MIN_INSYNC_REPLICAS.name;
    let metadata = nodes::all_topics(cluster).await?;
    let names: Vec<Str> = metadata.topics.iter().map(|topic| topic.name.clone()).collect();
    let configs = cluster.topic_configs(&names, Some(&[setting])).await?;
    let minimum = |topic: &Str| {
        let entry = configs.get(topic)?.iter().find(|entry| entry.name == setting)?;
        entry.value.as_ref()?.parse().ok()
    };

    let partitions = metadata.partitions().map(|(topic, partition)| ObservedPartition {
        name: format!("{}-{}", topic.name, partition.index),
        replicas: partition.replicas.clone(),
        in_sync: partition.isr.clone(),
        // An unknown setting counts as the strictest value.
        min_in_sync: minimum(&topic.name).unwrap_or(usize::MAX),
    });
    Ok(Observation { quorum, partitions: partitions.collect() })
}

impl Observation {
    /// Other nodes count only if they are live, and have had the whole metadata log `within` this time. Each broker
    /// follows that log, so this also finds one that is silent but not fenced yet.
    fn blockers(&self, node: BrokerId, within: Duration) -> Vec<Blocker> {
        let members = || self.quorum.voters.iter().chain(&self.quorum.observers);
        let runs = members().any(|member| member.broker == node && member.is_live());
        if !runs && self.partitions.iter().all(|partition| !partition.in_sync.contains(&node)) {
            return Vec::new();
        }

        let counts = |member: &ObservedMember| {
            member.is_live() && Duration::from_millis(member.behind_millis) <= within
        };
        let heard: BTreeSet<_> =
            members().filter(|member| counts(member)).map(|member| member.broker).collect();

        let mut partitions = self.partitions.clone();
        for partition in &mut partitions {
            partition.in_sync.retain(|id| heard.contains(id));
        }
        let mut quorum = self.quorum.clone();
        for voter in quorum.voters.iter_mut().filter(|voter| !counts(voter)) {
            voter.behind_millis = u64::MAX;
        }

        // No wait helps a quorum of two, once the other voter is live.
        if quorum.voters.len() == 2
            && quorum.voters.iter().all(|voter| voter.broker == node || voter.is_live())
        {
            quorum.voters.clear();
        }

        blockers(&[node].into(), &partitions, &quorum)
    }

    /// What stops with the node, although nothing blocks its restart.
    fn impact(&self, node: BrokerId) -> Option<String> {
        let stops_quorum = self.quorum.voters.len() == 2 && self.quorum.voter(node).is_some();
        let of_quorum =
            stops_quorum.then(|| "the metadata quorum will have no majority until it is back".to_owned());

        of_quorum
            .into_iter()
            .chain(impact_on_partitions(node, &self.partitions))
            .reduce(|one, next| format!("{one}, and {next}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Node 0 is to restart. The voters from 0 on are `behind`, and one partition has its replicas on them.
    fn check<const VOTERS: usize>(
        behind: [u64; VOTERS],
        in_sync: &[i32],
        within_millis: u64,
        expected: &[&str],
    ) {
        let member = |(id, behind_millis)| ObservedMember {
            broker: BrokerId(id),
            behind_millis,
            ..Default::default()
        };
        let partition = ObservedPartition {
            name: "a-0".to_owned(),
            replicas: (0..).take(VOTERS).map(BrokerId).collect(),
            in_sync: in_sync.iter().copied().map(BrokerId).collect(),
            min_in_sync: 2,
        };
        let quorum =
            ObservedQuorum { voters: (0..).zip(behind).map(member).collect(), observers: Vec::new() };
        let observation = Observation { quorum, partitions: vec![partition] };

        let found = observation.blockers(BrokerId(0), Duration::from_millis(within_millis));
        let kind = |blocker: &Blocker| {
            if matches!(blocker, Blocker::Voters { .. }) { "quorum" } else { "partition" }
        };
        assert_eq!(found.iter().map(kind).collect::<Vec<_>>(), expected, "{behind:?} {in_sync:?}");
    }

    #[test]
    fn only_nodes_that_were_heard_from_count() {
        check([0, 100, 100], &[0, 1, 2], 500, &[]);
        check([0, 100, 100], &[0, 1], 500, &["partition"]);
        check([0, 100, 900], &[0, 1, 2], 500, &["partition", "quorum"]);
        check([0, 100, 6_000], &[0, 1, 2], u64::MAX, &["partition", "quorum"]);
    }

    #[test]
    fn one_of_two_voters_waits_only_for_the_other() {
        check([0, 100], &[0, 1], 500, &[]);
        check([0, 900], &[0, 1], 500, &["partition", "quorum"]);
    }

    #[test]
    fn a_node_that_is_down_can_be_restarted() {
        check([9_000, 0, 100], &[1], 500, &[]);
        check([9_000, 0, 100], &[0, 1], 500, &["partition"]);
    }
}
