//! A broker loses no acknowledged record and no committed offset when its process is killed and when its node is lost, with and without the
//! operator.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use klamm_e2e::alerts::Alerts;
use klamm_e2e::clients::records;
use klamm_e2e::cluster::{pod_ready, wait_pod_restarted};
use klamm_e2e::{Clients, Cluster, Space, cluster, faults, operator, scenario};

const ALONE: &str = include_str!("broker_without_an_operator.yaml");

#[test]
fn broker_alone_killed_and_node_lost() -> Result<()> {
    scenario("alone", async |space| {
        let image = operator::broker_image();
        space.apply(&ALONE.replace("${namespace}", space.name()).replace("${image}", &image)).await?;
        let ready = |pod: Option<&Pod>| pod.is_some_and(pod_ready);
        space.wait(&space.api(), Cluster::POD, "ready", Duration::from_secs(60), ready).await?;
        let clients = Clients::new(format!("orders.{}.svc.cluster.local:9092", space.name()));
        survives(space, &clients, async |times| wait_pod_restarted(space, Cluster::POD, times).await).await
    })
}

#[test]
fn broker_of_a_cluster_killed_and_node_lost() -> Result<()> {
    scenario("killed", async |space| {
        operator::install().await?;
        let cluster = Cluster::apply(space, &cluster::yaml("Delete")).await?;
        let clients = cluster.clients().await?;
        survives(space, &clients, async |times| cluster.wait_restarted(times).await).await
    })
}

/// Kills the process of the broker, then its node, and checks all records after each fault.
async fn survives(
    space: &Space,
    clients: &Clients,
    restarted: impl AsyncFn(i32) -> Result<()>,
) -> Result<()> {
    clients.produce("events", &records(0..500)).await?;
    ensure!(clients.consume_as("readers", "events").await? == records(0..500));

    clients.produce("events", &records(500..1000)).await?;
    faults::kill_pod(space, Cluster::POD).await?;
    restarted(1).await?;
    holds(clients, 500..1000).await?;

    clients.produce("events", &records(1000..1500)).await?;
    let alerts = Alerts::watch(space)?;
    let alert = alert_for_lost_node(space).await?;
    let began = Instant::now();
    faults::lose_node_of(space, Cluster::POD).await?;
    restarted(2).await?;
    alerts.prometheus.check_past_alert(alert, began);
    holds(clients, 1000..1500).await
}

/// A controller on another node survives, and reports the partitions of the lost broker.
async fn alert_for_lost_node(space: &Space) -> Result<&'static str> {
    let nodes = space.kubectl("get pods -o jsonpath={.items[*].spec.nodeName}", "").await?;
    let nodes: BTreeSet<&str> = nodes.split_whitespace().collect();
    Ok(if nodes.len() > 1 { "KlammPartitionsOffline" } else { "KlammAllBrokersDown" })
}

/// Checks that the topic has all records and that the group continues at its committed offset.
async fn holds(clients: &Clients, unread: std::ops::Range<u32>) -> Result<()> {
    clients.wait_until_reachable().await?;
    let all = clients.consume("events").await?;
    ensure!(all == records(0..unread.end), "{} records of {}", all.len(), unread.end);
    let read = clients.consume_as("readers", "events").await?;
    ensure!(read == records(unread), "the group continued with {:?}", read.first());
    Ok(())
}
