//! Appends markers to the partitions that this broker leads.

use super::topic_of;
use crate::state::Broker;
use futures::future::BoxFuture;
use klamm_log::{Marker, MarkerCheck};
use klamm_metadata::decide::CONSUMER_OFFSETS;
use klamm_partition::{LocalPartition, PendingProduce, ProduceItem, ProduceWork};
use klamm_protocol::ErrorCode;
use klamm_records::ValidatedBatch;
use klamm_storage::Origin;
use klamm_types::{LeaderEpoch, Mutant, ProducerEpoch, ProducerId};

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
        marker.aborts &= !Mutant::CommitAbortedOffsets.active();
        let batch = marker.batch(producer, epoch, now.wall);
        return Box::pin(broker.groups.coordinators.append_marker(partition.id.partition, batch, rule));
    }
    marker.aborts |= Mutant::AbortInFirstPartition.active() && partition.id.partition.0 == 0;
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
        wait_for_all: !Mutant::AcknowledgeUncommittedMarker.active(),
        cut_off: broker.session.has_expired(now.mono),
        pending: pending.clone(),
        reservation: None,
    };
    broker.shards.get(partition.shard).append_quick(work, bytes);
    Box::pin(async move {
        pending.clone().await;
        let mut outcomes = pending.outcomes_or(ErrorCode::UnknownServerError).into_iter();
        outcomes.try_for_each(|outcome| outcome.map(drop).map_err(|refused| refused.code))
    })
}
