//! A member of a classic consumer group. It uses the assignor `range`, so it can share a group with Kafka's consumers.

use crate::{Cluster, PartitionKey, Result};
use klamm_client::{
    ClientError, Offsets, check_error_code,
    consumer_protocol::{decode, encode},
};
use klamm_protocol::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, ErrorCode, HeartbeatRequest, JoinGroupRequest,
    LeaveGroupRequest, SyncGroupRequest, consumer_protocol_assignment::TopicPartition,
    join_group_request::JoinGroupRequestProtocol, join_group_response::JoinGroupResponseMember,
    leave_group_request::MemberIdentity, sync_group_request::SyncGroupRequestAssignment,
};
use klamm_types::{BrokerId, Offset, PartitionIndex, Str};
use std::{collections::BTreeMap, time::Duration};

const SESSION_TIMEOUT_MS: i32 = 45_000;
/// A rebalance waits this long for Kafka's consumers (`max.poll.interval.ms`).
const REBALANCE_MAX: Duration = Duration::from_secs(300);
const PROTOCOL_TYPE: &str = "consumer";
const ASSIGNOR: &str = "range";

/// The caller must send heartbeats, and join again after an error for which [`GroupMember::must_join`] is true.
pub struct GroupMember {
    cluster: Cluster,
    group: Str,
    topics: Vec<Str>,
    id: Str,
    generation: i32,
    coordinator: BrokerId,
}

impl GroupMember {
    #[must_use]
    pub fn new(cluster: &Cluster, group: Str, topics: Vec<Str>) -> Self {
        Self {
            cluster: cluster.clone(),
            group,
            topics,
            id: Str::default(),
            generation: -1,
            coordinator: BrokerId(-1),
        }
    }

    #[must_use]
    pub fn must_join(error: &ClientError) -> bool {
        use ErrorCode::{IllegalGeneration, MemberIdRequired, RebalanceInProgress, UnknownMemberId};
        error.is_retriable()
            || matches!(
                error.code(),
                Some(IllegalGeneration | MemberIdRequired | RebalanceInProgress | UnknownMemberId)
            )
    }

    /// Joins the group. Returns the assigned partitions with their committed offsets.
    pub async fn join(&mut self) -> Result<Vec<(PartitionKey, Option<Offset>)>> {
        let deadline = self.cluster.deadline();
        let partitions = loop {
            match self.rebalance().await {
                Err(error) if error.code() == Some(ErrorCode::UnknownMemberId) => self.id = Str::default(),
                Err(error) if Self::must_join(&error) && !error.is_retriable() => {}
                Err(error) if self.cluster.wait_for_retry(deadline, &error).await => {}
                outcome => break outcome?,
            }
        };
        let offsets = self.cluster.client().committed_offsets(&self.group).await?;
        Ok(partitions.into_iter().map(|key| (key.clone(), offsets.get(&key).copied())).collect())
    }

    async fn rebalance(&mut self) -> Result<Vec<PartitionKey>> {
        self.coordinator = self.cluster.coordinator(&self.group).await?;
        let metadata =
            encode(&ConsumerProtocolSubscription { topics: self.topics.clone(), ..Default::default() })?;
        let request = JoinGroupRequest {
            group_id: self.group.clone(),
            session_timeout_ms: SESSION_TIMEOUT_MS,
            rebalance_timeout_ms: SESSION_TIMEOUT_MS,
            member_id: self.id.clone(),
            protocol_type: PROTOCOL_TYPE.into(),
            protocols: vec![JoinGroupRequestProtocol { name: ASSIGNOR.into(), metadata }],
            ..Default::default()
        };
        let response =
            self.cluster.exchange(Some(self.coordinator), &request, i16::MAX, REBALANCE_MAX).await?;
        if !response.member_id.is_empty() {
            self.id = response.member_id;
        }
        self.check(response.error_code, "join")?;
        self.generation = response.generation_id;
        let request = SyncGroupRequest {
            group_id: self.group.clone(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            protocol_type: Some(PROTOCOL_TYPE.into()),
            protocol_name: Some(ASSIGNOR.into()),
            assignments: assign(&self.cluster, &response.members).await?,
            ..Default::default()
        };
        let response =
            self.cluster.exchange(Some(self.coordinator), &request, i16::MAX, REBALANCE_MAX).await?;
        self.check(response.error_code, "join")?;
        let topics = decode::<ConsumerProtocolAssignment>(&response.assignment)?.assigned_partitions;
        let keys = |TopicPartition { topic, partitions }| {
            partitions.into_iter().map(move |index| (topic.clone(), PartitionIndex(index)))
        };
        Ok(topics.into_iter().flat_map(keys).collect())
    }

    pub async fn heartbeat(&self) -> Result<()> {
        let request = HeartbeatRequest {
            group_id: self.group.clone(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            ..Default::default()
        };
        self.check(self.cluster.ask_broker(self.coordinator, &request).await?.error_code, "stay in")
    }

    pub async fn commit(&self, offsets: &Offsets) -> Result<()> {
        self.cluster.commit(self.coordinator, &self.group, (&self.id, self.generation), offsets).await
    }

    pub async fn leave(self) -> Result<()> {
        let members = vec![MemberIdentity { member_id: self.id.clone(), ..Default::default() }];
        let request = LeaveGroupRequest { group_id: self.group.clone(), members, ..Default::default() };
        self.check(self.cluster.ask_broker(self.coordinator, &request).await?.error_code, "leave")
    }

    fn check(&self, code: i16, action: &str) -> Result<()> {
        check_error_code(code, None, || format!("{action} group {}", self.group))
    }
}

/// Divides each topic among its subscribers. Only the leader of the group gets `members`.
async fn assign(
    cluster: &Cluster,
    members: &[JoinGroupResponseMember],
) -> Result<Vec<SyncGroupRequestAssignment>> {
    let mut subscribers: BTreeMap<Str, Vec<usize>> = BTreeMap::new();
    for (slot, member) in members.iter().enumerate() {
        for topic in decode::<ConsumerProtocolSubscription>(&member.metadata)?.topics {
            subscribers.entry(topic).or_default().push(slot);
        }
    }
    let mut assignments = vec![ConsumerProtocolAssignment::default(); members.len()];
    let names: Vec<Str> = subscribers.keys().cloned().collect();
    for found in cluster.metadata(Some(&names)).await?.topics {
        let (topic, count) = (found.name, found.partitions.len());
        let Some(slots) = subscribers.get(&topic) else { continue };
        let start = |rank: usize| (rank * (count / slots.len()) + rank.min(count % slots.len())) as i32;
        for (rank, slot) in slots.iter().enumerate() {
            let partitions = (start(rank)..start(rank + 1)).collect();
            assignments[*slot].assigned_partitions.push(TopicPartition { topic: topic.clone(), partitions });
        }
    }
    let pairs = members.iter().zip(&assignments);
    pairs
        .map(|(member, one)| {
            Ok(SyncGroupRequestAssignment { member_id: member.member_id.clone(), assignment: encode(one)? })
        })
        .collect()
}
