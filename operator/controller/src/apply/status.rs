//! Writes the status of a custom resource.

use crate::{
    cache::Cache,
    context::Context,
    error::{During, Error},
    lenient::Lenient,
    managers,
};
use k8s_openapi::NamespaceResourceScope;
use kube::{Api, Resource, ResourceExt, api::Patch};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::json;

/// Replaces the status, and adds the changed object to `cache`. The uid protects a new object of the same name.
pub(crate) async fn write_status<K>(
    context: &Context,
    cache: &Cache<K>,
    object: &K,
    status: &impl Serialize,
) -> Result<(), Error>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + DeserializeOwned,
{
    write_status_with_manager(context, managers::STATUS, cache, object, status).await
}

/// Replaces the part of the status that belongs to a field manager.
pub(crate) async fn write_status_with_manager<K>(
    context: &Context,
    manager: &str,
    cache: &Cache<K>,
    object: &K,
    status: &impl Serialize,
) -> Result<(), Error>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + DeserializeOwned,
{
    cache.add(patch_status(context, manager, object, status).await?);
    Ok(())
}

/// Like [`write_status_with_manager`], but returns the changed object.
pub(crate) async fn patch_status<K>(
    context: &Context,
    manager: &str,
    object: &K,
    status: &impl Serialize,
) -> Result<K, Error>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + DeserializeOwned,
{
    let (kind, name) = (K::kind(&()), object.name_any());
    let api: Api<Lenient<K>> =
        Api::namespaced(context.client.clone(), &object.namespace().unwrap_or_default());
    let patch = json!({
        "apiVersion": K::api_version(&()),
        "kind": kind,
        "metadata": { "name": name, "uid": object.uid() },
        "status": status,
    });
    let result = api.patch_status(&name, &managers::applies(manager), &Patch::Apply(&patch)).await;
    result.map(|written| written.0).during(|| format!("write the status of {kind} {name}"))
}
