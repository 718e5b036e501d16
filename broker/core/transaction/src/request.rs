//! The requests and the answers of the machine.

use crate::{Filter, Partitions, Producer, Protocol, Transaction};
use klamm_protocol::{ErrorCode, list_transactions_response::TransactionState};
use klamm_types::{LeaderEpoch, PartitionIndex, ProducerId, Str};
use std::sync::Arc;

#[derive(Clone, Debug)]
pub enum Request {
    /// The requests of one transactional id are decided one at a time, in the order of their arrival.
    Change(Str, Change),
    Describe(Str),
    /// Asks for the partitions that may still lack the marker of a decided commit.
    Unmarked(Str),
    List(Arc<Filter>),
}

impl Request {
    /// A deposed coordinator could grant it from old memory. Leaders then accept a batch or abort a transaction, and an
    /// old client writes to a partition that its transaction lacks. With KIP-890 the marker fences such a batch.
    #[must_use]
    pub fn needs_confirmed_leadership(&self) -> bool {
        match self {
            Self::Describe(_)
            | Self::Unmarked(_)
            | Self::List(_)
            | Self::Change(_, Change::Verify { .. }) => true,
            Self::Change(_, Change::Add { protocol, .. }) => *protocol == Protocol::SameEpoch,
            Self::Change(_, Change::Init { .. } | Change::End { .. }) => false,
        }
    }
}

#[derive(Clone, Debug)]
pub enum Change {
    /// InitProducerId. `expected` is the producer that asks for a new epoch of its own (KIP-360).
    Init { timeout_ms: i32, expected: Option<Producer> },
    /// AddPartitionsToTxn and AddOffsetsToTxn.
    Add { producer: Producer, partitions: Partitions, protocol: Protocol },
    /// AddPartitionsToTxn of a leader that only checks.
    Verify { producer: Producer, partitions: Partitions },
    /// EndTxn.
    End { producer: Producer, commits: bool, protocol: Protocol },
}

#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
    /// For `Init` and `End`: the id and the epoch with which the client continues.
    Producer(Producer),
    /// For `Add` and `Verify`: the partitions of the request that the transaction lacks.
    Missing(Partitions),
    Unmarked(Partitions),
    Described(Box<Transaction>),
    Listed(Vec<TransactionState>),
}

pub type Response = Result<Answer, ErrorCode>;

/// The end of a transaction, for the partitions that still lack it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Markers {
    pub producer: Producer,
    pub commits: bool,
    pub protocol: Protocol,
    pub partitions: Partitions,
    /// The partition of `__transaction_state` that sends them.
    pub coordinator: PartitionIndex,
    /// Its leader epoch. Partitions refuse markers with an older one than they have seen.
    pub coordinator_epoch: LeaderEpoch,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    AllocateProducerId,
    WriteMarkers(Markers),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    Allocated(Result<ProducerId, ErrorCode>),
    /// The partitions in which the marker may not be committed.
    Unmarked(Partitions),
}
