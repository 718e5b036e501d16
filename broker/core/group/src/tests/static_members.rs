//! Static membership (KIP-345, KIP-814).

use super::check;

/// Two static members in generation 1. Their member ids start with the instance id.
const TWO: &[(&str, &[&str])] = &[
    ("a static ia", &[]),
    ("b static ib", &[]),
    ("a join", &[]),
    ("b join", &[]),
    ("wait 6000", &["a: in 1 leads a ?", "b: in 1"]),
    ("b sync", &[]),
    ("a join", &["a: in 1 leads a b"]),
    ("a sync", &["a: assigned", "b: assigned"]),
];

fn after_two(steps: &[(&'static str, &'static [&'static str])]) {
    let mut all = TWO.to_vec();
    all.extend_from_slice(steps);
    check(&all);
}

#[test]
fn a_follower_restarts_without_a_rebalance() {
    after_two(&[
        ("old is b", &[]),
        ("b restart", &[]),
        ("hold", &[]),
        ("b join", &[]),
        ("commit", &["b: in 1"]),
        ("flow", &[]),
        // the assignment is that of the former member id
        ("b sync", &["b: 1 for ib-00000000-0000-0000-0000-000000000001"]),
        ("state", &["Stable 1 [a, b]"]),
        ("old beat", &["old: FencedInstanceId"]),
        ("old sync", &["old: FencedInstanceId"]),
        ("old join", &["old: FencedInstanceId"]),
        ("old commit t/0=5", &["old: FencedInstanceId"]),
        ("old leave", &["old: FencedInstanceId"]),
        ("b beat", &["b: ok"]),
    ]);
}

#[test]
fn a_member_restarts_in_a_full_group() {
    after_two(&[("max 2", &[]), ("b restart", &[]), ("b join", &["b: in 1"])]);
}

#[test]
fn a_restarted_leader_skips_the_assignment() {
    after_two(&[
        ("a restart", &[]),
        ("a join", &["a: in 1 leads 2, need not assign"]),
        ("a beat", &["a: ok"]),
    ]);
}

#[test]
fn a_restarted_leader_of_an_old_version_becomes_a_follower() {
    after_two(&[
        ("a version 8", &[]),
        ("a restart", &[]),
        ("a join", &["a: in 1"]),
        ("state", &["Stable 1 [a, b]"]),
    ]);
}

#[test]
fn a_restart_with_another_protocol_starts_a_rebalance() {
    check(&[
        ("a static ia", &[]),
        ("a protocols range sticky", &[]),
        ("a join", &[]),
        ("wait 3000", &["a: in 1 leads a"]),
        ("a sync", &["a: assigned"]),
        ("a restart", &[]),
        ("a protocols sticky range", &[]),
        ("a join", &["a: in 2 leads a"]),
    ]);
}

#[test]
fn a_restart_during_the_assignment_starts_a_new_rebalance() {
    check(&[
        ("a static ia", &[]),
        ("b static ib", &[]),
        ("a join", &[]),
        ("b join", &[]),
        ("wait 6000", &["a: in 1 leads a ?", "b: in 1"]),
        ("b sync", &[]),
        ("c is b", &[]),
        ("c restart", &[]),
        ("c join", &["b: FencedInstanceId"]),
        ("a beat", &["a: RebalanceInProgress"]),
        ("a join", &["a: in 2 leads a ?", "c: in 2"]),
        ("b join", &["b: FencedInstanceId"]),
    ]);
}

#[test]
fn the_latest_process_of_an_instance_fences_the_others() {
    check(&[
        ("a static i", &[]),
        ("b static i", &[]),
        ("a join", &[]),
        ("b join", &["a: FencedInstanceId"]),
        ("wait 6000", &["b: in 1 leads b"]),
    ]);
}

#[test]
fn a_static_member_is_removed_after_its_session() {
    after_two(&[
        // the client stops without a LeaveGroup: the group stays stable
        ("wait 9000", &[]),
        ("a beat", &["a: ok"]),
        ("wait 999", &[]),
        ("state", &["Stable 1 [a, b]"]),
        ("wait 1", &[]),
        ("state", &["PreparingRebalance 1 [a]"]),
        ("a join", &["a: in 2 leads a"]),
    ]);
}

#[test]
fn a_rebalance_keeps_absent_static_members() {
    check(&[
        ("a static ia", &[]),
        ("a rebalance 7000", &[]),
        ("b static ib", &[]),
        ("b rebalance 7000", &[]),
        ("a session 60000", &[]),
        ("b session 60000", &[]),
        ("a join", &[]),
        ("b join", &[]),
        ("wait 6000", &["a: in 1 leads a ?", "b: in 1"]),
        ("a sync", &["a: assigned"]),
        ("b sync", &["b: assigned"]),
        ("a join", &[]),
        ("wait 7000", &["a: in 2 leads a b"]),
        ("state", &["CompletingRebalance 2 [a, b]"]),
    ]);
}

#[test]
fn an_administrator_removes_a_member_by_instance_id() {
    after_two(&[
        ("admin evict ix", &["admin: UnknownMemberId"]),
        ("admin evict ib", &["admin: left"]),
        ("state", &["PreparingRebalance 1 [a]"]),
        ("b beat", &["b: UnknownMemberId"]),
        ("a join", &["a: in 2 leads a"]),
    ]);
}

#[test]
fn a_replacement_that_is_not_committed_is_undone() {
    after_two(&[
        ("old is b", &[]),
        ("b restart", &[]),
        ("hold", &[]),
        ("b join", &[]),
        ("old beat", &["old: FencedInstanceId"]),
        ("fail NotEnoughReplicas", &["b: CoordinatorNotAvailable"]),
        ("flow", &[]),
        ("old beat", &["old: ok"]),
        ("b join", &["b: in 1"]),
        ("old beat", &["old: FencedInstanceId"]),
    ]);
}
