//! A field that cannot change keeps its value, and all other changes take effect. The old value is always accepted again.

use std::time::Duration;

use anyhow::{Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use klamm_e2e::{Cluster, cluster, operator, scenario};
use kube::api::ListParams;

const WITHIN: Duration = Duration::from_secs(120);

#[test]
fn refused_fields_keep_their_values() -> Result<()> {
    scenario("refused", async |space| {
        operator::install().await?;
        let small = cluster::yaml_of(3, "Delete");
        let cluster = Cluster::apply(space, &small).await?;
        cluster.wait_in_sync().await?;

        // The class cannot change, but there are two more brokers.
        space.apply(&cluster::yaml_of(5, "Delete").replace("size: 1Gi", "size: 1Gi, class: fast")).await?;
        let clusters = space.dynamic("klamm.dev/v1alpha1", "Cluster").await?;
        let stalled = space.wait_condition(&clusters, "orders", "Stalled", WITHIN).await?;
        ensure!(stalled.data["status"].to_string().contains("storage.class"), "{}", stalled.data["status"]);
        let has_five = |cluster: Option<&kube::api::DynamicObject>| {
            cluster.is_some_and(|cluster| cluster.data["status"]["summary"]["inSync"] == "5/5")
        };
        space.wait(&clusters, "orders", "running with five brokers", WITHIN, has_five).await?;

        // The new brokers are still empty, so they can go.
        space.apply(&small).await?;
        let status = cluster.wait_in_sync().await?.data["status"].take();
        ensure!(status["summary"]["inSync"] == "3/3", "{status}");
        for id in [3, 4] {
            let gone = |pod: Option<&Pod>| pod.is_none();
            space.wait(&space.api(), &format!("orders-brokers-{id}"), "gone", WITHIN, gone).await?;
        }
        let pods = space.api::<Pod>().list(&ListParams::default().labels("klamm.dev/pool=brokers")).await?;
        ensure!(pods.items.len() == 3, "{} pods run", pods.items.len());
        Ok(())
    })
}
