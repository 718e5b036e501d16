//! A pool of twelve brokers replaces the first one under load and restarts rack by rack. A revert brings the first pool back.

use anyhow::{Result, ensure};
use klamm_e2e::load::{EVENTS, Load};
use klamm_e2e::{Cluster, cluster, operator, scenario};

#[test]
fn a_pool_is_replaced_and_comes_back() -> Result<()> {
    scenario("pools", async |space| {
        operator::install().await?;
        let first = cluster::yaml_of(3, "Retain");
        let cluster = Cluster::apply(space, &format!("{first}---{EVENTS}")).await?;
        let clients = cluster.clients().await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/events", "").await?;
        let load = Load::start(&clients, "events")?;
        let name = space.shape().claims(Cluster::POD).remove(0);
        let claim = async |field: &str| {
            space.kubectl(&format!("get pvc/{name} -o jsonpath={{.metadata.{field}}}"), "").await
        };
        let first_claim = claim("uid").await?;
        let replace = async |yaml: &str, old: &str, brokers: usize| {
            space.apply(yaml).await?;
            cluster.wait_status("scaled", |status| status["summary"]["brokers"] == brokers).await?;
            space.kubectl(&format!("wait --for=delete --timeout=100s statefulset/orders-{old}"), "").await?;
            cluster.wait_reason("Done").await?;
            let registered =
                clients.tool("kafka-cluster", &["list-endpoints", "--include-fenced-brokers"]).await?;
            ensure!(registered.matches(".svc").count() == brokers, "{registered}");
            Ok(())
        };

        let second = cluster::yaml_of(12, "Delete")
            .replace("name: brokers", "name: many\n    firstId: 10\n    resources: {requests: {cpu: 10m}}");
        let plan = cluster.plan(&second).await?;
        ensure!(plan.contains("replicas with") && plan.contains("remove"), "{plan}");
        replace(&second, "brokers", 12).await?;
        ensure!(claim("annotations").await?.contains("klamm.dev/retired"));

        space
            .apply(
                &second.replace(
                    "config: {",
                    "rollout: {strategy: Parallel}\n  config: {log.retention.hours: 1, ",
                ),
            )
            .await?;
        cluster
            .wait_status("restarting a rack", |status| {
                ["8/12", "9/12"].iter().any(|count| status["summary"]["inSync"] == *count)
            })
            .await?;
        cluster.wait_reason("Done").await?;

        replace(&first.replace("config: {", "config: {log.retention.hours: 1, "), "many", 3).await?;
        ensure!(claim("uid").await? != first_claim, "a broker has mounted its retired claim");
        load.finish(&clients).await.map(drop)
    })
}
