//! Elections of leaders, and reassignments of replicas.

use crate::{Cluster, PartitionKey, Result, by_topic, metadata::broker_ids};
use klamm_client::check_error_code;
use klamm_protocol::{
    AlterPartitionReassignmentsRequest, AlterReplicaLogDirsRequest, ElectLeadersRequest,
    ListPartitionReassignmentsRequest,
    alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
    alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic},
    elect_leaders_request::TopicPartitions,
};
use klamm_types::{BrokerId, PartitionIndex};
use klamm_world::BoxFuture;
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Election {
    /// The first replica becomes the leader, if it is in sync.
    Preferred = 0,
    /// Any replica becomes the leader of a partition that has none. Records can be lost.
    Unclean = 1,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    /// The old and the new ones.
    pub replicas: Vec<BrokerId>,
    pub adding: Vec<BrokerId>,
    pub removing: Vec<BrokerId>,
}

impl Cluster {
    /// A partition that already has the wanted leader fails with `ELECTION_NOT_NEEDED`.
    pub fn elect_leaders<'a>(
        &'a self,
        election: Election,
        partitions: &'a [PartitionKey],
    ) -> BoxFuture<'a, Result<BTreeMap<PartitionKey, Result<()>>>> {
        Box::pin(async move {
            let topics =
                by_topic(partitions.iter().map(|(topic, index)| (topic, index.0)), |topic, partitions| {
                    TopicPartitions { topic, partitions }
                });
            let (election_type, timeout_ms) = (election as i8, self.timeout_ms());
            let response = self
                .ask(&ElectLeadersRequest { election_type, topic_partitions: Some(topics), timeout_ms })
                .await?;
            check_error_code(response.error_code, None, || "elect leaders".to_owned())?;
            let mut results = BTreeMap::new();
            for topic in response.replica_election_results {
                self.forget(&topic.topic);
                for one in topic.partition_result {
                    let what = || format!("elect the leader of {}-{}", topic.topic, one.partition_id);
                    let result = check_error_code(one.error_code, one.error_message.as_ref(), what);
                    results.insert((topic.topic.clone(), PartitionIndex(one.partition_id)), result);
                }
            }
            Ok(results)
        })
    }

    /// Returns the reassignments that are in progress.
    pub fn reassignments(&self) -> BoxFuture<'_, Result<BTreeMap<PartitionKey, Reassignment>>> {
        Box::pin(async move {
            let request = ListPartitionReassignmentsRequest { timeout_ms: self.timeout_ms(), topics: None };
            let response = self.ask(&request).await?;
            let what = || "list reassignments".to_owned();
            check_error_code(response.error_code, response.error_message.as_ref(), what)?;
            let mut running = BTreeMap::new();
            for topic in response.topics {
                for one in topic.partitions {
                    let reassignment = Reassignment {
                        replicas: broker_ids(one.replicas),
                        adding: broker_ids(one.adding_replicas),
                        removing: broker_ids(one.removing_replicas),
                    };
                    running.insert((topic.name.clone(), PartitionIndex(one.partition_index)), reassignment);
                }
            }
            Ok(running)
        })
    }

    /// Starts to move partitions to these brokers; `None` cancels a move. If one is refused, the others still start.
    pub fn reassign<'a>(
        &'a self,
        targets: &'a BTreeMap<PartitionKey, Option<Vec<BrokerId>>>,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.alter_reassignments(targets, true))
    }

    /// Like [`Cluster::reassign`], but refuses a target with another number of replicas than its partition (KIP-860).
    pub fn move_replicas<'a>(
        &'a self,
        targets: &'a BTreeMap<PartitionKey, Option<Vec<BrokerId>>>,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.alter_reassignments(targets, false))
    }

    /// Starts to move a replica to another log directory of its broker.
    pub fn alter_replica_log_dir<'a>(
        &'a self,
        broker: BrokerId,
        partition: &'a PartitionKey,
        path: &'a str,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let (topic, index) = partition;
            let topics = vec![AlterReplicaLogDirTopic { name: topic.clone(), partitions: vec![index.0] }];
            let dirs = vec![AlterReplicaLogDir { path: path.to_owned().into(), topics }];
            let response = self.ask_broker(broker, &AlterReplicaLogDirsRequest { dirs }).await?;

            for one in response.results.iter().flat_map(|topic| &topic.partitions) {
                let what = || format!("move {topic}-{} to {path} on broker {broker}", index.0);
                check_error_code(one.error_code, None, what)?;
            }
            Ok(())
        })
    }

    async fn alter_reassignments(
        &self,
        targets: &BTreeMap<PartitionKey, Option<Vec<BrokerId>>>,
        allow_replication_factor_change: bool,
    ) -> Result<()> {
        let partitions = targets.iter().map(|((topic, index), target)| {
            let replicas = target.as_ref().map(|ids| ids.iter().map(|id| id.0).collect());
            (topic, ReassignablePartition { partition_index: index.0, replicas })
        });
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: self.timeout_ms(),
            allow_replication_factor_change,
            topics: by_topic(partitions, |name, partitions| ReassignableTopic { name, partitions }),
        };
        let response = self.ask(&request).await?;
        check_error_code(response.error_code, response.error_message.as_ref(), || "reassign".to_owned())?;
        for topic in &response.responses {
            for one in &topic.partitions {
                let what = || format!("reassign {}-{}", topic.name, one.partition_index);
                check_error_code(one.error_code, one.error_message.as_ref(), what)?;
            }
        }
        Ok(())
    }
}
