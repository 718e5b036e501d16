//! The records of a deleted Topic stay on the volumes if its Cluster is deleted soon afterwards.
//! A Topic that is applied again keeps them too.

use std::time::Duration;

use anyhow::{Result, ensure};
use klamm_e2e::clients::records;
use klamm_e2e::{Cluster, Space, cluster, operator, scenario};

const WITHIN: Duration = Duration::from_secs(60);

#[test]
fn topic_deletion() -> Result<()> {
    scenario("topic-deletion", async |space| {
        operator::install().await?;
        let cluster = Cluster::apply(space, &cluster::yaml("Retain")).await?;
        let clients = cluster.clients().await?;
        let fill_and_delete = async |name: &str| {
            create(space, name, 2).await?;
            clients.produce(name, &records(0..10)).await?;
            delete(space, name).await
        };
        fill_and_delete("reverted").await?;
        create(space, "reverted", 2).await?;
        ensure!(clients.consume("reverted").await?.len() == 10, "the revert has lost records");

        fill_and_delete("kept").await?;
        cluster.delete().await?; // as Argo CD does with sync waves, after the Topics
        let clients = Cluster::apply(space, &cluster::yaml("Retain")).await?.clients().await?;
        let mut read = clients.consume("kept").await?;
        read.sort(); // partitions are read in any order
        ensure!(read == records(0..10), "the topic has the records {read:?}");
        Ok(())
    })
}

async fn create(space: &Space, name: &str, partitions: i32) -> Result<()> {
    let spec = format!("{{clusterRef: {{name: orders}}, partitions: {partitions}}}");
    let topic =
        format!("apiVersion: klamm.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec: {spec}\n");
    space.apply(&topic).await?;
    let topics = space.dynamic("klamm.dev/v1alpha1", "Topic").await?;
    space.wait_condition(&topics, name, "Ready", WITHIN).await.map(drop)
}

async fn delete(space: &Space, name: &str) -> Result<()> {
    let topics = space.dynamic("klamm.dev/v1alpha1", "Topic").await?;
    space.delete(&topics, name, WITHIN).await
}
