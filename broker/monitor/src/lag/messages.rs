//! The lag as the messages that a consumer would get, for Klamm's own metrics.

use super::{
    leaders::{Commit, SCRAPE_TIMEOUT, read_backlogs},
    sample::{Sample, ShareStarts, apply_limit},
};
use crate::Host;
use klamm_client::Backlog;
use klamm_group::TopicOffsets;
use klamm_metadata::Image;
use klamm_types::{Mono, PartitionIndex, Str, TopicIdPartition};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::Mutex;

/// Maximum number of pairs of group and topic.
const SERIES_MAX: usize = 1000;
const CACHE_TIME: Duration = Duration::from_secs(1);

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
pub struct LagCache(Mutex<Option<(Mono, GroupLags)>>);

impl LagCache {
    /// Takes a sample only if the caller has none, and the last measurement is too old.
    pub async fn get(&self, host: &Arc<dyn Host>, sample: Option<&Sample>) -> GroupLags {
        let broker = &**host;
        let mut last = self.0.lock().await;
        if let Some((at, lags)) = &*last
            && broker.now().since(*at) < CACHE_TIME
        {
            return lags.clone();
        }
        let lags = match sample {
            Some(sample) => measure(host, sample).await,
            None => measure(host, &Sample::take(broker, Sample::of).await).await,
        };
        *last = Some((broker.now(), lags.clone()));
        lags
    }
}

async fn measure(host: &Arc<dyn Host>, sample: &Sample) -> GroupLags {
    let broker = &**host;
    let shares = sample.read_share_starts(host, broker.now().plus(SCRAPE_TIMEOUT)).await;
    let selected = select(&sample.commits, &shares);

    let image = broker.image();
    let commits: Vec<_> = selected.iter().filter_map(|(one, _)| commits_of(&image, one)).flatten().collect();
    let backlogs = read_backlogs(broker, &commits).await;

    let lags = selected.into_iter().filter_map(|(one, finished)| sum_lag(&image, one, finished, &backlogs));
    let mut topics: Vec<_> = lags.collect();

    let (groups, _) = super::observe_groups(broker);
    for lag in &mut topics {
        let Some(trend) = groups.get(lag.group.as_str()).and_then(|one| one.trend.as_ref()) else { continue };
        let losses = trend.losses.iter().filter(|loss| loss.partition.0 == lag.topic.as_str());
        lag.expired = losses.map(|loss| loss.records()).sum();
    }
    GroupLags { omitted: sample.commits.len() + shares.len() - topics.len(), topics }
}

/// Limits the series and the queries of one scrape. Groups with members come first. Each result has the number of
/// records after its offsets that a share group has finished.
fn select<'a>(commits: &'a [TopicOffsets], shares: &'a [ShareStarts]) -> Vec<(&'a TopicOffsets, i64)> {
    let shares = shares
        .iter()
        .map(|(one, states)| (one, states.iter().flatten().map(|state| state.finished).sum::<i64>()));
    let mut all: Vec<_> = commits.iter().map(|one| (one, 0)).chain(shares).collect();

    all.retain(|(one, _)| !one.offsets.is_empty());
    all.sort_by_key(|(one, _)| !one.has_members);
    apply_limit(&mut all, Backlog::QUERIES_MAX, |(one, _)| (&one.group, one.offsets.len()));
    all.truncate(SERIES_MAX);
    all
}

fn commits_of(image: &Image, one: &TopicOffsets) -> Option<Vec<Commit>> {
    let topic = image.topic(&one.topic)?.id;
    let id = |index| TopicIdPartition { topic, partition: PartitionIndex(index) };
    Some(one.offsets.iter().map(|(index, offset)| (id(*index), offset.0)).collect())
}

/// `None` if a backlog is unknown, because the sum of the others would look like a smaller lag.
fn sum_lag(
    image: &Image,
    one: &TopicOffsets,
    finished: i64,
    backlogs: &BTreeMap<Commit, Backlog>,
) -> Option<TopicLag> {
    let mut lag = TopicLag { group: one.group.clone(), topic: one.topic.clone(), ..TopicLag::default() };
    for commit in commits_of(image, one)? {
        let backlog = backlogs.get(&commit)?;
        lag.messages += backlog.messages;
        lag.age = lag.age.max(backlog.age);
    }
    Some(TopicLag { messages: (lag.messages - finished).max(0), ..lag })
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::Offset;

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
            let all = select(&all, &[]);
            assert_eq!((all.len(), all[0].0.group.as_str()), (expected, "busy"));
        }
    }
}
