//! Checks the history of clients for anomalies: all operations with their results. The anomalies are those of Jepsen's workload for Kafka.
//!
//! This module is pure: it has no clock, no files and no clients. Each record has a unique value, which identifies it in all operations.
//! Processes whose names are equal up to `/` are members of one consumer group, and count as one *consumer*.

mod anomaly;
mod check;
pub mod owners;
mod record_index;
pub mod share;
#[cfg(test)]
mod tests;
pub mod transactions;

use std::fmt::{Display, Formatter};

use anyhow::{Context, Result};
use serde::Deserialize;

pub use anomaly::{Anomaly, Kind};
pub use check::check;

/// One operation of a client.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Operation {
    /// Name of the process, such as `produce/1` or `group/2`. Its operations do not overlap, except for sends.
    pub process: String,
    /// Start in ns of the monotonic clock of the machine.
    pub begin: u64,
    /// Time of the result, in ns of the same clock.
    pub end: u64,
    #[serde(flatten)]
    pub action: Action,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum Action {
    /// Sends a record.
    Send {
        partition: i32,
        /// Unique value of the record.
        value: u64,
        #[serde(flatten)]
        outcome: Outcome,
    },
    /// Adds partitions to the assignment of the process, and resets its positions in them.
    Assign {
        /// Partitions with the next offset. It is `None` if the process continues at the committed offset of its group.
        partitions: Vec<(i32, Option<i64>)>,
    },
    /// A member of a share group gets records. The operation begins before their fetch was sent.
    Acquire { records: Vec<(i32, i64, u64)> },
    /// A member of a share group accepts records. It is confirmed if the broker has reported its success.
    Accept { records: Vec<(i32, i64, u64)>, confirmed: bool },
    /// Removes partitions from the assignment.
    Revoke { partitions: Vec<i32> },
    /// Reads records, in this order.
    Poll {
        /// Partition, offset and value of each record.
        records: Vec<(i32, i64, u64)>,
    },
    /// Runs a transaction. It has failed if the client never asked for its commit.
    Transaction {
        number: i64,
        /// Partition and value of each record.
        records: Vec<(i32, u64)>,
        #[serde(flatten)]
        outcome: Outcome,
    },
    /// Fetches the stable offset of the writer's group, between two transactions.
    Offset { offset: Option<i64> },
}

/// Result of a send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(tag = "outcome", rename_all = "lowercase")]
pub enum Outcome {
    /// The record was acknowledged. librdkafka has no offset if it infers this from the response for a later batch.
    Ok { offset: Option<i64> },
    /// The client did not send the record. It must not be in the log.
    Fail,
    /// The client got no definite result. The record may be in the log or not.
    Unknown,
}

/// An offset of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub partition: i32,
    pub offset: i64,
}
impl Display for Place {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.partition, self.offset)
    }
}

impl Operation {
    /// Returns the name of the process up to `/`, which the members of a group have in common.
    pub fn consumer(&self) -> &str {
        self.process.split('/').next().unwrap_or_default()
    }

    /// Returns the offsets and values of all records of a poll.
    pub fn read(&self) -> impl Iterator<Item = (Place, u64)> + '_ {
        let records = match &self.action {
            Action::Poll { records } => records.as_slice(),
            _ => &[],
        };
        records
            .iter()
            .map(|(partition, offset, value)| (Place { partition: *partition, offset: *offset }, *value))
    }

    /// Returns the offset and the value of a send that was acknowledged with an offset.
    pub fn acknowledged(&self) -> Option<(Place, u64)> {
        match self.action {
            Action::Send { partition, value, outcome: Outcome::Ok { offset: Some(offset) } } => {
                Some((Place { partition, offset }, value))
            }
            _ => None,
        }
    }
}

/// Parses operations from lines of JSON. An incomplete last line is skipped, because the client may still be writing it.
pub fn parse(lines: &str) -> Result<Vec<Operation>> {
    let whole = lines.rsplit_once('\n').map_or("", |(whole, _)| whole);
    let parsed = |line| serde_json::from_str(line).with_context(|| format!("invalid operation: {line:?}"));
    whole.lines().map(parsed).collect()
}
