use super::*;
use crate::{Cause, DeliveryState, Discard, Progress, StateBatch, mutants};
use klamm_coordinator::{LogRecord, SendId};
use klamm_types::{Mutant, PartitionIndex, Uuid};
use proptest::{prelude::*, test_runner::RngSeed};

const CONFIG: CoordinatorConfig = CoordinatorConfig {
    updates_per_snapshot: 3,
    write_timeout: Duration::from_nanos(50),
    prune_interval: Duration::from_nanos(20),
    cold_interval: Duration::from_nanos(20),
};

/// A coordinator with its log.
struct Harness {
    machine: ShareCoordinator,
    now: Now,
    log: Vec<LogRecord>,
    log_start: usize,
    /// The appends at the end of the log that are not committed.
    pending: VecDeque<AppendId>,
    answers: Vec<Option<Answer>>,
}

fn key(topic: u8) -> ShareKey {
    let partition = TopicIdPartition { topic: TopicId(Uuid([topic; 16])), partition: PartitionIndex(2) };
    ShareKey { group: "g".into(), partition }
}

fn load(log: &[LogRecord], now: Now) -> ShareCoordinator {
    let mut machine = ShareCoordinator::new(CONFIG, (key(0).partition, LeaderEpoch(0)));
    for step in [Load::Begin, Load::Entries(vec![Entry::Records(log.to_vec())]), Load::Done] {
        machine.load(now, step, &mut Vec::new());
    }
    machine
}

fn states(machine: &ShareCoordinator) -> Vec<(&ShareKey, &ShareState)> {
    machine.states.iter().map(|(key, stored)| (key, &stored.state)).collect()
}

fn initialize(state_epoch: i32, start: i64) -> Operation {
    Operation::Initialize { state_epoch, start: Offset(start) }
}

fn read(leader_epoch: i32) -> Operation {
    Operation::Read { leader_epoch: LeaderEpoch(leader_epoch) }
}

/// Acknowledges the record at `offset`.
fn write(state_epoch: i32, leader_epoch: i32, start: i64, offset: i64) -> Operation {
    let (first, last) = (Offset(offset), Offset(offset));
    let batches = vec![StateBatch { first, last, state: DeliveryState::ACKNOWLEDGED, deliveries: 1 }];
    let change = Progress { finished: 1, batches, ..Progress::at(Offset(start)) };
    Operation::Write { state_epoch, leader_epoch: LeaderEpoch(leader_epoch), change }
}

impl Harness {
    fn new() -> Self {
        let now = Now::default();
        let (log, pending, answers) = Default::default();
        Self { machine: load(&[], now), now, log, log_start: 0, pending, answers }
    }

    fn event(&mut self, event: Event<ShareCoordinator>) {
        let mut effects = Vec::new();
        self.machine.on_event(self.now, event, &mut effects);
        let mut is_asked = false;
        for effect in effects {
            if let Effect::Append { id, records } = effect {
                self.log.extend(records);
                self.pending.push_back(id);
            } else if let Effect::Answer { caller, response } = effect {
                assert!(self.answers[caller.0 as usize].replace(response).is_none(), "one answer");
            } else if let Effect::Send { message: Prune { before, .. }, .. } = effect {
                self.log_start = before.map_or(self.log_start, |offset| offset.0 as usize);
                is_asked = true;
            }
        }
        if is_asked {
            self.event(Event::Replied(SendId(0), Ok(Offset((self.log.len() - self.pending.len()) as i64))));
        }
    }

    fn send(&mut self, topic: u8, operation: Operation) -> usize {
        self.answers.push(None);
        let caller = self.answers.len() - 1;
        self.event(Event::Request { caller: Caller(caller as u64), request: (key(topic), operation) });
        caller
    }

    fn commit(&mut self) {
        while let Some(id) = self.pending.pop_front() {
            self.event(Event::Committed(id));
        }
    }

    fn pass(&mut self, nanos: u64) {
        self.now.mono.0 += nanos;
        self.event(Event::Tick);
    }

    fn answer(&self, caller: usize) -> Result<ShareState, ErrorCode> {
        self.answers[caller].clone().expect("it is answered").map_err(|refused| refused.code)
    }

    /// Returns the start offset of the answer.
    fn ask(&mut self, operation: Operation) -> Result<i64, ErrorCode> {
        let caller = self.send(1, operation);
        self.commit();
        self.answer(caller).map(|state| state.progress.start.0)
    }
}

#[test]
fn epochs_fence_old_leaders_and_old_states() {
    let mut harness = Harness::new();
    for (operation, expected) in [
        (read(0), Err(ErrorCode::InvalidRequest)),
        (Operation::Summarize, Ok(-1)),
        (initialize(3, -1), Ok(-1)),
        (read(5), Ok(-1)),
        (write(3, 5, 10, 12), Ok(-1)),
        (write(3, 4, 20, 22), Err(ErrorCode::FencedLeaderEpoch)),
        (read(4), Err(ErrorCode::FencedLeaderEpoch)),
        (write(2, 5, 20, 22), Err(ErrorCode::FencedStateEpoch)),
        (write(4, 5, 20, 22), Err(ErrorCode::FencedStateEpoch)),
        (initialize(2, 0), Err(ErrorCode::FencedStateEpoch)),
        (write(3, 5, 7, 8), Ok(-1)), // late
        (initialize(3, -1), Ok(-1)), // repeated
        (read(5), Ok(10)),
        (initialize(4, 2), Ok(-1)),
        (read(5), Ok(2)),
        (Operation::Delete, Ok(-1)),
        (write(4, 5, 20, 22), Err(ErrorCode::InvalidRequest)),
    ] {
        assert_eq!(harness.ask(operation.clone()), expected, "{operation:?}");
    }
}

#[test]
fn discarded_records_change_only_with_their_generation_or_a_reset() {
    let discard = |generation, is_whole, start, offset| {
        let one =
            Discard { offsets: Offset(offset)..Offset(offset + 1), cause: Cause::Exhausted, joined: None };
        let discards = [one].into_iter().collect();
        let change = Progress { discards, generation, is_whole, ..Progress::at(Offset(start)) };
        Operation::Write { state_epoch: 1, leader_epoch: LeaderEpoch(0), change }
    };

    let mut harness = Harness::new();
    for (operation, error, expected) in [
        (initialize(1, 0), None, (0, vec![])),
        (discard(0, false, 10, 2), None, (10, vec![2])),
        (discard(0, false, 20, 12), None, (20, vec![2, 12])),
        (discard(1, true, 2, 12), None, (2, vec![12])), // a redelivery
        (discard(0, false, 20, 2), Some(ErrorCode::FencedStateEpoch), (2, vec![12])), // late
        (discard(1, false, 30, 22), None, (30, vec![12, 22])),
        (discard(1, true, 2, 12), None, (30, vec![12, 22])), // repeated
        (discard(-1, false, 40, 32), None, (40, vec![12, 22, 32])), // a leader that has no generations
        (initialize(2, 22), None, (22, vec![12])),
        (initialize(3, -1), None, (-1, vec![])),
    ] {
        assert_eq!(harness.ask(operation.clone()).err(), error, "{operation:?}");

        let loaded = load(&harness.log, harness.now);
        assert_eq!(states(&loaded), states(&harness.machine));
        let Progress { start, discards, .. } = &states(&loaded)[0].1.progress;
        assert_eq!(
            (start.0, discards.iter().map(|one| one.offsets.start.0).collect()),
            expected,
            "{operation:?}"
        );
    }
}

#[test]
fn a_new_leader_sees_a_write_or_fences_it() {
    let check = |mutant| {
        Mutant::enable(mutant);
        let mut harness = Harness::new();
        harness.ask(initialize(1, 0)).unwrap();
        let callers = [write(1, 0, 5, 9), read(1), write(1, 0, 8, 9)].map(|one| harness.send(1, one));
        harness.commit();
        callers.map(|caller| harness.answer(caller).map(|state| state.progress.start.0))
    };
    assert_eq!(check(None), [Ok(-1), Ok(5), Err(ErrorCode::FencedLeaderEpoch)]);
    assert_eq!(check(Some(mutants::AcceptFormerShareLeader))[2].is_ok(), cfg!(debug_assertions));
}

#[test]
fn a_stalled_append_fails_its_callers_and_bounds_the_queue() {
    let mut harness = Harness::new();
    (0..100).for_each(|_| _ = harness.send(1, initialize(1, 0)));
    assert_eq!(harness.answers.iter().filter(|answer| answer.is_none()).count(), 1 + QUEUE_MAX);
    assert_eq!(harness.machine.deadline(), Some(Mono(20)));
    harness.pass(50);
    assert!((0..100).all(|caller| harness.answer(caller) == Err(ErrorCode::CoordinatorNotAvailable)));
    harness.commit();
    assert_eq!(harness.log.len(), 1);
}

#[test]
fn an_idle_log_shrinks_to_one_snapshot_for_each_partition() {
    let mut harness = Harness::new();
    (1..=3).for_each(|topic| _ = harness.send(topic, initialize(1, 0)));
    (0..20).for_each(|start| _ = harness.ask(write(1, 0, start, 30)));
    harness.event(Event::Notice(KnownTopics(Arc::new(|topic| topic != key(3).partition.topic))));
    for _ in 0..20 {
        harness.commit();
        harness.pass(20);
    }
    assert_eq!((harness.log.len() - harness.log_start, harness.machine.deadline()), (2, None));
}

#[test]
fn a_second_load_knows_the_topics_of_the_first() {
    let mut harness = Harness::new();
    harness.send(1, initialize(1, 0));
    harness.commit();

    let mut machine = ShareCoordinator::new(CONFIG, (key(0).partition, LeaderEpoch(0)));
    let mut effects = Vec::new();
    machine.load(harness.now, Load::Begin, &mut effects);
    machine.on_event(harness.now, Event::Notice(KnownTopics(Arc::new(|_| false))), &mut effects);
    machine.on_event(harness.now, Event::Unload, &mut effects);
    for step in [Load::Begin, Load::Entries(vec![Entry::Records(harness.log)]), Load::Done] {
        machine.load(harness.now, step, &mut effects);
    }

    let is_tombstone =
        |effect: &Effect| matches!(effect, Effect::Append { records, .. } if records[0].value.is_none());
    assert!(effects.iter().any(is_tombstone));
}

/// A snapshot, an update and a tombstone, as Apache Kafka 4.3.1 encodes them.
#[test]
fn the_records_have_kafkas_format() {
    let bytes = |hex: &str| {
        (0..hex.len() / 2).map(|at| u8::from_str_radix(&hex[at * 2..][..2], 16).unwrap()).collect()
    };
    let log: Vec<_> = include_str!("records.txt")
        .lines()
        .map(|line| line.split_once(' ').unwrap())
        .map(|(key, value)| LogRecord { key: bytes(key), value: (value != "-").then(|| bytes(value)) })
        .collect();
    let mut harness = Harness::new();
    for operation in [initialize(7, 4), write(7, 0, 5, 9), Operation::Delete] {
        harness.ask(operation).unwrap();
    }
    assert_eq!(harness.log, log);
    let Operation::Write { change: progress, .. } = write(7, 0, 5, 9) else { unreachable!() };
    let expected = ShareState { state_epoch: 7, leader_epoch: LeaderEpoch(0), progress };
    assert_eq!(states(&load(&log[..2], Now::default())), [(&key(1), &expected)]);
}

#[derive(Clone, Debug)]
enum Action {
    Send(u8, Operation),
    Commit,
    /// The append fails, but stays in the log.
    Fail,
    Pass(u64),
}

fn any_action() -> impl Strategy<Value = Action> {
    let operation = prop_oneof![
        2 => (0..3, -1..5i64).prop_map(|(epoch, start)| initialize(epoch, start)),
        2 => (0..3).prop_map(read),
        8 => (-1..3, -1..3, 0..20i64, 0..30i64).prop_map(|(a, b, c, d)| write(a, b, c, d)),
        1 => Just(Operation::Delete),
    ];
    prop_oneof![
        6 => (0..3u8, operation).prop_map(|(topic, operation)| Action::Send(topic, operation)),
        6 => Just(Action::Commit),
        1 => Just(Action::Fail),
        3 => (1..40u64).prop_map(Action::Pass),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(932), ..ProptestConfig::default() })]

    #[test]
    fn a_load_of_the_pruned_log_finds_what_was_answered(actions in prop::collection::vec(any_action(), 0..200)) {
        let mut harness = Harness::new();
        for action in actions {
            match (action, harness.pending.is_empty()) {
                (Action::Send(topic, operation), _) => _ = harness.send(topic, operation),
                (Action::Pass(nanos), _) => harness.pass(nanos),
                (_, true) => {}
                (action, false) => {
                    let id = harness.pending.pop_front().unwrap();
                    let failed = Event::Failed(id, ErrorCode::NotEnoughReplicasAfterAppend);
                    harness.event(if matches!(action, Action::Fail) { failed } else { Event::Committed(id) });
                }
            }
        }
        harness.commit();
        let loaded = load(&harness.log[harness.log_start..], harness.now);
        for (key, stored) in harness.machine.states.iter().filter(|(_, stored)| !stored.is_in_doubt) {
            prop_assert_eq!(loaded.states.get(key).map(|one| &one.state), Some(&stored.state));
        }
        prop_assert!(harness.answers.iter().all(Option::is_some));
    }
}
