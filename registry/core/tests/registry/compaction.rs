//! Random commands, with a restart from the compacted log between them.

use crate::{Registry, avro};
use klamm_registry_core::EncodedRecord;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Keeps the last record of each key, and no tombstone.
fn compacted(log: &[EncodedRecord]) -> Vec<EncodedRecord> {
    let is_last = |at: usize| log[at + 1..].iter().all(|later| later.key != log[at].key);
    (0..log.len()).filter(|at| is_last(*at) && log[*at].value.is_some()).map(|at| log[at].clone()).collect()
}

#[test]
fn compaction_changes_no_answer_and_frees_no_id() {
    let mut erased = 0;
    for seed in 1..=40_u64 {
        let mut state = seed;
        let mut pick = |count: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as usize % count
        };
        let (mut registry, mut given) = (Registry::default(), BTreeMap::<(bool, u64), Value>::new());
        for _ in 0..120 {
            let subject = ["a", "b", ":.x:a"][pick(3)];
            let permanent = ["", "?permanent=true"][pick(2)];
            let before = registry.store.schema_count();
            match pick(8) {
                0..=2 => {
                    let references = match pick(4) {
                        0 => json!([{"name": "Other", "subject": ":.:b", "version": 1 + pick(2)}]),
                        _ => json!([]),
                    };
                    let name = if subject == "b" { "B" } else { "A" };
                    let body =
                        json!({"schema": avro(name, &format!("f{}?", pick(9))), "references": references});
                    let answer =
                        registry.send(&format!("POST /subjects/{subject}/versions"), &body.to_string());
                    if let Some(id) = answer["id"].as_u64() {
                        let first =
                            given.entry((subject.starts_with(':'), id)).or_insert(answer["guid"].clone());
                        assert_eq!(*first, answer["guid"], "seed {seed}: the id {id} is given twice");
                    }
                }
                3 | 4 => drop(registry.send(&format!("DELETE /subjects/{subject}{permanent}"), "")),
                5 | 6 => drop(
                    registry
                        .send(&format!("DELETE /subjects/{subject}/versions/{}{permanent}", 1 + pick(3)), ""),
                ),
                _ => {
                    let all = "GET /schemas?deleted=true&subjectPrefix=:*:";
                    let expected = registry.send(all, "");
                    registry = Registry::load(compacted(&registry.log));
                    assert_eq!(registry.send(all, ""), expected, "seed {seed}");
                }
            }
            erased += before.saturating_sub(registry.store.schema_count());
        }
    }
    assert!(erased > 100, "only {erased} ids were deleted permanently");
}

#[test]
fn a_deletion_removes_each_spelling_of_a_key() {
    let version = r#"{"subject":"a","version":1,"id":1,"schema":"\"int\""}"#;
    let foreign = [
        (r#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":0}"#, version),
        (r#"{"subject":"a","version":1,"magic":1,"keytype":"SCHEMA"}"#, version),
        (r#"{"subject":"a","magic":0,"keytype":"DELETE_SUBJECT"}"#, r#"{"subject":"a","version":1}"#),
        (r#"{"subject":"a","magic":0,"keytype":"CONFIG"}"#, r#"{"compatibilityLevel":"NONE"}"#),
        (r#"{"keytype": "MODE", "magic": 0}"#, r#"{"mode":"READONLY"}"#),
    ];
    let mut registry = Registry::load(
        foreign.map(|(key, value)| EncodedRecord { key: key.into(), value: Some(value.into()) }),
    );
    registry.send("DELETE /mode", "");
    registry.send("DELETE /subjects/a?permanent=true", "");

    let left: Vec<String> = compacted(&registry.log).into_iter().map(|record| record.key).collect();
    assert_eq!(left, [r#"{"keytype":"NOOP","magic":0}"#]);
}
