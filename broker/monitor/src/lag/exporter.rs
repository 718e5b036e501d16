//! The offsets and the lag of the groups that this broker coordinates, as kafka_exporter computes them.
//!
//! That lag is the high watermark minus the committed offset. Unlike `klamm_group_lag_messages` it includes transaction
//! markers and expired records, and users have set their thresholds by it.

use super::{
    leaders::{Ends, high_watermarks},
    sample::{Sample, apply_limit},
};
use crate::Host;
use klamm_group::TopicOffsets;
use klamm_metadata::Topic;
use klamm_types::{Str, TopicIdPartition};
use std::collections::BTreeMap;

/// Any client can create groups, so their series have limits. They apply to each broker.
const GROUPS_MAX: usize = 10_000;
const GROUP_PARTITIONS_MAX: usize = 50_000;

/// The offset and the lag of a partition without a commit, in a topic in which the group has other commits.
const NO_COMMIT: i64 = -1;

#[derive(Default)]
pub(crate) struct GroupRows {
    pub members: Vec<(Str, usize)>,
    pub topics: Vec<GroupTopicRow>,
    /// The groups, and the pairs of group and partition, that exceed the limits.
    pub over_limit: usize,
}

pub(crate) struct GroupTopicRow {
    pub group: Str,
    pub topic: Str,
    /// All partitions of the topic, in their order.
    pub partitions: Vec<GroupPosition>,
}

pub(crate) struct GroupPosition {
    pub offset: i64,
    /// `None` if no leader has reported the high watermark.
    pub lag: Option<i64>,
}

impl GroupTopicRow {
    fn new(commits: &TopicOffsets, topic: &Topic, ends: &Ends) -> Self {
        let offsets = BTreeMap::from_iter(commits.offsets.iter().copied());
        let partitions = topic.indexed().map(|(partition, _)| {
            let offset = offsets.get(&partition.0);
            let end = ends.get(&TopicIdPartition { topic: topic.id, partition }).and_then(|end| end.ok());

            GroupPosition {
                offset: offset.map_or(NO_COMMIT, |offset| offset.0),
                lag: end.map(|end| offset.map_or(NO_COMMIT, |offset| end.0.saturating_sub(offset.0))),
            }
        });
        Self { group: commits.group.clone(), topic: commits.topic.clone(), partitions: partitions.collect() }
    }

    /// `None` if a part is unknown, because the sum of the rest would look like a smaller lag.
    pub fn lag_sum(&self) -> Option<f64> {
        let committed = self.partitions.iter().filter(|one| one.offset != NO_COMMIT);
        committed.map(|one| Some(one.lag? as f64)).sum()
    }
}

/// There are no rows without a sample.
pub(crate) async fn measure(broker: &dyn Host, sample: Option<&Sample>) -> GroupRows {
    let Some(sample) = sample else { return GroupRows::default() };
    let image = broker.image();
    let mut members = sample.members.clone();
    let mut commits: Vec<_> =
        sample.commits.iter().filter_map(|one| Some((one, image.topic(&one.topic)?))).collect();

    // Groups with members come first.
    members.sort_by_key(|(_, members)| *members == 0);
    commits.sort_by_key(|(one, _)| !one.has_members);
    let over_limit = apply_limit(&mut members, GROUPS_MAX, |(group, _)| (group, 1))
        + apply_limit(&mut commits, GROUP_PARTITIONS_MAX, |(one, all)| (&one.group, all.partitions.len()));

    let mut ids = Vec::new();
    for (_, topic) in &commits {
        ids.extend(topic.indexed().map(|(partition, _)| TopicIdPartition { topic: topic.id, partition }));
    }
    ids.sort_unstable();
    ids.dedup();

    let ends = high_watermarks(broker, &ids).await;
    let topics = commits.into_iter().map(|(one, topic)| GroupTopicRow::new(one, topic, &ends)).collect();
    GroupRows { members, topics, over_limit }
}
