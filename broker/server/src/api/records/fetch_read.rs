//! Reads the partitions of a fetch on the log threads, and waits for more records if the client asks for it.

use super::{
    archived::add_archived,
    fetch::{TOPIC_IDS_FROM, limit_of},
    fetch_racks::{held_until, wait_while_held},
};
use crate::{
    api::call::Call,
    fetch::{DuePartition, ReadOutcome, ReportedOffsets, SessionFetch},
    state::RequiredRole,
};
use klamm_partition::{
    ByShard, FetchClient, Holdback, LocalPartition, PartitionKey, ReadRequest, ReadResult, ResponseRoom,
};
use klamm_protocol::{ErrorCode, FetchRequest};
use klamm_security::acl::Operation;
use klamm_storage::Limit;
use klamm_types::Offset;
use std::{sync::Arc, time::Duration};

/// The result of reading one partition.
pub(super) type Outcome = Result<ReadResult, ErrorCode>;

/// Reads the due partitions. While they have less than `min_bytes`, waits for changes and reads again, until
/// `max_wait_ms` is over.
pub(super) async fn read_enough(
    call: &Call,
    request: &FetchRequest,
    client: &FetchClient,
    fetch: SessionFetch,
    bytes_max: u32,
) -> (Vec<DuePartition>, Vec<Outcome>) {
    let wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    let deadline = call.arrived.plus(wait);
    let min_bytes = u32::try_from(request.min_bytes).unwrap_or(0).min(bytes_max);
    let limit = limit_of(call, request);
    let room = ResponseRoom::new(bytes_max);
    let SessionFetch { session, mut due, watch, incremental } = fetch;
    let closes_session = !incremental && due.is_empty(); // a request without partitions only closes its session
    let learns_offsets = matches!(client, FetchClient::Follower(_)) && session.id != 0;
    let world = &call.broker.node.world;
    let mut outcomes = Vec::new();
    loop {
        let held_until = held_until(call, request, client);
        let holdback = if held_until.is_some() { Holdback::All } else { throttle_of(call, client) };
        read_warm(call, &due, &mut outcomes, (room, limit, client, holdback)).await;
        let mut has_waited = false;
        if outcomes.iter().flatten().any(|read| read.archived.is_some()) {
            let give_up = async { world.deadline(deadline, watch.wait()).await.unwrap_or_default() };
            // boxed, so that other fetches do not pay for its size
            has_waited = Box::pin(add_archived(&call.broker, &due, &mut outcomes, room, give_up)).await;
        }
        let bytes: u64 = outcomes.iter().flatten().map(|read| u64::from(read.counted_bytes())).sum();
        let mut read =
            due.iter().zip(&outcomes).filter_map(|(due, outcome)| Some((due, outcome.as_ref().ok()?)));
        let enough = bytes >= u64::from(min_bytes)
            || wait.is_zero()
            || closes_session
            || read.any(|(due, read)| read.bytes() > 0 && read.counted_bytes() >= due.fetch.bytes_max)
            || outcomes.iter().any(Result::is_err)
            || outcomes.iter().flatten().any(|read| read.archived.is_some() && read.bytes() > 0)
            || has_waited && call.broker.node.now() >= deadline
            || outcomes.iter().flatten().any(|read| read.diverging.is_some() || read.preferred.is_some())
            || learns_offsets && has_new_offsets(&due, &outcomes);
        let change = async {
            match held_until {
                Some(until) => Box::pin(wait_while_held(call, &watch, until)).await,
                None => watch.wait().await,
            }
        };
        if enough || !has_waited && world.deadline(deadline, change).await.is_err() {
            return (due, outcomes);
        }

        // A step of a session's sweep has thousands of partitions, which need no second read.
        let at_end = due.iter().zip(&outcomes).filter_map(|(due, outcome)| match summary_of(outcome) {
            (offsets, ReadOutcome::Empty) => Some((due, offsets)),
            _ => None,
        });
        if let Some(changed) = session.due_again(at_end) {
            due = changed;
            outcomes.clear();
        }
    }
}

fn throttle_of(call: &Call, client: &FetchClient) -> Holdback {
    let is_follower = matches!(client, FetchClient::Follower(_));
    if is_follower && call.broker.throttles.leader.is_exceeded(call.broker.node.now()) {
        Holdback::Throttled
    } else {
        Holdback::None
    }
}

/// Returns true if a follower must get a response at once because of a new offset:
///
/// - the log start, because a DeleteRecords request waits until the follower has deleted the records too
/// - the high watermark, if consumers read from the follower
fn has_new_offsets(due: &[DuePartition], outcomes: &[Outcome]) -> bool {
    let mut read = due.iter().zip(outcomes).filter_map(|(due, outcome)| Some((due, outcome.as_ref().ok()?)));
    read.any(|(due, read)| {
        due.lacks_log_start(read.log_start)
            || due.interest.has_consumers() && due.lacks_high_watermark(read.high_watermark)
    })
}

pub(super) fn local_partition(
    call: &Call,
    key: &PartitionKey,
    client: &FetchClient,
) -> Result<LocalPartition, ErrorCode> {
    let (broker, PartitionKey { id, name, partition }) = (&call.broker, key);
    let role = match client {
        // Consumers return to the leader only every few minutes, and would fall behind with this replica until then.
        FetchClient::Consumer { .. } if broker.fetches.rack_aware => RequiredRole::InSync,
        FetchClient::Consumer { .. } | FetchClient::Peer => RequiredRole::Replica,
        FetchClient::LeaderOnlyConsumer | FetchClient::Follower(_) => RequiredRole::Leader,
    };
    // A follower's permission is checked once for the request.
    let is_follower = matches!(client, FetchClient::Follower(_) | FetchClient::Peer);
    let local = if call.version >= TOPIC_IDS_FROM {
        if !is_follower {
            call.check_topic_id(Operation::Read, id.0)?;
        }
        broker.partition_by_id(id.0, *partition, role)
    } else {
        if !is_follower {
            call.check_topic(Operation::Read, name)?;
        }
        broker.partition_by_name(name, *partition, role)
    }?;

    let is_held = !is_follower && crate::undelete::holds_readers(broker, local.id.topic);
    if is_held { Err(ErrorCode::NotLeaderOrFollower) } else { Ok(local) }
}

/// Reads the partitions until their data is in the page cache, so that no log thread waits for the device. The
/// first pass may need the index of a segment, the second one the records near the offset,
/// and the third one the index of aborted transactions.
async fn read_warm(
    call: &Call,
    due: &[DuePartition],
    outcomes: &mut Vec<Outcome>,
    limits: (ResponseRoom, Limit, &FetchClient, Holdback),
) {
    for waits in [false, false, false, true] {
        read(call, due, outcomes, limits, waits).await;
        let uncached: Vec<_> = outcomes.iter().flatten().filter_map(|read| read.uncached.clone()).collect();
        if uncached.is_empty() {
            return;
        }
        call.broker.node.world.warm(uncached).await;
    }
}

/// Reads the partitions once, one log thread after the other. The first partition with records returns a whole batch,
/// even if that is larger than the limit (KIP-74).
///
/// `outcomes` is empty, or has an earlier read of the same partitions. Those in which the client was at the end are
/// read again only if they have changed. So a fetch without a session pays once for its quiet partitions.
async fn read(
    call: &Call,
    due: &[DuePartition],
    outcomes: &mut Vec<Outcome>,
    (mut room, limit, client, holdback): (ResponseRoom, Limit, &FetchClient, Holdback),
    waits: bool,
) {
    debug_assert!(
        outcomes.is_empty() || outcomes.len() == due.len(),
        "the outcomes belong to other partitions"
    );
    outcomes.resize(due.len(), Err(ErrorCode::NotLeaderOrFollower));

    let mut by_shard = ByShard::default();
    for (slot, DuePartition { key, fetch, interest, .. }) in due.iter().enumerate() {
        if summary_of(&outcomes[slot]).1 == ReadOutcome::Empty && !interest.is_marked() {
            continue;
        }

        let partition = local_partition(call, key, client);
        // The error of a local partition stays if its log thread does not answer.
        outcomes[slot] = Err(partition.err().unwrap_or(ErrorCode::NotLeaderOrFollower));

        let Ok(partition) = partition else { continue };
        let fetch = fetch.clone();
        let client = client.clone();
        let interest = Some(Arc::clone(interest));
        let item = ReadRequest {
            partition: partition.id,
            fetch,
            limit,
            client,
            holdback,
            interest,
            waits,
            takes_bytes: true,
        };
        by_shard.push(partition.shard, (slot, item));
    }

    for (shard, items) in by_shard {
        if !matches!(client, FetchClient::Follower(_)) && call.broker.shards.is_opening() {
            let ids = items.iter().map(|(_, item)| item.partition).collect();
            Box::pin(call.broker.shards.open_in_steps(shard, ids)).await;
        }

        let results = call.broker.shards.get(shard).ask_quick(move |shard| shard.read_all(items, room)).await;
        let results = match (results, client) {
            (None, FetchClient::Follower(_)) => read_through_gates(call, due, client, shard, room),
            (results, _) => results.unwrap_or_default(),
        };

        for (slot, outcome) in results {
            match &outcome {
                Ok(read) => room.take(read.counted_bytes()),
                Err(ErrorCode::OffsetMovedToTieredStorage) => {
                    if let Ok(partition) = local_partition(call, &due[slot].key, client) {
                        call.broker.bucket.check_head_for_follower(partition.id);
                    }
                }
                Err(_) => {}
            }
            outcomes[slot] = outcome;
        }
    }
}

/// Gives a follower the acknowledged records of a stalled log thread, so that it can take over.
fn read_through_gates(
    call: &Call,
    due: &[DuePartition],
    client: &FetchClient,
    shard: usize,
    mut room: ResponseRoom,
) -> Vec<(usize, Outcome)> {
    let mut results = Vec::new();
    for (slot, DuePartition { key, fetch, .. }) in due.iter().enumerate() {
        if let Ok(partition) = local_partition(call, key, client)
            && partition.shard == shard
            && room.left_bytes() > 0
            && let Some((placement, _)) = call.broker.shards.dirs().placement(partition.id)
            && let Some(read) = placement.gate.read(call.broker.node.world.disk.as_ref(), fetch)
        {
            room.take(read.counted_bytes());
            results.push((slot, Ok(read)));
        }
    }
    results
}

pub(super) fn summary_of(outcome: &Outcome) -> (ReportedOffsets, ReadOutcome) {
    match outcome {
        Ok(read) => {
            let kind = match read {
                _ if read.preferred.is_some() => ReadOutcome::PreferredReplica,
                _ if read.bytes() > 0 || read.diverging.is_some() => ReadOutcome::Records,
                _ if read.at_end => ReadOutcome::Empty,
                _ => ReadOutcome::NoRoom,
            };
            let (high_watermark, _) = read.reported_ends();
            (ReportedOffsets { high_watermark, log_start: read.log_start }, kind)
        }
        Err(_) => {
            (ReportedOffsets { high_watermark: Offset::NONE, log_start: Offset::NONE }, ReadOutcome::Error)
        }
    }
}
