//! Deletions of Topics.

use super::{
    OWNERS,
    fixture::{DEFINITION, Fixture},
};
use crate::reconcile::tests::{CLUSTER, TOPICS, parse};
use kube::runtime::watcher::Event;
use serde_json::{Value, json};

fn terminating() -> Value {
    json!({"metadata": {"deletionTimestamp": "2026-11-23T00:00:00Z"}})
}

/// Returns true if the Kafka topic is kept. `before` precedes the deletion of its Topic, and `after` follows 100 s later.
async fn is_kept(before: fn(&mut Fixture), after: fn(&mut Fixture)) -> bool {
    let mut f = Fixture::new().await;
    before(&mut f);
    f.delete("events");
    f.run(100).await;
    after(&mut f);
    let id = f.kafka().topics["events"].id.clone();
    f.run(30).await;
    f.kafka().topics.values().any(|topic| topic.id == id)
}

#[tokio::test]
async fn kafka_topics_are_deleted() {
    assert!(!is_kept(|_| {}, |_| {}).await);
    assert!(!is_kept(|_| {}, |f| f.restart("klamm-system")).await);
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
    f.skip(120);
    f.run(1).await;
    assert_eq!(f.kafka().topics.len(), 600);
    assert!(!f.kafka().topics.contains_key("t7"));
    for path in [OWNERS.to_owned(), format!("{OWNERS}-1")] {
        assert!(f.operator.api.get(&path).unwrap()["data"]["t7"].is_null());
    }
}
