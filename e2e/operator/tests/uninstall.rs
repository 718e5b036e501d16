//! `kubectl delete -f manifests/install.yaml` ends although there are Topics. A new installation continues with the records.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use klamm_e2e::clients::records;
use klamm_e2e::space::title;
use klamm_e2e::{Cluster, Space, cluster, documents, operator, scenario};
use kube::api::{DeleteParams, DynamicObject};
use kube::core::GroupVersionKind;
use kube::discovery::{Scope, pinned_kind};
use kube::{Api, ResourceExt};

const TOPIC: &str = "
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: events}
spec: {clusterRef: {name: orders}}
";
const WITHIN: Duration = Duration::from_secs(120);

#[test]
fn uninstall_with_topics() -> Result<()> {
    scenario("uninstall", async |space| {
        let outcome = delete_and_install(space).await;
        operator::install().await?; // for the other tests
        outcome
    })
}

async fn delete_and_install(space: &Space) -> Result<()> {
    let operators = operator::install().await?;
    let clients = Cluster::apply(space, &cluster::yaml("Retain")).await?.clients().await?;
    space.apply(TOPIC).await?;
    let topics = space.dynamic("klamm.dev/v1alpha1", "Topic").await?;
    space.wait_condition(&topics, "events", "Ready", WITHIN).await?;
    clients.produce("events", &records(0..10)).await?;

    let installed = documents::parse(&documents::file("manifests/install.yaml")?)?;
    for object in &installed {
        delete(space, object).await?;
    }
    let definitions: Api<CustomResourceDefinition> = Api::all(space.client().clone());
    for name in ["topics.klamm.dev", "clusters.klamm.dev"] {
        space.wait(&definitions, name, "gone", WITHIN, |definition| definition.is_none()).await?;
    }
    let namespaces: Api<Namespace> = Api::all(space.client().clone());
    space.wait(&namespaces, operators.name(), "gone", WITHIN, |namespace| namespace.is_none()).await?;

    operator::install().await?;
    let clients = Cluster::apply(space, &cluster::yaml("Retain")).await?.clients().await?;
    ensure!(clients.consume("events").await? == records(0..10), "records were lost");
    Ok(())
}

/// Deletes an object without waiting for it, as `kubectl delete` does before it waits for all.
async fn delete(space: &Space, object: &DynamicObject) -> Result<()> {
    let types = object.types.as_ref().context("an object without a kind")?;
    let (group, version) = types.api_version.split_once('/').unwrap_or(("", &types.api_version));
    let kind = GroupVersionKind::gvk(group, version, &types.kind);
    let (resource, capabilities) = pinned_kind(space.client(), &kind).await?;
    let api: Api<DynamicObject> = match (capabilities.scope, object.namespace()) {
        (Scope::Namespaced, Some(namespace)) => {
            Api::namespaced_with(space.client().clone(), &namespace, &resource)
        }
        _ => Api::all_with(space.client().clone(), &resource),
    };
    match api.delete(&object.name_any(), &DeleteParams::background()).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()), // its namespace was faster
        deleted => deleted.map(drop).with_context(|| format!("{} cannot be deleted", title(object))),
    }
}
