//! Finds the first difference between the answers of two brokers.

use super::known;
use super::names::identity;
use super::request::Request;
use serde_json::Value;
use std::fmt::{Display, Formatter};

/// A value that differs.
#[derive(Clone, Debug, PartialEq)]
pub struct Difference {
    /// Position of the request in its sequence.
    pub at: usize,
    pub api: String,
    /// Path of the value in the answer, such as `Topics[].ErrorCode`.
    pub path: String,
    pub kafka: Value,
    pub klamm: Value,
}

impl Display for Difference {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        let path = if self.path.is_empty() { "the answer" } else { &self.path };
        let (kafka, klamm) = (shorten(&self.kafka), shorten(&self.klamm));
        write!(f, "answer to request {}, {path}: Kafka {kafka}, Klamm {klamm}", self.at + 1)
    }
}

impl Difference {
    /// Returns true if both are the same fault in two sequences.
    pub fn resembles(&self, other: &Difference) -> bool {
        let is_error = self.path.ends_with("ErrorCode");
        (&self.api, &self.path) == (&other.api, &other.path)
            && (!is_error || (&self.kafka, &self.klamm) == (&other.kafka, &other.klamm))
    }
}

/// The beginning of a long value.
fn shorten(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(400) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// Returns the first difference that resembles none of `ignored`.
pub fn first(
    sequence: &[Request],
    kafka: &[Value],
    klamm: &[Value],
    ignored: &[Difference],
) -> Option<Difference> {
    let is_ignored = |found: &Difference| ignored.iter().any(|other| other.resembles(found));
    all(sequence, kafka, klamm).into_iter().find(|found| !is_ignored(found))
}

/// Returns all differences that are not known. Each broker has one answer for each request.
pub fn all(sequence: &[Request], kafka: &[Value], klamm: &[Value]) -> Vec<Difference> {
    let mut found = Vec::new();
    for (at, (request, (kafka, klamm))) in sequence.iter().zip(kafka.iter().zip(klamm)).enumerate() {
        if known::is_internal_error(kafka) {
            continue;
        }
        compare(kafka, klamm, "", &mut |path, kafka, klamm| {
            let (api, path) = (request.api.clone(), path.to_owned());
            let difference = Difference { at, api, path, kafka: kafka.clone(), klamm: klamm.clone() };
            found.extend((!known::is_known(request, &difference)).then_some(difference));
        });
    }
    found
}

fn compare(kafka: &Value, klamm: &Value, path: &str, report: &mut dyn FnMut(&str, &Value, &Value)) {
    match (kafka, klamm) {
        (Value::Object(one), Value::Object(two)) => {
            let only_klamm = two.keys().filter(|name| !one.contains_key(*name));
            for name in one.keys().chain(only_klamm) {
                let separator = if path.is_empty() { "" } else { "." };
                let path = format!("{path}{separator}{name}");
                let value = |fields: &serde_json::Map<String, Value>| {
                    fields.get(name).cloned().unwrap_or(Value::Null)
                };
                compare(&value(one), &value(two), &path, report);
            }
        }
        (Value::Array(one), Value::Array(two)) if one.len() == two.len() => {
            one.iter().zip(two).for_each(|(one, two)| compare(one, two, &format!("{path}[]"), report));
        }
        (Value::Array(one), Value::Array(two)) => {
            let path = format!("{path}[]");
            let extra = |some: &[Value], others: &[Value]| {
                let is_extra = |value: &&Value| others.iter().all(|other| identity(other) != identity(value));
                some.iter().filter(is_extra).cloned().collect::<Vec<Value>>()
            };
            let (only_kafka, only_klamm) = (extra(one, two), extra(two, one));
            if only_kafka.is_empty() && only_klamm.is_empty() {
                return report(&path, kafka, klamm);
            }
            only_kafka.iter().for_each(|value| report(&path, value, &Value::Null));
            only_klamm.iter().for_each(|value| report(&path, &Value::Null, value));
        }
        _ if kafka == klamm => {}
        _ => report(path, kafka, klamm),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn check(kafka: Value, klamm: Value, expected: Option<&str>) {
        let sequence = [Request { api: "Metadata".into(), version: 1, body: json!({}) }];
        let found = first(&sequence, &[kafka], &[klamm], &[]).map(|difference| difference.to_string());
        assert_eq!(found.as_deref(), expected);
    }

    #[test]
    fn the_first_difference_has_a_path() {
        let topic = |code| json!({ "Topics": [{ "Name": "a", "Code": 0 }, { "Name": "b", "Code": code }] });
        check(topic(3), topic(3), None);
        check(topic(3), topic(5), Some("answer to request 1, Topics[].Code: Kafka 3, Klamm 5"));
        check(json!([1]), json!([]), Some("answer to request 1, []: Kafka 1, Klamm null"));
        let topics = |names: &[&str]| names.iter().map(|name| json!({ "Name": name })).collect::<Value>();
        let extra = r#"answer to request 1, []: Kafka null, Klamm {"Name":"b"}"#;
        check(topics(&["a", "c"]), topics(&["a", "b", "c"]), Some(extra));
        check(json!({ "a": 1 }), json!({ "b": 1 }), Some("answer to request 1, a: Kafka 1, Klamm null"));
    }
}
