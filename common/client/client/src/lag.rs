//! The lag of a consumer group, with two requests for each leader.

use crate::{
    Backlog, Client, ClientError, Offsets, admin::no_result, backlog::list_offsets,
    connection::check_error_code,
};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, Offset, PartitionIndex, Str};
use klamm_world::BoxFuture;
use std::{collections::BTreeMap, time::Duration};

/// The timestamp with which ListOffsets returns the high watermark.
const LATEST: i64 = -1;

/// Lag of a group in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lag {
    pub topic: Str,
    pub partition: PartitionIndex,
    /// `NONE` if the group has no offset. The lag then counts from the start of the log.
    pub committed: Offset,
    /// End offset of the partition.
    pub end: Offset,
    pub messages: i64,
    /// Time since the first of these messages was appended. `None` if the leader does not support [`Backlog`].
    pub age: Option<Duration>,
}

impl Client {
    /// Returns the lag in the partitions for which the group has committed an offset, or has a start offset.
    pub fn group_lags<'a>(&'a mut self, group: &'a Str) -> BoxFuture<'a, Result<Vec<Lag>, ClientError>> {
        Box::pin(async move {
            let progress = self.group_progress(group).await?;
            let mut lags = self.lags_after(&progress).await?;
            lags.retain(|lag| lag.committed != Offset::NONE);
            Ok(lags)
        })
    }

    /// Returns the lag in all partitions of the topics in `offsets`, ordered by topic and partition. Retries until the timeout.
    pub fn topic_lags<'a>(
        &'a mut self,
        offsets: &'a Offsets,
    ) -> BoxFuture<'a, Result<Vec<Lag>, ClientError>> {
        Box::pin(async move {
            let deadline = self.pool.deadline();
            loop {
                match self.request_lags(offsets).await {
                    Err(error) if self.pool.wait_for_retry(deadline, &error).await => {}
                    outcome => return outcome,
                }
            }
        })
    }

    async fn request_lags(&mut self, offsets: &Offsets) -> Result<Vec<Lag>, ClientError> {
        let mut names: Vec<Str> = offsets.keys().map(|(topic, _)| topic.clone()).collect();
        names.dedup();
        let mut by_leader: BTreeMap<BrokerId, Vec<_>> = BTreeMap::new();
        for topic in self.metadata(Some(&names)).await?.topics {
            let name = topic.name.unwrap_or_default();
            check_error_code(topic.error_code, None, || format!("the leaders of {name}"))?;
            for one in topic.partitions {
                let index = one.partition_index;
                if one.leader_id < 0 {
                    return Err(refused(&name, index, ErrorCode::LeaderNotAvailable));
                }
                let offset = *offsets.get(&(name.clone(), PartitionIndex(index))).unwrap_or(&Offset::NONE);
                by_leader.entry(BrokerId(one.leader_id)).or_default().push((name.clone(), index, offset));
            }
        }
        let mut lags = Vec::new();
        for (leader, queries) in by_leader {
            for queries in queries.chunks(Backlog::QUERIES_MAX) {
                lags.extend(self.lags_at(leader, queries).await?);
            }
        }
        lags.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
        Ok(lags)
    }

    async fn lags_at(
        &mut self,
        leader: BrokerId,
        queries: &[(Str, i32, Offset)],
    ) -> Result<Vec<Lag>, ClientError> {
        let request = Backlog::request(queries.iter().cloned());
        let mut backlogs =
            Backlog::decode(&self.ask_broker(leader, &request, Duration::ZERO).await?).into_iter();
        let request = list_offsets(queries.iter().map(|(topic, index, _)| (topic.clone(), *index, LATEST)));
        let mut ends = BTreeMap::new();
        for topic in self.ask_broker(leader, &request, Duration::ZERO).await?.topics {
            for one in topic.partitions {
                check_error_code(one.error_code, None, || subject(&topic.name, one.partition_index))?;
                ends.insert((topic.name.clone(), one.partition_index), Offset(one.offset));
            }
        }
        let lag = |(topic, index, committed): (Str, i32, Offset)| {
            let found = ends.remove(&(topic.clone(), index)).zip(backlogs.next());
            let (end, backlog) = found.ok_or_else(|| no_result(subject(&topic, index)))?;
            let (messages, age) = match backlog {
                Ok(backlog) => (backlog.messages, Some(backlog.age)),
                Err(ErrorCode::UnsupportedVersion) => ((end.0 - committed.0.max(0)).max(0), None),
                Err(code) => return Err(refused(&topic, index, code)),
            };
            Ok(Lag { topic, partition: PartitionIndex(index), committed, end, messages, age })
        };
        queries.iter().cloned().map(lag).collect()
    }
}

fn subject(topic: &str, partition: i32) -> String {
    format!("the lag in {topic}-{partition}")
}

fn refused(topic: &str, partition: i32, code: ErrorCode) -> ClientError {
    ClientError::Refused { what: subject(topic, partition), code, message: None }
}
