//! Rolling restarts under load with a bad canary, a killed operator and drained nodes. No record is lost or rejected.

use anyhow::{Result, ensure};
use klamm_e2e::cluster::pods;
use klamm_e2e::load::{EVENTS, Load};
use klamm_e2e::{Cluster, Space, cluster, operator, scenario};

fn yaml(fields: &str) -> String {
    // With separate roles, two drains can block each other for this long.
    let cluster = cluster::yaml_of(3, "Delete").replace("onDelete:", "replaceOnDrainAfter: 10s, onDelete:");
    format!("{cluster}  {fields}\n")
}

/// `restarted` is the number of brokers that must have a new pod afterwards.
fn under_load(
    name: &str,
    restarted: usize,
    change: impl AsyncFnOnce(&Space, &Cluster<'_>) -> Result<()>,
) -> Result<()> {
    scenario(name, async |space| {
        operator::install().await?;
        let cluster = Cluster::apply(space, &format!("{}---{EVENTS}", yaml(""))).await?;
        let clients = cluster.clients().await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/events", "").await?;
        cluster.wait_in_sync().await?;
        let (load, before) = (Load::start(&clients, "events")?, pods(space).await?);
        change(space, &cluster).await?;
        cluster.wait_reason("Done").await?;
        ensure!(pods(space).await?.iter().filter(|(name, uid)| before[*name] != **uid).count() == restarted);
        load.finish(&clients).await.map(drop)
    })
}

#[test]
fn a_bad_canary_goes_back() -> Result<()> {
    under_load("canary", 1, async |space, cluster| {
        let bad = yaml(&format!("image: {}", operator::broker_image().replace("broker", "operator")));
        let plan = cluster.plan(&bad).await?;
        ensure!(plan.contains("brokers 0, 1 and 2, a canary first") && !plan.contains("warn"), "{plan}");
        space.apply(&bad).await?;
        cluster.wait_reason("CanaryFailed").await?;
        cluster
            .wait_status("restored", |status| {
                status["rollout"].is_null() && status["summary"]["inSync"] == "3/3"
            })
            .await?;
        space.apply(&yaml("")).await.map(drop)
    })
}

#[test]
fn interrupted_by_a_killed_operator() -> Result<()> {
    under_load("phases", 3, async |space, cluster| {
        let operators = operator::install().await?;
        space
            .apply(&yaml("rollout: {soak: 20s}").replace("config: {", "config: {log.retention.hours: 1, "))
            .await?;
        // A watch can miss a short phase, so each kill also comes when the rollout is past it.
        for (done, phase) in [
            (0, "to stop"),
            (1, "in sync again"),
            (1, "stay healthy"),
            (2, "to stop"),
            (2, "lead its partitions"),
        ] {
            let is_reached = |status: &serde_json::Value| {
                let rollout = &status["rollout"];
                rollout["done"].as_i64().is_none_or(|now| {
                    now > done || (now == done && rollout["waitingOn"].to_string().contains(phase))
                })
            };
            println!(
                "killed while waiting for {}",
                cluster.wait_status(phase, is_reached).await?["rollout"]["waitingOn"]
            );
            operator::kill(&operators).await?;
        }
        Ok(())
    })
}

#[test]
fn interrupted_by_two_drains() -> Result<()> {
    under_load("drains", 3, async |space, cluster| {
        space.kubectl("rollout restart statefulset/orders-brokers", "").await?;
        cluster.wait_reason("RollingOut").await?;
        // The volumes are local, so a drained broker returns only with its node.
        let maintain = async |node: &str| {
            let drained = space
                .kubectl(&format!("drain {node} --pod-selector=klamm.dev/cluster=orders --timeout=110s"), "")
                .await;
            space.kubectl(&format!("uncordon {node}"), "").await.and(drained)
        };
        let changes = async {
            let (first, second) = tokio::join!(maintain("n1"), maintain("n2"));
            first.and(second)?;
            cluster.wait_reason("Done").await.map(drop)
        };
        tokio::select! {
            result = changes => result,
            status = cluster.wait_status("unsafe", |status| status["summary"]["inSync"] == "1/3") => anyhow::bail!("two brokers are down: {}", status?),
        }
    })
}
