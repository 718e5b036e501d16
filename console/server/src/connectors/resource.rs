//! A draft as a Connector resource, for a cluster whose operator would delete a connector without one.

use super::{CLASS, model::Model};
use klamm_connect_client::Settings;
use serde_json::json;

/// Returns YAML. Its texts are quoted as in JSON, so none of them changes its type or the structure.
pub fn manifest(cluster: &str, settings: &Settings, model: &Model) -> String {
    let name = json!(settings.get("name"));
    let mut lines = vec![
        "apiVersion: klamm.dev/v1alpha1".to_owned(),
        "kind: Connector".to_owned(),
        format!("metadata: {{name: {name}}}"),
        "spec:".to_owned(),
        format!("  clusterRef: {{name: {}}}", json!(cluster)),
        format!("  class: {}", json!(settings.get(CLASS))),
    ];

    let others = settings.iter().filter(|(key, _)| !["name", CLASS].contains(&key.as_str()));
    let (secret, plain): (Vec<_>, Vec<_>) = others.partition(|(key, value)| model.is_secret(key, value));

    lines.extend((!plain.is_empty()).then(|| "  config:".to_owned()));
    lines.extend(plain.iter().map(|(key, value)| format!("    {}: {}", json!(key), json!(value))));

    lines.extend((!secret.is_empty()).then(|| "  secretConfig:   # create this Secret first".to_owned()));
    for key in secret.iter().map(|(key, _)| json!(key)) {
        lines.push(format!("  - {{key: {key}, secretKeyRef: {{name: {name}, key: {key}}}}}"));
    }
    lines.join("\n")
}
