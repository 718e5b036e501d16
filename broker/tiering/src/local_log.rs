//! Reads a led log for an upload. The log thread does not wait for the disk.

use super::{
    ask,
    error::{BucketError, Result},
};
use crate::Host;
use crate::mutants;
use klamm_archive::{Content, LogView};
use klamm_log::LeaderEpochCache;
use klamm_partition::{
    FetchClient, Holdback, LocalPartition, Partition, PartitionFetch, ReadRequest, ReadResult,
};
use klamm_storage::{Limit, read_slice};
use klamm_types::{Chunk, LeaderEpoch, Offset};
use std::ops::Range;

/// Runs `work` on the partition, if this broker still leads it in the epoch of `log`.
pub(super) async fn on_leader<T: Send + 'static>(
    broker: &dyn Host,
    log: &LogView,
    work: impl FnOnce(&mut Partition) -> T + Send + 'static,
) -> Result<T> {
    let (id, epoch) = (log.id, log.epoch);
    Ok(ask(broker, id, move |shard| shard.leader(id, epoch).map(work)).await??)
}

pub(super) async fn epochs(broker: &dyn Host, log: &LogView) -> Result<LeaderEpochCache> {
    on_leader(broker, log, |leader| leader.log().epochs().clone()).await
}

/// Reads stable batches from `offset` on: at least one, and about `bytes_max`.
pub(super) async fn content(
    broker: &dyn Host,
    log: &LogView,
    offset: Offset,
    bytes_max: usize,
) -> Result<Content> {
    let limit = if mutants::ArchiveUncommitted.active() { Limit::End } else { Limit::LastStable };
    content_within(broker, log, offset..log.stable, limit, bytes_max).await
}

/// Reads batches of `offsets`, which end before `visible`. Only stable ones come with their aborted transactions.
pub(super) async fn content_within(
    broker: &dyn Host,
    log: &LogView,
    offsets: Range<Offset>,
    visible: Limit,
    bytes_max: usize,
) -> Result<Content> {
    let offset = offsets.start;
    let mut content = Content::new(offset);
    let local = LocalPartition { id: log.id, shard: broker.shards().index_of(log.id), internal: false };
    while content.end < offsets.end && content.bytes <= bytes_max - bytes_max / 8 {
        let (from, limit) = (content.end, offsets.end);
        let bytes_before = content.bytes;
        let is_paced = is_paced(broker);
        let step_bytes = if is_paced { broker.bucket().limits.block_bytes() } else { usize::MAX };

        let read = read(broker, log, from, visible, step_bytes.min(bytes_max - content.bytes) as u32).await?;
        let aborted = match visible {
            Limit::HighWatermark => Vec::new(),
            _ => broker.aborted_of(local, &read).await?.ok_or(BucketError::Outdated)?,
        };
        let Some(Chunk::File(slice)) = read.records.into_iter().next() else { break };
        let add = move || {
            let is_added = read_slice(&slice).is_ok_and(|bytes| content.add(&bytes, &aborted, limit));
            (content, is_added)
        };
        let is_added;
        (content, is_added) = broker.world().blocking(add).await;
        if !is_added {
            on_leader(broker, log, move |leader| leader.suspect(from)).await?;
            break;
        }

        if is_paced {
            let turn = broker.bucket().pace.lock().take_turn(broker.now(), content.bytes - bytes_before);
            broker.world().clock.sleep_until(turn).await;
        }
    }
    if content.bytes == 0 {
        let name = on_leader(broker, log, |leader| leader.log().name().clone()).await?;
        return Err(BucketError::Unavailable(format!(
            "the local log of {name} is damaged at offset {offset}"
        )));
    }
    Ok(content)
}

/// A broker that stops has no time to lose, and soon no producers.
fn is_paced(broker: &dyn Host) -> bool {
    let bucket = broker.bucket();
    !bucket.status.lacks_last_point() && bucket.pace.lock().applies(broker.now())
}

async fn read(
    broker: &dyn Host,
    log: &LogView,
    offset: Offset,
    limit: Limit,
    bytes_max: u32,
) -> Result<ReadResult> {
    let mut warmed = 0;
    loop {
        let request = ReadRequest {
            partition: log.id,
            fetch: PartitionFetch {
                offset,
                bytes_max,
                current_leader_epoch: log.epoch,
                last_fetched_epoch: LeaderEpoch::NONE,
                log_start: Offset::NONE,
                has_consumers: false,
            },
            limit,
            client: FetchClient::Peer,
            holdback: Holdback::None,
            interest: None,
            // the index of the segment, the records near the offset, and the index of aborted transactions
            waits: warmed >= 3,
            takes_bytes: false,
        };
        let now = broker.world().clock.now();
        let mut read =
            on_leader(broker, log, move |leader| leader.read(now, &request, bytes_max, true)).await??;
        let Some(uncached) = read.uncached.take() else { return Ok(read) };
        broker.world().warm([uncached]).await;
        warmed += 1;
    }
}
