//! The quickstart of the README: installs the operator, applies an example, and produces a record.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use klamm_e2e::clients::records;
use klamm_e2e::cluster::restarts;
use klamm_e2e::space::title;
use klamm_e2e::{Clients, Space, documents, operator, scenario};
use kube::ResourceExt;
use kube::api::ListParams;

#[test]
fn quickstart() -> Result<()> {
    check("quickstart", "manifests/examples/quickstart.yaml")
}

#[test]
fn quickstart_with_one_broker() -> Result<()> {
    check("one-broker", "manifests/examples/one-broker.yaml")
}

/// Applies an example. The times are only printed, because they depend on the load of the machine.
fn check(test: &str, example: &str) -> Result<()> {
    scenario(test, async |space| {
        operator::install().await?;
        let began = Instant::now();
        let applied = space.apply(&documents::file(example)?).await?;
        let name = applied.iter().map(title).find_map(|t| t.strip_prefix("Cluster/").map(str::to_owned));
        let name = name.unwrap_or_default();
        let clusters = space.dynamic("klamm.dev/v1alpha1", "Cluster").await?;
        space.wait_condition(&clusters, &name, "Ready", Duration::from_secs(300)).await?;
        let ready = began.elapsed();
        let clients = Clients::new(format!("{name}-bootstrap.{}.svc.cluster.local:9092", space.name()));
        clients.wait_until_reachable().await?; // counts as a part of the time
        clients.produce("first", &records(0..1)).await?;
        let acked = began.elapsed();
        let pods = pods(space).await?;
        println!(
            "ready after {:.1} s, first record acknowledged after {:.1} s; {} s for volumes and containers",
            ready.as_secs_f64(),
            acked.as_secs_f64(),
            pods.as_secs()
        );
        ensure!(clients.consume("first").await? == records(0..1));
        Ok(())
    })
}

/// Returns the time from the creation of the first pod to the start of the last container.
async fn pods(space: &Space) -> Result<Duration> {
    let pods = space.api::<Pod>().list(&ListParams::default()).await?.items;
    ensure!(pods.iter().all(|pod| restarts(pod) == 0), "a broker was restarted");
    let made = pods.iter().filter_map(|pod| pod.creation_timestamp()).min().context("there are no pods")?;
    let started =
        pods.iter().flat_map(|pod| pod.status.iter().flat_map(|status| &status.container_statuses).flatten());
    let started =
        started.filter_map(|container| container.state.as_ref()?.running.as_ref()?.started_at.clone()).max();
    Ok(started.context("no pod runs")?.0.duration_since(made.0).try_into()?)
}
