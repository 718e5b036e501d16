//! Replica placement of topics, and reassignments (KIP-455).

use crate::{Client, ClientError, connection::check_error_code};
use klamm_protocol::{
    AlterPartitionReassignmentsRequest, ListPartitionReassignmentsRequest,
    alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
    list_partition_reassignments_request::ListPartitionReassignmentsTopics,
};
use klamm_types::{BrokerId, PartitionIndex, Str};
use klamm_world::BoxFuture;
use std::collections::BTreeMap;

/// Replica placement of a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Placement {
    /// Available brokers, with their racks.
    pub brokers: BTreeMap<BrokerId, Option<Str>>,
    pub partitions: BTreeMap<PartitionIndex, Replicas>,
}

/// Replicas of a partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replicas {
    /// All replicas. The first one is the preferred leader.
    pub all: Vec<BrokerId>,
    /// Replicas that are being added and are not in sync yet.
    pub adding: Vec<BrokerId>,
    /// Replicas that are removed when the new ones are in sync.
    pub removing: Vec<BrokerId>,
    /// True if the partition has no leader.
    pub leaderless: bool,
}

impl Client {
    /// Returns the replica placement of a topic. It has no partitions if the topic does not exist.
    pub fn placement<'a>(&'a mut self, topic: &'a Str) -> BoxFuture<'a, Result<Placement, ClientError>> {
        Box::pin(async move {
            let metadata = self.metadata(Some(std::slice::from_ref(topic))).await?;
            let brokers: BTreeMap<_, _> =
                metadata.brokers.iter().map(|one| (BrokerId(one.node_id), one.rack.clone())).collect();
            let found = metadata.topics.iter().flat_map(|topic| &topic.partitions);
            let mut partitions: BTreeMap<_, _> = found
                .map(|one| {
                    let (all, leaderless) = (ids(&one.replica_nodes), one.leader_id < 0);
                    (PartitionIndex(one.partition_index), Replicas { all, leaderless, ..Replicas::default() })
                })
                .collect();
            // a single broker has no reassignments
            if brokers.len() > 1 && !partitions.is_empty() {
                self.add_reassignments(topic, &mut partitions).await?;
            }
            Ok(Placement { brokers, partitions })
        })
    }

    async fn add_reassignments(
        &mut self,
        topic: &Str,
        partitions: &mut BTreeMap<PartitionIndex, Replicas>,
    ) -> Result<(), ClientError> {
        let partition_indexes = partitions.keys().map(|index| index.0).collect();
        let topics = vec![ListPartitionReassignmentsTopics { name: topic.clone(), partition_indexes }];
        let request =
            ListPartitionReassignmentsRequest { timeout_ms: self.pool.timeout_ms(), topics: Some(topics) };
        let response = self.ask(&request).await?;
        check_error_code(response.error_code, response.error_message.as_ref(), || {
            format!("list the reassignments of topic {topic}")
        })?;
        for one in response.topics.iter().flat_map(|topic| &topic.partitions) {
            let moving = partitions.entry(PartitionIndex(one.partition_index)).or_default();
            moving.all = ids(&one.replicas);
            moving.adding = ids(&one.adding_replicas);
            moving.removing = ids(&one.removing_replicas);
        }
        Ok(())
    }

    /// Starts to move partitions of a topic to these brokers. The first one is the preferred leader, and the number
    /// of replicas may change. The reassignment is complete when the new replicas are in sync. Returns
    /// `INVALID_REPLICA_ASSIGNMENT` if a broker is not registered.
    pub fn reassign<'a>(
        &'a mut self,
        topic: &'a Str,
        targets: &'a BTreeMap<PartitionIndex, Vec<BrokerId>>,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move { self.alter_reassignments(topic, targets, true).await })
    }

    /// Like [`Client::reassign`], but fails if a target has another number of replicas than its partition (KIP-860).
    pub fn move_replicas<'a>(
        &'a mut self,
        topic: &'a Str,
        targets: &'a BTreeMap<PartitionIndex, Vec<BrokerId>>,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move { self.alter_reassignments(topic, targets, false).await })
    }

    /// Returns the number of partitions that are being reassigned.
    pub fn reassignment_count(&mut self) -> BoxFuture<'_, Result<usize, ClientError>> {
        Box::pin(async move {
            let response = self
                .ask(&ListPartitionReassignmentsRequest { timeout_ms: self.pool.timeout_ms(), topics: None })
                .await?;
            check_error_code(response.error_code, response.error_message.as_ref(), || {
                "list reassignments".to_owned()
            })?;
            Ok(response.topics.iter().map(|topic| topic.partitions.len()).sum())
        })
    }

    async fn alter_reassignments(
        &mut self,
        topic: &Str,
        targets: &BTreeMap<PartitionIndex, Vec<BrokerId>>,
        allow_replication_factor_change: bool,
    ) -> Result<(), ClientError> {
        let partition = |(index, target): (&PartitionIndex, &Vec<BrokerId>)| ReassignablePartition {
            partition_index: index.0,
            replicas: Some(target.iter().map(|id| id.0).collect()),
        };
        let partitions = targets.iter().map(partition).collect();
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: self.pool.timeout_ms(),
            topics: vec![ReassignableTopic { name: topic.clone(), partitions }],
            allow_replication_factor_change,
        };
        let response = self.ask(&request).await?;
        check_error_code(response.error_code, response.error_message.as_ref(), || {
            format!("reassign topic {topic}")
        })?;
        response.responses.iter().flat_map(|topic| &topic.partitions).try_for_each(|one| {
            let what = || format!("reassign {topic}-{}", one.partition_index);
            check_error_code(one.error_code, one.error_message.as_ref(), what)
        })
    }
}

fn ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}
