//! Brokers, their disks, and the metadata quorum.

use crate::{Broker, Cluster, PartitionKey, Result, no_result};
use klamm_client::{ClientError, check_error_code};
use klamm_protocol::{
    DescribeClusterRequest, DescribeLogDirsRequest, DescribeQuorumRequest, ErrorCode,
    describe_log_dirs_response::DescribeLogDirsResult,
    describe_quorum_request::{PartitionData, TopicData},
    describe_quorum_response::ReplicaState,
};
use klamm_types::{BrokerId, Offset, PartitionIndex, Str};
use klamm_world::BoxFuture;
use std::{collections::BTreeMap, time::Duration};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// The active controller.
    pub leader: BrokerId,
    pub epoch: i32,
    pub high_watermark: Offset,
    /// The voters and then the observers, each ordered by id.
    pub members: Vec<QuorumReplica>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumReplica {
    pub id: BrokerId,
    pub is_voter: bool,
    pub end: Offset,
    /// Number of records that the leader has and this replica has not.
    pub lag: i64,
    /// Time since it last had the whole log. `None` if this leader has never seen it so.
    pub behind: Option<Duration>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDir {
    pub broker: BrokerId,
    pub path: Str,
    pub error: Option<ErrorCode>,
    pub total_bytes: Option<u64>,
    pub free_bytes: Option<u64>,
    /// The size of each replica.
    pub replicas: BTreeMap<PartitionKey, u64>,
}

impl Cluster {
    /// Returns the registered brokers, ordered by id. Kafka before 4.0 leaves out the fenced ones.
    pub fn brokers(&self) -> BoxFuture<'_, Result<Vec<Broker>>> {
        Box::pin(async move {
            let request = DescribeClusterRequest { include_fenced_brokers: true, ..Default::default() };
            let response = match self.ask(&request).await {
                Err(ClientError::Encode { .. } | ClientError::NotServed { .. }) => {
                    return Ok(self.metadata(Some(&[])).await?.brokers);
                }
                response => response?,
            };
            check_error_code(response.error_code, response.error_message.as_ref(), || {
                "list brokers".to_owned()
            })?;
            let brokers = response.brokers.into_iter().map(|one| Broker {
                id: BrokerId(one.broker_id),
                host: one.host,
                port: one.port as u16,
                rack: one.rack,
                fenced: one.is_fenced,
            });
            let mut brokers: Vec<Broker> = brokers.collect();
            brokers.sort_by_key(|broker| broker.id);
            Ok(brokers)
        })
    }

    /// Fails with a retriable error while the quorum has no leader.
    pub fn quorum(&self) -> BoxFuture<'_, Result<Quorum>> {
        Box::pin(async move {
            let topic_name = Str::from_static("__cluster_metadata");
            let topics =
                vec![TopicData { topic_name, partitions: vec![PartitionData { partition_index: 0 }] }];
            let response = self.ask(&DescribeQuorumRequest { topics }).await?;
            let what = || "describe the metadata quorum".to_owned();
            check_error_code(response.error_code, response.error_message.as_ref(), what)?;
            let found = response.topics.first().and_then(|topic| topic.partitions.first());
            let found = found.ok_or_else(|| no_result(what()))?;
            check_error_code(found.error_code, found.error_message.as_ref(), what)?;
            // All times are from the leader's clock, and its own entry has the current time.
            let leader = found.current_voters.iter().find(|one| one.replica_id == found.leader_id);
            let (now, end) = leader.map_or((0, 0), |one| (one.last_caught_up_timestamp, one.log_end_offset));
            let member = |one: &ReplicaState, is_voter| QuorumReplica {
                id: BrokerId(one.replica_id),
                is_voter,
                end: Offset(one.log_end_offset),
                lag: end.saturating_sub(one.log_end_offset.max(0)).max(0),
                behind: Some(one.last_caught_up_timestamp)
                    .filter(|at| *at >= 0)
                    .map(|at| Duration::from_millis(u64::try_from(now.saturating_sub(at)).unwrap_or(0))),
            };
            let voters = found.current_voters.iter().map(|one| member(one, true));
            let mut members: Vec<_> =
                voters.chain(found.observers.iter().map(|one| member(one, false))).collect();
            members.sort_by_key(|member| (!member.is_voter, member.id));
            let (leader, high_watermark) = (BrokerId(found.leader_id), Offset(found.high_watermark));
            Ok(Quorum { leader, epoch: found.leader_epoch, high_watermark, members })
        })
    }

    /// Leaves out the brokers that do not answer.
    pub fn log_dirs(&self) -> BoxFuture<'_, Result<Vec<LogDir>>> {
        Box::pin(async move {
            let mut directories = Vec::new();
            for (broker, response) in self.ask_all(&DescribeLogDirsRequest { topics: None }).await? {
                let response = match response {
                    Err(error) if error.is_retriable() => continue,
                    response => response?,
                };
                check_error_code(response.error_code, None, || {
                    format!("log directories of broker {broker}")
                })?;
                directories.extend(response.results.into_iter().map(|found| log_dir(broker, found)));
            }
            Ok(directories)
        })
    }
}

fn log_dir(broker: BrokerId, found: DescribeLogDirsResult) -> LogDir {
    let bytes = |value: i64| u64::try_from(value).ok(); // -1 is unknown
    let mut replicas = BTreeMap::new();
    for topic in found.topics {
        replicas.extend(topic.partitions.iter().filter(|one| !one.is_future_key).map(|one| {
            (
                (topic.name.clone(), PartitionIndex(one.partition_index)),
                bytes(one.partition_size).unwrap_or(0),
            )
        }));
    }
    LogDir {
        broker,
        path: found.log_dir,
        error: check_error_code(found.error_code, None, String::new).err().and_then(|error| error.code()),
        total_bytes: bytes(found.total_bytes),
        free_bytes: bytes(found.usable_bytes),
        replicas,
    }
}
