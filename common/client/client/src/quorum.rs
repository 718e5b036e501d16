//! The metadata quorum and its voters (KIP-595, KIP-853).

use crate::{Client, ClientError, admin::no_result, connection::check_error_code};
use klamm_protocol::{
    AddRaftVoterRequest, DescribeConfigsRequest, DescribeQuorumRequest, RemoveRaftVoterRequest,
    add_raft_voter_request::Listener,
    describe_configs_request::DescribeConfigsResource,
    describe_quorum_request::{PartitionData, TopicData},
    describe_quorum_response::ReplicaState,
};
use klamm_types::{BrokerId, DirectoryId, Str};
use klamm_world::BoxFuture;
use std::collections::BTreeMap;

const METADATA_TOPIC: Str = Str::from_static("__cluster_metadata");

/// Resource type of topics in config requests.
const TOPIC: i8 = 2;

/// Members of the metadata quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumInfo {
    pub voters: Vec<QuorumMember>,
    pub observers: Vec<QuorumMember>,
}

/// A member of the metadata quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumMember {
    pub id: BrokerId,
    pub directory: DirectoryId,
    /// Milliseconds since the member last had the whole metadata log, by the leader's clock. `None` if it never had.
    pub behind_millis: Option<u64>,
}

impl Client {
    /// Describes the metadata quorum. Returns `NOT_LEADER_OR_FOLLOWER` while it has no leader.
    pub fn quorum(&mut self) -> BoxFuture<'_, Result<QuorumInfo, ClientError>> {
        Box::pin(async move {
            let partitions = vec![PartitionData { partition_index: 0 }];
            let request =
                DescribeQuorumRequest { topics: vec![TopicData { topic_name: METADATA_TOPIC, partitions }] };
            let response = self.ask(&request).await?;
            let what = || "describe the metadata quorum".to_owned();
            check_error_code(response.error_code, response.error_message.as_ref(), what)?;
            let partition = response.topics.first().and_then(|topic| topic.partitions.first());
            let partition = partition.ok_or_else(|| no_result(what()))?;
            check_error_code(partition.error_code, partition.error_message.as_ref(), what)?;
            // all times are from the leader's clock, and its own entry has the current time
            let leader = partition.current_voters.iter().find(|one| one.replica_id == partition.leader_id);
            let now = leader.map_or(0, |leader| leader.last_caught_up_timestamp);
            let member = |one: &ReplicaState| QuorumMember {
                id: BrokerId(one.replica_id),
                directory: DirectoryId(one.replica_directory_id),
                behind_millis: Some(one.last_caught_up_timestamp)
                    .filter(|at| *at >= 0)
                    .map(|at| u64::try_from(now.saturating_sub(at)).unwrap_or(0)),
            };
            Ok(QuorumInfo {
                voters: partition.current_voters.iter().map(member).collect(),
                observers: partition.observers.iter().map(member).collect(),
            })
        })
    }

    /// Makes an observer a voter. `listener` has the name, host and port of its controller listener. Returns
    /// `DUPLICATE_VOTER` if it already is one, and `INVALID_REQUEST` while another change is in progress.
    pub fn add_voter<'a>(
        &'a mut self,
        id: BrokerId,
        directory: DirectoryId,
        listener: (&'a str, &'a str, u16),
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let (name, host, port) = listener;
            let request = AddRaftVoterRequest {
                cluster_id: None,
                timeout_ms: self.pool.timeout_ms(),
                voter_id: id.0,
                voter_directory_id: directory.0,
                listeners: vec![Listener { name: Str::from(name), host: Str::from(host), port }],
                ack_when_committed: true,
            };
            let response = self.ask(&request).await?;
            check_error_code(response.error_code, response.error_message.as_ref(), || {
                format!("add voter {id}")
            })
        })
    }

    /// Makes a voter an observer. Returns `VOTER_NOT_FOUND` if it is no voter.
    pub fn remove_voter(
        &mut self,
        id: BrokerId,
        directory: DirectoryId,
    ) -> BoxFuture<'_, Result<(), ClientError>> {
        Box::pin(async move {
            let request =
                RemoveRaftVoterRequest { cluster_id: None, voter_id: id.0, voter_directory_id: directory.0 };
            let response = self.ask(&request).await?;
            check_error_code(response.error_code, response.error_message.as_ref(), || {
                format!("remove voter {id}")
            })
        })
    }

    /// Returns the effective value of a setting for each of these topics. Topics that do not exist have no entry.
    pub fn setting_of_topics<'a>(
        &'a mut self,
        topics: &'a [Str],
        key: &'static str,
    ) -> BoxFuture<'a, Result<BTreeMap<Str, String>, ClientError>> {
        Box::pin(async move {
            let resource = |topic: &Str| DescribeConfigsResource {
                resource_type: TOPIC,
                resource_name: topic.clone(),
                configuration_keys: Some(vec![Str::from_static(key)]),
            };
            let request = DescribeConfigsRequest {
                resources: topics.iter().map(resource).collect(),
                ..Default::default()
            };
            let response = self.ask(&request).await?;
            let value = |result: &klamm_protocol::describe_configs_response::DescribeConfigsResult| {
                let config = result.configs.iter().find(|config| config.name.as_str() == key)?;
                Some((result.resource_name.clone(), config.value.as_ref()?.to_string()))
            };
            Ok(response.results.iter().filter_map(value).collect())
        })
    }
}
