//! An upgrade from the operator and the brokers of the last release, under load. The new operator restarts nothing
//! and no client notices it. A change of `spec.version` then rolls the brokers with all records. A source and a sink
//! Connector run on through both, and a new worker continues at their offsets.

use anyhow::{Context, Result, ensure};
use klamm_e2e::clients::records;
use klamm_e2e::connect::Connect;
use klamm_e2e::load::Load;
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Clients, Cluster, Space, cluster, operator, poll, scenario};
use serde_json::Value;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const WORKER: &str = "orders-connect-0";

/// Changes if a broker restarts, or if a StatefulSet would restart its pods.
pub(crate) const PODS: &str = "get pods,statefulsets --no-headers -o custom-columns=\
                               :metadata.uid,:status.containerStatuses[*].restartCount,:status.updateRevision";

#[test]
fn from_the_last_release() -> Result<()> {
    scenario("earlier", async |space| {
        let outcome = upgrade(space).await;
        operator::install().await?; // for the other tests
        outcome
    })
}

/// Returns the version of the installed operator.
pub(crate) async fn install_last_release(space: &Space) -> Result<String> {
    let path = std::env::var("KLAMM_E2E_RELEASED_MANIFEST");
    let manifest = std::fs::read_to_string(path.context("run `cargo xtask e2e operator_upgrade`")?)?;
    let earlier = manifest.lines().find_map(|line| Some(line.split_once("/klamm-operator:")?.1));

    // The earlier operator stops at objects of other tests that it cannot decode.
    poll::until("no other Cluster is left", async || {
        Ok(space.kubectl("get klamm -A -o name", "").await.unwrap_or_default().is_empty())
    })
    .await?;
    operator::wait_leading(&operator::install_from(&manifest).await?).await?;
    Ok(earlier.context("no image")?.to_owned())
}

async fn upgrade(space: &Space) -> Result<()> {
    let objects =
        include_str!("operator_upgrade.yaml").replace("${version}", &install_last_release(space).await?);
    let cluster = Cluster::apply(space, &objects).await?;
    cluster.wait_in_sync().await?;
    space.kubectl("wait --for=condition=Ready --timeout=110s ktp,kus --all", "").await?;
    change(space, "kcl/orders", r#"{"config":{"log.retention.ms":7200000}}"#).await?;
    let connect = Connect::of(space).await?;
    wait_connectors(&connect).await?;
    space
        .kubectl("wait --for=jsonpath={.status.updateRevision} --timeout=110s statefulsets --all", "")
        .await?;
    let (admin, partner) =
        (UserSecret::read(space, "admin").await?, UserSecret::read(space, "partner").await?);
    let clients = UserSecret::read(space, "load").await?.clients();
    clients.wait_until_reachable().await?;
    print_next(space, &clients, 0, 0).await?;
    wait_copied(&connect).await?;
    let load = Load::start(&clients, "events")?;
    load.wait_for_progress().await?;

    let (before, log) = (space.kubectl(PODS, "").await?, load.log()?);
    operator::wait_leading(&operator::install().await?).await?;
    change_each_kind(space, &cluster).await?;
    load.wait_for_progress().await?;
    print_next(space, &clients, 0, 1).await?;
    let after = space.kubectl(PODS, "").await?;
    ensure!(after == before, "the new operator has changed pods:\n{before}{after}");
    ensure!(load.log()? == log, "a client has seen an error");
    // Kubernetes refuses this while the earlier disruption budget overlaps with a new one.
    let pods = "--pod-selector=klamm.dev/pool --dry-run=server --timeout=110s";
    space.kubectl(&format!("drain n1 {pods}"), "").await?;

    // A broker of the earlier version must start with the files that the new operator writes.
    let mut pods = cluster::pods(space).await?;
    pods.retain(|name, _| name == Cluster::POD);
    space.kubectl(&format!("delete pod {}", Cluster::POD), "").await?;
    cluster::wait_replaced(space, &pods).await?;
    cluster.wait_in_sync().await?;

    let pods = cluster::pods(space).await?;
    space
        .kubectl(&format!(r#"patch kcl orders --type=merge -p {{"spec":{{"version":"{VERSION}"}}}}"#), "")
        .await?;
    cluster::wait_replaced(space, &pods).await?;
    cluster.wait_status("upgraded", |status| status["version"] == VERSION).await?;
    cluster.wait_in_sync().await?;
    let images = "get pods -l klamm.dev/pool -o jsonpath={.items[*].spec.containers[*].image}";
    let images = space.kubectl(images, "").await?;
    ensure!(images.split(' ').all(|image| image == operator::broker_image()), "{images}");

    // The worker's image has the version that the brokers report. Both revisions report the same, so the pod stays.
    let uid = space.kubectl(&format!("get pod {WORKER} -o jsonpath={{.metadata.uid}}"), "").await?;
    space.kubectl(&format!("delete pod {WORKER}"), "").await?;
    cluster::wait_replaced(space, &[(WORKER.to_owned(), uid)].into()).await?;
    print_next(space, &clients, 2, 2).await?;
    wait_connectors(&connect).await?;
    wait_copied(&connect).await?;
    load.wait_for_progress().await?;
    let result = load.finish(&clients).await?;
    println!("{result:?}");
    let read = partner.clients().consume_as("partner", "events").await?;
    ensure!(read.len() == result.records as usize, "the earlier certificate reads {} records", read.len());
    let offsets = admin.tool("kafka-get-offsets", &["--topic", "events"]).await?;
    ensure!(offsets.lines().count() == 6, "{offsets}");
    let copied = admin.tool("kafka-get-offsets", &["--topic", "copied"]).await?;
    ensure!(copied.trim() == "copied:0:2", "the source has not sent its two lines once: {copied}");

    admin.tool("kafka-topics", &["--create", "--topic", "alone", "--replication-factor", "1"]).await?;
    poll::until("the default durability begins", async || {
        let settings = admin.tool("kafka-configs", &["--describe", "--all", "--topic", "alone"]).await?;
        Ok(settings.contains("klamm.durability=fsync"))
    })
    .await
}

async fn wait_connectors(connect: &Connect<'_>) -> Result<()> {
    for name in ["copier", "printer"] {
        connect.wait(name, "Ready").await?;
    }
    Ok(())
}

async fn wait_copied(connect: &Connect<'_>) -> Result<()> {
    poll::until("the offset of the source is the end of its file", async || {
        let stored = connect.request("GET", "/connectors/copier/offsets", Value::Null).await?;
        Ok(serde_json::from_str::<Value>(&stored)?["offsets"][0]["offset"]["position"] == 31)
    })
    .await
}

/// Produces the record `next` for the sink. The worker's pod must print exactly the records from `first` on.
async fn print_next(space: &Space, clients: &Clients, first: u32, next: u32) -> Result<()> {
    clients.wait_until_reachable().await?;
    clients.produce("lines", &records(next..next + 1)).await?;
    let all = records(0..next + 1);
    poll::until(&format!("the worker has printed the records {first} to {next}"), async || {
        let log = space.kubectl(&format!("logs {WORKER}"), "").await?;
        Ok(log.lines().filter(|line| all.iter().any(|record| record == line)).eq(&all[first as usize..]))
    })
    .await
}

/// Changes an object of each kind, so that their statuses are known to come from the new operator.
async fn change_each_kind(space: &Space, cluster: &Cluster<'_>) -> Result<()> {
    for (object, spec) in [
        ("kcl/orders", r#"{"rollout":{"soak":"4s"}}"#),
        ("ktp/events", r#"{"config":{"retention.ms":90000000}}"#),
        ("connector/printer", r#"{"config":{"errors.log.enable":true}}"#),
        ("kus/load", r#"{"quotas":{"producerByteRate":100000000}}"#),
    ] {
        change(space, object, spec).await?;
    }
    cluster.wait_in_sync().await.map(drop)
}

async fn change(space: &Space, object: &str, spec: &str) -> Result<()> {
    let patch =
        format!(r#"patch {object} --type=merge -p {{"spec":{spec}}} -o jsonpath={{.metadata.generation}}"#);
    let generation = space.kubectl(&patch, "").await?;
    for condition in [&format!("jsonpath={{.status.observedGeneration}}={generation}"), "condition=Ready"] {
        space.kubectl(&format!("wait --for={condition} --timeout=110s {object}"), "").await?;
    }
    Ok(())
}
