//! Limits, and the size of the state.

use super::harness::*;
use crate::{Answer, TransactionCoordinator, coordinator::QUEUE_MAX, records};
use klamm_coordinator::{Entry, Load, Machine};
use klamm_protocol::ErrorCode;
use std::time::Duration;

/// Has room for about 140 ids. The first one is [`ID`].
fn small(mut harness: Harness) -> Harness {
    harness.config.bytes_max = 100_000;
    harness.replace_coordinator();
    harness
}

/// Names that form no series.
fn unrelated(number: u32) -> String {
    number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'm')).collect()
}

#[test]
fn a_client_with_endless_ids_loses_only_its_own_oldest() {
    let names: [fn(u32) -> String; 2] = [
        |number| format!("orders-sink-{}-{}", number % 8, number / 8),
        |number| format!("app-{:08x}-{:04x}", number.wrapping_mul(0x9e37_79b9), number * 61),
    ];
    for (name, pause_ms) in names.into_iter().zip([3000, 1]) {
        let mut harness = small(Harness::at_epoch(0));
        let mut holders = Vec::new();
        for number in 0..1000 {
            let id = name(number);
            let Ok(Answer::Producer(holder)) = harness.call_for(&id, init(None)) else {
                panic!("{id} is refused")
            };
            assert_eq!(harness.call_for(&id, add(holder, &[0])), lacks(&[]));
            assert!(harness.call_for(&id, end(holder, true)).is_ok());
            holders.push((id, holder));
            harness.advance(Duration::from_millis(pause_ms));
        }

        harness.replace_coordinator();
        assert!(harness.machine.stats().bytes <= 75_000);
        for (id, holder) in &holders[900..] {
            assert!(harness.call_for(id, end(*holder, true)).is_ok(), "{id} cannot repeat its commit");
        }
        assert_eq!(harness.call(add(producer(1, 0), &[0])), lacks(&[]), "the oldest id of all is kept");
        assert!(harness.call_for("another-application", init(None)).is_ok());
    }
}

#[test]
fn a_log_with_too_many_ids_stops_no_producer() {
    let mut harness = Harness::at_epoch(0);
    for number in 0..1000 {
        harness.call_for(&format!("id-{number}"), init(None)).unwrap();
    }
    harness.advance(harness.config.timeout_max);
    assert_eq!(small(harness).call(add(producer(1, 0), &[0])), lacks(&[]));
}

#[test]
fn an_open_transaction_never_expires_early() {
    let mut harness = small(Harness::new());
    let Ok(Answer::Producer(holder)) = harness.call_for("id-0", init(None)) else { panic!("it is refused") };
    harness.call_for("id-0", add(holder, &[0])).unwrap();
    for number in 1..500 {
        harness.advance(Duration::from_millis(1));
        harness.call_for(&format!("id-{number}"), init(None)).unwrap();
    }
    assert!(harness.call_for("id-0", end(holder, true)).is_ok());
}

#[test]
fn a_coordinator_full_of_recent_ids_refuses_new_ones_and_serves_the_others() {
    let mut harness = small(Harness::at_epoch(0));
    let accepted =
        (0..1000).filter(|number| harness.call_for(&unrelated(*number), init(None)).is_ok()).count();
    assert!((100..200).contains(&accepted), "{accepted}");
    assert_eq!(harness.call_for("another-id", init(None)), Err(ErrorCode::PolicyViolation));
    assert_eq!(harness.call(add(producer(1, 0), &[0])), lacks(&[]));
    let many: Vec<i32> = (0..10_000).collect();
    assert_eq!(harness.call(add(producer(1, 0), &many)), Err(ErrorCode::PolicyViolation));
    assert_eq!(harness.call(end(producer(1, 0), true)), gets(producer(1, 1)));
    assert!(harness.machine.stats().bytes <= 100_000);
    harness.advance(harness.config.timeout_max);
    harness.settle();
    assert!(harness.call_for("another-id", init(None)).is_ok());
}

#[test]
fn the_queue_of_an_id_is_bounded() {
    let mut harness = Harness::ongoing(0);
    let callers: Vec<_> = (0..=QUEUE_MAX).map(|_| harness.start(end(producer(1, 0), true))).collect();
    assert_eq!(
        Vec::from_iter(harness.answers.clone()),
        [(callers[QUEUE_MAX], Err(ErrorCode::ConcurrentTransactions))]
    );
}

#[test]
fn an_id_must_fit_into_a_key() {
    let mut harness = Harness::new();
    assert!(harness.call_for(&"x".repeat(32_767), init(None)).is_ok());
    assert_eq!(harness.call_for(&"x".repeat(32_768), init(None)), Err(ErrorCode::InvalidRequest));
}

/// Takes about a second. Any work for each pair of ids would take hours.
#[test]
fn a_hundred_thousand_ids_are_loaded_and_time_out() {
    let mut harness = Harness::ongoing(0);
    let stored = harness.describe().unwrap();
    harness.log =
        (0..100_000).map(|number| records::encode(&format!("id-{number}").into(), Some(&stored))).collect();
    harness.replace_coordinator();
    assert_eq!(harness.machine.stats().ids, [0, 100_000, 0, 0, 0, 0]);
    harness.advance(ABORT_AFTER);
    assert_eq!(harness.appends.len(), 100_000);
}

#[test]
fn a_load_with_a_clock_that_is_ahead_shortens_no_timeout() {
    let mut harness = Harness::ongoing(0);
    let mut machine = TransactionCoordinator::new(harness.config.clone());
    machine.set_expiry_time(harness.now.wall);

    harness.now.wall.0 += 86_400_000;
    for step in [Load::Begin, Load::Entries(vec![Entry::Records(harness.log.clone())]), Load::Done] {
        machine.load(harness.now, step, &mut Vec::new());
    }
    assert_eq!(machine.deadline(), Some(harness.now.mono.plus(ABORT_AFTER)));
}
