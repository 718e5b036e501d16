//! The parts of share groups that depend on a running broker: timers, connections, restarts, limits and metrics.

use crate::alone::{Home, SOON};
use klamm_client::Connection;
use klamm_protocol::{
    AlterShareGroupOffsetsRequest, DeleteRecordsRequest, ErrorCode, FindCoordinatorRequest,
    IncrementalAlterConfigsRequest, ProduceRequest, Request, ShareFetchRequest, ShareFetchResponse,
    ShareGroupHeartbeatRequest,
    alter_share_group_offsets_request::{
        AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
    },
    delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    produce_request::{PartitionProduceData, TopicProduceData},
    share_fetch_request::{AcknowledgementBatch, FetchPartition, FetchTopic},
};
use klamm_records::{BatchBuilder, Compression};
use klamm_sdk::{DiscardAction, DiscardCause, NewTopic};
use klamm_server::Running;
use klamm_types::{Offset, Uuid};
use klamm_world::real;
use std::time::{Duration, Instant};

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

/// A broker with the topic `t` of one partition with ten records, and the group `g` at its start.
struct Setup {
    home: Home,
    running: Running,
    topic: Uuid,
}

/// A member with a connection of its own.
struct Member {
    connection: Connection,
    request: ShareFetchRequest,
}

impl Setup {
    async fn start(name: &str, more: &[(&str, &str)]) -> Self {
        let small =
            [("offsets.topic.num.partitions", "1"), ("share.coordinator.state.topic.num.partitions", "1")];
        let home = Home::new(name, &[&small, more].concat());
        let mut setup = Self { running: home.start(real::world()).await, home, topic: Uuid::ZERO };
        setup.topic = setup.create_topic("t", &[]).await;
        let mut batch = BatchBuilder::new(Offset(0), Compression::None);
        (0..10).for_each(|_| batch.push(real::world().clock.now().wall, None, Some(b"value"), &[]));
        let partition_data =
            vec![PartitionProduceData { index: 0, records: Some(batch.build().bytes().clone().into()) }];
        let topic_data = vec![TopicProduceData { name: "t".into(), topic_id: setup.topic, partition_data }];
        setup.ask(&ProduceRequest { acks: -1, timeout_ms: 60_000, topic_data, ..Default::default() }).await;
        setup.ask(&FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() }).await;
        setup.reset(0).await;
        setup
    }

    async fn reset(&self, start_offset: i64) {
        let partitions = vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset }];
        let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: "t".into(), partitions }];
        let alter = AlterShareGroupOffsetsRequest { group_id: "g".into(), topics };

        let deadline = Instant::now() + SOON;
        while self.ask(&alter).await.error_code != 0 {
            assert!(Instant::now() < deadline, "the coordinator does not load");
        }
    }

    fn client(&self) -> klamm_sdk::Cluster {
        crate::alone::client(&real::world(), self.running.addresses["PLAINTEXT"])
    }

    async fn ask<R: Request>(&self, request: &R) -> R::Response {
        self.client().ask(request).await.expect("the broker responds")
    }

    async fn create_topic(&self, name: &str, settings: &[(&str, &str)]) -> Uuid {
        let config = settings.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        let (client, new) =
            (self.client(), NewTopic { name: name.into(), partitions: 1, replicas: 1, config });
        client.create_topic(&new).await.expect("the topic is new");
        client.topic(&name.into()).await.expect("the topic exists").id.0
    }

    async fn member(&self, id: &str) -> Member {
        let port = self.running.addresses["PLAINTEXT"].port();
        let connection =
            Connection::open(&real::world(), ("127.0.0.1", port), None, "test".into(), SOON).await;
        let request = ShareFetchRequest {
            group_id: Some("g".into()),
            member_id: Some(id.into()),
            min_bytes: 1,
            share_acquire_mode: 1,
            topics: vec![FetchTopic { topic_id: self.topic, partitions: vec![FetchPartition::default()] }],
            ..Default::default()
        };
        Member { connection: connection.expect("the broker listens"), request }
    }

    /// The first and the last offset of each discarded range.
    async fn discards(&self) -> Vec<(i64, i64, DiscardCause)> {
        let (client, group) = (self.client(), "g".into());
        let ranges = client.discards(&group, Some(("t".into(), 0))).await.expect("the broker responds");
        ranges.iter().map(|one| (one.first, one.last, one.cause)).collect()
    }

    async fn change_discards(&self, action: DiscardAction) -> i64 {
        let (client, group, mut records) = (self.client(), "g".into(), 0);
        for one in client.discards(&group, None).await.expect("the broker responds") {
            records += client.change_discards(&group, one, action).await.expect("the broker responds");
        }
        records
    }

    /// Waits until the metrics have a line that meets the condition.
    async fn expect_metric(&self, condition: impl Fn(&str) -> bool) {
        let deadline = Instant::now() + SOON;
        loop {
            let page = self.home.page("GET /metrics").expect("the port is open").body;
            if page.lines().any(&condition) {
                return;
            }
            assert!(Instant::now() < deadline, "{page}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

impl Member {
    async fn send(&mut self, max_records: i32, wait: Duration, verdicts: &[(i64, i8)]) -> ShareFetchResponse {
        let batch = |(offset, kind): &(i64, i8)| AcknowledgementBatch {
            first_offset: *offset,
            last_offset: *offset,
            acknowledge_types: vec![*kind],
        };
        self.request.topics[0].partitions[0].acknowledgement_batches = verdicts.iter().map(batch).collect();
        (self.request.max_records, self.request.max_wait_ms) = (max_records, wait.as_millis() as i32);
        let response =
            self.connection.call_with_max_version(&self.request, 2, wait).await.expect("the broker responds");
        self.request.share_session_epoch += 1;
        response
    }

    /// Waits for records. Returns the first offset, the last one and the deliveries of each range.
    async fn fetch(&mut self, max_records: i32) -> Vec<(i64, i64, i16)> {
        let response = self.send(max_records, SOON, &[]).await;
        let ranges = response.responses[0].partitions[0].acquired_records.iter();
        ranges.map(|range| (range.first_offset, range.last_offset, range.delivery_count)).collect()
    }

    async fn acknowledge(&mut self, verdicts: &[(i64, i8)]) {
        assert_eq!(
            self.send(0, Duration::ZERO, verdicts).await.responses[0].partitions[0].acknowledge_error_code,
            0
        );
    }
}

fn set(resource_type: i8, resource: &str, name: &str, value: &str) -> IncrementalAlterConfigsRequest {
    let configs = vec![AlterableConfig { name: name.into(), config_operation: 0, value: Some(value.into()) }];
    let resources = vec![AlterConfigsResource { resource_type, resource_name: resource.into(), configs }];
    IncrementalAlterConfigsRequest { resources, validate_only: false }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_fetch_gets_the_records_of_an_expired_lock() {
    let short = [
        ("group.share.min.record.lock.duration.ms", "1000"),
        ("group.share.record.lock.duration.ms", "1000"),
    ];
    let setup = Setup::start("share-expiry", &short).await;
    let (mut a, mut b) = (setup.member("a").await, setup.member("b").await);
    assert_eq!((a.fetch(10).await, b.fetch(10).await), (vec![(0, 9, 1)], vec![(0, 9, 2)]));
    setup.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_closed_connection_frees_its_records_and_its_session() {
    let settings =
        [("group.share.max.share.sessions", "2"), ("group.share.record.lock.duration.ms", "60000")];
    let setup = Setup::start("share-connection", &settings).await;
    let (mut a, mut b) = (setup.member("a").await, setup.member("b").await);
    assert_eq!((a.fetch(4).await, b.fetch(10).await), (vec![(0, 3, 1)], vec![(4, 9, 1)]));
    let refused = setup.member("c").await.send(1, Duration::ZERO, &[]).await;
    assert_eq!(refused.error_code, ErrorCode::ShareSessionLimitReached.code());
    drop(a);
    assert_eq!(b.fetch(10).await, [(0, 3, 2)]);
    drop(b);
    setup.expect_metric(|line| line == "klamm_share_delivery_outcomes_total{outcome=\"released\"} 14").await;
    setup.expect_metric(|line| line == "klamm_share_partitions 0").await;
    setup.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn finished_and_deleted_records_are_no_lag_and_stay_finished_after_a_restart() {
    let mut setup = Setup::start("share-restart", &[]).await;
    let mut a = setup.member("a").await;
    a.fetch(10).await;
    a.acknowledge(&[(0, ACCEPT), (4, ACCEPT), (5, REJECT)]).await;
    setup.expect_metric(|line| line == "klamm_group_lag_messages{group=\"g\",topic=\"t\"} 7").await;
    let progress = setup.client().group_progress(&"g".into()).await.expect("the broker responds");
    let lags = setup.client().topic_lags(&progress).await.expect("the broker responds");
    assert_eq!((lags[0].committed, lags[0].messages), (Offset(1), 7));
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 3 }];
    let topics = vec![DeleteRecordsTopic { name: "t".into(), partitions }];
    setup.ask(&DeleteRecordsRequest { topics, timeout_ms: 60_000 }).await;

    // The stop releases them too, but does not wait until their deliveries are stored.
    a.acknowledge(&[3, 6, 7, 8, 9].map(|offset| (offset, RELEASE))).await;
    setup.running.stop().await;
    setup.home.wait_until_stopped();
    setup.running = setup.home.start(real::world()).await;
    assert_eq!(setup.member("b").await.fetch(10).await, [(3, 3, 2), (6, 9, 2)]);
    setup.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_record_waits_until_its_dead_letter_topic_consents() {
    let setup = Setup::start("share-dead-letters", &[]).await;
    setup.create_topic("dlq.t", &[]).await;
    setup.ask(&set(32, "g", "errors.deadletterqueue.topic.name", "dlq.t")).await;
    setup.create_topic("barrier", &[]).await; // the broker has applied the setting when it knows this topic
    let mut a = setup.member("a").await;
    a.fetch(1).await;
    a.acknowledge(&[(0, REJECT)]).await;
    setup
        .expect_metric(|line| {
            line.starts_with("klamm_share_dead_letter_failures_total ") && !line.ends_with(" 0")
        })
        .await;
    setup.expect_metric(|line| line == "klamm_group_lag_messages{group=\"g\",topic=\"t\"} 10").await;
    setup.ask(&set(2, "dlq.t", "errors.deadletterqueue.group.enable", "true")).await;
    setup.expect_metric(|line| line == "klamm_share_dead_letters_total 1").await;
    setup.expect_metric(|line| line == "klamm_group_lag_messages{group=\"g\",topic=\"t\"} 9").await;
    assert_eq!(setup.discards().await, []);
    setup.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_record_waits_and_returns_to_a_waiting_fetch_after_its_discard() {
    let setup = Setup::start("share-delay", &[]).await;
    setup.ask(&set(32, "g", "klamm.share.release.delay.ms", "700")).await;
    setup.create_topic("barrier", &[]).await;
    let mut a = setup.member("a").await;

    let began = Instant::now();
    for deliveries in 1..=5 {
        assert_eq!(a.fetch(1).await, [(0, 0, deliveries)]);
        if deliveries == 1 {
            a.fetch(9).await;
        }
        a.acknowledge(&[(0, RELEASE)]).await;
    }
    assert!(began.elapsed() >= Duration::from_millis(700));
    assert_eq!(setup.discards().await, [(0, 0, DiscardCause::Exhausted)]);

    let (records, redelivered) = tokio::join!(a.fetch(10), setup.change_discards(DiscardAction::Redeliver));
    assert_eq!((records, redelivered, setup.discards().await), (vec![(0, 0, 1)], 1, vec![]));
    a.acknowledge(&Vec::from_iter((0..10).map(|offset| (offset, ACCEPT)))).await; // it has kept its other locks
    setup.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_record_keeps_its_share_partition_only_until_its_wait_ends() {
    let setup = Setup::start("share-retire", &[]).await;
    let mut a = setup.member("a").await;
    for _ in 0..2 {
        a.fetch(1).await;
        a.acknowledge(&[(0, RELEASE)]).await;
    }

    drop(a);
    setup.expect_metric(|line| line == "klamm_share_partitions 0").await;
    setup.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn discarded_records_outlive_a_restart_but_not_their_deletion_or_a_reset_before_them() {
    let rejected =
        |offsets: &[i64]| Vec::from_iter(offsets.iter().map(|one| (*one, *one, DiscardCause::Rejected)));
    let mut setup = Setup::start("share-discards", &[]).await;
    let mut a = setup.member("a").await;
    a.fetch(10).await;
    a.acknowledge(&Vec::from_iter((0..10).map(|offset| (offset, [REJECT, ACCEPT][offset as usize % 2]))))
        .await;

    setup.running.stop().await;
    setup.home.wait_until_stopped();
    setup.running = setup.home.start(real::world()).await;
    assert_eq!(setup.discards().await, rejected(&[0, 2, 4, 6, 8]));

    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 1 }];
    let topics = vec![DeleteRecordsTopic { name: "t".into(), partitions }];
    setup.ask(&DeleteRecordsRequest { topics, timeout_ms: 60_000 }).await;
    setup.reset(8).await;
    assert_eq!(setup.discards().await, rejected(&[2, 4, 6]));

    assert_eq!(setup.change_discards(DiscardAction::Redeliver).await, 3);
    setup.expect_metric(|line| line == "klamm_group_lag_messages{group=\"g\",topic=\"t\"} 5").await;
    let mut b = setup.member("b").await;
    assert_eq!(b.fetch(10).await, [(2, 2, 1), (4, 4, 1), (6, 6, 1), (8, 9, 1)]);

    b.acknowledge(&[(4, REJECT)]).await;
    assert_eq!((setup.change_discards(DiscardAction::Forget).await, setup.discards().await), (1, vec![]));
    setup.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reset_takes_effect_while_a_former_member_keeps_its_session() {
    let setup = Setup::start("share-reset", &[]).await;
    let mut former = setup.member("a").await;
    former.fetch(10).await;
    former.acknowledge(&Vec::from_iter((0..10).map(|offset| (offset, ACCEPT)))).await;

    setup.reset(2).await;
    let mut new = setup.member("b").await;
    assert_eq!(new.fetch(1).await, [(2, 2, 1)]);

    setup.reset(7).await;
    tokio::time::sleep(Duration::from_millis(500)).await; // the pause of a session whose consumer was away
    assert_eq!(former.fetch(10).await, [(7, 9, 1)]);
    setup.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_described_lag_has_no_deleted_records() {
    let setup = Setup::start("share-lag", &[]).await;
    let mut a = setup.member("a").await;
    a.fetch(1).await;
    a.acknowledge(&[(0, ACCEPT)]).await;

    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 6 }];
    let topics = vec![DeleteRecordsTopic { name: "t".into(), partitions }];
    setup.ask(&DeleteRecordsRequest { topics, timeout_ms: 60_000 }).await;

    let progress = setup.client().group_progress(&"g".into()).await.expect("the broker responds");
    assert_eq!(Vec::from_iter(progress.unfinished.into_values()), [4]);
    setup.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_limit_of_a_subscription_follows_the_setting_of_the_offsets_topic() {
    let setup = Setup::start("share-size", &[("message.max.bytes", "5000")]).await;
    let join = ShareGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "a".into(),
        subscribed_topic_names: Some((0..30).map(|number| format!("{number:0200}").into()).collect()),
        ..Default::default()
    };
    assert_eq!(setup.ask(&join).await.error_code, ErrorCode::UnknownServerError.code());

    setup.ask(&set(2, "__consumer_offsets", "max.message.bytes", "7000")).await;
    setup.create_topic("barrier", &[]).await;
    assert_eq!(setup.ask(&join).await.error_code, 0);
    setup.running.stop().await;
}
