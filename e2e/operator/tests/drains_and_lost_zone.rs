//! In the production shape and under load, all nodes are drained in turn, and then one zone is lost for good and
//! replaced. No record is lost, no drain deletes a volume, and the Cluster ends evenly spread.

use std::collections::BTreeSet;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use klamm_e2e::load::{EVENTS, Load};
use klamm_e2e::{Cluster, Shape, Space, cluster, faults, operator, poll, scenario_in};
use klamm_launcher::Prometheus;
use serde_json::Value;

const ALERT: &str = "ALERTS{alertname='KlammSpreadLost'}";

#[test]
fn nothing_is_lost_and_the_spread_comes_back() -> Result<()> {
    scenario_in(Shape::PRODUCTION, "zone", async |space| {
        let operators = operator::install().await?;
        let yaml = cluster::yaml_of(3, "Delete").replace("onDelete:", "replaceOnDrainAfter: 5s, onDelete:");
        let cluster = Cluster::apply(space, &format!("{yaml}---{EVENTS}")).await?;
        wait_spread(&cluster, &["zone-1", "zone-2", "zone-3"]).await?;

        let clients = cluster.clients().await?;
        space.kubectl("wait --for=condition=Ready --timeout=110s ktp/events", "").await?;
        let load = Load::start(&clients, "events")?;
        let before = claims(space).await?;

        for node in ["n1", "n2", "n3"] {
            let drained = drain(space, &load, node).await;
            space.kubectl(&format!("uncordon {node}"), "").await.and(drained)?;
        }
        space.kubectl("wait --for=condition=Ready --timeout=110s pods --all", "").await?;
        wait_spread(&cluster, &["zone-1", "zone-2", "zone-3"]).await?;
        ensure!(claims(space).await? == before, "a drain has deleted a volume");

        // Other tests need the node, with its zone, also after a failure.
        let machine = faults::machine()?;
        let node = machine.node(3);
        node.cut()?;
        node.kill()?;
        let survived = continue_in_two_zones(space, &operators, &cluster, &load).await;

        let began = Instant::now();
        node.join()?;
        node.start_in("zone-4")?;
        let replaced = async {
            let prometheus = survived?;
            wait_spread(&cluster, &["zone-1", "zone-2", "zone-4"]).await?;
            println!("the spread is back after {:.0?}", began.elapsed());
            prometheus.until_none(ALERT);
            anyhow::Ok(())
        };
        let relabel = "label --overwrite node/n3 topology.kubernetes.io/zone=zone-3";
        let replaced = replaced.await;
        space.kubectl("wait --for=create --timeout=110s node/n3", "").await?;
        replaced.and(space.kubectl(relabel, "").await)?;

        let kept = claims(space).await?.intersection(&before).count();
        ensure!(kept == 6, "the two other zones have kept {kept} of their 6 volumes");
        ensure!(cluster.controllers("Voter").await?.len() == 2);

        load.wait_for_progress().await?;
        println!("{:?}", load.finish(&clients).await?);
        Ok(())
    })
}

/// Only the disruption budgets make it wait for the pods of the previous node.
async fn drain(space: &Space, load: &Load, node: &str) -> Result<()> {
    let began = Instant::now();
    space.kubectl(&format!("drain {node} --delete-emptydir-data --force --timeout=115s"), "").await?;
    println!("{node} is drained after {:.0?}", began.elapsed());

    load.wait_for_progress().await
}

/// Follows "Replace a lost node or zone" in docs/guides/nodes.md. Returns a Prometheus that has the alert.
async fn continue_in_two_zones(
    space: &Space,
    operators: &Space,
    cluster: &Cluster<'_>,
    load: &Load,
) -> Result<Prometheus> {
    load.wait_for_progress().await?;

    let on_node = "pods --field-selector spec.nodeName=n3";
    let pods = space.kubectl(&format!("get {on_node} -o jsonpath={{.items[*].metadata.name}}"), "").await?;
    let lost: Vec<_> = pods.split(' ').flat_map(|pod| space.shape().claims(pod)).collect();
    space.kubectl("delete node n3", "").await?;
    space.kubectl(&format!("delete pvc --wait=false {}", lost.join(" ")), "").await?;
    for space in [space, operators] {
        space.kubectl(&format!("delete {on_node} --force"), "").await?;
    }

    cluster.wait_reason("PodsDisplaced").await?;
    poll::until("the quorum has three voters", async || Ok(cluster.controllers("Voter").await?.len() == 2))
        .await?;
    load.wait_for_progress().await?;

    let ip = operator::pod(operators).await?.status.and_then(|status| status.pod_ip);
    let job = Prometheus::job("operator", &[format!("{}:9644", ip.context("the operator has no address")?)]);
    let folder = faults::machine()?.folder().join(space.name());
    std::fs::create_dir_all(&folder)?;

    let prometheus = Prometheus::start(&folder, &[job])?;
    prometheus.until(ALERT);
    Ok(prometheus)
}

/// Waits until each zone has one broker and one voter, and all are in sync.
async fn wait_spread(cluster: &Cluster<'_>, zones: &[&str]) -> Result<()> {
    for role in ["controllers", "brokers"] {
        let is_spread = |status: &Value| {
            let ready = status[role].as_array().into_iter().flatten().filter(|node| node["inSync"] == true);
            let racks: BTreeSet<_> = ready.filter_map(|node| node["rack"].as_str()).collect();
            racks.iter().eq(zones)
        };
        cluster.wait_status(&format!("with {role} in {zones:?}"), is_spread).await?;
    }

    let conditions = cluster.wait_in_sync().await?.data["status"]["conditions"].to_string();
    ensure!(conditions.contains("NodePerBroker") && !conditions.contains("SpreadLost"), "{conditions}");
    Ok(())
}

async fn claims(space: &Space) -> Result<BTreeSet<String>> {
    let uids = space.kubectl("get pvc -o jsonpath={.items[*].metadata.uid}", "").await?;
    Ok(uids.split(' ').map(str::to_owned).collect())
}
