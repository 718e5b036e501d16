//! Consumer groups and their offsets.

use crate::{Client, ClientError, admin::no_result, connection::check_error_code};
use klamm_protocol::{
    FindCoordinatorRequest, ListGroupsRequest, OffsetFetchRequest,
    offset_fetch_request::OffsetFetchRequestGroup,
};
use klamm_types::{BrokerId, Offset, PartitionIndex, Str};
use klamm_world::BoxFuture;
use std::{collections::BTreeMap, time::Duration};

/// Last version of OffsetFetch and OffsetCommit that has topic names instead of ids.
const OFFSETS_BY_NAME: i16 = 9;

/// An existing consumer group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupInfo {
    pub id: Str,
    /// `classic`, `consumer`, `share` or `streams`.
    pub kind: Str,
    /// Kafka's name of the state.
    pub state: Str,
}

/// Committed offsets by topic and partition.
pub type Offsets = BTreeMap<(Str, PartitionIndex), Offset>;

impl Client {
    /// Returns all groups, ordered by id.
    pub fn groups(&mut self) -> BoxFuture<'_, Result<Vec<GroupInfo>, ClientError>> {
        Box::pin(async move {
            let brokers: Vec<_> =
                self.metadata(Some(&[])).await?.brokers.iter().map(|one| BrokerId(one.node_id)).collect();
            let mut groups = Vec::new();
            for broker in brokers {
                let response = self.ask_broker(broker, &ListGroupsRequest::default(), Duration::ZERO).await?;
                check_error_code(response.error_code, None, || format!("groups of broker {broker}"))?;
                groups.extend(response.groups.into_iter().map(|one| GroupInfo {
                    id: one.group_id,
                    kind: one.group_type,
                    state: one.group_state,
                }));
            }
            groups.sort_by(|a, b| a.id.cmp(&b.id));
            Ok(groups)
        })
    }

    /// Returns the state of a group and the number of its members.
    pub fn group_size<'a>(&'a mut self, group: &'a Str) -> BoxFuture<'a, Result<(Str, usize), ClientError>> {
        Box::pin(async move {
            let found = self.describe_group(group).await?;
            Ok((found.state, found.members.len()))
        })
    }

    /// Retries until the timeout.
    pub fn committed_offsets<'a>(
        &'a mut self,
        group: &'a Str,
    ) -> BoxFuture<'a, Result<Offsets, ClientError>> {
        Box::pin(async move {
            let deadline = self.pool.deadline();
            loop {
                match self.request_offsets(group).await {
                    Err(error) if self.pool.wait_for_retry(deadline, &error).await => {}
                    outcome => return outcome,
                }
            }
        })
    }

    async fn request_offsets(&mut self, group: &Str) -> Result<Offsets, ClientError> {
        let coordinator = self.coordinator(group).await?;
        let request = OffsetFetchRequest {
            groups: vec![OffsetFetchRequestGroup {
                group_id: group.clone(),
                topics: None,
                ..Default::default()
            }],
            ..Default::default()
        };
        let response =
            self.ask_broker_with_max_version(coordinator, &request, OFFSETS_BY_NAME, Duration::ZERO).await?;
        let what = || format!("offsets of group {group}");
        let found = response.groups.into_iter().next().ok_or_else(|| no_result(what()))?;
        check_error_code(found.error_code, None, what)?;
        let mut offsets = Offsets::new();
        for topic in found.topics {
            for one in topic.partitions.iter().filter(|one| one.committed_offset >= 0) {
                let partition = PartitionIndex(one.partition_index);
                offsets.insert((topic.name.clone(), partition), Offset(one.committed_offset));
            }
        }
        Ok(offsets)
    }

    /// Retries until the timeout while the group has no coordinator.
    pub fn coordinator<'a>(&'a mut self, group: &'a Str) -> BoxFuture<'a, Result<BrokerId, ClientError>> {
        Box::pin(async move {
            let deadline = self.pool.deadline();
            let request =
                FindCoordinatorRequest { coordinator_keys: vec![group.clone()], ..Default::default() };
            loop {
                let response = self.ask(&request).await?;
                let what = || format!("the coordinator of group {group}");
                let found = response.coordinators.first().ok_or_else(|| no_result(what()))?;
                match check_error_code(found.error_code, found.error_message.as_ref(), what) {
                    Ok(()) => return Ok(BrokerId(found.node_id)),
                    Err(error) if self.pool.wait_for_retry(deadline, &error).await => {}
                    Err(error) => return Err(error),
                }
            }
        })
    }
}
