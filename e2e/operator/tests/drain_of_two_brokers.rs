//! `kubectl drain` ends under load although two brokers have local volumes on the node. No record is lost or rejected.

use anyhow::{Result, bail, ensure};
use klamm_e2e::load::{EVENTS, Load};
use klamm_e2e::{Cluster, cluster, operator, scenario};

#[test]
fn one_broker_gets_a_new_volume() -> Result<()> {
    scenario("drain", async |space| {
        operator::install().await?;
        let yaml = cluster::yaml_of(3, "Delete").replace("onDelete:", "replaceOnDrainAfter: 5s, onDelete:");
        space.kubectl("cordon n3", "").await?;
        let created = async {
            let cluster = Cluster::apply(space, &format!("{yaml}---{EVENTS}")).await?;
            cluster.wait_in_sync().await.map(|_| cluster)
        };
        let cluster = created.await;
        space.kubectl("uncordon n3", "").await?;
        let cluster = cluster?;
        let clients = cluster.clients().await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/events", "").await?;
        let nodes = space.kubectl("get pods -l klamm.dev/pool=brokers -o jsonpath={..nodeName}", "").await?;
        let node = if nodes.matches("n1").count() >= 2 { "n1" } else { "n2" };
        let claims =
            || space.kubectl("get pvc -l klamm.dev/pool=brokers -o jsonpath={.items[*].metadata.uid}", "");
        let (load, before) = (Load::start(&clients, "events")?, claims().await?);

        let maintain = async {
            let drained = space
                .kubectl(&format!("drain {node} --pod-selector=klamm.dev/cluster=orders --timeout=110s"), "")
                .await;
            space.kubectl(&format!("uncordon {node}"), "").await.and(drained)?;
            cluster.wait_in_sync().await
        };
        let is_unsafe = |status: &serde_json::Value| {
            status["summary"]["inSync"] == "1/3" || status.to_string().contains("QuorumLost")
        };
        tokio::select! {
            result = maintain => result?,
            status = cluster.wait_status("unsafe", is_unsafe) => bail!("two brokers are down: {}", status?),
        };
        let after = claims().await?;
        ensure!(
            before.split_whitespace().filter(|uid| after.contains(uid)).count()
                == 2 * space.shape().claims(Cluster::POD).len(),
            "{nodes}: {before}, then {after}"
        );
        ensure!(space.kubectl("get events", "").await?.contains("ReplacingVolume"));
        load.finish(&clients).await.map(drop)
    })
}
