//! The label selectors of affinities and topology spread constraints. One that names the labels of Strimzi's pods would
//! match no pod of Klamm, and so allow all brokers on one node.

use super::field::{Field, Weight};
use serde_json::{Value, json};

const NAME: &str = "app.kubernetes.io/name";
const CLUSTER: &str = "klamm.dev/cluster";
const COMPONENT: &str = "app.kubernetes.io/component";
const MANAGED_BY: &str = "app.kubernetes.io/managed-by";

/// Parts of the JSON text of the labels that only Strimzi's pods have.
const OF_STRIMZI: [&str; 4] = ["strimzi.io/", "\"strimzi-", "\"kafka-connect\"", "\"kafka-mirror-maker-2\""];

pub fn translate(field: Field) -> Value {
    let mut rules = field.peek().clone();
    rename_labels(&mut rules);

    let text = rules.to_string();
    if OF_STRIMZI.iter().any(|part| text.contains(part)) {
        field.remark(
            Weight::Lost,
            "Klamm's pods lack a label of Strimzi that it selects; change the selector",
        );
    }
    field.convert(|_| Some(rules)).unwrap_or_default()
}

/// Leaves the selectors of nodes and namespaces alone.
fn rename_labels(rules: &mut Value) {
    if let Some(selector) = rules.get_mut("labelSelector").filter(|selector| selector.is_object()) {
        rename_in_selector(selector);
        leave_out_workers(selector);
    }

    match rules {
        Value::Object(members) => members.values_mut().for_each(rename_labels),
        Value::Array(items) => items.iter_mut().for_each(rename_labels),
        _ => {}
    }
}

fn rename_in_selector(selector: &mut Value) {
    if let Some(labels) = selector.get_mut("matchLabels").and_then(Value::as_object_mut) {
        for (key, value) in std::mem::take(labels) {
            match own_label(&key, &value) {
                Some((key, value)) => labels.insert(key.to_owned(), value.into()),
                None => labels.insert(key, value),
            };
        }
    }

    for expression in selector.get_mut("matchExpressions").and_then(Value::as_array_mut).into_iter().flatten()
    {
        let original = expression.clone();
        let Some((key, values)) = original["key"].as_str().zip(original["values"].as_array()) else {
            continue;
        };

        let own: Vec<_> =
            values.iter().map(|value| own_label(key, value)).collect::<Option<_>>().unwrap_or_default();
        if let Some((key, _)) = own.first() {
            expression["key"] = json!(key);
            expression["values"] = own.iter().map(|(_, value)| *value).collect();
        }
    }
}

/// Connect workers and the console have the name and cluster labels of the brokers, and must still fit beside them.
fn leave_out_workers(selector: &mut Value) {
    let mut expressions = selector["matchExpressions"].as_array().cloned().unwrap_or_default();
    let by_name = json!({ "key": NAME, "operator": "In", "values": ["klamm"] });
    let is_by_cluster = selector["matchLabels"][CLUSTER].is_string()
        || expressions.iter().any(|one| one["key"] == CLUSTER && one["operator"] == "In");

    if is_by_cluster || selector["matchLabels"][NAME] == "klamm" || expressions.contains(&by_name) {
        expressions.push(json!({ "key": COMPONENT, "operator": "In", "values": ["broker", "controller"] }));
        selector["matchExpressions"] = expressions.into();
    }
}

fn own_label<'a>(key: &str, value: &'a Value) -> Option<(&'static str, &'a str)> {
    Some(match (key, value.as_str()?) {
        ("strimzi.io/cluster", cluster) => (CLUSTER, cluster),
        ("strimzi.io/name", name) => (CLUSTER, name.strip_suffix("-kafka")?),
        ("app.kubernetes.io/part-of", name) => (CLUSTER, name.strip_prefix("strimzi-")?),
        ("strimzi.io/pool-name", pool) => ("klamm.dev/pool", pool),
        ("strimzi.io/broker-role", "true") => (COMPONENT, "broker"),
        ("strimzi.io/broker-role", "false") => (COMPONENT, "controller"),
        (NAME | "strimzi.io/component-type", "kafka") | ("strimzi.io/kind", "Kafka") => (NAME, "klamm"),
        (NAME, other) => (NAME, other),
        (MANAGED_BY, "strimzi-cluster-operator") => (MANAGED_BY, "klamm-operator"),
        _ => return None,
    })
}
