//! Events that a coordinator handles, and the effects that it returns.

use crate::{
    consumer::ConsumerHeartbeat, coordinator::GroupCoordinator, modern::Cluster, offsets::CommittedOffset,
};
use klamm_protocol::{
    ConsumerGroupHeartbeatResponse, ErrorCode, consumer_group_describe_response,
    describe_groups_response::DescribedGroup, heartbeat_request::HeartbeatRequest,
    join_group_request::JoinGroupRequest, join_group_response::JoinGroupResponse,
    leave_group_request::LeaveGroupRequest, leave_group_response::LeaveGroupResponse,
    list_groups_response::ListedGroup, offset_commit_request::OffsetCommitRequest,
    offset_commit_response::OffsetCommitResponse, offset_delete_request::OffsetDeleteRequest,
    offset_delete_response::OffsetDeleteResponse, offset_fetch_request::OffsetFetchRequestGroup,
    offset_fetch_response::OffsetFetchResponseGroup, sync_group_request::SyncGroupRequest,
    sync_group_response::SyncGroupResponse,
};
use klamm_types::{Bytes, Offset, Str, TopicIdPartition, Uuid};
use std::{collections::BTreeMap, sync::Arc};

pub use klamm_coordinator::{AppendId, Caller, LogRecord, Transaction};

pub type Event = klamm_coordinator::Event<GroupCoordinator>;
pub type Effect = klamm_coordinator::Effect<GroupCoordinator>;

/// News from the broker.
#[derive(Clone, Debug)]
pub enum Notice {
    /// Topics or settings have changed.
    Cluster(Arc<dyn Cluster>),
    /// Topics were deleted. Their offsets are deleted, too.
    TopicsDeleted(Vec<Str>),
    /// The logs in which empty groups have offsets begin here or later.
    LogStarts(Arc<LogStarts>),
}

pub type LogStarts = BTreeMap<TopicIdPartition, Offset>;

/// Header data of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Context {
    pub api_version: i16,
    pub client_id: Str,
    /// Address of the client in Kafka's format: `/10.0.0.7`.
    pub client_host: Str,
}

/// A request about one group, or about all groups of the partition.
#[derive(Clone, Debug, PartialEq)]
pub enum Request {
    /// The id is random and becomes part of the id of a new member.
    Join(JoinGroupRequest, Uuid),
    Sync(SyncGroupRequest),
    Heartbeat(HeartbeatRequest),
    Leave(LeaveGroupRequest),
    Describe(Str),
    /// Lists the groups with these states and types. An empty filter matches all groups. The case is ignored.
    List {
        /// Such as `Stable` or `Empty`.
        states: Vec<Str>,
        /// Such as `classic`.
        types: Vec<Str>,
    },
    Delete(Str),
    /// All topics must have names, also those that the client identified by id (KIP-848, version 10).
    CommitOffsets(OffsetCommitRequest),
    /// A TxnOffsetCommit as an OffsetCommit, and with the response of one.
    CommitInTransaction(OffsetCommitRequest, Transaction),
    /// All topics must have names, also those that the client identified by id.
    FetchOffsets {
        /// Without topics the response contains all offsets of the group.
        group: OffsetFetchRequestGroup,
        /// Wait for the commits in progress, and fail for offsets of open transactions (KIP-447).
        require_stable: bool,
    },
    DeleteOffsets(OffsetDeleteRequest),
    /// About the share group with this id.
    Share(Str, crate::ShareRequest),
    ConsumerHeartbeat(ConsumerHeartbeat),
    DescribeConsumer(Str),
    StreamsHeartbeat(klamm_protocol::StreamsGroupHeartbeatRequest),
    DescribeStreams(Str),
    /// From the broker itself, for all groups of the partition.
    RestoreOffsets(Arc<crate::SavedOffsets>),
    /// From the broker of a standby.
    CopyOffsets(crate::SourceOffsets),
    /// From the broker of a cluster that rejoins, for all groups of the partition and these topics.
    DropOwnOffsets(Arc<std::collections::BTreeSet<Str>>),
}

/// The response to the [`Request`] of the same name.
#[derive(Clone, Debug, PartialEq)]
pub enum Response {
    Join(JoinGroupResponse),
    Sync(SyncGroupResponse),
    Heartbeat(ErrorCode),
    /// In the format of version 3 and later, with an error for each member.
    Leave(LeaveGroupResponse),
    /// An unknown group is `Dead`, and an error since version 6.
    Describe(DescribedGroup),
    List(Result<Vec<ListedGroup>, ErrorCode>),
    Delete(ErrorCode),
    CommitOffsets(OffsetCommitResponse),
    FetchOffsets(OffsetFetchResponseGroup),
    DeleteOffsets(OffsetDeleteResponse),
    Share(crate::ShareResponse),
    ConsumerHeartbeat(ConsumerGroupHeartbeatResponse),
    DescribeConsumer(consumer_group_describe_response::DescribedGroup),
    StreamsHeartbeat(crate::StreamsHeartbeatAnswer),
    DescribeStreams(klamm_protocol::streams_group_describe_response::DescribedGroup),
    RestoreOffsets(crate::UnrestoredGroups),
    CopyOffsets(crate::CopyResponse),
    DropOwnOffsets(crate::OwnOffsets),
}

/// Comparable state of a group, for tests and for the invariants of the simulation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupView {
    /// Kafka's name of the state.
    pub state: &'static str,
    pub generation: i32,
    /// Such as `consumer` or `connect`.
    pub protocol_type: Option<Str>,
    pub protocol: Option<Str>,
    /// Member id of the leader.
    pub leader: Option<Str>,
    /// Member id, instance id and assignment of the members of a classic group.
    pub members: Vec<(Str, Option<Str>, Bytes)>,
    /// Topic, partition, committed offset.
    pub offsets: Vec<(Str, i32, CommittedOffset)>,
    /// No append is in progress, and the log contains the present membership.
    pub settled: bool,
}
