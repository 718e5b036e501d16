//! `release-309b13e5` has the `_schemas` that this release wrote. Each line of `requests.jsonl` is a registration with
//! its id, and the records that its `klamm produce` wrote, with what its `klamm consume` showed.

use crate::{Registry, records::records};
use klamm_registry_core::{ContractCheck, Part};
use klamm_registry_formats::{Format, Schema};
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize)]
struct Case {
    topic: String,
    query: String,
    sent: Value,
    id: i32,
    records: Vec<Written>,
}

#[derive(Deserialize)]
struct Written {
    value: Vec<u8>,
    shown: String,
}

fn load() -> (Registry, Vec<Case>) {
    let cases = include_str!("release-309b13e5/requests.jsonl").lines();
    let cases = cases.map(|line| serde_json::from_str(line).expect("it is a case")).collect();
    (Registry::load(records(include_str!("release-309b13e5/schemas.tsv"))), cases)
}

fn schema_of(answer: &Value) -> Schema {
    let format = Format::deserialize(&answer["schemaType"]).expect("it has a format");
    Schema::parse(format, answer["schema"].as_str().expect("it has a text"), &[]).expect("it is valid")
}

#[test]
fn schemas_keep_their_ids_and_records_their_values() {
    let (mut registry, cases) = load();
    for Case { topic, query, sent, id, records } in cases {
        assert_eq!(
            registry.send(&format!("POST /subjects/{topic}-value{query}"), &sent.to_string())["id"],
            id
        );
        let registered =
            registry.send(&format!("POST /subjects/{topic}-value/versions{query}"), &sent.to_string());
        // Java misreads the records of this sender under the old id, so its new records get another one.
        assert_eq!(registered["id"], if topic == "long" { 16 } else { id }, "{topic}");

        for Written { value, shown } in records {
            let schema = schema_of(&registry.send(&format!("GET /schemas/ids/{id}"), ""));
            assert_eq!(schema.to_json(&value[5..]).unwrap(), shown);
            ContractCheck::new(&registry.store, &topic, Part::Value, true).check(None, &value).unwrap();
        }
    }
}

#[test]
fn a_serializer_that_cannot_add_a_version_keeps_working() {
    let (mut registry, cases) = load();
    registry.send("PUT /mode", r#"{"mode":"READONLY"}"#);
    for Case { topic, query, sent, id, .. } in cases {
        assert_eq!(
            registry.send(&format!("POST /subjects/{topic}-value/versions{query}"), &sent.to_string())["id"],
            id
        );
    }
}

#[test]
fn no_record_is_written_on_whose_message_readers_disagree() {
    let (mut registry, _) = load();
    let old = schema_of(&registry.send("GET /schemas/ids/1", ""));
    assert_eq!(old.from_json("{}", None).unwrap(), [0]);
    assert!(
        old.from_json("{}", Some("A.Deposit")).unwrap_err().to_string().contains("before its map fields")
    );

    let moved = "syntax = 'proto3'; message A { message Deposit { int64 paid_in = 1; } \
                 message Withdrawal { int64 paid_out = 1; } map<string, string> labels = 1; }";
    let body = json!({"schema": moved, "schemaType": "PROTOBUF"}).to_string();
    assert_eq!(registry.send("POST /subjects/short-value", &body)["error_code"], 40403);
    let new = schema_of(&registry.send("POST /subjects/short-value/versions", &body));
    assert_eq!(new.from_json("{}", Some("A.Deposit")).unwrap(), [4, 0, 0]);
}

#[test]
fn each_sender_gets_a_text_with_its_own_count() {
    let (_, cases) = load();
    let long = schema_of(&cases[1].sent);
    let descriptor = long.serialized().unwrap();
    let mut registry = Registry::default();
    for (text, normalize, id, index) in [
        (long.text(), false, 1, 2),
        (long.text(), true, 2, 0),
        (long.normalized(), false, 2, 0),
        (&descriptor, false, 1, 2),
        (&descriptor, true, 1, 2),
    ] {
        let body = json!({"schema": text, "schemaType": "PROTOBUF"}).to_string();
        let answer = registry.send(&format!("POST /subjects/a/versions?normalize={normalize}"), &body);
        assert_eq!(answer["id"], id);
        assert_eq!(schema_of(&answer).from_json("{}", Some("B.Deposit")).unwrap(), [4, 0, index]);
    }
}
