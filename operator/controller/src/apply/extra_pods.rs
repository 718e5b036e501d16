//! Creates and deletes the pods of the nodes that no StatefulSet runs.

use super::{object, steps};
use crate::{
    context::Context,
    error::{During, Error},
    managers::{self, CLUSTER, OWNER},
};
use k8s_openapi::{
    NamespaceResourceScope,
    api::{
        apps::v1::ControllerRevision,
        core::v1::{PersistentVolumeClaim, Pod},
    },
};
use klamm_plan::{
    Kind,
    cluster::{ExtraPodStep, Names, ValidatedCluster},
    resources::ExtraPod,
};
use klamm_types::BrokerId;
use kube::{
    Api, Resource, ResourceExt,
    api::{DeleteParams, Patch},
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::fmt::Debug;

pub(super) fn describe(step: &ExtraPodStep) -> String {
    match step {
        ExtraPodStep::Create { set, broker, .. } => format!("created pod {set}-{broker}"),
        ExtraPodStep::Delete { pod, .. } => format!("deleted pod {pod}"),
        ExtraPodStep::SetClaimOwner { claim, .. } => format!("changed the owner of volume claim {claim}"),
    }
}

pub(super) async fn carry_out(
    context: &Context,
    valid: &ValidatedCluster,
    step: &ExtraPodStep,
) -> Result<(), Error> {
    match step {
        ExtraPodStep::Create { set, broker, revision } => {
            create_node(context, &valid.names, set, *broker, revision).await?;
        }
        ExtraPodStep::Delete { pod, uid } => {
            steps::delete::<Pod>(context, valid, pod, uid, None, DeleteParams::default()).await?;
        }
        ExtraPodStep::SetClaimOwner { claim, uid, set, set_uid, is_owner } => {
            let owner = match is_owner {
                true => {
                    json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "name": set, "uid": set_uid })
                }
                false => json!({ "$patch": "delete", "uid": set_uid }),
            };
            let patch = Patch::Strategic(json!({ "metadata": { "uid": uid, "ownerReferences": [owner] } }));

            let claims: Api<PersistentVolumeClaim> =
                Api::namespaced(context.client.clone(), &valid.names.namespace);
            let written = claims.patch(claim, &managers::patches(OWNER), &patch).await;
            context
                .caches
                .claims
                .add(written.during(|| format!("change the owner of volume claim {claim}"))?);
        }
    }
    Ok(())
}

/// Reads the StatefulSet from the API server. A cache may still have one that the rollback of an adoption has deleted.
async fn create_node(
    context: &Context,
    names: &Names,
    set: &str,
    id: BrokerId,
    revision: &str,
) -> Result<(), Error> {
    let what = || format!("read the template and the owner of pod {set}-{id}");
    let revisions: Api<ControllerRevision> = Api::namespaced(context.client.clone(), &names.namespace);
    let revision = revisions.get(revision).await.during(what)?;
    let owner = object::api(context, names, Kind::ConfigMap).get(&names.pod_owner()).await.during(what)?;
    let set = object::api(context, names, Kind::StatefulSet).get(set).await.during(what)?;

    let owner_uid = owner.uid().unwrap_or_default();
    let node = ExtraPod { names, id, set: json!(set), revision: json!(revision), owner_uid };
    for claim in node.claims() {
        if let Some(claim) = create_if_absent(context, names, claim).await? {
            context.caches.claims.add(claim);
        }
    }
    if let Some(pod) = create_if_absent(context, names, node.pod()).await? {
        context.caches.pods.add(pod);
    }
    Ok(())
}

/// Looks first, because a ResourceQuota would refuse the request even for an object that exists.
async fn create_if_absent<K>(context: &Context, names: &Names, manifest: Value) -> Result<Option<K>, Error>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>
        + Clone
        + Debug
        + DeserializeOwned
        + Serialize,
{
    let kind = K::kind(&());
    let object: K = serde_json::from_value(manifest)
        .map_err(|error| Error::Unreadable(format!("the template of a {kind}: {error}")))?;
    let name = object.name_any();

    let api: Api<K> = Api::namespaced(context.client.clone(), &names.namespace);
    match api.get_opt(&name).await.during(|| format!("read {kind} {name}"))? {
        Some(_) => Ok(None),
        None => api
            .create(&managers::posts(CLUSTER), &object)
            .await
            .map(Some)
            .during(|| format!("create {kind} {name}")),
    }
}
