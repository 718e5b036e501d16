//! Requests to transaction coordinators.

use super::{Answer, DONE, GROUP, Need, Rows, TOPIC, TRANSACTION, group, on_cluster, topic, transaction};
use klamm_protocol::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, DescribeTransactionsRequest, EndTxnRequest, ErrorCode,
    FindCoordinatorRequest, InitProducerIdRequest, ListTransactionsRequest,
    add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction},
};
use klamm_security::acl::Operation::{ClusterAction, Describe, Read, Write};
use std::time::{Duration, Instant};

/// The coordinator has got the request, which names a producer that it does not know.
const ASKED: Answer = Answer::Code(ErrorCode::InvalidProducerIdMapping);
const STRANGER: i64 = 1 << 40;

pub async fn check(rows: &mut Rows) {
    let init = InitProducerIdRequest {
        transactional_id: Some(TRANSACTION.into()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    wait_for_coordinators(rows, &init).await;
    rows.check(|_| init.clone(), &[&[transaction(Write)]], DONE).await;
    let end =
        EndTxnRequest { transactional_id: TRANSACTION.into(), producer_id: STRANGER, ..Default::default() };
    rows.check(|_| end.clone(), &[&[transaction(Write)]], ASKED).await;
    let offsets = AddOffsetsToTxnRequest {
        transactional_id: TRANSACTION.into(),
        producer_id: STRANGER,
        producer_epoch: 0,
        group_id: GROUP.into(),
    };
    rows.check(|_| offsets.clone(), &[&[transaction(Write)], &[group(Read)]], ASKED).await;
    partitions(rows).await;
    let viewers: &[Need] = &[transaction(Describe), on_cluster(ClusterAction)];
    let describe = DescribeTransactionsRequest { transactional_ids: vec![TRANSACTION.into()] };
    rows.check(|_| describe.clone(), &[viewers], DONE).await;
    rows.check(|_| ListTransactionsRequest::default(), &[viewers], Answer::Contains(TRANSACTION)).await;
    let complete =
        ListTransactionsRequest { state_filters: vec!["KlammAskComplete".into()], ..Default::default() };
    rows.check(|_| complete.clone(), &[&[on_cluster(ClusterAction)]], Answer::Contains("KlammIsComplete"))
        .await;
}

async fn wait_for_coordinators(rows: &mut Rows, init: &InitProducerIdRequest) {
    let find = FindCoordinatorRequest {
        key_type: 1,
        coordinator_keys: vec![TRANSACTION.into()],
        ..Default::default()
    };
    let deadline = Instant::now() + super::SOON;
    loop {
        rows.admin.ask(&find).await.expect("the broker responds");
        let initialized = rows.admin.ask(init).await.expect("the broker responds");
        let listed = rows.admin.ask(&ListTransactionsRequest::default()).await.expect("the broker responds");
        if (initialized.error_code, listed.error_code) == (0, 0) {
            return;
        }
        assert!(Instant::now() < deadline, "{initialized:?} {listed:?}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Brokers and clients have different versions, with different permissions.
async fn partitions(rows: &mut Rows) {
    let topics = vec![AddPartitionsToTxnTopic { name: TOPIC.into(), partitions: vec![0] }];
    let of_broker = AddPartitionsToTxnRequest {
        transactions: vec![AddPartitionsToTxnTransaction {
            transactional_id: TRANSACTION.into(),
            producer_id: STRANGER,
            topics: topics.clone(),
            ..Default::default()
        }],
        ..Default::default()
    };
    rows.check(|_| of_broker.clone(), &[&[on_cluster(ClusterAction)]], ASKED).await;
    let of_client = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: TRANSACTION.into(),
        v3_and_below_producer_id: STRANGER,
        v3_and_below_topics: topics,
        ..Default::default()
    };
    for (acls, error) in [
        (super::all_but(&[transaction(Write)]), ErrorCode::TransactionalIdAuthorizationFailed),
        (super::all_but(&[topic(Write)]), ErrorCode::TopicAuthorizationFailed),
        (super::all_but(&[on_cluster(ClusterAction)]), ErrorCode::InvalidProducerIdMapping),
    ] {
        rows.permit(&acls).await;
        for version in 0..=3 {
            let text = rows.send(&of_client, version).await.expect("the request can be encoded");
            assert_eq!(super::only_error(&text), Some(error), "version {version}: {text}");
        }
    }
}
