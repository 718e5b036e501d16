//! The broker settings for `spec.metrics.otlp`.

use crate::{Reason, Refusal, cluster::Names};
use klamm_metadata::config::{OtlpEndpoint, otlp_headers};
use klamm_operator_api::ClusterSpec;
use std::collections::BTreeMap;

const ENDPOINT: &str = "klamm.otlp.endpoint";
const ATTRIBUTES: &str = "klamm.otlp.resource.attributes";

/// Adds nothing for a Cluster without the field.
pub(in crate::cluster) fn add(
    config: &mut BTreeMap<String, String>,
    names: &Names,
    spec: &ClusterSpec,
) -> Result<(), Refusal> {
    if config.contains_key(ENDPOINT) {
        let message =
            format!("spec.config: the operator sets {ENDPOINT}; use spec.metrics.otlp.endpoint instead");
        return Err(Refusal::new(Reason::InvalidConfig, message));
    }
    let Some(otlp) = spec.metrics.as_ref().and_then(|metrics| metrics.otlp.as_ref()) else { return Ok(()) };
    let Some(endpoint) = OtlpEndpoint::parse(&otlp.endpoint) else {
        let message = format!("spec.metrics.otlp.endpoint: expected {}", OtlpEndpoint::FORMS);
        return Err(Refusal::new(Reason::InvalidSpec, message));
    };
    if let Some(message) = start_error(config, endpoint.tls) {
        return Err(Refusal::new(Reason::InvalidConfig, format!("spec.config: {message}")));
    }
    let mut attributes = vec![format!("klamm.cluster.name={}", names.cluster)];
    if !names.namespace.is_empty() {
        attributes.push(format!("service.namespace={}", names.namespace));
    }
    attributes.extend(config.remove(ATTRIBUTES));
    config.insert(ATTRIBUTES.to_owned(), attributes.join(","));
    config.insert(ENDPOINT.to_owned(), otlp.endpoint.clone());
    Ok(())
}

/// Finds the common mistakes with which a broker would not start.
fn start_error(config: &BTreeMap<String, String>, has_tls: bool) -> Option<&'static str> {
    let headers = config.get("klamm.otlp.headers").filter(|text| !text.contains("${")); // only the broker can ask a config provider
    if let Some(Err(message)) = headers.map(|text| otlp_headers(text)) {
        return Some(message);
    }
    let has_trust = config.get("klamm.otlp.trust.file").is_some_and(|file| !file.is_empty());
    (has_trust && !has_tls).then_some("klamm.otlp.trust.file needs https:// in spec.metrics.otlp.endpoint")
}
