//! The lag of the groups that this broker coordinates, for its metrics. It costs one request to each leader.

use super::{measure_backlogs, observe_groups, shares::share_offsets};
use crate::state::{Broker, RequiredRole};
use futures::future::join_all;
use klamm_client::Backlog;
use klamm_group::TopicOffsets;
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, Mono, Offset, PartitionIndex, Str};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::Mutex;

/// Maximum number of pairs of group and topic.
const SERIES_MAX: usize = 1000;
const GROUP_ID_BYTES_MAX: usize = 255;
/// A slow leader must not make the whole scrape fail.
pub(super) const LEADER_TIMEOUT: Duration = Duration::from_secs(2);
const CACHE_TIME: Duration = Duration::from_secs(1);

/// Topic, partition and committed offset.
type Query = (Str, i32, Offset);

/// The lag of the groups that this broker coordinates.
#[derive(Clone, Debug, Default)]
pub struct GroupLags {
    pub topics: Vec<TopicLag>,
    /// Pairs of group and topic that exceed the limits or whose lag is unknown.
    pub omitted: usize,
}

/// The lag of one group in one topic.
#[derive(Clone, Debug, Default)]
pub struct TopicLag {
    pub group: Str,
    pub topic: Str,
    pub messages: i64,
    pub age: Duration,
    pub expired: i64,
}

/// The last measurement. It limits the work that scrapes can cause.
#[derive(Default)]
pub(crate) struct LagCache(Mutex<Option<(Mono, GroupLags)>>);

impl LagCache {
    pub(crate) async fn get(&self, broker: &Arc<Broker>) -> GroupLags {
        let mut last = self.0.lock().await;
        if let Some((at, lags)) = &*last
            && broker.node.now().since(*at) < CACHE_TIME
        {
            return lags.clone();
        }
        let lags = measure(broker).await;
        *last = Some((broker.node.now(), lags.clone()));
        lags
    }
}

async fn measure(broker: &Arc<Broker>) -> GroupLags {
    let (mut selected, mut total) = (Vec::new(), 0);
    // the records after the start offsets of share groups that are no lag
    let (mut finished, deadline) = (BTreeMap::new(), broker.node.now().plus(LEADER_TIMEOUT));
    for index in broker.groups.partitions() {
        let mut offsets = broker.groups.topic_offsets(index).await;
        for (one, records) in share_offsets(broker, index, deadline).await {
            total += usize::from(one.offsets.is_empty());
            finished.insert((one.group.clone(), one.topic.clone()), records.iter().flatten().sum::<i64>());
            offsets.extend((!one.offsets.is_empty()).then_some(one));
        }
        total += offsets.len();
        selected.extend(offsets);
        apply_limits(&mut selected);
    }
    let requests = by_leader(broker, &selected).into_iter().map(|(leader, (slots, queries))| async move {
        let deadline = broker.node.now().plus(LEADER_TIMEOUT);
        let results = broker.node.world.deadline(deadline, ask_leader(broker, leader, queries)).await;
        slots.into_iter().zip(results.ok().flatten().unwrap_or_default())
    });
    let mut backlogs = vec![Vec::new(); selected.len()];
    for (slot, result) in join_all(requests).await.into_iter().flatten() {
        backlogs[slot].extend(result);
    }
    let expired = count_expired(broker).await;
    // the sum of some partitions would look like a smaller lag
    let complete =
        selected.into_iter().zip(backlogs).filter(|(one, backlogs)| one.offsets.len() == backlogs.len());
    let topics: Vec<_> = complete
        .map(|(TopicOffsets { group, topic, .. }, backlogs)| {
            let finished = finished.get(&(group.clone(), topic.clone())).unwrap_or(&0);
            let messages = (backlogs.iter().map(|backlog| backlog.messages).sum::<i64>() - finished).max(0);
            let age = backlogs.iter().map(|backlog| backlog.age).max().unwrap_or_default();
            let expired = expired.get(&(group.to_string(), topic.to_string())).copied().unwrap_or(0);
            TopicLag { group, topic, messages, age, expired }
        })
        .collect();
    GroupLags { omitted: total - topics.len(), topics }
}

/// The records that have expired unread, by group and topic.
async fn count_expired(broker: &Arc<Broker>) -> BTreeMap<(String, String), i64> {
    let (groups, _) = observe_groups(broker);

    let mut expired = BTreeMap::new();
    for (id, group) in groups {
        for loss in group.trend.iter().flat_map(|trend| &trend.losses) {
            *expired.entry((id.clone(), loss.partition.0.clone())).or_default() += loss.records();
        }
    }
    expired
}

/// Limits the metric series and the queried partitions of one scrape. Groups with members come first.
fn apply_limits(all: &mut Vec<TopicOffsets>) {
    all.sort_by_key(|one| !one.has_members);
    let mut queries = 0;
    all.retain(|one| {
        let fits =
            one.group.len() <= GROUP_ID_BYTES_MAX && queries + one.offsets.len() <= Backlog::QUERIES_MAX;
        queries += if fits { one.offsets.len() } else { 0 };
        fits
    });
    all.truncate(SERIES_MAX);
}

/// The queries for each leader, and their indexes in `all`.
fn by_leader(broker: &Broker, all: &[TopicOffsets]) -> BTreeMap<BrokerId, (Vec<usize>, Vec<Query>)> {
    let image = broker.metadata.image();
    let mut leaders: BTreeMap<_, (Vec<_>, Vec<_>)> = BTreeMap::new();
    for (slot, one) in all.iter().enumerate() {
        let Some(topic) = image.topic(&one.topic) else { continue };
        for &(index, offset) in &one.offsets {
            let Some(partition) = topic.partition(PartitionIndex(index)) else { continue };
            let (slots, queries) = leaders.entry(partition.leader).or_default();
            slots.push(slot);
            queries.push((one.topic.clone(), index, offset));
        }
    }
    leaders
}

pub(super) async fn ask_leader(
    broker: &Broker,
    leader: BrokerId,
    queries: Vec<Query>,
) -> Option<Vec<Result<Backlog, ErrorCode>>> {
    if leader == broker.node.id {
        let local = |(topic, index, offset): Query| {
            (broker.partition_by_name(&topic, PartitionIndex(index), RequiredRole::Leader), offset)
        };
        return Some(measure_backlogs(broker, queries.into_iter().map(local).collect()).await);
    }
    let request = Backlog::request(queries.into_iter());
    let response = broker.links.request(broker, leader, &request, broker.node.now().plus(LEADER_TIMEOUT));
    let response =
        response.await.inspect_err(|error| tracing::debug!(%leader, %error, "the lag of groups is unknown"));
    Some(Backlog::decode(&response.ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_keep_groups_with_members() {
        for (partitions, expected) in [(1, 1000), (50, 200)] {
            let group = |id: &str, has_members| TopicOffsets {
                group: id.into(),
                topic: "t".into(),
                has_members,
                offsets: vec![(0, Offset(0)); partitions],
            };
            let mut all = vec![group("empty", false); 2000];
            all.extend([group(&"x".repeat(256), true), group("busy", true)]);
            apply_limits(&mut all);
            assert_eq!((all.len(), all[0].group.as_str()), (expected, "busy"));
        }
    }
}
