//! The Secret of a User has the labels and annotations of its spec, and keeps those of others.

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::Secret;
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Cluster, documents, operator, poll, scenario};
use kube::ResourceExt;

const RELOAD: &str = "reloader.stakater.com/match";

#[test]
fn the_secret_follows_the_spec() -> Result<()> {
    scenario("user-secret", async |space| {
        operator::install().await?;
        let secure = documents::file("manifests/examples/secure.yaml")?.replace("replicas: 3", "replicas: 1");
        Cluster::apply(space, secure.split("---").next().context("no Cluster")?).await?.wait_ready().await?;
        let example = documents::file("manifests/examples/user-secret.yaml")?;
        space.apply(&example).await?;
        let before = UserSecret::read(space, "reports").await?;
        let read = async || space.api::<Secret>().get("reports").await;
        let secret = read().await?;
        ensure!(
            secret.labels()["team"] == "reports" && secret.annotations()[RELOAD] == "true",
            "{:?}",
            secret.metadata
        );

        space.kubectl("label secret/reports other=stays", "").await?;
        space
            .apply(&example.replace("{team: reports}", "{owner: finance}").replace("annotations:", "# "))
            .await?;
        poll::until("the new label is set", async || Ok(read().await?.labels().contains_key("owner")))
            .await?;
        let secret = read().await?;
        let labels = Vec::from_iter(secret.labels().keys());
        ensure!(labels == ["app.kubernetes.io/managed-by", "other", "owner"], "{labels:?}");
        ensure!(!secret.annotations().contains_key(RELOAD), "the removed annotation stays");
        ensure!(UserSecret::read(space, "reports").await?.0 == before.0, "the content has changed");
        Ok(())
    })
}
