//! Adds the records that are only in the bucket to the reads of a fetch.

use crate::{fetch::DuePartition, state::Broker};
use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use klamm_partition::{ReadResult, ResponseRoom};
use klamm_protocol::ErrorCode;
use klamm_tiering::{ArchivedRecords, READ_AHEAD_BLOCKS};
use klamm_types::{Chunk, Offset};

type Outcome = Result<ReadResult, ErrorCode>;

/// Adds what the cache has, and starts to load the rest. Until `give_up` ends, it waits for the first records, so that
/// a slow bucket delays no local ones. Returns true if `give_up` has ended.
pub async fn add_archived(
    broker: &Broker,
    due: &[DuePartition],
    outcomes: &mut [Outcome],
    mut room: ResponseRoom,
    give_up: impl Future<Output = ()>,
) -> bool {
    let mut wanted = Vec::new();
    for (slot, read) in
        outcomes.iter().enumerate().filter_map(|(slot, read)| Some((slot, read.as_ref().ok()?)))
    {
        room.take(read.counted_bytes());
        wanted.extend(read.archived.clone().map(|range| (slot, range)));
    }
    // more partitions would push each other's blocks out of the cache; they get their turn when these have had theirs
    wanted.truncate(READ_AHEAD_BLOCKS / 2);
    let ahead = READ_AHEAD_BLOCKS / wanted.len().max(1);
    let mut reads = FuturesUnordered::new();
    for (slot, range) in wanted {
        let (offset, bytes_max) = (due[slot].fetch.offset, due[slot].fetch.bytes_max.min(room.left_bytes()));
        reads.push(async move {
            (slot, klamm_tiering::read(broker, &range, offset, bytes_max as usize, ahead).await)
        });
    }
    let (mut give_up, mut waits) =
        (std::pin::pin!(give_up), room.is_unused() && outcomes.iter().all(Result::is_ok));
    loop {
        let next = match waits {
            false => reads.next().now_or_never().flatten(),
            true => tokio::select! {
                biased;
                next = reads.next() => next,
                () = &mut give_up => return true,
            },
        };
        let Some((slot, found)) = next else { return false };
        let fetch = &due[slot].fetch;
        match (found, &mut outcomes[slot]) {
            // only the first batch of a response may exceed the limits (KIP-74)
            (Ok(found), _)
                if !room.is_unused() && found.bytes() > fetch.bytes_max.min(room.left_bytes()) as usize => {}
            (Ok(found), Ok(read)) => {
                fill(read, found, fetch.offset);
                room.take(read.bytes());
            }
            (Ok(_), Err(_)) => {}
            (Err(error), outcome) => *outcome = Err(error),
        }
        waits &= room.is_unused() && outcomes[slot].is_ok();
    }
}

fn fill(read: &mut ReadResult, found: ArchivedRecords, offset: Offset) {
    if let Some((_, offsets)) = &mut read.consumed {
        *offsets = found.next.0.abs_diff(offset.0);
    }
    read.records = found.records.into_iter().map(Chunk::Bytes).collect();
    read.aborted = Some(found.aborted);
}
