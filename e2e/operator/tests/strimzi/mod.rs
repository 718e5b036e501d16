//! A stand-in for Strimzi's operator. It creates Strimzi's objects once, and then does what a paused Strimzi still
//! does: it keeps the pods of the StrimziPodSets.

#[path = "../../../../operator/plan/tests/plan/adoption/strimzi.rs"]
mod objects;

pub(crate) use objects::{CLUSTER_ID, GROWN, Layout, SIX_NODES, cluster, objects, standalone_operator};

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use k8s_openapi::api::core::v1::Pod;
use klamm_e2e::cluster::pod_ready;
use klamm_e2e::{Space, inside};
use kube::ResourceExt;
use kube::api::{DeleteParams, ListParams, PostParams};
use serde_json::{Value, json};

const KINDS: [(&str, &str); 4] = [
    ("kafka.strimzi.io", "Kafka"),
    ("kafka.strimzi.io", "KafkaNodePool"),
    ("kafka.strimzi.io", "KafkaUser"),
    ("core.strimzi.io", "StrimziPodSet"),
];

pub(crate) const KAFKA_PODS: &str = "strimzi.io/name=orders-kafka";

const WITHIN: Duration = Duration::from_secs(400);

fn definition_name((group, kind): (&str, &str)) -> String {
    format!("{}s.{group}", kind.to_lowercase())
}

/// Creates the CRDs, without schemas, and the objects. The keys and certificates are written to `folder`.
pub(crate) async fn install(space: &Space, layout: &Layout, folder: &Path) -> Result<()> {
    for (group, kind) in KINDS {
        let schema =
            json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
        let definition = json!({
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": definition_name((group, kind))},
            "spec": {
                "group": group,
                "scope": "Namespaced",
                "names": {"kind": kind, "plural": format!("{}s", kind.to_lowercase())},
                "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}],
            },
        });
        space.apply(&definition.to_string()).await?;
    }
    let names = KINDS.map(definition_name).join(" ");
    space.kubectl(&format!("wait --for=condition=Established --timeout=120s crd {names}"), "").await?;

    let mut script =
        tokio::process::Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/strimzi/certificates.sh"));
    inside::output(script.arg(folder).arg(space.name())).await?;

    let mut uids = BTreeMap::new();
    let file = |name: &str| std::fs::read_to_string(folder.join(name)).expect("the script has written it");
    for mut object in objects(space.name(), layout, &file) {
        if let Some(owner) = object.pointer_mut("/metadata/ownerReferences/0") {
            owner["uid"] = json!(uids[&format!("{}/{}", owner["kind"], owner["name"])]);
        }

        let key = format!("{}/{}", object["kind"], object["metadata"]["name"]);
        uids.insert(key, space.apply(&object.to_string()).await?[0].uid());
    }
    Ok(())
}

/// Creates and deletes pods as Strimzi's controller of StrimziPodSets does. Returns only with an error.
pub(crate) async fn keep_pods(space: &Space) -> Result<()> {
    let sets = space.dynamic("core.strimzi.io/v1", "StrimziPodSet").await?;
    let pods = space.api::<Pod>();
    loop {
        let existing = pods.list(&ListParams::default()).await?;
        for set in sets.list(&ListParams::default()).await? {
            let desired =
                set.data["spec"]["pods"].as_array().context("a StrimziPodSet has a list of pods")?;
            let owner = json!({
                "apiVersion": "core.strimzi.io/v1", "kind": "StrimziPodSet", "name": set.name_any(), "uid": set.uid(),
                "controller": true,
            });

            // A request fails if the operator was faster. The next round sees that.
            for pod in desired
                .iter()
                .filter(|pod| existing.iter().all(|one| pod["metadata"]["name"] != one.name_any()))
            {
                let mut pod = pod.clone();
                pod["metadata"]["ownerReferences"] = json!([owner]);
                let _ = pods.create(&PostParams::default(), &serde_json::from_value(pod)?).await;
            }

            let is_desired = |pod: &&Pod| desired.iter().any(|one| one["metadata"]["name"] == pod.name_any());
            let selected =
                existing.iter().filter(|pod| is_selected(pod, &set.data["spec"]["selector"]["matchLabels"]));
            for pod in selected.filter(|pod| !is_desired(pod) && pod.metadata.deletion_timestamp.is_none()) {
                let _ = pods.delete(&pod.name_any(), &DeleteParams::default()).await;
            }
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

fn is_selected(pod: &Pod, labels: &Value) -> bool {
    let mut labels = labels.as_object().into_iter().flatten();
    labels.all(|(name, value)| pod.labels().get(name).is_some_and(|own| value == own))
}

/// Waits until all pods run Kafka and are ready.
pub(crate) async fn wait_ready(space: &Space, layout: &Layout) -> Result<()> {
    let names = layout
        .pools()
        .into_iter()
        .flat_map(|(pool, ids, _)| ids.iter().map(move |id| format!("orders-{pool}-{id}")));
    for name in names {
        let runs_kafka = |pod: Option<&Pod>| {
            pod.is_some_and(|pod| pod.labels().contains_key("strimzi.io/name") && pod_ready(pod))
        };
        space.wait(&space.api(), &name, "a ready pod of Kafka", WITHIN, runs_kafka).await?;
    }
    Ok(())
}

/// Sets the annotation, and the condition with which Strimzi confirms it.
pub(crate) async fn pause(space: &Space) -> Result<()> {
    let patch = json!({
        "metadata": {"annotations": {"strimzi.io/pause-reconciliation": "true"}},
        "status": {"conditions": [{"type": "ReconciliationPaused", "status": "True"}]},
    });
    space.kubectl(&format!("patch kafka orders --type=merge -p {patch}"), "").await.map(drop)
}

/// Deletes Strimzi's resources, and waits until Kubernetes has deleted all that they own.
pub(crate) async fn remove(space: &Space) -> Result<()> {
    space.kubectl("delete kafkas,kafkanodepools,kafkausers --all --cascade=foreground", "").await.map(drop)
}

pub(crate) async fn remove_definitions(space: &Space) -> Result<()> {
    space.kubectl(&format!("delete crd {}", KINDS.map(definition_name).join(" ")), "").await.map(drop)
}
