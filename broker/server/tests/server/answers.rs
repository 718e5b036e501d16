//! Responses to requests that clients rarely send, as Apache Kafka 4.3.1 gives them.

use crate::raw::Broker;
use klamm_protocol::{
    AlterConfigsRequest, ApiKey, DeleteRecordsRequest, ErrorCode, FetchRequest, FindCoordinatorRequest,
    InitProducerIdRequest, LeaveGroupRequest, ListOffsetsRequest, MetadataRequest, OffsetDeleteRequest,
    ProduceRequest,
    alter_configs_request::{AlterConfigsResource, AlterableConfig},
    delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
    fetch_request::{FetchPartition, FetchTopic},
    leave_group_request::MemberIdentity,
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    metadata_request::MetadataRequestTopic,
    produce_request::{PartitionProduceData, TopicProduceData},
};
use klamm_records::Compression;
use klamm_sdk::{ConfigResource, NewTopic, Record};
use klamm_types::{BrokerId, PartitionIndex, TopicId, Uuid, Wall};
use std::{collections::BTreeMap, time::Duration};

fn code(number: i16) -> ErrorCode {
    ErrorCode::from_code(number).expect("it is known")
}

/// Creates a topic with one partition and a setting.
async fn create(broker: &Broker, name: &str, setting: Option<(&str, &str)>) -> TopicId {
    let config: BTreeMap<_, _> =
        setting.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
    let topic = NewTopic { name: name.into(), partitions: 1, replicas: 1, config };
    broker.client().create_topic(&topic).await.expect("the name is unused")
}

/// Returns the error code and the number of partitions in the metadata of a topic.
async fn metadata(broker: &Broker, name: &str) -> (ErrorCode, usize) {
    let topic = MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
    let request =
        MetadataRequest { topics: Some(vec![topic]), allow_auto_topic_creation: true, ..Default::default() };
    let response = broker.client().ask(&request).await.expect("the broker responds");
    (code(response.topics[0].error_code), response.topics[0].partitions.len())
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_topics_are_created_if_the_settings_allow_it() {
    let unknown = (ErrorCode::UnknownTopicOrPartition, 0);
    let broker =
        Broker::start("auto-create", &[("num.partitions", "4"), ("default.replication.factor", "1")]).await;
    assert_eq!(metadata(&broker, "a").await, (ErrorCode::None, 4));
    assert_eq!(metadata(&broker, "a b").await, (ErrorCode::InvalidTopicException, 0));
    assert_eq!(metadata(&broker, "__cluster_metadata").await, unknown);
    assert_eq!(metadata(&broker, "__transaction_state").await, (ErrorCode::None, 50));
    broker.stop().await;
    let broker = Broker::start("too-many-replicas", &[("default.replication.factor", "3")]).await;
    assert_eq!(metadata(&broker, "a").await, unknown, "the reason would end a consumer");
    broker.stop().await;
    let broker = Broker::start("no-auto-create", &[("auto.create.topics.enable", "false")]).await;
    for name in ["a", "__consumer_offsets", "__transaction_state", "__share_group_state"] {
        assert_eq!(metadata(&broker, name).await, unknown, "{name}");
    }
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn written_batches_never_time_out() {
    let broker = Broker::start("no-timeout", &[]).await;
    let topic = create(&broker, "t", None).await.0;
    for (offset, acks) in [(0, 1), (1, -1)] {
        // a batch without a transaction in a request with a transactional.id is appended
        let batch = Record::batch(&[Record::default()], Wall(0), Compression::None);
        let records = Some(batch.bytes().clone().into());
        let partition_data = vec![PartitionProduceData { index: 0, records }];
        let request = ProduceRequest {
            transactional_id: Some("tx".into()),
            acks,
            timeout_ms: 0,
            topic_data: vec![TopicProduceData { topic_id: topic, partition_data, ..Default::default() }],
        };
        let response = broker.client().ask(&request).await.expect("the broker responds");
        let partition = &response.responses[0].partition_responses[0];
        assert_eq!(
            (code(partition.error_code), partition.base_offset),
            (ErrorCode::None, offset),
            "acks={acks}"
        );
    }
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn records_are_deleted_unless_the_topic_is_only_compacted() {
    let broker = Broker::start("delete-records", &[]).await;
    for (name, policy, expected) in [
        ("none", "", ErrorCode::None),
        ("delete", "delete", ErrorCode::None),
        ("both", "compact,delete", ErrorCode::None),
        ("compact", "compact", ErrorCode::PolicyViolation),
    ] {
        create(&broker, name, Some(("cleanup.policy", policy))).await;
        let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: -1 }];
        let topics = vec![DeleteRecordsTopic { name: name.into(), partitions }];
        let request = DeleteRecordsRequest { topics, timeout_ms: 10_000 };
        let response = broker.client().ask(&request).await.expect("the broker responds");
        assert_eq!(code(response.topics[0].partitions[0].error_code), expected, "cleanup.policy={policy}");
    }
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn offsets_are_not_listed_for_repeated_partitions() {
    let broker = Broker::start("list-offsets", &[]).await;
    create(&broker, "t", None).await;
    let latest = ListOffsetsPartition { timestamp: -1, current_leader_epoch: -1, ..Default::default() };
    let check = async |replica_id: i32, timestamps: &[i64], expected: &[ErrorCode]| {
        let partitions: Vec<_> = timestamps
            .iter()
            .map(|timestamp| ListOffsetsPartition { timestamp: *timestamp, ..latest.clone() })
            .collect();
        let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
        let request = ListOffsetsRequest { replica_id, topics, ..Default::default() };
        let response = broker.client().ask(&request).await.expect("the broker responds");
        let codes: Vec<_> = response.topics[0].partitions.iter().map(|one| code(one.error_code)).collect();
        assert_eq!(codes, expected, "replica id {replica_id}, {timestamps:?}");
    };
    check(-1, &[-1], &[ErrorCode::None]).await;
    check(-2, &[-1], &[ErrorCode::None]).await;
    check(-1, &[-1, -2], &[ErrorCode::InvalidRequest; 2]).await;
    check(-1, &[-7], &[ErrorCode::UnsupportedVersion]).await;
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn members_of_an_unknown_group_are_refused_one_by_one() {
    let broker = Broker::start("leave", &[]).await;
    let client = broker.client();
    let find = FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() };
    client.ask(&find).await.expect("the broker responds"); // creates __consumer_offsets
    let members = ["a", "b"].map(|id| MemberIdentity { member_id: id.into(), ..Default::default() }).to_vec();
    let request = LeaveGroupRequest { group_id: "g".into(), members, ..Default::default() };
    let response = loop {
        let response = client.ask(&request).await.expect("the broker responds");
        if code(response.error_code) != ErrorCode::CoordinatorLoadInProgress {
            break response;
        }
    };
    let codes: Vec<_> = response.members.iter().map(|one| code(one.error_code)).collect();
    assert_eq!((code(response.error_code), codes), (ErrorCode::None, vec![ErrorCode::UnknownMemberId; 2]));
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_names_and_ids_get_the_answers_of_kafka() {
    let broker = Broker::start("missing-names", &[]).await;
    let client = broker.client();
    let response = client.ask(&OffsetDeleteRequest::default()).await.expect("the broker responds");
    assert_eq!(code(response.error_code), ErrorCode::InvalidGroupId);
    let half = InitProducerIdRequest { producer_id: 5, ..Default::default() };
    let response = client.ask(&half).await.expect("the broker responds");
    assert_eq!(code(response.error_code), ErrorCode::InvalidRequest, "an id has an epoch");
    let check = async |requested: MetadataRequestTopic, operations: i32| {
        let request = MetadataRequest {
            topics: Some(vec![requested]),
            include_topic_authorized_operations: true,
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        let response = broker.client().ask(&request).await.expect("the broker responds");
        assert_eq!(response.topics[0].topic_authorized_operations, operations, "{request:?}");
    };
    check(MetadataRequestTopic { name: Some("a".into()), ..Default::default() }, 3576).await;
    let by_id = MetadataRequestTopic { topic_id: Uuid([1; 16]), ..Default::default() };
    check(by_id.clone(), i32::MIN).await;
    let early = MetadataRequest {
        topics: Some(vec![MetadataRequestTopic { name: Some("a".into()), ..by_id }]),
        ..Default::default()
    };
    let response = client.ask_broker_with_max_version(BrokerId(3), &early, 11, Duration::ZERO).await;
    let response = response.expect("the broker responds");
    assert_eq!(code(response.topics[0].error_code), ErrorCode::InvalidRequest, "version 12 finds ids");
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn followers_on_a_client_listener_need_an_explicit_permission() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let refused = ErrorCode::TopicAuthorizationFailed;
    for (more, expected) in [
        (vec![], refused),
        (vec![("klamm.replica.listener.names", "brokers")], refused),
        (vec![("klamm.replica.listener.names", "brokers,plaintext")], ErrorCode::None),
        (vec![authorizer, ("allow.everyone.if.no.acl.found", "true")], refused),
        (vec![authorizer, ("super.users", "User:ANONYMOUS")], ErrorCode::None),
    ] {
        let listeners = [
            ("listeners", "PLAINTEXT://127.0.0.1:0,BROKERS://127.0.0.1:0"),
            ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT"),
            ("inter.broker.listener.name", "BROKERS"),
        ];
        let broker = Broker::start("followers", &[&listeners[..], &more].concat()).await;
        create(&broker, "t", None).await;
        let latest = ListOffsetsPartition { timestamp: -1, current_leader_epoch: -1, ..Default::default() };
        let topics = vec![ListOffsetsTopic { name: "t".into(), partitions: vec![latest] }];
        let request = ListOffsetsRequest { replica_id: 7, topics, ..Default::default() };
        let response = broker.client().ask(&request).await.expect("the broker responds");
        assert_eq!(code(response.topics[0].partitions[0].error_code), expected, "{more:?}");
        broker.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_settings_and_those_of_other_brokers_are_refused() {
    const BROKER: i8 = 4;
    let broker = Broker::start("alter-configs", &[]).await;
    let setting = AlterableConfig { name: "log.retention.ms".into(), value: Some("60000".into()) };
    for (id, count, expected) in
        [("3", 1, ErrorCode::None), ("3", 2, ErrorCode::InvalidRequest), ("4", 1, ErrorCode::InvalidRequest)]
    {
        let configs = vec![setting.clone(); count];
        let resources =
            vec![AlterConfigsResource { resource_type: BROKER, resource_name: id.into(), configs }];
        let request = AlterConfigsRequest { resources, validate_only: false };
        let response = broker.client().ask(&request).await.expect("the broker responds");
        assert_eq!(code(response.responses[0].error_code), expected, "broker {id}, {count} times");
    }
    broker.stop().await;
}

/// Kafka differs: docs/reference/beside-kafka.md.
#[tokio::test(flavor = "multi_thread")]
async fn both_batches_of_a_repeated_partition_are_appended() {
    let broker = Broker::start("produce-twice", &[]).await;
    let topic_id = create(&broker, "t", None).await.0;
    let batch = Record::batch(&[Record::default()], Wall(0), Compression::None);
    let partition_data =
        vec![PartitionProduceData { index: 0, records: Some(batch.bytes().clone().into()) }; 2];
    let topic_data = vec![TopicProduceData { topic_id, partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: 1, topic_data, ..Default::default() };
    let response = broker.client().ask(&request).await.expect("the broker responds");
    let offsets: Vec<_> =
        response.responses[0].partition_responses.iter().map(|one| one.base_offset).collect();
    assert_eq!(offsets, [0, 1]);
    broker.stop().await;
}

#[test]
fn versions_that_kafka_lacks_are_not_offered() {
    for (key, newest) in [(ApiKey::ApiVersions, 5), (ApiKey::DeleteGroups, 3)] {
        assert!(klamm_server::api::SERVED.contains(&(key, 0..=newest)), "{key:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn host_names_of_listeners_are_resolved() {
    // Only the resolver understands this short form, and it needs no name server for it.
    let broker = Broker::start("host-name", &[("listeners", "plaintext://127.1:0")]).await;
    assert_eq!(broker.address.ip().to_string(), "127.0.0.1");
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listeners_are_added_and_removed_while_the_broker_runs() {
    let broker = Broker::start("dynamic-listeners", &[]).await;
    let address = std::net::SocketAddr::from(([127, 0, 0, 1], klamm_world::real::unused_port().unwrap()));
    let (own, more) = ("PLAINTEXT://127.0.0.1:0", format!("MORE://{address}"));
    let (both, protocols) = (format!("{own},{more}"), "PLAINTEXT:PLAINTEXT,MORE:PLAINTEXT");
    for (listeners, protocols, error, is_open) in [
        (both.as_str(), "PLAINTEXT:PLAINTEXT", Some(ErrorCode::InvalidRequest), false),
        (&both, protocols, None, true),
        (&more, protocols, Some(ErrorCode::InvalidRequest), true),
        (&both, "PLAINTEXT:SSL,MORE:PLAINTEXT", Some(ErrorCode::InvalidRequest), true),
        (own, protocols, None, false),
    ] {
        let changes = [("listeners", listeners), ("listener.security.protocol.map", protocols)];
        let changes = changes.map(|(name, value)| (name.to_owned(), Some(value.to_owned()))).into();
        let outcome = broker.client().alter_configs(&ConfigResource::AllBrokers, &changes).await;
        assert_eq!(outcome.map_err(|error| error.code()).err(), error.map(Some), "{changes:?}");
        let began = std::time::Instant::now();
        while crate::alone::connect(address).is_ok() != is_open {
            assert!(began.elapsed() < crate::alone::SOON, "{changes:?}");
            tokio::task::yield_now().await;
        }
        if is_open {
            crate::alone::client(&klamm_world::real::world(), address).metadata(None).await.unwrap();
        }
    }
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn large_fetch_responses_keep_the_limits_of_the_request() {
    const MIB: i32 = 1 << 20;
    let broker = Broker::start("large-fetch", &[]).await;
    let client = broker.client();
    let topic = NewTopic { name: "t".into(), partitions: 20, replicas: 1, config: BTreeMap::new() };
    let topic_id = client.create_topic(&topic).await.expect("the name is unused").0;
    let record = Record { value: Some(vec![0; 600_000]), ..Default::default() };
    let batch = Record::batch(&[record], Wall(0), Compression::None);
    for partition in (0..20).chain(0..20) {
        client.produce_batch(&"t".into(), PartitionIndex(partition), &batch).await.expect("it is appended");
    }
    let check = async |min_bytes, max_bytes, partitions_with_records| {
        let partition =
            |partition| FetchPartition { partition, partition_max_bytes: MIB, ..Default::default() };
        let partitions = (0..20).map(partition).collect();
        let topics = vec![FetchTopic { topic_id, partitions, ..Default::default() }];
        let request =
            FetchRequest { max_wait_ms: i32::MAX, min_bytes, max_bytes, topics, ..Default::default() };
        let response = client.ask(&request).await.expect("the broker does not wait");
        let records = response.responses[0].partitions.iter().filter_map(|one| one.records.as_ref()?.bytes());
        let sizes: Vec<_> = records.map(|bytes| bytes.len()).filter(|size| *size > 0).collect();
        assert_eq!(sizes, vec![batch.bytes().len(); partitions_with_records], "{min_bytes} {max_bytes}");
    };
    check(1, 1, 1).await;
    check(1, 3 * MIB, 3).await; // omitted bytes count, as Kafka would send them
    check(1, 50 * MIB, 20).await;
    check(18 * MIB, 18 * MIB, 18).await;
    check(50 * MIB, 50 * MIB, 20).await;
    broker.stop().await;
}
