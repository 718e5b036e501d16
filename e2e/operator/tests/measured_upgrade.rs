//! An upgrade and a rolling restart under load. The published disruption agrees with the figures of a client.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use klamm_e2e::measured_load::MeasuredLoad;
use klamm_e2e::{Cluster, cluster, faults, operator, scenario};

const VERSION: &str = env!("CARGO_PKG_VERSION");

#[test]
fn the_published_disruption_is_that_of_a_client() -> Result<()> {
    scenario("upgrade", async |space| {
        // The old version is this one under another tag, with lower feature levels.
        let (machine, image) = (faults::machine()?, operator::broker_image());
        (1..=machine.nodes())
            .try_for_each(|node| machine.node(node).tag(&image, &image.replace(VERSION, "0.0.1")))?;
        let operators = operator::install().await?;
        let yaml = |fields: &str| format!("{}  {fields}\n", cluster::yaml_of(3, "Delete"));
        let cluster = Cluster::apply(space, &yaml("version: 0.0.1")).await?;
        let clients = cluster.clients().await?;
        let features = async |arguments: &[&str]| {
            let mut tool = klamm_e2e::inside::command("kafka-features");
            klamm_e2e::inside::output(
                tool.arg(format!("--bootstrap-server=orders-bootstrap.{}.svc:9092", space.name()))
                    .args(arguments),
            )
            .await
        };
        features(&["downgrade", "--feature", "metadata.version=25", "--unsafe"]).await?;
        let pods = cluster::pods(space).await?;
        cluster.wait_in_sync().await?;
        operator::kill(&operators).await?;
        space.apply(&yaml("")).await?;
        cluster.wait_reason("NewerOperator").await?;
        clients.wait_until_reachable().await?;
        let mut load = MeasuredLoad::start(space).await?;
        ensure!(cluster::pods(space).await? == pods, "a newer operator has restarted brokers");

        let upgrade = yaml(&format!("version: {VERSION}\n  rollout: {{soak: 5s}}"));
        for (name, change) in [
            ("upgrade", upgrade),
            ("restart", yaml("").replace("config: {", "config: {log.retention.hours: 1, ")),
        ] {
            load.figures().await?;
            let began = Instant::now();
            space.apply(&change).await?;
            cluster.wait_status("restarted", |status| status["rollout"].is_null()).await?;
            let duration = began.elapsed();
            let status = cluster
                .wait_status("measured", |status| status["lastRollout"]["disruption"]["readings"].is_null())
                .await?;
            let (published, seen) = (&status["lastRollout"]["disruption"], load.figures().await?);
            println!("{name}: {duration:.1?}, {seen:.1?}, {published}");
            ensure!(published["complete"] == true && published["fatalErrors"] == 0);
            for (field, outside) in
                [("longestProduceGapMillis", seen.gap_millis), ("retriableErrors", seen.retries as f64)]
            {
                ensure!(
                    (published[field].as_f64().context(field)? - outside).abs() <= outside / 5.0,
                    "{field} differs by more than a fifth"
                );
            }
            cluster.wait_in_sync().await?;
        }
        let levels = features(&["describe"]).await?;
        // the tool of Kafka 4.3 has no name for 4.4-IV2
        ensure!(levels.contains("FinalizedVersionLevel: UNKNOWN 33"), "{levels}");
        load.finish().await
    })
}
