//! The progress of a share group.

use crate::{Client, ClientError, Lag, Offsets, admin::no_result, connection::check_error_code};
use klamm_protocol::{
    DescribeShareGroupOffsetsRequest, ErrorCode,
    describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup,
};
use klamm_types::{Offset, PartitionIndex, Str};
use klamm_world::BoxFuture;
use std::{collections::BTreeMap, time::Duration};

/// The progress of a group of any kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupProgress {
    /// The committed offsets, or the start offsets of a share group.
    pub offsets: Offsets,
    pub is_shared: bool,
    /// A share group may have finished records after its start offset. These are the numbers of the others.
    pub unfinished: BTreeMap<(Str, PartitionIndex), i64>,
}

impl Client {
    /// Retries until the timeout.
    pub fn group_progress<'a>(
        &'a mut self,
        group: &'a Str,
    ) -> BoxFuture<'a, Result<GroupProgress, ClientError>> {
        Box::pin(async move {
            match self.committed_offsets(group).await {
                Ok(offsets) if !offsets.is_empty() => {
                    return Ok(GroupProgress { offsets, ..GroupProgress::default() });
                }
                Err(error) if error.code() != Some(ErrorCode::GroupIdNotFound) => return Err(error),
                _ => {}
            }
            let deadline = self.pool.deadline();
            loop {
                match self.request_share_offsets(group).await {
                    Err(ClientError::NotServed { .. }) => return Ok(GroupProgress::default()),
                    Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => {
                        return Ok(GroupProgress::default());
                    }
                    Err(error) if self.pool.wait_for_retry(deadline, &error).await => {}
                    outcome => return outcome,
                }
            }
        })
    }

    async fn request_share_offsets(&mut self, group: &Str) -> Result<GroupProgress, ClientError> {
        let coordinator = self.coordinator(group).await?;
        let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id: group.clone(), topics: None }];
        let response = self
            .ask_broker(coordinator, &DescribeShareGroupOffsetsRequest { groups }, Duration::ZERO)
            .await?;
        let what = || format!("offsets of group {group}");
        let found = response.groups.into_iter().next().ok_or_else(|| no_result(what()))?;
        check_error_code(found.error_code, found.error_message.as_ref(), what)?;
        let mut progress = GroupProgress { is_shared: !found.topics.is_empty(), ..GroupProgress::default() };
        for topic in found.topics {
            for one in topic.partitions {
                check_error_code(one.error_code, one.error_message.as_ref(), what)?;
                let partition = (topic.topic_name.clone(), PartitionIndex(one.partition_index));
                progress
                    .offsets
                    .extend((one.start_offset >= 0).then(|| (partition.clone(), Offset(one.start_offset))));
                progress.unfinished.extend((one.lag >= 0).then_some((partition, one.lag)));
            }
        }
        Ok(progress)
    }

    /// Like [`Client::topic_lags`], without the records that a share group has finished.
    pub fn lags_after<'a>(
        &'a mut self,
        progress: &'a GroupProgress,
    ) -> BoxFuture<'a, Result<Vec<Lag>, ClientError>> {
        Box::pin(async move {
            let mut lags = self.topic_lags(&progress.offsets).await?;
            for lag in &mut lags {
                if let Some(unfinished) = progress.unfinished.get(&(lag.topic.clone(), lag.partition)) {
                    lag.messages = lag.messages.min(*unfinished);
                }
            }
            Ok(lags)
        })
    }
}
