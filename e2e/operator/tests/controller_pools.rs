//! The metadata quorum of a running Cluster moves to a pool of controllers and back, under load. The operator is killed
//! each time that the voters have changed.

use anyhow::{Result, ensure};
use klamm_e2e::load::{EVENTS, Load};
use klamm_e2e::{Cluster, Shape, Space, documents, operator, scenario_in};
use serde_json::Value;

const COMBINED: &str = "
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {name: orders}
spec: {pools: [{name: brokers, firstId: 0, replicas: 3, storage: {size: 1Gi}}]}
";

fn voters(status: &Value) -> Vec<i64> {
    let nodes = ["brokers", "controllers"].into_iter().filter_map(|list| status[list].as_array()).flatten();
    nodes.filter(|node| node["directoryId"].is_string()).filter_map(|node| node["id"].as_i64()).collect()
}

async fn move_quorum(cluster: &Cluster<'_>, operators: &Space, from: [i64; 3], to: [i64; 3]) -> Result<()> {
    let mut seen = from.to_vec();
    while seen != to {
        seen = voters(&cluster.wait_status("with other voters", |status| voters(status) != seen).await?);
        ensure!(seen.len() >= 3, "the voters are {seen:?}");

        println!("the voters are {seen:?}");
        operator::kill(operators).await?;
    }
    cluster.wait_reason("Done").await.map(drop)
}

#[test]
fn the_quorum_moves_to_controllers_and_back() -> Result<()> {
    scenario_in(Shape::COMBINED, "controllers", async |space| {
        let operators = operator::install().await?;
        let cluster = Cluster::apply(space, &format!("{COMBINED}---{EVENTS}")).await?;
        let clients = cluster.clients().await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/events", "").await?;
        let load = Load::start(&clients, "events")?;

        let example = documents::file("manifests/examples/controller-pool.yaml")?;
        let plan = cluster.plan(&example).await?;
        ensure!(plan.contains("from 0, 1 and 2 to 10, 11 and 12"), "{plan}");
        space.apply(&example).await?;
        move_quorum(&cluster, &operators, [0, 1, 2], [10, 11, 12]).await?;

        let ports = space.kubectl("get pod/orders-brokers-0 -o jsonpath={..containerPort}", "").await?;
        ensure!(!ports.contains("9090"), "the broker is still a controller: {ports}");
        let slices = "endpointslices -l kubernetes.io/service-name=orders-bootstrap";
        let targets = space.kubectl(&format!("get {slices} -o jsonpath={{..targetRef.name}}"), "").await?;
        ensure!(targets.contains("orders-brokers-0") && !targets.contains("controllers"), "{targets}");

        space.apply(COMBINED).await?;
        move_quorum(&cluster, &operators, [10, 11, 12], [0, 1, 2]).await?;
        space.kubectl("wait --for=delete --timeout=100s statefulset/orders-controllers", "").await?;

        load.finish(&clients).await.map(drop)
    })
}
