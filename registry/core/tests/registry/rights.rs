//! The rights on a subject are those on its topic.

use crate::{Registry, avro};
use klamm_registry_core::{Right, Rights};
use serde_json::json;

/// One right on the topic `orders`. As in Kafka, `Write` and `Delete` imply `Describe`.
struct OnOrders(Right);

impl Rights for OnOrders {
    fn has_on_topic(&self, right: Right, topic: &str) -> bool {
        topic == "orders" && (right == self.0 || right == Right::Describe && self.0 != Right::AlterConfigs)
    }

    fn configures_cluster(&self) -> bool {
        false
    }
}

fn order(fields: &str, item: &str) -> String {
    json!({"schema": avro("Order", fields), "references": [{"name": "Item", "subject": item, "version": 1}]})
        .to_string()
}

fn registry() -> Registry {
    let mut registry = Registry::default();
    registry.register("item", &avro("Item", "a"));
    registry.send("POST /subjects/orders-value/versions", &order("i:Item", "item"));
    registry.register("salaries-value", &avro("Item", "pay"));
    registry.send("PUT /config/orders-key", r#"{"alias":"salaries-value"}"#);
    registry.send("PUT /mode/:.new:", r#"{"mode":"IMPORT"}"#);
    registry
}

#[test]
fn each_request_needs_its_right() {
    use Right::*;
    let readers = &[Describe, Write, Delete][..];
    for (line, body, allowed) in [
        ("GET /schemas/ids/2", "", readers),
        ("GET /subjects/orders-value/versions/latest", "", readers),
        ("GET /subjects/item/versions/1", "", readers),
        ("GET /schemas/ids/1", "", readers),
        ("POST /subjects/orders-value/versions", &order("i:Item", "item"), readers),
        ("POST /subjects/orders-value/versions", &order("i:Item,b?", "item"), &[Write]),
        ("DELETE /subjects/orders-value", "", &[Delete]),
        ("DELETE /subjects/orders-value/versions/1", "", &[Delete]),
        ("PUT /config/orders-value", r#"{"compatibility":"NONE"}"#, &[AlterConfigs]),
        ("PUT /config/orders-value", r#"{"alias":":.test:orders-value"}"#, &[AlterConfigs]),
        ("PUT /config/orders-value", r#"{"alias":"salaries-value"}"#, &[]),
        ("PUT /mode/orders-value", r#"{"mode":"READONLY"}"#, &[AlterConfigs]),
        ("GET /config", "", &[Describe, Write, Delete, AlterConfigs]),
        ("GET /schemas/ids/3", "", &[]),
        ("GET /schemas/ids/3/subjects", "", &[]),
        ("GET /subjects/salaries-value/versions", "", &[]),
        ("GET /subjects/unknown/versions", "", &[]),
        ("GET /config/salaries-value", "", &[]),
        ("GET /subjects/orders-key/versions/1", "", &[]),
        ("DELETE /subjects/orders-key", "", &[]),
        ("POST /subjects/item/versions", &json!({"schema": avro("Item", "a,b?")}).to_string(), &[]),
        ("POST /subjects/orders-value/versions", &order("i:Item", "salaries-value"), &[]),
        ("POST /compatibility/subjects/orders-value/versions", &order("i:Item", "salaries-value"), &[]),
        ("POST /subjects/:.new:orders-value/versions", r#"{"schema":"\"int\"","id":2147483647}"#, &[]),
        ("PUT /mode/orders-value?force=true", r#"{"mode":"IMPORT"}"#, &[]),
        ("PUT /config", r#"{"compatibility":"NONE"}"#, &[]),
        ("PUT /mode/:.x:", r#"{"mode":"READONLY"}"#, &[]),
    ] {
        for right in [Describe, Write, Delete, AlterConfigs] {
            let answer = registry().send_as(&OnOrders(right), line, body);
            let expected = (!allowed.contains(&right)).then(|| json!(40301));
            assert_eq!(answer.get("error_code"), expected.as_ref(), "{line} with {right:?}: {answer}");
        }
    }
}

#[test]
fn lists_have_only_readable_subjects() {
    let (mut registry, reader) = (registry(), OnOrders(Right::Describe));
    registry.register("secret", &avro("Item", "a"));
    registry.register(":.secret:a", "\"int\"");
    assert_eq!(registry.send_as(&reader, "GET /subjects", ""), json!(["item", "orders-value"]));
    assert_eq!(registry.send_as(&reader, "GET /schemas", "").as_array().unwrap().len(), 2);
    assert_eq!(registry.send_as(&reader, "GET /schemas/ids/1/subjects", ""), json!(["item"]));
    assert_eq!(registry.send_as(&reader, "GET /contexts", ""), json!(["."]));
}

#[test]
fn a_reference_opens_only_its_version() {
    let mut registry = registry();
    let writer = OnOrders(Right::Write);
    let reference = json!({"name": "X", "subject": "salaries-value", "version": 1});
    let later = json!({"schema": avro("Item", "a,pay?"), "references": [reference]});
    let added = registry.send("POST /subjects/item/versions", &later.to_string());
    let plain = json!({"schema": avro("Item", "a,pay?")}).to_string();

    for (line, body) in [
        ("GET /subjects/item/versions/2", ""),
        ("GET /subjects/item/versions/latest/schema", ""),
        ("GET /subjects/item/versions/2/referencedby", ""),
        ("GET /subjects/item/metadata", ""),
        ("GET /subjects/salaries-value/versions/1", ""),
        (&format!("GET /schemas/ids/{}", added["id"]), ""),
        (&format!("GET /schemas/guids/{}", added["guid"].as_str().unwrap()), ""),
        ("POST /subjects/item", &plain),
        ("POST /subjects/item/versions", &plain),
        ("POST /subjects/item/versions", r#"{"metadata":{}}"#),
        ("POST /compatibility/subjects/item/versions?verbose=true", &plain),
        ("POST /subjects/orders-value/versions", &order("i:Item", "item").replace(":1", ":2")),
        ("POST /subjects/orders-value/versions", &order("i:Item", "item").replace(":1", ":-1")),
    ] {
        assert_eq!(registry.send_as(&writer, line, body)["error_code"], 40301, "{line} {body}");
    }
    assert_eq!(registry.send_as(&writer, "GET /subjects/item/versions", ""), json!([1]));
    assert!(!registry.send_as(&writer, "GET /schemas", "").to_string().contains("pay"));
    let first = json!({"schema": avro("Item", "a")}).to_string();
    assert_eq!(registry.send_as(&writer, "POST /subjects/item/versions", &first)["id"], 1);
}
