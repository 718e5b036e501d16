//! The partitions and the settings of topics.

use crate::{Rights, reason, within};
use futures::join;
use klamm_advice::{DENIED, Partition, Topic, TopicSettings};
use klamm_client::ClientError;
use klamm_sdk::{Cluster, ConfigEntry};
use std::{collections::BTreeMap, time::Duration};

const KEYS: [&str; 8] = [
    "klamm.backup.exclude",
    "min.insync.replicas",
    "unclean.leader.election.enable",
    "cleanup.policy",
    "retention.ms",
    "retention.bytes",
    "remote.storage.enable",
    "segment.bytes",
];

/// Without a controller nobody lists the reassignments. A brief look reads only the settings of topics that lack a
/// replica.
pub async fn observe(
    cluster: &Cluster,
    rights: Rights,
    limit: Duration,
    is_stale: bool,
    is_brief: bool,
) -> Result<BTreeMap<String, Topic>, ClientError> {
    let metadata = cluster.metadata(None).await?;
    let needs_settings = |topic: &klamm_sdk::Topic| {
        !is_brief || topic.partitions.iter().any(|one| one.replicas.iter().any(|id| !one.isr.contains(id)))
    };
    let mut names: Vec<_> = metadata
        .topics
        .iter()
        .filter(|topic| needs_settings(topic))
        .map(|topic| topic.name.clone())
        .collect();
    rights.retain_readable_settings(cluster, &mut names).await;

    let anybody = || "the cluster".to_owned();
    let moves = async {
        match is_stale || !rights.may_describe() {
            true => None,
            false => {
                within(limit, anybody(), "ListPartitionReassignments", cluster.reassignments()).await.ok()
            }
        }
    };
    let (configs, moves) =
        join!(within(limit, anybody(), "DescribeConfigs", cluster.topic_configs(&names, Some(&KEYS))), moves);

    let moves = moves.unwrap_or_default();
    let denied = || format!("{DENIED} DescribeConfigs on some topics");
    let topic = |topic: &klamm_sdk::Topic| {
        let partition = |one: &klamm_sdk::Partition| {
            let adding = moves.get(&(topic.name.clone(), one.index)).map_or(&[][..], |moving| &moving.adding);
            let replicas = one.replicas.iter().filter(|id| !adding.contains(id)).map(|id| id.0).collect();
            let in_sync = one.isr.iter().map(|id| id.0).collect();
            let adding = adding.iter().map(|id| id.0).collect();
            (
                one.index.0,
                Partition { leader: one.leader.map(|id| id.0), replicas, adding, in_sync, bytes: None },
            )
        };
        let entries = match needs_settings(topic) {
            true => configs.as_ref().map_err(reason),
            false => Err("the topic configuration was not read".to_owned()),
        };
        let settings =
            entries.and_then(|all| all.get(&topic.name).and_then(|one| settings(one)).ok_or_else(denied));
        let partitions = topic.partitions.iter().map(partition).collect();
        (topic.name.to_string(), Topic { is_internal: topic.internal, partitions, settings })
    };
    Ok(metadata.topics.iter().map(topic).collect())
}

fn settings(entries: &[ConfigEntry]) -> Option<TopicSettings> {
    let value = |key: &str| entries.iter().find(|entry| entry.name == key)?.value.as_deref().map(str::trim);
    let [excluded, min_isr, unclean, policy, millis, bytes, tiered, segment_bytes] = KEYS.map(value);
    let has_policy = |name: &str| policy.is_some_and(|list| list.split(',').any(|one| one.trim() == name));
    let is_limited = [millis, bytes].iter().any(|limit| !limit.is_some_and(|limit| limit.starts_with('-')));
    Some(TopicSettings {
        min_insync_replicas: min_isr?.parse().ok()?,
        unclean_election: unclean.is_some_and(|value| value.eq_ignore_ascii_case("true")),
        compacts: has_policy("compact"),
        expires: is_limited && has_policy("delete"),
        is_tiered: tiered.is_some_and(|value| value.eq_ignore_ascii_case("true")),
        segment_bytes: segment_bytes.and_then(|value| value.parse().ok()).unwrap_or(0),
        is_excluded_from_backup: excluded.is_some_and(|value| value.eq_ignore_ascii_case("true")),
    })
}
