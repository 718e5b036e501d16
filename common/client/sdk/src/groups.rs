//! Groups of all types: their list, their lag and their deletion.

use crate::{Cluster, PartitionKey, Result, leaders::Question, no_result};
use futures::future::join_all;
use klamm_client::{Backlog, GroupInfo, GroupProgress, Lag, Offsets, Position, check_error_code};
use klamm_protocol::{
    DeleteGroupsRequest, ListGroupsRequest, ListGroupsResponse, ListOffsetsRequest, ListOffsetsResponse,
};
use klamm_types::{BrokerId, PartitionIndex, Str};
use klamm_world::BoxFuture;
use std::{collections::BTreeMap, time::Duration};

/// The offsets of this many groups are read at the same time.
const PARALLEL_GROUPS: usize = 8;

/// The lag in the partitions for which a group has an offset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupLag {
    pub partitions: Vec<Lag>,
    /// The partitions whose leader does not answer.
    pub unknown: Vec<PartitionKey>,
}

impl GroupLag {
    #[must_use]
    pub fn messages(&self) -> i64 {
        self.partitions.iter().map(|lag| lag.messages).sum()
    }

    /// The age of the oldest unread record. Apache Kafka does not tell it.
    #[must_use]
    pub fn age(&self) -> Option<Duration> {
        self.partitions.iter().try_fold(Duration::ZERO, |oldest, lag| Some(oldest.max(lag.age?)))
    }
}

struct Backlogs<'a>(&'a Offsets);

impl Question for Backlogs<'_> {
    type Request = ListOffsetsRequest;
    type Answer = Option<Backlog>;
    const WHAT: &'static str = "the lag in";

    fn request(&self, partitions: &[PartitionKey]) -> ListOffsetsRequest {
        Backlog::request(partitions.iter().map(|key| (key.0.clone(), key.1.0, self.0[key])))
    }

    fn answers(response: ListOffsetsResponse) -> Vec<(PartitionKey, i16, Option<Backlog>)> {
        let mut backlogs = Backlog::decode(&response).into_iter();
        let mut answers = Vec::new();
        for topic in response.topics {
            answers.extend(topic.partitions.iter().zip(&mut backlogs).map(|(one, backlog)| {
                ((topic.name.clone(), PartitionIndex(one.partition_index)), one.error_code, backlog.ok())
            }));
        }
        answers
    }
}

impl Cluster {
    /// Returns the groups of the brokers that answer, ordered by id.
    pub fn groups(&self) -> BoxFuture<'_, Result<Vec<GroupInfo>>> {
        Box::pin(async move { Ok(self.groups_and_silent_brokers().await?.0) })
    }

    /// Also returns the brokers whose groups are missing in the list.
    pub fn groups_and_silent_brokers(&self) -> BoxFuture<'_, Result<(Vec<GroupInfo>, Vec<BrokerId>)>> {
        Box::pin(async move {
            let (mut groups, mut silent) = (Vec::new(), Vec::new());
            for (broker, response) in self.ask_all(&ListGroupsRequest::default()).await? {
                match response.and_then(|response| listed(broker, response)) {
                    Err(error) if error.is_retriable() => silent.push(broker),
                    found => groups.extend(found?),
                }
            }
            groups.sort_by(|a, b| a.id.cmp(&b.id));
            Ok((groups, silent))
        })
    }

    /// Returns `None` if there is no such group. Retries until the timeout.
    pub fn group<'a>(&'a self, group: &'a Str) -> BoxFuture<'a, Result<Option<GroupInfo>>> {
        Box::pin(async move {
            let deadline = self.deadline();
            loop {
                let coordinator = self.client().coordinator(group).await?;
                let response = self.ask_broker(coordinator, &ListGroupsRequest::default()).await;
                match response.and_then(|response| listed(coordinator, response)) {
                    Err(error) if self.wait_for_retry(deadline, &error).await => {}
                    found => return Ok(found?.into_iter().find(|one| one.id == *group)),
                }
            }
        })
    }

    /// Does not wait for partitions without a leader.
    pub fn lags<'a>(&'a self, groups: &'a [Str]) -> BoxFuture<'a, Result<BTreeMap<Str, Result<GroupLag>>>> {
        Box::pin(async move {
            let mut progresses = Vec::new();
            for groups in groups.chunks(PARALLEL_GROUPS) {
                let mut calls = Vec::new();
                for group in groups {
                    calls.push(async move { (group.clone(), self.client().group_progress(group).await) });
                }
                progresses.extend(join_all(calls).await);
            }
            let mut partitions = Vec::new();
            for (_, progress) in &progresses {
                partitions.extend(progress.iter().flat_map(|progress| progress.offsets.keys().cloned()));
            }
            let ends = self.ask_available_leaders(&self.list_offsets(Position::End), &partitions).await?;
            let mut lags = BTreeMap::new();
            for (group, progress) in progresses {
                let lag = match progress {
                    Ok(progress) => self.lag(&progress, &ends).await,
                    Err(error) => Err(error),
                };
                lags.insert(group, lag);
            }
            Ok(lags)
        })
    }

    async fn lag(&self, progress: &GroupProgress, ends: &Offsets) -> Result<GroupLag> {
        let offsets = &progress.offsets;
        let is_behind = |key: &&PartitionKey| ends.get(*key).is_some_and(|end| offsets[*key] < *end);
        let behind: Vec<PartitionKey> = offsets.keys().filter(is_behind).cloned().collect();
        let backlogs = self.ask_available_leaders(&Backlogs(offsets), &behind).await?;
        let mut lag = GroupLag::default();
        for (key, &committed) in offsets {
            let Some(&end) = ends.get(key) else {
                lag.unknown.push(key.clone());
                continue;
            };
            let (messages, age) = match backlogs.get(key) {
                Some(Some(backlog)) => (backlog.messages, Some(backlog.age)),
                _ if committed >= end => (0, Some(Duration::ZERO)),
                _ => (end.0 - committed.0, None),
            };
            let messages = messages.min(*progress.unfinished.get(key).unwrap_or(&i64::MAX));
            lag.partitions.push(Lag {
                topic: key.0.clone(),
                partition: key.1,
                committed,
                end,
                messages,
                age,
            });
        }
        Ok(lag)
    }

    /// Deletes a group with its offsets. Error codes include `GROUP_ID_NOT_FOUND` and `NON_EMPTY_GROUP`.
    pub fn delete_group<'a>(&'a self, group: &'a Str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let request = DeleteGroupsRequest { groups_names: vec![group.clone()] };
            let deadline = self.deadline();
            loop {
                let response = self.ask_broker(self.reach_coordinator(group).await?, &request).await?;
                let what = || format!("delete group {group}");
                let result = response.results.first().ok_or_else(|| no_result(what()))?;
                match check_error_code(result.error_code, result.error_message.as_ref(), what) {
                    Err(error) if self.wait_for_retry(deadline, &error).await => {}
                    outcome => return outcome,
                }
            }
        })
    }

    /// Returns a coordinator that answers, for a request that cannot be repeated. Retries until the timeout.
    pub(crate) async fn reach_coordinator(&self, group: &Str) -> Result<BrokerId> {
        let deadline = self.deadline();
        loop {
            let coordinator = self.client().coordinator(group).await?;
            match self.pool.probe(coordinator).await {
                Err(error) if self.wait_for_retry(deadline, &error).await => {}
                outcome => return outcome.map(|()| coordinator),
            }
        }
    }
}

fn listed(broker: BrokerId, response: ListGroupsResponse) -> Result<Vec<GroupInfo>> {
    check_error_code(response.error_code, None, || format!("groups of broker {broker}"))?;
    let groups = response.groups.into_iter();
    Ok(groups
        .map(|one| GroupInfo { id: one.group_id, kind: one.group_type, state: one.group_state })
        .collect())
}
