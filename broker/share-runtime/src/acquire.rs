//! Acquires records for a fetch. The read, the choice and the locks are one step on the log thread, so two members
//! never read the same records to find that one of them was too late. Only the headers of the batches are read here.
//! The response has slices of the log's files.

use super::{
    LedShare, Session, archived,
    headers::{Headers, Stop},
    state::refusal,
};
use crate::Host;
use klamm_coordinator_runtime::CoordinatorLog;
use klamm_partition::{
    AbortedRange, FetchClient, Holdback, Interest, PartitionFetch, ReadRequest, ReadResult, ResponseRoom,
    Shard,
};
use klamm_protocol::{ErrorCode, Refused};
use klamm_share::{Acquired, Demand, LogBatch};
use klamm_storage::{Limit, intact_length};
use klamm_types::{Chunk, FileSlice, LeaderEpoch, Now, Offset};
use std::sync::Arc;

/// The most bytes of one partition in a response, except for a larger first batch. It bounds the work of one step.
const READ_BYTES_MAX: u32 = 4 << 20;

/// What a fetch wants from one partition.
#[derive(Clone)]
pub struct Acquisition {
    pub share: Arc<LedShare>,
    pub session: Arc<Session>,
    pub interest: Arc<Interest>,
    /// With no records, the result only says how many bytes there are.
    pub demand: Demand,
    pub room: ResponseRoom,
}

#[derive(Default)]
pub struct Delivery {
    pub acquired: Vec<Acquired>,
    /// The batches with the acquired records.
    pub records: Vec<Chunk>,
    /// The size of the read, acquired or not.
    pub available_bytes: u32,
    /// The read has ended at its limit, so that waiting would not make it larger.
    pub is_full: bool,
    /// There is nothing to acquire until the interest is marked.
    pub is_drained: bool,
    /// The offset of the read, if its batches must be checked.
    unchecked_from: Option<Offset>,
}

/// The result of a step. Except for the first, each asks for something that the log thread must not wait for.
enum Step {
    Done(Delivery),
    Warm(FileSlice),
    ConfirmLeadership,
    FindAborted(Offset, ReadResult),
    ReadArchived(Offset, ReadResult),
    /// The start offset has passed records that are not delivered.
    Again,
}

/// Only the acquired batches are checked, which may be a small part of the read. Damage costs their records one
/// attempt: once it is known, reads fail before they lock anything.
pub async fn acquire(broker: &dyn Host, acquisition: Acquisition) -> Result<Delivery, Refused> {
    let partition = acquisition.share.local;
    let delivery = lock_records(broker, acquisition).await?;
    let Some(from) = delivery.unchecked_from else { return Ok(delivery) };

    let records = delivery.records.clone();
    let is_damaged =
        |chunk: &Chunk| matches!(chunk, Chunk::File(slice) if intact_length(slice, true) < slice.length);
    if broker.world().blocking(move || records.iter().any(is_damaged)).await {
        broker.shards().suspect(partition, from).await;
        return Err(refusal(ErrorCode::KafkaStorageError));
    }
    Ok(delivery)
}

async fn lock_records(broker: &dyn Host, acquisition: Acquisition) -> Result<Delivery, Refused> {
    let (world, share) = (broker.world(), &acquisition.share);
    let (shard, mut warmed, mut is_confirmed) = (broker.shards().get(share.local.shard), 0, false);
    share.watch(&acquisition.interest);
    loop {
        let (now, attempt) = (world.clock.now(), acquisition.clone());
        let cut_off = (!is_confirmed).then(|| !broker.has_lease(now.mono));
        // the index of the segment, the records near the offset, and the others
        let waits = warmed >= 3;
        let work = move |shard: &mut Shard| attempt.step(shard, now, cut_off, waits);
        let step = if waits { shard.try_ask(work).await } else { shard.ask_quick(work).await };
        match step.unwrap_or_else(|| Err(refusal(ErrorCode::NotLeaderOrFollower)))? {
            Step::Done(delivery) => {
                let slice =
                    |chunk: &Chunk| if let Chunk::File(slice) = chunk { Some(slice.clone()) } else { None };
                world.warm(delivery.records.iter().filter_map(slice).collect::<Vec<_>>()).await;
                return Ok(delivery);
            }
            Step::Warm(slice) => {
                world.warm([slice]).await;
                warmed += 1;
            }
            // A deposed leader would deliver records that its successor has seen acknowledged.
            Step::ConfirmLeadership => {
                let log = CoordinatorLog { shard: shard.clone(), id: share.local.id, epoch: share.epoch };
                is_confirmed = broker.confirm_leadership(&log).await;
                if !is_confirmed {
                    return Err(refusal(ErrorCode::NotLeaderOrFollower));
                }
            }
            Step::FindAborted(from, read) => {
                let aborted = broker.aborted_of(share.local, &read).await.map_err(refusal)?;
                let Some(aborted) = aborted else { return Ok(Delivery::default()) };
                let (attempt, now) = (acquisition.clone(), world.clock.now());
                if let Step::Done(delivery) =
                    world.blocking(move || attempt.lock(now, from, &read, &aborted, true)).await?
                {
                    return Ok(delivery);
                }
            }
            Step::ReadArchived(from, read) => {
                if let Step::Done(delivery) = Box::pin(acquisition.lock_archived(broker, from, read)).await? {
                    return Ok(delivery);
                }
            }
            Step::Again => {}
        }
    }
}

impl Acquisition {
    /// `cut_off` says whether the broker lacks a lease. It is `None` if the leadership is confirmed.
    fn step(&self, shard: &mut Shard, now: Now, cut_off: Option<bool>, waits: bool) -> Result<Step, Refused> {
        let drained = || Ok(Step::Done(Delivery { is_drained: true, ..Delivery::default() }));
        let not_leader = |_| refusal(ErrorCode::NotLeaderOrFollower);
        let (share, id) = (&self.share, self.share.local.id);
        let is_committed = share.group.settings.read().share_read_committed;
        let log = shard.leader(id, share.epoch).map_err(not_leader)?.log();
        let log_start = log.earliest();
        let log_end = if is_committed { log.last_stable_offset() } else { log.high_watermark() };
        let next = share.change(|partition, rules| {
            partition.forget_deleted(log_start);
            partition.fetch_offset(rules, log_end)
        });
        let Some(Some(from)) = next? else { return drained() };
        if from < log_start {
            share.change(|partition, _| partition.skip(from..log_start))?;
            return Ok(Step::Again);
        }
        let request = ReadRequest {
            partition: id,
            fetch: PartitionFetch {
                offset: from,
                bytes_max: READ_BYTES_MAX,
                current_leader_epoch: share.epoch,
                last_fetched_epoch: LeaderEpoch::NONE,
                log_start: Offset::NONE,
                has_consumers: false,
            },
            limit: if is_committed { Limit::LastStable } else { Limit::HighWatermark },
            client: FetchClient::LeaderOnlyConsumer,
            holdback: Holdback::None,
            interest: Some(Arc::clone(&self.interest)),
            waits,
            takes_bytes: false,
        };
        let read = match shard.read_all(vec![(0, request)], self.room).pop().expect("one was asked for").1 {
            Err(ErrorCode::OffsetOutOfRange) => return drained(), // the start offset was set beyond the log
            read => read.map_err(refusal)?,
        };
        let leader = shard.leader(id, share.epoch).map_err(not_leader)?;
        leader.correct_consumed_bytes(read.bytes(), 0);
        let end = if is_committed { read.last_stable } else { read.high_watermark };
        if let Some(uncached) = read.uncached {
            return Ok(Step::Warm(uncached));
        }
        if read.archived.is_some() && self.demand.records_max == 0 {
            return Ok(Step::Done(Delivery {
                available_bytes: READ_BYTES_MAX,
                is_full: true,
                ..Delivery::default()
            }));
        }
        if read.archived.is_some() {
            let may_be_deposed = cut_off.is_some_and(|cut_off| leader.may_be_deposed(now, cut_off));
            return Ok(if may_be_deposed { Step::ConfirmLeadership } else { Step::ReadArchived(from, read) });
        }
        if read.records.is_empty() && read.at_end && from < end {
            share.change(|partition, _| partition.skip(from..end))?; // compaction has emptied the last batches
            return Ok(Step::Again);
        }
        if read.records.is_empty() || self.demand.records_max == 0 {
            let delivery = Delivery {
                available_bytes: read.bytes(),
                is_full: read.omitted_bytes > 0 || read.bytes() >= READ_BYTES_MAX,
                is_drained: read.at_end,
                ..Delivery::default()
            };
            return Ok(Step::Done(delivery));
        }
        if cut_off.is_some_and(|cut_off| leader.may_be_deposed(now, cut_off)) {
            return Ok(Step::ConfirmLeadership);
        }
        let Some(aborted) = &read.aborted else { return Ok(Step::FindAborted(from, read)) };
        let step = self.lock(now, from, &read, aborted, waits)?;
        if let Step::Done(delivery) = &step {
            let bytes = klamm_types::chunks_len(&delivery.records) as u32;
            leader.correct_consumed_bytes(0, bytes);
            if let Some((counters, _)) = &read.consumed {
                let ranges =
                    delivery.acquired.iter().map(|one| one.offsets.end.0.abs_diff(one.offsets.start.0));
                counters.count_sent(bytes.into(), ranges.sum());
            }
        }
        Ok(step)
    }

    async fn lock_archived(
        &self,
        broker: &dyn Host,
        from: Offset,
        mut read: ReadResult,
    ) -> Result<Step, Refused> {
        let Some(range) = read.archived.take() else { return Ok(Step::Again) };
        let found = archived::read(broker, &range, from, self.room.left_bytes()).await.map_err(refusal)?;
        let Some((records, mut aborted)) = found else { return Ok(Step::Done(Delivery::default())) };
        if !self.share.group.settings.read().share_read_committed {
            aborted.clear();
        }
        read.records = vec![records];
        Ok(match self.lock(broker.world().clock.now(), from, &read, &aborted, true)? {
            Step::Done(delivery) => {
                let records = delivery.records.into_iter().map(archived::to_bytes).collect();
                Step::Done(Delivery { records, ..delivery })
            }
            other => other,
        })
    }

    /// Acquires records of a read that began at `from`.
    fn lock(
        &self,
        now: Now,
        from: Offset,
        read: &ReadResult,
        aborted: &[AbortedRange],
        waits: bool,
    ) -> Result<Step, Refused> {
        let Some(Chunk::File(slice)) = read.records.first() else {
            debug_assert!(read.records.is_empty(), "records in memory would not be delivered");
            return Ok(Step::Done(Delivery::default()));
        };
        let mut headers = Headers::new(slice, waits);
        let batches = headers.by_ref().map(|header| LogBatch {
            offsets: header.base_offset..header.next_offset(),
            is_deliverable: !header.attributes.is_control()
                && header.record_count > 0
                && !aborted.iter().any(|range| range.covers(&header)),
        });
        let locked = self.share.change(|partition, rules| {
            let is_open = !self.session.is_closed();
            let acquired = is_open.then(|| partition.acquire(now.mono, rules, &self.demand, from, batches));
            (acquired.unwrap_or_default(), partition.next_offset(rules) != Some(from))
        });
        let (acquired, has_moved) = locked?.unwrap_or_default();
        if !acquired.is_empty() {
            let records = headers.select(&acquired);
            let unchecked_from = read.needs_check.then_some(from);
            return Ok(Step::Done(Delivery { acquired, records, unchecked_from, ..Delivery::default() }));
        }
        match headers.stop {
            Some(Stop::Uncached) => Ok(Step::Warm(headers.rest)),
            _ if has_moved => Ok(Step::Again),
            Some(Stop::Unreadable) => Err(refusal(ErrorCode::KafkaStorageError)),
            None => Ok(Step::Done(Delivery::default())),
        }
    }
}
