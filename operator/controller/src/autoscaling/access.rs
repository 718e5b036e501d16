//! Decides who may ask for the lag of a group.
//!
//! | Request | Groups |
//! |---|---|
//! | of the API server, whose namespace is authorized | all of the namespace's Cluster, or those of its prefix |
//! | on KEDA's port, with the token of a tenant's User | those of its prefix |
//! | on KEDA's port, in the name of the Cluster's namespace | those of no tenant, and what a real trigger asks for |
//!
//! The last kind of request has no proof, so the chart's NetworkPolicy admits only the namespaces of KEDA to the port.

use super::readings::ReadError;
use crate::{context::Context, observe};
use klamm_plan::{
    autoscaling::{Query, token},
    tenancy::{Grant, cluster_of},
    user::secret_conflict,
};
use kube::{
    Api,
    api::{ApiResource, DynamicObject},
    core::GroupVersionKind,
};

/// The kinds that have triggers, with their plurals. A request does not say which one it is for.
const KEDA_KINDS: [(&str, &str); 2] = [("ScaledObject", "scaledobjects"), ("ScaledJob", "scaledjobs")];

/// It has no `Debug`, because of the token.
#[derive(Clone)]
pub(super) enum Caller {
    ApiServer,
    /// Everything in its request is only a claim.
    OpenPort {
        scaled_object: String,
        token: Option<String>,
    },
}

/// Returns the permissions of the namespace that asks.
pub(super) async fn admit(context: &Context, query: &Query, caller: &Caller) -> Result<Grant, ReadError> {
    // This comes first, so that a stranger learns nothing about Clusters and their tenants.
    if let (Some(tenant), Caller::OpenPort { token, .. }) = (&query.tenant, caller) {
        authenticate(context, query, tenant, token.as_deref().unwrap_or_default()).await?;
    }

    let names = &query.names;
    let cluster =
        context.caches.clusters.get(&names.namespace, &names.cluster).ok_or(ReadError::NoCluster)?;
    let tenancy = observe::tenancy_with_readers(context, &cluster);
    let admitted = tenancy.admit_group(query.tenant.as_deref(), &query.group);
    admitted.map_err(|refusal| ReadError::NotPermitted(refusal.message))?;

    if let (None, Caller::OpenPort { scaled_object, .. }) = (&query.tenant, caller)
        && tenancy.is_in_prefix(&query.group)
        && !has_trigger(context, query, scaled_object).await?
    {
        let message = "only a trigger in its tenant's namespace or in the Cluster's can ask for this group";
        return Err(ReadError::NotPermitted(message.to_owned()));
    }
    tenancy.grant(query.tenant.as_deref()).map_err(|refusal| ReadError::NotPermitted(refusal.message))
}

async fn authenticate(context: &Context, query: &Query, tenant: &str, sent: &str) -> Result<(), ReadError> {
    let name = token::user_of(sent).ok_or(ReadError::Unauthenticated)?;
    let user = context.caches.users.get(tenant, name);
    let user = user.filter(|user| cluster_of(&user.metadata, &user.spec.cluster_ref) == query.names);
    let user = user.ok_or(ReadError::Unauthenticated)?;

    // The text of an error could tell a stranger that the User exists.
    let secret = observe::secrets::watched(context, tenant, name).await.ok().flatten();
    let secret = secret.filter(|secret| secret_conflict(&user, &secret.metadata).is_none());

    match token::is_in(&observe::secrets::files(secret.as_deref()), sent) {
        true => Ok(()),
        false => Err(ReadError::Unauthenticated),
    }
}

/// Returns true if an object of this name in the Cluster's namespace has a trigger for exactly this query.
async fn has_trigger(context: &Context, query: &Query, name: &str) -> Result<bool, ReadError> {
    // The name becomes part of a path.
    let is_name = name.len() <= 253
        && name.starts_with(|letter: char| letter.is_ascii_alphanumeric())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-.".contains(letter));
    if !is_name {
        return Ok(false);
    }

    for (kind, plural) in KEDA_KINDS {
        let kind = GroupVersionKind::gvk("keda.sh", "v1alpha1", kind);
        let resource = ApiResource::from_gvk_with_plural(&kind, plural);
        let api: Api<DynamicObject> =
            Api::namespaced_with(context.client.clone(), &query.names.namespace, &resource);

        match api.get(name).await {
            Ok(object) if query.is_among(&object.data["spec"]["triggers"]) => return Ok(true),
            Err(error) if !crate::error::is_absent(&error) => {
                let message = format!("the operator cannot read {plural}; check that its role may get them");
                return Err(ReadError::Unavailable(message));
            }
            _ => {}
        }
    }
    Ok(false)
}
