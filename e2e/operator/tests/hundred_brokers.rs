//! The largest Cluster starts, serves partitions on all brokers, and shrinks to three under load.

use std::collections::BTreeSet;
use std::time::Instant;

use anyhow::{Result, ensure};
use klamm_e2e::load::{EVENTS, Load};
use klamm_e2e::{Cluster, cluster, operator, scenario};

/// All brokers share a few cores, so they get small requests and the session timeout of Kafka.
fn yaml(brokers: usize) -> String {
    cluster::yaml_of(brokers, "Delete")
        .replace("name: brokers", "name: brokers\n    resources: {requests: {cpu: 10m}}")
        .replace(
            "config: {",
            "config: {broker.session.timeout.ms: 9000, broker.heartbeat.interval.ms: 2000, ",
        )
}

#[test]
fn a_hundred_brokers_start_and_leave() -> Result<()> {
    scenario("hundred", async |space| {
        operator::install().await?;
        let began = Instant::now();
        let cluster = Cluster::apply(space, &yaml(100)).await?;
        let clients = cluster.clients().await?;
        ensure!(cluster.controllers("Voter").await?.len() == 4, "the leader has not four other voters");
        println!("100 brokers are in sync after {:.0?}", began.elapsed());

        space.apply(&EVENTS.replace("partitions: 6", "partitions: 100")).await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/events", "").await?;
        let load = Load::start(&clients, "events")?;
        let topic = clients.tool("kafka-topics", &["--describe", "--topic", "events"]).await?;
        let in_sync = topic.split('\t').filter_map(|field| field.strip_prefix("Isr: "));
        ensure!(in_sync.flat_map(|ids| ids.split(',')).collect::<BTreeSet<_>>().len() == 100, "{topic}");

        let began = Instant::now();
        space.apply(&yaml(3)).await?;
        cluster.wait_status("scaled", |status| status["summary"]["brokers"] == 3).await?;
        cluster.wait_in_sync().await?;
        println!("97 brokers have left after {:.0?}: {:?}", began.elapsed(), load.finish(&clients).await?);
        let registered =
            clients.tool("kafka-cluster", &["list-endpoints", "--include-fenced-brokers"]).await?;
        ensure!(registered.matches(".svc").count() == 3, "{registered}");
        Ok(())
    })
}
