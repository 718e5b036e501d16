//! The coordinator of the share partitions in one partition of `__share_group_state`.
//!
//! Its memory has only committed records. The operations on one share partition run in turn, each after the record of
//! its predecessor is committed or has failed. So the read of a new leader either sees a write of the old one, or
//! fences it.

mod decide;
mod pruning;
mod records;
#[cfg(test)]
mod tests;

pub use decide::{Answer, Operation, ShareState};
pub use pruning::Prune;

use crate::{Progress, ShareKey};
use klamm_coordinator::{AppendId, Caller, Entry, Event, Load, Machine};
use klamm_protocol::{ErrorCode, Refused};
use klamm_types::{LeaderEpoch, Mono, Now, Offset, TopicId, TopicIdPartition, invariant};
use pruning::Pruning;
use records::Record;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

type Effect = klamm_coordinator::Effect<ShareCoordinator>;

/// The most operations that wait for one share partition. Only repetitions during a stalled append fill the queue.
const QUEUE_MAX: usize = 16;

/// Tells whether a topic exists. The state of all others is deleted.
#[derive(Clone)]
pub struct KnownTopics(pub Arc<dyn Fn(TopicId) -> bool + Send + Sync>);

#[derive(Clone, Copy, Debug, Default)]
pub struct CoordinatorConfig {
    pub updates_per_snapshot: u32,
    /// The time after which a caller gets an error. Its operation may still happen.
    pub write_timeout: Duration,
    pub prune_interval: Duration,
    pub cold_interval: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Elsewhere,
    Loading,
    Active,
}

/// The committed state of a share partition.
#[derive(Debug, Default)]
struct Stored {
    state: ShareState,
    snapshot_epoch: i32,
    /// The number of updates since the snapshot.
    updates: u32,
    /// The round of pruning in which the snapshot was appended.
    round: u64,
    /// An append has failed, but may be in the log. The next record is a snapshot, which overrides it.
    is_in_doubt: bool,
}

enum Work {
    Request(Caller, Operation),
    Snapshot,
    Tombstone,
}

struct Append {
    key: ShareKey,
    record: Record,
    round: u64,
    work: Work,
}

/// A pure state machine. See [`Machine`].
pub struct ShareCoordinator {
    config: CoordinatorConfig,
    log: (TopicIdPartition, LeaderEpoch),
    phase: Phase,
    states: BTreeMap<ShareKey, Stored>,
    appends: BTreeMap<AppendId, Append>,
    next_append: u64,
    /// The share partitions with an append in progress, and the work that waits for it.
    queues: BTreeMap<ShareKey, VecDeque<Work>>,
    /// The callers without an answer, and their deadlines. Both ascend.
    callers: BTreeMap<Caller, Mono>,
    /// A notice that has arrived during the load.
    topics: Option<KnownTopics>,
    pruning: Pruning,
    round: u64,
    has_grown: bool,
    /// The records of the load: all of them, and those that could not be decoded.
    loaded: u64,
    unreadable: u64,
}

impl Machine for ShareCoordinator {
    type Request = (ShareKey, Operation);
    type Response = Answer;
    type Notice = KnownTopics;
    type Message = Prune;
    type Reply = Result<Offset, ErrorCode>;

    fn load(&mut self, now: Now, step: Load, out: &mut Vec<Effect>) {
        match step {
            Load::Begin => self.phase = Phase::Loading,
            Load::Entries(entries) => entries.into_iter().for_each(|entry| self.replay(entry)),
            Load::Done => {
                self.phase = Phase::Active;
                if self.loaded > self.states.len() as u64 {
                    self.note_growth(now);
                }
                self.forget_deleted_topics(now, out);
            }
        }
    }

    fn on_event(&mut self, now: Now, event: Event<Self>, out: &mut Vec<Effect>) {
        match event {
            Event::Request { caller, request: (key, operation) } => {
                self.serve(now, caller, key, operation, out)
            }
            Event::Notice(topics) => {
                self.topics = Some(topics);
                self.forget_deleted_topics(now, out);
            }
            Event::Committed(id) => self.finish_append(now, id, Ok(()), out),
            Event::Failed(id, error) => self.finish_append(now, id, Err(error), out),
            Event::Replied(_, high_watermark) => self.mark(now, high_watermark),
            Event::Marker(_) => {}
            Event::Tick => {
                self.fail_callers(now.mono, ErrorCode::CoordinatorNotAvailable, out);
                self.tick_pruning(now, out);
            }
            Event::Unload => {
                self.fail_callers(Mono(u64::MAX), ErrorCode::NotCoordinator, out);
                *self = Self { topics: self.topics.take(), ..Self::new(self.config, self.log) };
            }
        }
        if cfg!(debug_assertions) {
            invariant("appends_wait_for_the_load", self.phase == Phase::Active || self.appends.is_empty());
            invariant("one_append_for_each_key", self.appends.len() == self.queues.len());
        }
    }

    fn deadline(&self) -> Option<Mono> {
        self.callers.values().next().copied().into_iter().chain(self.pruning.deadline()).min()
    }
}

impl ShareCoordinator {
    /// An inactive coordinator. [`Load::Begin`] starts it.
    #[must_use]
    pub fn new(config: CoordinatorConfig, log: (TopicIdPartition, LeaderEpoch)) -> Self {
        Self {
            config,
            log,
            phase: Phase::Elsewhere,
            states: BTreeMap::new(),
            appends: BTreeMap::new(),
            next_append: 0,
            queues: BTreeMap::new(),
            callers: BTreeMap::new(),
            topics: None,
            pruning: Pruning::Idle,
            round: 0,
            has_grown: false,
            loaded: 0,
            unreadable: 0,
        }
    }

    /// The number of records in the log that could not be decoded. While there are any, nothing is pruned.
    #[must_use]
    pub fn unreadable_records(&self) -> u64 {
        self.unreadable
    }

    /// The committed progress of all groups in a topic.
    pub fn progress_in(&self, topic: TopicId) -> impl Iterator<Item = (&ShareKey, &Progress)> {
        let states = self.states.iter().filter(move |(key, _)| key.partition.topic == topic);
        states.map(|(key, stored)| (key, &stored.state.progress))
    }

    fn replay(&mut self, entry: Entry) {
        let Entry::Records(records) = entry else { return };
        for record in records {
            self.loaded += 1;
            match Record::decode(record) {
                Ok((key, record)) => self.apply(&key, record, 0),
                Err(_) => self.unreadable += 1,
            }
        }
    }

    fn apply(&mut self, key: &ShareKey, record: Record, round: u64) {
        match record {
            Record::Snapshot { snapshot_epoch, state } => {
                self.states.insert(key.clone(), Stored { state, snapshot_epoch, round, ..Stored::default() });
            }
            // After pruning, the log may begin with updates. A snapshot or a tombstone follows them.
            Record::Update { leader_epoch, change, .. } => {
                let stored = self.states.entry(key.clone()).or_default();
                stored.updates += 1;
                stored.state.progress.merge(&change);
                if leader_epoch != LeaderEpoch::NONE {
                    stored.state.leader_epoch = leader_epoch;
                }
            }
            Record::Tombstone => drop(self.states.remove(key)),
        }
    }

    fn serve(
        &mut self,
        now: Now,
        caller: Caller,
        key: ShareKey,
        operation: Operation,
        out: &mut Vec<Effect>,
    ) {
        self.callers.insert(caller, now.mono.plus(self.config.write_timeout));
        let answer = match self.phase {
            Phase::Elsewhere => Err(refusal(ErrorCode::NotCoordinator)),
            Phase::Loading => Err(refusal(ErrorCode::CoordinatorLoadInProgress)),
            Phase::Active if operation == Operation::Summarize => Ok(operation.answer(self.states.get(&key))),
            Phase::Active if self.queues.get(&key).is_some_and(|queue| queue.len() >= QUEUE_MAX) => {
                Err(refusal(ErrorCode::CoordinatorNotAvailable))
            }
            Phase::Active => return self.enqueue(now, key, Work::Request(caller, operation), out),
        };
        self.answer(caller, answer, out);
    }

    fn enqueue(&mut self, now: Now, key: ShareKey, work: Work, out: &mut Vec<Effect>) {
        match self.queues.get_mut(&key) {
            Some(queue) => queue.push_back(work),
            None => self.run(now, key, VecDeque::from([work]), out),
        }
    }

    /// Does the work of a share partition until it needs an append.
    fn run(&mut self, now: Now, key: ShareKey, mut queue: VecDeque<Work>, out: &mut Vec<Effect>) {
        while let Some(work) = queue.pop_front() {
            let stored = self.states.get(&key);
            let decided = match &work {
                Work::Request(caller, _) if !self.callers.contains_key(caller) => continue, // it has timed out
                Work::Request(_, operation) => operation.decide(stored, self.config.updates_per_snapshot),
                Work::Snapshot => Ok(stored.map(Stored::snapshot)),
                Work::Tombstone => Ok(stored.map(|_| Record::Tombstone)),
            };
            let Ok(Some(record)) = decided else {
                self.complete(&key, work, decided.map(drop), out);
                continue;
            };
            let Ok(encoded) = record.encode(&key, now.wall) else {
                self.complete(&key, work, Err(refusal(ErrorCode::InvalidGroupId)), out);
                continue;
            };
            self.next_append += 1;
            let id = AppendId(self.next_append);
            out.push(Effect::Append { id, records: vec![encoded] });
            if !matches!(work, Work::Snapshot) {
                self.note_growth(now);
            }
            self.appends.insert(id, Append { key: key.clone(), record, round: self.round, work });
            self.queues.insert(key, queue);
            return;
        }
    }

    fn finish_append(
        &mut self,
        now: Now,
        id: AppendId,
        outcome: Result<(), ErrorCode>,
        out: &mut Vec<Effect>,
    ) {
        let Some(Append { key, record, round, work }) = self.appends.remove(&id) else { return };
        match (outcome, self.states.get_mut(&key)) {
            (Ok(()), _) => self.apply(&key, record, round),
            (Err(_), Some(stored)) => stored.is_in_doubt = true,
            (Err(_), None) => {}
        }
        let outcome = outcome.map_err(|error| match error {
            ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError => {
                refusal(ErrorCode::NotCoordinator)
            }
            _ => refusal(ErrorCode::CoordinatorNotAvailable),
        });
        self.complete(&key, work, outcome, out);
        let queue = self.queues.remove(&key).unwrap_or_default();
        self.run(now, key, queue, out);
    }

    fn complete(&mut self, key: &ShareKey, work: Work, outcome: Result<(), Refused>, out: &mut Vec<Effect>) {
        if let Work::Request(caller, operation) = work {
            self.answer(caller, outcome.map(|()| operation.answer(self.states.get(key))), out);
        }
    }

    fn answer(&mut self, caller: Caller, response: Answer, out: &mut Vec<Effect>) {
        if self.callers.remove(&caller).is_some() {
            out.push(Effect::Answer { caller, response });
        }
    }

    /// Answers the callers whose deadline is not after `time`.
    fn fail_callers(&mut self, time: Mono, error: ErrorCode, out: &mut Vec<Effect>) {
        while let Some((&caller, _)) =
            self.callers.first_key_value().filter(|(_, deadline)| **deadline <= time)
        {
            self.answer(caller, Err(refusal(error)), out);
        }
    }

    fn forget_deleted_topics(&mut self, now: Now, out: &mut Vec<Effect>) {
        let Some(KnownTopics(exists)) = self.topics.take_if(|_| self.phase == Phase::Active) else { return };
        let deleted: Vec<_> =
            self.states.keys().filter(|key| !exists(key.partition.topic)).cloned().collect();
        deleted.into_iter().for_each(|key| self.enqueue(now, key, Work::Tombstone, out));
    }
}

fn refusal(error: ErrorCode) -> Refused {
    Refused::new(error, error.message())
}
