//! Reads Strimzi's resources from files or from Kubernetes.

use super::resource::{GROUP, is_policy_for_strimzi};
use crate::{plan::kubectl::Kubectl, resources};
use anyhow::{Context, ensure};
use klamm_types::decode_text;
use serde_json::{Value, json};
use std::path::PathBuf;

/// Resources that name no namespace get `namespace`.
pub fn of_files(paths: &[PathBuf], namespace: Option<&str>) -> anyhow::Result<Vec<Value>> {
    let mut documents = Vec::new();
    for path in paths {
        for file in resources::files(path).with_context(|| path.display().to_string())? {
            let bytes = crate::input::read(&file);
            let parsed = bytes.map_err(anyhow::Error::from).and_then(|bytes| parse(&bytes));
            documents.extend(parsed.with_context(|| file.display().to_string())?);
        }
    }

    for document in &mut documents {
        if let Some(metadata) = document["metadata"].as_object_mut().filter(|_| namespace.is_some()) {
            metadata.entry("namespace").or_insert_with(|| json!(namespace));
        }
    }
    Ok(documents)
}

pub fn parse(bytes: &[u8]) -> anyhow::Result<Vec<Value>> {
    let text = decode_text(bytes)?;
    let resources = resources::parse_secret(&text)?;

    let documents: Vec<Value> = resources.into_iter().flat_map(|one| unlisted(one.into_value())).collect();
    ensure!(
        documents.iter().all(|one| one["kind"].is_string()),
        "a document has no kind, so it is not a resource"
    );
    Ok(documents)
}

fn unlisted(mut document: Value) -> Vec<Value> {
    let is_list = document["kind"].as_str().is_some_and(|kind| kind.ends_with("List"));
    match document.get_mut("items") {
        Some(Value::Array(items)) if is_list => std::mem::take(items),
        _ => vec![document],
    }
}

/// Asks Kubernetes for the kinds too, since they differ between the versions of Strimzi.
pub fn of_namespace(kubectl: &Kubectl) -> anyhow::Result<Vec<Value>> {
    let get = |path: &str| kubectl.json(&["get", "--raw", path]);
    let group = get(&format!("/apis/{GROUP}"))
        .context("cannot find Strimzi in Kubernetes; give its files with -f")?;

    let mut kinds = Vec::new();
    for version in
        group["versions"].as_array().into_iter().flatten().filter_map(|one| one["groupVersion"].as_str())
    {
        let listed = get(&format!("/apis/{version}"))?;
        let names =
            listed["resources"].as_array().into_iter().flatten().filter_map(|one| one["name"].as_str());
        kinds.extend(names.filter(|name| !name.contains('/')).map(|name| format!("{name}.{GROUP}")));
    }
    kinds.sort();
    kinds.dedup();

    let list = |kinds: &str| kubectl.json(&["get", kinds, "--output=json"]).map(unlisted);
    let mut documents = list(&kinds.join(","))?;
    documents.extend(list("networkpolicies.networking.k8s.io")?.into_iter().filter(is_policy_for_strimzi));
    Ok(documents)
}
