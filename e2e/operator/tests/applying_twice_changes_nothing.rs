//! A second `kubectl apply` of the same YAML and a restart of the operator change nothing, so GitOps tools see no drift and no pod restarts.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use klamm_e2e::space::title;
use klamm_e2e::{Cluster, Space, cluster, operator, scenario};

#[test]
fn applying_twice_changes_nothing() -> Result<()> {
    scenario("twice", async |space| {
        let operators = operator::install().await?;
        let cluster = Cluster::apply(space, &cluster::yaml("Delete")).await?;
        cluster.wait_ready().await?;
        create_topic(space, "first").await?; // with it the operator begins to record the owners of topics
        let before = specs(space).await?;

        Cluster::apply(space, &cluster::yaml("Delete")).await?.wait_ready().await?;
        ensure!(
            specs(space).await? == before,
            "changed after the second apply: {:#?} is not {before:#?}",
            specs(space).await?
        );

        operator::kill(&operators).await?;
        operator::install().await?;
        // The new operator has reconciled the Cluster when a Topic becomes ready.
        create_topic(space, "seen").await?;
        let mut after = specs(space).await?;
        after.remove("Topic/seen");
        ensure!(after == before, "changed after a restart of the operator: {after:#?} is not {before:#?}");
        Ok(())
    })
}

async fn create_topic(space: &Space, name: &str) -> Result<()> {
    let text = format!(
        "{{apiVersion: klamm.dev/v1alpha1, kind: Topic, metadata: {{name: {name}}}, spec: {{clusterRef: {{name: orders}}}}}}"
    );
    space.apply(&text).await?;
    let topics = space.dynamic("klamm.dev/v1alpha1", "Topic").await?;
    space.wait_condition(&topics, name, "Ready", std::time::Duration::from_secs(60)).await?;
    Ok(())
}

/// Returns the uid and the generation of all objects. They change when an object is recreated or its spec changes.
async fn specs(space: &Space) -> Result<BTreeMap<String, (Option<String>, Option<i64>)>> {
    let objects = space.objects().await?;
    // Kubernetes updates Endpoints and EndpointSlices whenever a pod becomes ready.
    let ours = objects.into_iter().filter(|object| !title(object).starts_with("Endpoint"));
    Ok(ours.map(|object| (title(&object), (object.metadata.uid, object.metadata.generation))).collect())
}
