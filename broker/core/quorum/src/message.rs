//! Messages between the replicas of the metadata log, independent of protocol versions.

use crate::{Endpoint, ReplicaKey, SnapshotId, Voter, Voters};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, Bytes, LeaderEpoch, Offset};
use std::time::Duration;

/// Identifies a request that this node has sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

/// Identifies a request that this node has received. The driver assigns the numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallId(pub u64);

/// Destination of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// A node. Its address is in [`crate::Quorum::endpoints_of`].
    Node(BrokerId),
    /// Index of an address in `controller.quorum.bootstrap.servers`.
    Bootstrap(usize),
}

/// A request between replicas, or of an administrator.
#[derive(Clone, Debug, PartialEq)]
pub enum Request {
    /// Vote (KIP-595), or pre-vote (KIP-996).
    Vote {
        /// Epoch of the election. For a pre-vote it is the present epoch.
        epoch: LeaderEpoch,
        candidate: ReplicaKey,
        /// Replica that is asked. A new volume must not vote for the old one.
        voter: ReplicaKey,
        /// Log end of the candidate.
        log: SnapshotId,
        pre_vote: bool,
    },
    /// BeginQuorumEpoch: a leader announces itself.
    BeginEpoch {
        epoch: LeaderEpoch,
        leader: BrokerId,
        /// Replica that is informed.
        voter: ReplicaKey,
        /// Controller listeners of the leader.
        endpoints: Vec<Endpoint>,
    },
    /// EndQuorumEpoch: a leader resigns.
    EndEpoch {
        epoch: LeaderEpoch,
        leader: BrokerId,
        /// Possible successors, ordered by their log end, longest log first.
        preferred: Vec<ReplicaKey>,
    },
    /// Fetch: asks for the records after `log`.
    Fetch {
        epoch: LeaderEpoch,
        replica: ReplicaKey,
        /// Durable log end of the replica.
        log: SnapshotId,
        /// Time for which the leader may hold the request if there are no new records.
        max_wait: Duration,
        /// High watermark that the replica knows (KIP-1166). `None` if its version does not send it.
        high_watermark: Option<Offset>,
    },
    /// FetchSnapshot: asks for a chunk of a snapshot (KIP-630).
    FetchSnapshot {
        epoch: LeaderEpoch,
        replica: ReplicaKey,
        snapshot: SnapshotId,
        /// First byte of the chunk.
        position: u64,
    },
    /// UpdateRaftVoter: a voter has new endpoints or versions (KIP-853).
    UpdateVoter { epoch: LeaderEpoch, voter: Voter },
    /// AddRaftVoter: makes an observer a voter. The driver has checked that it can be reached.
    AddVoter {
        voter: Voter,
        /// Answer only once the change is committed (KIP-1186).
        wait: bool,
    },
    /// RemoveRaftVoter: makes a voter an observer.
    RemoveVoter { key: ReplicaKey },
    /// UpdateFeatures with `kraft.version` 1: makes a static quorum a dynamic one.
    LogVoters,
}

/// The response to a request. It always contains what its sender knows of the epoch.
#[derive(Clone, Debug, PartialEq)]
pub struct Answer {
    pub error: ErrorCode,
    /// Details of the error, for users.
    pub message: Option<String>,
    pub epoch: LeaderEpoch,
    /// Leader of the epoch, if known.
    pub leader: Option<BrokerId>,
    /// Controller listeners of the leader.
    pub endpoints: Vec<Endpoint>,
    pub body: Body,
}

impl Answer {
    /// Stands for the answer of a voter that knows no pre-votes, such as Kafka 3.9. A pre-vote promises nothing, so
    /// this can only cause an election that was not needed.
    #[must_use]
    pub fn granted_pre_vote(epoch: LeaderEpoch) -> Self {
        let body = Body::Vote { granted: true };
        Self { error: ErrorCode::None, message: None, epoch, leader: None, endpoints: Vec::new(), body }
    }
}

/// The part of a response that depends on the request.
#[derive(Clone, Debug, PartialEq)]
pub enum Body {
    Empty,
    Vote {
        granted: bool,
    },
    /// Records of the log.
    Records {
        from: Offset,
        /// Empty from [`crate::Quorum`]. The driver adds them.
        batches: Vec<FetchedBatch>,
        high_watermark: Option<Offset>,
    },
    /// The logs diverge. The leader's records up to this epoch end here.
    Diverging(SnapshotId),
    /// The leader no longer has the records. The replica must fetch this snapshot first.
    Snapshot(SnapshotId),
    /// A chunk of a snapshot.
    Piece {
        /// First byte of the chunk.
        position: u64,
        /// Size of the whole snapshot. 0 from [`crate::Quorum`]. The driver sets it.
        size_bytes: u64,
        /// Empty from [`crate::Quorum`]. The driver adds them.
        bytes: Bytes,
    },
}

/// A validated batch from a leader.
#[derive(Clone, Debug, PartialEq)]
pub struct FetchedBatch {
    pub epoch: LeaderEpoch,
    /// First offset.
    pub base: Offset,
    /// Offset after the last record.
    pub end: Offset,
    /// New voters in a control record of the batch, with the offset of that record.
    pub voters: Option<(Offset, Voters)>,
    pub bytes: Bytes,
}

/// Failure of a request without a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The connection was refused: the process of the node is dead.
    Refused,
    /// The connection broke, the request timed out, or the response was invalid.
    Lost,
}
