//! Requests about the cluster, its settings and its users.

use super::{Answer, DONE, Need, Rows, TOPIC, on_cluster, topic};
use klamm_protocol::{
    AddRaftVoterRequest, AlterClientQuotasRequest, AlterConfigsRequest, AlterReplicaLogDirsRequest,
    AlterUserScramCredentialsRequest, ApiVersionsRequest, CreateAclsRequest, DeleteAclsRequest,
    DescribeAclsRequest, DescribeClientQuotasRequest, DescribeClusterRequest, DescribeConfigsRequest,
    DescribeLogDirsRequest, DescribeQuorumRequest, DescribeUserScramCredentialsRequest, ErrorCode,
    GetTelemetrySubscriptionsRequest, IncrementalAlterConfigsRequest, ListConfigResourcesRequest,
    PushTelemetryRequest, RemoveRaftVoterRequest, UnregisterBrokerRequest, UnregisterControllerRequest,
    UpdateFeaturesRequest,
    alter_client_quotas_request::{EntityData, EntryData, OpData},
    alter_configs_request,
    alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic},
    alter_user_scram_credentials_request::ScramCredentialDeletion,
    create_acls_request::AclCreation,
    delete_acls_request::DeleteAclsFilter,
    describe_configs_request::DescribeConfigsResource,
    describe_quorum_request::{PartitionData, TopicData},
    incremental_alter_configs_request,
};
use klamm_security::acl::Operation::{self, Alter, AlterConfigs, Describe, DescribeConfigs};

const ANY: i8 = 1;

/// Kafka's numbers for the resources with settings.
const TOPICS: i8 = 2;
const BROKERS: i8 = 4;
const LOGGERS: i8 = 8;
const CLIENT_METRICS: i8 = 16;

/// Type and name of a resource, and the permission that it needs.
type ResourceNeed = (i8, &'static str, fn(Operation) -> Need);

/// Resources with settings, and the permissions for them.
const RESOURCES: [ResourceNeed; 4] = [
    (TOPICS, TOPIC, topic),
    (BROKERS, "", on_cluster),
    (BROKERS, "3", on_cluster),
    (CLIENT_METRICS, "all", on_cluster),
];

pub async fn check(rows: &mut Rows) {
    describe(rows).await;
    settings(rows).await;
    nodes(rows).await;
    acls(rows).await;
    users(rows).await;
}

async fn describe(rows: &mut Rows) {
    let client = ApiVersionsRequest {
        client_software_name: "test".into(),
        client_software_version: "1".into(),
        ..Default::default()
    };
    rows.check(|_| client.clone(), &[], DONE).await;
    // the client sees the operations that it may perform, which is Describe alone
    let cluster =
        DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
    let operations = Answer::Contains("cluster_authorized_operations: 256");
    rows.check(|_| cluster.clone(), &[&[on_cluster(Describe)]], operations).await;
    let directories = DescribeLogDirsRequest { topics: None };
    rows.check(|_| directories.clone(), &[&[on_cluster(Describe)]], DONE).await;
    let topics = vec![AlterReplicaLogDirTopic { name: TOPIC.into(), partitions: vec![0] }];
    let moves =
        AlterReplicaLogDirsRequest { dirs: vec![AlterReplicaLogDir { path: "/none".into(), topics }] };
    rows.check(|_| moves.clone(), &[&[on_cluster(Alter)]], Answer::Code(ErrorCode::LogDirNotFound)).await;
    rows.check(|_| GetTelemetrySubscriptionsRequest::default(), &[], DONE).await;
    rows.check(|_| PushTelemetryRequest::default(), &[], Answer::Code(ErrorCode::InvalidRequest)).await;
    let loggers = incremental_alter_configs_request::AlterConfigsResource {
        resource_type: LOGGERS,
        resource_name: "3".into(),
        configs: Vec::new(),
    };
    let levels = IncrementalAlterConfigsRequest { resources: vec![loggers], validate_only: false };
    rows.check(|_| levels.clone(), &[&[on_cluster(AlterConfigs)]], DONE).await;
}

async fn settings(rows: &mut Rows) {
    for (kind, name, on_resource) in RESOURCES {
        let one = DescribeConfigsResource {
            resource_type: kind,
            resource_name: name.into(),
            configuration_keys: None,
        };
        let describe = DescribeConfigsRequest { resources: vec![one], ..Default::default() };
        rows.check(|_| describe.clone(), &[&[on_resource(DescribeConfigs)]], DONE).await;

        let nothing = incremental_alter_configs_request::AlterConfigsResource {
            resource_type: kind,
            resource_name: name.into(),
            configs: Vec::new(),
        };
        let change = IncrementalAlterConfigsRequest { resources: vec![nothing], validate_only: true };
        rows.check(|_| change.clone(), &[&[on_resource(AlterConfigs)]], DONE).await;

        let nothing = alter_configs_request::AlterConfigsResource {
            resource_type: kind,
            resource_name: name.into(),
            configs: Vec::new(),
        };
        let replace = AlterConfigsRequest { resources: vec![nothing], validate_only: true };
        // the settings of all brokers must contain min.insync.replicas
        let answer = if name.is_empty() { Answer::Code(ErrorCode::InvalidConfig) } else { DONE };
        rows.check(|_| replace.clone(), &[&[on_resource(AlterConfigs)]], answer).await;
    }
    let list = ListConfigResourcesRequest::default();
    rows.check(|_| list.clone(), &[&[on_cluster(DescribeConfigs)]], DONE).await;
}

async fn nodes(rows: &mut Rows) {
    let partitions = vec![PartitionData { partition_index: 0 }];
    let quorum = DescribeQuorumRequest {
        topics: vec![TopicData { topic_name: "__cluster_metadata".into(), partitions }],
    };
    rows.check(|_| quorum.clone(), &[&[on_cluster(Describe)]], DONE).await;
    let features = UpdateFeaturesRequest { validate_only: true, ..Default::default() };
    rows.check(|_| features.clone(), &[&[on_cluster(Alter)]], DONE).await;
    // the other requests name a node that does not exist
    let unregister = UnregisterBrokerRequest { broker_id: 99 };
    let unknown = Answer::Code(ErrorCode::BrokerIdNotRegistered);
    rows.check(|_| unregister.clone(), &[&[on_cluster(Alter)]], unknown).await;
    let unregister = UnregisterControllerRequest { controller_id: 99 };
    let unknown = Answer::Code(ErrorCode::ControllerIdNotRegistered);
    rows.check(|_| unregister.clone(), &[&[on_cluster(Alter)]], unknown).await;
    let add = AddRaftVoterRequest { voter_id: 99, timeout_ms: 1000, ..Default::default() };
    let without_listener = Answer::Code(ErrorCode::InvalidRequest);
    rows.check(|_| add.clone(), &[&[on_cluster(Alter)]], without_listener).await;
    let remove = RemoveRaftVoterRequest { voter_id: 99, ..Default::default() };
    let unknown = Answer::Code(ErrorCode::VoterNotFound);
    rows.check(|_| remove.clone(), &[&[on_cluster(Alter)]], unknown).await;
}

async fn acls(rows: &mut Rows) {
    let describe = DescribeAclsRequest {
        resource_type_filter: ANY,
        pattern_type_filter: ANY,
        operation: ANY,
        permission_type: ANY,
        ..Default::default()
    };
    rows.check(|_| describe.clone(), &[&[on_cluster(Describe)]], DONE).await;
    let creation = AclCreation {
        resource_type: 2,
        resource_name: "a".into(),
        resource_pattern_type: 3,
        principal: "User:bob".into(),
        host: "*".into(),
        operation: 3,
        permission_type: 3,
    };
    let create = CreateAclsRequest { creations: vec![creation] };
    rows.check(|_| create.clone(), &[&[on_cluster(Alter)]], DONE).await;
    let of_bob = DeleteAclsFilter {
        resource_type_filter: ANY,
        pattern_type_filter: ANY,
        principal_filter: Some("User:bob".into()),
        operation: ANY,
        permission_type: ANY,
        ..Default::default()
    };
    let delete = DeleteAclsRequest { filters: vec![of_bob] };
    rows.check(|_| delete.clone(), &[&[on_cluster(Alter)]], DONE).await;
}

async fn users(rows: &mut Rows) {
    let describe = DescribeUserScramCredentialsRequest { users: None };
    rows.check(|_| describe.clone(), &[&[on_cluster(Describe)]], DONE).await;
    let deletion = ScramCredentialDeletion { name: "nobody".into(), mechanism: 1 };
    let delete = AlterUserScramCredentialsRequest { deletions: vec![deletion], ..Default::default() };
    let unknown = Answer::Code(ErrorCode::ResourceNotFound);
    rows.check(|_| delete.clone(), &[&[on_cluster(Alter)]], unknown).await;

    let quotas = DescribeClientQuotasRequest::default();
    rows.check(|_| quotas.clone(), &[&[on_cluster(DescribeConfigs)]], DONE).await;
    let limit = EntryData {
        entity: vec![EntityData { entity_type: "user".into(), entity_name: Some("bob".into()) }],
        ops: vec![OpData { key: "producer_byte_rate".into(), value: 1000.0, remove: false }],
    };
    let change = AlterClientQuotasRequest { entries: vec![limit], validate_only: true };
    rows.check(|_| change.clone(), &[&[on_cluster(AlterConfigs)]], DONE).await;
}
