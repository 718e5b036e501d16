//! A coordinator with its log. Appends and messages wait until the test lets them finish.

use crate::{
    Answer, Change, Config, Markers, Message, Partitions, Producer, Protocol, Reply, Request, Response,
    State, Transaction, TransactionCoordinator,
};
use klamm_coordinator::{AppendId, Caller, Effect, Entry, Event, Load, LogRecord, Machine, SendId};
use klamm_protocol::ErrorCode;
use klamm_types::{LeaderEpoch, Now, PartitionIndex, ProducerEpoch, ProducerId, Str};
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

pub const ID: Str = Str::from_static("id");
pub const TIMEOUT_MS: i32 = 60_000;
/// The timeout and the grace period.
pub const ABORT_AFTER: Duration = Duration::from_secs(70);
pub const EXPIRATION: Duration = Duration::from_secs(3600);

pub struct Harness {
    pub machine: TransactionCoordinator,
    pub config: Config,
    pub now: Now,
    pub log: Vec<LogRecord>,
    pub appends: VecDeque<(AppendId, Vec<LogRecord>)>,
    pub sends: VecDeque<(SendId, Message)>,
    pub answers: BTreeMap<Caller, Response>,
    /// The markers that `settle` has delivered.
    pub markers: Vec<Markers>,
    pub callers: u64,
    producer_ids: i64,
}

pub fn producer(id: i64, epoch: i16) -> Producer {
    Producer { id: ProducerId(id), epoch: ProducerEpoch(epoch) }
}

pub fn partitions(indexes: &[i32]) -> Partitions {
    let topic = Str::from_static("topic");
    indexes.iter().map(|index| (&topic, PartitionIndex(*index))).collect()
}

pub fn init(expected: Option<Producer>) -> Change {
    Change::Init { timeout_ms: TIMEOUT_MS, expected }
}

pub fn add(producer: Producer, indexes: &[i32]) -> Change {
    Change::Add { producer, partitions: partitions(indexes), protocol: Protocol::EpochBump }
}

pub fn verify(producer: Producer, indexes: &[i32]) -> Change {
    Change::Verify { producer, partitions: partitions(indexes) }
}

pub fn end(producer: Producer, commits: bool) -> Change {
    Change::End { producer, commits, protocol: Protocol::EpochBump }
}

pub fn end_in_epoch(producer: Producer, commits: bool) -> Change {
    Change::End { producer, commits, protocol: Protocol::SameEpoch }
}

pub fn gets(producer: Producer) -> Response {
    Ok(Answer::Producer(producer))
}

pub fn lacks(indexes: &[i32]) -> Response {
    Ok(Answer::Missing(partitions(indexes)))
}

impl Harness {
    pub fn new() -> Self {
        let config = Config {
            partition: PartitionIndex(0),
            epoch: LeaderEpoch(0),
            timeout_max: Duration::from_secs(900),
            timeout_grace: Duration::from_secs(10),
            id_expiration: EXPIRATION,
            bytes_max: usize::MAX,
        };
        let mut harness = Self {
            machine: TransactionCoordinator::new(config.clone()),
            config,
            now: Now::default(),
            log: Vec::new(),
            appends: VecDeque::new(),
            sends: VecDeque::new(),
            answers: BTreeMap::new(),
            markers: Vec::new(),
            callers: 0,
            producer_ids: 0,
        };
        harness.replace_coordinator();
        harness
    }

    /// [`ID`] belongs to producer 1, in `epoch`.
    pub fn at_epoch(epoch: i16) -> Self {
        let mut harness = Self::new();
        assert_eq!(harness.call(init(None)), gets(producer(1, 0)));
        let stored = Transaction { producer: producer(1, epoch), ..harness.describe().unwrap() };
        harness.log.push(crate::records::encode(&ID, Some(&stored)));
        harness.replace_coordinator();
        harness
    }

    /// Producer 1 has partitions 0 and 1 in a transaction.
    pub fn ongoing(epoch: i16) -> Self {
        let mut harness = Self::at_epoch(epoch);
        assert_eq!(harness.call(add(producer(1, epoch), &[0, 1])), lacks(&[]));
        harness
    }

    /// Appends in progress are lost.
    pub fn replace_coordinator(&mut self) {
        self.event(Event::Unload);
        (self.appends, self.sends) = Default::default();
        self.config.epoch.0 += 1;
        self.machine = TransactionCoordinator::new(self.config.clone());
        for step in [Load::Begin, Load::Entries(vec![Entry::Records(self.log.clone())]), Load::Done] {
            let mut out = Vec::new();
            self.machine.load(self.now, step, &mut out);
            self.collect(out);
        }
    }

    pub fn event(&mut self, event: Event<TransactionCoordinator>) {
        let mut out = Vec::new();
        self.machine.on_event(self.now, event, &mut out);
        self.collect(out);
    }

    fn collect(&mut self, effects: Vec<Effect<TransactionCoordinator>>) {
        for effect in effects {
            match effect {
                Effect::Append { id, records } => self.appends.push_back((id, records)),
                Effect::Send { id, message } => self.sends.push_back((id, message)),
                Effect::Answer { caller, response } => {
                    assert!(self.answers.insert(caller, response).is_none())
                }
                #[allow(unreachable_patterns, reason = "other machines have more effects")]
                _ => unreachable!(),
            }
        }
    }

    pub fn request(&mut self, request: Request) -> Caller {
        self.callers += 1;
        self.event(Event::Request { caller: Caller(self.callers), request });
        Caller(self.callers)
    }

    pub fn start(&mut self, change: Change) -> Caller {
        self.request(Request::Change(ID, change))
    }

    pub fn call(&mut self, change: Change) -> Response {
        self.call_for(&ID, change)
    }

    pub fn call_for(&mut self, id: &str, change: Change) -> Response {
        let caller = self.request(Request::Change(id.into(), change));
        self.settle();
        self.answers.remove(&caller).unwrap()
    }

    pub fn describe(&mut self) -> Result<Transaction, ErrorCode> {
        let caller = self.request(Request::Describe(ID));
        let Answer::Described(transaction) = self.answers.remove(&caller).unwrap()? else { unreachable!() };
        Ok(*transaction)
    }

    pub fn state(&mut self) -> State {
        self.describe().unwrap().state
    }

    /// Commits the oldest append. Returns false if there is none.
    pub fn commit(&mut self) -> bool {
        let Some((id, records)) = self.appends.pop_front() else { return false };
        self.log.extend(records);
        self.event(Event::Committed(id));
        true
    }

    /// Answers the oldest message. Markers fail in the partitions `failing`.
    pub fn reply(&mut self, failing: &[i32]) -> bool {
        let Some((id, message)) = self.sends.pop_front() else { return false };
        let reply = match message {
            Message::AllocateProducerId => {
                self.producer_ids += 1;
                Reply::Allocated(Ok(ProducerId(self.producer_ids)))
            }
            Message::WriteMarkers(markers) => {
                let written = markers.partitions.without(&partitions(failing));
                let left = markers.partitions.without(&written);
                self.markers.push(Markers { partitions: written, ..markers });
                Reply::Unmarked(left)
            }
        };
        self.event(Event::Replied(id, reply));
        true
    }

    pub fn settle(&mut self) {
        while self.commit() || self.reply(&[]) {}
    }

    pub fn advance(&mut self, time: Duration) {
        self.now.mono = self.now.mono.plus(time);
        self.now.wall.0 += time.as_millis() as i64;
        while self.machine.deadline().is_some_and(|at| at <= self.now.mono) {
            self.event(Event::Tick);
        }
    }

    /// The producers and outcomes of the markers since the last call.
    pub fn take_markers(&mut self) -> Vec<(Producer, bool)> {
        self.markers.drain(..).map(|markers| (markers.producer, markers.commits)).collect()
    }
}
