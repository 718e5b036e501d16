//! Reads the assignment and the sizes of all partitions.

use crate::{broker_admin::Admin, error::Error};
use klamm_plan::cluster::{ObservedPlacement, PartitionPlacement};
use klamm_protocol::DescribeLogDirsRequest;
use klamm_types::{BrokerId, PartitionIndex, Str};
use std::{collections::BTreeMap, time::Duration};

pub(super) async fn read(admin: &Admin) -> Result<ObservedPlacement, Error> {
    let mut client = admin.client().await;
    let mut placement =
        ObservedPlacement { reassignments: client.reassignment_count().await?, ..Default::default() };
    if placement.reassignments > 0 {
        return Ok(placement);
    }
    let metadata = client.metadata(None).await?;
    let mut sizes = BTreeMap::<(Str, i32), u64>::new();
    let bytes = |value: i64| u64::try_from(value).unwrap_or_default(); // -1 is unknown
    for id in metadata.brokers.iter().map(|broker| BrokerId(broker.node_id)) {
        let response =
            client.ask_broker(id, &DescribeLogDirsRequest { topics: None }, Duration::ZERO).await?;
        // The operator gives each broker one log directory.
        let Some(directory) = response.results.first() else { continue };
        placement.volumes.insert(id, (bytes(directory.total_bytes), bytes(directory.usable_bytes)));
        for topic in &directory.topics {
            for replica in &topic.partitions {
                let size = sizes.entry((topic.name.clone(), replica.partition_index)).or_default();
                *size = bytes(replica.partition_size).max(*size);
            }
        }
    }
    for topic in &metadata.topics {
        let name = topic.name.clone().unwrap_or_default();
        let with_leader = topic.partitions.iter().filter(|partition| partition.leader_id >= 0);
        placement.partitions.extend(with_leader.map(|partition| PartitionPlacement {
            topic: name.to_string(),
            index: PartitionIndex(partition.partition_index),
            replicas: partition.replica_nodes.iter().copied().map(BrokerId).collect(),
            bytes: sizes.get(&(name.clone(), partition.partition_index)).copied().unwrap_or_default(),
        }));
    }
    Ok(placement)
}
