mod retries;

use super::*;
use klamm_protocol::ErrorCode;
use klamm_types::Str;
use proptest::{prelude::*, test_runner::RngSeed};
use std::collections::{BTreeMap, BTreeSet};

const RULES: Rules = Rules {
    lock_duration: Duration::from_nanos(30),
    release_delay: Duration::ZERO,
    deliveries_max: 5,
    locks_max: 40,
    may_renew: true,
    has_dead_letter_topic: false,
};
/// The waits are 10, 20 and 40.
const DELAYING: Rules = Rules { release_delay: Duration::from_nanos(70), ..RULES };
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;

/// A leader with its log and its coordinator.
struct Leader {
    partition: SharePartition,
    rules: Rules,
    log: Vec<LogBatch>,
    coordinator: Progress,
    write: Option<Progress>,
    now: Mono,
}

fn batch(offsets: Range<i64>, is_deliverable: bool) -> LogBatch {
    LogBatch { offsets: Offset(offsets.start)..Offset(offsets.end), is_deliverable }
}

impl Leader {
    fn new(rules: Rules, log: Vec<LogBatch>) -> Self {
        let coordinator = Progress::at(Offset(0));
        let partition = SharePartition::restore(&coordinator, &rules);
        Self { partition, rules, log, coordinator, write: None, now: Mono(0) }
    }

    /// The log has ten batches of ten records.
    fn plain(rules: Rules) -> Self {
        Self::new(rules, (0..10).map(|index| batch(index * 10..index * 10 + 10, true)).collect())
    }

    fn fetch(&mut self, member: &str, records_max: u32, is_strict: bool) -> Vec<(Range<i64>, i16)> {
        let log_end = self.log.last().map_or(Offset(0), |last| last.offsets.end);
        let Some(from) = self.partition.fetch_offset(&self.rules, log_end) else { return Vec::new() };
        let demand = Demand { member: member.into(), records_max, is_strict, range_records: 20 };
        let batches = self.log.iter().filter(|batch| batch.offsets.end > from).cloned();
        let acquired = self.partition.acquire(self.now, &self.rules, &demand, from, batches);
        acquired.iter().map(|one| (one.offsets.start.0..one.offsets.end.0, one.deliveries)).collect()
    }

    fn acknowledge(
        &mut self,
        member: &str,
        offsets: Range<i64>,
        types: &[i8],
    ) -> Result<Revision, ErrorCode> {
        let parsed = Acknowledgement::parse([(offsets.start, offsets.end - 1, types)], true);
        let applied =
            parsed.and_then(|one| self.partition.acknowledge(self.now, &self.rules, &member.into(), &one));
        applied.map_err(|refused| refused.code)
    }

    /// Begins a write, or completes the one in progress.
    fn step_write(&mut self) {
        match self.write.take() {
            Some(change) => {
                match change.is_whole {
                    true => self.coordinator = Progress { is_whole: false, ..change },
                    false => self.coordinator.merge(&change),
                }
                self.partition.finish_write();
            }
            None => self.write = self.partition.begin_write(&self.rules),
        }
    }

    fn store(&mut self) {
        (0..4).for_each(|_| self.step_write());
    }

    fn pass(&mut self, nanos: u64) {
        self.now.0 += nanos;
        self.partition.expire(self.now, &self.rules);
    }

    /// Applies a remedy to all discarded records.
    fn resolve(&mut self, remedy: Remedy) -> i64 {
        let resolve = |cause| self.partition.resolve_discards(remedy, cause, Offset(0)..Offset(i64::MAX));
        [Cause::Rejected, Cause::Exhausted].map(resolve).iter().sum()
    }

    fn fail_over(&mut self) {
        (self.partition, self.write) = (SharePartition::restore(&self.coordinator, &self.rules), None);
    }
}

#[test]
fn a_fetch_takes_whole_batches_unless_it_is_strict() {
    let mut leader = Leader::plain(RULES);
    assert_eq!(leader.fetch("a", 3, true), [(0..3, 1)]);
    assert_eq!(leader.fetch("b", 28, false), [(3..30, 1), (30..40, 1)]);
}

#[test]
fn the_limit_of_locks_counts_from_the_stored_start() {
    let mut leader = Leader::plain(RULES);
    assert_eq!(leader.fetch("a", 500, true), [(0..40, 1)]);
    leader.acknowledge("a", 0..5, &[ACCEPT]).unwrap();
    assert_eq!(leader.fetch("b", 500, true), []);
    leader.acknowledge("a", 20..22, &[RELEASE]).unwrap();
    assert_eq!(leader.fetch("b", 500, true), [(20..22, 2)]);
    leader.store();
    assert_eq!(leader.fetch("b", 500, true), [(40..45, 1)]);
}

#[test]
fn nothing_is_delivered_before_the_first_start_offset_is_stored() {
    let mut leader = Leader { partition: SharePartition::starting_at(Offset(15)), ..Leader::plain(RULES) };
    assert_eq!(leader.fetch("a", 1, false), []);
    leader.store();
    assert_eq!((leader.fetch("a", 1, false), leader.coordinator.start), (vec![(15..20, 1)], Offset(15)));
}

#[test]
fn acknowledgements_need_the_lock_and_apply_together() {
    let mut leader = Leader::plain(RULES);
    assert_eq!(leader.acknowledge("a", 0..1, &[ACCEPT]), Err(ErrorCode::InvalidRecordState));
    leader.fetch("a", 10, false);
    leader.fetch("b", 10, false);
    for (offsets, types, expected) in [
        (8..12, &[ACCEPT][..], ErrorCode::InvalidRecordState),
        (8..21, &[ACCEPT], ErrorCode::InvalidRequest),
        (0..3, &[ACCEPT, ACCEPT], ErrorCode::InvalidRequest),
        (0..3, &[], ErrorCode::InvalidRequest),
        (0..3, &[5], ErrorCode::InvalidRequest),
        (-1..3, &[ACCEPT], ErrorCode::InvalidRequest),
    ] {
        assert_eq!(leader.acknowledge("a", offsets, types), Err(expected));
    }
    leader.acknowledge("a", 0..10, &[1, 1, 0, 3, 2, 1, 1, 1, 1, 1]).unwrap();
    assert!(leader.acknowledge("b", 0..4, &[RELEASE]).is_ok(), "they are before the start");
    assert_eq!(leader.acknowledge("a", 5..6, &[ACCEPT]), Err(ErrorCode::InvalidRecordState));
    leader.store();
    assert_eq!((leader.coordinator.start, leader.coordinator.finished), (Offset(4), 5));
}

#[test]
fn a_renewed_lock_lasts_longer() {
    let mut leader = Leader::plain(RULES);
    leader.fetch("a", 10, false);
    leader.pass(20);
    leader.acknowledge("a", 0..4, &[RENEW]).unwrap();
    leader.pass(10);
    assert_eq!(
        (leader.fetch("b", 1, false), leader.partition.deadline(&RULES)),
        (vec![(4..10, 2)], Some(Mono(50)))
    );
    leader.rules.may_renew = false;
    assert_eq!(leader.acknowledge("a", 0..4, &[RENEW]), Err(ErrorCode::InvalidRecordState));
    assert!(Acknowledgement::parse([(0, 0, &[RENEW][..])], false).is_err());
}

#[test]
fn a_record_that_crashes_consumers_is_archived_alone() {
    let mut leader = Leader::new(RULES, vec![batch(0..10, true)]);
    let mut fetches = Vec::new();
    while let [(offsets, deliveries)] = &leader.fetch("a", 500, false)[..] {
        fetches.push((offsets.clone(), *deliveries));
        if offsets.contains(&1) {
            leader.partition.release(&leader.rules, &"a".into());
        } else {
            leader.acknowledge("a", offsets.clone(), &[ACCEPT]).unwrap();
        }
    }
    let mut expected = vec![(0..10, 1), (0..10, 2), (0..10, 3), (0..5, 4)];
    expected.extend((0..5).map(|offset| (offset..offset + 1, 5)).chain([(5..10, 4)]));
    let counts = leader.partition.take_counts();
    assert_eq!((fetches, counts.accepted, counts.exhausted), (expected, 9, 1));
}

#[test]
fn markers_and_holes_are_never_delivered() {
    let far = 1 << 40;
    let mut leader =
        Leader::new(RULES, vec![batch(2..4, true), batch(4..5, false), batch(far..far + 1, true)]);
    assert_eq!(leader.fetch("a", 500, false), [(2..4, 1)]);
    leader.acknowledge("a", 2..4, &[ACCEPT]).unwrap();
    leader.store();
    assert_eq!(leader.fetch("a", 500, false), [(far..far + 1, 1)]);
}

#[test]
fn dead_letters_hold_the_start_until_they_are_copied() {
    let mut leader = Leader::plain(Rules { has_dead_letter_topic: true, ..RULES });
    leader.fetch("a", 3, true);
    leader.acknowledge("a", 0..3, &[ACCEPT, REJECT, ACCEPT]).unwrap();
    leader.store();
    leader.fail_over();
    let expected = DeadLetters { offsets: Offset(1)..Offset(2), deliveries: 1, cause: Cause::Rejected };
    assert_eq!((leader.partition.dead_letters(), leader.partition.start()), (Some(expected), Offset(1)));
    leader.partition.archive(Offset(1)..Offset(2));
    assert_eq!(leader.partition.start(), Offset(3));
}

#[derive(Clone, Debug)]
enum Action {
    Fetch { member: usize, records_max: u32, is_strict: bool },
    Acknowledge { lock: usize, kind: i8 },
    Close(usize),
    Pass(u64),
    Write,
    FailOver,
    Redeliver,
}

fn any_action() -> impl Strategy<Value = Action> {
    prop_oneof![
        4 => (0..3usize, 1..15u32, any::<bool>())
            .prop_map(|(member, records_max, is_strict)| Action::Fetch { member, records_max, is_strict }),
        8 => (0..20usize, 1..5i8).prop_map(|(lock, kind)| Action::Acknowledge { lock, kind }),
        1 => (0..3usize).prop_map(Action::Close),
        2 => (1..25u64).prop_map(Action::Pass),
        5 => Just(Action::Write),
        1 => Just(Action::FailOver),
        1 => Just(Action::Redeliver),
    ]
}

/// What the members know.
#[derive(Default)]
struct Members {
    locks: BTreeMap<i64, (Str, u64)>,
    /// Accepted and rejected records, with the revision for which the confirmation waits.
    settled: BTreeMap<i64, Revision>,
    /// Records that a member has accepted at some time.
    accepted: Vec<i64>,
    /// Those of `settled` that were rejected.
    rejected: BTreeSet<i64>,
}

impl Members {
    fn apply(&mut self, leader: &mut Leader, action: &Action) -> Result<(), String> {
        match *action {
            Action::Fetch { member, records_max, is_strict } => {
                let member = Str::from(member.to_string());
                let acquired = leader.fetch(&member, records_max, is_strict);
                let records =
                    acquired.iter().flat_map(|(offsets, count)| offsets.clone().map(|one| (one, *count)));
                assert!(!is_strict || records.clone().count() <= records_max as usize);
                for (offset, count) in records {
                    assert!(count <= leader.rules.deliveries_max);
                    assert!(deliverable(&leader.log).any(|one| one == offset));
                    let lock = self.locks.insert(offset, (member.clone(), leader.now.0 + 30));
                    if lock.is_some() || self.settled.contains_key(&offset) {
                        return Err(format!("{offset} is delivered again"));
                    }
                    self.rejected.remove(&offset);
                }
            }
            Action::Acknowledge { lock, kind } => {
                let Some((&offset, (member, _))) = self.locks.iter().nth(lock) else { return Ok(()) };
                let member = member.clone();
                let revision = leader.acknowledge(&member, offset..offset + 1, &[kind]).unwrap();
                self.locks.remove(&offset);
                if kind == RENEW {
                    self.locks.insert(offset, (member, leader.now.0 + 30));
                } else if kind != RELEASE {
                    self.settled.insert(offset, revision);
                    self.accepted.extend((kind == ACCEPT).then_some(offset));
                    self.rejected.extend((kind == REJECT).then_some(offset));
                }
            }
            Action::Close(member) => {
                leader.partition.release(&leader.rules, &member.to_string().into());
                self.locks.retain(|_, (owner, _)| **owner != member.to_string());
            }
            Action::Pass(nanos) => {
                leader.pass(nanos);
                self.locks.retain(|_, (_, until)| *until > leader.now.0);
            }
            Action::Write => leader.step_write(),
            Action::Redeliver => {
                leader.resolve(Remedy::Redeliver);
                self.settled.retain(|offset, _| !self.rejected.contains(offset));
            }
            Action::FailOver => {
                self.settled.retain(|_, revision| *revision <= leader.partition.stored());
                self.settled.values_mut().for_each(|revision| *revision = Revision::default());
                self.locks.clear();
                leader.fail_over();
            }
        }
        Ok(())
    }
}

fn deliverable(log: &[LogBatch]) -> impl Iterator<Item = i64> {
    log.iter()
        .filter(|batch| batch.is_deliverable)
        .flat_map(|batch| batch.offsets.start.0..batch.offsets.end.0)
}

/// Plays the actions, and then accepts all that is left or discarded. `batches` has a hole, a length and a kind for
/// each batch.
fn play(rules: Rules, batches: &[(i64, i64, bool)], actions: &[Action]) -> Result<(), String> {
    let mut end = 0;
    let log = batches.iter().map(|(hole, length, is_deliverable)| {
        end += hole + length;
        batch(end - length..end, *is_deliverable)
    });
    let (mut leader, mut members) = (Leader::new(rules, log.collect()), Members::default());
    actions
        .iter()
        .chain([&Action::FailOver, &Action::Redeliver])
        .try_for_each(|action| members.apply(&mut leader, action))?;
    for _ in 0..end {
        members.apply(&mut leader, &Action::Fetch { member: 0, records_max: 500, is_strict: false })?;
        while !members.locks.is_empty() {
            members.apply(&mut leader, &Action::Acknowledge { lock: 0, kind: ACCEPT })?;
        }
        leader.store();
    }
    if let Some(offset) = deliverable(&leader.log).find(|offset| !members.accepted.contains(offset)) {
        return Err(format!("{offset} is lost"));
    }
    assert!(leader.partition.is_idle());
    assert_eq!(Progress { generation: 0, ..leader.coordinator }, Progress::at(Offset(end)));
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(932), ..ProptestConfig::default() })]

    #[test]
    fn no_record_is_lost_or_delivered_after_its_acknowledgement(
        batches in prop::collection::vec((0..2i64, 1..9i64, prop::bool::weighted(0.8)), 1..20),
        actions in prop::collection::vec(any_action(), 0..200),
        rules in prop::sample::select(vec![RULES, DELAYING, Rules { locks_max: 4, deliveries_max: 3, ..DELAYING }]),
    ) {
        prop_assert_eq!(play(rules, &batches, &actions), Ok(()));
    }
}

#[cfg(debug_assertions)]
#[test]
fn a_start_offset_past_locks_loses_records() {
    let fetch = Action::Fetch { member: 0, records_max: 2, is_strict: true };
    let actions = [fetch, Action::Acknowledge { lock: 1, kind: ACCEPT }, Action::Write, Action::Write];
    klamm_types::Mutant::enable(Some(mutants::StoreStartPastLocks));
    assert_eq!(play(RULES, &[(0, 2, true)], &actions), Err("0 is lost".into()));
}
