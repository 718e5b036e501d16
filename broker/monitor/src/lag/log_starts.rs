//! Tells the group coordinators which offsets of their empty groups still point into a log.

use super::{
    Sample,
    leaders::{EARLIEST, ask_leaders},
};
use crate::Host;
use klamm_group::LogStarts;
use klamm_types::{PartitionIndex, TopicIdPartition};
use std::collections::BTreeSet;

/// Leaves out the partitions whose leaders do not answer.
pub async fn log_starts_of_empty_groups(broker: &dyn Host) -> LogStarts {
    let sample = Sample::take(broker, Sample::of).await;
    let image = broker.image();

    let mut ids = BTreeSet::new();
    for commits in sample.commits.iter().filter(|commits| !commits.has_members) {
        let Some(topic) = image.topic(&commits.topic) else { continue };
        for (index, _) in &commits.offsets {
            ids.insert(TopicIdPartition { topic: topic.id, partition: PartitionIndex(*index) });
        }
    }

    let starts = ask_leaders(broker, &Vec::from_iter(ids), EARLIEST).await;
    starts.into_iter().filter_map(|(id, start)| Some((id, start.ok()?))).collect()
}
