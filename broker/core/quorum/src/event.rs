//! Events that the quorum handles, and the effects that it returns.

use crate::{
    Answer, CallId, ControlRecord, Delay, ElectionState, Failure, FetchedBatch, Request, RequestId,
    SnapshotId, Target, Voters,
};
use klamm_types::{BrokerId, Bytes, LeaderEpoch, Offset};
use thiserror::Error;

#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// The first event of a node. Later due at each [`crate::Quorum::deadline`].
    Tick,
    /// Append these metadata records in one batch, if this node still leads `epoch`.
    Propose {
        /// Epoch in which the records were decided.
        epoch: LeaderEpoch,
        /// Framed metadata records.
        records: Vec<Bytes>,
    },
    /// The log is on disk up to `end`, exclusive.
    Durable { end: Offset },
    /// A replica or a tool has sent a request. [`Effect::Answer`] answers each call exactly once.
    Request { call: CallId, request: Request },
    /// Result of an [`Effect::Send`]. The driver reports exactly one for each, also if the answer is late.
    Response { request: RequestId, answer: Result<Answer, Failure> },
    /// Work has ended after this delay. The driver reports it before the result of that work.
    Delay(Delay),
    /// The snapshot of an [`Effect::Snapshot`] is on disk.
    SnapshotWritten(SnapshotId),
    /// A snapshot could not be written or installed.
    SnapshotFailed(SnapshotId),
    /// The snapshot of an [`Effect::InstallSnapshot`] has replaced the log, durably.
    SnapshotInstalled {
        id: SnapshotId,
        /// Voters in the snapshot.
        voters: Voters,
    },
    /// Hand over leadership, since the process stops or its broker is drained. No effect if there is no other voter.
    Resign,
    /// Become the only voter, because a majority of the voters have lost their logs. Committed records that this node lacks are lost.
    BecomeOnlyVoter,
}

/// State that must be on disk before an effect is carried out. The quorum does not wait for it: the driver keeps the order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum After {
    Nothing,
    /// The last [`Effect::Persist`] before this effect. It has this epoch.
    State(LeaderEpoch),
    /// As `State`, and the log up to this offset.
    StateAndLog(LeaderEpoch, Offset),
}

/// Work for the driver, in this order.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Write `quorum-state` durably.
    Persist(ElectionState),
    /// Append a batch to the log durably. Then report [`Event::Durable`].
    Append {
        epoch: LeaderEpoch,
        /// First offset of the batch: the log end.
        base: Offset,
        payload: Payload,
        after: After,
    },
    /// Append fetched batches to the log durably. Then report [`Event::Durable`].
    AppendFetched {
        /// Batches from the log end on.
        batches: Vec<FetchedBatch>,
        after: After,
    },
    /// Remove the records from `end` on, which the leader does not have. None of them is committed.
    Truncate { end: Offset },
    /// Send a request. Then report [`Event::Response`].
    Send { id: RequestId, to: Target, request: Request, after: After },
    /// Answer an [`Event::Request`].
    Answer { call: CallId, answer: Answer, after: After },
    /// The high watermark has moved to `end`.
    Commit { end: Offset },
    /// This node leads `epoch`. It is the active controller once it has applied all committed records.
    Lead { epoch: LeaderEpoch },
    /// This node no longer leads `epoch`. Its uncommitted records may be lost, so their requests must not be answered with
    /// success.
    Yield { epoch: LeaderEpoch },
    /// Write a snapshot of the committed records up to its end. Then report [`Event::SnapshotWritten`] or
    /// [`Event::SnapshotFailed`].
    Snapshot(SnapshotId),
    /// Delete the snapshots and the log before this snapshot.
    Superseded(SnapshotId),
    /// Store a chunk of a snapshot that the leader sends. Position 0 starts a new file.
    StorePiece { id: SnapshotId, position: u64, bytes: Bytes },
    /// Replace log and image by this complete snapshot. Then report [`Event::SnapshotInstalled`], or [`Event::SnapshotFailed`] if
    /// it is damaged.
    InstallSnapshot(SnapshotId),
}

/// Records of a batch.
#[derive(Clone, Debug, PartialEq)]
pub enum Payload {
    /// Control records of the quorum.
    Control(Vec<ControlRecord>),
    /// Framed metadata records.
    Data(Vec<Bytes>),
}

impl Payload {
    /// Number of records.
    pub(crate) fn record_count(&self) -> i64 {
        let count = match self {
            Payload::Control(records) => records.len(),
            Payload::Data(records) => records.len(),
        };
        i64::try_from(count).expect("a batch is in memory")
    }
}

/// A rejected event. It has changed nothing.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum InvalidEvent {
    #[error("this node does not lead the metadata quorum in epoch {asked}; its epoch is {current}")]
    NotLeader { asked: LeaderEpoch, current: LeaderEpoch },
    #[error("there are no records to append to the metadata log")]
    NoRecords,
    /// A bug of the driver.
    #[error("the metadata log ends at {end}, it cannot be durable up to {durable}")]
    DurableBeyondEnd { end: Offset, durable: Offset },
    /// A bug of the driver.
    #[error("the installation of snapshot {id} was not requested")]
    StraySnapshot { id: SnapshotId },
    /// The leader lacks committed records. The process must stop, since it would delete them.
    #[error(
        "the leader of epoch {epoch} requires the metadata log to be truncated to {end}, but it is committed up to {committed}: a majority of the voters has lost its disks"
    )]
    CommittedLost {
        epoch: LeaderEpoch,
        /// New log end that the leader requires.
        end: Offset,
        /// High watermark of this node.
        committed: Offset,
    },
    /// The process must stop, since its metadata may differ from that of the others.
    #[error(
        "node {leader} leads epoch {epoch} of the metadata quorum, but this node has records of another leader of that \
         epoch: it was connected to a copy of the cluster, and needs a new metadata log directory"
    )]
    ForeignRecords { epoch: LeaderEpoch, leader: BrokerId },
}
