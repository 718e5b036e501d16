//! The interface between a coordinator's state machine and its runtime.

use crate::{Entry, LogRecord, Marker};
use klamm_log::TransactionGuard;
use klamm_protocol::ErrorCode;
use klamm_types::{Mono, Now, ProducerEpoch, ProducerId, Wall};

/// The state machine of one partition, for one leader epoch. Each method adds its effects to `out`.
///
/// The runtime calls [`Machine::load`] with [`Load::Begin`] first. Requests arrive during the load too, and the machine
/// must not answer them from its incomplete state.
pub trait Machine: Sized + Send + 'static {
    type Request: Send;
    type Response: Send;
    /// News from the broker that needs no answer, such as a deleted topic.
    type Notice: Send;
    /// A request of the machine to another party, such as the leader of a partition.
    type Message: Send;
    /// The result of a message. It includes failures, since the machine decides about retries.
    type Reply: Send;

    fn load(&mut self, now: Now, step: Load, out: &mut Vec<Effect<Self>>);

    fn on_event(&mut self, now: Now, event: Event<Self>, out: &mut Vec<Effect<Self>>);

    /// Precedes each step of the load and each [`Event::Tick`]. The wall time of their `now` may be ahead, so stored
    /// timestamps must not age beyond this time.
    fn set_expiry_time(&mut self, _time: Wall) {}

    /// Time of the next [`Event::Tick`].
    fn deadline(&self) -> Option<Mono>;
}

/// Identifies a request that waits for a response. The runtime chooses the numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Caller(pub u64);

/// Identifies an append. The machine chooses the numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AppendId(pub u64);

/// Identifies a message. The machine chooses the numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SendId(pub u64);

/// The transaction of a producer that may write to the partition, as long as its guard holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transaction {
    pub producer: ProducerId,
    pub epoch: ProducerEpoch,
    pub guard: TransactionGuard,
}

/// A step of the load. A load that fails ends with [`Event::Unload`] in place of [`Load::Done`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Load {
    /// This broker has become the leader of the partition. It comes again after a load that has found the partition
    /// offline, so the machine must keep what its notices have said.
    Begin,
    /// The next entries of the log. They may not be committed yet.
    Entries(Vec<Entry>),
    /// The machine has all entries, and all of them are committed.
    Done,
}

/// The results of appends and markers arrive in the order of the log.
#[derive(Debug)]
pub enum Event<M: Machine> {
    /// The machine answers each request exactly once.
    Request {
        caller: Caller,
        request: M::Request,
    },
    Notice(M::Notice),
    /// The high watermark has passed the append.
    Committed(AppendId),
    /// The append was refused, or this broker will not learn whether it is committed.
    Failed(AppendId, ErrorCode),
    /// A marker is committed. It never arrives during the load, but the load may have had it already.
    Marker(Marker),
    /// The result of an [`Effect::Send`].
    Replied(SendId, M::Reply),
    /// [`Machine::deadline`] has passed.
    Tick,
    /// This broker no longer coordinates the partition. The machine fails all waiting requests.
    Unload,
}

/// Work for the runtime, in this order.
#[derive(Debug)]
pub enum Effect<M: Machine> {
    /// Append the records as one batch. Then report [`Event::Committed`] or [`Event::Failed`].
    Append {
        id: AppendId,
        records: Vec<LogRecord>,
    },
    /// As [`Effect::Append`]. The records apply only if the transaction commits.
    AppendInTransaction {
        id: AppendId,
        records: Vec<LogRecord>,
        transaction: Transaction,
    },
    Answer {
        caller: Caller,
        response: M::Response,
    },
    /// Deliver the message. Then report [`Event::Replied`], unless the leader epoch ends first. Messages have no order.
    Send {
        id: SendId,
        message: M::Message,
    },
}
