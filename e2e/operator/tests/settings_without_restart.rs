//! Broker settings that Kafka can change at run time take effect without a restart, as `klamm plan` says.

use anyhow::{Result, ensure};
use klamm_e2e::{Clients, Cluster, documents, operator, poll, scenario};

#[test]
fn the_running_broker_gets_the_settings() -> Result<()> {
    scenario("settings", async |space| {
        operator::install().await?;
        let [first, changed] = ["one-broker", "settings"]
            .map(|name| documents::file(&format!("manifests/examples/{name}.yaml")));
        let (first, changed) = (first?, changed?);
        let cluster = Cluster::apply(space, &first).await?;
        space.kubectl("wait --for=condition=Ready --timeout=110s kcl/small ktp/hello", "").await?;
        let pod = async || space.kubectl("get pod/small-brokers-0 -o jsonpath={.metadata.uid}", "").await;
        let before = pod().await?;
        let clients = Clients::new(format!("small-bootstrap.{}.svc:9092", space.name()));
        let clients = clients.with("message.max.bytes", "3000000");
        clients.wait_until_reachable().await?;
        let takes_large_records = async || match clients.produce("hello", &["x".repeat(1_500_000)]).await {
            Err(error) if error.to_string().contains("too large") => Ok(false),
            outcome => outcome.map(|()| true),
        };
        ensure!(!takes_large_records().await?, "the default takes 1.5 MB");

        let plan = cluster.plan(&changed).await?;
        let is_live = plan.contains("without a restart: log.retention.ms, message.max.bytes");
        ensure!(is_live && plan.lines().count() == 2, "{plan}");
        space.apply(&changed).await?;
        poll::until("the limit is raised", async || takes_large_records().await).await?;
        space.kubectl("wait --for=condition=Reconciling=False --timeout=60s kcl/small", "").await?;
        space.apply(&first).await?;
        poll::until("the limit is back", async || Ok(!takes_large_records().await?)).await?;
        ensure!(pod().await? == before, "the broker was restarted");
        Ok(())
    })
}
