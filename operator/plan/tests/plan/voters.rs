//! A change of the voters ends whenever a majority lives.

use crate::{
    fake::FakeCluster,
    pools::{assert_done, converge, ready},
    shape::Shape,
};
use klamm_types::BrokerId;
use serde_json::{Value, json};

#[test]
fn a_leaving_controller_with_a_new_volume_votes_until_the_brokers_can() {
    for lost in [10, 11, 12] {
        let mut fake = ready(Shape::SEPARATE.spec(1));
        fake.change_spec(json!({"pools": Shape::SIMPLE.pools(1), "rollout": {"pause": true}}));
        fake.settle();
        fake.lose_volume(BrokerId(lost));
        fake.settle();
        assert_eq!(fake.voter_ids(), [10, 11, 12]);

        fake.change_spec(json!({"rollout": null}));
        converge(&mut fake, usize::MAX, |_| {});
        assert_done(&fake);
        assert_eq!(fake.voter_ids(), [0]);
    }
}

fn change_without(from: Value, lost: &[i32], to: Value) -> FakeCluster {
    let mut fake = ready(from);
    lost.iter().for_each(|id| fake.strand(*id));
    fake.settle();

    fake.change_spec(to);
    fake.run_minutes(60, |_| {});
    fake
}

#[test]
fn voters_that_never_return_hold_back_no_change() {
    let check = |from, lost: &[i32], to, expected: &[i32]| {
        let fake = change_without(from, lost, to);
        assert_eq!(fake.voter_ids(), expected, "without {lost:?}: {:?}", fake.condition("Reconciling"));
    };

    check(Shape::SIMPLE.spec(5), &[3, 4], Shape::SIMPLE.spec(3), &[0, 1, 2]);
    check(Shape::SIMPLE.spec(5), &[1], Shape::SIMPLE.spec(4), &[0, 2, 3]);
    check(Shape::SIMPLE.spec(3), &[1], Shape::SIMPLE.spec(5), &[0, 1, 2, 3, 4]);
    check(Shape::SIMPLE.spec(3), &[1], Shape::SEPARATE.spec(3), &[10, 11, 12]);
    check(Shape::SEPARATE.spec(3), &[11], Shape::SIMPLE.spec(3), &[0, 1, 2]);
}

#[test]
fn voters_stay_while_the_rest_would_have_no_majority() {
    let fake = change_without(Shape::SIMPLE.spec(5), &[0, 1], Shape::SIMPLE.spec(3));

    assert_eq!(fake.voter_ids(), [0, 1, 2, 3, 4]);
    fake.assert_stalled("ProgressDeadlineExceeded", "orders-brokers-0");
}

/// Returns a Cluster whose claims do not record the last removal of a voter yet.
fn shrunk_to(voters: usize) -> FakeCluster {
    let mut fake = ready(Shape::SIMPLE.spec(3));
    fake.change_spec(Shape::SIMPLE.spec(2));
    fake.run_until(|fake| fake.voter_ids().len() == voters);
    fake
}

#[test]
fn an_outdated_record_of_the_voters_claims_no_lost_quorum() {
    let mut fake = shrunk_to(1);
    fake.strand(0);
    fake.lose_volume(BrokerId(2));
    fake.run_minutes(16, |_| {});

    fake.assert_stalled("ProgressDeadlineExceeded", "broker 0 to start");
}

#[test]
fn a_loss_that_an_outdated_record_hides_can_be_accepted() {
    let mut fake = shrunk_to(2);
    fake.lose_volume(BrokerId(0));
    fake.run_minutes(13, |_| {});
    fake.assert_stalled("ProgressDeadlineExceeded", "klamm.dev/accept-data-loss");

    fake.annotate("klamm.dev/accept-data-loss", &fake.observed.quorum.clone().unwrap().cluster_id);
    fake.run_until(|fake| fake.condition("Ready").0 == "True");
}

#[test]
#[should_panic(expected = "a change of the voters loses the majority")]
fn seeded_bug_stopped_voters_count_as_live() {
    let mut fake = change_without(Shape::SIMPLE.spec(5), &[0, 1], Shape::SIMPLE.spec(3));
    fake.bug = Some(|observed| {
        observed
            .quorum_members
            .iter_mut()
            .flat_map(|all| &mut all.voters)
            .for_each(|one| one.behind_millis = 0);
    });
    fake.settle();
}
