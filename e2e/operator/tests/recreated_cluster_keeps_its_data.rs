//! A Cluster with the name of a deleted one uses its retained volume: cluster id, topics, records and committed offsets are the same.

use anyhow::{Result, ensure};
use klamm_e2e::clients::records;
use klamm_e2e::{Cluster, cluster, operator, scenario};

#[test]
fn recreated_cluster_keeps_its_data() -> Result<()> {
    scenario("anew", async |space| {
        operator::install().await?;
        let first = Cluster::apply(space, &cluster::yaml("Retain")).await?;
        let (id, clients) = (first.id().await?, first.clients().await?);
        clients.produce("events", &records(0..100)).await?;
        ensure!(clients.consume_as("readers", "events").await? == records(0..100));
        clients.produce("events", &records(100..200)).await?;
        first.delete().await?;

        let second = Cluster::apply(space, &cluster::yaml("Retain")).await?;
        ensure!(second.id().await? == id, "the cluster id changed");
        let clients = second.clients().await?;
        ensure!(clients.consume("events").await? == records(0..200));
        ensure!(clients.consume_as("readers", "events").await? == records(100..200));
        Ok(())
    })
}
