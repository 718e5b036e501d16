//! Topics in other namespaces than their Cluster.

use super::{OWNERS, fixture::Fixture};
use crate::reconcile::tests::{CLUSTER, CONFIG, parse};
use klamm_plan::resources::ACCEPTED_ANNOTATION;
use kube::runtime::watcher::Event;
use serde_json::{Value, json};
use std::sync::Arc;

const NAMESPACE: &str = "/api/v1/namespaces/a";

fn path(namespace: &str) -> String {
    format!("/apis/klamm.dev/v1alpha1/namespaces/{namespace}/topics/a.x")
}

/// Gives the prefix `a.` to a namespace, in the accepted spec.
fn permit(f: &Fixture, namespace: &str) {
    let spec = json!({"tenants": [{"namespace": namespace, "prefix": "a."}]});
    let accepted = json!({"spec": spec, "version": "0.1.0"}).to_string();
    f.merge(CONFIG, json!({"metadata": {"annotations": {ACCEPTED_ANNOTATION: accepted}}}));
}

fn create(f: &Fixture, namespace: &str, config: Value) {
    let metadata = json!({"name": "a.x", "namespace": namespace, "uid": namespace});
    let spec = json!({"clusterRef": {"name": "orders", "namespace": "shop"}, "config": config});
    f.merge(&path(namespace), json!({"metadata": metadata, "spec": spec}));
}

fn delete(f: &Fixture, namespace: &str) {
    f.operator.context.caches.topics.record(Event::Delete(parse(&f.operator.api.remove(&path(namespace)))));
}

fn reason(f: &Fixture, namespace: &str) -> Value {
    f.operator.api.get(&path(namespace)).unwrap()["status"]["conditions"][0]["reason"].clone()
}

/// The namespace `a` has created the topic `a.x`.
async fn with_tenant() -> Fixture {
    let mut f = Fixture::new().await;
    f.operator.api.merge(NAMESPACE, &json!({}));
    permit(&f, "a");
    create(&f, "a", json!({}));
    f.run(3).await;
    assert_eq!(reason(&f, "a"), "Ready");
    f
}

#[tokio::test]
async fn a_stranger_neither_changes_nor_deletes_a_topic() {
    let mut f = with_tenant().await;
    // The spec counts only once it is accepted.
    f.merge(CLUSTER, json!({"spec": {"tenants": [{"namespace": "0", "prefix": "*"}]}}));
    create(&f, "0", json!({"retention.ms": 1}));
    f.run(3).await;
    assert_eq!([reason(&f, "0"), reason(&f, "a")], ["NotPermitted", "Ready"]);
    delete(&f, "0");
    f.run(130).await;
    assert!(f.kafka().topics["a.x"].config.is_empty());
}

#[tokio::test]
async fn only_a_permitted_deletion_deletes_the_topic() {
    let is_kept = async |before: fn(&Fixture), after: fn(&Fixture)| {
        let mut f = with_tenant().await;
        before(&f);
        delete(&f, "a");
        f.run(100).await;
        after(&f);
        f.run(30).await;
        assert!(f.operator.api.get(OWNERS).unwrap()["data"]["a.x"].is_null());
        f.kafka().topics.contains_key("a.x")
    };
    assert!(!is_kept(|_| {}, |_| {}).await);
    assert!(!is_kept(|f| create(f, "0", json!({})), |_| {}).await, "a stranger is no heir");
    assert!(is_kept(|f| permit(f, "b"), |f| permit(f, "a")).await);
    assert!(is_kept(|_| {}, |f| permit(f, "b")).await);
    let remove: fn(&Fixture) = |f| drop(f.operator.api.remove(NAMESPACE));
    assert!(is_kept(remove, |f| drop(f.operator.api.merge(NAMESPACE, &json!({})))).await);
    assert!(is_kept(|_| {}, remove).await);
}

#[tokio::test]
async fn a_tenant_is_told_in_its_own_namespace() {
    let mut f = with_tenant().await;
    delete(&f, "a");
    f.run(1).await;

    let notes = f.events("TopicDeletionScheduled");
    assert!(
        notes.len() == 2 && notes[0].starts_with("a a.x: ") && notes[1].starts_with("shop a.x: "),
        "{notes:?}"
    );
}

#[tokio::test]
async fn a_prefix_moves_to_another_namespace_with_its_topics() {
    let mut f = with_tenant().await;
    let id = f.kafka().topics["a.x"].id.clone();
    create(&f, "b", json!({}));
    permit(&f, "b");
    f.run(3).await;
    assert_eq!([reason(&f, "a"), reason(&f, "b")], ["NotPermitted", "Ready"]);
    delete(&f, "a");
    f.run(130).await;
    assert_eq!(f.kafka().topics["a.x"].id, id);
}

#[tokio::test]
async fn an_operator_for_one_namespace_keeps_the_owners_that_it_cannot_see() {
    let mut f = with_tenant().await;
    f.operator.api.remove(NAMESPACE);
    f.operator.api.remove(&path("a"));
    f.restart("klamm-system");
    Arc::get_mut(&mut f.operator.context).unwrap().namespaces = vec!["shop".into()];
    f.run(130).await;
    assert!(f.operator.api.get(OWNERS).unwrap()["data"]["a.x"].is_string());
}

#[tokio::test]
async fn topics_of_one_batch_keep_the_budget_together() {
    let mut f = with_tenant().await;
    let set_budget = |f: &Fixture, partitions: i32| {
        let spec =
            json!({"tenants": [{"namespace": "a", "prefix": "a.", "budget": {"partitions": partitions}}]});
        let accepted = json!({"spec": spec, "version": "0.1.0"}).to_string();
        f.merge(CONFIG, json!({"metadata": {"annotations": {ACCEPTED_ANNOTATION: accepted}}}));
    };
    set_budget(&f, 3);
    for name in ["a.x1", "a.x2", "a.x3"] {
        let metadata = json!({"name": name, "namespace": "a", "uid": name});
        let spec = json!({"clusterRef": {"name": "orders", "namespace": "shop"}});
        f.merge(&path("a").replace("a.x", name), json!({"metadata": metadata, "spec": spec}));
    }

    let last = |f: &Fixture| {
        f.operator.api.get(&(path("a") + "3")).unwrap()["status"]["conditions"][0]["reason"].clone()
    };
    f.run(5).await;
    assert_eq!((last(&f), f.kafka().topics.contains_key("a.x3")), (json!("BudgetExceeded"), false));

    set_budget(&f, 4);
    f.run(5).await;
    assert_eq!(last(&f), "Ready");
}
