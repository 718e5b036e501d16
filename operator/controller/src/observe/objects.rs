//! Reads the Kubernetes objects that the operator has created for a Cluster.

use crate::{
    caches::api_resource,
    context::Context,
    error::{During, Error},
};
use klamm_plan::{
    HASH_ANNOTATION, Kind,
    cluster::{
        INSTANCE_LABEL, Names, Observed, ObservedObject, Ownership, ValidatedCluster, has_foreign_address,
        is_labelled, ownership,
    },
    fingerprint,
    resources::{created, keys},
};
use kube::{
    Api, ResourceExt,
    api::{DynamicObject, ObjectMeta},
};
use std::{collections::BTreeMap, sync::Arc};

/// Returns the existing objects with names that the Cluster uses. `quorum` is the quorum record.
pub(super) async fn all(
    context: &Context,
    valid: &ValidatedCluster,
    observed: &Observed,
    quorum: Option<&DynamicObject>,
) -> Result<BTreeMap<(Kind, String), ObservedObject>, Error> {
    let mut seen = BTreeMap::new();
    for (kind, name) in keys(valid, observed.pod_monitors, observed.routes.is_some()) {
        if let Some(object) = find(context, &valid.names, kind, &name).await? {
            let key = (kind, valid.names.namespace.clone(), name.clone());
            let fingerprint = fingerprint(&object.metadata, &object.data);
            let edited = context.applied().is_edited(&key, &fingerprint, context.now());
            let files = object.data["data"].as_object().into_iter().flat_map(|files| files.values());
            let has_foreign_address =
                files.filter_map(|file| file.as_str()).any(|file| has_foreign_address(&valid.names, file));
            seen.insert(
                (kind, name),
                ObservedObject { edited, has_foreign_address, ..object_seen(&object.metadata, valid) },
            );
        }
    }
    // The plan deletes these if they are not needed. Those of others have no labels, so they are not in the cache.
    for (kind, name) in [
        (Kind::NetworkPolicy, valid.names.cluster.clone()),
        (Kind::PodDisruptionBudget, valid.names.controller_budget()),
    ] {
        let cache = context.caches.objects(kind);
        if let Some(object) = cache.and_then(|cache| cache.get(&valid.names.namespace, &name)) {
            seen.entry((kind, name)).or_insert_with(|| object_seen(&object.metadata, valid));
        }
    }
    for (kind, name) in created(valid) {
        let metadata = match kind {
            Kind::Secret => secret_metadata(context, &valid.names, &name).await?,
            _ => quorum.map(|object| object.metadata.clone()),
        };
        seen.extend(metadata.map(|metadata| ((kind, name), object_seen(&metadata, valid))));
    }
    Ok(seen)
}

fn object_seen(metadata: &ObjectMeta, valid: &ValidatedCluster) -> ObservedObject {
    let ownership = ownership(metadata, &valid.names, &valid.uid);
    let is_lost = ownership == Ownership::Orphan || !is_labelled(metadata, &valid.names);
    let is_tracked = metadata.labels.as_ref().is_some_and(|labels| labels.contains_key(INSTANCE_LABEL));
    ObservedObject {
        ours: ownership != Ownership::Foreign,
        hash: metadata.annotations.as_ref().and_then(|all| all.get(HASH_ANNOTATION).cloned()),
        edited: false,
        has_foreign_address: false,
        dependent: metadata
            .uid
            .clone()
            .filter(|_| ownership == Ownership::Ours || (ownership == Ownership::Orphan && is_tracked)),
        orphan: metadata.uid.clone().filter(|_| ownership != Ownership::Foreign && is_lost),
    }
}

/// Returns an object. If it is not in the cache, asks the API server, because objects without the operator's labels are not watched.
pub(crate) async fn find(
    context: &Context,
    names: &Names,
    kind: Kind,
    name: &str,
) -> Result<Option<Arc<DynamicObject>>, Error> {
    let cached = context.caches.objects(kind).and_then(|cache| cache.get(&names.namespace, name));
    if cached.is_some() {
        return Ok(cached);
    }
    let api: Api<DynamicObject> =
        Api::namespaced_with(context.client.clone(), &names.namespace, &api_resource(kind));
    let found = api.get_opt(name).await.during(|| format!("read {kind:?} {name}"))?;
    Ok(found.map(Arc::new))
}

async fn secret_metadata(context: &Context, names: &Names, name: &str) -> Result<Option<ObjectMeta>, Error> {
    if let Some(secret) = context.caches.secrets.get(&names.namespace, name) {
        return Ok(Some(secret.metadata.clone()));
    }
    let api: Api<DynamicObject> =
        Api::namespaced_with(context.client.clone(), &names.namespace, &api_resource(Kind::Secret));
    let found = api.get_metadata_opt(name).await.during(|| format!("read Secret {name}"))?;
    Ok(found.map(|secret| secret.metadata))
}

/// Returns an object that belongs to the Cluster or that it adopts.
pub(super) async fn find_ours(
    context: &Context,
    names: &Names,
    uid: &str,
    kind: Kind,
    name: &str,
) -> Result<Option<Arc<DynamicObject>>, Error> {
    let found = find(context, names, kind, name).await?;
    Ok(found.filter(|object| ownership(&object.metadata, names, uid) != Ownership::Foreign))
}

/// Returns the text of a field in a ConfigMap.
pub(super) fn text(map: &DynamicObject, field: &str) -> Option<String> {
    map.data["data"][field].as_str().map(ToOwned::to_owned)
}

/// Returns the value of an annotation.
pub(super) fn annotation(object: &DynamicObject, name: &str) -> Option<String> {
    object.annotations().get(name).cloned()
}
