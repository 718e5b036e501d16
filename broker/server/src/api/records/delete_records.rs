//! DeleteRecords (KIP-107): moves the start of logs, and waits until all live replicas have deleted the records.

use crate::{api::call::Call, background::write_checkpoint, state::RequiredRole};
use klamm_partition::{DeletionProgress, Interest, LocalPartition, PartitionKey, Reader, Shard, Watch};
use klamm_protocol::{
    DeleteRecordsRequest, DeleteRecordsResponse, ErrorCode,
    delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult},
};
use klamm_security::acl::Operation;
use klamm_storage::{Checkpoint, Device};
use klamm_types::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicIdPartition};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// A request with a shorter timeout still waits this long for the disk.
const DISK_WAIT_MIN: Duration = Duration::from_secs(5);

type Outcome = Result<DeletionProgress, ErrorCode>;

/// The outcome on this broker, with the log directory.
type LocalOutcome = Result<(DeletionProgress, Arc<Device>), ErrorCode>;

/// The offset before which to delete, and the interest that is notified of progress.
type Deletion = (Offset, Arc<Interest>);

pub async fn handle(call: Arc<Call>, request: DeleteRecordsRequest) -> DeleteRecordsResponse {
    let watch = Arc::new(Watch::default());
    let mut items = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            let partition_index = PartitionIndex(partition.partition_index);
            let allowed = call.check_topic(Operation::Delete, &topic.name);
            let find = |()| call.broker.partition_by_name(&topic.name, partition_index, RequiredRole::Leader);
            let local = allowed.and_then(find);
            // clients must not delete records of internal topics
            let local = local.and_then(|local| match local.internal {
                true => Err(ErrorCode::InvalidTopicException),
                false => Ok(local),
            });
            let key =
                PartitionKey { id: TopicId::default(), name: topic.name.clone(), partition: partition_index };
            let interest = Interest::new(&watch, key, Reader::Deleter);
            items.push((local, (Offset(partition.offset), interest)));
        }
    }
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let mut outcomes = delete_everywhere(&call, items, &watch, timeout).await.into_iter();
    let topics = request.topics.iter().map(|topic| DeleteRecordsTopicResult {
        name: topic.name.clone(),
        partitions: topic
            .partitions
            .iter()
            .zip(outcomes.by_ref())
            .map(|(partition, outcome)| result(partition.partition_index, outcome))
            .collect(),
    });
    DeleteRecordsResponse { topics: topics.collect(), ..Default::default() }
}

/// Deletes the records on this broker. Then waits for the followers, or for the timeout.
async fn delete_everywhere(
    call: &Call,
    mut items: Vec<(Result<LocalPartition, ErrorCode>, Deletion)>,
    watch: &Watch,
    timeout: Duration,
) -> Vec<Outcome> {
    let (broker, deadline) = (&call.broker, call.arrived.plus(timeout));
    let for_disks = call.arrived.plus(timeout.max(DISK_WAIT_MIN));
    broker
        .shards
        .wait_for_own_disks(&broker.node.world, &mut items, for_disks, ErrorCode::RequestTimedOut)
        .await;

    let deleted = broker.shards.run_on_partitions(items.clone(), delete).await;
    let mut outcomes = checkpoint(call, deleted, timeout).await;
    loop {
        let waiting: Vec<_> = (0..items.len())
            .filter(|slot| outcomes[*slot].is_ok_and(|progress| progress.is_pending()))
            .collect();
        if waiting.is_empty() || broker.node.world.deadline(deadline, watch.wait()).await.is_err() {
            return outcomes;
        }
        drop(watch.take_marked()); // all waiting partitions are checked again
        let check = |slot: &usize| {
            let (local, (requested, interest)) = items[*slot].clone();
            interest.unmark();
            (local, (outcomes[*slot].map_or(requested, |progress| progress.before), interest))
        };
        let checks = waiting.iter().map(check).collect();
        let checked = broker.shards.run_on_partitions(checks, progress).await;
        for (slot, outcome) in waiting.into_iter().zip(checked) {
            outcomes[slot] = outcome;
        }
    }
}

/// Writes the log starts of each affected directory once. Without that, a crash would bring the records back.
async fn checkpoint(call: &Call, deleted: Vec<LocalOutcome>, timeout: Duration) -> Vec<Outcome> {
    let broker = &call.broker;
    let deadline = call.arrived.plus(timeout.max(DISK_WAIT_MIN));
    let devices: BTreeMap<_, _> =
        deleted.iter().flatten().map(|(_, device)| (device.path().to_owned(), Arc::clone(device))).collect();

    let mut writes = Vec::new();
    for (path, device) in devices {
        writes.push(async move {
            let write = write_checkpoint(broker, &device, Checkpoint::LogStarts);
            let result = match broker.node.world.deadline(deadline, write).await {
                Ok(written) => written.map_err(|_| ErrorCode::KafkaStorageError),
                Err(_) => Err(ErrorCode::RequestTimedOut),
            };
            (path, result)
        });
    }

    let written = BTreeMap::from_iter(futures::future::join_all(writes).await);
    let confirm = |(progress, device): (_, Arc<Device>)| written[device.path()].map(|()| progress);
    deleted.into_iter().map(|outcome| outcome.and_then(confirm)).collect()
}

fn delete(shard: &mut Shard, partition: TopicIdPartition, (before, interest): Deletion) -> LocalOutcome {
    let progress = shard.delete_records(partition, before, &interest)?;
    Ok((progress, Arc::clone(shard.leader(partition, LeaderEpoch::NONE)?.log().device())))
}

fn progress(shard: &mut Shard, partition: TopicIdPartition, (before, interest): Deletion) -> Outcome {
    shard.deletion_progress(partition, before, &interest)
}

fn result(partition_index: i32, outcome: Outcome) -> DeleteRecordsPartitionResult {
    let (low_watermark, error) = match outcome {
        Ok(progress) if progress.is_pending() => (progress.low_watermark, ErrorCode::RequestTimedOut),
        Ok(progress) => (progress.low_watermark, ErrorCode::None),
        Err(error) => (Offset::NONE, error),
    };
    DeleteRecordsPartitionResult { partition_index, low_watermark: low_watermark.0, error_code: error.code() }
}
