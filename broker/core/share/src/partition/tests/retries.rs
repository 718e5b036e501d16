//! Records that wait for their redelivery, and discarded ones.

use super::*;
use crate::discards::RANGES_MAX;

impl Leader {
    /// The log has batches of ten records.
    fn with_records(rules: Rules, records: i64) -> Self {
        Self::new(rules, (0..records / 10).map(|index| batch(index * 10..index * 10 + 10, true)).collect())
    }

    /// Gives each record its verdict, until none is available. Returns the delivered offsets.
    fn work(&mut self, verdict: impl Fn(i64) -> i8) -> Vec<i64> {
        let mut delivered = Vec::new();
        loop {
            self.store();
            let acquired = self.fetch("a", 500, true);
            if acquired.is_empty() {
                return delivered;
            }
            for (offsets, _) in acquired {
                let verdicts: Vec<_> = offsets.clone().map(&verdict).collect();
                self.acknowledge("a", offsets.clone(), &verdicts).unwrap();
                delivered.extend(offsets);
            }
        }
    }

    fn stored_discards(&self) -> Vec<(Range<i64>, Cause, Option<i64>)> {
        let discards = self.coordinator.discards.iter();
        discards.map(|one| (one.offsets.start.0..one.offsets.end.0, one.cause, one.joined)).collect()
    }
}

fn only(offset: i64, verdict: i8) -> impl Fn(i64) -> i8 {
    move |other| if other == offset { verdict } else { ACCEPT }
}

#[test]
fn the_waits_double_and_add_up_to_the_setting() {
    for (deliveries_max, expected) in [(2, &[0, 0][..]), (3, &[0, 0, 70]), (5, &[0, 0, 10, 30, 70])] {
        let mut leader = Leader::with_records(Rules { deliveries_max, ..DELAYING }, 10);
        let mut times = Vec::new();
        for _ in 0..100 {
            let deliveries = leader.work(only(3, RELEASE)).into_iter().filter(|offset| *offset == 3);
            times.extend(deliveries.map(|_| leader.now.0));
            leader.pass(1);
        }

        assert_eq!(times, expected);
        assert_eq!(leader.stored_discards(), [(3..4, Cause::Exhausted, None)]);
    }
}

#[test]
fn only_a_release_makes_a_record_wait() {
    let mut leader = Leader::with_records(Rules { deliveries_max: 10, ..DELAYING }, 10);
    leader.rules.release_delay = Duration::from_secs(1);
    leader.work(only(0, RELEASE));
    assert!(!leader.partition.is_idle());

    leader.fail_over();
    assert_eq!(leader.fetch("a", 1, true), [(0..1, 3)]);
    leader.partition.release(&leader.rules, &"a".into());
    assert_eq!(leader.fetch("a", 1, true), [(0..1, 4)]);
    leader.pass(30);
    assert_eq!(leader.work(|_| RELEASE), [0]);

    leader.rules.release_delay = Duration::ZERO;
    leader.pass(0);
    assert_eq!(leader.fetch("a", 1, true), [(0..1, 6)]);
}

#[test]
fn a_waiting_record_holds_up_no_other_and_costs_two_spans() {
    let mut leader = Leader::with_records(DELAYING, 5000);
    let second_attempts = std::cell::RefCell::new(BTreeSet::new());
    let verdict = |offset| match offset % 7 {
        _ if offset == 3 => RELEASE,
        0 if second_attempts.borrow_mut().insert(offset) => RELEASE,
        _ => ACCEPT,
    };

    assert_eq!(BTreeSet::from_iter(leader.work(verdict)).len(), 5000);
    let Progress { start, finished, batches, .. } = &leader.coordinator;
    assert_eq!(
        (*start, *finished, batches.len(), leader.partition.window.spans.len()),
        (Offset(3), 4996, 2, 2)
    );

    // A new leader goes on too, while a member has the record.
    leader.log.push(batch(5000..5010, true));
    leader.fail_over();
    assert_eq!((leader.fetch("b", 500, true), leader.work(|_| ACCEPT).len()), (vec![(3..4, 3)], 10));
}

#[test]
fn as_many_records_as_the_limit_of_locks_wait_before_delivery_stops() {
    let mut leader = Leader::with_records(DELAYING, 1000);
    assert_eq!(leader.work(|_| RELEASE).into_iter().max(), Some(79));

    leader.pass(10);
    assert_eq!(BTreeSet::from_iter(leader.work(|_| ACCEPT)).len(), 1000);
}

#[test]
fn a_slow_first_delivery_still_stalls_the_partition() {
    let mut leader = Leader::with_records(DELAYING, 1000);
    leader.fetch("slow", 1, true);
    assert_eq!(leader.work(|_| ACCEPT), Vec::from_iter(1..40));
}

#[test]
fn discarded_records_return_alone_with_all_their_deliveries() {
    for rules in [RULES, DELAYING] {
        let mut leader = Leader::with_records(rules, 1000);
        leader.work(|offset| if offset % 300 < 2 { REJECT } else { ACCEPT });
        leader.fail_over();
        leader.partition.forget_deleted(Offset(1));
        assert_eq!(
            leader.partition.resolve_discards(Remedy::Forget, Cause::Rejected, Offset(301)..Offset(601)),
            2
        );
        assert_eq!(leader.resolve(Remedy::Redeliver), 5);
        leader.store();
        leader.fail_over();

        assert_eq!(leader.fetch("a", 500, true), [(1..2, 1)]);
        leader.acknowledge("a", 1..2, &[ACCEPT]).unwrap();
        assert_eq!(leader.work(only(900, REJECT)), [300, 601, 900, 901]);
        assert_eq!(leader.stored_discards(), [(900..901, Cause::Rejected, None)]);
        assert_eq!(leader.coordinator.start, Offset(1000));
    }
}

#[test]
fn the_limit_of_locks_applies_to_a_redelivery() {
    let mut leader = Leader::with_records(DELAYING, 1000);
    leader.work(|_| REJECT);
    leader.resolve(Remedy::Redeliver);

    assert_eq!(leader.fetch("a", 500, true), [(0..40, 1)]);
    leader.store();
    assert_eq!(leader.fetch("b", 500, true), []);
}

#[test]
fn dead_letters_are_discarded_only_without_their_topic() {
    let mut leader = Leader::with_records(Rules { has_dead_letter_topic: true, ..DELAYING }, 10);
    leader.work(|offset| if offset % 5 == 0 { REJECT } else { ACCEPT });
    leader.partition.archive(Offset(0)..Offset(1));

    let letters = leader.partition.dead_letters().unwrap();
    leader.partition.discard_letters(&letters);
    leader.store();
    assert_eq!(
        (leader.stored_discards(), leader.coordinator.start),
        (vec![(5..6, Cause::Rejected, None)], Offset(10))
    );
}

#[test]
fn the_oldest_of_too_many_ranges_are_joined_and_still_counted() {
    let records = 2 * RANGES_MAX as i64 + 1000;
    let mut leader = Leader::new(Rules { locks_max: 100, ..DELAYING }, vec![batch(0..records, true)]);
    leader.work(|offset| if offset % 2 == 0 { REJECT } else { ACCEPT });

    let stored = leader.stored_discards();
    assert!(stored.len() <= RANGES_MAX);
    assert_eq!(leader.coordinator.discards.records(Cause::Rejected), records / 2);
    let (joined, _, Some(in_joined)) = stored[0].clone() else { panic!("{:?}", stored[0]) };

    let last = Offset(records - 10)..Offset(records);
    assert_eq!(leader.partition.resolve_discards(Remedy::Redeliver, Cause::Rejected, last), 5);
    let first = Offset(0)..Offset(joined.end);
    assert_eq!(leader.partition.resolve_discards(Remedy::Redeliver, Cause::Rejected, first.clone()), 0);
    assert_eq!(
        leader.partition.resolve_discards(Remedy::RedeliverWithAccepted, Cause::Rejected, first),
        in_joined
    );
    assert_eq!(leader.work(|_| ACCEPT), Vec::from_iter(joined.chain((records - 10..records).step_by(2))));
}

#[test]
fn new_records_do_not_wait_for_the_last_attempts_of_an_outage() {
    let mut leader = Leader::with_records(DELAYING, 10);
    for wait in [10, 20, 40] {
        leader.work(|_| RELEASE);
        leader.pass(wait);
    }
    leader.log.push(batch(10..12, true));

    assert_eq!(leader.work(|_| ACCEPT), [0, 10, 11, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
}
