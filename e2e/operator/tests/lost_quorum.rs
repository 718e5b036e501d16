//! Volumes are lost with the quorum, or with the only replica. The Cluster continues when a user accepts the loss.

use anyhow::{Result, ensure};
use klamm_e2e::alerts::Alerts;
use klamm_e2e::clients::records;
use klamm_e2e::{Cluster, cluster, faults, operator, scenario};
use serde_json::Value;

const ALERT: &str = "ALERTS{alertname='KlammQuorumLost'}";

#[test]
fn the_last_volume_restores_the_cluster() -> Result<()> {
    scenario("lost", async |space| {
        operator::install().await?;
        let cluster = Cluster::apply(space, &cluster::yaml_of(3, "Delete")).await?;
        let (id, clients) = (cluster.id().await?, cluster.clients().await?);
        cluster.wait_in_sync().await?;
        clients.produce("events", &records(0..100)).await?;
        let alerts = Alerts::watch(space)?;
        let lost = [0, 1].map(|id| space.shape().pods(id)).concat();
        futures::future::try_join_all(lost.iter().map(|pod| faults::lose_volume_of(space, pod))).await?;
        // The survivor then is no clean candidate for any partition.
        faults::kill_pod(space, "orders-brokers-2").await?;
        cluster.wait_reason("QuorumLost").await?;
        alerts.prometheus.until(ALERT);
        cluster.wait_status("unhealthy", |status| health_reason(status) == Some("NoQuorum")).await?;

        space.kubectl(&format!("annotate kcl orders klamm.dev/accept-data-loss={id}"), "").await?;
        cluster.wait_ready().await?;
        space.kubectl("annotate kcl orders klamm.dev/accept-data-loss-", "").await?;
        cluster.wait_reason("Done").await?;
        ensure!(cluster.controllers("Voter").await?.len() == 2);
        clients.produce("events", &records(100..200)).await?;
        ensure!(clients.consume("events").await? == records(0..200));
        alerts.prometheus.until_none(ALERT);
        Ok(())
    })
}

#[test]
fn the_remedy_for_a_lost_only_replica_ends_the_stall() -> Result<()> {
    scenario("only", async |space| {
        operator::install().await?;
        let cluster = Cluster::apply(space, &cluster::yaml_of(3, "Delete")).await?;
        let exec = format!("exec {} --", Cluster::POD);
        cluster.wait_in_sync().await?;
        space.kubectl(&format!("{exec} klamm topics create scratch --partitions 3 --replicas 1"), "").await?;
        let alerts = Alerts::watch(space)?;

        faults::lose_volume_of(space, "orders-brokers-1").await?;
        let status = cluster.wait_reason("PartitionsLost").await?;
        alerts.prometheus.until("ALERTS{alertname='KlammPartitionsOffline'}");

        let remedy = "klamm cluster elect scratch --unclean";
        ensure!(status.to_string().contains(remedy), "{status}");
        space.kubectl(&format!("{exec} {remedy}"), "").await?;
        cluster.wait_reason("Done").await.map(drop)
    })
}

fn health_reason(status: &Value) -> Option<&str> {
    let healthy = status["conditions"].as_array()?.iter().find(|one| one["type"] == "Healthy")?;
    healthy["reason"].as_str()
}
