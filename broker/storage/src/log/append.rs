//! Appends. All batches that wait for a partition are written with one `pwritev`.

use super::{Change, Log, place, tail::TailBatch};
use crate::{AppendError, StorageError, segment::Segment};
use klamm_log::{
    Doubt, EndedTransaction, Marker, MarkerCheck, ProducerCheck, ProducerEntry, RollFacts, Verdict,
    first_doubt, should_roll,
};
use klamm_records::{BatchHeader, Batches, NO_TIMESTAMP, PatchedBatch, TimestampType, ValidatedBatch};
use klamm_types::{Bytes, LeaderEpoch, Mono, Now, Offset, ProducerId, Wall};
use smallvec::SmallVec;
use std::io::IoSlice;

/// Source of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A client. All checks apply, and batches are rejected while disk space is low.
    Client,
    /// This broker: coordinators and the metadata log.
    Broker,
    /// A marker that this broker created. The state of its producer must allow it.
    Marker(MarkerCheck),
}

/// Position of a batch in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogAppendInfo {
    pub base_offset: Offset,
    pub last_offset: Offset,
    /// Time of the append, if the topic uses `LogAppendTime`.
    pub append_time: Option<Wall>,
    /// True if the log already had the batch, because an idempotent producer retried it. Like a new batch, it is
    /// acknowledged when the high watermark has passed it.
    pub duplicate: bool,
}

/// Validated batches that are written together.
#[derive(Default)]
struct Run {
    batches: SmallVec<PatchedBatch, 1>,
    bytes: u64,
    /// Previous state of the producers in order of change, to be restored if the write fails.
    undo: SmallVec<(ProducerId, Option<ProducerEntry>), 1>,
    ended: Vec<EndedTransaction>,
    /// Index of the first result that depends on the write.
    first_result: usize,
}

struct Append<'a> {
    log: &'a mut Log,
    now: Now,
    run: Run,
    results: Vec<Result<LogAppendInfo, AppendError>>,
    failed: Option<StorageError>,
}

impl Log {
    /// Appends produced batches in order, and assigns their offsets and the leader epoch. Returns one result per
    /// batch; an invalid batch does not affect the others.
    pub fn append(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        origin: Origin,
        batches: &[ValidatedBatch],
    ) -> Vec<Result<LogAppendInfo, AppendError>> {
        let before = self.before();
        let mut append = Append::new(self, now, batches.len());
        for batch in batches {
            let result = append.add_produced(epoch, origin, batch);
            append.results.push(result);
        }
        let results = append.finish();
        self.check_invariants(before, Change::Forward);
        results
    }

    /// Appends batches from the leader of `epoch`, with the offsets and epochs that they have. Ignores an incomplete
    /// batch at the end. Also ignores everything from the first batch of a later epoch on: the leader became a
    /// follower during the read, and its file was truncated and rewritten (KAFKA-18723). Returns the new log end.
    ///
    /// An error refers to the first invalid batch. The batches before it are in the log.
    pub fn append_fetched(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        records: &Bytes,
    ) -> Result<Offset, AppendError> {
        let before = self.before();
        let doubt = first_doubt(records, self.batch_order(), self.config.cleanup_policy.compact);
        let mut append = Append::new(self, now, 1);
        let mut refused = None;
        for (index, batch) in Batches::new(records.clone()).enumerate() {
            let result = match batch {
                Ok(_) if doubt == Some(Doubt::Unconfirmed(index)) => break,
                Ok(batch)
                    if doubt == Some(Doubt::Contradicted(index)) && batch.header().leader_epoch <= epoch =>
                {
                    Err(AppendError::Contradicted { base: batch.header().base_offset })
                }
                Ok(batch) if !batch.crc_matches() => Err(klamm_records::InvalidBatch::Crc.into()),
                Ok(batch) if batch.header().leader_epoch > epoch => break,
                Ok(batch) => append.add_fetched(batch.header(), batch.bytes()),
                Err(error) => Err(klamm_records::InvalidBatch::NoBatch(error).into()),
            };
            match result {
                Ok(appended) => append.results.push(Ok(appended)),
                Err(error) => {
                    refused = Some(error);
                    break;
                }
            }
        }
        let failed = append.finish().into_iter().find_map(Result::err);
        self.check_invariants(before, Change::Forward);
        match failed.or(refused) {
            None => Ok(self.end),
            Some(error) => Err(error),
        }
    }

    /// Completes the active segment, and starts a new one at the log end. Does nothing if the active segment is
    /// empty.
    pub fn roll(&mut self, now: Now) -> Result<(), StorageError> {
        if self.active().size == 0 {
            return Ok(());
        }
        let before = self.before();
        let (place, end) = (place!(self), self.end);
        let active = self.segments.last_mut().expect("a log has at least one segment");
        self.has_side_files = true;
        let next = active.finish(place).and_then(|()| Segment::create(place, end, now.wall));
        let next = next.map_err(|error| self.handle_error(&error))?;
        self.segments.push(next);
        self.directory_dirty = true;
        self.tail.clear();
        let high_watermark = self.high_watermark.offset;
        if high_watermark == end {
            self.high_watermark = self.mark(end);
        }
        tracing::debug!(log = %self.name, base = %end, "rolled a segment");
        self.check_invariants(before, Change::Forward);
        self.write_snapshot()
    }

    /// Prepares the active segment for a write.
    fn ready(&mut self) -> Result<(), StorageError> {
        self.device.check()?;
        self.correct_high_watermarks()?;
        let place = place!(self);
        let active = self.segments.last_mut().expect("a log has at least one segment");
        let ready =
            active.load_tail(place).and_then(|()| if self.torn { active.cut_tail(place) } else { Ok(()) });
        ready.map_err(|error| self.handle_error(&error))?;
        self.torn = false;
        Ok(())
    }

    fn check_client(&self, batch: &ValidatedBatch) -> Result<(), AppendError> {
        let header = batch.batch().header();
        let (bytes, max) = (header.size_bytes, self.config.max_message_bytes);
        if bytes > max {
            return Err(AppendError::TooLarge { bytes, max });
        }
        if bytes > self.config.segment_bytes {
            return Err(AppendError::LargerThanSegment { bytes, max: self.config.segment_bytes });
        }
        if let Some(refusal) = batch.refusal() {
            return Err(refusal.clone().into());
        }
        if self.device.is_low() {
            return Err(StorageError::NoSpace { path: self.device.path().to_owned() }.into());
        }
        Ok(())
    }
}

impl<'a> Append<'a> {
    fn new(log: &'a mut Log, now: Now, results: usize) -> Self {
        let failed = log.ready().err();
        Self { log, now, run: Run::default(), results: Vec::with_capacity(results), failed }
    }

    fn next_offset(&self) -> Offset {
        self.run.batches.last().map_or(self.log.end, |batch| batch.header().next_offset())
    }

    fn add_produced(
        &mut self,
        epoch: LeaderEpoch,
        origin: Origin,
        batch: &ValidatedBatch,
    ) -> Result<LogAppendInfo, AppendError> {
        if let Some(error) = &self.failed {
            return Err(error.clone().into());
        }
        let header = batch.batch().header();
        let marker = Marker::of(batch.batch());
        let check = match (origin, marker) {
            (Origin::Client, _) => ProducerCheck::Full,
            (Origin::Marker(rule), Some(marker)) => ProducerCheck::Marker(rule, marker),
            (Origin::Broker | Origin::Marker(_), _) => ProducerCheck::None,
        };
        // a duplicate is acknowledged even if the checks below would now reject it
        if let Verdict::Duplicate(trace) = self.log.producers.check(header, check)? {
            let append_time = self.append_time().map(|_| trace.timestamp);
            let (base_offset, last_offset) = (trace.base_offset(), trace.last_offset);
            return Ok(LogAppendInfo { base_offset, last_offset, append_time, duplicate: true });
        }
        if origin == Origin::Client {
            self.log.check_client(batch)?;
        }
        let mut patched = PatchedBatch::new(header, batch.batch().bytes(), self.next_offset(), epoch);
        if let Some(time) = self.append_time() {
            patched = patched.with_append_time(time);
        } else if let Some(time) = batch.max_timestamp().filter(|time| *time != header.max_timestamp) {
            patched = patched.with_max_timestamp(time);
        }

        let timestamp = patched.header().max_timestamp;
        let appended = self.add_to_run(patched, marker)?;
        self.log.note_produced(appended.base_offset, timestamp, self.now.wall);
        Ok(appended)
    }

    fn add_fetched(&mut self, header: &BatchHeader, bytes: &Bytes) -> Result<LogAppendInfo, AppendError> {
        if let Some(error) = &self.failed {
            return Err(error.clone().into());
        }
        let end = self.next_offset();
        if header.base_offset < end || header.last_offset_delta < 0 {
            return Err(AppendError::NotNext { base: header.base_offset, end });
        }
        let patched = PatchedBatch::new(header, bytes, header.base_offset, header.leader_epoch);
        self.add_to_run(patched, Marker::parse(header, bytes))
    }

    fn append_time(&self) -> Option<Wall> {
        (self.log.config.message_timestamp_type == TimestampType::LogAppendTime).then_some(self.now.wall)
    }

    fn add_to_run(
        &mut self,
        batch: PatchedBatch,
        marker: Option<Marker>,
    ) -> Result<LogAppendInfo, AppendError> {
        let header = *batch.header();
        self.check_epoch(header.leader_epoch)?;
        if self.must_roll(&header)? {
            self.write();
            if self.failed.is_none() {
                self.failed = self.log.roll(self.now).err();
            }
            if let Some(error) = &self.failed {
                return Err(error.clone().into());
            }
        }
        if header.has_producer() {
            let before = self.log.producers.get(header.producer_id).cloned();
            self.run.undo.push((header.producer_id, before));
            self.run.ended.extend(self.log.producers.add(&header, marker));
            self.log.last_writes.insert(header.producer_id, self.now.mono);
        }
        self.run.bytes += u64::from(header.size_bytes);
        self.run.batches.push(batch);
        Ok(LogAppendInfo {
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            append_time: self.append_time(),
            duplicate: false,
        })
    }

    /// Considers the batches of the run too, because they are not in the epoch cache yet.
    fn check_epoch(&self, epoch: LeaderEpoch) -> Result<(), AppendError> {
        let latest_in_run = self.run.batches.last().map(|batch| batch.header().leader_epoch);
        let latest = latest_in_run
            .max(self.log.epochs.latest().map(|latest| latest.epoch))
            .unwrap_or(LeaderEpoch::NONE);
        if epoch < latest { Err(AppendError::StaleEpoch { epoch, latest }) } else { Ok(()) }
    }

    fn must_roll(&mut self, header: &BatchHeader) -> Result<bool, AppendError> {
        let log = &mut *self.log;
        let place = place!(log);
        let active = log.segments.last_mut().expect("a log has at least one segment");
        let first_timestamp = if active.size > 0 {
            active.first_timestamp(place)
        } else {
            let first = self.run.batches.first().map(|batch| batch.header().max_timestamp);
            Ok(first.filter(|timestamp| *timestamp > NO_TIMESTAMP))
        };
        let facts = RollFacts {
            base: active.base,
            size_bytes: (active.size + self.run.bytes) as u32,
            first_timestamp: first_timestamp
                .map_err(|error| log.device.handle_error(&log.directory, &error))?,
            created: active.created,
            index_bytes: active.index_bytes(),
            batch_bytes: header.size_bytes,
            batch_last_offset: header.last_offset(),
            batch_timestamp: header.max_timestamp,
            now: self.now.wall,
        };
        Ok(should_roll(&log.config, &facts).is_some())
    }

    /// Writes the run. If that fails, reverts the state and the results that depend on it.
    fn write(&mut self) {
        let run = std::mem::take(&mut self.run);
        self.run.first_result = self.results.len();
        if run.batches.is_empty() || self.failed.is_some() {
            return;
        }
        self.log.write_late_appends();
        self.log.active().last_write = self.now.wall;
        if let Err(error) = self.log.write_run(self.now.mono, &run) {
            for (id, before) in run.undo.into_iter().rev() {
                self.log.producers.restore(id, before);
            }
            for result in &mut self.results[run.first_result..] {
                let depends = matches!(result, Ok(appended) if appended.base_offset >= self.log.end);
                if depends {
                    *result = Err(error.clone().into());
                }
            }
            self.failed = Some(error);
        }
    }

    fn finish(mut self) -> Vec<Result<LogAppendInfo, AppendError>> {
        self.write();
        self.results
    }
}

impl Log {
    fn write_run(&mut self, now: Mono, run: &Run) -> Result<(), StorageError> {
        let pieces: SmallVec<IoSlice<'_>, 16> = run.batches.iter().flat_map(PatchedBatch::pieces).collect();
        let place = place!(self);
        let active = self.segments.last_mut().expect("a log has at least one segment");
        if let Err(error) = active.write(place, &pieces) {
            // partly written bytes must be removed before the next append, which retries if it fails now
            self.torn = active.cut_tail(place).is_err();
            tracing::warn!(log = %self.name, %error, bytes = run.bytes, "append failed and was reverted");
            return Err(self.handle_error(&error));
        }
        active.queue_write_back(&self.device.write_back, run.bytes);
        let from = self.end;
        for batch in &run.batches {
            self.add_batch(now, batch);
        }
        self.offer_to_journal(now, from, &pieces, run.bytes);
        for ended in &run.ended {
            self.end_transaction(self.segments.len() - 1, ended);
        }
        self.unflushed_bytes += run.bytes;
        self.device.add_unflushed(run.bytes);
        // the batches are in the log even if the index cannot be written; its entries remain buffered
        let place = place!(self);
        let active = self.segments.last_mut().expect("a log has at least one segment");
        if let Err(error) = active.write_indexes(place, false) {
            let _ = self.handle_error(&error);
        }
        Ok(())
    }

    /// Adds a batch that is at the end of the active segment's file.
    fn add_batch(&mut self, now: Mono, batch: &PatchedBatch) {
        let header = batch.header();
        let ticket = self.recent.as_ref().and_then(|recent| recent.keep(&batch.pieces()));
        self.assign_epoch_at(header.leader_epoch, header.base_offset);
        if header.attributes.is_transactional() {
            self.transactions.end = header.next_offset();
        }
        let interval = self.config.index_interval_bytes;
        let active = self.segments.last_mut().expect("a log has at least one segment");
        let (base, next, position, size) =
            (header.base_offset, header.next_offset(), active.size, header.size_bytes);
        self.tail.push(TailBatch { base, next, position, size, appended: now, ticket });
        active.add_batch(header, interval);
        self.end = next;
    }
}
