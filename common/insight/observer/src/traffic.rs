//! One reading of the traffic of all brokers.

use crate::{brokers, now};
use futures::future::join_all;
use klamm_advice::{Counters, Traffic};
use klamm_client::ClientError;
use klamm_sdk::Cluster;

/// Leaves out the brokers that do not answer. Those without counters give the end offsets of their partitions.
pub async fn traffic(cluster: &Cluster) -> Result<Traffic, ClientError> {
    let live = cluster.metadata(Some(&[])).await?.brokers;
    let answers = join_all(live.iter().map(|broker| brokers::traffic(cluster, broker.id))).await;
    let brokers = live.iter().zip(answers).filter_map(|(broker, answer)| Some((broker.id.0, answer.ok()?)));
    let mut traffic = Traffic { brokers: brokers.collect() };
    if traffic.brokers.values().any(|broker| matches!(broker.counters, Counters::EndOffsets(_))) {
        add_end_offsets(cluster, &mut traffic).await?;
    }
    Ok(traffic)
}

async fn add_end_offsets(cluster: &Cluster, traffic: &mut Traffic) -> Result<(), ClientError> {
    let metadata = cluster.metadata(None).await?;
    let (mut keys, mut leaders) = (Vec::new(), Vec::new());
    for (topic, partition) in metadata.partitions().filter(|(topic, _)| !topic.internal) {
        if let Some(leader) = partition.leader.filter(|leader| traffic.brokers.contains_key(&leader.0)) {
            keys.push((topic.name.clone(), partition.index));
            leaders.push(leader.0);
        }
    }
    let (watermarks, at) = (cluster.watermarks(&keys).await?, now());
    for (key, leader) in keys.iter().zip(leaders) {
        if let (Some(found), Some(broker)) = (watermarks.get(key), traffic.brokers.get_mut(&leader))
            && let Counters::EndOffsets(ends) = &mut broker.counters
        {
            ends.insert((key.0.to_string(), key.1.0), found.end.0);
            broker.at = at;
        }
    }
    Ok(())
}
