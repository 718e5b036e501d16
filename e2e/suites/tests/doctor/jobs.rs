//! A share group whose consumer releases a job until the delivery limit.

use crate::patient::{Expected, Patient, create, eventually, write};
use klamm_client::Connection;
use klamm_protocol::{
    AlterShareGroupOffsetsRequest, FindCoordinatorRequest, ShareFetchRequest,
    alter_share_group_offsets_request::{
        AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
    },
    share_fetch_request::{AcknowledgementBatch, FetchPartition, FetchTopic},
};
use klamm_sdk::{Cluster, DiscardAction, ProducerSettings};
use std::time::Duration;

pub const DISCARDED: Expected = &[("discarded-records", "mailers")];

const RELEASE: i8 = 2;

async fn start_at_the_beginning(cluster: &Cluster) {
    let partitions = vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset: 0 }];
    let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: "jobs".into(), partitions }];
    let alter = AlterShareGroupOffsetsRequest { group_id: "mailers".into(), topics };
    let find = FindCoordinatorRequest { coordinator_keys: vec!["mailers".into()], ..Default::default() };

    cluster.ask(&find).await.unwrap();
    eventually("the group exists", async || cluster.ask(&alter).await.unwrap().error_code == 0).await;
}

async fn release_until_discarded(cluster: &Cluster) {
    let topic_id = cluster.topic(&"jobs".into()).await.unwrap().id.0;
    let port = cluster.ask(&klamm_protocol::MetadataRequest::default()).await.unwrap().brokers[0].port;
    let (world, wait) = (klamm_world::real::world(), Duration::from_secs(60));
    let mut connection =
        Connection::open(&world, ("127.0.0.1", port as u16), None, "test".into(), wait).await.unwrap();
    let mut request = ShareFetchRequest {
        group_id: Some("mailers".into()),
        member_id: Some("member".into()),
        min_bytes: 1,
        max_records: 1,
        max_wait_ms: 100,
        topics: vec![FetchTopic { topic_id, partitions: vec![FetchPartition::default()] }],
        ..Default::default()
    };

    eventually("the job is discarded", async || {
        let response = connection.call(&request).await.unwrap();
        let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        let releases = partitions.flat_map(|one| &one.acquired_records).map(|range| AcknowledgementBatch {
            first_offset: range.first_offset,
            last_offset: range.last_offset,
            acknowledge_types: vec![RELEASE],
        });
        request.topics[0].partitions[0].acknowledgement_batches = releases.collect();
        request.share_session_epoch += 1;

        cluster.discards(&"mailers".into(), None).await.is_ok_and(|ranges| !ranges.is_empty())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_discarded_job_is_reported_until_it_is_forgotten() {
    let patient = Patient::running("jobs", 1, "").await;
    let cluster = patient.cluster("test");
    create(&cluster, "jobs", 1, 1, &[]).await;
    write(&cluster, ProducerSettings::default(), "jobs", 1, 1, b"v").await;
    start_at_the_beginning(&cluster).await;
    patient.assert_none_of(DISCARDED);

    release_until_discarded(&cluster).await;
    patient.until_found(0, DISCARDED);

    let group = "mailers".into();
    for range in cluster.discards(&group, None).await.unwrap() {
        cluster.change_discards(&group, range, DiscardAction::Forget).await.unwrap();
    }
    patient.until_clear_of(DISCARDED);
}
