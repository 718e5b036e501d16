//! `spec.restoreFrom` of a Topic.

use crate::topic::{condition, is, observed, settle, topic};
use klamm_plan::{
    tenancy::Tenancy,
    topic::{ObservedRestore, RestorableTopic, Restore, Step, TopicRestores, plan, preview_restore},
};
use serde_json::json;

const ID: &str = "AAECAwQFBgcICQoLDA0ODw";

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
    let mut o = observed(json!({"partitions": 2, "restoreFrom": {"topicId": ID}}), Some(topic(9, &[])));
    assert_eq!(settle(&mut o), []);
    assert_eq!(condition(&o, "Stalled"), is("True", "NameConflict"));

    for (source, replaced) in [
        (json!({"replace": true, "topicId": ID}), Some("id")),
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
fn a_live_topic_is_kept_unless_its_replacement_is_named() {
    for (deleted_name, ready, text) in
        [("other", is("True", "Ready"), "Nothing was restored"), ("t", is("False", "NameConflict"), ID)]
    {
        let deleted =
            vec![RestorableTopic { name: deleted_name.into(), id: ID.into(), ..Default::default() }];
        let mut live = topic(1, &[]);
        live.add_restores("t", &TopicRestores { deleted, ..Default::default() });

        let mut o = observed(json!({"restoreFrom": {"replace": true}}), Some(live));
        assert_eq!(settle(&mut o), []);
        assert_eq!(condition(&o, "Ready"), ready);
        assert!(json!(o.topic.status).to_string().contains(text));
        assert!(preview_restore(&o.topic, None).unwrap().detail.contains("is kept"));
    }
}

#[test]
fn a_tenant_needs_full_access_to_restore() {
    let rewind = json!({"time": "2027-01-31T09:30:00Z", "replace": true});
    for (source, live) in [(json!({}), None), (rewind, Some(topic(1, &[])))] {
        for (prefix, ready) in [("t", is("False", "NotPermitted")), ("*", is("True", "Ready"))] {
            let spec = json!({"tenants": [{"namespace": "shop", "prefix": prefix}]});
            let mut o = observed(json!({"restoreFrom": source}), live.clone());
            o.topic.spec.cluster_ref.namespace = Some("kafka".into());
            o.may_restore = Tenancy::new(&serde_json::from_value(spec).unwrap()).permits_restore(&o.topic);

            assert_eq!(settle(&mut o).is_empty(), prefix == "t");
            assert_eq!(condition(&o, "Ready"), ready);
        }
    }
}

#[test]
fn an_invalid_source_creates_nothing() {
    let both = json!({"time": "2027-01-31T09:30:00Z", "topicId": ID});
    for source in [json!({"time": "10m"}), json!({"topicId": "payments"}), both] {
        let mut o = observed(json!({"restoreFrom": source}), None);
        assert_eq!(settle(&mut o), []);
        assert_eq!(condition(&o, "Stalled"), is("True", "InvalidSpec"));
        assert_eq!(preview_restore(&o.topic, None).unwrap().action, "refuse");
    }
}

#[test]
fn only_a_change_is_previewed() {
    let desired = observed(json!({"restoreFrom": {"replace": true, "topicId": ID}}), None).topic;
    assert!(preview_restore(&desired, None).unwrap().detail.contains("is replaced"));
    assert!(preview_restore(&desired, Some(&desired)).is_none());
}
