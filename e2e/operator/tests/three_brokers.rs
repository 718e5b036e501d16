//! Three brokers under load lose no acknowledged record and duplicate none, while pods, nodes and volumes fail one after the other.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use k8s_openapi::api::core::v1::Pod;
use klamm_e2e::alerts::Alerts;
use klamm_e2e::faults::{self, NodeLoss};
use klamm_e2e::load::{EVENTS, Load};
use klamm_e2e::{Clients, Cluster, Space, cluster, operator, scenario};

#[test]
fn three_brokers_lose_nothing() -> Result<()> {
    scenario("three", async |space| {
        let operators = operator::install().await?;
        let began = Instant::now();
        // with a short session, so that each short fault ends in a failover
        let yaml =
            cluster::yaml_of(3, "Retain").replace("config: {", "config: {broker.session.timeout.ms: 600, ");
        let cluster = Cluster::apply(space, &yaml).await?;
        cluster.wait_ready().await?;
        let ready = began.elapsed();
        println!("three brokers are ready after {:.1} s", ready.as_secs_f64());
        spread_over_nodes(space, &cluster).await?;

        let (id, clients) = (cluster.id().await?, cluster.clients().await?);
        // `orders-brokers-0…:9092 (id: 0 rack: zone-1 isFenced: false) -> (`
        let versions = clients.tool("kafka-broker-api-versions", &[]).await?;
        let racks: BTreeSet<&str> =
            versions.split("rack: ").skip(1).filter_map(|rest| rest.split([' ', ')']).next()).collect();
        ensure!(racks.len() == 3, "each node is in its own zone, but the brokers report the racks {racks:?}");
        space.apply(EVENTS).await?;
        let topics = space.dynamic("klamm.dev/v1alpha1", "Topic").await?;
        space.wait_condition(&topics, "events", "FullyReplicated", Duration::from_secs(30)).await?;
        let alerts = Alerts::watch(space)?;
        let load = Load::start(&clients, "events")?;

        step(&cluster, &load, "the leader's pod is killed", async || {
            faults::replace_pod(space, &leader(&clients).await?).await
        })
        .await?;
        step(&cluster, &load, "the leader's pod is frozen", async || {
            faults::freeze_pod(space, &leader(&clients).await?).await
        })
        .await?;
        step(&cluster, &load, "the leader's node is cut off", async || {
            faults::cut_off(space, &leader(&clients).await?).await
        })
        .await?;
        step(&cluster, &load, "the active controller is killed, and the operator", async || {
            let controller = cluster.controllers("Leader").await?.remove(0);
            operator::kill(&operators).await?;
            faults::replace_pod(space, &controller).await
        })
        .await?;
        let node_lost = Instant::now();
        step(&cluster, &load, "the leader's node is killed", async || {
            faults::lose_node(space, &leader(&clients).await?, NodeLoss::Killed).await
        })
        .await?;
        step(&cluster, &load, "the leader's node is cut off and killed", async || {
            faults::lose_node(space, &leader(&clients).await?, NodeLoss::Silent).await
        })
        .await?;
        step(&cluster, &load, "the volume of broker 0 is lost", async || {
            faults::lose_volume_of(space, "orders-brokers-0").await?;
            faults::wait_volume_assigned(space, "orders-brokers-0").await
        })
        .await?;
        step(
            &cluster,
            &load,
            "the active controller's volume is lost, and the operator killed",
            async || {
                let controller = cluster.controllers("Leader").await?.remove(0);
                faults::lose_volume_of(space, &controller).await?;
                operator::kill(&operators).await?;
                faults::wait_volume_assigned(space, &controller).await
            },
        )
        .await?;

        let result = load.finish(&clients).await?;
        alerts.prometheus.check_past_alert("KlammBrokerDown", node_lost);
        alerts.prometheus.check_past_alert("KlammPartitionsUnderReplicated", node_lost);
        println!("8 faults, {result:?}");
        ensure!(cluster.id().await? == id, "the cluster id in the status changed");
        let answered = clients.tool("kafka-cluster", &["cluster-id"]).await?;
        ensure!(answered.contains(&id), "the brokers returned the cluster id {answered}");
        Ok(())
    })
}

/// Injects a fault under load, waits until all brokers are in sync, and checks that the quorum has three voters.
async fn step(
    cluster: &Cluster<'_>,
    load: &Load,
    what: &str,
    fault: impl AsyncFnOnce() -> Result<()>,
) -> Result<()> {
    let (began, before) = (Instant::now(), load.written());
    fault().await.map_err(|error| error.context(what.to_owned()))?;
    let voters = async || {
        let (leaders, voters) = (cluster.controllers("Leader").await?, cluster.controllers("Voter").await?);
        Ok::<_, anyhow::Error>((leaders.len(), voters.len()))
    };
    let roles = voters().await.map_err(|error| error.context(format!("after {what}")))?;
    ensure!(roles == (1, 2), "{what}: (leaders, other voters) of the quorum are {roles:?}");
    let written = load.written() - before;
    println!("{what}: in sync after {:.1} s, {written} records meanwhile", began.elapsed().as_secs_f64());
    Ok(())
}

/// Returns the pod of the leader of the first partition.
async fn leader(clients: &Clients) -> Result<String> {
    Ok(format!("orders-brokers-{}", clients.leader("events", 0).await?))
}

/// Ensures that each broker is on its own node, so that the loss of a node affects one broker. The scheduler may put two brokers on one node
/// while their volumes are not bound. One of them then gets a new volume, and with it another node.
async fn spread_over_nodes(space: &Space, cluster: &Cluster<'_>) -> Result<()> {
    for _ in 0..4 {
        let mut nodes = BTreeMap::new();
        let mut beside = None;
        for id in 0..3 {
            let name = format!("orders-brokers-{id}");
            let pod = space.api::<Pod>().get(&name).await?;
            let node = pod.spec.and_then(|spec| spec.node_name).unwrap_or_default();
            if nodes.insert(node, name.clone()).is_some() {
                beside = Some(name);
            }
        }
        let Some(name) = beside else { return Ok(()) };
        println!("{name} shares its node with another broker and gets a new volume");
        faults::lose_volume_of(space, &name).await?;
        faults::wait_volume_assigned(space, &name).await?;
        cluster.wait_in_sync().await?;
    }
    bail!("two brokers still share a node")
}
