//! Records and offsets from the bucket, for consumers. A failure is never taken for a deletion, so no consumer skips a
//! record because the bucket fails.

use super::{
    ask,
    error::{BucketError, Result, if_present},
    reader::{HEAD_AGE_MIN, Reader},
    status::Task,
};
use crate::Host;
use futures::FutureExt;
use klamm_archive::Selection;
use klamm_metadata::decide::Origin;
use klamm_partition::{AbortedRange, ArchivedRange, TimestampAndOffset};
use klamm_protocol::ErrorCode;
use klamm_records::{BatchBuilder, Batches, Compression, NO_TIMESTAMP};
use klamm_types::{Bytes, LeaderEpoch, Offset, Wall};
use std::ops::Range;

/// The most full blocks that are loaded ahead for all partitions of a fetch.
pub const READ_AHEAD_BLOCKS: usize = 32;

/// Timestamps of ListOffsets (KIP-734, KIP-1005, KIP-1023).
const MAX_TIMESTAMP: Wall = Wall(-3);
const LATEST_TIERED: Wall = Wall(-5);
const EARLIEST_PENDING_UPLOAD: Wall = Wall(-6);

#[derive(Debug, Default)]
pub struct ArchivedRecords {
    /// Whole batches.
    pub records: Vec<Bytes>,
    pub next: Offset,
    pub aborted: Vec<AbortedRange>,
}

impl ArchivedRecords {
    pub fn bytes(&self) -> usize {
        self.records.iter().map(Bytes::len).sum()
    }

    /// Consumers get no batches that compaction has emptied (docs/internals/log.md).
    fn add(&mut self, selection: Selection) {
        let batches = || Batches::new(selection.records.clone()).map_while(std::result::Result::ok);
        if batches().any(|batch| batch.header().record_count == 0) {
            let filled = batches().filter(|batch| batch.header().record_count > 0);
            self.records.extend(filled.map(|batch| batch.bytes().clone()));
        } else if !selection.records.is_empty() {
            self.records.push(selection.records.clone());
        }
        self.aborted
            .retain(|known| !self.records.is_empty() && selection.aborted.iter().all(|one| one != known));
        self.aborted.extend(selection.aborted);
        self.next = selection.next;
    }
}

/// The buckets that may have `offset`, each with the end of what it provides. During a restore the source has the old
/// records until its own retention deletes them, and the cluster's bucket from the time at which they are copied.
fn places(broker: &dyn Host, range: &ArchivedRange, offset: Offset) -> Vec<Result<(Reader, Offset)>> {
    let (bucket, end) = (broker.bucket(), range.offsets.end);
    let own = bucket.own_reader(range.id).map(|reader| (reader, end));
    let image = broker.image();
    if offset >= range.restored_end || Origin::of(&image, range.id.topic).is_none() {
        return vec![own];
    }
    let source = bucket.source_reader(&image, range.id).map(|reader| (reader, end.min(range.restored_end)));
    if own.is_ok() { vec![source, own] } else { vec![source] }
}

async fn select(
    broker: &dyn Host,
    range: &ArchivedRange,
    offset: Offset,
    bytes_max: usize,
    ahead: usize,
) -> Result<Selection> {
    let mut first_error = None;
    for place in places(broker, range, offset) {
        let read = async {
            let (reader, end) = place?;
            let selection = reader.read(offset..end, bytes_max).await?;
            if ahead > 0 {
                reader.read_ahead(selection.next..end, ahead);
            }
            Ok(selection)
        };
        match read.await {
            Ok(selection) => return Ok(selection),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    Err(first_error.unwrap_or(BucketError::Outdated))
}

/// Reads batches from `offset` on, up to `bytes_max`. The first one may be larger. It waits for one block, and adds
/// those that are in the cache. Returns no records while the bucket is slow or down.
///
/// # Errors
/// `KAFKA_STORAGE_ERROR`, after which clients try again.
pub async fn read(
    broker: &dyn Host,
    range: &ArchivedRange,
    offset: Offset,
    bytes_max: usize,
    ahead: usize,
) -> std::result::Result<ArchivedRecords, ErrorCode> {
    let mut found = ArchivedRecords { next: offset, ..ArchivedRecords::default() };
    while found.records.is_empty() && found.next < range.offsets.end {
        match select(broker, range, found.next, bytes_max, ahead).await {
            Ok(selection) => found.add(selection),
            Err(error) => {
                return handle_error(broker, range, error).await.map(|()| ArchivedRecords::default());
            }
        }
    }
    if found.records.is_empty() {
        found.records.push(empty_batch(found.next.plus(-1))); // it moves the consumer to the local log
    }
    let first_end = found.next;
    while let Some(left @ 1..) =
        bytes_max.checked_sub(found.bytes()).filter(|_| found.next < range.offsets.end)
    {
        match select(broker, range, found.next, left, 0).now_or_never() {
            Some(Ok(selection)) if selection.records.len() <= left => found.add(selection),
            _ => break,
        }
    }
    // many small blocks may have used up the window of the first one
    if found.next > first_end
        && let Ok((reader, end)) = places(broker, range, found.next).swap_remove(0)
    {
        reader.read_ahead(found.next..end, ahead);
    }
    Ok(found)
}

fn empty_batch(offset: Offset) -> Bytes {
    let mut builder = BatchBuilder::new(offset, Compression::None);
    builder.push(NO_TIMESTAMP, None, None, &[]);
    builder.build().without_records().bytes().clone()
}

async fn handle_error(
    broker: &dyn Host,
    range: &ArchivedRange,
    error: BucketError,
) -> std::result::Result<(), ErrorCode> {
    // With a bucket of its own the leader follows the start by itself, and may have copied the records.
    if let (BucketError::Expired(start), None) = (&error, &broker.bucket().own) {
        let (id, start) = (range.id, range.restored_end.min(*start));
        let _ = ask(broker, id, move |shard| shard.leader(id, LeaderEpoch::NONE)?.expire_before(start)).await;
    }
    broker.bucket().doubt_after(range.id, &error);
    let passes = error.is_usual() || matches!(error, BucketError::Unavailable(_));
    broker.bucket().status.report::<()>(Task::Reads, Err(error));
    if passes { Ok(()) } else { Err(ErrorCode::KafkaStorageError) }
}

/// Completes the answer of ListOffsets, which is `local` for the records on the disk.
///
/// # Errors
/// `KAFKA_STORAGE_ERROR`.
pub async fn find_offset(
    broker: &dyn Host,
    range: &ArchivedRange,
    timestamp: Wall,
    local: TimestampAndOffset,
) -> std::result::Result<TimestampAndOffset, ErrorCode> {
    let found = match timestamp {
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD if range.is_tiered => {
            uploaded(broker, range, timestamp).await
        }
        MAX_TIMESTAMP => newest(broker, range, local).await,
        Wall(0..) => search(broker, range, timestamp).await,
        _ => return Ok(local),
    };
    let found = broker.bucket().status.report(Task::Reads, found).ok_or(ErrorCode::KafkaStorageError)?;
    Ok(found.unwrap_or(local))
}

async fn uploaded(
    broker: &dyn Host,
    range: &ArchivedRange,
    timestamp: Wall,
) -> Result<Option<TimestampAndOffset>> {
    let reader = broker.bucket().own_reader(range.id)?;
    reader.forget_head(HEAD_AGE_MIN);
    let head = if_present(reader.head().await)?.filter(|head| !head.covered().is_empty());
    let at = |offset, epoch: Option<_>| TimestampAndOffset {
        timestamp: NO_TIMESTAMP,
        offset,
        epoch: epoch.unwrap_or(LeaderEpoch::NONE),
    };
    Ok(match (head, timestamp) {
        (Some(head), LATEST_TIERED) => Some(at(head.end.plus(-1), head.epochs.epoch_of(head.end.plus(-1)))),
        (Some(head), _) => Some(at(head.end.max(range.offsets.start), head.epochs.epoch_of(head.end))),
        (None, LATEST_TIERED) => None,
        (None, _) => Some(at(range.offsets.end, None)),
    })
}

/// The offsets that are only in buckets, each part with the bucket that has it.
fn parts(broker: &dyn Host, range: &ArchivedRange) -> Result<Vec<(Reader, Range<Offset>)>> {
    let (mut parts, mut next) = (Vec::new(), range.offsets.start);
    while next < range.offsets.end {
        let (reader, end) = places(broker, range, next).swap_remove(0)?;
        parts.push((reader, next..end));
        next = end;
    }
    Ok(parts)
}

async fn search(broker: &dyn Host, range: &ArchivedRange, time: Wall) -> Result<Option<TimestampAndOffset>> {
    for (reader, offsets) in parts(broker, range)? {
        let found = match reader.search(offsets.clone(), time).await {
            Err(error) if reader.may_retry(&error) => reader.search(offsets, time).await,
            found => found,
        };
        if let Some(found) = found? {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

async fn newest(
    broker: &dyn Host,
    range: &ArchivedRange,
    local: TimestampAndOffset,
) -> Result<Option<TimestampAndOffset>> {
    let mut max = NO_TIMESTAMP;
    for (reader, offsets) in parts(broker, range)? {
        let head = reader.head().await?;
        let extents = head.extents_from(offsets.start).iter().filter(|extent| extent.start < offsets.end);
        max = extents.fold(max, |max, extent| max.max(extent.max_timestamp));
    }
    if max < local.timestamp.max(Wall(0)) { Ok(None) } else { search(broker, range, max).await }
}
