//! The check of records against the subject of their topic.

use crate::{Registry, avro};
use klamm_registry_core::{ContractCheck, Part};

#[test]
fn a_record_must_name_a_version_of_its_subject() {
    let mut registry = Registry::default();
    let guid = registry.register("a-value", &avro("R", "a"))["guid"].as_str().unwrap().replace('-', "");
    registry.register("a-key", "\"string\"");
    registry.register("a-value", &avro("R", "a,b?"));
    registry.send("DELETE /subjects/a-value/versions/2", "");
    let by_guid = [&[1][..], &u128::from_str_radix(&guid, 16).unwrap().to_be_bytes()].concat();
    let check = |part, decodes, header: Option<&[u8]>, data: &[u8], expected: &str| {
        let mut check = ContractCheck::new(&registry.store, "a", part, decodes);
        for _ in 0..2 {
            let reason = check.check(header, data).err().unwrap_or_default();
            assert!(
                reason.contains(expected) && reason.is_empty() == expected.is_empty(),
                "{data:?}: {reason}"
            );
        }
        assert_eq!(check.has_missed(), expected.contains("no version"));
    };
    check(Part::Value, true, None, &[0, 0, 0, 0, 1, 2], "");
    check(Part::Value, true, Some(&by_guid), &[2], "");
    check(Part::Key, true, None, &[0, 0, 0, 0, 2, 0], "");
    check(Part::Value, false, None, &[0, 0, 0, 0, 1, 0x80], "");
    check(Part::Value, true, None, &[0, 0, 0, 0, 1, 0x80], "does not decode with the schema 1");
    check(Part::Value, false, None, &[0, 0, 0, 0, 2, 0], "no version of the subject a-value");
    check(Part::Value, false, None, &[0, 0, 0, 0, 3, 2, 2], "no version of the subject a-value");
    check(Part::Key, false, Some(&by_guid), &[2], "no version of the subject a-key");
    check(Part::Value, false, None, b"{}", "names no schema");
    check(Part::Value, false, None, b"", "names no schema");
}

#[test]
fn a_record_does_not_pass_because_of_the_one_before() {
    let mut registry = Registry::default();
    registry.register("a-value", "\"int\"");
    let mut check = ContractCheck::new(&registry.store, "a", Part::Value, false);
    let (known, unknown) = (&[0, 0, 0, 0, 1][..], &[0, 0, 0, 0, 2][..]);
    for (header, data, is_valid) in [
        (None, known, true),
        (None, unknown, false),
        (Some(unknown), known, false),
        (Some(known), unknown, true),
        (None, unknown, false),
    ] {
        assert_eq!(check.check(header, data).is_ok(), is_valid, "{header:?} {data:?}");
    }
}

#[test]
fn a_batch_cannot_hold_any_number_of_large_schemas() {
    let mut registry = Registry::default();
    let schema = serde_json::json!({"title": ",".repeat(150_000)}).to_string();
    for id in 1..=3 {
        registry.append(klamm_registry_core::EncodedRecord {
            key: format!(r#"{{"keytype":"SCHEMA","subject":"a-value","version":{id}}}"#),
            value: Some(serde_json::json!({"id": id, "schemaType": "JSON", "schema": schema}).to_string()),
        });
    }
    let mut check = ContractCheck::new(&registry.store, "a", Part::Value, true);
    assert_eq!(
        [1, 2, 1, 3].map(|id| check.check(None, &[0, 0, 0, 0, id, b'1']).is_ok()),
        [true, true, true, false]
    );
}
