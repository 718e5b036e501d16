//! Topics and Users of other namespaces.

use crate::{
    fake::{FakeCluster, THREE},
    user::Fake,
};
use klamm_operator_api::MtlsPrincipal::Name;
use klamm_operator_api::User;
use klamm_plan::{
    tenancy::{Grant, Tenancy},
    user::{Owners, Step, assign_owners, orphans, revocation_steps},
};
use serde_json::{Value, from_value, json};

fn user(namespace: &str, name: &str) -> User {
    let spec = json!({"clusterRef": {"name": "orders", "namespace": "shop"}, "username": name});
    from_value(json!({"metadata": {"name": "app", "namespace": namespace}, "spec": spec})).unwrap()
}

pub(crate) fn grant(prefix: &str) -> Grant {
    Grant {
        prefix: Some(prefix.into()),
        quotas: from_value(json!({"producerByteRate": 100})).unwrap(),
        ..Grant::default()
    }
}

#[test]
fn each_name_has_at_most_one_tenant() {
    let check = |namespace: &str, prefix: &str, expected: &str| {
        let mut fake = FakeCluster::new(THREE);
        let tenants = json!([{"namespace": "a", "prefix": "a."}, {"namespace": namespace, "prefix": prefix}]);
        fake.change_spec(json!({"tenants": tenants}));
        fake.settle();
        assert!(fake.condition("Stalled").2.contains(expected), "{prefix}: {:?}", fake.condition("Stalled"));
    };
    ["ab.", "*", "orders."].into_iter().for_each(|prefix| check("b", prefix, "No error"));
    ["a", "a.", "a.b", "a_"].into_iter().for_each(|prefix| check("b", prefix, "of the namespace a"));
    ["", "_", "b*"].into_iter().for_each(|prefix| check("b", prefix, "prefix must be"));
    ["orders-", "con", "connect-b"].into_iter().for_each(|prefix| check("b", prefix, "Kafka Connect"));
    check("a", "b.", "named twice");
    check("shop", "b.", "own namespace");
}

#[test]
fn users_are_admitted_by_namespace_and_name() {
    let tenants = json!([{"namespace": "a", "prefix": "A"}, {"namespace": "all", "prefix": "*"}]);
    let (authorization, config) =
        (json!({"superUsers": ["User:Admin"]}), json!({"super.users": "User:x; User:Ada"}));
    let spec = json!({"tenants": tenants, "authorization": authorization, "config": config});
    let tenancy = Tenancy::new(&from_value(spec).unwrap());
    let admitted = |namespace| {
        ["Ann", "bob", "*", "Admin", "Ada", "ANONYMOUS"]
            .map(|name| tenancy.admit_user(&user(namespace, name)).is_ok())
    };
    assert_eq!(admitted("a"), [true, false, false, false, false, false]);
    assert_eq!([admitted("shop"), admitted("all"), admitted("stranger")], [[true; 6], [true; 6], [false; 6]]);
}

#[test]
fn an_object_of_the_same_name_in_another_namespace_is_another_owner() {
    let (first, second, mut owners) = (user("a", "ann"), user("shop", "ann"), Owners::new());
    assign_owners(&mut owners, &[&first], Name);
    assign_owners(&mut owners, &[&second, &first], Name);
    assert!(owners["ann"].is(&first) && !owners["ann"].is(&second));
    assert_eq!([&first, &second].map(|user| orphans(&owners, &[user], &[], Name).len()), [0, 1]);
}

#[test]
fn rights_end_at_the_prefix() {
    let check = |spec: Value, is_permitted: bool| {
        let mut fake = Fake::default();
        fake.grant = grant("a.");
        let message = fake.settle(spec.clone());
        assert_eq!(
            (message == "No error", !fake.actual.acls.is_empty()),
            (is_permitted, is_permitted),
            "{spec}"
        );
        assert_eq!(fake.actual.quotas["producer_byte_rate"], 100.0);
    };
    check(
        json!({"access": [{"consume": "a.*", "group": "a.g", "produce": "a.b", "transactionalId": "a.*"}]}),
        true,
    );
    for field in ["produce", "consume", "group", "transactionalId"] {
        ["*", "a*", "b.c"].into_iter().for_each(|name| check(json!({"access": [{field: name}]}), false));
    }
    let rule = |resource: &str, name: &str, operation: &str, effect: &str| {
        let rule = json!({"resource": resource, "name": name, "operations": [operation], "effect": effect});
        json!({"acls": [rule]})
    };
    check(rule("cluster", "kafka-cluster", "IdempotentWrite", "Allow"), true);
    check(rule("topic", "*", "All", "Deny"), true);
    check(rule("cluster", "kafka-cluster", "Describe", "Allow"), false);
    check(rule("user", "a.b", "CreateTokens", "Allow"), false);
    check(json!({"access": [{"produce": "a.b"}], "quotas": {"producerByteRate": 101}}), false);
}

#[test]
fn a_paused_user_loses_what_its_namespace_has_lost() {
    let mut fake = Fake::default();
    fake.settle(json!({"access": [{"produce": "a.b"}, {"produce": "ab"}]}));
    let steps = |grant| revocation_steps(&user("a", "ann"), "ann", &grant, &fake.workers, &fake.actual);
    assert_eq!(steps(Grant::default()), []);
    let steps = steps(grant("a."));
    let [Step::DeleteAcls(acls), Step::AlterQuotas(quotas)] = steps.as_slice() else { panic!("{steps:?}") };
    assert_eq!((acls.len(), acls[0].pattern.name.as_str()), (1, "ab"));
    assert_eq!(*quotas, [("producer_byte_rate", Some(100.0))]);
}

fn ready_for_tenants() -> FakeCluster {
    let spec = "spec: {authorization: {}, networkPolicy: {metricsPeers: [{podSelector: {}}]}}";
    FakeCluster::ready(&THREE.replace("spec: {}", spec))
}

#[test]
fn an_operator_for_one_namespace_says_that_it_misses_the_tenants() {
    let mut fake = ready_for_tenants();
    let pods = fake.pod_uids();
    fake.observed.watches_tenants = false;
    fake.change_spec(json!({"tenants": [{"namespace": "a", "prefix": "a."}]}));
    fake.settle();
    assert_eq!((fake.condition("Stalled").1.as_str(), fake.pod_uids()), ("NotWatched", pods));
}

#[test]
fn missing_rights_in_the_namespace_of_a_tenant_are_named_and_stall_nothing() {
    let mut fake = ready_for_tenants();
    fake.observed.forbidden_tenants = vec!["team-a".into()];
    fake.change_spec(json!({"tenants": [{"namespace": "team-a", "prefix": "a."}]}));
    fake.settle();

    let message = fake.condition("TenantsUnmanaged").2;
    assert!(message.contains("team-a") && message.contains("helm upgrade"), "{message}");
    assert_eq!(fake.condition("Reconciling").1, "Done");

    fake.observed.forbidden_tenants.clear();
    fake.settle();
    assert!(!json!(fake.observed.cluster.status).to_string().contains("TenantsUnmanaged"));
}
