//! The steps of docs/guides/recovery.md for kept volumes and for a lost certificate authority.

use anyhow::{Result, ensure};
use klamm_e2e::clients::records;
use klamm_e2e::{Cluster, Space, cluster, operator, scenario};
use serde_json::{Value, json};

const DELETE: &str = "delete kcl orders --cascade=foreground";

#[test]
fn kept_volumes_two_of_three() -> Result<()> {
    scenario("two-volumes", async |space| {
        let kept = Kept::of_three_brokers(space).await?;
        delete_claims(space, &[0]).await?;
        let cluster = Cluster::apply(space, &cluster::yaml_of(3, "Retain")).await?;
        kept.check(space, &cluster).await?;
        ensure!(cluster.controllers("Voter").await?.len() == 2);
        Ok(())
    })
}

#[test]
fn kept_volumes_one_of_three() -> Result<()> {
    scenario("one-volume", async |space| {
        let kept = Kept::of_three_brokers(space).await?;
        delete_claims(space, &[0, 1]).await?;
        let cluster = Cluster::apply(space, &cluster::yaml_of(3, "Retain")).await?;
        cluster.wait_reason("QuorumLost").await?;
        let id = space.kubectl("get kcl orders -o jsonpath={.status.clusterId}", "").await?;
        space.kubectl(&format!("annotate kcl orders klamm.dev/accept-data-loss={id}"), "").await?;
        cluster.wait_ready().await?;
        space.kubectl("annotate kcl orders klamm.dev/accept-data-loss-", "").await?;
        kept.check(space, &cluster).await
    })
}

#[test]
fn kept_volumes_that_no_broker_would_use() -> Result<()> {
    scenario("other-pool", async |space| {
        let kept = Kept::of_three_brokers(space).await?;
        let renamed = cluster::yaml_of(3, "Retain").replace("name: brokers", "name: other");
        let cluster = Cluster::apply(space, &renamed).await?;
        let names_claims = |status: &Value| {
            status["conditions"].to_string().contains(&space.shape().claims("orders-brokers-2")[0])
        };
        cluster.wait_status("stalled by the claims", names_claims).await?;
        let started = space.kubectl("get statefulsets,pvc -l klamm.dev/pool=other -o name", "").await?;
        ensure!(started.is_empty(), "an empty Cluster has started: {started}");
        space.apply(&cluster::yaml_of(3, "Retain")).await?;
        kept.check(space, &cluster).await
    })
}

#[test]
fn a_lost_authority_is_restored_or_replaced() -> Result<()> {
    scenario("lost-authority", async |space| {
        operator::install().await?;
        let first = Cluster::apply(space, &cluster::yaml("Delete")).await?;
        first.wait_in_sync().await?;
        let (before, pods) = (authority(space).await?, cluster::pods(space).await?);
        let mut backup: Value =
            serde_json::from_str(&space.kubectl("get secret orders-ca -o json", "").await?)?;
        backup["metadata"] = json!({"name": "orders-ca", "labels": backup["metadata"]["labels"]});

        space.kubectl("delete secret orders-ca", "").await?;
        first.wait_reason("AuthorityLost").await?;
        first.clients().await?.produce("events", &records(0..10)).await?; // the Cluster is still ready
        space.kubectl("apply -f -", &backup.to_string()).await?;
        first.wait_status("going on", |status| !status.to_string().contains("AuthorityLost")).await?;
        first.wait_in_sync().await?;
        ensure!(authority(space).await? == before && cluster::pods(space).await? == pods);

        space.kubectl("delete secret orders-ca", "").await?;
        first.wait_reason("AuthorityLost").await?;
        first.wait_status("owning", |status| status["poolsWithOwnedVolumes"][0] == "brokers").await?;
        let retain = json!({"spec": {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain"}}});
        for set in space.kubectl("get statefulsets -o name", "").await?.lines() {
            space.kubectl(&format!("patch {set} -p {retain}"), "").await?;
        }
        first.wait_status("retaining", |status| status["poolsWithOwnedVolumes"].is_null()).await?;
        space.kubectl(DELETE, "").await?;
        let secrets = "orders-ca orders-ca-cert orders-clients-ca orders-clients-ca-cert";
        space.kubectl(&format!("delete secret --ignore-not-found {secrets}"), "").await?;
        let second = Cluster::apply(space, &cluster::yaml("Delete")).await?;
        ensure!(second.clients().await?.consume("events").await? == records(0..10));
        ensure!(authority(space).await? != before);
        Ok(())
    })
}

/// What outlives a deleted Cluster with 100 records.
struct Kept {
    id: String,
    authority: String,
}

impl Kept {
    async fn of_three_brokers(space: &Space) -> Result<Self> {
        operator::install().await?;
        let cluster = Cluster::apply(space, &cluster::yaml_of(3, "Retain")).await?;
        cluster.wait_in_sync().await?;
        cluster.clients().await?.produce("events", &records(0..100)).await?;
        let kept = Self { id: cluster.id().await?, authority: authority(space).await? };
        space.kubectl(DELETE, "").await?;
        Ok(kept)
    }

    async fn check(&self, space: &Space, cluster: &Cluster<'_>) -> Result<()> {
        cluster.wait_in_sync().await?;
        ensure!(cluster.id().await? == self.id, "the cluster id has changed");
        ensure!(authority(space).await? == self.authority, "the authority has changed");
        let clients = cluster.clients().await?;
        clients.produce("events", &records(100..200)).await?;
        ensure!(clients.consume("events").await? == records(0..200));
        Ok(())
    }
}

async fn authority(space: &Space) -> Result<String> {
    space.kubectl("get secret orders-ca-cert -o jsonpath={.data}", "").await
}

async fn delete_claims(space: &Space, ids: &[usize]) -> Result<()> {
    let shape = space.shape();
    let claims: Vec<_> =
        ids.iter().flat_map(|id| shape.pods(*id)).flat_map(|pod| shape.claims(&pod)).collect();
    space.kubectl(&format!("delete pvc {}", claims.join(" ")), "").await.map(drop)
}
