//! YAML files with several documents.

use std::path::Path;

use anyhow::{Context, Result};
use kube::api::DynamicObject;

/// Reads a file of the repository, such as an example manifest.
pub fn file(path: &str) -> Result<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path);
    std::fs::read_to_string(&path).with_context(|| format!("{} could not be read", path.display()))
}

/// Parses Kubernetes objects. Empty documents are skipped.
pub fn parse(text: &str) -> Result<Vec<DynamicObject>> {
    let documents: Vec<serde_json::Value> = serde_saphyr::from_multiple(text).context("invalid YAML")?;
    let objects = documents.into_iter().filter(|document| !document.is_null());
    objects
        .map(|object| serde_json::from_value(object).context("a document is not a Kubernetes object"))
        .collect()
}

/// Joins objects into one document for kubectl.
pub fn list(objects: &[DynamicObject]) -> String {
    serde_json::json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string()
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn documents_are_separated() {
        let objects = parse("---\n# only a comment\n---\napiVersion: v1\nkind: Pod\nmetadata: {name: a}\n---\napiVersion: v1\nkind: Pod\nmetadata: {name: b}\n").unwrap();
        let names: Vec<_> = objects.iter().map(|object| object.metadata.name.as_deref()).collect();
        assert_eq!(names, [Some("a"), Some("b")]);
    }
}
