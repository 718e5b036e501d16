//! The status of a Cluster has the reasons for which Kubernetes does not start its brokers. After the cause is corrected, the Cluster
//! becomes ready.

use std::time::Duration;

use anyhow::Result;
use k8s_openapi::api::admissionregistration::v1::ValidatingWebhookConfiguration;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{LimitRange, ResourceQuota};
use klamm_e2e::{Cluster, Space, cluster, operator, scenario};
use kube::Api;
use kube::api::{DeleteParams, DynamicObject, Patch, PatchParams};
use serde_json::json;

const WITHIN: Duration = Duration::from_secs(60);

#[test]
fn a_quota_is_named() -> Result<()> {
    scenario("quota", async |space| {
        operator::install().await?;
        space
            .apply("{apiVersion: v1, kind: ResourceQuota, metadata: {name: two}, spec: {hard: {pods: 2}}}")
            .await?;
        let cluster = Cluster::apply(space, &cluster::yaml_of(3, "Delete")).await?;
        wait_stalled(space, "Refused", "exceeded quota: two").await?;
        space.api::<ResourceQuota>().delete("two", &DeleteParams::default()).await?;
        retry(space).await?;
        cluster.wait_in_sync().await.map(drop)
    })
}

/// Lets Kubernetes create the pods now. Otherwise it waits for up to 17 minutes after many failures.
async fn retry(space: &Space) -> Result<()> {
    let annotation = json!({"metadata": {"annotations": {"retry": "now"}}});
    let sets = space.api::<StatefulSet>();
    sets.patch("orders-brokers", &PatchParams::default(), &Patch::Merge(&annotation)).await?;
    Ok(())
}

#[test]
fn a_limit_range_is_named() -> Result<()> {
    scenario("limits", async |space| {
        operator::install().await?;
        let small = "{type: Container, max: {memory: 256Mi}}";
        let range = format!(
            "{{apiVersion: v1, kind: LimitRange, metadata: {{name: small}}, spec: {{limits: [{small}]}}}}"
        );
        space.apply(&range).await?;
        let cluster = Cluster::apply(space, &cluster::yaml("Delete")).await?;
        wait_stalled(space, "Refused", "maximum memory usage per Container is 256Mi").await?;
        space.api::<LimitRange>().delete("small", &DeleteParams::default()).await?;
        retry(space).await?;
        cluster.wait_in_sync().await.map(drop)
    })
}

#[test]
fn a_wrong_storage_class_is_named_and_can_be_corrected() -> Result<()> {
    scenario("class", async |space| {
        operator::install().await?;
        let right = cluster::yaml_of(3, "Delete");
        let cluster = Cluster::apply(space, &right.replace("size: 1Gi", "size: 1Gi, class: gp3")).await?;
        wait_condition(space, "Ready", "PodPending", "\"gp3\" not found").await?;
        space.apply(&right).await?;
        cluster.wait_in_sync().await.map(drop)
    })
}

#[test]
fn a_webhook_that_is_down_is_named() -> Result<()> {
    scenario("webhook", async |space| {
        operator::install().await?;
        let name = format!("{}.example.com", space.name());
        let webhook = format!(
            "apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {{name: {name}}}
webhooks:
- name: {name}
  clientConfig: {{service: {{name: nobody, namespace: {space}, path: /}}}}
  rules: [{{apiGroups: [apps], apiVersions: [v1], operations: ['*'], resources: [statefulsets]}}]
  namespaceSelector: {{matchLabels: {{kubernetes.io/metadata.name: {space}}}}}
  failurePolicy: Fail
  sideEffects: None
  admissionReviewVersions: [v1]
  timeoutSeconds: 5
",
            space = space.name()
        );
        space.apply(&webhook).await?;
        let outcome = async {
            let cluster = Cluster::apply(space, &cluster::yaml("Delete")).await?;
            wait_stalled(space, "Refused", "failed calling webhook").await?;
            anyhow::Ok(cluster)
        };
        let outcome = outcome.await;
        let webhooks: Api<ValidatingWebhookConfiguration> = Api::all(space.client().clone());
        webhooks.delete(&name, &DeleteParams::default()).await?;
        outcome?.wait_in_sync().await.map(drop)
    })
}

async fn wait_stalled(space: &Space, reason: &str, text: &str) -> Result<()> {
    wait_condition(space, "Stalled", reason, text).await
}

/// Waits until a condition of the Cluster has this reason, and a message with this text.
async fn wait_condition(space: &Space, kind: &str, reason: &str, text: &str) -> Result<()> {
    let clusters = space.dynamic("klamm.dev/v1alpha1", "Cluster").await?;
    let is_told = |cluster: Option<&DynamicObject>| {
        let conditions = cluster.and_then(|cluster| cluster.data["status"]["conditions"].as_array());
        conditions.into_iter().flatten().any(|one| {
            let message = one["message"].as_str().unwrap_or_default();
            one["type"] == kind && one["reason"] == reason && message.contains(text)
        })
    };
    space.wait(&clusters, "orders", &format!("{kind} with {text:?}"), WITHIN, is_told).await.map(drop)
}
