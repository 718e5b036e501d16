//! A running Cluster gets authorization and a secured listener behind load balancers, and loses both again. Its clients see no error.

use std::time::Duration;

use anyhow::{Result, ensure};
use k8s_openapi::api::core::v1::Service;
use klamm_e2e::load::{EVENTS, Load};
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Cluster, cluster, operator, scenario};
use serde_json::json;

const WITHIN: Duration = Duration::from_secs(120);
const SERVICES: [&str; 4] = ["orders-outside", "orders-outside-0", "orders-outside-1", "orders-outside-2"];

const SECURITY: &str = "
  listeners:
  - {name: plain, port: 9092}
  - {name: outside, port: 9094, type: loadbalancer, tls: {enabled: true}, authentication: {type: scram-sha-256}}
  authorization: {enabled: true, superUsers: ['User:admin']}
";

const USERS: &str = "
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: anonymous}
spec:
  clusterRef: {name: orders}
  username: ANONYMOUS
  authentication: {type: none}
  access: [{produce: events, consume: events, group: load}]
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: admin}
spec: {clusterRef: {name: orders}, authentication: {type: scram-sha-256}}
";

#[test]
fn security_switched_on_and_off_under_load() -> Result<()> {
    scenario("switch", async |space| {
        operator::install().await?;
        let open = cluster::yaml_of(3, "Retain");
        let cluster = Cluster::apply(space, &format!("{open}---{EVENTS}---{USERS}")).await?;
        let clients = cluster.clients().await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/events kus/anonymous", "").await?;
        let load = Load::start(&clients, "events")?;

        space.apply(&format!("{open}{SECURITY}")).await?;
        for name in SERVICES {
            // The test takes the place of a cloud's controller, and uses the Service itself as the load balancer.
            space.wait(&space.api::<Service>(), name, "created", WITHIN, |service| service.is_some()).await?;
            let ingress = json!([{"hostname": format!("{name}.{}.svc", space.name())}]);
            let patch = json!({"status": {"loadBalancer": {"ingress": ingress}}});
            space.kubectl(&format!("patch service {name} --subresource=status -p {patch}"), "").await?;
        }
        cluster.wait_in_sync().await?;
        let offsets =
            UserSecret::read(space, "admin").await?.tool("kafka-get-offsets", &["--topic", "events"]).await?;
        ensure!(offsets.lines().count() == 6, "{offsets}");
        ensure!(
            clients.partitions("__consumer_offsets").await?.is_none(),
            "anonymous clients see all topics"
        );

        space.apply(&open).await?;
        for name in SERVICES {
            space.wait(&space.api::<Service>(), name, "deleted", WITHIN, |service| service.is_none()).await?;
        }
        cluster.wait_in_sync().await?;
        ensure!(clients.partitions("__consumer_offsets").await?.is_some(), "authorization is still on");
        println!("{:?}", load.finish(&clients).await?);
        Ok(())
    })
}
