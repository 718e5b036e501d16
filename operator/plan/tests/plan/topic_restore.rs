//! `spec.restoreFrom` of a Topic.

use crate::topic::{condition, is, observed, settle, topic};
use klamm_plan::topic::{ObservedRestore, Restore, Step, plan, preview_restore};
use serde_json::json;

#[test]
fn a_missing_topic_is_restored_and_then_follows_its_spec() {
    let mut o = observed(json!({"partitions": 3, "restoreFrom": {}}), None);
    assert_eq!(settle(&mut o), [Step::Own, Step::Restore(Restore::default()), Step::Grow { partitions: 3 }]);
    assert_eq!(condition(&o, "Ready"), is("True", "Ready"));

    o.actual.as_mut().unwrap().restore =
        Some(ObservedRestore { waits_for: Some("x".into()), ..Default::default() });
    settle(&mut o);
    assert_eq!(condition(&o, "Ready"), is("False", "RestoringOffsets"));
    assert!(plan(&o).in_progress);
}

#[test]
fn a_live_topic_is_replaced_once_for_each_source() {
    let mut o = observed(json!({"partitions": 2, "restoreFrom": {}}), Some(topic(9, &[])));
    assert_eq!(settle(&mut o), []);
    assert_eq!(condition(&o, "Stalled"), is("True", "NameConflict"));

    for (source, replaced) in [
        (json!({"replace": true}), Some("id")),
        (json!({"replace": true, "time": "2027-01-31T09:30:00Z"}), Some("restored")),
        (json!({"replace": true, "time": "2027-01-31T10:30:00+01:00", "acceptLoss": true}), None),
        (json!({"replace": true}), None),
    ] {
        o.topic.spec.restore_from = serde_json::from_value(source.clone()).unwrap();
        o.topic.status = None;

        match &settle(&mut o)[..] {
            [Step::Restore(restore)] => {
                assert!(replaced.is_some() && restore.replaces.as_deref() == replaced)
            }
            steps => assert!(steps.is_empty() && replaced.is_none(), "{source}: {steps:?}"),
        }
    }
}

#[test]
fn an_invalid_source_creates_nothing() {
    let both = json!({"time": "2027-01-31T09:30:00Z", "topicId": "AAECAwQFBgcICQoLDA0ODw"});
    for source in [json!({"time": "10m"}), json!({"topicId": "payments"}), both] {
        let mut o = observed(json!({"restoreFrom": source}), None);
        assert_eq!(settle(&mut o), []);
        assert_eq!(condition(&o, "Stalled"), is("True", "InvalidSpec"));
        assert_eq!(preview_restore(&o.topic, None).unwrap().action, "refuse");
    }
}

#[test]
fn only_a_change_is_previewed() {
    let desired = observed(json!({"restoreFrom": {"replace": true}}), None).topic;
    assert!(preview_restore(&desired, None).unwrap().detail.contains("is replaced"));
    assert!(preview_restore(&desired, Some(&desired)).is_none());
}
