//! Positions that stay meaningful when a topic is created again, or its log is cut.
//!
//! An offset alone does not identify a record: after a restore or an unclean election other records get the same
//! offsets. A sink that stores positions therefore takes these steps:
//!
//! 1. With its data it stores [`Origin::next`](crate::Origin::next) of the last record of each partition.
//! 2. [`SinkTask::open`](crate::SinkTask::open) returns these bookmarks.
//! 3. The worker compares them with the logs, and tells [`SinkTask::resume`](crate::SinkTask::resume) where each
//!    partition continues, and why.
//!
//! If a log forks or a topic is created again under a running task, the worker closes the partitions and repeats steps
//! 2 and 3. So all records of a partition between `open` and `close` belong to one history.

use crate::{LogId, TopicPartition};
use std::{collections::BTreeMap, sync::Arc};

/// A position in one history of a partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bookmark {
    pub log: Arc<LogId>,
    /// The offset of the next record.
    pub offset: i64,
    /// An epoch whose leader had all records before `offset`, usually that of the last one. Without it, the worker
    /// notices a cut only while the log ends before `offset`.
    pub leader_epoch: Option<i32>,
}

/// The position that the other system has for a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stored {
    /// The partition continues here, whatever the group's offset and `auto.offset.reset` say.
    Position(Bookmark),
    /// The other system has no later records. The partition continues at the group's offset, or at the fork if that
    /// is earlier. The task itself leaves out the records that it has.
    End(Bookmark),
}

/// The point from which the log continues what a task has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Start {
    /// It is valid in the present log, so a sink can store it as it is.
    pub at: Bookmark,
    /// `None` if `at` is where the task has stopped, or if the task had no position.
    pub gap: Option<Gap>,
}

pub type Starts = BTreeMap<TopicPartition, Start>;

/// The reason why a partition does not continue at the offset `from`, where the task has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gap {
    /// The brokers have deleted the records between `from` and the start.
    Expired { from: i64 },
    /// The log has lost the records between the start and `from`. Other records get their offsets.
    Forked { from: i64 },
    /// The log has forked at an unknown offset. It is read from its beginning, so records can come a second time.
    Rewound { from: i64 },
    /// The topic has another id, and was not restored from the former. It is read from its beginning.
    Recreated,
}
