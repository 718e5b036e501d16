//! Voters of the metadata quorum in Clusters with several brokers.

use crate::{
    fake::{FakeCluster, QUICKSTART, THREE},
    restart::steps,
};
use klamm_plan::cluster::{Operation, Step, choose_voters};
use klamm_types::BrokerId;
use serde_json::json;
use std::collections::BTreeSet;

pub(crate) fn ids(all: &[i32]) -> BTreeSet<BrokerId> {
    all.iter().copied().map(BrokerId).collect()
}

#[test]
fn voters_are_spread_over_racks() {
    let check = |racks: &[&str], current: &[i32], expected: &[i32]| {
        let rack = |(id, rack): (usize, &&str)| {
            (BrokerId(id as i32), Some((*rack).to_owned()).filter(|rack| !rack.is_empty()))
        };
        let eligible = racks.iter().enumerate().map(rack).collect();
        assert_eq!(choose_voters(&eligible, &ids(current)), ids(expected), "{racks:?} from {current:?}");
    };
    check(&[], &[], &[]);
    check(&[""], &[], &[0]);
    check(&["", ""], &[0], &[0]);
    check(&["", ""], &[1], &[1]);
    check(&["", "", ""], &[0], &[0, 1, 2]);
    check(&["", "", "", ""], &[1, 2, 3], &[1, 2, 3]);
    check(&["", "", "", "", "", "", ""], &[], &[0, 1, 2, 3, 4]);
    check(&["a", "a", "b", "c"], &[0], &[0, 2, 3]);
    check(&["a", "a", "a", "b"], &[0, 1, 2], &[0, 1, 2]); // current voters stay
    check(&["a", "a", "b", "c", "c", "c"], &[], &[0, 1, 2, 3, 4]);
    check(&["a", "b", "c"], &[0, 1, 2, 9], &[0, 1, 2]); // broker 9 does not exist any more
    check(&["a", "", "b", "a"], &[0], &[0, 2, 3]); // broker 1 is not scheduled yet
    check(&["a", "a", "b", "b"], &[0, 1, 2, 3], &[0, 1, 2]); // an even number of voters: one leaves a rack with two
}

pub(crate) fn voters(fake: &FakeCluster) -> BTreeSet<BrokerId> {
    fake.observed.quorum_members.iter().flat_map(|quorum| &quorum.voters).map(|voter| voter.broker).collect()
}

#[test]
fn three_brokers_become_three_voters() {
    let mut fake = FakeCluster::new(THREE);
    let formed = steps(&mut fake, |_, plan| {
        let promoted = plan.steps.iter().filter(|step| matches!(step, Step::AddVoter { .. })).count();
        assert!(promoted <= 1, "voters are added one at a time");
    });
    assert_eq!(formed, ["format 0 as voter", "format 1", "format 2", "add 1", "add 2"]);
    assert_eq!(voters(&fake), ids(&[0, 1, 2]));
    assert_eq!(fake.condition("Ready").0, "True");
    assert_eq!(fake.condition("Degraded").0, "False");
    let status = fake.observed.cluster.status.clone().unwrap();
    assert_eq!(status.summary.unwrap().in_sync, "3/3");
    let roles: Vec<_> =
        status.brokers.unwrap().iter().map(|one| format!("{:?}", one.controller.unwrap())).collect();
    assert_eq!(roles, ["Leader", "Voter", "Voter"]);
}

#[test]
fn unknown_voters_neither_end_nor_begin_a_change() {
    let is_reconciling = |fake: &mut FakeCluster| {
        fake.plan().apply.iter().for_each(|budget| fake.apply(budget));
        let plan = fake.plan();
        fake.observed.cluster.status = plan.status.or(fake.observed.cluster.status.take());
        let is_true = fake.condition("Reconciling").0 == "True";
        assert_eq!(plan.requeue_millis, if is_true { 500 } else { 15_000 });
        is_true
    };
    let mut fake = FakeCluster::new(THREE);
    fake.settle();
    let mut quorum = fake.observed.quorum_members.take().unwrap();
    assert!(!is_reconciling(&mut fake));
    quorum.voters.pop();
    fake.observed
        .claims
        .values_mut()
        .for_each(|claim| claim.voters = Some("0=directory 1,1=directory 2".into()));
    fake.observed.quorum_members = Some(quorum);
    assert!(is_reconciling(&mut fake));
    fake.observed.quorum_members = None;
    assert!(is_reconciling(&mut fake));
}

#[test]
fn under_replicated_partitions_are_polled() {
    let mut fake = FakeCluster::new(THREE);
    fake.settle();
    fake.observed.brokers.values_mut().flatten().for_each(|broker| broker.under_replicated_partitions = 1);
    assert_eq!(fake.plan().requeue_millis, 500);
}

#[test]
fn voters_are_added_in_pairs() {
    for (replicas, without, all) in [(3, &[0][..], &[0, 1, 2][..]), (5, &[0, 1, 3], &[0, 1, 2, 3, 4])] {
        let mut fake = FakeCluster::new(QUICKSTART);
        fake.settle();
        fake.unschedulable.insert(BrokerId(2));
        fake.change_spec(json!({"pools": [{"name": "brokers", "replicas": replicas}]}));
        for _ in 0..50 {
            let plan = fake.plan();
            fake.carry_out(&plan, FakeCluster::effects(&plan));
        }
        assert_eq!(voters(&fake), ids(without), "an even number of voters tolerates no more failures");
        fake.unschedulable.clear();
        steps(&mut fake, |_, _| {});
        assert_eq!(voters(&fake), ids(all));
    }
}

#[test]
fn a_killed_operator_forms_one_quorum() {
    for stride in klamm_sweep::thinned(1..16) {
        let mut fake = FakeCluster::new(THREE);
        for _ in 0..300 {
            let plan = fake.plan();
            fake.carry_out(&plan, FakeCluster::effects(&plan).min(stride)); // the fake asserts that there is one quorum
        }
        assert_eq!(voters(&fake), ids(&[0, 1, 2]), "stride {stride}");
        assert_eq!(fake.condition("Ready").0, "True", "stride {stride}");
    }
}

#[test]
fn pools_have_separate_ranges_of_ids() {
    let mut fake = FakeCluster::new(THREE);
    let pools =
        json!([{"name": "a", "firstId": 0, "replicas": 2}, {"name": "b", "firstId": 10, "replicas": 3}]);
    fake.change_spec(json!({ "pools": pools }));
    steps(&mut fake, |_, _| {});
    assert_eq!(voters(&fake), ids(&[0, 1, 10, 11, 12]));
    let overlapping =
        json!([{"name": "a", "firstId": 0, "replicas": 2}, {"name": "b", "firstId": 1, "replicas": 3}]);
    fake.change_spec(json!({ "pools": overlapping }));
    assert_eq!(steps(&mut fake, |_, _| {}), [""; 0]);
    assert!(fake.condition("Stalled").2.contains("ranges do not overlap"), "{}", fake.condition("Stalled").2);
}

#[test]
fn a_cluster_grows_from_one_to_three() {
    let mut fake = FakeCluster::new(QUICKSTART);
    fake.settle();
    fake.change_spec(json!({"pools": [{"name": "brokers", "replicas": 3}]}));
    let grown = steps(&mut fake, |_, _| {});
    assert_eq!(voters(&fake), ids(&[0, 1, 2]), "{grown:?}");
    // Three brokers have other defaults (min.insync.replicas), so broker 0 is restarted at the end.
    assert_eq!(grown, ["format 1", "format 2", "add 1", "add 2", "restart 0"]);
    fake.change_spec(json!({"pools": [{"name": "brokers", "replicas": 5}]}));
    let grown = steps(&mut fake, |_, _| {});
    assert_eq!(grown, ["format 3", "format 4", "add 3", "add 4"], "new brokers restart no other");
    assert_eq!(voters(&fake), ids(&[0, 1, 2, 3, 4]));
    assert_eq!(fake.condition("Ready").0, "True");
}

#[test]
fn a_broker_with_a_new_volume_is_a_new_voter() {
    for lost in [0, 1, 2] {
        let mut fake = FakeCluster::ready(THREE);
        fake.lose_volume(BrokerId(lost));
        let actual = steps(&mut fake, |fake, _| assert_ne!(fake.condition("Ready").0, "False"));
        assert_eq!(actual, [format!("format {lost}"), format!("remove {lost}"), format!("add {lost}")]);
        assert_eq!(voters(&fake), ids(&[0, 1, 2]));
    }
}

#[test]
fn two_of_five_voters_can_be_replaced() {
    let mut fake = FakeCluster::new(THREE);
    fake.change_spec(json!({"pools": [{"name": "brokers", "replicas": 5}]}));
    fake.settle();
    fake.lose_volume(BrokerId(1));
    fake.lose_volume(BrokerId(3));
    let actual = steps(&mut fake, |_, _| {});
    assert_eq!(actual, ["format 1", "format 3", "remove 1", "remove 3", "add 1", "add 3"]);
}

#[test]
fn a_lost_majority_stops_the_formation() {
    let mut fake = FakeCluster::ready(THREE);
    fake.lose_volume(BrokerId(0));
    fake.lose_volume(BrokerId(1));
    assert_eq!(steps(&mut fake, |_, _| {}), [""; 0]);
    let (status, reason, message) = fake.condition("Stalled");
    assert_eq!((status.as_str(), reason.as_str()), ("True", "QuorumLost"), "{message}");
    assert!(message.contains("3 nodes are voters, and the volumes of nodes 0 and 1 are empty"), "{message}");
    assert_eq!(fake.condition("Ready").0, "False");
}

#[test]
fn a_majority_can_be_lost_while_a_voter_is_replaced() {
    let mut fake = FakeCluster::ready(THREE);
    fake.lose_volume(BrokerId(0));
    for _ in 0.. {
        let plan = fake.plan();
        fake.carry_out(&plan, FakeCluster::effects(&plan));
        if plan.steps.iter().any(|step| matches!(step, Step::Format { .. })) {
            break; // broker 0 is formatted again, but its old log directory is still the voter
        }
    }
    fake.lose_volume(BrokerId(1));
    assert_eq!(steps(&mut fake, |_, _| {}), [""; 0]);
    let (_, reason, message) = fake.condition("Stalled");
    assert_eq!(reason, "QuorumLost", "{message}");
    assert!(message.contains("3 nodes are voters, and the volumes of nodes 0 and 1 are"), "{message}");
}

#[test]
fn ready_returns_with_the_quorum_and_without_a_lost_broker() {
    let mut fake = FakeCluster::ready(THREE);
    let brokers = fake.observed.brokers.clone();
    let lose =
        |fake: &mut FakeCluster, id: i32| fake.observed.brokers.insert(BrokerId(id), Err("gone".into()));
    lose(&mut fake, 0);
    lose(&mut fake, 1);
    steps(&mut fake, |_, _| {});
    assert_eq!(fake.condition("Ready").0, "False");
    fake.observed.brokers = brokers;
    lose(&mut fake, 0);
    steps(&mut fake, |_, _| {});
    assert_eq!(fake.condition("Ready").0, "True");
    assert_eq!(fake.condition("Degraded").0, "True");
    assert_eq!(fake.condition("Established").1, "WasReady");
}

#[test]
fn the_annotation_continues_a_lost_quorum_with_the_longest_log() {
    let mut fake = FakeCluster::ready(&THREE.replace("{}", "{pools: [{name: brokers, replicas: 5}]}"));
    let lost = Vec::from_iter(ids(&[0, 1, 4]));
    lost.iter().for_each(|id| fake.lose_volume(*id));
    fake.settle();
    fake.annotate("klamm.dev/accept-data-loss", &fake.observed.quorum.clone().unwrap().cluster_id);
    for longest in [BrokerId(2), BrokerId(3)] {
        fake.broker(longest).metadata.as_mut().unwrap().log_end = (1, longest.0.into());
        assert_eq!(fake.plan().steps, [Step::Operate(longest, Operation::BecomeOnlyVoter)]);
    }
    fake.settle();
    assert_eq!(fake.operations, [Operation::BecomeOnlyVoter, Operation::ElectSurvivingReplicas { lost }]);
    assert_eq!((voters(&fake).len(), fake.condition("Ready").0), (5, "True".into()));
    assert!(fake.condition("Stalled").2.contains("remove the annotation"));
}

#[test]
fn a_survivor_that_remembers_its_leader_is_no_quorum() {
    let mut fake = FakeCluster::ready(THREE);
    ids(&[0, 1]).into_iter().for_each(|id| fake.lose_volume(id));
    fake.broker(BrokerId(2)).quorum_leader = Some(BrokerId(0));
    assert_eq!(fake.plan().steps, []);
    fake.observed.brokers.remove(&BrokerId(0));
    assert_eq!(fake.plan().steps, []);
}

#[test]
fn a_planned_move_is_no_degradation_and_hides_none() {
    let mut fake = FakeCluster::ready(THREE);
    for (degraded, expected) in [(0, "False"), (1, "True")] {
        for broker in fake.observed.brokers.values_mut().flatten() {
            (broker.under_replicated_partitions, broker.reassigning_partitions) = (2, 2);
            broker.degraded_partitions = degraded;
        }
        fake.settle();
        assert_eq!(fake.condition("Degraded").0, expected);
    }
}

#[test]
fn the_column_rollout_is_not_done_during_a_scale_down() {
    let mut fake = FakeCluster::ready(&THREE.replace("{}", "{pools: [{name: brokers, replicas: 5}]}"));
    fake.change_spec(json!({"pools": [{"name": "brokers", "replicas": 3}]}));
    let mut columns = BTreeSet::new();
    steps(&mut fake, |fake, _| {
        let column = fake.observed.cluster.status.clone().unwrap().summary.unwrap().rollout;
        assert_eq!(
            column == "Done",
            fake.condition("Reconciling").1 == "Done",
            "{:?}",
            fake.condition("Reconciling")
        );
        columns.insert(column);
    });
    assert!(columns.contains("ScalingDown"), "{columns:?}");
}
