//! The deletion of Kafka topics after their Topic objects.

use crate::topic::{observed, settle, topic};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_plan::topic::{DELETE_AFTER_SECONDS, Deletion, OrphanStep, Owner, Step, other_claimants, plan};
use serde_json::json;

fn time(seconds: i64) -> Time {
    let start: Time = serde_json::from_str("\"2026-11-23T00:00:00Z\"").unwrap();
    Time(k8s_openapi::jiff::Timestamp::from_second(start.0.as_second() + seconds).unwrap())
}

fn deleted(uid: &str) -> Owner {
    let deletion = Deletion {
        time: time(0),
        topic_id: Some("id".to_owned()),
        object: None,
        even_in_use: false,
        is_copy: false,
    };
    Owner { uid: uid.to_owned(), deletion: Some(deletion), ..Owner::default() }
}

#[test]
fn a_topic_outlives_its_object_for_some_time() {
    let check = |owner: &Owner, is_claimed: bool, seconds: i64, expected: OrphanStep| {
        assert_eq!(
            owner.orphan_step(is_claimed, &time(0), &time(seconds)),
            expected,
            "{owner:?} {is_claimed} {seconds}"
        );
    };
    let new = Owner { uid: "a".to_owned(), ..Owner::default() };
    check(&new, false, 0, OrphanStep::Schedule);
    check(&new, true, 0, OrphanStep::Release); // an older Topic object takes over the topic
    check(&deleted("a"), false, 0, OrphanStep::Wait);
    check(&deleted("a"), false, DELETE_AFTER_SECONDS - 1, OrphanStep::Wait);
    check(&deleted("a"), false, DELETE_AFTER_SECONDS, OrphanStep::Delete);
    check(&deleted("a"), true, 1, OrphanStep::Release); // a Topic that is applied again cancels the deletion
    check(&deleted("a"), true, DELETE_AFTER_SECONDS, OrphanStep::Release);
}

#[test]
fn further_deletions_prolong_the_wait_up_to_a_limit() {
    let check = |latest, now, expected| {
        assert_eq!(deleted("a").orphan_step(false, &time(latest), &time(now)), expected)
    };
    check(500, 619, OrphanStep::Wait);
    check(500, 620, OrphanStep::Delete);
    check(1799, 1799, OrphanStep::Wait);
    check(1800, 1800, OrphanStep::Delete);
}

#[test]
fn other_objects_for_the_same_topic_are_found() {
    let all = [("a", 1, None), ("ended", 2, Some(9)), ("b", 3, None), ("c", 3, None)];
    let all = all.map(|(name, created, deleted)| {
        let mut topic = observed(json!({}), None).topic;
        topic.metadata.name = Some(name.to_owned());
        topic.metadata.creation_timestamp = Some(time(created));
        topic.metadata.deletion_timestamp = deleted.map(time);
        topic
    });
    let check = |index: usize, expected| {
        let (older, younger) = other_claimants(&all[index], &all);
        assert_eq!(json!([older, younger]), expected);
    };
    check(0, json!([null, "b"]));
    check(2, json!(["a", "c"]));
    check(3, json!(["a", null]));
}

#[test]
fn a_new_object_waits_for_the_record_of_the_old_one_to_go() {
    let mut o = observed(json!({"partitions": 1}), Some(topic(3, &[("retention.ms", "5")])));
    for owner in [deleted("old"), Owner { uid: "old".to_owned(), ..Owner::default() }] {
        o.owner = Some(owner);
        let plan = plan(&o);
        assert_eq!((plan.step, plan.status, plan.in_progress), (None, None, true));
    }
    (o.owner, o.actual) = (None, None);
    assert!(matches!(*settle(&mut o), [Step::Own, Step::Create { partitions: 1, .. }]));
}

#[test]
fn of_two_topics_of_the_same_second_the_first_name_gets_the_topic() {
    let mut o = observed(json!({}), Some(topic(1, &[])));
    o.owner = Some(Owner { uid: "younger".to_owned(), ..Owner::default() });
    o.younger = Some("u".to_owned());
    assert_eq!(settle(&mut o), []);
    assert!(o.topic.status.is_some());
}

#[test]
fn owners_are_stored_as_text() {
    let check = |owner: Owner, text: &str| {
        assert_eq!(serde_json::to_string(&owner).unwrap(), text);
        assert_eq!(serde_json::from_str::<Owner>(text).unwrap(), owner);
    };
    check(Owner { uid: "a".to_owned(), ..Owner::default() }, r#"{"uid":"a"}"#);
    check(deleted("a"), r#"{"uid":"a","deletion":{"time":"2026-11-23T00:00:00Z","topicId":"id"}}"#);
}

#[test]
fn a_refused_topic_gains_no_right_to_delete() {
    let mut observed = observed(json!({"onDelete": "Delete", "partitions": 1}), Some(topic(3, &[])));
    settle(&mut observed);
    assert_eq!((&observed.owner, plan(&observed).step), (&None, None));

    observed.topic.spec.partitions = None;
    assert_eq!(plan(&observed).step, Some(Step::Own));
}

#[test]
fn a_topic_cannot_make_a_registry_lose_its_schemas() {
    let compact = json!({"cleanup.policy": "compact"});
    for (mut spec, exists, remedy) in [
        (json!({"config": {"cleanup.policy": "delete"}}), true, Some("cleanup.policy: compact")),
        (json!({"config": {"cleanup.policy": ["compact", "delete"]}}), true, Some("cleanup.policy: compact")),
        (json!({}), false, Some("cleanup.policy: compact")),
        (json!({"config": compact, "partitions": 3}), false, Some("remove spec.partitions")),
        (json!({"onDelete": "Delete"}), true, Some("remove spec.onDelete")),
        (json!({"config": compact}), false, None),
        (json!({"config": {"max.message.bytes": 9_000_000}}), true, None),
    ] {
        spec["topicName"] = json!("_schemas");
        let observed = observed(spec.clone(), exists.then(|| topic(1, &[("cleanup.policy", "compact")])));
        let plan = plan(&observed);

        assert_eq!(plan.step.is_none(), remedy.is_some(), "{spec}");
        assert!(json!(plan.status).to_string().contains(remedy.unwrap_or_default()), "{spec}");
        assert!(klamm_plan::topic::is_retained(&observed.topic));
    }
}

#[test]
fn a_setting_that_is_a_list_in_kafka_may_be_one_in_the_spec() {
    let value = |key: &str, value| {
        let mut observed = observed(json!({"config": {key: value}}), Some(topic(1, &[])));
        settle(&mut observed);
        observed.actual.unwrap().config.remove(key)
    };
    assert_eq!(value("cleanup.policy", json!(["compact", "delete"])).as_deref(), Some("compact,delete"));
    assert_eq!(value("cleanup.policy", json!(["compact,delete"])), None);
    assert_eq!(value("compression.type", json!(["zstd"])), None);
}
