//! DeleteRecords waits for all live replicas.

use super::*;
use klamm_protocol::{
    DeleteRecordsRequest,
    delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
};

impl Cluster {
    /// Asks the leader, broker 1, to delete the records before an offset. Returns the low watermark and the error.
    async fn delete(&self, before: i64, timeout_ms: i32) -> (i64, ErrorCode) {
        let broker = &self.node(1).broker;
        let listener = broker.node.peers.inter_broker_listener();
        let image = broker.metadata.image();
        let address = image.broker(BrokerId(1)).and_then(|one| one.endpoint(&listener)).expect("it listens");
        let connection = broker.node.peers.connect(&listener, &address.host, address.port).await;
        let partition = DeleteRecordsPartition { partition_index: 0, offset: before };
        let topic = DeleteRecordsTopic { name: Str::from_static("t"), partitions: vec![partition] };
        let request = DeleteRecordsRequest { topics: vec![topic], timeout_ms };
        let response = connection.expect("it listens").call(&request).await.expect("it answers");
        let one = &response.topics[0].partitions[0];
        (one.low_watermark, ErrorCode::from_code(one.error_code).expect("it is known"))
    }

    async fn log_start(&self, id: i32) -> i64 {
        self.on_shard(id, PARTITION, |shard| shard.start_and_waiting_of(PARTITION)).await.0
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deletion_completes_when_every_live_replica_has_deleted_the_records() {
    let poll = Duration::from_secs(8);
    let cluster = Cluster::start("delete", 3, &[("replica.fetch.wait.max.ms", "8000")]).await;
    for text in ["a", "b", "c", "d"] {
        cluster.acknowledged(cluster.produce(1, text)).await;
    }
    let began = real::world().clock.now().mono;
    assert_eq!(cluster.delete(2, 10_000).await, (2, ErrorCode::None));
    assert_eq!((cluster.log_start(2).await, cluster.log_start(3).await), (2, 2));
    let took = real::world().clock.now().mono.since(began);
    assert!(took < poll / 2, "the deletion waited for a long poll: {took:?}");
    assert_eq!(cluster.delete(5, 10_000).await, (-1, ErrorCode::OffsetOutOfRange));
    // the deletion waits for a silent replica until it is fenced
    cluster.silence(3);
    assert_eq!(cluster.delete(3, 300).await, (2, ErrorCode::RequestTimedOut));
    let fencing = async {
        until("the leader's own start", async || cluster.log_start(1).await == 4).await;
        cluster.fence(3).await;
    };
    let (deleted, ()) = futures::future::join(cluster.delete(-1, 10_000), fencing).await;
    assert_eq!(deleted, (4, ErrorCode::None));
    let took = real::world().clock.now().mono.since(began);
    assert!(took < poll, "the waiting deletion was not woken: {took:?}");
}
