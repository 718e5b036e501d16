//! The commits of the groups that this broker coordinates.

use crate::Host;
use futures::future::join_all;
use klamm_group::{GroupCoordinator, GroupSnapshot, SharedTopic, TopicOffsets};
use klamm_share::{Discards, Operation};
use klamm_types::{Mono, Offset, PartitionIndex, Str, TopicId, TopicIdPartition};
use std::sync::Arc;

const GROUP_ID_BYTES_MAX: usize = 255;

/// The start offsets of a share group in a topic, each with the rest of its state. It has neither if a share
/// coordinator does not answer in time.
pub(super) type ShareStarts = (TopicOffsets, Option<Vec<ShareSummary>>);

#[derive(Clone, Default)]
pub(super) struct ShareSummary {
    /// The number of finished records after the start offset.
    pub finished: i64,
    pub discards: Discards,
}

pub type ReadSample = fn(&GroupCoordinator) -> Sample;

#[derive(Default)]
pub struct Sample {
    pub(super) members: Vec<(Str, usize)>,
    pub(super) commits: Vec<TopicOffsets>,
    shared: Vec<SharedTopic>,
    /// Only from [`Sample::with_snapshots`], because assignments have to be decoded for them.
    pub(super) snapshots: Vec<GroupSnapshot>,
    /// A coordinator has stopped, or has given no snapshots because it is loading.
    pub(super) is_partial: bool,
}

impl Sample {
    pub(crate) fn of(coordinator: &GroupCoordinator) -> Self {
        Self {
            members: coordinator.member_counts(),
            commits: coordinator.topic_offsets(),
            shared: coordinator.shared_topics(),
            ..Self::default()
        }
    }

    pub(super) fn with_snapshots(coordinator: &GroupCoordinator) -> Self {
        let snapshots = coordinator.snapshots();
        Self {
            is_partial: snapshots.is_none(),
            snapshots: snapshots.unwrap_or_default(),
            ..Self::of(coordinator)
        }
    }

    /// Joins the samples that `read` takes of each coordinator.
    pub(crate) async fn take(broker: &dyn Host, read: ReadSample) -> Self {
        let mut all = Self::default();
        for index in broker.group_coordinators() {
            let one = broker.sample_groups(index, read).await;
            let one = one.unwrap_or(Self { is_partial: true, ..Self::default() });

            all.members.extend(one.members);
            all.commits.extend(one.commits);
            all.shared.extend(one.shared);
            all.snapshots.extend(one.snapshots);
            all.is_partial |= one.is_partial;
        }
        all
    }

    /// Share groups have their offsets with the share coordinators, which may be other brokers.
    pub(super) async fn read_share_starts(&self, host: &Arc<dyn Host>, deadline: Mono) -> Vec<ShareStarts> {
        let mut requests = Vec::new();
        for topic in &self.shared {
            requests.push(start_offsets(host, topic.clone(), deadline));
        }
        join_all(requests).await
    }
}

async fn start_offsets(host: &Arc<dyn Host>, topic: SharedTopic, deadline: Mono) -> ShareStarts {
    let SharedTopic { group, topic, has_members, partitions } = topic;
    let id = |(topic, index): &(_, i32)| TopicIdPartition {
        topic: TopicId(*topic),
        partition: PartitionIndex(*index),
    };
    let items = partitions.iter().map(|partition| (id(partition), Operation::Summarize)).collect();
    let states: Result<Vec<_>, _> =
        Arc::clone(host).ask_share_states(group.clone(), items, deadline).await.into_iter().collect();
    let is_known = states.is_ok();
    let mut offsets = Vec::new();
    let mut summaries = Vec::new();
    for ((_, index), state) in partitions.into_iter().zip(states.unwrap_or_default()) {
        if state.progress.start != Offset::NONE {
            offsets.push((index, state.progress.start));
            let finished = i64::from(state.progress.finished.max(0));
            summaries.push(ShareSummary { finished, discards: state.progress.discards });
        }
    }
    (TopicOffsets { group, topic, has_members, offsets }, is_known.then_some(summaries))
}

/// Keeps the first items that fit, and returns the size of the others. `measure` returns an item's group id and size.
pub(super) fn apply_limit<T>(items: &mut Vec<T>, mut room: usize, measure: fn(&T) -> (&Str, usize)) -> usize {
    let mut omitted = 0;
    items.retain(|item| {
        let (group, size) = measure(item);
        let fits = group.len() <= GROUP_ID_BYTES_MAX && size <= room;
        if fits {
            room -= size;
        } else {
            omitted += size;
        }
        fits
    });
    omitted
}
