//! The part of a pod template that users can set.

use crate::{Reason, Refusal};
use serde_json::{Map, Value, json};

/// Supported fields of the pod spec: those that the operator does not set itself, or that may replace its values.
const SPEC: &[&str] = &[
    "affinity",
    "imagePullSecrets",
    "nodeSelector",
    "preemptionPolicy",
    "priorityClassName",
    "runtimeClassName",
    "schedulerName",
    "tolerations",
    "topologySpreadConstraints",
];

/// Returns the template if it only contains `metadata.labels`, `metadata.annotations` and the fields of [`SPEC`]. The CRD has no schema
/// for the template, so the types of the maps are checked here.
pub(crate) fn check(field: &str, template: Option<&Value>) -> Result<Value, Refusal> {
    let Some(template) = template else { return Ok(json!({})) };
    check_keys(&format!("{field}.template"), template, &["metadata", "spec"])?;
    if let Some(metadata) = template.get("metadata") {
        let field = format!("{field}.template.metadata");
        check_keys(&field, metadata, &["labels", "annotations"])?;
        map(&field, metadata)?
            .iter()
            .try_for_each(|(name, all)| check_strings(&format!("{field}.{name}"), all))?;
    }
    template.get("spec").map_or(Ok(()), |spec| check_keys(&format!("{field}.template.spec"), spec, SPEC))?;
    let is_reserved = |key: &&String| key.starts_with("klamm.dev/") || key.starts_with("app.kubernetes.io/");
    let labels = template["metadata"]["labels"].as_object().into_iter().flatten();
    match labels.map(|(key, _)| key).find(is_reserved) {
        Some(key) => Err(invalid(format!(
            "{field}.template.metadata.labels: the operator sets {key}; remove it from the spec"
        ))),
        None => Ok(template.clone()),
    }
}

fn check_keys(field: &str, value: &Value, supported: &[&str]) -> Result<(), Refusal> {
    match map(field, value)?.keys().find(|key| !supported.contains(&key.as_str())) {
        Some(key) => Err(Refusal::unsupported(format!("{field}.{key}"), supported.join(", "))),
        None => Ok(()),
    }
}

/// Checks that the values of labels or annotations are strings.
fn check_strings(field: &str, value: &Value) -> Result<(), Refusal> {
    match map(field, value)?.iter().find(|(_, value)| !value.is_string()) {
        Some((key, _)) => Err(invalid(format!("{field}.{key} must be a string; write the value in quotes"))),
        None => Ok(()),
    }
}

fn map<'a>(field: &str, value: &'a Value) -> Result<&'a Map<String, Value>, Refusal> {
    value.as_object().ok_or_else(|| invalid(format!("{field} must be a map")))
}

fn invalid(message: String) -> Refusal {
    Refusal::new(Reason::InvalidSpec, message)
}

/// Applies a JSON merge patch (RFC 7386) to `target`.
pub(crate) fn merge(target: &mut Value, patch: &Value) {
    let Value::Object(patch) = patch else {
        *target = patch.clone();
        return;
    };
    if !target.is_object() {
        *target = json!({});
    }
    for (key, value) in patch {
        if value.is_null() {
            if let Some(fields) = target.as_object_mut() {
                fields.remove(key);
            }
        } else {
            merge(&mut target[key], value);
        }
    }
}
