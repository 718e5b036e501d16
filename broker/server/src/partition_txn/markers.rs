//! Appends markers to the partitions that this broker leads.

use super::topic_of;
use crate::mutants;
use crate::state::{Broker, RequiredRole};
use futures::future::{BoxFuture, join_all};
use klamm_log::{Marker, MarkerCheck};
use klamm_metadata::decide::CONSUMER_OFFSETS;
use klamm_partition::{LocalPartition, PendingProduce, ProduceItem, ProduceWork};
use klamm_protocol::{
    ErrorCode,
    write_txn_markers_request::WritableTxnMarker,
    write_txn_markers_response::{
        WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    },
};
use klamm_records::ValidatedBatch;
use klamm_storage::Origin;
use klamm_types::{LeaderEpoch, PartitionIndex, ProducerEpoch, ProducerId};
use std::time::Duration;

/// The longest wait for the followers. The coordinator retries afterwards.
const COMMIT_MAX: Duration = Duration::from_secs(30);

/// Appends the marker to all its partitions, and waits until it is committed.
pub async fn write_markers(broker: &Broker, marker: &WritableTxnMarker) -> WritableTxnMarkerResult {
    let producer = (ProducerId(marker.producer_id), ProducerEpoch(marker.producer_epoch));
    let record = Marker { aborts: !marker.transaction_result, coordinator_epoch: marker.coordinator_epoch };
    let rule = MarkerCheck::of_version(marker.transaction_version);
    let deadline = broker.node.now().plus(COMMIT_MAX);
    let mut appends = Vec::new();
    for topic in &marker.topics {
        for index in &topic.partition_indexes {
            let partition =
                broker.partition_by_name(&topic.name, PartitionIndex(*index), RequiredRole::Leader);
            let append = partition.map(|partition| append_marker(broker, partition, producer, record, rule));
            appends.push(async move {
                broker.node.world.deadline(deadline, append?).await.unwrap_or(Err(ErrorCode::RequestTimedOut))
            });
        }
    }
    let outcomes = join_all(appends).await.into_iter();
    marker_result(marker, outcomes.map(|outcome| outcome.err().unwrap_or(ErrorCode::None)))
}

/// The result of a marker, with one code for each partition.
pub fn marker_result(
    marker: &WritableTxnMarker,
    mut codes: impl Iterator<Item = ErrorCode>,
) -> WritableTxnMarkerResult {
    let topics = marker.topics.iter().map(|topic| WritableTxnMarkerTopicResult {
        name: topic.name.clone(),
        partitions: topic
            .partition_indexes
            .iter()
            .zip(codes.by_ref())
            .map(|(index, code)| WritableTxnMarkerPartitionResult {
                partition_index: *index,
                error_code: code.code(),
            })
            .collect(),
    });
    WritableTxnMarkerResult { producer_id: marker.producer_id, topics: topics.collect() }
}

/// Starts the append. The future completes when the marker is committed.
pub fn append_marker(
    broker: &Broker,
    partition: LocalPartition,
    (producer, epoch): (ProducerId, ProducerEpoch),
    mut marker: Marker,
    rule: MarkerCheck,
) -> BoxFuture<'static, Result<(), ErrorCode>> {
    let now = broker.node.world.clock.now();
    if partition.internal && topic_of(broker, partition.id).is_some_and(|topic| topic == CONSUMER_OFFSETS) {
        marker.aborts &= !mutants::CommitAbortedOffsets.active();
        let batch = marker.batch(producer, epoch, now.wall);
        return Box::pin(broker.groups.coordinators.append_marker(partition.id.partition, batch, rule));
    }
    marker.aborts |= mutants::AbortInFirstPartition.active() && partition.id.partition.0 == 0;
    let (pending, batch) =
        (PendingProduce::new(1), ValidatedBatch::own(marker.batch(producer, epoch, now.wall)));
    let bytes = batch.batch().bytes().len();
    let work = ProduceWork {
        items: vec![ProduceItem {
            slot: 0,
            partition: partition.id,
            epoch: LeaderEpoch::NONE,
            batch,
            guard: None,
        }],
        origin: Origin::Marker(rule),
        wait_for_all: !mutants::AcknowledgeUncommittedMarker.active(),
        cut_off: !broker.session.has_lease(now.mono),
        pending: pending.clone(),
        reservation: None,
    };
    broker.shards.get(partition.shard).append_quick(work, bytes);

    let world = broker.node.world.clone();
    Box::pin(async move {
        pending.wait(&world, COMMIT_MAX).await;
        let mut outcomes = pending.outcomes_or(ErrorCode::RequestTimedOut).into_iter();
        outcomes.try_for_each(|outcome| outcome.map(drop).map_err(|refused| refused.code))
    })
}
