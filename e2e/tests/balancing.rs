//! A Cluster grows from three brokers to five and shrinks again, under load. Partitions follow, and no record is lost or rejected.

use std::collections::BTreeSet;
use std::time::Instant;

use anyhow::{Result, ensure};
use klamm_e2e::load::{EVENTS, Load};
use klamm_e2e::{Cluster, cluster, operator, scenario};

#[test]
fn partitions_follow_the_brokers_under_load() -> Result<()> {
    scenario("balance", async |space| {
        operator::install().await?;
        let yaml = |brokers| cluster::yaml_of(brokers, "Delete") + "  balance: {mode: Auto}\n";
        let cluster = Cluster::apply(space, &format!("{}---{EVENTS}", yaml(3))).await?;
        let clients = cluster.clients().await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/events", "").await?;
        let load = Load::start(&clients, "events")?;
        for brokers in [5, 3] {
            let began = Instant::now();
            space.apply(&yaml(brokers)).await?;
            space
                .kubectl(
                    &format!(
                        "wait --for=jsonpath={{.status.summary.brokers}}={brokers} --timeout=115s kcl/orders"
                    ),
                    "",
                )
                .await?;
            cluster.wait_in_sync().await?;
            println!("{brokers} brokers after {:.1} s", began.elapsed().as_secs_f64());
            let topics = clients.tool("kafka-topics", &["--describe"]).await?;
            let replicas: Vec<_> =
                topics.split('\t').filter_map(|field| field.strip_prefix("Replicas: ")).collect();
            let used: BTreeSet<_> = replicas.iter().flat_map(|ids| ids.split(',')).collect();
            ensure!(
                used.len() == brokers && replicas.iter().all(|ids| ids.split(',').count() == 3),
                "{topics}"
            );
            ensure!(!topics.contains("throttled"), "{topics}");
        }
        println!("{:?}", load.finish(&clients).await?);
        Ok(())
    })
}
