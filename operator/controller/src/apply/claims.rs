//! Changes of volume claims.

use crate::{
    context::Context,
    error::{During, Error},
    managers::{self, FORMATION},
};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use klamm_plan::{
    Refusal,
    cluster::{Expansion, Names},
};
use kube::{Api, api::Patch};
use serde_json::{Value, json};

/// Returns the first refusal of Kubernetes, for example for a StorageClass that does not allow expansion.
pub(crate) async fn expand_claims(
    context: &Context,
    names: &Names,
    expansions: &[Expansion],
) -> Result<Option<Refusal>, Error> {
    let mut first = None;
    for Expansion { claim, uid, size } in expansions {
        let change = json!({ "metadata": { "uid": uid }, "spec": { "resources": { "requests": { "storage": size } } } });
        match patch(context, names, claim, "expand", &change).await {
            Ok(()) => tracing::info!(
                namespace = names.namespace,
                claim,
                size,
                "changed the requested size of a volume"
            ),
            Err(error) => first = first.or(Some(error.refusal().ok_or(error)?)),
        }
    }
    Ok(first)
}

pub(super) async fn annotate(
    context: &Context,
    names: &Names,
    claim: &str,
    uid: Option<&String>,
    annotations: Value,
) -> Result<(), Error> {
    // A claim that a user has created may lack the label with which the operator watches it.
    let metadata =
        json!({ "uid": uid, "labels": { "klamm.dev/cluster": names.cluster }, "annotations": annotations });
    patch(context, names, claim, "annotate", &json!({ "metadata": metadata })).await
}

async fn patch(
    context: &Context,
    names: &Names,
    claim: &str,
    verb: &str,
    change: &Value,
) -> Result<(), Error> {
    let claims: Api<PersistentVolumeClaim> = Api::namespaced(context.client.clone(), &names.namespace);
    let result = claims.patch(claim, &managers::patches(FORMATION), &Patch::Merge(change)).await;
    context.caches.claims.add(result.during(|| format!("{verb} the volume claim {claim}"))?);
    Ok(())
}
