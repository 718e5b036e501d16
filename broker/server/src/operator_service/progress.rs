//! The facts by which the operator tells a slow change from one that cannot end.

use crate::state::Broker;
use klamm_metadata::{Image, Partition};
use klamm_types::{BrokerId, TopicIdPartition};
use std::{collections::BTreeSet, time::Duration};

/// Number of lost topics that a node names.
const TOPICS_MAX: usize = 10;

/// The operator waits two seconds for the whole answer.
const LOG_THREADS_MAX: Duration = Duration::from_millis(500);

/// Returns the sum of the log end offsets of the replicas outside of the ISR, or 0 if the log threads do not answer.
pub(super) async fn catch_up_position(broker: &Broker) -> u64 {
    let lagging = lagging_replicas(&broker.metadata.image(), broker.node.id);
    if lagging.is_empty() {
        return 0;
    }

    let deadline = broker.node.now().plus(LOG_THREADS_MAX);
    let answers = broker.ask_for_report(|shard| shard.log_bounds());
    let answers = broker.node.world.deadline(deadline, answers).await.unwrap_or_default();

    let logs = answers.into_iter().flatten().filter(|(id, _)| lagging.contains(id));
    logs.map(|(_, bounds)| bounds.end.0.unsigned_abs()).fold(0, u64::wrapping_add)
}

fn lagging_replicas(image: &Image, me: BrokerId) -> BTreeSet<TopicIdPartition> {
    let mut lagging = BTreeSet::new();
    for topic in image.topics() {
        for (partition, state) in topic.indexed() {
            if state.replicas.contains(&me) && !state.isr.contains(&me) {
                lagging.insert(TopicIdPartition { topic: topic.id, partition });
            }
        }
    }
    lagging
}

/// Returns topics with a partition that has a running replica, but no candidate for a clean election, up or down.
pub(super) fn lost_topics(image: &Image) -> Vec<String> {
    let is_lost = |one: &Partition| {
        !one.has_leader()
            && one.isr.is_empty()
            && one.elr.is_empty()
            && one.last_known_elr.is_empty()
            && one.replicas.iter().any(|id| image.broker(*id).is_some_and(|broker| broker.is_active()))
    };

    let lost = image.topics().filter(|topic| topic.partitions.iter().any(|one| is_lost(one)));
    lost.take(TOPICS_MAX).map(|topic| topic.name.to_string()).collect()
}
