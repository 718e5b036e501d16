//! The format of `_schemas`. `schemas.tsv` has a key and a value in each line, as `kafka-console-consumer` prints them.

use crate::{Registry, avro};
use klamm_registry_core::{EncodedRecord, Record};
use serde_json::json;

const FIXTURE: &str = include_str!("schemas.tsv");

pub fn records(text: &str) -> impl Iterator<Item = EncodedRecord> {
    let record = |(key, value): (&str, &str)| EncodedRecord {
        key: key.to_owned(),
        value: (value != "null").then(|| value.to_owned()),
    };
    text.lines().filter_map(|line| line.split_once('\t')).map(record)
}

#[test]
fn the_fixture_opens_whole() {
    let mut registry = Registry::load(records(FIXTURE));
    let mut check = |target: &str, pointer, expected| {
        assert_eq!(registry.send(&format!("GET {target}"), "").pointer(pointer), Some(&expected), "{target}");
    };
    check("/subjects", "", json!(["a-value", "item", "loop"]));
    check("/subjects?deletedOnly=true", "", json!([":.x:p", "old"]));
    check("/schemas/ids/1", "/schema", json!("\"string\""));
    check("/schemas/ids/1?subject=:.x:", "/schemaType", json!("PROTOBUF"));
    check("/schemas/guids/00000000-0000-0000-0000-000000000004", "/ruleSet/domainRules/0/name", json!("r"));
    check("/subjects/item/versions/1/referencedby", "", json!([4]));
    check("/config", "/compatibilityLevel", json!("FULL"));
    check("/config/a-value", "/compatibilityLevel", json!("NONE"));
    check("/mode/:.x:p?defaultToGlobal=true", "/mode", json!("READONLY"));
    assert_eq!(registry.register("item", &avro("I", ""))["id"], 2, "another spelling is the same schema");
    assert_eq!(registry.register("new", "\"long\"")["id"], 10);
    assert_eq!(registry.register("loop", "\"long\"")["error_code"], 42201, "a cycle of references ends");
}

#[test]
fn records_are_written_as_in_the_fixture() {
    let own = records(FIXTURE.split_once('#').unwrap().1).collect::<Vec<_>>();
    assert_eq!(own.len(), 8);
    for record in own {
        let decoded =
            Record::decode(record.key.as_bytes(), record.value.as_deref().map(str::as_bytes)).unwrap();
        assert_eq!(decoded.encode(), Some(record));
    }
}

#[test]
fn the_id_of_an_unreadable_record_is_not_given_again() {
    let mut registry = Registry::default();
    let key = br#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}"#;
    assert!(registry.store.apply_encoded(key, Some(br#"{"id":7,"schemaType":"XML","schema":""}"#)).is_err());
    assert!(registry.store.apply_encoded(b"\xff", None).is_err());
    assert_eq!(registry.register("b", "\"int\"")["id"], 8);
}
