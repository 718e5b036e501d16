//! Pools that grow past the ids of other pools.

use crate::fake::{FakeCluster, THREE};
use klamm_plan::Kind;
use klamm_types::BrokerId;
use serde_json::{Value, json};

const EXTRA: BrokerId = BrokerId(6);

/// Strimzi's numbering: the controllers directly follow three brokers.
fn pools(brokers: i32, controllers: i32) -> Value {
    json!({"pools": [
        {"name": "brokers", "firstId": 0, "replicas": brokers, "roles": ["broker"]},
        {"name": "controllers", "firstId": 3, "replicas": controllers, "roles": ["controller"]},
    ]})
}

#[track_caller]
fn check(fake: &mut FakeCluster, spec: Value, brokers: &[i32]) {
    fake.change_spec(spec);
    fake.settle();

    let running = fake.observed.pods.iter().filter(|(id, pod)| pod.ready && fake.is_broker(**id));
    assert_eq!(Vec::from_iter(running.map(|(id, _)| id.0)), brokers);
    for condition in ["Stalled", "Reconciling"] {
        assert_eq!(fake.condition(condition).0, "False", "{:?}", fake.condition(condition));
    }
}

fn grown() -> FakeCluster {
    let mut fake = FakeCluster::new(THREE).with_revisions();
    check(&mut fake, pools(4, 3), &[0, 1, 2, 6]);
    fake
}

#[test]
fn pools_grow_past_each_other_and_shrink_without_a_restart() {
    let mut fake = FakeCluster::new(THREE);
    check(&mut fake, pools(3, 3), &[0, 1, 2]);
    let pods = fake.observed.pods.clone();

    check(&mut fake, pools(4, 3), &[0, 1, 2, 6]);
    check(&mut fake, pools(5, 5), &[0, 1, 2, 6, 9]);
    assert_eq!(fake.voter_ids(), [3, 4, 5, 7, 8]);
    assert_eq!(fake.manifests[&(Kind::StatefulSet, "orders-brokers".to_owned())]["spec"]["replicas"], 3);

    check(&mut fake, pools(5, 3), &[0, 1, 2, 6, 9]);
    check(&mut fake, pools(3, 3), &[0, 1, 2]);
    assert!(fake.observed.claims[&EXTRA].retired);
    assert!(fake.observed.pods.values().map(|pod| &pod.uid).eq(pods.values().map(|pod| &pod.uid)));
}

#[test]
fn a_pod_after_the_gap_returns_and_takes_part_in_rolling_restarts() {
    let events: [fn(&mut FakeCluster); 5] = [
        |fake| fake.delete_pod(EXTRA),
        |fake| fake.lose_volume(EXTRA),
        |fake| fake.observed.extra_pods[0].has_ended = true,
        |fake| fake.annotate("klamm.dev/restart", "1"),
        |fake| fake.change_spec(json!({"logLevel": "debug"})),
    ];
    for event in events {
        let mut fake = grown();
        let uid = fake.observed.pods[&EXTRA].uid.clone();

        event(&mut fake);
        fake.run_until(|fake| fake.observed.pods.get(&EXTRA).is_some_and(|pod| pod.uid != uid));
        check(&mut fake, json!({}), &[0, 1, 2, 6]);
        assert_eq!(fake.observed.pods[&EXTRA].revision, fake.observed.pods[&BrokerId(0)].revision);
    }
}

#[test]
fn a_claim_after_the_gap_follows_on_delete() {
    let mut fake = grown();
    for (policy, is_owned) in [("Delete", true), ("Retain", false)] {
        let mut spec = pools(4, 3);
        spec["pools"][0]["storage"] = json!({"onDelete": policy});

        check(&mut fake, spec, &[0, 1, 2, 6]);
        assert_eq!(fake.observed.claims[&EXTRA].owned, is_owned);
    }
}

#[test]
fn a_node_keeps_its_id() {
    for (ids, expected) in [
        (json!([0, 1, 2, 7]), "the list must begin with [0, 1, 2, 6]"),
        (json!([0, 1, 2, 3]), "also belong to the pool"),
        (json!([0, 2, 1, 6]), "must begin with firstId and ascend"),
        (json!([0, 1, 2, 6, i32::MAX]), "up to 9999"),
    ] {
        let mut fake = grown();
        let pods = fake.observed.pods.clone();
        let mut spec = pools(4, 3);
        spec["pools"][0]["nodeIds"] = ids;

        fake.change_spec(spec);
        fake.settle();
        assert!(fake.condition("Stalled").2.contains(expected), "{:?}", fake.condition("Stalled"));
        assert_eq!(fake.observed.pods, pods);
    }
}

#[test]
fn a_cluster_on_kept_volumes_finds_the_node_after_the_gap() {
    for replicas in [3, 4] {
        let mut fake = FakeCluster::new(THREE);
        fake.change_spec(pools(replicas, 3));
        fake.observed.kept_claims = grown().all_claims();

        let plan = fake.plan();
        fake.carry_out(&plan, 1);
        let accepted = fake.observed.accepted.unwrap().spec.pools.unwrap();
        assert_eq!(accepted[0].node_ids, Some(vec![0, 1, 2, 6]));
    }
}
