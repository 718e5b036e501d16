//! The Clusters in a file.

use anyhow::{bail, ensure};
use klamm_operator_api::{Cluster, GROUP};
use klamm_types::decode_text;
use serde_json::{Value, json};
use std::path::Path;

pub fn read(file: &Path) -> anyhow::Result<Vec<Cluster>> {
    parse(&std::fs::read(if file == Path::new("-") { Path::new("/dev/stdin") } else { file })?)
}

fn parse(bytes: &[u8]) -> anyhow::Result<Vec<Cluster>> {
    let documents: Vec<Value> = serde_saphyr::from_multiple(&decode_text(bytes)?)?;
    let mut clusters = vec![];
    for document in documents
        .iter()
        .filter(|one| one["kind"] == "Cluster" && one["apiVersion"] == format!("{GROUP}/v1alpha1"))
    {
        let cluster: Cluster = serde_json::from_value(document.clone())?;
        if let Some(path) = unknown_field(&document["spec"], &json!(cluster.spec)) {
            bail!("a Cluster has no field spec{path}");
        }
        clusters.push(cluster);
    }
    ensure!(!clusters.is_empty(), "the file has no Cluster of {GROUP}/v1alpha1");
    Ok(clusters)
}

/// Returns the path of a field that the parser has dropped. A misspelt field would give a wrong plan.
fn unknown_field(written: &Value, parsed: &Value) -> Option<String> {
    match written {
        Value::Null => None,
        _ if parsed.is_null() => Some(String::new()),
        Value::Object(fields) => fields
            .iter()
            .find_map(|(name, value)| Some(format!(".{name}{}", unknown_field(value, &parsed[name])?))),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(at, item)| Some(format!("[{at}]{}", unknown_field(item, &parsed[at])?))),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn clusters_are_read_and_checked() {
        let text = include_str!("../../../../manifests/examples/secure.yaml");
        let windows: Vec<u8> = format!("\u{feff}{}", text.replace('\n', "\r\n"))
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        assert_eq!(parse(&windows).unwrap(), parse(text.as_bytes()).unwrap());
        let error = |text: &str| parse(text.as_bytes()).unwrap_err().to_string();
        assert_eq!(error(&text.replace("tls:", "ssl:")), "a Cluster has no field spec.listeners[0].ssl");
        assert_eq!(error("kind: Pod"), "the file has no Cluster of klamm.dev/v1alpha1");
    }
}
