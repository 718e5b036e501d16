//! The state of the partitions, from one walk through the metadata.

use klamm_metadata::{Image, Partition};
use klamm_types::{BrokerId, Str, TopicIdPartition};
use std::collections::BTreeSet;

#[derive(Default)]
pub struct PartitionReport {
    pub cluster: PartitionCounts,
    pub led: PartitionCounts,
    /// The number of replicas on this broker.
    pub hosted: u64,
    /// Those of them outside of the ISR.
    pub lagging: Vec<TopicIdPartition>,
    /// The number of lagging replicas for which readiness waits.
    pub unready: u64,
    /// Topics with a partition that has a running replica, but no candidate for a clean election, up or down.
    pub lost_topics: Vec<Str>,
}

#[derive(Clone, Copy, Default)]
pub struct PartitionCounts {
    pub total: u64,
    pub offline: u64,
    pub reassigning: u64,
    pub under_replicated: u64,
    pub with_replica_out_of_sync: u64,
    pub without_preferred_leader: u64,
}

impl PartitionCounts {
    fn add(&mut self, partition: &Partition) {
        self.total += 1;
        self.offline += u64::from(!partition.has_leader());
        self.reassigning += u64::from(partition.is_reassigned());
        self.under_replicated += u64::from(partition.is_under_replicated());
        self.with_replica_out_of_sync += u64::from(partition.has_replica_out_of_sync());
        self.without_preferred_leader += u64::from(partition.replicas.first() != Some(&partition.leader));
    }
}

impl PartitionReport {
    pub fn new(image: &Image, me: BrokerId, damaged: &BTreeSet<TopicIdPartition>) -> Self {
        let mut report = Self::default();
        for topic in image.topics() {
            for (partition, state) in topic.indexed() {
                report.cluster.add(state);
                if is_lost(image, state) && report.lost_topics.last() != Some(&topic.name) {
                    report.lost_topics.push(topic.name.clone());
                }
                if !state.replicas.contains(&me) {
                    continue;
                }

                report.hosted += 1;
                if state.leader == me {
                    report.led.add(state);
                }
                if !state.isr.contains(&me) {
                    // A moving replica does not count for the safety of its partition. A damaged one may stay out
                    // until a person acts, and clients must reach the other partitions meanwhile.
                    let id = TopicIdPartition { topic: topic.id, partition };
                    let is_moving = state.adding.contains(&me) || state.removing.contains(&me);
                    report.unready += u64::from(!is_moving && !damaged.contains(&id));
                    report.lagging.push(id);
                }
            }
        }
        report
    }
}

fn is_lost(image: &Image, partition: &Partition) -> bool {
    !partition.has_leader()
        && partition.isr.is_empty()
        && partition.elr.is_empty()
        && partition.last_known_elr.is_empty()
        && partition.replicas.iter().any(|id| image.broker(*id).is_some_and(|broker| broker.is_active()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_metadata::Record;
    use klamm_protocol::{PartitionRecord, TopicRecord};

    #[test]
    fn moving_and_damaged_replicas_count_only_where_they_matter() {
        // under-replicated, with a replica out of sync, and unready on broker 3
        for (isr, adding_replicas, expected) in [
            (vec![1, 2, 3], vec![], (0, 0, 0)),
            (vec![1, 2], vec![], (1, 1, 1)),
            (vec![1, 2], vec![3], (0, 1, 0)),
            (vec![1], vec![3], (1, 1, 0)),
        ] {
            let topic = TopicRecord { name: "t".into(), ..Default::default() };
            let replicas = vec![1, 2, 3];
            let partition = PartitionRecord {
                partition_id: 0,
                replicas,
                isr,
                adding_replicas,
                leader: 1,
                ..Default::default()
            };
            let records = [Record::Topic(topic), Record::Partition(partition)];
            let (image, _) = Image::default().apply(&records, Default::default()).unwrap();

            let PartitionReport { cluster, unready, lagging, .. } =
                PartitionReport::new(&image, BrokerId(3), &BTreeSet::new());
            assert_eq!((cluster.under_replicated, cluster.with_replica_out_of_sync, unready), expected);

            let damaged = BTreeSet::from_iter(lagging);
            assert_eq!(PartitionReport::new(&image, BrokerId(3), &damaged).unready, 0);
        }
    }
}
