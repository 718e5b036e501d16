//! The state of one transactional id, as its last record has it.

use crate::Partitions;
use klamm_types::{ProducerEpoch, ProducerId, Wall};
use std::time::Duration;

/// The last epoch that a client gets. The one above it is kept for the marker that fences this client.
pub(crate) const LAST_EPOCH: ProducerEpoch = ProducerEpoch(i16::MAX - 1);

/// Kafka's value for the start of an id that has had no transaction in its epoch.
pub(crate) const NO_START: Wall = Wall(-1);

/// A producer id with its epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Producer {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
}

impl Producer {
    pub const NONE: Self = Self { id: ProducerId::NONE, epoch: ProducerEpoch(-1) };

    pub(crate) fn first(id: ProducerId) -> Self {
        Self { id, epoch: ProducerEpoch(0) }
    }

    pub(crate) fn bumped(self) -> Self {
        Self { epoch: ProducerEpoch(self.epoch.0.saturating_add(1)), ..self }
    }

    pub(crate) fn is_exhausted(self) -> bool {
        self.epoch >= LAST_EPOCH
    }
}

/// The version of a request selects the protocol, not the feature level. The numbers are Kafka's transaction versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// All transactions of a producer have the same epoch.
    SameEpoch = 0,
    /// The end of each transaction bumps the epoch (KIP-890).
    EpochBump = 2,
}

/// The states that Kafka stores, with its numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Empty = 0,
    Ongoing = 1,
    PrepareCommit = 2,
    PrepareAbort = 3,
    CompleteCommit = 4,
    CompleteAbort = 5,
}

impl State {
    pub const ALL: [State; 6] = [
        State::Empty,
        State::Ongoing,
        State::PrepareCommit,
        State::PrepareAbort,
        State::CompleteCommit,
        State::CompleteAbort,
    ];

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::Ongoing => "Ongoing",
            State::PrepareCommit => "PrepareCommit",
            State::PrepareAbort => "PrepareAbort",
            State::CompleteCommit => "CompleteCommit",
            State::CompleteAbort => "CompleteAbort",
        }
    }

    /// The outcome is decided, and some partitions may lack its marker.
    #[must_use]
    pub fn is_prepared(self) -> bool {
        matches!(self, State::PrepareCommit | State::PrepareAbort)
    }

    /// Partitions may have records of the transaction, and no marker after them.
    #[must_use]
    pub fn is_open(self) -> bool {
        self == State::Ongoing || self.is_prepared()
    }
}

/// A transactional id with its present or last transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    pub producer: Producer,
    /// The producer id before the last change. It differs from the present one just after the epochs were exhausted.
    pub(crate) previous_id: ProducerId,
    /// The producer id from the end of this prepared transaction on, if its epochs are exhausted.
    pub(crate) next_id: Option<ProducerId>,
    /// The holder of the id may have missed the last bump, and still have this epoch (KIP-360). `None` after another
    /// producer has taken the id. `records.rs` says how it is stored.
    pub(crate) last_epoch: Option<ProducerEpoch>,
    pub timeout_ms: i32,
    pub state: State,
    pub partitions: Partitions,
    pub started: Wall,
    pub(crate) updated: Wall,
    pub(crate) protocol: Protocol,
}

impl Transaction {
    pub(crate) fn timeout(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.timeout_ms).unwrap_or(0))
    }

    /// The start of each change.
    pub(crate) fn changed_to(&self, state: State, now: Wall) -> Self {
        Self { state, previous_id: self.producer.id, updated: now, ..self.clone() }
    }

    /// The producer that continues after this prepared transaction.
    pub(crate) fn successor(&self) -> Producer {
        self.next_id.map_or(self.producer, Producer::first)
    }

    /// The state after all markers of this prepared transaction are committed.
    pub(crate) fn completed(&self, now: Wall) -> Self {
        let state =
            if self.state == State::PrepareCommit { State::CompleteCommit } else { State::CompleteAbort };
        Self {
            producer: self.successor(),
            next_id: None,
            partitions: Partitions::default(),
            ..self.changed_to(state, now)
        }
    }

    /// The producer whose epoch the end of the last transaction has bumped (KIP-890).
    pub(crate) fn ended_by(&self) -> Option<Producer> {
        if self.protocol == Protocol::SameEpoch || matches!(self.state, State::Empty | State::Ongoing) {
            return None;
        }
        Some(match self.producer.epoch.0 {
            0 => Producer { id: self.previous_id, epoch: LAST_EPOCH },
            epoch => Producer { epoch: ProducerEpoch(epoch - 1), ..self.producer },
        })
    }

    /// The producer that may repeat InitProducerId, and get the present epoch.
    pub(crate) fn predecessor(&self) -> Option<Producer> {
        let epoch = self.last_epoch?;
        Some(Producer {
            id: if self.producer.epoch.0 == 0 { self.previous_id } else { self.producer.id },
            epoch,
        })
    }
}
