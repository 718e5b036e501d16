//! Partitions move under load when brokers join or leave, and when one broker gets most of the traffic. The clients get no error.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use klamm_e2e::measured_load::MeasuredLoad;
use klamm_e2e::{Clients, Cluster, Shape, cluster, operator, poll, scenario, scenario_in};

/// Time for which the latency without a change is measured.
const BASELINE: Duration = Duration::from_secs(10);

/// Brokers report traffic after five minutes.
const TRAFFIC_BALANCED_WITHIN: Duration = Duration::from_secs(480);

#[test]
fn partitions_follow_the_brokers_under_load() -> Result<()> {
    scenario("balance", async |space| {
        operator::install().await?;
        let yaml = |brokers| {
            cluster::yaml_of(brokers, "Delete")
                .replace("config: {", "config: {log.retention.check.interval.ms: 5000, ")
        };
        let cluster = Cluster::apply(space, &yaml(1)).await?;
        let clients = cluster.clients().await?;
        let mut load = MeasuredLoad::start(space).await?;
        for (previous, brokers) in [(1, 3), (3, 5), (5, 3), (3, 1)] {
            print!("{}", cluster.plan(&yaml(brokers)).await?);
            load.figures().await?;
            tokio::time::sleep(BASELINE).await;
            let (before, began) = (load.figures().await?, Instant::now());
            space.apply(&yaml(brokers)).await?;
            if brokers.max(previous) == 5 {
                let is_moving = |status: &serde_json::Value| status["balance"]["bytesPerSecond"].is_number();
                cluster.wait_status("moving", is_moving).await?;
                println!("before the moves: {:.1?}", load.figures().await?);
                cluster.wait_status("moved", |status| !is_moving(status)).await?;
                println!("during the moves: {:.1?}", load.figures().await?);
            }
            cluster.wait_status("scaled", |status| status["summary"]["brokers"] == brokers).await?;
            cluster.wait_in_sync().await?;
            println!(
                "{brokers} brokers after {:.1?}: {:.1?}; p99 before {:.1} ms",
                began.elapsed(),
                load.figures().await?,
                before.p99_millis
            );
            let topics = clients.tool("kafka-topics", &["--describe"]).await?;
            let replicas: Vec<_> =
                topics.split('\t').filter_map(|field| field.strip_prefix("Replicas: ")).collect();
            let used: BTreeSet<_> = replicas.iter().flat_map(|ids| ids.split(',')).collect();
            ensure!(
                used.len() == brokers && replicas.iter().all(|ids| ids.split(',').count() == brokers.min(3)),
                "{topics}"
            );
            ensure!(!topics.contains("throttled"), "{topics}");
        }
        load.finish().await
    })
}

/// Each broker has two partitions and little data, so only the traffic can cause a move.
#[test]
fn busy_partitions_get_different_brokers() -> Result<()> {
    scenario("traffic", async |space| {
        operator::install().await?;
        let yaml = cluster::yaml_of(3, "Delete")
            .replace("config: {", "config: {log.retention.check.interval.ms: 5000, ");
        let cluster = Cluster::apply(space, &yaml).await?;
        let clients = cluster.clients().await?;
        cluster.wait_in_sync().await?;
        for (topic, brokers) in [("clicks", "0"), ("views", "0"), ("idle", "1,1,2,2")] {
            let create = ["--create", "--topic", topic, "--replica-assignment", brokers];
            let config = [
                "--config=min.insync.replicas=1",
                "--config=segment.bytes=8000000",
                "--config=retention.bytes=8000000",
            ];
            clients.tool("kafka-topics", &[&create[..], &config].concat()).await?;
        }
        space.apply(&format!("{yaml}  balance: {{mode: Auto}}\n")).await?;
        let (records, began) = (vec!["x".repeat(1000); 1500], Instant::now());
        let mut seconds = tokio::time::interval(Duration::from_secs(1));
        while clients.replicas("clicks").await?.first() == clients.replicas("views").await?.first() {
            ensure!(began.elapsed() < TRAFFIC_BALANCED_WITHIN, "the busy partitions still share a broker");
            seconds.tick().await;
            tokio::try_join!(clients.produce("clicks", &records), clients.produce("views", &records))?;
        }
        println!("the move began after {:.0?}", began.elapsed());
        cluster.wait_status("moved", |status| status["balance"].is_null()).await?;
        let (clicks, views) = (clients.replicas("clicks").await?, clients.replicas("views").await?);
        ensure!(clicks != views, "both partitions are on {clicks:?}");
        let mut all = [clicks, views, clients.replicas("idle").await?].concat();
        all.sort_unstable();
        ensure!(all == [0, 0, 1, 1, 2, 2], "the replicas are on {all:?}");
        Ok(())
    })
}

#[test]
fn logs_move_to_the_emptier_volume() -> Result<()> {
    scenario_in(Shape { has_two_volumes: true, ..Shape::selected()? }, "logs", async |space| {
        operator::install().await?;
        let cluster = Cluster::apply(space, &cluster::yaml("Delete").replace("1Gi", "300Mi")).await?;
        let clients = cluster.clients().await?;
        let records = vec!["x".repeat(100_000); 300];
        for topic in ["a", "b", "c"] {
            clients.produce(topic, &records[..1]).await?;
        }

        let together = topics_by_volume(&clients).await?.into_iter().find(|topics| topics.len() >= 2);
        let large = &together.context("no two of three logs share one of two volumes")?[..2];
        for topic in large {
            clients.produce(topic, &records[1..]).await?;
        }

        space.kubectl("annotate kcl/orders klamm.dev/rebalance=1", "").await?;
        poll::until("each volume has one large log", async || {
            let has_one = |topics: &Vec<String>| large.iter().filter(|one| topics.contains(one)).count() == 1;
            Ok(topics_by_volume(&clients).await?.iter().filter(|topics| has_one(topics)).count() == 2)
        })
        .await?;

        cluster.wait_in_sync().await?;
        for topic in large {
            ensure!(clients.consume(topic).await? == records, "{topic} has other records");
        }
        Ok(())
    })
}

async fn topics_by_volume(clients: &Clients) -> Result<Vec<Vec<String>>> {
    let output = clients.tool("kafka-log-dirs", &["--describe", "--topic-list", "a,b,c"]).await?;
    let report: serde_json::Value = serde_json::from_str(output.lines().last().unwrap_or_default())?;

    let topics = |dir: &serde_json::Value| {
        let logs = dir["partitions"].as_array().into_iter().flatten();
        logs.filter_map(|log| Some(log["partition"].as_str()?.strip_suffix("-0")?.to_owned())).collect()
    };
    Ok(report["brokers"][0]["logDirs"].as_array().into_iter().flatten().map(topics).collect())
}
