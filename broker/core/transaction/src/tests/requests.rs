//! The answers to requests, in each state.

use super::harness::*;
use crate::{Answer, Change, Filter, Producer, Request, Response, State};
use klamm_protocol::{
    ErrorCode::{
        InvalidProducerIdMapping, InvalidRegularExpression, InvalidTransactionTimeout, InvalidTxnState,
        ProducerFenced,
    },
    ListTransactionsRequest,
};
use klamm_types::Str;
use std::{sync::Arc, time::Duration};

const LAST: i16 = i16::MAX - 1;

/// Each step has the same answer if a new coordinator gets it.
#[track_caller]
fn check(start: impl Fn() -> Harness, steps: &[(Change, Response)]) {
    for is_replaced in [false, true] {
        let mut harness = start();
        for (step, (change, expected)) in steps.iter().enumerate() {
            if is_replaced {
                harness.replace_coordinator();
            }
            assert_eq!(&harness.call(change.clone()), expected, "step {step}, replaced: {is_replaced}");
        }
    }
}

fn at(epoch: i16) -> Producer {
    producer(1, epoch)
}

#[test]
fn an_unknown_id_accepts_only_init() {
    let unknown = Err(InvalidProducerIdMapping);
    check(
        Harness::new,
        &[
            (add(at(0), &[0]), unknown.clone()),
            (verify(at(0), &[0]), unknown.clone()),
            (end(at(0), false), unknown),
            (Change::Init { timeout_ms: 0, expected: None }, Err(InvalidTransactionTimeout)),
            (Change::Init { timeout_ms: 900_001, expected: None }, Err(InvalidTransactionTimeout)),
            (init(Some(producer(77, 5))), gets(at(0))),
        ],
    );
}

#[test]
fn a_new_producer_fences_the_old_one() {
    check(
        || Harness::ongoing(5),
        &[
            (init(None), gets(at(7))),
            (add(at(5), &[0]), Err(ProducerFenced)),
            (verify(at(5), &[0]), Err(ProducerFenced)),
            (end(at(5), true), Err(ProducerFenced)),
            (end(at(6), false), Err(ProducerFenced)),
            (end_in_epoch(at(5), true), Err(ProducerFenced)),
            (init(Some(at(5))), Err(ProducerFenced)),
            (init(Some(at(6))), Err(ProducerFenced)),
            (add(producer(2, 7), &[0]), Err(InvalidProducerIdMapping)),
        ],
    );
    let mut harness = Harness::ongoing(5);
    harness.call(init(None)).unwrap();
    assert_eq!(harness.take_markers(), [(at(6), false)]);
}

#[test]
fn a_fenced_producer_does_not_abort_its_successor() {
    check(
        || Harness::ongoing(5),
        &[(init(Some(at(3))), Err(ProducerFenced)), (end(at(5), true), gets(at(6)))],
    );
}

#[test]
fn a_repeated_init_gets_the_same_epoch() {
    for (epoch, next) in [(5, at(6)), (LAST, producer(2, 0))] {
        let steps = [
            (init(Some(at(epoch))), gets(next)),
            (init(Some(at(epoch))), gets(next)),
            (end_in_epoch(next, false), Err(InvalidTxnState)),
            (init(Some(at(epoch))), gets(next)),
            (init(None), gets(next.bumped())),
            (init(Some(at(epoch))), Err(ProducerFenced)),
            (init(Some(next)), Err(ProducerFenced)),
        ];
        check(|| Harness::at_epoch(epoch), &steps);
        check(|| Harness::ongoing(epoch), &steps);
    }
}

#[test]
fn only_added_partitions_are_verified() {
    check(
        || Harness::ongoing(5),
        &[
            (verify(at(5), &[1, 2]), lacks(&[2])),
            (add(at(5), &[2]), lacks(&[])),
            (verify(at(5), &[1, 2]), lacks(&[])),
            (end_in_epoch(at(5), true), gets(Producer::NONE)),
            (verify(at(5), &[1, 2]), lacks(&[1, 2])),
        ],
    );
}

#[test]
fn the_old_protocol_ends_only_open_transactions() {
    for commits in [true, false] {
        check(|| Harness::at_epoch(5), &[(end_in_epoch(at(5), commits), Err(InvalidTxnState))]);
        check(
            || Harness::ongoing(5),
            &[
                (end_in_epoch(at(5), commits), gets(Producer::NONE)),
                (end_in_epoch(at(5), commits), gets(Producer::NONE)),
                (end_in_epoch(at(5), !commits), Err(InvalidTxnState)),
                (end_in_epoch(at(4), commits), Err(ProducerFenced)),
            ],
        );
    }
}

#[test]
fn each_end_bumps_the_epoch_once() {
    for (epoch, next) in [(5, at(6)), (LAST, producer(2, 0))] {
        for commits in [true, false] {
            check(
                || Harness::ongoing(epoch),
                &[
                    (end(at(epoch), commits), gets(next)),
                    (end(at(epoch), commits), gets(next)),
                    (end(at(epoch), !commits), Err(if commits { InvalidTxnState } else { ProducerFenced })),
                    (end(next, true), Err(InvalidTxnState)),
                    (end(next, false), gets(next.bumped())),
                    (end(next, false), gets(next.bumped())),
                ],
            );
        }
    }
}

#[test]
fn a_late_end_does_not_end_the_next_transaction() {
    let steps = [
        (end(at(5), true), gets(at(6))),
        (add(at(6), &[0]), lacks(&[])),
        (end(at(5), true), Err(ProducerFenced)),
    ];
    check(|| Harness::ongoing(5), &steps);
}

#[test]
fn the_last_markers_of_a_producer_id_have_the_highest_epoch() {
    let mut harness = Harness::ongoing(LAST);
    harness.call(end(at(LAST), true)).unwrap();
    assert_eq!(harness.take_markers(), [(at(i16::MAX), true)]);
}

#[test]
fn a_commit_in_the_grace_period_succeeds() {
    let late = || {
        let mut harness = Harness::ongoing(5);
        harness.advance(ABORT_AFTER - Duration::from_millis(1));
        harness.settle();
        harness
    };
    check(late, &[(add(at(5), &[2]), lacks(&[])), (end(at(5), true), gets(at(6)))]);
    check(late, &[(end_in_epoch(at(5), true), gets(Producer::NONE))]);
}

#[test]
fn a_producer_continues_after_its_timeout() {
    let timed_out = || {
        let mut harness = Harness::ongoing(5);
        harness.advance(ABORT_AFTER);
        harness.settle();
        assert_eq!((harness.state(), harness.take_markers()), (State::CompleteAbort, vec![(at(6), false)]));
        harness
    };
    check(timed_out, &[(end(at(5), true), Err(ProducerFenced)), (end(at(5), false), gets(at(6)))]);
    check(timed_out, &[(end_in_epoch(at(5), true), Err(ProducerFenced)), (init(Some(at(5))), gets(at(6)))]);
}

#[test]
fn lists_are_filtered() {
    let mut harness = Harness::ongoing(0);
    harness.advance(Duration::from_secs(10));
    harness.call_for("idle", init(None)).unwrap();
    let mut check = |request: ListTransactionsRequest, expected: &[&str]| {
        let caller = harness.request(Request::List(Arc::new(Filter::new(&request).unwrap())));
        let Ok(Answer::Listed(listed)) = &harness.answers[&caller] else { unreachable!() };
        assert_eq!(
            listed.iter().map(|one| &*one.transactional_id).collect::<Vec<_>>(),
            expected,
            "{request:?}"
        );
    };
    let all = ListTransactionsRequest::default;
    let states = |name: &str| ListTransactionsRequest { state_filters: vec![name.into()], ..all() };
    let pattern =
        |text: &str| ListTransactionsRequest { transactional_id_pattern: Some(text.into()), ..all() };
    check(all(), &["id", "idle"]);
    check(states("Ongoing"), &["id"]);
    check(states("ongoing"), &[]);
    check(ListTransactionsRequest { producer_id_filters: vec![2], ..all() }, &["idle"]);
    check(ListTransactionsRequest { duration_filter: 9_999, ..states("Ongoing") }, &["id"]);
    check(ListTransactionsRequest { duration_filter: 10_000, ..states("Ongoing") }, &[]);
    check(pattern("x|id"), &["id"]);
    check(pattern("id.*"), &["id", "idle"]);
    assert_eq!(Filter::new(&states("ongoing")).unwrap().unknown_states, [Str::from("ongoing")]);
    for invalid in ["(", "a)(b", "(a{1000}){1000}", &"a".repeat(5000)] {
        assert_eq!(Filter::new(&pattern(invalid)).err(), Some(InvalidRegularExpression));
    }
}
