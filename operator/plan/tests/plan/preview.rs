//! The predictions of `klamm plan`.

use crate::{
    fake::{FakeCluster, QUICKSTART, THREE},
    restart::steps,
};
use klamm_plan::cluster::{ObservedPlacement, PartitionPlacement, preview};
use klamm_types::PartitionIndex;
use serde_json::{Value, json};

/// Five partitions of 1 GiB are on all brokers. Each effect must begin with its expected text, and the operator must agree on restarts.
#[track_caller]
fn check_from(yaml: &str, topics: Value, change: Value, expected: &[&str]) {
    let mut fake = FakeCluster::ready(yaml);
    let before = fake.observed.clone();
    fake.change_spec(change);
    let replicas = Vec::from_iter(before.pods.keys().copied());
    let partition = |index| PartitionPlacement {
        topic: "t".into(),
        index: PartitionIndex(index),
        replicas: replicas.clone(),
        bytes: 1 << 30,
        traffic: None,
    };
    let placement =
        ObservedPlacement { partitions: (0..5).map(partition).collect(), ..before.placement.unwrap() };
    let effects = preview(
        &fake.observed.cluster,
        Some((&before.cluster, &before.accepted.unwrap())),
        &before.defaults,
        || Ok((placement, serde_json::from_value(topics).unwrap())),
    )
    .unwrap();
    let lines: Vec<_> =
        effects.iter().map(|one| format!("{} {} {}", one.action, one.seconds, one.detail)).collect();
    assert!(
        lines.len() == expected.len()
            && lines.iter().zip(expected).all(|(line, start)| line.starts_with(start)),
        "{lines:#?}"
    );
    let restarts = |texts: &[String]| texts.iter().any(|text| text.starts_with("restart"));
    assert_eq!(restarts(&lines), restarts(&steps(&mut fake, |_, _| {})));
}

#[test]
fn a_topic_gets_its_replicas_before_the_first_broker_restarts() {
    let topics =
        json!([{"metadata": {"name": "t"}, "spec": {"clusterRef": {"name": "orders"}, "replicas": 3}}]);
    check_from(QUICKSTART, topics, json!({"pools": null}), &["add", "restart", "move 108 10 replicas"]);
    check_from(
        QUICKSTART,
        json!([]),
        json!({"pools": null}),
        &["add", "restart", "warn 0 a restart stops the only", "move 43 3 replicas"],
    );
}

#[test]
fn an_upgrade_from_before_the_default_durability_names_its_cost() {
    let warnings = |feature_levels: u32, change: Value| {
        let mut fake = FakeCluster::ready(THREE);
        let before = fake.observed.clone();
        fake.change_spec(change);

        let mut accepted = before.accepted.unwrap();
        accepted.feature_levels = feature_levels.try_into().ok();
        let current = Some((&before.cluster, &accepted));
        let effects =
            preview(&fake.observed.cluster, current, &before.defaults, || Err(String::new())).unwrap();
        effects.iter().filter(|one| one.detail.contains("waits for the disk")).count()
    };
    assert_eq!(warnings(41, json!({})), 1);
    assert_eq!(warnings(41, json!({"config": {"klamm.durability": "replicated"}})), 0);
    assert_eq!(warnings(41, json!({"version": "earlier"})), 0);
    assert_eq!(warnings(42, json!({})), 0);
}

#[test]
fn effects_are_predicted() {
    let check = |change, expected: &[&str]| check_from(THREE, json!([]), change, expected);
    check(json!({"rollout": {"soak": "1m"}}), &[]);
    let live = "configure 0 all brokers, without a restart: log.retention.ms";
    check(json!({"config": {"log.retention.ms": 1}}), &[live]);
    check(
        json!({"config": {"log.retention.ms": 1, "num.partitions": 2}}),
        &[
            live,
            "restart 15 brokers 0, 1 and 2, one at a time, because these settings change: num.partitions",
        ],
    );
    check(
        json!({"image": "a:1"}),
        &["restart 45 brokers 0, 1 and 2, a canary first, because the image changes to a:1"],
    );
    check(json!({"config": {"node.id": 1}}), &["refuse 0 spec.config"]);
    check(
        json!({"pools": [{"name": "brokers", "storage": {"size": "1Ti"}}]}),
        &["resize 0 the volumes of brokers 0, 1 and 2 from 10Gi to 1Ti"],
    );
    check(
        json!({"pools": [{"name": "brokers", "replicas": 5}]}),
        &["add 5 brokers 3 and 4", "move 65 6 replicas with 6144 MiB to brokers 3 and 4"],
    );
    check(
        json!({"pools": [{"name": "fast", "firstId": 7}]}),
        &["add 5 brokers 7, 8 and 9", "move 108 15 replicas", "remove 5 brokers 0, 1 and 2"],
    );
    check(
        json!({"pools": [{"name": "brokers", "replicas": 2}]}),
        &["restart 10 brokers 0 and 1", "warn 0 the remaining brokers are too few", "remove 5 broker 2"],
    );
}
