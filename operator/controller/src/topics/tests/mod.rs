//! Reconciliations of Topics.

mod deletion;
mod fixture;
mod tenants;

use crate::reconcile::tests::TOPICS;
use fixture::Fixture;
use serde_json::{Value, json};

const OWNERS: &str = "/api/v1/namespaces/shop/configmaps/orders-topics-1";

fn with_setting() -> Value {
    json!({"config": {"retention.ms": 1000}})
}

#[tokio::test]
async fn many_topics_need_one_write_each_and_few_requests_to_kafka() {
    let mut f = Fixture::new().await;
    let names: Vec<_> = (0..1100).map(|number| format!("t{number}")).collect();
    names.iter().for_each(|name| f.create(name, with_setting()));
    let requests = f.run(3).await;
    assert!(names.iter().all(|name| f.reason(name) == "Ready"));
    assert_eq!(requests.len(), 1100 + 4, "two batches write three ConfigMaps");
    assert_eq!(f.kafka().changes, [1000, 100]);

    f.kafka().reads = 0;
    assert_eq!((f.run(300).await, f.kafka().reads), (vec![], 0), "at rest");
    f.restart("klamm-system");
    assert_eq!(f.run(1).await, [""; 0]);

    names.iter().for_each(|name| f.delete(name));
    assert_eq!(f.run(1).await.len(), 2 + 4 + 2 + 1, "the checks, the owners, two Events and the status");
    f.skip(58);
    assert_eq!(f.run(1).await, [""; 0]);
    f.skip(60);
    assert_eq!(f.run(1).await.len(), 3 + 4 + 2 + 1);
    assert_eq!(f.kafka().changes[2..], [1000, 100]);
    assert_eq!(f.kafka().topics.len(), 1);
}

#[tokio::test]
async fn a_topic_that_waits_for_its_cluster_is_written_twice() {
    let (mut f, mut requests) = (Fixture::new().await, vec![]);
    f.create("a", with_setting());
    for (status, message) in [("False", "0 of 3"), ("False", "1 of 3"), ("True", "")] {
        f.set_ready(status, message);
        requests.extend(f.run(3).await);
    }
    assert_eq!(f.reason("a"), "Ready");
    assert_eq!(requests.iter().filter(|request| request.contains("/topics/a")).count(), 2);
}

#[tokio::test]
async fn changes_in_kafka_and_of_the_owners_are_reverted() {
    let mut f = Fixture::new().await;
    f.create("a", with_setting());
    f.run(5).await;
    f.alter("a", |topic| topic.config = [("segment.ms".into(), "5".into())].into());
    assert_eq!(f.run(2).await, [""; 0]);
    assert_eq!(json!(f.kafka().topics["a"].config), json!({"retention.ms": "1000", "segment.ms": "5"}));
    f.run(5).await;
    f.merge(OWNERS, json!({"data": {"a": null}}));
    assert_eq!(f.run(1).await, [format!("PATCH {OWNERS}")]);
}

#[tokio::test]
async fn a_removed_setting_is_reset_although_no_status_has_listed_it() {
    let mut f = Fixture::new().await;
    f.operator.api.set_fault(Some(("/status", 500)));
    f.create("a", with_setting());
    f.run(1).await;
    assert_eq!(f.kafka().topics["a"].config.len(), 1);
    f.operator.api.set_fault(None);
    f.merge(&format!("{TOPICS}/a"), json!({"spec": {"config": null}}));
    f.restart("klamm-system");
    f.run(1).await;
    assert_eq!(f.kafka().topics["a"].config.len(), 0);
}

#[tokio::test]
async fn an_error_of_one_topic_stops_no_other() {
    let mut f = Fixture::new().await;
    f.operator.api.set_fault(Some(("/topics/a", 500)));
    f.create("a", json!({}));
    f.create("b", json!({"partitions": 2}));
    f.create("c", json!({}));
    f.create("d", json!({"topicName": "c"}));
    f.run(1).await;
    assert_eq!(
        json!(["a", "b", "c", "d"].map(|name| f.reason(name))),
        json!([null, "Refused", "Ready", "NameConflict"])
    );
}

#[tokio::test]
async fn errors_of_kubernetes_are_in_the_status_until_they_end() {
    for (code, at_first, later) in [(403, json!("Refused"), "Refused"), (500, json!(null), "RequestFailed")] {
        let mut f = Fixture::new().await;
        f.operator.api.set_fault(Some(("/configmaps", code)));
        f.create("a", json!({}));
        f.run(10).await;
        assert_eq!(f.reason("a"), at_first);
        f.run(100).await;
        assert_eq!(f.reason("a"), later);
        assert_eq!(f.run(64).await.len(), 2, "retries have become rare");
        assert!(!f.kafka().topics.contains_key("a"), "a topic needs its owner first");
        f.operator.api.set_fault(None);
        f.run(32).await;
        assert_eq!(f.reason("a"), "Ready");
    }
}

#[tokio::test]
async fn only_lasting_outages_change_the_status() {
    let check = async |fault: fn(&Fixture), patience: u64, reason: &str| {
        let mut f = Fixture::new().await;
        let topics = f.kafka().topics.clone();
        fault(&f);
        assert_eq!(f.run(patience).await, [""; 0]);
        assert_eq!((f.run(60).await.len(), f.reason("events")), (1, json!(reason)));
        *f.kafka() = fixture::FakeKafka { topics, offset: 100, ..Default::default() };
        f.run(2).await;
        assert_eq!(f.reason("events"), "Ready");
    };
    check(|f| f.kafka().is_down = true, 15, "ClusterNotReady").await;
    check(
        |f| f.alter("events", |topic| topic.partitions.values_mut().for_each(|one| one.leaderless = true)),
        5,
        "PartitionsOffline",
    )
    .await;
}

#[tokio::test]
async fn a_step_without_effect_stalls_its_topic() {
    let mut f = fixture::Fixture::new().await;
    f.kafka().forgets_settings = true;
    let path = format!("{}/events", crate::reconcile::tests::TOPICS);
    f.merge(&path, json!({"spec": {"config": {"retention.ms": 5}}}));
    f.run(60).await;

    let conditions = f.operator.api.get(&path).unwrap()["status"]["conditions"].clone();
    let applied = conditions.as_array().unwrap().iter().find(|one| one["type"] == "Applied").unwrap();
    assert_eq!((&applied["status"], &applied["reason"]), (&json!("False"), &json!("NoEffect")));

    f.kafka().changes.clear();
    f.run(60).await;
    let writes = f.kafka().changes.len();
    assert!(writes <= 16, "{writes} writes in a minute");
}
