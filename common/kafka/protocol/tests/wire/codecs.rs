//! Our codec as a table of all messages.

use klamm_protocol::{self as ours, Message};
use klamm_types::Bytes;

/// Codec of one message.
pub struct Codec {
    pub name: &'static str,
    /// Decodes a message that must fill the bytes, and encodes it. Returns the encoded bytes and the `Debug` text.
    pub round_trip: fn(Bytes, i16) -> Result<(Bytes, String), String>,
    /// Returns true if the bytes can be decoded.
    pub read: fn(Bytes, i16) -> bool,
}

fn round_trip<M: Message>(bytes: Bytes, version: i16) -> Result<(Bytes, String), String> {
    let message = M::from_bytes(bytes, version).map_err(|error| error.to_string())?;
    let written = message.to_bytes(version).map_err(|error| error.to_string())?;
    let size = message.encoded_size(version).map_err(|error| error.to_string())?;
    assert_eq!(size.total, written.len(), "encoded_size is correct");
    let back = M::from_bytes(written.clone(), version).map_err(|error| error.to_string())?;
    let print = format!("{message:?}");
    assert_eq!(print, format!("{back:?}"), "the encoded message has the same value");
    Ok((written, print))
}

macro_rules! codecs {
    ($($name:ident),* $(,)?) => {
        pub const CODECS: &[Codec] = &[$(Codec {
            name: stringify!($name),
            round_trip: round_trip::<ours::$name>,
            read: |bytes, version| ours::$name::from_bytes(bytes, version).is_ok(),
        }),*];
    };
}

codecs! {
    AbortTransactionRecord, AccessControlEntryRecord, AddOffsetsToTxnRequest, AddOffsetsToTxnResponse,
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddRaftVoterRequest, AddRaftVoterResponse,
    AllocateProducerIdsRequest, AllocateProducerIdsResponse, AlterClientQuotasRequest,
    AlterClientQuotasResponse, AlterConfigsRequest, AlterConfigsResponse,
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, AlterPartitionRequest,
    AlterPartitionResponse, AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse,
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse, ApiVersionsRequest, ApiVersionsResponse, AssignReplicasToDirsRequest,
    AssignReplicasToDirsResponse, BeginQuorumEpochRequest, BeginQuorumEpochResponse, BeginTransactionRecord,
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationChangeRecord,
    BrokerRegistrationRequest, BrokerRegistrationResponse, ClearElrRecord, ClientQuotaRecord, ConfigRecord,
    ConsumerGroupCurrentMemberAssignmentKey, ConsumerGroupCurrentMemberAssignmentValue,
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse, ConsumerGroupMemberMetadataKey, ConsumerGroupMemberMetadataValue,
    ConsumerGroupMetadataKey, ConsumerGroupMetadataValue, ConsumerGroupPartitionMetadataKey,
    ConsumerGroupPartitionMetadataValue, ConsumerGroupRegularExpressionKey,
    ConsumerGroupRegularExpressionValue, ConsumerGroupTargetAssignmentMemberKey,
    ConsumerGroupTargetAssignmentMemberValue, ConsumerGroupTargetAssignmentMetadataKey,
    ConsumerGroupTargetAssignmentMetadataValue, ConsumerProtocolAssignment, ConsumerProtocolSubscription,
    ControllerRegistrationRequest, ControllerRegistrationResponse, CreateAclsRequest, CreateAclsResponse,
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, CreatePartitionsRequest,
    CreatePartitionsResponse, CreateTopicsRequest, CreateTopicsResponse, DefaultPrincipalData,
    DelegationTokenRecord, DeleteAclsRequest, DeleteAclsResponse, DeleteGroupsRequest, DeleteGroupsResponse,
    DeleteRecordsRequest, DeleteRecordsResponse, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse, DeleteShareGroupStateRequest, DeleteShareGroupStateResponse,
    DeleteTopicsRequest, DeleteTopicsResponse, DescribeAclsRequest, DescribeAclsResponse,
    DescribeClientQuotasRequest, DescribeClientQuotasResponse, DescribeClusterRequest,
    DescribeClusterResponse, DescribeConfigsRequest, DescribeConfigsResponse,
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, DescribeGroupsRequest,
    DescribeGroupsResponse, DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeProducersRequest,
    DescribeProducersResponse, DescribeQuorumRequest, DescribeQuorumResponse,
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse, DescribeTopicPartitionsRequest,
    DescribeTopicPartitionsResponse, DescribeTransactionsRequest, DescribeTransactionsResponse,
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse, ElectLeadersRequest,
    ElectLeadersResponse, EndQuorumEpochRequest, EndQuorumEpochResponse, EndTransactionRecord,
    EndTxnRequest, EndTxnResponse, EnvelopeRequest, EnvelopeResponse, ExpireDelegationTokenRequest,
    ExpireDelegationTokenResponse, FeatureLevelRecord, FenceBrokerRecord, FetchRequest, FetchResponse,
    FetchSnapshotRequest, FetchSnapshotResponse, FindCoordinatorRequest, FindCoordinatorResponse,
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse, GroupMetadataKey,
    GroupMetadataValue, HeartbeatRequest, HeartbeatResponse, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse, InitProducerIdRequest, InitProducerIdResponse,
    InitializeShareGroupStateRequest, InitializeShareGroupStateResponse, JoinGroupRequest,
    JoinGroupResponse, KRaftVersionRecord, LeaderChangeMessage, LeaveGroupRequest, LeaveGroupResponse,
    ListConfigResourcesRequest, ListConfigResourcesResponse, ListGroupsRequest, ListGroupsResponse,
    ListOffsetsRequest, ListOffsetsResponse, ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsResponse, ListTransactionsRequest, ListTransactionsResponse, MetadataRequest,
    MetadataResponse, NoOpRecord, OffsetCommitKey, OffsetCommitRequest, OffsetCommitResponse,
    OffsetCommitValue, OffsetDeleteRequest, OffsetDeleteResponse, OffsetFetchRequest, OffsetFetchResponse,
    OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, PartitionChangeRecord, PartitionRecord,
    ProduceRequest, ProduceResponse, ProducerIdsRecord, PushTelemetryRequest, PushTelemetryResponse,
    QuorumStateData, ReadShareGroupStateRequest, ReadShareGroupStateResponse,
    ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse, RegisterBrokerRecord,
    RegisterControllerRecord, RemoveAccessControlEntryRecord, RemoveDelegationTokenRecord,
    RemoveRaftVoterRequest, RemoveRaftVoterResponse, RemoveTopicRecord, RemoveUserScramCredentialRecord,
    RenewDelegationTokenRequest, RenewDelegationTokenResponse, RequestHeader, ResponseHeader,
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
    ShareAcknowledgeRequest, ShareAcknowledgeResponse, ShareFetchRequest, ShareFetchResponse,
    ShareGroupCurrentMemberAssignmentKey, ShareGroupCurrentMemberAssignmentValue, ShareGroupDescribeRequest,
    ShareGroupDescribeResponse, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
    ShareGroupMemberMetadataKey, ShareGroupMemberMetadataValue, ShareGroupMetadataKey,
    ShareGroupMetadataValue, ShareGroupStatePartitionMetadataKey, ShareGroupStatePartitionMetadataValue,
    ShareGroupTargetAssignmentMemberKey, ShareGroupTargetAssignmentMemberValue,
    ShareGroupTargetAssignmentMetadataKey, ShareGroupTargetAssignmentMetadataValue, ShareSnapshotKey,
    ShareSnapshotValue, ShareUpdateKey, ShareUpdateValue, SnapshotFooterRecord, SnapshotHeaderRecord,
    StreamsGroupCurrentMemberAssignmentKey, StreamsGroupCurrentMemberAssignmentValue,
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse, StreamsGroupMemberMetadataKey, StreamsGroupMemberMetadataValue,
    StreamsGroupMetadataKey, StreamsGroupMetadataValue, StreamsGroupTargetAssignmentMemberKey,
    StreamsGroupTargetAssignmentMemberValue, StreamsGroupTargetAssignmentMetadataKey,
    StreamsGroupTargetAssignmentMetadataValue, StreamsGroupTopologyDescriptionUpdateRequest,
    StreamsGroupTopologyDescriptionUpdateResponse, StreamsGroupTopologyKey, StreamsGroupTopologyValue,
    SyncGroupRequest, SyncGroupResponse, TopicRecord, TransactionLogKey, TransactionLogValue,
    TxnOffsetCommitRequest, TxnOffsetCommitResponse, UnfenceBrokerRecord, UnregisterBrokerRecord,
    UnregisterBrokerRequest, UnregisterBrokerResponse, UnregisterControllerRecord, UnregisterControllerRequest,
    UnregisterControllerResponse, UpdateFeaturesRequest,
    UpdateFeaturesResponse, UpdateRaftVoterRequest, UpdateRaftVoterResponse, UserScramCredentialRecord,
    VoteRequest, VoteResponse, VotersRecord, WriteShareGroupStateRequest, WriteShareGroupStateResponse,
    WriteTxnMarkersRequest, WriteTxnMarkersResponse, ZkMigrationStateRecord,
}
