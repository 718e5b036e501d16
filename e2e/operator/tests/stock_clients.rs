//! Unmodified Kafka clients connect to the address in the status of a Cluster. The command line tool `klamm` works in the broker's pod.

use anyhow::{Result, ensure};
use klamm_e2e::clients::records;
use klamm_e2e::{Cluster, cluster, operator, scenario};

#[test]
fn stock_clients() -> Result<()> {
    scenario("clients", async |space| {
        operator::install().await?;
        let clients = Cluster::apply(space, &cluster::yaml("Delete")).await?.clients().await?;

        // librdkafka
        clients.produce("by-kcat", &records(0..1000)).await?;
        ensure!(clients.consume("by-kcat").await? == records(0..1000));
        ensure!(clients.consume_as("readers", "by-kcat").await? == records(0..1000));
        ensure!(clients.consume_as("readers", "by-kcat").await?.is_empty(), "the group read records again");

        // the tools of Apache Kafka
        clients.tool("kafka-topics", &["--create", "--topic", "by-java", "--partitions", "3"]).await?;
        clients
            .tool_with_input("kafka-console-producer", &["--topic", "by-java"], &records(0..100).join("\n"))
            .await?;
        let consume = ["--topic", "by-java", "--group", "java", "--from-beginning", "--max-messages", "100"];
        let consumed = clients.tool("kafka-console-consumer", &consume).await?;
        let mut consumed: Vec<_> = consumed.lines().map(str::to_owned).collect();
        let mut produced = records(0..100);
        consumed.sort();
        produced.sort();
        ensure!(consumed == produced, "{consumed:?}");
        let described = clients.tool("kafka-consumer-groups", &["--describe", "--group", "java"]).await?;
        ensure!(described.contains("by-java"), "{described}");

        // `klamm` in the broker's image
        let exec = format!("exec -i {} --", Cluster::POD);
        space.kubectl(&format!("{exec} klamm produce by-klamm"), &records(0..100).join("\n")).await?;
        ensure!(clients.consume("by-klamm").await? == records(0..100));
        let consumed = space.kubectl(&format!("{exec} klamm consume by-klamm -f -n 100"), "").await?;
        ensure!(consumed.lines().eq(records(0..100)), "{consumed}");
        Ok(())
    })
}
