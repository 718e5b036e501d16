//! The deletion of a Cluster keeps its volumes and authorities with `onDelete: Retain`, and removes everything with `onDelete: Delete`.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use klamm_e2e::space::title;
use klamm_e2e::{Cluster, Space, cluster, operator, scenario};

#[test]
fn retained() -> Result<()> {
    scenario("retained", async |space| {
        let claims = space.shape().pods(0).iter().flat_map(|pod| space.shape().claims(pod)).count();
        let left = left_after_deletion(space, "Retain", claims + 4).await?;
        let count = |prefix: &str| left.iter().filter(|title| title.starts_with(prefix)).count();
        let counts =
            ["", "PersistentVolumeClaim/", "Secret/orders-ca", "Secret/orders-clients-ca"].map(count);
        ensure!(counts == [claims + 4, claims, 2, 2], "objects left: {left:?}");
        Ok(())
    })
}

#[test]
fn deleted() -> Result<()> {
    scenario("deleted", async |space| {
        let left = left_after_deletion(space, "Delete", 0).await?;
        ensure!(left.is_empty(), "objects left: {left:?}");
        Ok(())
    })
}

#[test]
fn refused_until_retain_takes_effect() -> Result<()> {
    scenario("not-yet", async |space| {
        operator::install().await?;
        let cluster = Cluster::apply(space, &cluster::yaml("Delete")).await?;
        cluster.wait_status("owning", |status| status["poolsWithOwnedVolumes"][0] == "brokers").await?;
        space.kubectl("annotate kcl orders klamm.dev/pause=true", "").await?;
        cluster.wait_reason("Paused").await?;
        space.apply(&cluster::yaml("Retain")).await?;
        let refusal = cluster.delete().await.err().map(|error| format!("{error:#}")).unwrap_or_default();
        ensure!(refusal.contains("the volumes would be deleted"), "{refusal}");

        space.kubectl("annotate kcl orders klamm.dev/pause-", "").await?;
        cluster.wait_status("retaining", |status| status["poolsWithOwnedVolumes"].is_null()).await?;
        cluster.delete().await?;
        let claim = space.shape().claims(Cluster::POD).remove(0);
        let get = format!("get pvc {claim} -o jsonpath={{.metadata.deletionTimestamp}}");
        let deleted = space.kubectl(&get, "");
        ensure!(deleted.await?.is_empty(), "the claim is deleted");
        Ok(())
    })
}

/// Creates and deletes a Cluster, and returns the remaining objects. Waits until there are only `expected` of them, or for one minute.
async fn left_after_deletion(space: &Space, on_delete: &str, expected: usize) -> Result<Vec<String>> {
    operator::install().await?;
    let cluster = Cluster::apply(space, &cluster::yaml(on_delete)).await?;
    cluster.wait_ready().await?;
    cluster.delete().await?;
    let deadline = Instant::now() + Duration::from_secs(60);
    loop {
        let left: Vec<_> = space.objects().await?.iter().map(title).collect();
        if left.len() <= expected || Instant::now() > deadline {
            return Ok(left);
        }
    }
}
