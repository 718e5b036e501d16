//! One attempt to write the markers of a transaction. The coordinator repeats it for the partitions that are left.

use super::{leader_of, result_of, unless};
use crate::{partition_txn::write_markers, state::Broker};
use futures::future::join_all;
use klamm_metadata::{Image, decide::TRANSACTION_STATE};
use klamm_protocol::{
    ErrorCode, WriteTxnMarkersRequest,
    write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic},
    write_txn_markers_response::WritableTxnMarkerResult,
};
use klamm_transaction::{Markers, Partitions};
use klamm_types::{BrokerId, PartitionIndex};
use std::{collections::BTreeMap, time::Duration};

/// The longest wait for a leader. It is longer than the leader's own wait for its followers.
const ANSWER_MAX: Duration = Duration::from_secs(35);

/// Returns the partitions in which the marker may not be committed. Partitions of deleted topics need none.
pub(super) async fn write(broker: &Broker, markers: &Markers) -> Partitions {
    if markers.commits {
        broker.bucket.commits.note_delivery(markers.partitions.iter());
    }
    // A coordinator starts before its image is published. In an earlier image, a new topic looks like a deleted one.
    let is_recent = |image: &Image| {
        let own = image.partition(TRANSACTION_STATE, markers.coordinator);
        own.is_some_and(|partition| partition.leader_epoch >= markers.coordinator_epoch)
    };
    if !broker.metadata.wait_until(broker.node.now().plus(ANSWER_MAX), is_recent).await {
        return markers.partitions.clone();
    }
    let (image, mut by_leader) = (broker.metadata.image(), BTreeMap::<BrokerId, Partitions>::new());
    for (topic, index) in markers.partitions.iter() {
        if let Some(leader) = leader_of(&image, topic, index) {
            by_leader.entry(leader).or_default().insert(topic, index);
        }
    }
    drop(image);
    let left = join_all(by_leader.iter().map(|(leader, led)| write_at(broker, *leader, markers, led))).await;
    left.iter().flat_map(Partitions::iter).collect()
}

async fn write_at(broker: &Broker, leader: BrokerId, markers: &Markers, led: &Partitions) -> Partitions {
    let topics =
        led.by_topic().map(|(name, partition_indexes)| WritableTxnMarkerTopic { name, partition_indexes });
    let marker = WritableTxnMarker {
        producer_id: markers.producer.id.0,
        producer_epoch: markers.producer.epoch.0,
        transaction_result: markers.commits,
        topics: topics.collect(),
        coordinator_epoch: markers.coordinator_epoch.0,
        transaction_version: markers.protocol as i8,
    };
    let results = match leader {
        BrokerId::NONE => Vec::new(),
        _ if leader == broker.node.id => vec![write_markers(broker, &marker).await],
        _ => send(broker, leader, marker, led).await,
    };
    let mut done = Partitions::default();
    for topic in results.iter().flat_map(|result| &result.topics) {
        let marked = topic.partitions.iter().filter(|one| is_done(markers, &topic.name, one.error_code));
        done.extend(marked.map(|one| (&topic.name, PartitionIndex(one.partition_index))));
    }
    led.without(&done)
}

async fn send(
    broker: &Broker,
    leader: BrokerId,
    marker: WritableTxnMarker,
    led: &Partitions,
) -> Vec<WritableTxnMarkerResult> {
    let request = WriteTxnMarkersRequest { markers: vec![marker] };
    let sending = broker.links.request(broker, leader, &request, broker.node.now().plus(ANSWER_MAX));
    let has_moved =
        |image: &Image| led.iter().all(|(topic, index)| leader_of(image, topic, index) != Some(leader));
    match unless(broker, has_moved, sending).await {
        Some(Ok(response)) => return response.markers,
        Some(Err(error)) => tracing::debug!(%leader, %error, "transaction markers will be sent again"),
        None => {}
    }
    Vec::new()
}

fn is_done(markers: &Markers, topic: &str, code: i16) -> bool {
    let Err(error) = result_of(code) else { return true };
    let producer = markers.producer.id;
    if error == ErrorCode::InvalidProducerEpoch {
        // the partition has seen a later epoch, which begins only after the end of this transaction
        tracing::info!(%producer, topic, "a partition does not need the marker of a transaction");
        return true;
    }
    if !error.is_retriable() && error != ErrorCode::TransactionCoordinatorFenced {
        let error = error.name();
        tracing::warn!(%producer, topic, error, "a transaction marker is refused, and will be sent again");
    }
    false
}
