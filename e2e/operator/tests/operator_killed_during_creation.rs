//! The operator is killed after every step of the creation of a Cluster. The Cluster still becomes ready, and its quorum is formed only once.

use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use futures::stream::{SelectAll, StreamExt};
use klamm_e2e::clients::records;
use klamm_e2e::space::{is_true, title};
use klamm_e2e::{Cluster, Space, cluster, operator, scenario};
use kube::api::DynamicObject;
use kube::runtime::{WatchStreamExt, watcher};

/// Kinds that the operator creates. Each new object is a step.
const KINDS: &[(&str, &str)] = &[
    ("v1", "ConfigMap"),
    ("v1", "Secret"),
    ("v1", "Service"),
    ("v1", "PersistentVolumeClaim"),
    ("v1", "Pod"),
    ("apps/v1", "StatefulSet"),
    ("policy/v1", "PodDisruptionBudget"),
    ("networking.k8s.io/v1", "NetworkPolicy"),
    ("klamm.dev/v1alpha1", "Cluster"),
];

/// Limit for one step, including the time until a new operator has the Lease.
const STEP: Duration = Duration::from_secs(60);

#[test]
fn operator_killed_during_creation() -> Result<()> {
    scenario("fresh", async |space| {
        let operators = operator::install().await?;
        let cluster = Cluster::apply(space, &cluster::yaml("Delete")).await?;
        let kills = kill_at_every_step(space, &operators).await?;
        ensure!(kills >= 5, "only {kills} steps were seen");
        println!("the operator was killed {kills} times");

        let id = cluster.id().await?;
        let objects = space.objects().await?;
        let formed = objects.iter().find(|object| title(object) == "ConfigMap/orders-quorum");
        let recorded =
            formed.context("the ConfigMap of the quorum is missing")?.data["data"]["clusterId"].as_str();
        ensure!(recorded == Some(&id), "cluster id {id} in the status, but {recorded:?} in the ConfigMap");
        let clients = cluster.clients().await?;
        let answered = clients.tool("kafka-cluster", &["cluster-id"]).await?;
        ensure!(answered.contains(&id), "the broker returned the cluster id {answered}");
        clients.produce("first", &records(0..10)).await?;
        ensure!(clients.consume("first").await? == records(0..10));
        Ok(())
    })
}

/// Kills the operator after each step until the Cluster is ready. Returns the number of kills.
async fn kill_at_every_step(space: &Space, operators: &Space) -> Result<usize> {
    let mut watched = SelectAll::new();
    for (version, kind) in KINDS {
        let api = space.dynamic(version, kind).await?;
        let objects = watcher(api, watcher::Config::default()).default_backoff().applied_objects();
        watched.push(objects.map(move |object| object.map(|object| (*kind, object))).boxed());
    }
    let mut watched = pin!(watched);
    let (mut seen, mut kills) = (BTreeSet::new(), 0);
    loop {
        let next = tokio::time::timeout(STEP, watched.next()).await;
        let Some((kind, object)) = next.with_context(|| format!("no step after {seen:?}"))?.transpose()?
        else {
            bail!("the watch ended");
        };
        if kind == "Cluster" && is_true(&object, "Ready") {
            return Ok(kills);
        }
        if seen.insert(step(kind, &object)) {
            operator::kill(operators).await?;
            kills += 1;
        }
    }
}

/// Identifies a step: a new object, or new conditions of the Cluster.
fn step(kind: &str, object: &DynamicObject) -> String {
    let reasons = object.data["status"]["conditions"].as_array().into_iter().flatten();
    let reasons: Vec<_> =
        reasons.filter(|_| kind == "Cluster").map(|c| format!("{}{}", c["type"], c["reason"])).collect();
    format!("{kind}/{} {}", object.metadata.name.as_deref().unwrap_or_default(), reasons.join(" "))
}
