//! Basic functions of the local Kubernetes that the other tests need: volumes, DNS, Services, and the recovery of pods and nodes.

use std::time::Duration;

use anyhow::{Result, ensure};
use k8s_openapi::api::apps::v1::StatefulSet;
use klamm_e2e::cluster::wait_pod_restarted;
use klamm_e2e::{Space, faults, inside, scenario};

const WEB: &str = include_str!("kubernetes_basics.yaml");

#[test]
fn kubernetes_basics() -> Result<()> {
    scenario("serves", async |space| {
        space.apply(WEB).await?;
        all_ready(space).await?;
        ensure!(get(space, "web-vip").await? == "kept by web");
        ensure!(get(space, "web-1.web").await? == "kept by web");

        faults::kill_pod(space, "web-0").await?;
        wait_pod_restarted(space, "web-0", 1).await?;

        faults::lose_node_of(space, "web-1").await?;
        wait_pod_restarted(space, "web-1", 1).await?;
        ensure!(get(space, "web-1").await? == "kept by web");
        Ok(())
    })
}

const MINUTE: Duration = Duration::from_secs(60);

async fn all_ready(space: &Space) -> Result<()> {
    let ready = |set: Option<&StatefulSet>| {
        set.and_then(|set| set.status.as_ref()).and_then(|status| status.ready_replicas) == Some(3)
    };
    space.wait(&space.api(), "web", "3 ready", MINUTE, ready).await.map(drop)
}

async fn get(space: &Space, host: &str) -> Result<String> {
    let url = format!("http://{host}.{}.svc.cluster.local:8080/index.html", space.name());
    let deadline = tokio::time::Instant::now() + MINUTE;
    loop {
        match inside::output(inside::command("busybox").args(["wget", "-qO-", &url])).await {
            Ok(text) => return Ok(text.trim().to_owned()),
            // Services route to a ready pod with a delay.
            Err(error) if tokio::time::Instant::now() > deadline => return Err(error),
            Err(_) => tokio::time::sleep(Duration::from_millis(200)).await,
        }
    }
}
