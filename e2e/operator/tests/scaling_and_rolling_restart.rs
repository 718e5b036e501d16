//! A Cluster grows from one broker to three, and then restarts all of them for a new setting, under load. No record is lost or rejected.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use klamm_e2e::cluster::{pods, wait_replaced};
use klamm_e2e::load::{EVENTS, Load};
use klamm_e2e::{Cluster, cluster, operator, scenario};

/// Limit for each change. Brokers restart one after the other, each within seconds.
const WITHIN: Duration = Duration::from_secs(120);

#[test]
fn scaling_and_rolling_restart_under_load() -> Result<()> {
    scenario("grows", async |space| {
        operator::install().await?;
        let cluster = Cluster::apply(space, &cluster::yaml_of(1, "Retain")).await?;
        let clients = cluster.clients().await?;
        space.apply(EVENTS).await?;
        let topics = space.dynamic("klamm.dev/v1alpha1", "Topic").await?;
        space.wait_condition(&topics, "events", "Ready", WITHIN).await?;
        let load = Load::start(&clients, "events")?;

        let (alone, began) = (pods(space).await?, Instant::now());
        space.apply(&cluster::yaml_of(3, "Retain")).await?;
        space.wait_condition(&topics, "events", "FullyReplicated", WITHIN).await?;
        let raised = began.elapsed();
        // The operator restarts the first broker last.
        wait_replaced(space, &alone).await?;
        ensure!(cluster.controllers("Voter").await?.len() == 2, "the quorum does not have three voters");
        let grown = began.elapsed();

        let (three, began) = (pods(space).await?, Instant::now());
        ensure!(three.len() == 3, "{three:?}");
        space
            .apply(&cluster::yaml_of(3, "Retain").replace("config: {", "config: {log.retention.hours: 1, "))
            .await?;
        wait_replaced(space, &three).await?;
        cluster.wait_in_sync().await?;
        let rolled = began.elapsed();

        let result = load.finish(&clients).await?;
        println!(
            "1 to 3 brokers: topic replicated after {:.1} s, finished after {:.1} s; rolling restart: {:.1} s; {result:?}",
            raised.as_secs_f64(),
            grown.as_secs_f64(),
            rolled.as_secs_f64()
        );
        Ok(())
    })
}
