//! The requests that this broker serves. Each API has a file in the folder of its subject, and a row in the table below. The row names the
//! permission that the client needs: `resources` if the handler checks each resource of the request, `nothing`, or an operation on the
//! cluster.
//!
//! Handlers get only versions that are in the table. They report errors with Kafka's error codes. If a response has no field for an
//! error, the connection is closed, as with Kafka.

mod audit;
mod authorization;
mod call;
mod cluster;
mod connection;
mod controller;
mod forward;
mod groups;
mod isolation;
mod limits;
mod memory;
mod private;
mod records;
mod refusals;
mod sasl;
mod security;
mod service;
mod share;
mod throttling;
mod topics;
mod transactions;

pub use call::Scope;
pub use records::http::HttpProducer;
pub use service::{ClientService, RefusalService};
pub use topics::auto_create::TopicRequests;

use call::{Call, close, serve, serve_on_cluster};
use controller::envelope;
use klamm_metadata::Release;
use klamm_net::{PendingAnswer, Reservation};
use klamm_protocol::{ApiKey, EnvelopeRequest, EnvelopeResponse, ErrorCode, RequestFrame};
use klamm_security::acl::Operation;
use klamm_types::Bytes;
use std::{ops::RangeInclusive, sync::Arc};

macro_rules! serve_allowed {
    ((cluster $operation:ident), ($call:ident, $frame:ident, $reservation:ident), $handler:path) => {
        serve_on_cluster($call, $frame, $reservation, Operation::$operation, $handler)
    };
    (resources, ($call:ident, $frame:ident, $reservation:ident), $handler:path) => {
        serve($call, $frame, $reservation, $handler)
    };
    (nothing, ($call:ident, $frame:ident, $reservation:ident), $handler:path) => {
        serve($call, $frame, $reservation, $handler)
    };
}

macro_rules! cluster_operation {
    ((cluster $operation:ident)) => {
        Some(Operation::$operation)
    };
    (resources) => {
        None
    };
}

/// The function that refuses a forwarded request. Only that of ElectLeaders depends on the version.
macro_rules! error_response {
    (topics::elect_leaders, $version:expr) => {
        topics::elect_leaders::error_response($version)
    };
    ($folder:ident::$file:ident, $version:expr) => {
        $folder::$file::error_response
    };
}

macro_rules! served {
    (
        local { $($local:ident $local_versions:expr, $local_permission:tt => $handler:path;)* }
        forwarded { $($forwarded:ident $forwarded_versions:expr, $forwarded_permission:tt => $folder:ident::$file:ident;)* }
        checked_and_forwarded { $($checked:ident $checked_versions:expr, resources => $checked_folder:ident::$checked_file:ident;)* }
        quorum { $($quorum:ident $quorum_versions:expr => $quorum_handler:path;)* }
    ) => {
        /// The APIs with their versions. [`Scope::served`] selects those of a listener.
        pub const SERVED: &[(ApiKey, RangeInclusive<i16>)] = &[
            (ApiKey::Produce, 3..=13),
            (ApiKey::SaslHandshake, 0..=1),
            (ApiKey::SaslAuthenticate, 0..=2),
            $((ApiKey::$local, $local_versions),)*
            $((ApiKey::$forwarded, $forwarded_versions),)*
            $((ApiKey::$checked, $checked_versions),)*
        ];

        /// The requests that the active controller decides. Other brokers forward them.
        const FORWARDED: &[ApiKey] = &[$(ApiKey::$forwarded,)* $(ApiKey::$checked),*];

        /// The requests between the replicas of the metadata log. Only controller listeners serve them, to clients with the permission
        /// `ClusterAction`.
        pub const QUORUM: &[(ApiKey, RangeInclusive<i16>)] = &[$((ApiKey::$quorum, $quorum_versions)),*];

        /// The permission on the cluster that a forwarded request needs. The active controller checks it.
        fn cluster_permission(key: ApiKey) -> Option<Operation> {
            match key {
                $(ApiKey::$forwarded => cluster_operation!($forwarded_permission),)*
                _ => None,
            }
        }

        fn dispatch(call: Call, frame: &RequestFrame, reservation: Reservation) -> PendingAnswer {
            match call.key {
                ApiKey::Produce => records::produce::start(call, frame, reservation),
                $(ApiKey::$local => serve_allowed!($local_permission, (call, frame, reservation), $handler),)*
                $(ApiKey::$forwarded => {
                    forward::serve(call, frame, reservation, $folder::$file::decide, error_response!($folder::$file, frame.version))
                })*
                // the node that receives these requests checks them first
                $(ApiKey::$checked => serve(call, frame, reservation, $checked_folder::$checked_file::handle),)*
                key => close(format!("the API {} is not served", key.name())),
            }
        }

        fn dispatch_quorum(call: Call, frame: &RequestFrame, reservation: Reservation) -> PendingAnswer {
            match call.key {
                $(ApiKey::$quorum => {
                    serve_on_cluster(call, frame, reservation, Operation::ClusterAction, $quorum_handler)
                })*
                key => close(format!("the API {} is not served", key.name())),
            }
        }

        /// Decides the request in an Envelope.
        async fn decide_embedded(call: Arc<Call>, frame: &RequestFrame) -> Result<Bytes, ErrorCode> {
            let versions = call.scope.versions(call.broker.node.settings.release, call.key);
            match call.key {
                key if !FORWARDED.contains(&key) => Err(ErrorCode::InvalidRequest),
                _ if !versions.is_some_and(|versions| versions.contains(&call.version)) => {
                    Err(ErrorCode::UnsupportedVersion)
                }
                $(ApiKey::$forwarded => envelope::decide(call, frame, $folder::$file::decide, error_response!($folder::$file, frame.version)).await,)*
                $(ApiKey::$checked => {
                    use $checked_folder::$checked_file::{decide, error_response};
                    envelope::decide(call, frame, decide, error_response).await
                })*
                _ => Err(ErrorCode::InvalidRequest),
            }
        }
    };
}

served! {
    local {
        Fetch 4..=18, resources => records::fetch::handle;
        ListOffsets 1..=11, resources => records::list_offsets::handle;
        Metadata 0..=13, resources => topics::metadata::handle;
        DescribeConfigs 1..=4, resources => cluster::describe_configs::handle;
        ListConfigResources 0..=1, (cluster DescribeConfigs) => cluster::list_config_resources::handle;
        InitProducerId 0..=5, resources => transactions::init_producer_id::handle;
        AddPartitionsToTxn 0..=5, resources => transactions::add_partitions_to_txn::handle;
        AddOffsetsToTxn 0..=4, resources => transactions::add_offsets_to_txn::handle;
        EndTxn 0..=5, resources => transactions::end_txn::handle;
        DescribeTransactions 0..=0, resources => transactions::describe_transactions::handle;
        ListTransactions 0..=2, resources => transactions::list_transactions::handle;
        DescribeCluster 0..=2, resources => cluster::describe_cluster::handle;
        DescribeTopicPartitions 0..=0, resources => topics::describe_topic_partitions::handle;
        DescribeLogDirs 1..=5, (cluster Describe) => cluster::describe_log_dirs::handle;
        AlterReplicaLogDirs 1..=2, resources => cluster::alter_replica_log_dirs::handle;
        GetTelemetrySubscriptions 0..=0, nothing => cluster::telemetry::subscriptions;
        PushTelemetry 0..=0, nothing => cluster::telemetry::push;
        ApiVersions 0..=5, nothing => cluster::api_versions::handle;
        DeleteRecords 0..=2, resources => records::delete_records::handle;
        OffsetForLeaderEpoch 2..=4, resources => records::offset_for_leader_epoch::handle;
        OffsetCommit 2..=10, resources => groups::offset_commit::handle;
        TxnOffsetCommit 0..=6, resources => groups::txn_offset_commit::handle;
        OffsetFetch 1..=10, resources => groups::offset_fetch::handle;
        WriteTxnMarkers 1..=2, resources => transactions::write_txn_markers::handle;
        DescribeProducers 0..=0, resources => transactions::describe_producers::handle;
        FindCoordinator 0..=6, resources => groups::find_coordinator::handle;
        JoinGroup 0..=9, resources => groups::join_group::handle;
        Heartbeat 0..=4, resources => groups::heartbeat::handle;
        LeaveGroup 0..=5, resources => groups::leave_group::handle;
        SyncGroup 0..=5, resources => groups::sync_group::handle;
        DescribeGroups 0..=6, resources => groups::describe_groups::handle;
        ListGroups 0..=5, resources => groups::list_groups::handle;
        DeleteGroups 0..=3, resources => groups::delete_groups::handle;
        OffsetDelete 0..=0, resources => groups::offset_delete::handle;
        ConsumerGroupHeartbeat 0..=1, resources => groups::consumer_group_heartbeat::handle;
        ConsumerGroupDescribe 0..=1, resources => groups::consumer_group_describe::handle;
        StreamsGroupHeartbeat 0..=1, resources => groups::streams_group_heartbeat::handle;
        StreamsGroupDescribe 0..=1, resources => groups::streams_group_describe::handle;
        StreamsGroupTopologyDescriptionUpdate 0..=0, resources => groups::streams_topology_description::handle;
        ShareGroupHeartbeat 1..=1, resources => share::membership::heartbeat;
        ShareGroupDescribe 1..=1, resources => share::membership::describe;
        ShareFetch 1..=2, resources => share::fetch::handle;
        ShareAcknowledge 1..=2, resources => share::acknowledge::handle;
        InitializeShareGroupState 0..=0, resources => share::state::handle::<klamm_protocol::InitializeShareGroupStateRequest>;
        ReadShareGroupState 0..=0, resources => share::state::handle::<klamm_protocol::ReadShareGroupStateRequest>;
        WriteShareGroupState 0..=1, resources => share::state::handle::<klamm_protocol::WriteShareGroupStateRequest>;
        DeleteShareGroupState 0..=0, resources => share::state::handle::<klamm_protocol::DeleteShareGroupStateRequest>;
        ReadShareGroupStateSummary 0..=1, resources => share::state::handle::<klamm_protocol::ReadShareGroupStateSummaryRequest>;
        DescribeShareGroupOffsets 0..=1, resources => share::describe_offsets::handle;
        AlterShareGroupOffsets 0..=0, resources => share::change_offsets::alter;
        DeleteShareGroupOffsets 0..=0, resources => share::change_offsets::delete;
        DescribeAcls 1..=3, (cluster Describe) => security::describe_acls::handle;
        DescribeClientQuotas 0..=1, (cluster DescribeConfigs) => security::describe_client_quotas::handle;
        DescribeUserScramCredentials 0..=0, (cluster Describe) => security::describe_user_scram_credentials::handle;
        DescribeDelegationToken 1..=3, resources => security::describe_delegation_token::handle;
        AlterPartition 2..=3, (cluster ClusterAction) => controller::controller_requests::alter_partition;
        AllocateProducerIds 0..=0, (cluster ClusterAction) => controller::controller_requests::allocate_producer_ids;
        AssignReplicasToDirs 0..=0, (cluster ClusterAction) => controller::controller_requests::assign_replicas_to_dirs;
        ControllerRegistration 0..=0, (cluster ClusterAction) => controller::controller_requests::controller_registration;
        Envelope 0..=0, (cluster ClusterAction) => envelope;
        BrokerRegistration 0..=4, (cluster ClusterAction) => controller::controller_requests::broker_registration;
        BrokerHeartbeat 0..=2, (cluster ClusterAction) => controller::controller_requests::broker_heartbeat;
    }
    forwarded {
        CreateTopics 2..=7, resources => topics::create_topics;
        DeleteTopics 1..=6, resources => topics::delete_topics;
        CreatePartitions 0..=3, resources => topics::create_partitions;
        CreateAcls 1..=3, (cluster Alter) => security::create_acls;
        DeleteAcls 1..=3, (cluster Alter) => security::delete_acls;
        AlterClientQuotas 0..=1, (cluster AlterConfigs) => security::alter_client_quotas;
        AlterUserScramCredentials 0..=0, (cluster Alter) => security::alter_user_scram_credentials;
        DescribeQuorum 0..=2, (cluster Describe) => controller::describe_quorum;
        ElectLeaders 0..=2, (cluster Alter) => topics::elect_leaders;
        AlterPartitionReassignments 0..=1, (cluster Alter) => topics::alter_partition_reassignments;
        ListPartitionReassignments 0..=0, (cluster Describe) => topics::list_partition_reassignments;
        UpdateFeatures 0..=2, (cluster Alter) => cluster::update_features;
        UnregisterBroker 0..=0, (cluster Alter) => cluster::unregister_broker;
        UnregisterController 0..=0, (cluster Alter) => cluster::unregister_controller;
        AddRaftVoter 0..=1, (cluster Alter) => controller::add_raft_voter;
        RemoveRaftVoter 0..=0, (cluster Alter) => controller::remove_raft_voter;
    }
    checked_and_forwarded {
        AlterConfigs 0..=2, resources => cluster::alter_configs;
        IncrementalAlterConfigs 0..=1, resources => cluster::incremental_alter_configs;
        CreateDelegationToken 1..=3, resources => security::create_delegation_token;
        RenewDelegationToken 1..=2, resources => security::renew_delegation_token;
        ExpireDelegationToken 1..=2, resources => security::expire_delegation_token;
    }
    quorum {
        Fetch 4..=18 => controller::raft::fetch;
        Vote 0..=2 => controller::raft::vote;
        BeginQuorumEpoch 0..=1 => controller::raft::begin_epoch;
        EndQuorumEpoch 0..=1 => controller::raft::end_epoch;
        FetchSnapshot 0..=1 => controller::raft::fetch_snapshot;
        UpdateRaftVoter 0..=0 => controller::raft::update_voter;
    }
}

async fn envelope(call: Arc<Call>, request: EnvelopeRequest) -> EnvelopeResponse {
    let decided = match envelope::open(&call, request) {
        Ok((embedded, frame)) => decide_embedded(embedded, &frame).await,
        Err(code) => Err(code),
    };
    match decided {
        Ok(data) => EnvelopeResponse { response_data: Some(data), ..Default::default() },
        Err(code) => EnvelopeResponse { error_code: code.code(), ..Default::default() },
    }
}

impl Scope {
    /// The APIs that a listener serves, with their versions.
    pub fn served(self) -> impl Iterator<Item = &'static (ApiKey, RangeInclusive<i16>)> {
        /// Requests of nodes to the active controller. Client listeners do not serve them.
        const CONTROLLERS_ONLY: &[ApiKey] = &[
            ApiKey::AlterPartition,
            ApiKey::AllocateProducerIds,
            ApiKey::AssignReplicasToDirs,
            ApiKey::BrokerHeartbeat,
            ApiKey::BrokerRegistration,
            ApiKey::ControllerRegistration,
            ApiKey::Envelope,
        ];
        const BOTH: &[ApiKey] = &[
            ApiKey::ApiVersions,
            ApiKey::DescribeAcls,
            ApiKey::DescribeCluster,
            ApiKey::DescribeConfigs,
            ApiKey::SaslHandshake,
            ApiKey::SaslAuthenticate,
        ];
        let shared = SERVED.iter().filter(move |(key, _)| match self {
            Scope::Broker => !CONTROLLERS_ONLY.contains(key),
            Scope::Controller => [CONTROLLERS_ONLY, BOTH, FORWARDED].iter().any(|keys| keys.contains(key)),
        });
        shared.chain(QUORUM.iter().filter(move |_| self == Scope::Controller))
    }

    /// The APIs that a listener of a `release` serves, with their versions.
    pub fn served_by(
        self,
        release: &Release,
    ) -> impl Iterator<Item = (ApiKey, RangeInclusive<i16>)> + use<'_> {
        self.served().map(|(key, versions)| (*key, release.limit(*key, versions)))
    }

    fn versions(self, release: &Release, key: ApiKey) -> Option<RangeInclusive<i16>> {
        self.served().find(|(served, _)| *served == key).map(|(_, versions)| release.limit(key, versions))
    }
}

fn serves_quorum(key: ApiKey) -> bool {
    QUORUM.iter().any(|(served, _)| *served == key)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Kafka's tools read what they change, also with `--bootstrap-controller` (KIP-919).
    #[test]
    fn controllers_describe_acls_and_settings() {
        for key in [ApiKey::DescribeAcls, ApiKey::DescribeConfigs] {
            assert!(Scope::Controller.served().any(|(served, _)| *served == key), "{key:?}");
        }
    }
}
