//! The scheduler's rules that depend only on a Node and a pod: node selector, required node affinity and taints.

use crate::cluster::ObservedNode;
use k8s_openapi::api::core::v1::Taint;
use serde_json::Value;

/// `spec` is that of a pod template.
pub(super) fn accepts(name: &str, node: &ObservedNode, spec: &Value) -> bool {
    let label = |key: &str| node.labels.get(key).map(String::as_str);
    let mut selector = spec["nodeSelector"].as_object().into_iter().flatten();

    let required = &spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    let matches_term = |term: &Value| {
        let labels = items(&term["matchExpressions"]).map(|one| meets(one, label(text(&one["key"]))));
        // The only field that Kubernetes supports is metadata.name.
        let fields = items(&term["matchFields"]).map(|one| meets(one, Some(name)));
        labels.chain(fields).reduce(|all, one| all && one).unwrap_or(false)
    };

    let mut taints = node.taints.iter().filter(|taint| taint.effect != "PreferNoSchedule");

    selector.all(|(key, value)| label(key) == value.as_str())
        && (required.is_null() || items(&required["nodeSelectorTerms"]).any(matches_term))
        && taints.all(|taint| items(&spec["tolerations"]).any(|one| tolerates(one, taint)))
}

fn meets(requirement: &Value, value: Option<&str>) -> bool {
    let is_listed = items(&requirement["values"]).any(|one| Some(text(one)) == value);
    let number = |text: &str| text.parse::<i64>().ok();
    let numbers = value.and_then(number).zip(number(text(&requirement["values"][0])));

    match text(&requirement["operator"]) {
        "In" => is_listed,
        "NotIn" => !is_listed,
        "Exists" => value.is_some(),
        "DoesNotExist" => value.is_none(),
        "Gt" => numbers.is_some_and(|(value, limit)| value > limit),
        "Lt" => numbers.is_some_and(|(value, limit)| value < limit),
        _ => false,
    }
}

fn tolerates(toleration: &Value, taint: &Taint) -> bool {
    let covers = |field: &str, value: &str| ["", value].contains(&text(&toleration[field]));
    let has_value = match text(&toleration["operator"]) {
        "Exists" => true,
        "" | "Equal" => text(&toleration["value"]) == taint.value.as_deref().unwrap_or_default(),
        _ => false,
    };

    covers("key", &taint.key) && covers("effect", &taint.effect) && has_value
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
