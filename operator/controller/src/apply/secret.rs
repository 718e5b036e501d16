//! Writes Secrets.

use crate::{
    context::Context,
    error::{During, Error},
    managers,
};
use k8s_openapi::{ByteString, api::core::v1::Secret};
use kube::{
    Api, ResourceExt,
    api::{ObjectMeta, Patch},
};
use serde_json::json;
use std::collections::BTreeMap;

/// Changes the Secret of the version in `metadata`, or creates it if there is no version. Both fail if somebody else was faster, so a
/// Secret of another owner is never overwritten. A file without content is removed. Returns the new version.
pub(crate) async fn write_secret(
    context: &Context,
    manager: &str,
    metadata: ObjectMeta,
    files: BTreeMap<String, Option<String>>,
) -> Result<Option<String>, Error> {
    let name = metadata.name.clone().unwrap_or_default();
    let secrets: Api<Secret> =
        Api::namespaced(context.client.clone(), metadata.namespace.as_deref().unwrap_or_default());
    let files = files.into_iter().map(|(file, text)| (file, text.map(|text| ByteString(text.into_bytes()))));
    let written = if metadata.resource_version.is_some() {
        let patch = json!({ "metadata": metadata, "data": BTreeMap::from_iter(files) });
        secrets.patch(&name, &managers::patches(manager), &Patch::Merge(patch)).await
    } else {
        let data = Some(files.filter_map(|(file, bytes)| Some((file, bytes?))).collect());
        secrets.create(&managers::posts(manager), &Secret { metadata, data, ..Secret::default() }).await
    };
    let written = written.during(|| format!("write Secret {name}"))?;
    let version = written.resource_version();
    context.caches.add_secret(written);
    Ok(version)
}
