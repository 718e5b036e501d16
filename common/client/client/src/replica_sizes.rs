//! The replicas and sizes of all partitions, and the brokers' disks.

use crate::{Client, ClientError};
use klamm_protocol::DescribeLogDirsRequest;
use klamm_types::{BrokerId, PartitionIndex, Str};
use klamm_world::BoxFuture;
use std::{collections::BTreeMap, time::Duration};

#[derive(Debug, Default)]
pub struct ReplicaSizes {
    /// Total and free bytes of each live broker's first log directory.
    pub volumes: BTreeMap<BrokerId, (u64, u64)>,
    /// The replicas of each partition with a leader, and the bytes of the largest one.
    pub partitions: BTreeMap<(Str, PartitionIndex), (Vec<BrokerId>, u64)>,
}

impl Client {
    pub fn replica_sizes(&mut self) -> BoxFuture<'_, Result<ReplicaSizes, ClientError>> {
        Box::pin(async move {
            let (metadata, mut sizes) = (self.metadata(None).await?, ReplicaSizes::default());
            for topic in &metadata.topics {
                for partition in topic.partitions.iter().filter(|partition| partition.leader_id >= 0) {
                    let key =
                        (topic.name.clone().unwrap_or_default(), PartitionIndex(partition.partition_index));
                    sizes
                        .partitions
                        .insert(key, (partition.replica_nodes.iter().copied().map(BrokerId).collect(), 0));
                }
            }
            let bytes = |value: i64| u64::try_from(value).unwrap_or_default(); // -1 is unknown
            for id in metadata.brokers.iter().map(|broker| BrokerId(broker.node_id)) {
                let response =
                    self.ask_broker(id, &DescribeLogDirsRequest { topics: None }, Duration::ZERO).await?;
                let Some(directory) = response.results.first() else { continue };
                sizes.volumes.insert(id, (bytes(directory.total_bytes), bytes(directory.usable_bytes)));
                for topic in &directory.topics {
                    for replica in &topic.partitions {
                        let entry = sizes
                            .partitions
                            .entry((topic.name.clone(), PartitionIndex(replica.partition_index)));
                        entry.and_modify(|(_, size)| *size = bytes(replica.partition_size).max(*size));
                    }
                }
            }
            Ok(sizes)
        })
    }
}
