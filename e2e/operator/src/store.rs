//! SeaweedFS in a test's namespace, with the bucket `acme` and its keys in the Secret `s3`.

use std::time::Duration;

use anyhow::Result;
use k8s_openapi::api::core::v1::Pod;

use crate::Space;
use crate::cluster::pod_ready;

const WITHIN: Duration = Duration::from_secs(180);

pub async fn start(space: &Space) -> Result<()> {
    space.apply(include_str!("store.yaml")).await?;
    space.wait(&space.api::<Pod>(), "store", "ready", WITHIN, |pod| pod.is_some_and(pod_ready)).await?;
    shell(space, "s3.bucket.create -name acme").await.map(drop)
}

/// Runs a command of SeaweedFS's shell, in which the bucket is the folder `/buckets/acme`.
pub async fn shell(space: &Space, command: &str) -> Result<String> {
    space.kubectl("exec -i store -- /weed shell -master=127.0.0.1:9333", command).await
}
