//! Group coordinators on replicated partitions.

use super::*;
use klamm_group::{Context, Request};
use klamm_metadata::decide::CONSUMER_OFFSETS;
use klamm_partition::{ReplicaSpec, Role};
use klamm_protocol::{
    OffsetCommitRequest, OffsetCommitResponse,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_fetch_request::OffsetFetchRequestGroup,
    offset_fetch_response::OffsetFetchResponseGroup,
};
use klamm_replication::{Leadership, Member, PartitionEpoch, ReplicaSettings};
use klamm_storage::LogConfig;
use klamm_types::TopicPartition;

const OFFSETS: TopicIdPartition =
    TopicIdPartition { topic: TopicId(Uuid([8; 16])), partition: PartitionIndex(0) };

impl Cluster {
    async fn commit(&self, id: i32, offset: i64) -> ErrorCode {
        let partition = OffsetCommitRequestPartition { committed_offset: offset, ..Default::default() };
        let topic = OffsetCommitRequestTopic {
            name: Str::from_static("t"),
            partitions: vec![partition],
            ..Default::default()
        };
        let request = OffsetCommitRequest {
            group_id: Str::from_static("g"),
            generation_id_or_member_epoch: -1,
            topics: vec![topic],
            ..Default::default()
        };
        let groups = &self.node(id).broker.groups;
        let request = Request::CommitOffsets(request);
        let response: OffsetCommitResponse =
            groups.ask_partition(OFFSETS.partition, Context::default(), request).await;
        ErrorCode::from_code(response.topics[0].partitions[0].error_code).expect("it is known")
    }

    async fn committed(&self, id: i32) -> Result<Vec<i64>, ErrorCode> {
        let group_id = Str::from_static("g");
        let group = OffsetFetchRequestGroup { group_id, topics: None, ..Default::default() };
        let request = Request::FetchOffsets { group, require_stable: false };
        let groups = &self.node(id).broker.groups;
        let response: OffsetFetchResponseGroup =
            groups.ask_partition(OFFSETS.partition, Context::default(), request).await;
        match ErrorCode::from_code(response.error_code).expect("it is known") {
            ErrorCode::None => {
                let all = response.topics.iter().flat_map(|topic| &topic.partitions);
                Ok(all.map(|one| one.committed_offset).collect())
            }
            error => Err(error),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_coordinator_serves_offsets_after_they_are_committed() {
    // a follower gets the new high watermark with its next response, which comes after the test
    let cluster = Cluster::start("groups", 2, &[("replica.fetch.wait.max.ms", "5000")]).await;
    cluster.create(CONSUMER_OFFSETS, OFFSETS.topic).await;
    let topic = Resource::topic(Str::from_static(CONSUMER_OFFSETS));
    cluster.set(topic, "min.insync.replicas", "2").await;
    until("a commit", async || cluster.commit(1, 50).await == ErrorCode::None).await;
    assert_eq!(cluster.committed(1).await, Ok(vec![50]));
    assert_eq!(cluster.on_shard(2, OFFSETS, |shard| shard.log_of(OFFSETS)).await, (1, 0, vec![0]));
    cluster.fence(1).await;
    until("the loaded records to wait for their commit", async || {
        cluster.on_shard(2, OFFSETS, |shard| shard.start_and_waiting_of(OFFSETS)).await.1 == 1
    })
    .await;
    assert_eq!(cluster.committed(2).await, Err(ErrorCode::CoordinatorLoadInProgress));
    assert_eq!(cluster.commit(2, 60).await, ErrorCode::CoordinatorLoadInProgress);
    cluster.unfence(1).await;
    until("a coordinator", async || cluster.committed(2).await.is_ok()).await;
    assert_eq!(cluster.committed(2).await, Ok(vec![50]));
    assert_eq!(cluster.commit(2, 60).await, ErrorCode::None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_coordinator_appends_only_in_its_own_epoch() {
    let cluster = Cluster::start("stale", 1, &[]).await;
    cluster.create(CONSUMER_OFFSETS, OFFSETS.topic).await;
    until("a commit", async || cluster.commit(1, 50).await == ErrorCode::None).await;
    // the log thread learns of the next epoch before the coordinator does
    let me = Member { id: BrokerId(1), epoch: None, eligible: true, adding: false, may_lead: false };
    let hosting = ReplicaSpec {
        id: OFFSETS,
        name: TopicPartition { topic: CONSUMER_OFFSETS.into(), partition: OFFSETS.partition },
        role: Role::Leader(Leadership {
            epoch: LeaderEpoch(2),
            partition_epoch: PartitionEpoch(9),
            replicas: vec![me],
            in_sync: vec![me.id],
        }),
        assignment: Default::default(),
        settings: ReplicaSettings::default(),
        config: Arc::new(LogConfig::default()),
    };
    cluster.on_shard(1, OFFSETS, |shard| shard.host(hosting).ok()).await;
    assert_eq!(cluster.commit(1, 60).await, ErrorCode::NotCoordinator);
    assert_eq!(cluster.on_shard(1, OFFSETS, |shard| shard.log_of(OFFSETS)).await.0, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lag_counts_from_the_append_also_after_a_leader_change() {
    let cluster = Cluster::start("group-lag", 2, &[]).await;
    let clock = real::world().clock;
    let before = clock.now().mono;
    for text in ["a", "b", "c"] {
        cluster.acknowledged(cluster.produce(1, text)).await; // with a timestamp of 1970
    }
    let after = clock.now().mono;
    cluster.fence(1).await;
    cluster.unfence(1).await;
    cluster.isr_becomes(&[1, 2]).await;
    cluster.create(CONSUMER_OFFSETS, OFFSETS.topic).await;
    until("a commit", async || cluster.commit(1, 1).await == ErrorCode::None).await;

    // broker 1 coordinates the group, and broker 2 leads the partition
    let host: Arc<dyn klamm_monitor::Host> = cluster.node(1).broker.clone();
    let measure = async || klamm_monitor::lag::LagCache::default().get(&host, None).await;
    until("the high watermark", async || measure().await.omitted == 0).await;
    let least = clock.now().mono.since(after).as_millis();
    let lag = measure().await.topics.remove(0);
    assert_eq!((lag.group.as_str(), lag.topic.as_str(), lag.messages), ("g", "t", 2));
    assert!((least..=clock.now().mono.since(before).as_millis()).contains(&lag.age.as_millis()), "{lag:?}");

    cluster.node(2).shutdown.close();
    until("the lag to be unknown", async || {
        let lags = measure().await;
        lags.omitted == 1 && lags.topics.is_empty()
    })
    .await;
}
