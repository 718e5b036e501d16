//! Brokers that the spec does not have any more.

use crate::{
    fake::{FakeCluster, THREE},
    quorum::{ids, voters},
    restart::steps,
};
use klamm_plan::cluster::{Operation, leaving_brokers};
use klamm_types::BrokerId;
use serde_json::json;

fn scale(fake: &mut FakeCluster, replicas: i32) -> Vec<String> {
    fake.change_spec(json!({"pools": [{"name": "brokers", "replicas": replicas}]}));
    steps(fake, |_, _| {})
}

fn brokers(fake: &FakeCluster) -> std::collections::BTreeSet<BrokerId> {
    fake.observed.pods.keys().copied().collect()
}

#[test]
fn brokers_without_partitions_are_removed() {
    let check = |more: i32, expected: &[&str]| {
        let mut fake = FakeCluster::ready(THREE);
        fake.partitions = vec![("t-0".into(), vec![0, 1, 2], 2)];
        scale(&mut fake, more);
        assert_eq!(scale(&mut fake, 3), expected, "from {more}");
        assert_eq!((brokers(&fake), voters(&fake)), (ids(&[0, 1, 2]), ids(&[0, 1, 2])), "from {more}");
        assert_eq!(fake.condition("Stalled").0, "False", "{}", fake.condition("Stalled").2);
        assert_eq!(fake.condition("Ready").0, "True");
    };
    check(4, &[]);
    check(5, &["remove 3", "remove 4"]);
}

#[test]
fn a_broker_with_partitions_keeps_running() {
    let mut fake = FakeCluster::ready(THREE);
    scale(&mut fake, 5);
    fake.partitions = vec![("t-0".into(), vec![0, 1, 3], 2), ("t-1".into(), vec![0, 1, 3], 2)];
    scale(&mut fake, 3);
    assert_eq!(brokers(&fake), ids(&[0, 1, 2, 3]), "broker 4 has no partitions");
    assert_eq!(leaving_brokers(&fake.observed.cluster), ids(&[3]));
    let (status, reason, message) = fake.condition("Stalled");
    assert_eq!((status.as_str(), reason.as_str()), ("True", "BrokerInUse"));
    let expected = "replicas: broker 3 keeps running, because it has replicas of partition t-0 and 1 more";
    assert!(message.contains(expected), "{message}");

    fake.partitions.clear();
    steps(&mut fake, |_, _| {});
    assert_eq!(brokers(&fake), ids(&[0, 1, 2]));
    assert_eq!(fake.condition("Stalled").0, "False");
}

#[test]
fn the_last_brokers_are_never_removed() {
    let mut fake = FakeCluster::ready(THREE);
    scale(&mut fake, 0);
    assert_eq!(leaving_brokers(&fake.observed.cluster), ids(&[]));
    assert_eq!((brokers(&fake), voters(&fake)), (ids(&[0, 1, 2]), ids(&[0, 1, 2])));
    assert!(fake.condition("Stalled").2.contains("at least one pool must have replicas"));
}

#[test]
fn a_smaller_new_cluster_takes_the_kept_volumes_back() {
    let mut first = FakeCluster::ready(THREE);
    scale(&mut first, 5);
    let mut second = FakeCluster::new(THREE);
    second.observed.claims = first.observed.claims.clone();
    second.observed.brokers = first.observed.brokers.clone();
    second.observed.kept_claims = crate::recovery::kept_claims(&first);
    second.partitions = vec![("t-0".into(), vec![0, 3, 4], 2)];
    steps(&mut second, |_, _| {});
    assert_eq!(brokers(&second), ids(&[0, 1, 2, 3, 4]));
    assert_eq!(second.condition("Ready").0, "True", "{}", second.condition("Ready").2);
    assert_eq!(second.condition("Stalled").1, "BrokerInUse");
    second.partitions.clear();
    steps(&mut second, |_, _| {});
    assert_eq!((brokers(&second), voters(&second)), (ids(&[0, 1, 2]), ids(&[0, 1, 2])));
}

#[test]
fn a_removed_broker_is_unregistered_and_returns_with_a_new_volume() {
    for (on_delete, retired) in [("Retain", Some(true)), ("Delete", None)] {
        let mut fake = FakeCluster::ready(THREE);
        let mut claim_after = |replicas| {
            fake.change_spec(json!({"pools": [{"name": "brokers", "replicas": replicas, "storage": {"onDelete": on_delete}}]}));
            fake.settle();
            fake.observed.claims.get(&BrokerId(3)).cloned()
        };
        let first = claim_after(4).unwrap();
        assert_eq!(claim_after(3).map(|claim| claim.retired), retired);
        assert_ne!(claim_after(4).unwrap().uid, first.uid);
        assert_eq!(fake.operations, [Operation::Unregister(BrokerId(3))]);
    }
}

#[test]
fn a_broker_that_gets_a_replica_while_it_stops_keeps_its_volume() {
    let mut fake = FakeCluster::ready(THREE);
    scale(&mut fake, 4);
    fake.change_spec(json!({"pools": null}));
    fake.run_until(|fake| fake.observed.pods.len() == 3);
    fake.partitions = vec![("late-0".into(), vec![3], 1)];
    fake.run_round();
    fake.settle();
    assert!(!fake.observed.claims[&BrokerId(3)].retired);
    assert!(fake.condition("Stalled").2.contains("the removed broker 3 has replicas of partition late-0"));
}

#[test]
fn a_pool_stays_while_its_replacement_is_refused() {
    let mut fake = FakeCluster::ready(THREE);
    fake.change_spec(
        json!({"pools": [{"name": "fast", "firstId": 10, "config": {"num.partitions": "many"}}]}),
    );
    assert_eq!(steps(&mut fake, |_, _| {}), [""; 0]);
    assert_eq!((brokers(&fake), fake.condition("Stalled").1), (ids(&[0, 1, 2]), "InvalidConfig".into()));
}

#[test]
fn the_objects_of_a_hundred_brokers_fit_into_kubernetes() {
    let mut fake = FakeCluster::new(
        &THREE.replace("shop", &"n".repeat(63)).replace("{}", "{pools: [{name: brokers, replicas: 100}]}"),
    );
    steps(&mut fake, |_, plan| {
        assert!(plan.apply.iter().all(|object| object.manifest.to_string().len() < 1 << 19))
    });
    assert_eq!(
        (brokers(&fake).len(), voters(&fake).len(), fake.condition("Ready").0),
        (100, 5, "True".into())
    );
}
