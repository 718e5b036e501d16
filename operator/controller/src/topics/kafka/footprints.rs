//! Reads what the topics of a tenant take of its budget.

use crate::error::Error;
use klamm_plan::budget::{CLEANUP_POLICY, Footprint, RETENTION_BYTES, size_limit};
use klamm_sdk::Cluster;
use std::collections::BTreeMap;

pub(super) async fn read(client: &Cluster, prefix: &str) -> Result<BTreeMap<String, Footprint>, Error> {
    let mut topics = client.metadata(None).await?.topics;
    topics.retain(|topic| topic.name.starts_with(prefix));

    let names = Vec::from_iter(topics.iter().map(|topic| topic.name.clone()));
    let configs = client.topic_configs(&names, Some(&[CLEANUP_POLICY, RETENTION_BYTES])).await?;
    let sizes = client.replica_sizes().await?.partitions;

    let mut all = BTreeMap::new();
    for topic in topics {
        let unread = || Error::Unreadable(format!("the settings of the topic {} cannot be read", topic.name));
        let settings = configs.get(&topic.name).ok_or_else(unread)?;
        let value = |name: &str| settings.iter().find(|one| one.name == name)?.value.as_deref();

        // A reassignment adds replicas for a while.
        let replication_factor =
            topic.partitions.iter().map(|one| one.replicas.len() as u64).min().unwrap_or(1);
        let one_copy: u64 = topic.keys().iter().filter_map(|key| Some(sizes.get(key)?.1)).sum();
        let footprint = Footprint {
            partitions: topic.partitions.len() as u64,
            replication_factor,
            limit: size_limit(value(CLEANUP_POLICY), value(RETENTION_BYTES)),
            stored_bytes: one_copy * replication_factor,
        };
        all.insert(topic.name.to_string(), footprint);
    }
    Ok(all)
}
