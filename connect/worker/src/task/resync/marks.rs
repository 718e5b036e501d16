//! The end of a topic at one time. It needs only the permission Describe, which Read and Write imply.

use crate::{
    settings::clients::error,
    task::{clients::Topics, lineage},
};
use klamm_connect_api::{LogId, Offsets, Result};
use klamm_sdk::Cluster;
use klamm_types::{LeaderEpoch, PartitionIndex, Str};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Mark {
    /// The ids of cluster and topic, and the generation. `None` if the topic does not exist.
    log: Option<(String, String, Option<i64>)>,
    /// The end offset and the leader epoch of each partition.
    ends: Vec<(i64, i32)>,
}

impl Mark {
    pub async fn take(cluster: &Cluster, topic: &str) -> Result<Self> {
        let name = Str::from(topic);
        let Some(found) = cluster.find_topic(&name).await.map_err(error)? else { return Ok(Self::default()) };

        let keys = Vec::from_iter(found.partitions.iter().map(|one| (name.clone(), one.index)));
        let marks = cluster.all_watermarks(&keys).await.map_err(error)?;

        // The epochs come after the offsets, so that no record before an end has a later epoch.
        let metadata = cluster.metadata(Some(std::slice::from_ref(&name))).await.map_err(error)?;
        let partitions = &metadata.topics.first().unwrap_or(&found).partitions;
        let ends =
            marks.values().zip(partitions).map(|(marks, one)| (marks.end.0, one.leader_epoch)).collect();

        let cluster_id = metadata.cluster_id.unwrap_or_default();
        let topics = lineage::describe(cluster, &cluster_id, vec![found], &Topics::new()).await?;
        let log = LogId::clone(&topics[topic].log);
        Ok(Self { log: Some((log.cluster, log.topic, log.generation)), ends })
    }

    pub fn has_topic(&self) -> bool {
        self.log.is_some()
    }

    pub fn offset(&self, partition: i32) -> i64 {
        self.ends.get(partition as usize).map_or(0, |(end, _)| *end)
    }

    pub fn offsets(&self, topic: &str) -> Offsets {
        self.ends.iter().zip(0..).map(|((end, _), index)| ((topic.into(), index), *end)).collect()
    }

    /// True if no partition can have lost records between the two marks.
    pub fn has_same_leaders(&self, later: &Self) -> bool {
        // The epochs of a new topic begin at 0.
        let epoch = |index: usize| self.ends.get(index).map_or(0, |(_, epoch)| *epoch);
        later.ends.iter().enumerate().all(|(index, (_, later))| *later == epoch(index))
    }

    /// True if the topic has had no other records before the mark since it was taken.
    pub async fn is_intact(&self, cluster: &Cluster, topic: &str) -> Result<bool> {
        if !self.has_topic() {
            return Ok(true);
        }
        if Self::take(cluster, topic).await?.log != self.log {
            return Ok(false);
        }

        let mut epochs = BTreeMap::new();
        for (&(end, epoch), index) in self.ends.iter().zip(0..) {
            epochs.extend((end > 0).then(|| ((Str::from(topic), PartitionIndex(index)), LeaderEpoch(epoch))));
        }
        let found = cluster.epoch_ends(&epochs).await.map_err(error)?;
        Ok(epochs.keys().all(|key| found.get(key).is_some_and(|end| end.0 >= self.ends[key.1.0 as usize].0)))
    }
}
