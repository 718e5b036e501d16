//! Examples of ISR changes.

use super::*;
use crate::{Candidate, Proposal, ProposalResult};
use Effect::Propose;

/// In epoch 0. The leader sends no broker epoch of its own.
fn proposal(partition_epoch: i32, others: &[(i32, i64)]) -> Proposal {
    let me = Candidate { id: BrokerId(1), epoch: None };
    let others =
        others.iter().map(|(id, epoch)| Candidate { id: BrokerId(*id), epoch: Some(BrokerEpoch(*epoch)) });
    Proposal {
        epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(partition_epoch),
        in_sync: std::iter::once(me).chain(others).collect(),
    }
}

fn isr_result(partition_epoch: i32, result: ProposalResult) -> Event<Token> {
    Event::Decided { epoch: LeaderEpoch(0), partition_epoch: PartitionEpoch(partition_epoch), result }
}

fn accepted(partition_epoch: i32, in_sync: &[i32]) -> ProposalResult {
    let in_sync = in_sync.iter().copied().map(BrokerId).collect();
    ProposalResult::Accepted { partition_epoch: PartitionEpoch(partition_epoch), in_sync }
}

#[test]
fn lagging_followers_leave_the_isr_and_return() {
    let mut replica = check(vec![
        (lead(0, 0, &[1, 2, 3], &[1, 2, 3]), Ok(vec![])),
        (fetched(2, 10), Ok(vec![])),
        (fetched(3, 8), Ok(vec![high(8)])),
        (Event::Tick, Ok(vec![])), // members of the ISR have the full lag time for their first fetch
    ]);
    let without = proposal(0, &[(2, 7)]);
    check_on(
        &mut replica,
        LATER,
        vec![
            (fetched(2, 10), Ok(vec![])),
            (Event::Tick, Ok(vec![Propose(without.clone())])),
            (Event::Tick, Ok(vec![])), // one proposal at a time
            (isr_result(0, ProposalResult::NoAnswer), Ok(vec![Propose(without)])),
            (isr_result(3, ProposalResult::Rejected), Err(InvalidEvent::NoProposal)),
            (isr_result(0, accepted(1, &[1, 2])), Ok(vec![high(10)])),
            (lead(0, 1, &[1, 2, 3], &[1, 2]), Ok(vec![])), // known from the response already
            (fetched(3, 9), Ok(vec![])),                   // lacks a committed record
            (fetched(3, 10), Ok(vec![Propose(proposal(1, &[(2, 7), (3, 7)]))])),
            (isr_result(1, accepted(2, &[1, 2, 3])), Ok(vec![])),
        ],
    );
    assert_eq!(replica.in_sync(), [1, 2, 3].map(BrokerId));
}

#[test]
fn the_old_and_the_proposed_isr_count_until_the_result_is_known() {
    let mut replica = check(vec![(lead(0, 0, &[1, 2, 3], &[1, 2]), Ok(vec![]))]);
    let with = proposal(0, &[(2, 7), (3, 7)]);
    check_on(
        &mut replica,
        LATER,
        vec![
            (fetched(2, 8), Ok(vec![high(8)])),
            (fetched(3, 10), Ok(vec![Propose(with)])),
            (appended(12), Ok(vec![])),
            (fetched(2, 12), Ok(vec![high(10)])), // broker 3 may be in sync already
            (isr_result(0, ProposalResult::Outdated), Ok(vec![])),
            (Event::Tick, Ok(vec![])),
            (lead(0, 1, &[1, 2, 3], &[1, 2]), Ok(vec![])), // broker 3 is not, but it may join soon, so it still counts
        ],
    );
    let later = Now { mono: LATER.mono.plus(Duration::from_secs(31)), ..LATER };
    check_on(&mut replica, later, vec![(Event::Tick, Ok(vec![high(12)]))]); // broker 3 is behind for too long
}

#[test]
fn a_rejected_proposal_is_repeated_only_after_new_metadata() {
    check(vec![
        (lead(0, 0, &[1, 2], &[1]), Ok(vec![high(10)])),
        (fetched(2, 10), Ok(vec![Propose(proposal(0, &[(2, 7)]))])),
        (isr_result(0, ProposalResult::Rejected), Ok(vec![])),
        (fetched(2, 10), Ok(vec![])),
        (lead(0, 0, &[1, 2], &[1]), Ok(vec![])),
        (fetched(2, 10), Ok(vec![Propose(proposal(0, &[(2, 7)]))])),
    ]);
}

#[test]
fn a_follower_joins_only_with_all_records_from_before_the_epoch() {
    check(vec![
        (lead(0, 0, &[1, 2, 3], &[1, 2]), Ok(vec![])), // committed up to 5 for certain, up to 10 possibly
        (fetched(3, 9), Ok(vec![])),
        (fetched(3, 10), Ok(vec![Propose(proposal(0, &[(2, 7), (3, 7)]))])),
    ]);
}

#[test]
fn below_the_minimum_a_follower_joins_only_if_it_keeps_up() {
    check(vec![
        (set_min_in_sync(2), Ok(vec![])),
        (lead(0, 0, &[1, 2], &[1]), Ok(vec![])),
        (appended(1000), Ok(vec![])),
        (fetched(2, 20), Ok(vec![])), // the next tick would remove it again
        (fetched(2, 30), Ok(vec![])),
        (appended(1010), Ok(vec![])),
        (fetched(2, 1000), Ok(vec![Propose(proposal(0, &[(2, 7)]))])),
    ]);
}

/// Broker 2 has registered again. Only broker 1 is in sync.
fn registered(epoch: i64, eligible: bool) -> Event<Token> {
    Event::Lead(Leadership {
        epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(1),
        replicas: vec![member(1, 7), Member { eligible, ..member(2, epoch) }],
        in_sync: vec![BrokerId(1)],
    })
}

#[test]
fn the_high_watermark_does_not_wait_for_a_restarted_follower() {
    check(vec![
        (lead(0, 0, &[1, 2], &[1]), Ok(vec![high(10)])),
        (fetched_as(2, 7, 10), Ok(vec![Propose(proposal(0, &[(2, 7)]))])),
        (isr_result(0, ProposalResult::Rejected), Ok(vec![])),
        (appended(12), Ok(vec![])), // broker 2 was caught up recently
        (registered(8, true), Ok(vec![high(12)])),
        (fetched_as(2, 8, 3), Ok(vec![])),
        (appended(14), Ok(vec![high(14)])),
    ]);
    check(vec![
        (lead(0, 0, &[1, 2], &[1, 2]), Ok(vec![])), // the process of broker 2 that was in sync never fetches
        (registered(8, true), Ok(vec![high(10)])),
        (fetched_as(2, 8, 3), Ok(vec![])),
        (appended(14), Ok(vec![high(14)])),
    ]);
}

#[test]
fn rejects_fetches_of_other_brokers_and_of_former_processes() {
    let old = InvalidEvent::OldBrokerEpoch {
        follower: BrokerId(2),
        received: BrokerEpoch(6),
        known: BrokerEpoch(7),
    };
    check(vec![
        (lead(0, 0, &[1, 2], &[1]), Ok(vec![high(10)])),
        (fetched(9, 10), Err(InvalidEvent::NotReplica(BrokerId(9)))),
        (fetched_as(2, 6, 10), Ok(vec![])), // not the registered process (KIP-903)
        (fetched_as(2, 7, 6), Ok(vec![])),
        (fetched_as(2, 6, 10), Err(old)),
        (fetched_as(2, 8, 10), Ok(vec![])), // not in the metadata yet
        (registered(8, false), Ok(vec![])),
        (fetched_as(2, 8, 10), Ok(vec![])), // fenced (KIP-841)
        (registered(8, true), Ok(vec![])),
        (fetched_as(2, 8, 10), Ok(vec![Propose(proposal(1, &[(2, 8)]))])),
    ]);
}

#[test]
fn a_hand_over_is_drained_once_all_in_sync_replicas_have_all_records() {
    let mut replica = check(vec![
        (lead(0, 0, &[1, 2, 3], &[1, 2]), Ok(vec![])),
        (Event::Drain { until: LATER.mono }, Ok(vec![])),
        (Event::Tick, Ok(vec![])),
        (fetched(2, 10), Ok(vec![high(10), Effect::Drained])),
        (fetched(2, 10), Ok(vec![])),
    ]);
    assert_eq!(replica.check_append(Acks::Leader), Err(Refusal::Draining));
    check_on(&mut replica, LATER, vec![(Event::Tick, Ok(vec![Effect::Resume]))]);
    assert_eq!(replica.check_append(Acks::All), Ok(()));
}

#[test]
fn replicas_of_an_unfinished_reassignment_do_not_count_for_the_minimum() {
    let coming = |partition_epoch, adding: &[i32], in_sync: &[i32]| {
        let one = |id| Member { adding: adding.contains(&id), ..member(id, 7) };
        Event::Lead(Leadership {
            epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(partition_epoch),
            replicas: [1, 2, 3].map(one).to_vec(),
            in_sync: in_sync.iter().copied().map(BrokerId).collect(),
        })
    };
    let refused = |in_sync, needed| Err(Refusal::NotEnoughReplicas { in_sync, needed });
    let mut replica =
        check(vec![(set_min_in_sync(2), Ok(vec![])), (coming(0, &[2, 3], &[1]), Ok(vec![high(10)]))]);
    assert_eq!(replica.check_append(Acks::All), Ok(()), "one replica, and two that are being added");
    assert!(!replica.may_be_deposed(Mono(0), true), "no other replica may lead");
    check_on(&mut replica, LATER, vec![(fetched(2, 10), Ok(vec![Propose(proposal(0, &[(2, 7)]))]))]);
    check_on(&mut replica, LATER, vec![(isr_result(0, accepted(1, &[1, 2])), Ok(vec![]))]);
    assert_eq!(replica.check_append(Acks::All), Ok(()));
    check_on(&mut replica, LATER, vec![(fetched(3, 10), Ok(vec![Propose(proposal(1, &[(2, 7), (3, 7)]))]))]);
    check_on(&mut replica, LATER, vec![(isr_result(1, accepted(2, &[1, 2, 3])), Ok(vec![]))]);
    // the reassignment is complete, but the metadata log does not show it yet: from now on two replicas are needed
    check_on(&mut replica, LATER, vec![(coming(3, &[], &[1]), Ok(vec![]))]);
    assert_eq!(replica.check_append(Acks::All), refused(1, 2));
    check_on(&mut replica, LATER, vec![(coming(4, &[3], &[1]), Ok(vec![]))]);
    assert_eq!(replica.check_append(Acks::All), refused(1, 2), "two replicas, and one that is being added");
    assert!(replica.may_be_deposed(Mono(0), true), "a former member of the ISR may be eligible");
    replica.on_event(LATER, Event::Drain { until: Mono(u64::MAX) }, &mut Vec::new()).expect("it leads");
    assert!(replica.may_be_deposed(Mono(0), true), "also during a hand-over");
}

fn fetched_without_space(follower: i32, end: i64) -> Event<Token> {
    let (log_start, own_start, end) = (Offset(0), Offset(0), Offset(end));
    let follower = BrokerId(follower);
    Event::Fetched { follower, broker_epoch: None, log_start, own_start, end, is_full: true }
}

#[test]
fn a_follower_without_disk_space_leaves_the_isr_at_once() {
    let mut replica = check(vec![
        (set_min_in_sync(2), Ok(vec![])),
        (lead(0, 0, &[1, 2, 3], &[1, 2, 3]), Ok(vec![])),
        (fetched(2, 10), Ok(vec![])),
        (fetched_without_space(3, 10), Ok(vec![high(10)])), // it has all records
        (Event::Appended { end: Offset(11) }, Ok(vec![Propose(proposal(0, &[(2, 7)]))])),
        (isr_result(0, accepted(1, &[1, 2])), Ok(vec![])),
        (fetched(2, 11), Ok(vec![high(11)])),
        (fetched_without_space(3, 10), Ok(vec![])),
    ]);
    assert_eq!(replica.check_append(Acks::All), Ok(()));
    check_on(
        &mut replica,
        Now::default(),
        vec![(fetched(3, 11), Ok(vec![Propose(proposal(1, &[(2, 7), (3, 7)]))]))],
    );
}

#[test]
fn a_full_leader_resigns_only_if_the_others_can_take_records() {
    for (min_in_sync, third, resigns) in
        [(2, fetched(3, 10), true), (3, fetched(3, 10), false), (1, fetched_without_space(3, 10), false)]
    {
        let mut replica = check(vec![
            (set_min_in_sync(min_in_sync), Ok(vec![])),
            (lead(0, 0, &[1, 2, 3], &[1, 2, 3]), Ok(vec![])),
            (fetched(2, 10), Ok(vec![])),
            (third, Ok(vec![high(10)])),
        ]);
        let mut effects = Vec::new();
        replica.on_event(Now::default(), Event::OutOfSpace, &mut effects).expect("it leads");

        let mut without_leader = proposal(0, &[(2, 7), (3, 7)]);
        without_leader.in_sync.remove(0);
        assert_eq!(effects.contains(&Propose(without_leader)), resigns, "{min_in_sync}: {effects:?}");
        assert_eq!(replica.check_append(Acks::Leader).is_err(), resigns);
    }
}

#[test]
fn the_append_of_a_coordinator_waits_for_a_full_follower() {
    let settings = ReplicaSettings { min_in_sync: 2, has_coordinator: true, ..ReplicaSettings::default() };
    let mut replica = check(vec![
        (Event::Configured(settings), Ok(vec![])),
        (lead(0, 0, &[1, 2], &[1, 2]), Ok(vec![])),
        (fetched(2, 10), Ok(vec![high(10)])),
        (Event::Appended { end: Offset(11) }, Ok(vec![])),
        (wait(11, "a"), Ok(vec![])),
        (fetched_without_space(2, 10), Ok(vec![])),
    ]);
    assert_eq!(replica.check_append(Acks::All), Err(Refusal::NoSpace { with_space: 1, needed: 2 }));

    check_on(
        &mut replica,
        Now::default(),
        vec![(fetched(2, 11), Ok(vec![high(11), Effect::Acknowledge("a")]))],
    );
}

#[test]
fn producers_are_refused_if_too_few_replicas_have_disk_space() {
    let refusal = Refusal::NoSpace { with_space: 1, needed: 2 };
    let mut replica = check(vec![
        (set_min_in_sync(2), Ok(vec![])),
        (lead(0, 0, &[1, 2], &[1, 2]), Ok(vec![])),
        (fetched(2, 10), Ok(vec![high(10)])),
        (Event::Appended { end: Offset(11) }, Ok(vec![])),
        (wait(11, "a"), Ok(vec![])),
        (fetched_without_space(2, 10), Ok(vec![Effect::Refuse("a", refusal)])),
    ]);
    assert_eq!(replica.check_append(Acks::All), Err(refusal));
    assert_eq!(replica.check_append(Acks::Leader), Ok(()));
    check_on(&mut replica, Now::default(), vec![(fetched(2, 11), Ok(vec![high(11)]))]);
    assert_eq!(replica.check_append(Acks::All), Ok(()));
}
