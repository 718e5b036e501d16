//! The Connectors and workers of the Cluster `orders`.

use std::time::Duration;

use anyhow::{Context, Result};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::{DynamicObject, Patch, PatchParams};
use serde_json::{Value, json};

use crate::{Space, inside};

const WITHIN: Duration = Duration::from_secs(180);

pub struct Connect<'a> {
    space: &'a Space,
    clusters: Api<DynamicObject>,
    pub connectors: Api<DynamicObject>,
}

impl<'a> Connect<'a> {
    pub async fn of(space: &'a Space) -> Result<Self> {
        let api = |kind| space.dynamic("klamm.dev/v1alpha1", kind);
        Ok(Self { space, clusters: api("Cluster").await?, connectors: api("Connector").await? })
    }

    /// Merges `spec` into a Connector, and [waits](Self::wait) for `reason`.
    pub async fn change(&self, name: &str, spec: Value, reason: &str) -> Result<Value> {
        self.connectors.patch(name, &PatchParams::default(), &Patch::Merge(json!({ "spec": spec }))).await?;
        self.wait(name, reason).await
    }

    /// Waits until the condition Ready of a Connector has this reason, and returns the status.
    pub async fn wait(&self, name: &str, reason: &str) -> Result<Value> {
        let so =
            |one: Option<&DynamicObject>| one.is_some_and(|one| has_reason(one, &one.data["status"], reason));
        let connector = self.space.wait(&self.connectors, name, reason, WITHIN, so).await?;
        Ok(connector.context("the Connector vanished")?.data["status"].take())
    }

    /// Merges `spec` into `spec.connect`. Waits until the pool is ready, or has no status if `spec` is null.
    pub async fn change_pool(&self, spec: Value) -> Result<()> {
        let patch = Patch::Merge(json!({ "spec": { "connect": spec } }));
        self.clusters.patch("orders", &PatchParams::default(), &patch).await?;
        let is_done = |cluster: &DynamicObject| {
            let status = &cluster.data["status"]["connect"];
            if spec.is_null() { status.is_null() } else { has_reason(cluster, status, "Ready") }
        };
        self.space
            .wait(&self.clusters, "orders", "done with its workers", WITHIN, |one| one.is_some_and(is_done))
            .await
            .map(drop)
    }

    /// Sends a request to the REST API of the first worker.
    pub async fn request(&self, method: &str, path: &str, body: Value) -> Result<String> {
        self.request_from("orders-connect-0", method, path, body).await
    }

    pub async fn request_from(&self, pod: &str, method: &str, path: &str, body: Value) -> Result<String> {
        let pod = self.space.api::<Pod>().get(pod).await?;
        let address = pod.status.and_then(|status| status.pod_ip).context("the worker has no address")?;
        let address = std::net::SocketAddr::new(address.parse()?, 8083);
        let mut curl = inside::command("curl");
        curl.args([
            "-fsS",
            "--retry",
            "5",
            "--retry-all-errors",
            "-X",
            method,
            &format!("http://{address}{path}"),
        ]);
        let secret =
            self.space.api::<k8s_openapi::api::core::v1::Secret>().get("orders-connect-secrets").await?;
        if let Some(token) = secret.data.unwrap_or_default().get("rest-token") {
            curl.args(["--oauth2-bearer", str::from_utf8(&token.0)?]);
        }
        if !body.is_null() {
            curl.args(["--json", &body.to_string()]);
        }
        inside::output(&mut curl).await
    }
}

fn has_reason(object: &DynamicObject, status: &Value, reason: &str) -> bool {
    let mut conditions = status["conditions"].as_array().into_iter().flatten();
    conditions.any(|one| {
        one["type"] == "Ready"
            && one["reason"] == reason
            && one["observedGeneration"].as_i64() == object.metadata.generation
    })
}
