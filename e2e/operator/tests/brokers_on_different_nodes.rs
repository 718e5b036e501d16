//! Each broker of a new Cluster has its own node. If a node has no room for one, two brokers share another node, and the status says so.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::{Node, Pod};
use klamm_e2e::space::is_true;
use klamm_e2e::{Cluster, Space, cluster, operator, scenario};
use kube::api::{DynamicObject, ListParams, Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::json;

const WITHIN: Duration = Duration::from_secs(120);

/// A resource of the nodes that only this test requests.
const SLOTS: &str = "klamm.dev/e2e-slots";

#[test]
fn each_broker_has_its_own_node() -> Result<()> {
    scenario("nodes", async |space| {
        operator::install().await?;
        // The scheduler tries again while the StatefulSet controller writes the claims.
        let cluster = Cluster::apply(space, &cluster::yaml_of(3, "Delete")).await?;
        let ready = cluster.wait_in_sync().await?;
        let mut nodes = nodes_of_brokers(space).await?;
        nodes.sort();
        nodes.dedup();
        ensure!(nodes.len() == 3, "the brokers run on {nodes:?}");
        ensure!(is_true(&ready, "NodeLossTolerated"), "{}", ready.data["status"]);
        Ok(())
    })
}

#[test]
fn brokers_share_a_node_if_another_is_full() -> Result<()> {
    scenario("full", async |space| {
        operator::install().await?;
        let nodes: Api<Node> = Api::all(space.client().clone());
        let all: Vec<String> =
            nodes.list(&ListParams::default()).await?.iter().map(ResourceExt::name_any).collect();
        ensure!(all.len() >= 3, "this test needs three nodes");
        for (node, slots) in all.iter().zip(["2", "1", "0"]) {
            let status = json!({"status": {"capacity": {SLOTS: slots}, "allocatable": {SLOTS: slots}}});
            nodes.patch_status(node, &PatchParams::default(), &Patch::Merge(status)).await?;
        }
        let slot = format!("resources: {{requests: {{{SLOTS}: 1}}, limits: {{{SLOTS}: 1}}}}");
        let yaml = cluster::yaml_of(3, "Delete").replace("replicas: 3", &format!("replicas: 3\n    {slot}"));
        Cluster::apply(space, &yaml).await?.wait_ready().await?;
        let shared = nodes_of_brokers(space).await?.iter().filter(|node| **node == all[0]).count();
        ensure!(shared == 2, "{shared} brokers run on {}", all[0]);
        let clusters = space.dynamic("klamm.dev/v1alpha1", "Cluster").await?;
        let names_node = |cluster: Option<&DynamicObject>| {
            let conditions = cluster.and_then(|cluster| cluster.data["status"]["conditions"].as_array());
            conditions.into_iter().flatten().any(|one| {
                one["reason"] == "SharedNode"
                    && one["message"].as_str().is_some_and(|text| text.contains(&all[0]))
            })
        };
        space.wait(&clusters, "orders", "reported with the shared node", WITHIN, names_node).await.map(drop)
    })
}

async fn nodes_of_brokers(space: &Space) -> Result<Vec<String>> {
    let pods = space.api::<Pod>().list(&ListParams::default().labels("klamm.dev/pool=brokers")).await?;
    let node = |pod: Pod| pod.spec.and_then(|spec| spec.node_name).context("a ready broker has a node");
    pods.into_iter().map(node).collect()
}
