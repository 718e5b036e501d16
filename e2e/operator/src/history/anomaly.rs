//! Anomalies in a history, with the operations that prove them.

use std::fmt::{Display, Formatter};

use super::{Action, Operation, Outcome};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// No client read an acknowledged record, but a client read a later one.
    LostWrite,
    /// A read-committed consumer got a record of a transaction that nobody has committed.
    AbortedRead,
    /// A consumer got no record of a committed transaction.
    LostTransaction,
    /// A transaction has taken effect for only some of its records and offsets.
    TornTransaction,
    /// A record is at two offsets.
    Duplicate,
    /// Two records are at the same offset, according to different operations.
    OffsetDivergence,
    /// A client read a record whose produce request had failed.
    FailedWrite,
    /// A client read a record that was not sent to this partition.
    NeverSent,
    /// The records of a producer are not in the order in which it sent them.
    SendOutOfOrder,
    /// A consumer went back to an earlier offset.
    PollOutOfOrder,
    /// A member got a partition that another member of its group still had.
    TwoOwners,
    /// A consumer skipped a record.
    Skip,
    /// A consumer read to the end without an acknowledged record.
    Unseen,
}

/// A violation of Kafka's guarantees.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly<'h> {
    pub kind: Kind,
    /// Description in one sentence.
    pub what: String,
    /// Operations that prove it, in the order of the description.
    pub operations: Vec<&'h Operation>,
}

/// Number of records that are printed for a poll.
const SHOWN: usize = 6;

impl Display for Anomaly<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}: {}", self.kind, self.what)?;
        self.operations.iter().try_for_each(|operation| write!(f, "\n    {operation}"))
    }
}

impl Display for Operation {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        let ms = |ns: u64| ns / 1_000_000;
        write!(f, "{} {}–{} ms ", self.process, ms(self.begin), ms(self.end))?;
        match &self.action {
            Action::Send { partition, value, outcome } => {
                write!(f, "send {value} to partition {partition}: ")?;
                match outcome {
                    Outcome::Ok { offset: Some(offset) } => write!(f, "acknowledged at offset {offset}"),
                    Outcome::Ok { offset: None } => f.write_str("acknowledged"),
                    Outcome::Fail => f.write_str("failed"),
                    Outcome::Unknown => f.write_str("unknown"),
                }
            }
            Action::Assign { partitions } => write!(f, "assign {partitions:?}"),
            Action::Acquire { records } => write!(f, "acquire {records:?}"),
            Action::Accept { records, .. } => write!(f, "accept {records:?}"),
            Action::Revoke { partitions } => write!(f, "revoke {partitions:?}"),
            Action::Transaction { number, records, outcome } => {
                write!(f, "transaction {number} of {records:?}: {outcome:?}")
            }
            Action::Offset { offset } => write!(f, "committed offset {offset:?}"),
            Action::Poll { records } => {
                write!(f, "poll")?;
                for (partition, offset, value) in records.iter().take(SHOWN) {
                    write!(f, " {partition}:{offset}={value}")?;
                }
                if records.len() > SHOWN { write!(f, " and {} more", records.len() - SHOWN) } else { Ok(()) }
            }
        }
    }
}
