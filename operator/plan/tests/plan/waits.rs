//! The rule for waiting, and the messages of waits.

use crate::{
    fake::{FakeCluster, THREE},
    pools::{assert_done, converge, ready},
    shape::Shape,
};
use klamm_plan::Kind;
use klamm_types::BrokerId;
use serde_json::json;
use std::collections::BTreeSet;

const OVERDUE: &str = "ProgressDeadlineExceeded";
const ONE: BrokerId = BrokerId(1);

fn assert_not_stalled(fake: &mut FakeCluster) {
    fake.assert_stalled("Progressing", "No error");
}

fn catch_up(fake: &mut FakeCluster, position: u64) {
    fake.observed.pods.get_mut(&ONE).unwrap().ready = false;
    fake.broker(ONE).catch_up_position = Some(position);
}

#[test]
fn a_slow_change_stalls_only_when_its_progress_ends() {
    let check = |advance: fn(&mut FakeCluster, u64), remedy: &str| {
        let mut fake = ready(json!({"balance": {"mode": "Auto"}}));
        for minute in 0..40 {
            fake.run_minutes(1, |fake| advance(fake, minute / 8));
            assert_not_stalled(&mut fake);
        }

        fake.run_minutes(3, |fake| advance(fake, 4));
        fake.assert_stalled(OVERDUE, remedy);

        fake.run_minutes(1, |fake| advance(fake, 5));
        assert_not_stalled(&mut fake);
    };

    check(catch_up, "kubectl logs orders-brokers-1");
    check(
        |fake, logs| {
            catch_up(fake, 0);
            fake.broker(ONE).recovery = Some((logs, 100));
        },
        "broker 1 to open its logs",
    );
    check(
        |fake, position| {
            fake.observed.placement.as_mut().unwrap().reassignments = 1;
            fake.broker(ONE).catch_up_position = Some(position);
        },
        "klamm cluster reassignments",
    );
}

#[test]
fn alternating_states_are_no_progress() {
    let mut fake = FakeCluster::ready(THREE);
    for minute in 0..13 {
        fake.run_minutes(1, |fake| catch_up(fake, minute % 3));
    }
    fake.assert_stalled(OVERDUE, "No progress since 2026-11-23T00:03:00Z");
}

#[test]
fn progress_does_not_write_the_status_each_time() {
    let mut fake = FakeCluster::ready(THREE);
    fake.run_minutes(1, |fake| catch_up(fake, 0));

    fake.pass_seconds(29);
    catch_up(&mut fake, 1);
    assert_eq!(fake.plan().status, None);
}

#[test]
fn a_clock_that_was_ahead_does_not_put_the_deadline_off() {
    let mut fake = FakeCluster::ready(THREE);
    fake.run_minutes(1, |fake| catch_up(fake, 0));

    fake.observed.now.0 -= std::time::Duration::from_secs(86_400);
    fake.run_minutes(11, |fake| catch_up(fake, 0));
    fake.assert_stalled(OVERDUE, "broker 1");
}

#[test]
fn a_pause_and_a_long_soak_do_not_stall() {
    let mut fake = ready(json!({"rollout": {"soak": "1h", "pause": true}}));
    fake.change_spec(json!({"image": "other"}));
    fake.run_minutes(15, assert_not_stalled);

    fake.change_spec(json!({"rollout": {"soak": "1h"}}));
    fake.run_minutes(40, |fake| {
        assert_not_stalled(fake);
        for pod in fake.observed.pods.values_mut() {
            pod.ready_since.get_or_insert(fake.observed.now.clone());
        }
    });
    assert!(
        fake.condition("Reconciling").2.contains("to stay healthy"),
        "{:?}",
        fake.condition("Reconciling")
    );
}

#[test]
fn a_refused_eviction_stalls_until_the_budget_is_gone() {
    let mut fake = FakeCluster::ready(THREE);
    let budget = (Kind::PodDisruptionBudget, "foreign".to_owned());
    fake.manifests.insert(budget.clone(), json!({"spec": {"selector": {}, "minAvailable": 3}}));

    fake.annotate("klamm.dev/restart", "1");
    fake.run_minutes(13, |_| {});
    fake.assert_stalled(OVERDUE, "forbids the eviction of the pod orders-brokers-1");

    fake.manifests.remove(&budget);
    fake.settle();
    assert_done(&fake);
}

#[test]
fn lost_partitions_ask_for_a_decision_at_once() {
    for shape in [Shape::SIMPLE, Shape::SEPARATE] {
        let mut fake = ready(shape.spec(3));
        let controller = fake.observed.quorum_leader().unwrap();
        fake.broker(controller).lost_topics = vec!["scratch".into()];
        fake.settle();
        fake.assert_stalled("PartitionsLost", "`klamm cluster elect scratch --unclean`");
    }
}

#[test]
fn messages_call_a_controller_a_controller() {
    let mut fake = ready(Shape::SEPARATE.spec(3));
    let mut statuses = String::new();
    fake.annotate("klamm.dev/restart", "1");
    fake.lose_volume(BrokerId(11));
    converge(&mut fake, usize::MAX, |fake| statuses += &json!(fake.observed.cluster.status).to_string());

    assert!(statuses.contains("Restart of controller 11"));
    assert!(!statuses.to_lowercase().contains("broker 11"));
}

#[test]
fn scaling_is_no_update_of_listeners() {
    let mut fake = ready(Shape::SEPARATE.spec(3));
    for brokers in [4, 3] {
        let mut reasons = BTreeSet::new();
        fake.change_spec(Shape::SEPARATE.spec(brokers));
        converge(&mut fake, usize::MAX, |fake| reasons.extend([fake.condition("Reconciling").1]));

        assert!(reasons.contains("Scaling") && !reasons.contains("UpdatingListeners"), "{reasons:?}");
    }
}

#[test]
fn a_pool_without_volumes_can_be_withdrawn_and_leaves_no_claims() {
    let withdrawn = json!({"name": "more", "firstId": 20, "replicas": 2, "storage": {"class": "missing"}});
    for mut fake in [ready(Shape::SIMPLE.spec(3)), FakeCluster::new(THREE)] {
        fake.missing_classes = vec!["missing"];
        fake.change_spec(json!({"pools": [Shape::SIMPLE.pools(3)[0], withdrawn]}));
        fake.settle();
        assert_eq!(fake.observed.claims.len(), 5);

        fake.change_spec(Shape::SIMPLE.spec(3));
        fake.settle();
        assert_done(&fake);
        assert_eq!(fake.observed.claims.len(), 3);
    }
}
