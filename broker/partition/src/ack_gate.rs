//! Decides whether a leader acknowledges records alone. That needs the broker's permit (`docs/internals/leases.md`) and
//! an open gate.
//!
//! The gate lets a broker give up a leadership without its log thread, and still lose no record with `acks=1`.
//!
//! 1. Before the log thread acknowledges records alone, it notes here where they are in its files.
//! 2. While that thread waits for its disk, followers fetch these records from the page cache through the gate.
//! 3. Once they have them, the gate is closed. Closing fails if the thread has noted more records meanwhile.
//! 4. Behind a closed gate, `acks=1` waits for the followers like `acks=all`.
//!
//! A gate is closed for one partition epoch, because the controller accepts the resignation only in that epoch.

use crate::{Partition, PartitionFetch, ReadResult, Shard, Shards, mutants};
use klamm_records::Batches;
use klamm_replication::{Acks, EpochEnd, PartitionEpoch};
use klamm_storage::{Limit, Log};
use klamm_types::{Bytes, Chunk, FileSlice, LeaderEpoch, Mono, Offset};
use klamm_world::{Disk, World};
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    sync::{Arc, atomic::Ordering},
};

/// Adjacent records are noted as one range up to this size. A follower gets one range with each fetch.
const RANGE_BYTES: u32 = 256 << 10;

#[derive(Default)]
pub struct AckGate(Mutex<GateState>);

#[derive(Default)]
struct GateState {
    closed_in: Option<PartitionEpoch>,
    unreplicated: Option<Box<Unreplicated>>,
}

/// The records from the high watermark up to the last one that the leader has acknowledged alone.
struct Unreplicated {
    last: EpochEnd,
    /// The end of the log before the epoch of `last`.
    epoch_start: EpochEnd,
    log_start: Offset,
    high_watermark: Offset,
    /// Each with the offset after it.
    ranges: VecDeque<(FileSlice, Offset)>,
}

impl GateState {
    /// A log thread may still be in an earlier epoch than the one for which the gate was closed.
    fn is_closed(&self, epoch: PartitionEpoch) -> bool {
        Some(epoch) <= self.closed_in
    }
}

impl AckGate {
    /// The end of the acknowledged records that followers may lack.
    #[must_use]
    pub fn unreplicated_end(&self) -> Option<EpochEnd> {
        self.0.lock().unreplicated.as_ref().map(|records| records.last)
    }

    /// Closes the gate if nothing was acknowledged alone beyond `replicated`, which all in-sync followers have.
    #[must_use]
    pub fn close(&self, epoch: PartitionEpoch, replicated: Option<EpochEnd>) -> bool {
        let mut state = self.0.lock();
        let is_safe = state.unreplicated.as_ref().is_none_or(|records| Some(records.last) == replicated);
        let closes = is_safe || mutants::DemoteWithAcknowledgedRecords.active();

        if closes {
            state.closed_in = Some(epoch);
        }
        closes
    }

    #[must_use]
    pub fn is_closed(&self, epoch: PartitionEpoch) -> bool {
        self.0.lock().is_closed(epoch)
    }

    /// Call this only if it is certain that the resignation has not taken effect.
    pub fn reopen(&self) {
        self.0.lock().closed_in = None;
    }

    /// Serves a follower from the page cache. `None` if the gate has no records for it.
    #[must_use]
    pub fn read(&self, disk: &dyn Disk, fetch: &PartitionFetch) -> Option<ReadResult> {
        let (slice, nothing) = {
            let state = self.0.lock();
            let records = state.unreplicated.as_ref().filter(|_| !mutants::WithholdUnreplicated.active())?;

            // Logs that have the same epoch at an offset are equal up to it. Other followers may have to truncate.
            let has = EpochEnd { epoch: fetch.last_fetched_epoch, end: fetch.offset };
            let is_prefix = fetch.current_leader_epoch == records.last.epoch
                && (has.epoch == records.last.epoch || has == records.epoch_start);
            let (slice, _) = records.ranges.iter().find(|(_, end)| is_prefix && *end > fetch.offset)?;

            (slice.clone(), ReadResult::empty(records.log_start, records.high_watermark))
        };

        let bytes = batches_from(disk.read_cached(&slice)?, fetch.offset)?;
        Some(ReadResult { records: vec![Chunk::Bytes(bytes)], ..nothing })
    }
}

/// `None` if no batch begins at `offset`.
fn batches_from(bytes: Bytes, offset: Offset) -> Option<Bytes> {
    let mut batches = Batches::new(bytes);
    loop {
        let rest = batches.rest().clone();
        if batches.next()?.ok()?.header().base_offset == offset {
            return Some(rest);
        }
    }
}

impl Unreplicated {
    fn push(&mut self, slice: FileSlice, end: Offset) {
        match self.ranges.back_mut() {
            Some((last, last_end))
                if Arc::ptr_eq(&last.file, &slice.file)
                    && last.position + u64::from(last.length) == slice.position
                    && last.length.saturating_add(slice.length) <= RANGE_BYTES =>
            {
                last.length += slice.length;
                *last_end = end;
            }
            _ => self.ranges.push_back((slice, end)),
        }
    }
}

/// The ranges of the files from `offset` to the log end. After a read error, followers get the rest only from the log
/// thread.
fn locate_records(log: &mut Log, mut offset: Offset) -> Vec<(FileSlice, Offset)> {
    let mut ranges = Vec::new();
    while let Ok(read) = log.read(offset, Limit::End, u32::MAX, true)
        && let (Some(slice), Some(first)) = (read.records, read.first)
    {
        offset = first.base_offset.plus(read.offsets.max(1) as i64);
        ranges.push((slice, offset));
    }
    ranges
}

impl Shards {
    /// Lets leaders acknowledge records alone until `end`, including those that wait for a permit.
    pub fn permit_acks(&self, world: &World, end: Option<Mono>) {
        let before = self.outbox().ack_permit.swap(end.map_or(0, |end| end.0), Ordering::SeqCst);

        // The clock is read after the swap. So if a log thread has found the old permit expired, this does too.
        if end.is_some() && world.clock.now().mono.0 > before {
            for shard in self.all() {
                let shard = shard.clone();
                let release = async move { shard.try_ask(Shard::release_acks).await.unwrap_or_default() };
                world.spawn.spawn("release acks", Box::pin(release));
            }
        }
    }
}

impl Shard {
    fn release_acks(&mut self) {
        let now = self.world.clock.now().mono;
        self.partitions.values_mut().for_each(|partition| partition.release_acks(now));
    }
}

impl Partition {
    /// Returns true if the records up to the log end may be acknowledged without the followers.
    pub(crate) fn pass_gate(&mut self, now: Mono) -> bool {
        let high_watermark = self.log.high_watermark();
        if !self.replica.has_followers() || self.log.end() <= high_watermark {
            return true;
        }

        if now.0 > self.outbox.ack_permit.load(Ordering::SeqCst) && !mutants::AcknowledgeWithoutLease.active()
        {
            return false;
        }

        if self.outbox.holds_acks.load(Ordering::Relaxed) && self.replica.check_append(Acks::All).is_ok() {
            return false;
        }

        // not under the lock, because this may read the disk
        let noted = self.placement.gate.unreplicated_end().map_or(high_watermark, |last| last.end);
        let ranges = locate_records(&mut self.log, noted);

        let mut state = self.placement.gate.0.lock();
        if self.replica.partition_epoch().is_none_or(|epoch| state.is_closed(epoch)) {
            return false;
        }

        let last = EpochEnd { epoch: self.epoch(), end: self.log.end() };
        let log_start = self.log.earliest();
        let records = state.unreplicated.get_or_insert_with(|| {
            Box::new(Unreplicated {
                last,
                log_start,
                high_watermark,
                epoch_start: self.epoch_start(),
                ranges: VecDeque::new(),
            })
        });
        if records.last.epoch != last.epoch {
            records.epoch_start = self.epoch_start();
        }

        records.last = last;
        for (slice, end) in ranges {
            records.push(slice, end);
        }
        true
    }

    /// The end of the log before the present leader epoch.
    fn epoch_start(&self) -> EpochEnd {
        let end = self.log.latest_epoch().map_or(Offset::NONE, |latest| latest.start);
        EpochEnd { epoch: self.log.epoch_of(end.plus(-1)).unwrap_or(LeaderEpoch::NONE), end }
    }

    /// The broker has asked for another leader of this partition, and the controller may have elected one.
    pub(crate) fn is_withdrawing(&self) -> bool {
        self.replica.partition_epoch().is_some_and(|epoch| self.placement.gate.is_closed(epoch))
    }

    /// Forgets the records that are committed, or all if this broker does not lead any more.
    pub(crate) fn trim_gate(&self) {
        let high_watermark = self.log.high_watermark();
        let mut state = self.placement.gate.0.lock();
        state.unreplicated.take_if(|records| records.last.end <= high_watermark || !self.replica.is_leader());

        if let Some(records) = &mut state.unreplicated {
            records.high_watermark = high_watermark;
            let committed = records.ranges.partition_point(|(_, end)| *end <= high_watermark);
            records.ranges.drain(..committed);
        }
    }
}
