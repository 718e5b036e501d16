//! Two of three volumes are lost. The Cluster continues with the records of the third after a user has accepted the loss.

use anyhow::{Result, ensure};
use klamm_e2e::clients::records;
use klamm_e2e::{Cluster, cluster, faults, operator, scenario};

#[test]
fn the_last_volume_restores_the_cluster() -> Result<()> {
    scenario("lost", async |space| {
        operator::install().await?;
        let cluster = Cluster::apply(space, &cluster::yaml_of(3, "Delete")).await?;
        let (id, clients) = (cluster.id().await?, cluster.clients().await?);
        cluster.wait_in_sync().await?;
        clients.produce("events", &records(0..100)).await?;
        tokio::try_join!(
            faults::lose_volume_of(space, "orders-brokers-0"),
            faults::lose_volume_of(space, "orders-brokers-1")
        )?;
        // The survivor then is no clean candidate for any partition.
        faults::kill_pod(space, "orders-brokers-2").await?;
        cluster.wait_reason("QuorumLost").await?;
        space.kubectl(&format!("annotate kcl orders klamm.dev/accept-data-loss={id}"), "").await?;
        cluster.wait_ready().await?;
        space.kubectl("annotate kcl orders klamm.dev/accept-data-loss-", "").await?;
        cluster.wait_reason("Done").await?;
        ensure!(cluster.controllers("Voter").await?.len() == 2);
        clients.produce("events", &records(100..200)).await?;
        ensure!(clients.consume("events").await? == records(0..200));
        Ok(())
    })
}
