//! Reads the partitions of a Cluster from outside of Kubernetes: `kubectl exec` runs `klamm placement` in a broker's pod.

use super::Kubectl;
use crate::{connection::broker_pod, output};
use anyhow::Context;
use klamm_auth::ClientSettings;
use klamm_client::Settings;
use klamm_operator_api::{Cluster, Topic};
use klamm_plan::cluster::{ObservedPlacement, PartitionPlacement, names, node_host, port};
use klamm_types::{BrokerId, PartitionIndex};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

#[derive(clap::Args)]
pub struct Arguments {
    broker: i32,
    host: String,
}

/// The output of `klamm placement`. Other versions of `klamm plan` read it.
#[derive(Serialize, Deserialize)]
struct Report {
    /// Total and free bytes by broker.
    volumes: BTreeMap<i32, (u64, u64)>,
    /// Topic, index, replicas and bytes.
    partitions: Vec<(String, i32, Vec<i32>, u64)>,
}

/// Returns the pod, the id and the internal host of a ready broker.
pub(super) fn ready_broker(kubectl: &Kubectl, cluster: &Cluster) -> anyhow::Result<(String, String, String)> {
    let mut brokers = cluster.status.iter().flat_map(|status| status.brokers.iter().flatten());
    let broker = brokers.find(|broker| broker.ready).context("no broker is ready")?;

    // Only an adoption can change the host.
    let accepted = if cluster.spec.adopt.is_some() { super::accepted(kubectl, cluster)? } else { None };
    let spec = accepted.as_ref().map_or(&cluster.spec, |accepted| &accepted.spec);
    let host = node_host(&names(cluster), spec, &broker.pool, BrokerId(broker.id));
    Ok((broker.pod.clone(), broker.id.to_string(), host))
}

pub(super) fn read(kubectl: &Kubectl, cluster: &Cluster) -> anyhow::Result<(ObservedPlacement, Vec<Topic>)> {
    let (pod, id, host) = ready_broker(kubectl, cluster)?;
    let report: Report =
        serde_json::from_value(kubectl.json(&["exec", &pod, "--", "klamm", "placement", &id, &host])?)?;
    let partitions = report.partitions.into_iter().map(|(topic, index, replicas, bytes)| {
        let replicas = replicas.into_iter().map(BrokerId).collect();
        PartitionPlacement { topic, index: PartitionIndex(index), replicas, bytes, traffic: None }
    });
    let volumes = report.volumes.into_iter().map(|(id, volume)| (BrokerId(id), volume)).collect();
    let topics = kubectl.json(&["get", "topics.klamm.dev", "--output=json"])?;
    let topics = crate::resources::from_json(&topics["items"])?;
    Ok((ObservedPlacement { volumes, partitions: partitions.collect(), ..Default::default() }, topics))
}

/// Connects to the inter-broker listener with the broker's own certificate, which works with any client listeners.
pub(super) fn client(Arguments { broker, host }: Arguments) -> anyhow::Result<klamm_sdk::Cluster> {
    let properties = broker_pod::certificate(&broker.to_string())?;
    let world = klamm_world::real::world();
    let ClientSettings { tls, login } =
        ClientSettings::of(&properties, world.disk.as_ref()).map_err(anyhow::Error::msg)?;
    let bootstrap = vec![(host, port::BROKERS.try_into()?)];
    let settings =
        Settings { bootstrap, tls, login, client_id: "klamm".into(), timeout: Duration::from_secs(15) };
    Ok(klamm_sdk::Cluster::new(world, settings))
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let sizes = client(arguments)?.replica_sizes().await?;
    let partitions = sizes.partitions.into_iter().map(|((topic, index), (replicas, bytes))| {
        (topic.to_string(), index.0, replicas.iter().map(|id| id.0).collect(), bytes)
    });
    let volumes = sizes.volumes.into_iter().map(|(id, volume)| (id.0, volume)).collect();
    output::line(serde_json::to_string(&Report { volumes, partitions: partitions.collect() })?)
}
