//! Reads the lineages of topics, and turns them into the logs that a sink's task gets (docs/internals/bucket.md).

use super::clients::{Leader, Topic, Topics};
use crate::settings::clients::error;
use klamm_connect_api::{Error, Log, LogId, Result};
use klamm_private::Lineages;
use klamm_sdk::Cluster;
use klamm_types::{Lineage, PartitionIndex, Str};
use std::sync::Arc;

const TOPICS_PER_REQUEST: usize = 1000;

/// `known` is the result of the last call.
pub async fn describe(
    cluster: &Cluster,
    cluster_id: &str,
    found: Vec<klamm_sdk::Topic>,
    known: &Topics,
) -> Result<Topics> {
    let mut topics = Topics::new();
    for topic in found {
        let log =
            Arc::new(LogId { cluster: cluster_id.to_owned(), topic: topic.id.to_string(), generation: None });
        let partitions = topic.partitions.iter();
        let leaders =
            partitions.map(|one| Leader { epoch: one.leader_epoch, is_online: one.leader.is_some() });
        topics
            .insert((&topic.name).into(), Topic { log, lineage: Arc::default(), leaders: leaders.collect() });
    }

    complete(cluster, &mut topics, known).await?;
    Ok(topics)
}

/// Adds the lineage and the generation to each topic. Apache Kafka and earlier versions have neither.
///
/// A restore changes the ids or the leader epochs, so a topic that is as in `known` needs no request.
async fn complete(cluster: &Cluster, topics: &mut Topics, known: &Topics) -> Result<()> {
    let mut names = Vec::new();
    for (name, topic) in topics.iter_mut() {
        let epoch = |topic: &Topic| topic.leaders.first().map(|leader| leader.epoch);
        let Some(known) = known.get(name).filter(|known| known.log.matches(&topic.log)) else {
            names.push(Str::from(&**name));
            continue;
        };

        topic.log = known.log.clone();
        topic.lineage = known.lineage.clone();
        names.extend((epoch(known) != epoch(topic)).then(|| Str::from(&**name)));
    }

    let mut reported = Vec::new();
    for names in names.chunks(TOPICS_PER_REQUEST) {
        let outcome = cluster.call(None, &Lineages(names.to_vec())).await.map_err(error)?;
        reported.extend(outcome.unwrap_or_default());
    }

    for (name, found) in reported {
        let Some(topic) = topics.get_mut(&*name) else { continue };
        if found.id.as_deref() != Some(topic.log.topic.as_str()) {
            return Err(Error::Retriable(format!(
                "the brokers do not agree on the id of the topic {name} yet"
            )));
        }

        let lineage =
            Lineage::decode(found.settings.iter().map(|(key, value)| (key.as_str(), value.as_str())));
        topic.log = Arc::new(LogId { generation: Some(lineage.generation()), ..LogId::clone(&topic.log) });
        topic.lineage = Arc::new(lineage);
    }
    Ok(())
}

impl Topic {
    pub fn log_of(&self, partition: i32) -> Log {
        let mut ancestors: Vec<(LogId, i64)> = Vec::new();
        let mut generation = 0;

        for fork in &self.lineage.forks {
            // An unclean election can have cut the log before an earlier fork.
            let end = fork.end(PartitionIndex(partition)).0;
            for (_, earlier) in &mut ancestors {
                *earlier = end.min(*earlier);
            }

            let parent = LogId {
                cluster: fork.parent_cluster.clone(),
                topic: fork.parent_topic.to_string(),
                generation: Some(generation),
            };
            // The generation of a recreated topic has no parent.
            ancestors.extend((!fork.parent_topic.0.is_zero()).then_some((parent, end)));
            generation = fork.generation;
        }
        Log { id: self.log.clone(), ancestors, leader_epoch: self.leaders[partition as usize].epoch }
    }
}
