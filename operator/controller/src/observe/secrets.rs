//! Reads Secrets. The operator watches the metadata of all Secrets, and reads the content of those that it needs once per change.

use crate::{
    context::Context,
    error::{During, Error},
};
use k8s_openapi::{ByteString, api::core::v1::Secret};
use klamm_plan::cluster::{Names, Ownership, ownership};
use klamm_types::decode_text;
use kube::{Api, ResourceExt};
use std::{collections::BTreeMap, sync::Arc};

/// The values of a Secret by key.
pub(crate) type Files = BTreeMap<String, String>;

/// Returns the values that are text.
pub(crate) fn files(secret: Option<&Secret>) -> Files {
    let text = |(name, bytes): (&String, &ByteString)| Some((name.clone(), decode_text(&bytes.0).ok()?));
    secret.iter().flat_map(|secret| secret.data.iter().flatten()).filter_map(text).collect()
}

/// Returns the Secret if it belongs to this Cluster. The plan reports a Secret of another owner as NameConflict.
pub(crate) async fn ours(
    context: &Context,
    names: &Names,
    uid: &str,
    name: &str,
) -> Result<Option<Arc<Secret>>, Error> {
    let secret = read(context, &names.namespace, name).await?;
    Ok(secret.filter(|secret| ownership(&secret.metadata, names, uid) != Ownership::Foreign))
}

/// Returns a Secret that the watch has reported. A missing Secret causes no request.
pub(crate) async fn watched(
    context: &Context,
    namespace: &str,
    name: &str,
) -> Result<Option<Arc<Secret>>, Error> {
    match context.caches.secrets.get(namespace, name) {
        Some(_) => read(context, namespace, name).await,
        None => Ok(None),
    }
}

/// Returns the content of a Secret that a spec refers to, or the reason why it is unusable. A spec cannot make the operator copy its own
/// keys and passwords.
pub(crate) async fn referenced(
    context: &Context,
    namespace: &str,
    name: &str,
) -> Result<Result<Files, String>, Error> {
    Ok(match watched(context, namespace, name).await? {
        None => Err("does not exist".to_owned()),
        Some(secret)
            if secret
                .labels()
                .get("app.kubernetes.io/managed-by")
                .is_some_and(|by| by == "klamm-operator") =>
        {
            Err("belongs to the operator".to_owned())
        }
        Some(secret) => Ok(files(Some(&secret))),
    })
}

async fn read(context: &Context, namespace: &str, name: &str) -> Result<Option<Arc<Secret>>, Error> {
    if let Some(secret) = context.caches.secret(namespace, name) {
        return Ok(Some(secret));
    }
    let secrets: Api<Secret> = Api::namespaced(context.client.clone(), namespace);
    let secret = secrets.get_opt(name).await.during(|| format!("read Secret {name}"))?;
    Ok(secret.map(|secret| context.caches.keep_secret(secret)))
}
