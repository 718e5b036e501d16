//! Events that a replica handles, and the effects that it returns.

use klamm_types::{BrokerEpoch, BrokerId, LeaderEpoch, Mono, Offset};
use std::time::Duration;

/// Version of the partition's metadata. Each change of the ISR increments it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionEpoch(pub i32);

/// Acknowledgement that a producer requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acks {
    /// `acks=0`
    None,
    /// `acks=1`
    Leader,
    /// `acks=all`
    All,
}

/// State in which a record counts as replicated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Durability {
    /// In the page cache of the replica, as in Kafka.
    #[default]
    Replicated,
    /// On the disk of the replica.
    Fsync,
}

/// Settings of the topic and of the broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaSettings {
    /// `min.insync.replicas`
    pub min_in_sync: u32,
    /// `klamm.durability`
    pub durability: Durability,
    /// `replica.lag.time.max.ms`
    pub lag_max: Duration,
    /// `replica.fetch.wait.max.ms`. The other brokers are assumed to use the same value.
    pub fetch_wait_max: Duration,
    /// `klamm.replication.transport` is `bucket`, and this broker has one.
    pub through_bucket: bool,
    /// `leader.replication.throttled.replicas` contains this replica.
    pub throttled_leader: bool,
    /// `follower.replication.throttled.replicas` contains this replica.
    pub throttled_follower: bool,
    /// A coordinator writes the log. Its state must equal the log, so a batch in the log may fail only when the
    /// leader epoch ends.
    pub has_coordinator: bool,
}

impl Default for ReplicaSettings {
    fn default() -> Self {
        Self {
            min_in_sync: 1,
            durability: Durability::Replicated,
            lag_max: Duration::from_secs(30),
            fetch_wait_max: Duration::from_millis(500),
            through_bucket: false,
            throttled_leader: false,
            throttled_follower: false,
            has_coordinator: false,
        }
    }
}

/// A replica of the partition, according to the metadata log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Member {
    pub id: BrokerId,
    /// `None` if the broker is not registered.
    pub epoch: Option<BrokerEpoch>,
    /// The broker may join the ISR: it is registered, not fenced and not in controlled shutdown (KIP-841).
    pub eligible: bool,
    /// An unfinished reassignment adds this replica. Until then it does not count for `min.insync.replicas`.
    pub adding: bool,
    /// The replica may become leader without being in sync (KIP-966).
    pub may_lead: bool,
}

/// Leadership of this broker, according to the metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leadership {
    pub epoch: LeaderEpoch,
    pub partition_epoch: PartitionEpoch,
    /// All replicas, including this broker.
    pub replicas: Vec<Member>,
    /// The ISR, including this broker.
    pub in_sync: Vec<BrokerId>,
}

impl Leadership {
    /// Returns true if a replica outside of the ISR may join it, unless the ISR has just lost a member since `before`.
    /// That may be a dead broker whose last fetch still waits, and whose fence is yet to come.
    #[must_use]
    pub fn may_grow_from(&self, before: &[BrokerId]) -> bool {
        let is_missing = |member: &Member| member.eligible && !self.in_sync.contains(&member.id);

        self.replicas.iter().any(is_missing) && before.iter().all(|id| self.in_sync.contains(id))
    }
}

/// A member of a proposed ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    pub id: BrokerId,
    /// Broker epoch that the leader knows, if any (KIP-903).
    pub epoch: Option<BrokerEpoch>,
}

/// An ISR change that the leader requests from the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    pub epoch: LeaderEpoch,
    /// Partition epoch on which the change is based. At most one change can follow it.
    pub partition_epoch: PartitionEpoch,
    /// The new ISR.
    pub in_sync: Vec<Candidate>,
}

/// Result of a proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProposalResult {
    /// The controller has changed the ISR.
    Accepted {
        /// Partition epoch after the change.
        partition_epoch: PartitionEpoch,
        in_sync: Vec<BrokerId>,
    },
    /// The controller has rejected the change, and the partition epoch is still valid: INELIGIBLE_REPLICA,
    /// OPERATION_NOT_ATTEMPTED.
    Rejected,
    /// There was no conclusive answer, so the change may have been made. The proposal is repeated.
    NoAnswer,
    /// The controller knows a newer partition or leader epoch. The change may have been made, which the metadata log will show.
    Outdated,
}

/// End of the last epoch in a log that is not later than the requested one (KIP-101, KIP-279).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochEnd {
    pub epoch: LeaderEpoch,
    /// Offset after the last record of the epoch.
    pub end: Offset,
}

/// `T` identifies a producer that waits for an acknowledgement.
#[derive(Clone, Debug, PartialEq)]
pub enum Event<T> {
    /// This broker leads, according to the metadata log: in a new epoch, with a new ISR, or with changed brokers.
    Lead(Leadership),
    /// Another broker leads, or none, according to the metadata log.
    Follow { epoch: LeaderEpoch, leader: Option<BrokerId> },
    /// Records were appended to the log.
    Appended {
        /// Offset after the last record.
        end: Offset,
    },
    /// Acknowledge `token` once all records before `end` are committed. A duplicate of an idempotent batch waits as well, since
    /// the first one may not be committed yet.
    Await { end: Offset, token: T },
    /// The log is on disk up to `end`, exclusive.
    Synced { end: Offset },
    /// A follower has truncated or replaced the log to match its leader's.
    Truncated {
        /// Log start. Everything before it is committed.
        start: Offset,
        /// Offset after the last record.
        end: Offset,
        /// Offset up to which the log is on disk. For a new log this is its end.
        synced: Offset,
    },
    /// A follower fetches from `end`. So it has the same records as this log before `end` (KIP-320). With
    /// [`Durability::Fsync`] they are also on its disk.
    Fetched {
        follower: BrokerId,
        /// `None` before Fetch version 15 (KIP-903).
        broker_epoch: Option<BrokerEpoch>,
        /// Log start of the follower.
        log_start: Offset,
        /// Log start of this replica.
        own_start: Offset,
        /// Fetch offset.
        end: Offset,
        /// The follower has no disk space for more records.
        is_full: bool,
    },
    /// Result of the proposal with these epochs.
    Decided { epoch: LeaderEpoch, partition_epoch: PartitionEpoch, result: ProposalResult },
    /// Leader only: prepare a hand-over. No more records are appended until another broker leads or `until` has passed.
    /// [`Effect::Drained`] reports that all in-sync replicas have all records.
    Drain {
        /// A repeated event can only extend it.
        until: Mono,
    },
    /// Follower only: offsets in the leader's response to a fetch.
    LeaderOffsets {
        high_watermark: Offset,
        /// Log start of the leader.
        log_start: Offset,
        /// Log start of this replica.
        own_start: Offset,
    },
    /// Follower only: the log diverges from the leader's, according to the response to a fetch (KIP-595).
    Diverged {
        /// The leader's end of the epoch of our last record.
        leader: EpochEnd,
        /// The end of the leader's epoch in this log. `None` if it has no such or earlier epoch.
        own: Option<EpochEnd>,
    },
    /// Follower only: the fetch offset is out of the range of the leader's log.
    OutOfRange {
        /// Log start of the leader.
        start: Offset,
        /// Log end of the leader.
        end: Offset,
    },
    /// The log has records that cannot be read, or has none any more.
    Damaged(bool),
    /// Leader only: a batch was refused because the disk is full.
    OutOfSpace,
    /// The settings have changed.
    Configured(ReplicaSettings),
    /// Due at least twice per `replica.lag.time.max.ms`.
    Tick,
}

/// Range of the records in a log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Extent {
    pub(crate) start: Offset,
    /// Offset after the last record.
    pub(crate) end: Offset,
}

/// Work for the caller.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect<T> {
    /// The high watermark has moved. Consumers may read up to this offset.
    HighWatermark(Offset),
    /// The records that this producer waits for are committed.
    Acknowledge(T),
    /// This broker will not learn whether the records are committed.
    Refuse(T, Refusal),
    /// Request an ISR change from the controller. Then report [`Event::Decided`].
    Propose(Proposal),
    /// Truncate the log to this offset, with its epochs and producer state. Then report [`Event::Truncated`].
    Truncate(Offset),
    /// Delete the whole log and start a new one at this offset. Then report [`Event::Truncated`].
    BeginAt(Offset),
    /// The leader has deleted the records before this offset. This replica may delete them, too.
    LogStart(Offset),
    /// All in-sync replicas have all records, and no more are appended.
    Drained,
    /// The hand-over has timed out. Records may be appended again.
    Resume,
}

/// Reason for which a batch is not appended or not acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("this broker does not lead the partition")]
    NotLeader,
    /// Too few in-sync replicas for `acks=all`. This happens only before an append. After it the high watermark does not advance
    /// below the minimum, and the producer waits until replicas return or its request times out.
    #[error("{in_sync} replicas are in sync, acks=all needs {needed}")]
    NotEnoughReplicas { in_sync: usize, needed: usize },
    /// Too few in-sync replicas have disk space. Records that were appended before may still be committed.
    #[error("{with_space} in-sync replicas have disk space, acks=all needs {needed}")]
    NoSpace { with_space: usize, needed: usize },
    /// A hand-over is in progress. Wait for the next leader or for [`Effect::Resume`].
    #[error("the leadership is being handed over")]
    Draining,
}

/// A rejected event. It has changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidEvent {
    #[error("epoch {received} is older than the current epoch {known}")]
    OldEpoch { received: LeaderEpoch, known: LeaderEpoch },
    #[error("this broker does not lead the partition")]
    NotLeader,
    #[error("this broker leads the partition itself")]
    IsLeader,
    #[error("broker {0} is not a replica of the partition")]
    NotReplica(BrokerId),
    /// The fetch comes from a former process of the broker (KIP-903).
    #[error("broker {follower} fetched with broker epoch {received}, but its epoch is {known}")]
    OldBrokerEpoch { follower: BrokerId, received: BrokerEpoch, known: BrokerEpoch },
    #[error("there is no such pending proposal")]
    NoProposal,
    /// The leader's response has no valid offset.
    #[error("the leader reports the invalid epoch end {0}")]
    NoOffset(Offset),
}
