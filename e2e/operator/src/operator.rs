//! Installation and faults of the operator.

use std::time::Duration;

use anyhow::{Context, Result};
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Namespace, Pod};
use kube::api::{DeleteParams, ListParams, Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::Command;

use crate::space::{Space, apply, title};
use crate::{documents, faults, inside, poll, shared};

const INSTALL: &str = "manifests/install.yaml";
const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../charts/klamm");

/// Limit for the operator to become available. Its image is on the nodes already.
const WITHIN: Duration = Duration::from_secs(240);

/// Installs the operator if it is not installed, and returns its namespace. If the test has namespaces in the shape
/// `shared`, the operator comes from the chart and has rights only in those that exist by now.
pub async fn install() -> Result<Space> {
    let space = Space::existing(&namespace()?).await?;
    let listed = shared::namespaces(space.client()).await?;
    if listed.is_empty() {
        return install_from(&documents::file(INSTALL)?).await;
    }

    let mut helm = Command::new("helm");
    helm.args(["template", "klamm", CHART, "--kube-version=1.30.0", "-n", space.name()]);
    helm.arg(format!("--set=externalMetrics=true,namespaces={{{}}}", listed.join(",")));
    let manifest = inside::output(&mut helm).await?;

    revoke_wide_rights(&space).await?;
    install_from(&manifest).await
}

/// Removes the operator of an earlier test, but not the CRDs.
pub async fn remove() -> Result<()> {
    let space = Space::existing(&namespace()?).await?;
    space
        .kubectl(&format!("delete deployment {} --ignore-not-found --cascade=foreground", name()?), "")
        .await?;

    revoke_wide_rights(&space).await
}

/// Deletes the bindings of an installation for all namespaces.
async fn revoke_wide_rights(space: &Space) -> Result<()> {
    let bindings = format!("klamm-operator klamm-operator-nodes-{}", space.name());
    space.kubectl(&format!("delete clusterrolebindings {bindings} --ignore-not-found"), "").await.map(drop)
}

/// Applies a manifest of the operator, and waits until only pods of that manifest are left.
pub async fn install_from(manifest: &str) -> Result<Space> {
    let space = Space::existing(&namespace()?).await?;
    let client = space.client().clone();
    // The operator must run under the restricted Pod Security Standard, too.
    let labels = json!({
        "apiVersion": "v1", "kind": "Namespace",
        "metadata": {"name": space.name(), "labels": {"pod-security.kubernetes.io/enforce": "restricted"}},
    });
    let parameters = PatchParams::apply("klamm-e2e-security").force();
    Api::<Namespace>::all(client.clone()).patch(space.name(), &parameters, &Patch::Apply(labels)).await?;
    apply(&client, space.name(), manifest).await?;
    let available = |deployment: Option<&Deployment>| {
        let generation = deployment.and_then(|deployment| deployment.metadata.generation);
        deployment.and_then(|deployment| deployment.status.as_ref()).is_some_and(|status| {
            status.observed_generation == generation
                && status.updated_replicas == status.replicas
                && status.available_replicas.unwrap_or(0) > 0
        })
    };
    space.wait(&space.api(), &name()?, "available", WITHIN, available).await?;
    Ok(space)
}

/// Kills the operator with SIGKILL. Kubernetes replaces it. The Lease is deleted, so the new operator need not wait for it; a test of
/// the operator's own crate covers that.
pub async fn kill(space: &Space) -> Result<()> {
    for pod in space.api::<Pod>().list(&ListParams::default()).await? {
        let running = pod.status.as_ref().is_some_and(|status| status.phase.as_deref() == Some("Running"));
        if running && pod.metadata.deletion_timestamp.is_none() {
            // A starting pod may have no process yet.
            let _ = faults::kill_pod_for_good(space, &pod.name_any()).await;
        }
    }
    space.api::<Lease>().delete_collection(&DeleteParams::default(), &ListParams::default()).await?;
    Ok(())
}

/// Waits until the pod of the last [installation](install) holds the Lease.
pub async fn wait_leading(space: &Space) -> Result<()> {
    poll::until("the operator holds its Lease", async || {
        let holder = space.kubectl("get leases -o jsonpath={.items[*].spec.holderIdentity}", "").await?;
        Ok(holder.contains(&pod(space).await?.name_any()))
    })
    .await
}

pub async fn pod(space: &Space) -> Result<Pod> {
    let pods = space.api::<Pod>().list(&ListParams::default().fields("status.phase=Running")).await?;
    pods.into_iter().find(|pod| pod.metadata.deletion_timestamp.is_none()).context("the operator has no pod")
}

/// Returns the number of the operator's requests to the Kubernetes API with the purpose `read` or `write`.
pub async fn requests(space: &Space, purpose: &str) -> Result<u64> {
    let ip =
        pod(space).await?.status.and_then(|status| status.pod_ip).context("the operator has no address")?;
    let mut connection = TcpStream::connect((ip, 9644)).await?;
    connection.write_all(b"GET /metrics HTTP/1.1\r\nHost: operator\r\nConnection: close\r\n\r\n").await?;
    let mut answer = String::new();
    connection.read_to_string(&mut answer).await?;
    let metric = format!("klamm_operator_kubernetes_requests_total{{purpose=\"{purpose}\"}} ");
    let value = answer.lines().find_map(|line| line.strip_prefix(&metric));
    Ok(value.with_context(|| format!("the operator has no such metric: {answer}"))?.parse()?)
}

/// Returns the name of the broker's image that the operator uses.
pub fn broker_image() -> String {
    concat!("ghcr.io/klamm/klamm-broker:", env!("CARGO_PKG_VERSION")).to_owned()
}

fn namespace() -> Result<String> {
    deployment()?.namespace().context("the Deployment in manifests/install.yaml has no namespace")
}

fn name() -> Result<String> {
    Ok(deployment()?.name_any())
}

fn deployment() -> Result<kube::api::DynamicObject> {
    let objects = documents::parse(&documents::file(INSTALL)?)?;
    let deployment = objects.into_iter().find(|object| title(object).starts_with("Deployment/"));
    deployment.context("manifests/install.yaml has no Deployment")
}
