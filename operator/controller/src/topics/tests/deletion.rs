//! Deletions of Topics.

use super::{
    OWNERS,
    fixture::{DEFINITION, Fixture, SHOP},
};
use crate::reconcile::tests::{CLUSTER, TOPICS, parse};
use klamm_plan::topic::LastRequests;
use kube::runtime::watcher::Event;
use serde_json::{Value, json};

fn terminating() -> Value {
    json!({"metadata": {"deletionTimestamp": "2026-11-23T00:00:00Z"}})
}

/// Returns true if the Kafka topic is kept. `before` precedes the deletion of its Topic, and `after` follows 100 s later.
async fn is_kept(before: fn(&mut Fixture), after: fn(&mut Fixture)) -> bool {
    is_kept_for(70, before, after).await
}

async fn is_kept_for(seconds: u64, before: fn(&mut Fixture), after: fn(&mut Fixture)) -> bool {
    let mut f = Fixture::new().await;
    before(&mut f);
    f.delete("events");
    f.run(100).await;
    after(&mut f);
    let id = f.kafka().topics["events"].id.clone();
    f.run(seconds).await;
    f.kafka().topics.values().any(|topic| topic.id == id)
}

#[tokio::test]
async fn kafka_topics_are_deleted() {
    assert!(!is_kept_for(21, |_| {}, |_| {}).await);
    assert!(is_kept_for(59, |_| {}, |f| f.restart("klamm-system")).await, "it watches the traffic anew");
    assert!(!is_kept(|_| {}, |f| f.restart("klamm-system")).await);
}

#[tokio::test]
async fn a_deletion_is_announced_and_reported() {
    let mut f = Fixture::new().await;
    f.delete("events");
    f.run(1).await;
    let message = "The Topic was deleted, so the topic is deleted at 1970-01-01T00:02:04Z. To keep it, apply the \
                   Topic again";
    let entry =
        json!({"kind": "Topic", "name": "events", "time": "1970-01-01T00:02:04Z", "message": message});
    assert_eq!(f.deletions(), json!([entry]));
    assert_eq!(f.events("TopicDeletionScheduled"), [format!("shop events: {message}")]);

    f.run(120).await;
    assert_eq!(f.events("TopicsDeleted"), ["shop events: The topic was deleted after its Topic"]);
    assert_eq!(f.deletions(), json!([]));
}

fn produce(f: &mut Fixture) {
    f.kafka().traffic.entry("events".into()).or_default().entry(0).or_default().produced += 1;
}

fn join(f: &mut Fixture) {
    f.kafka().groups.insert("events".into(), ["billing".into()].into());
}

#[tokio::test]
async fn a_topic_in_use_is_only_deleted_with_consent() {
    let consent: fn(&mut Fixture) = |f| {
        let annotations = json!({"klamm.dev/delete-in-use": "true"});
        f.merge(&format!("{TOPICS}/events"), json!({"metadata": {"annotations": annotations}}));
    };
    for client in [produce, join] {
        assert!(is_kept(|_| {}, client).await);
        assert!(!is_kept(consent, client).await);
    }
    assert!(!is_kept(produce, |_| {}).await, "the producer has stopped");
    assert!(is_kept(|_| {}, |f| f.kafka().has_silent_broker = true).await);
}

#[tokio::test]
async fn clients_that_move_no_records_keep_the_topic_even_after_a_restart_of_the_operator() {
    // The seconds since the last request for the topic and since the last denial, 160 s after the deletion.
    for (case, unused, denial, expected) in [
        ("a reader waits, or a producer is denied", 5, None, true),
        ("the clients have crashed at a denial", 160, Some(("shop", 158)), true),
        ("they fail to log in as a deleted user", 160, Some(("", 1)), true),
        ("another tenant was denied", 160, Some(("billing", 1)), false),
        ("the application was removed with the Topic", 160, None, false),
        ("the denial is old", 160, Some(("shop", 3000)), false),
        ("the denied clients use other topics", 3000, Some(("shop", 1)), false),
    ] {
        let mut f = Fixture::new().await;
        f.delete("events");
        f.run(100).await;
        f.restart("klamm-system");
        f.kafka().last_requests = LastRequests {
            topics: [("events".into(), unused)].into(),
            denials: denial.into_iter().map(|(user, seconds)| (user.into(), seconds)).collect(),
            users: [("events".into(), ["shop".into()].into())].into(),
        };
        f.run(70).await;

        assert_eq!(f.kafka().topics.contains_key("events"), expected, "{case}");
        assert_eq!(f.events("TopicsKept").len(), usize::from(expected), "{case}");
    }
}

#[tokio::test]
async fn the_traffic_is_watched_anew_after_a_restart_of_a_broker() {
    assert!(is_kept_for(70, produce, |f| f.kafka().traffic.clear()).await);
    assert!(!is_kept_for(100, produce, |f| f.kafka().traffic.clear()).await);
}

#[tokio::test]
async fn a_kept_topic_is_listed_until_it_is_deleted_or_has_a_topic_again() {
    let ends: [fn(&mut Fixture); 2] = [|f| f.kafka().topics.clear(), |f| f.create("events", json!({}))];
    for end in ends {
        let mut f = Fixture::new().await;
        join(&mut f);
        f.delete("events");
        f.run(130).await;
        f.kafka().groups.clear();
        f.restart("klamm-system");
        f.run(300).await;

        assert!(f.kafka().topics.contains_key("events"));
        assert!(f.deletions()[0]["message"].as_str().unwrap().contains("used by the consumer group billing"));
        assert_eq!(f.events("TopicsKept").len(), 1);

        end(&mut f);
        f.run(10).await;
        assert_eq!(f.deletions(), json!([]));
    }
}

#[tokio::test]
async fn missing_rights_keep_the_topic_unless_the_watch_proves_that_the_crd_stayed() {
    let forbid: fn(&mut Fixture) = |f| f.operator.api.set_fault(Some(("customresourcedefinitions", 403)));
    let list_again: fn(&mut Fixture) = |f| drop(f.operator.context.caches.topics.record(Event::Init));
    let recreate: fn(&mut Fixture) = |f| {
        f.operator.api.merge(DEFINITION, &json!({"metadata": {"creationTimestamp": "1970-01-01T00:00:03Z"}}));
        f.operator.context.caches.topics.record(Event::Init);
    };

    assert!(!is_kept(forbid, |_| {}).await);
    assert!(is_kept(forbid, list_again).await);
    assert!(!is_kept(|_| {}, list_again).await);
    assert!(is_kept(|_| {}, recreate).await);
    assert!(is_kept(|_| {}, |f| f.operator.api.set_fault(Some((SHOP, 403)))).await);
}

#[tokio::test]
async fn a_renamed_topic_resets_the_settings_that_its_new_spec_lacks() {
    for (on_delete, pause) in [("Delete", None), ("Retain", None), ("Delete", Some(30))] {
        let mut f = Fixture::new().await;
        let config = json!({"retention.ms": 3_600_000, "max.message.bytes": 5000});
        f.create("old", json!({"topicName": "t", "config": config, "onDelete": on_delete}));
        f.run(3).await;

        if let Some(seconds) = pause {
            f.delete("old");
            f.run(seconds).await;
        }
        f.create("renamed", json!({"topicName": "t", "config": {"max.message.bytes": 5000}}));
        if pause.is_none() {
            f.run(3).await;
            f.delete("old");
        }
        f.run(10).await;

        assert_eq!(f.reason("renamed"), "Ready");
        assert_eq!(Vec::from_iter(f.kafka().topics["t"].config.keys()), ["max.message.bytes"]);
    }
}

#[tokio::test]
async fn a_topic_that_is_applied_again_cancels_the_deletion() {
    for pause in [0, 100] {
        let mut f = Fixture::new().await;
        let id = f.kafka().topics["events"].id.clone();
        f.delete("events");
        f.run(pause).await;
        f.create("new", json!({"topicName": "events"}));
        f.run(200).await;
        assert_eq!(f.reason("new"), "Ready");
        assert_eq!(f.kafka().topics["events"].id, id);
    }
}

#[tokio::test]
async fn a_deletion_that_no_watch_saw_keeps_the_topic_and_is_reported() {
    let list_again = |f: &mut Fixture| {
        [Event::Init, Event::InitDone]
            .into_iter()
            .for_each(|event| drop(f.operator.context.caches.topics.record(event)));
    };
    let misses: [fn(&mut Fixture); 2] = [|f| f.restart("klamm-system"), list_again];
    for miss in misses {
        let mut f = Fixture::new().await;
        f.operator.api.remove(&format!("{TOPICS}/events"));
        miss(&mut f);
        f.run(200).await;
        assert!(f.kafka().topics.contains_key("events"));
        let api = &f.operator.api;
        assert!(api.get(OWNERS).unwrap()["data"]["events"].is_null());
        assert!(api.paths().iter().any(|path| api.get(path).unwrap()["reason"] == "TopicsKept"));
    }
}

#[tokio::test]
async fn kafka_topics_are_kept() {
    assert!(is_kept(|f| f.create("heir", json!({"topicName": "events"})), |_| {}).await);
    assert!(
        is_kept(|f| f.merge(&format!("{TOPICS}/events"), json!({"spec": {"onDelete": "Retain"}})), |_| {})
            .await
    );
    assert!(is_kept(|_| {}, |f| f.merge(CLUSTER, terminating())).await);
    assert!(is_kept(|_| {}, |f| drop(f.operator.api.merge(DEFINITION, &terminating()))).await);
    assert!(is_kept(|_| {}, |f| f.alter("events", |topic| topic.id = "recreated".into())).await);
    assert!(is_kept(|_| {}, |f| f.restart("second-operator")).await);
    assert!(
        is_kept(|f| f.create("other", json!({})), |f| f.delete("other")).await,
        "more deletions may follow"
    );
}

#[tokio::test]
async fn a_topic_is_kept_if_only_the_cache_lacks_its_owner() {
    let mut f = Fixture::new().await;
    let topic = f.operator.api.get(&format!("{TOPICS}/events")).unwrap();
    f.operator.context.caches.topics.record(Event::Delete(parse(&topic)));
    assert!(f.run(200).await.contains(&format!("GET {TOPICS}")));
    assert_eq!(f.kafka().topics.len(), 1);
}

#[tokio::test]
async fn the_large_config_map_of_an_earlier_operator_is_read_and_does_not_grow() {
    let mut f = Fixture::new().await;
    let (topic, mut data) = (f.kafka().topics["events"].clone(), json!({}));
    for name in (0..600).map(|number| format!("t{number}")) {
        data[&name] = format!(r#"{{"uid":"{name}"}}"#).into();
        f.kafka().topics.insert(name.as_str().into(), topic.clone());
        f.create(&name, json!({}));
    }
    f.alter("t7", |topic| topic.id = "t7".into());
    f.merge(OWNERS, json!({ "data": data }));
    let before = f.operator.api.get(OWNERS);
    f.restart("klamm-system");
    f.delete("t7");
    f.run(1).await;
    assert_eq!(f.operator.api.get(OWNERS), before);
    f.skip(58);
    f.run(1).await;
    f.skip(60);
    f.run(1).await;
    assert_eq!(f.kafka().topics.len(), 600);
    assert!(!f.kafka().topics.contains_key("t7"));
    for path in [OWNERS.to_owned(), format!("{OWNERS}-1")] {
        assert!(f.operator.api.get(&path).unwrap()["data"]["t7"].is_null());
    }
}

fn set_role(f: &Fixture, role: &str) {
    f.merge(CLUSTER, json!({"status": {"standby": {"role": role}}}));
}

#[tokio::test]
async fn a_copy_is_deleted_only_after_its_topic_here_and_in_the_source() {
    let standby: fn(&mut Fixture) = |f| set_role(f, "Standby");
    assert!(!is_kept(standby, |f| _ = f.kafka().deleted_in_source.insert("events".into())).await);
    assert!(is_kept(standby, |_| {}).await);
    assert!(is_kept(standby, |f| set_role(f, "Promoted")).await);

    let mut f = Fixture::new().await;
    f.delete("events");
    for (role, seconds) in [("Primary", 10), ("Standby", 300), ("Promoted", 300)] {
        set_role(&f, role);
        f.run(seconds).await;
    }
    assert!(f.kafka().topics.contains_key("events"), "the other site has kept it");

    let mut f = Fixture::new().await;
    set_role(&f, "Standby");
    f.kafka().deleted_in_source.insert("events".into());
    f.run(300).await;
    assert!(f.kafka().topics.contains_key("events"));
}
