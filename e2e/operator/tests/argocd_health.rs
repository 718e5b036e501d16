//! The health that Argo CD shows with `manifests/gitops/argocd-cm.yaml`. Lua runs the rule on real objects.

use std::time::Duration;

use anyhow::{Result, ensure};
use klamm_e2e::argocd::health;
use klamm_e2e::{Cluster, cluster, operator, scenario};
use kube::Api;
use kube::api::DynamicObject;
use serde_json::json;

const TOPIC: &str = "
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: events}
spec: {clusterRef: {name: orders}}
";
const WITHIN: Duration = Duration::from_secs(240);

#[test]
fn argocd_health() -> Result<()> {
    scenario("argocd", async |space| {
        operator::install().await?;
        let applied = space.apply(&cluster::yaml("Delete")).await?;
        ensure!(health(&applied[0])? == "Progressing");
        space.apply(TOPIC).await?;
        let wait = async |kind: &str, name: &str, expected: &str| {
            let api: Api<DynamicObject> = space.dynamic("klamm.dev/v1alpha1", kind).await?;
            let so = |object: Option<&DynamicObject>| {
                object.is_some_and(|object| health(object).is_ok_and(|health| health == expected))
            };
            space.wait(&api, name, expected, WITHIN, so).await.map(drop)
        };
        wait("Cluster", "orders", "Healthy").await?;
        wait("Topic", "events", "Healthy").await?;

        let paused =
            TOPIC.replace("{name: events}", "{name: events, annotations: {klamm.dev/pause: 'true'}}");
        space.apply(&paused).await?;
        wait("Topic", "events", "Suspended").await?;
        space.apply(TOPIC).await?;
        wait("Topic", "events", "Healthy").await?;
        let refused = cluster::yaml("Delete").replace("config: {", "config: {log.retention.msec: 1, ");
        Cluster::apply(space, &refused).await?;
        wait("Cluster", "orders", "Degraded").await?;

        let applied = "wait --for=condition=Applied --timeout=2s";
        space.kubectl(&format!("{applied} ktp/events"), "").await?;
        ensure!(space.kubectl(&format!("{applied} kcl/orders"), "").await.is_err());
        ensure!(space.kubectl("get kcl", "").await?.matches("InvalidConfig").count() == 2);
        Ok(())
    })
}

#[test]
fn the_health_is_the_condition_applied() -> Result<()> {
    for (generation, status, reason, expected) in [
        (1, "True", "Done", "Progressing"),
        (1, "False", "InvalidSpec", "Progressing"),
        (2, "Unknown", "RollingOut", "Progressing"),
        (2, "False", "InvalidSpec", "Degraded"),
        (2, "False", "Paused", "Suspended"),
        (2, "False", "PartitionsShrink", "Healthy"),
        (2, "True", "Done", "Healthy"),
    ] {
        let applied =
            json!({"type": "Applied", "status": status, "reason": reason, "observedGeneration": generation});
        let status = json!({"conditions": [{"type": "Ready", "status": "True"}, applied]});

        for kind in ["Cluster", "Topic", "User", "Schema", "Connector", "ConsumerGroup"] {
            let object = json!({"apiVersion": "klamm.dev/v1alpha1", "kind": kind, "metadata": {"generation": 2}, "status": status});
            ensure!(
                health(&serde_json::from_value(object)?)? == expected,
                "{kind} with {status} is not {expected}"
            );
        }
    }
    Ok(())
}
