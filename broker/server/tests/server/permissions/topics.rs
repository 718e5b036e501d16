//! Requests about topics and their partitions.

use super::{Answer, DONE, Rows, TOPIC, on_cluster, topic};
use klamm_protocol::{
    AlterPartitionReassignmentsRequest, CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest,
    DescribeTopicPartitionsRequest, ElectLeadersRequest, ErrorCode, ListPartitionReassignmentsRequest,
    MetadataRequest,
    alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
    create_partitions_request::CreatePartitionsTopic,
    create_topics_request::CreatableTopic,
    delete_topics_request::DeleteTopicState,
    describe_topic_partitions_request::TopicRequest,
    elect_leaders_request::TopicPartitions,
    list_partition_reassignments_request::ListPartitionReassignmentsTopics,
    metadata_request::MetadataRequestTopic,
};
use klamm_security::acl::Operation::{Alter, Create, Delete, Describe};
use std::time::Duration;

pub async fn check(rows: &mut Rows) {
    describe(rows).await;
    change(rows).await;
    place(rows).await;
}

async fn describe(rows: &mut Rows) {
    let by_name = MetadataRequestTopic { name: Some(TOPIC.into()), ..Default::default() };
    let by_name = MetadataRequest { topics: Some(vec![by_name]), ..Default::default() };
    rows.check(|_| by_name.clone(), &[&[topic(Describe)]], DONE).await;
    let by_id = |topic_id| MetadataRequest {
        topics: Some(vec![MetadataRequestTopic { topic_id, name: None }]),
        ..Default::default()
    };
    rows.check(by_id, &[&[topic(Describe)]], DONE).await;
    let all = MetadataRequest { topics: None, ..Default::default() };
    rows.check(|_| all.clone(), &[&[topic(Describe)]], Answer::Contains(TOPIC)).await;

    let named = DescribeTopicPartitionsRequest {
        topics: vec![TopicRequest { name: TOPIC.into() }],
        response_partition_limit: 10,
        cursor: None,
    };
    rows.check(|_| named.clone(), &[&[topic(Describe)]], DONE).await;
    let all = DescribeTopicPartitionsRequest { topics: Vec::new(), ..named };
    rows.check(|_| all.clone(), &[&[topic(Describe)]], Answer::Contains(TOPIC)).await;
}

async fn change(rows: &mut Rows) {
    let new =
        CreatableTopic { name: "new".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let create = CreateTopicsRequest { topics: vec![new], validate_only: true, ..Default::default() };
    let needs = super::Need(Create, klamm_security::acl::ResourceType::Topic, "new");
    rows.check(|_| create.clone(), &[&[needs, on_cluster(Create)]], DONE).await;

    let more = CreatePartitionsTopic { name: TOPIC.into(), count: 2, assignments: None };
    let grow = CreatePartitionsRequest { topics: vec![more], validate_only: true, ..Default::default() };
    rows.check(|_| grow.clone(), &[&[topic(Alter)]], DONE).await;

    let by_id = |topic_id| DeleteTopicsRequest {
        topics: vec![DeleteTopicState { name: None, topic_id }],
        ..Default::default()
    };
    let needs = [topic(Delete), on_cluster(Delete)];
    rows.check(by_id, &[&needs], DONE).await;
    let named = DeleteTopicState { name: Some(TOPIC.into()), ..Default::default() };
    let by_name = DeleteTopicsRequest { topics: vec![named], ..Default::default() };
    rows.check(|_| by_name.clone(), &[&needs], DONE).await;
}

async fn place(rows: &mut Rows) {
    let preferred = TopicPartitions { topic: TOPIC.into(), partitions: vec![0] };
    let elect = ElectLeadersRequest { topic_partitions: Some(vec![preferred]), ..Default::default() };
    let not_needed = Answer::Code(ErrorCode::ElectionNotNeeded);
    rows.check(|_| elect.clone(), &[&[on_cluster(Alter)]], not_needed).await;

    let stay = ReassignablePartition { partition_index: 0, replicas: Some(vec![3]) };
    let moves = AlterPartitionReassignmentsRequest {
        topics: vec![ReassignableTopic { name: TOPIC.into(), partitions: vec![stay] }],
        ..Default::default()
    };
    rows.check(|_| moves.clone(), &[&[on_cluster(Alter)]], DONE).await;
    let list = ListPartitionReassignmentsRequest::default();
    rows.check(|_| list.clone(), &[&[on_cluster(Describe)]], DONE).await;
}

#[tokio::test]
async fn refusals_have_an_error_and_the_requested_partitions() {
    let mut rows = Rows::start("refusals").await;
    let denied = ErrorCode::ClusterAuthorizationFailed.code();
    let one = TopicPartitions { topic: TOPIC.into(), partitions: vec![0] };
    for topic_partitions in [None, Some(vec![one])] {
        let request = ElectLeadersRequest { topic_partitions, ..Default::default() };
        for (version, expected) in [(0, 0), (1, denied), (2, denied)] {
            let response = rows.ann.call_with_max_version(&request, version, Duration::ZERO).await.unwrap();
            assert_eq!(response.error_code, expected, "version {version}");
            assert_eq!(response.replica_election_results.is_empty(), request.topic_partitions.is_none());
        }
    }
    let topics =
        vec![ReassignableTopic { name: TOPIC.into(), partitions: vec![ReassignablePartition::default()] }];
    let response =
        rows.ann.call(&AlterPartitionReassignmentsRequest { topics, ..Default::default() }).await.unwrap();
    assert_eq!((response.error_code, response.responses[0].partitions[0].error_code), (denied, denied));
    let topics =
        Some(vec![ListPartitionReassignmentsTopics { name: TOPIC.into(), partition_indexes: vec![7] }]);
    let response =
        rows.ann.call(&ListPartitionReassignmentsRequest { topics, ..Default::default() }).await.unwrap();
    assert_eq!((response.error_code, response.topics[0].partitions[0].partition_index), (denied, 7));
}
