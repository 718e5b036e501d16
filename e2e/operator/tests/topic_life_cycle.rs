//! Life cycle of a Topic: creation, changes, errors, adoption of an existing Kafka topic, name conflicts and deletion.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use klamm_e2e::{Cluster, Space, cluster, operator, scenario};
use kube::Api;
use kube::api::{DeleteParams, DynamicObject};

#[test]
fn topic_life_cycle() -> Result<()> {
    scenario("topics", async |space| {
        operator::install().await?;
        let clients = Cluster::apply(space, &cluster::yaml("Delete")).await?.clients().await?;
        let topics = space.dynamic("klamm.dev/v1alpha1", "Topic").await?;

        topic(space, "a", "partitions: 2, config: {retention.ms: 3600000}").await?;
        wait_ready(space, &topics, "a").await?;
        clients.wait_partitions("a", Some(2)).await?;
        ensure!(config(&clients, "a").await?.contains("retention.ms=3600000"));

        topic(space, "a", "partitions: 4, config: {retention.ms: 7200000}").await?;
        wait_ready(space, &topics, "a").await?;
        clients.wait_partitions("a", Some(4)).await?;
        ensure!(config(&clients, "a").await?.contains("retention.ms=7200000"));

        // One broker cannot have three replicas. The topic is created with one, and a condition reports it.
        topic(space, "b", "partitions: 1, replicas: 3").await?;
        clients.wait_partitions("b", Some(1)).await?;
        wait_reason(space, &topics, "b", "FullyReplicated", "NotEnoughBrokers").await?;

        // An existing Kafka topic is adopted, and remains when the resource is deleted.
        clients.tool("kafka-topics", &["--create", "--topic", "found", "--partitions", "1"]).await?;
        topic(space, "found", "partitions: 1").await?;
        wait_ready(space, &topics, "found").await?;
        topics.delete("found", &DeleteParams::default()).await?;
        space.wait(&topics, "found", "gone", MINUTE, |topic| topic.is_none()).await?;
        ensure!(clients.partitions("found").await? == Some(1), "the adopted topic was deleted");

        // If two resources have the same topic, the older one manages it.
        topic(space, "second", "topicName: a").await?;
        wait_reason(space, &topics, "second", "Stalled", "NameConflict").await?;
        topics.delete("second", &DeleteParams::default()).await?;
        space.wait(&topics, "second", "gone", MINUTE, |topic| topic.is_none()).await?;
        ensure!(
            clients.partitions("a").await? == Some(4),
            "the deletion of the newer resource changed the topic"
        );

        // The deletion of the older resource keeps the topic for the newer one.
        topic(space, "elder", "topicName: inherited").await?;
        wait_ready(space, &topics, "elder").await?;
        topic(space, "heir", "topicName: inherited").await?;
        wait_reason(space, &topics, "heir", "Stalled", "NameConflict").await?;
        topics.delete("elder", &DeleteParams::default()).await?;
        space.wait(&topics, "elder", "gone", MINUTE, |topic| topic.is_none()).await?;
        ensure!(
            clients.partitions("inherited").await? == Some(1),
            "the topic was deleted with the older resource"
        );

        topic(space, "kept", "partitions: 1, onDelete: Retain").await?;
        wait_ready(space, &topics, "kept").await?;
        for name in ["kept", "a"] {
            topics.delete(name, &DeleteParams::default()).await?;
            space.wait(&topics, name, "gone", MINUTE, |topic| topic.is_none()).await?;
        }
        let deadline = Instant::now() + 4 * MINUTE; // the operator deletes a topic two minutes after its resource
        while clients.partitions("a").await?.is_some() {
            ensure!(Instant::now() < deadline, "the topic was not deleted");
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        ensure!(clients.partitions("kept").await? == Some(1));
        Ok(())
    })
}

const MINUTE: Duration = Duration::from_secs(60);

async fn topic(space: &Space, name: &str, spec: &str) -> Result<()> {
    let spec = format!("{{clusterRef: {{name: orders}}, {spec}}}");
    let yaml =
        format!("apiVersion: klamm.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec: {spec}\n");
    space.apply(&yaml).await.map(drop)
}

/// Waits until the Topic is ready for its current spec.
async fn wait_ready(space: &Space, topics: &Api<DynamicObject>, name: &str) -> Result<()> {
    let so = |topic: Option<&DynamicObject>| {
        topic.is_some_and(|topic| {
            let observed = topic.data["status"]["observedGeneration"].as_i64();
            observed == topic.metadata.generation && klamm_e2e::space::is_true(topic, "Ready")
        })
    };
    space.wait(topics, name, "ready", MINUTE, so).await.map(drop)
}

/// Waits until a condition has this reason, with any status.
async fn wait_reason(
    space: &Space,
    topics: &Api<DynamicObject>,
    name: &str,
    condition: &str,
    reason: &str,
) -> Result<()> {
    let so = |topic: Option<&DynamicObject>| {
        let conditions = topic.and_then(|topic| topic.data["status"]["conditions"].as_array());
        conditions.into_iter().flatten().any(|c| c["type"] == condition && c["reason"] == reason)
    };
    space.wait(topics, name, &format!("{condition} {reason}"), MINUTE, so).await.map(drop)
}

async fn config(clients: &klamm_e2e::Clients, topic: &str) -> Result<String> {
    clients.tool("kafka-configs", &["--describe", "--entity-type", "topics", "--entity-name", topic]).await
}
