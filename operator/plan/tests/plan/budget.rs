//! The budgets of tenants, and the topics that they share.

use crate::user::Fake;
use klamm_operator_api::{Topic, User};
use klamm_plan::{
    budget::{Footprint, Ledger},
    tenancy::Tenancy,
    topic::Step,
};
use serde_json::{Value, from_value, json};

fn object<T: serde::de::DeserializeOwned>(namespace: &str, name: &str, day: u8, mut spec: Value) -> T {
    spec["clusterRef"] = json!({"name": "orders", "namespace": "kafka"});
    let metadata = json!({"name": name, "namespace": namespace, "creationTimestamp": format!("2027-01-0{day}T00:00:00Z")});
    from_value(json!({"metadata": metadata, "spec": spec})).unwrap()
}

fn tenancy(budget: Value) -> Tenancy {
    let tenant = |name: &str| json!({"namespace": name, "prefix": format!("{name}."), "budget": budget});
    Tenancy::new(&from_value(json!({"tenants": [tenant("a"), tenant("b"), tenant("c")]})).unwrap())
}

/// `a.old` has four partitions with a limit of 100 bytes, and `a.free` one with 200 bytes and no limit.
fn charge(budget: Value, topics: &[(&str, Value)]) -> Vec<String> {
    let old = Footprint { partitions: 4, replication_factor: 1, limit: Some(100), stored_bytes: 50 };
    let free = Footprint { partitions: 1, replication_factor: 1, limit: None, stored_bytes: 200 };
    let present = [("a.old", old), ("a.free", free), ("a.klamm-worker-offsets", old), ("b.x", old)];
    let mut ledger = Ledger::new(
        "a.",
        &from_value(budget).unwrap(),
        present.map(|(name, one)| (name.to_owned(), one)).into(),
    );

    let step = Step::Create { partitions: 1, replicas: 1, config: [].into() };
    let outcome =
        |(name, spec): &(&str, Value)| match ledger.charge(&object("a", name, 1, spec.clone()), &step) {
            Ok(()) => "ok".to_owned(),
            Err(refusal) if refusal.message.contains("needs retention.bytes") => "unlimited".to_owned(),
            Err(refusal) => refusal.reason.to_string(),
        };
    topics.iter().map(outcome).collect()
}

#[test]
fn partitions_of_all_topics_count() {
    let of = |partitions: i32| json!({"partitions": partitions});
    let topics = [("a.1", of(4)), ("a.2", of(3)), ("a.3", of(1)), ("a.old", of(5))];
    assert_eq!(
        charge(json!({"partitions": 8}), &topics),
        ["BudgetExceeded", "ok", "BudgetExceeded", "BudgetExceeded"]
    );
    assert_eq!(
        charge(json!({"partitions": 1}), &[("a.old", of(4))]),
        ["ok"],
        "a lower budget takes nothing away"
    );
}

#[test]
fn a_topic_counts_with_its_limit_or_its_size() {
    let of = |partitions: i32, replicas: i32, bytes: i64| json!({"partitions": partitions, "replicas": replicas, "config": {"retention.bytes": bytes}});
    let check = |name: &str, spec: Value| charge(json!({"storage": "1k"}), &[(name, spec)]).remove(0);

    assert_eq!(check("a.new", of(2, 2, 100)), "ok");
    assert_eq!(check("a.new", of(2, 2, 101)), "BudgetExceeded");
    assert_eq!(check("a.new", of(100_000, 1000, i64::MAX)), "BudgetExceeded");
    assert_eq!(check("a.old", of(80, 1, 10)), "ok");
    assert_eq!([check("a.new", json!({})), check("a.old", of(4, 1, -1))], ["unlimited"; 2]);
    assert_eq!(
        [check("a.free", json!({})), check("a.new", json!({"config": {"cleanup.policy": "compact"}}))],
        ["ok"; 2]
    );
}

#[test]
fn the_users_of_a_tenant_share_its_throughput() {
    let rates = |asked: &[Option<i64>]| {
        let user = |(day, rate): (u8, &Option<i64>)| {
            object::<User>("a", &format!("a.{}", 9 - day), day, json!({"quotas": {"producerByteRate": rate}}))
        };
        let users = Vec::from_iter((1..).zip(asked).map(user));
        let tenancy = tenancy(json!({"producerByteRate": 1000})).with_users(&Vec::from_iter(&users));
        Vec::from_iter(
            users.iter().map(|user| tenancy.admit_user(user).unwrap().quotas.producer_byte_rate.unwrap()),
        )
    };
    assert_eq!(rates(&[None, None]), [500, 500]);
    assert_eq!(rates(&[Some(600), None, None]), [600, 200, 200]);
    assert_eq!(rates(&[Some(600), Some(600)]), [600, 400]);
    assert_eq!(rates(&[Some(5000), None]), [900, 100]);
}

#[test]
fn only_the_topic_that_manages_a_topic_shares_it() {
    let shared = |topics: &[(&str, &str, &[&str])]| {
        let topic = |(day, (namespace, name, readers)): (u8, &(&str, &str, &[&str]))| {
            object::<Topic>(
                namespace,
                &format!("t{day}"),
                day,
                json!({"topicName": name, "readers": readers}),
            )
        };
        let tenancy = tenancy(json!(null)).with_readers(&Vec::from_iter((1..).zip(topics).map(topic)));
        ["b", "c"].map(|reader| Vec::from_iter(tenancy.grant(Some(reader)).unwrap().shared).join(","))
    };
    assert_eq!(shared(&[("a", "a.x", &["b"]), ("kafka", "y", &["b", "c"])]), ["a.x,y", "y"]);
    assert_eq!(shared(&[("b", "a.x", &["b", "c"]), ("stranger", "a.y", &["b"])]), ["", ""]);
    assert_eq!(shared(&[("a", "a.x", &[]), ("a", "a.x", &["b"])]), ["", ""]);
    assert_eq!(shared(&[("a", "_a.klamm-worker-configs", &["b"]), ("kafka", "_schemas", &["b"])]), ["", ""]);
    assert_eq!(shared(&[("kafka", "*", &["b"])]), ["", ""]);
}

#[test]
fn a_reader_only_reads_and_only_while_it_is_listed() {
    let mut fake = Fake::default();
    fake.grant = crate::tenants::grant("b.");
    fake.grant.shared.insert("a.x".to_owned());
    let topics =
        |fake: &Fake| fake.actual.acls.iter().filter(|acl| acl.pattern.name.starts_with('a')).count();

    for access in [
        json!({"produce": "a.x"}),
        json!({"consume": "a.x*"}),
        json!({"consume": "a.y"}),
        json!({"group": "a.x"}),
    ] {
        assert!(fake.settle(json!({"access": [access]})).contains("spec.readers"));
        assert_eq!(topics(&fake), 0);
    }

    let spec = json!({"access": [{"consume": "a.x", "group": "b.g"}]});
    assert_eq!((fake.settle(spec.clone()).as_str(), topics(&fake)), ("No error", 1));
    fake.grant.shared.clear();
    assert!(fake.settle(spec).contains("spec.readers"));
    assert_eq!((topics(&fake), fake.actual.acls.len()), (0, 1));
}
