//! Runs a sink task.
//!
//! `consumed` passes a record only after the task has taken it, or its dead letter is acknowledged. No commit goes
//! beyond `consumed`, so neither a failure nor a kill loses a record.

use super::{
    carried::keeps_plain_values,
    consumer::{Batch, Consumer, Received, size},
    errors::{BadRecords, DeadLetters, Fault, Stage},
    incarnations,
    pipeline::{Outcome, Pipeline},
    resync::{CopyKeeper, note_beginning, review_start, store_of_sink, store_rejections},
};
use crate::{
    bugs::Bug,
    job::Run,
    progress::Subject,
    retry::{BROKERS, CONNECTOR, retry},
    settings::COMMIT_INTERVAL,
    status::track_topic,
    worker::Resolved,
};
use klamm_connect_api::{
    DriftKind, Error, Misfit, Offsets, Origin, Rejected, Remarks, Result, SinkRecord, SinkTask,
    TopicPartition,
};
use klamm_connect_core::evolution::{UNCHANGED_HEADER, header_text, unchanged_fields};
use klamm_types::invariant;
use std::{collections::BTreeMap, ops::ControlFlow, sync::Arc, time::Duration};
use tokio::{sync::Mutex, time::Instant};

/// A call of the task ends with the record that exceeds this. Decoded JSON can take 50 times the bytes of its text.
const DECODED_BYTES: usize = 16 << 20;
/// Batches with fewer bytes stay near that limit, and are not measured.
const UNMEASURED_BYTES: usize = 512 << 10;
/// While no records arrive, the task gets an empty call this often.
const IDLE_PUT: Duration = Duration::from_secs(1);
/// A task that rests delays a rebalance. So none rests soon after a join, when the next is likely, as with a task that
/// keeps restarting.
const SETTLING_TIME: Duration = Duration::from_secs(15);
/// The first responses after a rest are from before it. New fetches get this long to bring records.
const WAKING_TIME: Duration = Duration::from_millis(400);

const UNAVAILABLE: Misfit = Misfit {
    cause: "unavailable",
    remedy: "An update has left out an unchanged large value, and this sink has stored null for it. Give the source's \
             table REPLICA IDENTITY FULL, and run `klamm connect resync` for it.",
};

/// A resync borrows the task between the calls of the loop.
pub(super) type SharedTask = Mutex<Box<dyn SinkTask>>;

/// It breaks with the error of a bad record that the task has not seen. The task can still store those before it.
type Flow<T = ()> = ControlFlow<Error, T>;

struct Sink<'a> {
    run: &'a Run,
    class: &'static str,
    resolved: &'a Resolved,
    task: &'a SharedTask,
    pipeline: Pipeline,
    remarks: Remarks,
    bad_records: BadRecords,
    dead_letters: Option<DeadLetters>,
    consumer: Consumer<'a>,
    incarnations: BTreeMap<Arc<str>, Option<Arc<str>>>,
    /// The positions at the last join.
    started: Offsets,
    consumed: Offsets,
}

pub async fn run(run: &Run, resolved: &Resolved, task: Box<dyn SinkTask>, pipeline: Pipeline) -> Result<()> {
    let task = Mutex::new(task);
    let mut sink = Sink {
        run,
        class: resolved.plugin.about().classes[0],
        resolved,
        task: &task,
        pipeline,
        remarks: run.remarks(),
        bad_records: BadRecords::of(&resolved.settings),
        dead_letters: DeadLetters::open(run, resolved).await?,
        consumer: Consumer::new(run, resolved)?,
        incarnations: BTreeMap::new(),
        started: Offsets::new(),
        consumed: Offsets::new(),
    };
    let mut outcome = Ok(());
    while outcome.is_ok() && !run.stop.is_cancelled() {
        outcome = sink.generation().await;
    }
    let may_commit = match outcome {
        // A stop during an outage ends a retry, and the task is intact.
        Err(Error::Retriable(_)) => true,
        // A task that holds records can have lost some that `consumed` covers.
        Err(Error::Fatal(_) | Error::Data(_)) => task.lock().await.writes_through(),
        Ok(()) | Err(Error::Restart(_) | Error::Unexpected(_)) => false,
    };
    if may_commit
        && !sink.consumed.is_empty()
        && let Ok(offsets) = task.lock().await.committable(&sink.consumed).await
    {
        let _ = sink.consumer.commit(&within(offsets, &sink.consumed)).await;
    }
    sink.consumer.leave().await;
    outcome
}

impl Sink<'_> {
    /// Runs from one join of the group to the next, or to the stop.
    async fn generation(&mut self) -> Result<()> {
        let run = self.run;
        let Some(logs) = run.stop.run_until_cancelled(self.consumer.join()).await.transpose()? else {
            return Ok(());
        };
        let partitions: Vec<_> = logs.keys().cloned().collect();
        if !partitions.is_empty() {
            let is_proven = self.consumer.has_plain_commits();
            if retry!(run, BROKERS, keeps_plain_values(self.resolved, is_proven))? {
                self.pipeline.keep_plain_values();
            }
            if self.task.lock().await.stores_origins() {
                self.incarnations =
                    retry!(run, BROKERS, incarnations::find(&self.resolved.context.notes, &logs))?;
            }
            let stored = retry!(run, CONNECTOR, async { self.task.lock().await.open(&logs).await })?;
            self.consumer.deletes_rows = self.task.lock().await.deletes_rows();
            self.consumer.is_copy = self.task.lock().await.replaces_rows();
            let (told, reading) = self.consumer.find_starts(&stored).await?;
            if self.has_repairs() {
                let starts =
                    told.iter().map(|(partition, start)| (partition.clone(), start.at.offset)).collect();
                note_beginning(run, &starts, &self.consumer.begun_topics(&stored)).await?;
                review_start(run, self.resolved, &**self.task.lock().await, &starts);
            }
            store_of_sink(run, self.has_repairs()).await?;

            retry!(run, CONNECTOR, async { self.task.lock().await.resume(&told).await })?;
            self.consumed = self.consumer.seek(&reading).await?;
        }
        self.started = self.consumed.clone();
        tracing::info!(partitions = partitions.len(), "the task has its partitions");

        let end = self.consume_and_resync(&partitions).await?;
        if !partitions.is_empty() {
            retry!(run, CONNECTOR, async { self.task.lock().await.close(&partitions).await })?;
            self.commit().await?;
        }
        self.consumed.clear();
        end.break_value().map_or(Ok(()), Err)
    }

    fn has_repairs(&self) -> bool {
        self.consumer.is_copy && self.resolved.plugin.keeps_copies()
    }

    async fn consume_and_resync(&mut self, partitions: &[TopicPartition]) -> Result<Flow> {
        let keeper = CopyKeeper::new(self.run, self.resolved, self.task, partitions, self.consumer.is_copy);
        let consume = async {
            let end = self.consume(&keeper).await;
            // The keeper must not be dropped in a call of the task, or while it has locked rows.
            (end, self.task.lock().await)
        };

        tokio::select! {
            biased;
            (end, _) = consume => end,
            error = Box::pin(keeper.run()) => Err(error),
        }
    }

    async fn consume(&mut self, keeper: &CopyKeeper<'_>) -> Result<Flow> {
        let run = self.run;
        let interval = run.worker.settings.values.read(&COMMIT_INTERVAL);
        let joined_at = Instant::now();
        let mut put_at = Instant::now();
        let mut committed_at = Instant::now();
        let mut put_after = IDLE_PUT;

        while run.stop.run_until_cancelled(self.consumer.must_join()).await.transpose()? == Some(false) {
            let records_max = self.task.lock().await.records_max();
            let batch = self.consumer.next(records_max).await?;
            let is_idle = batch.reached.is_empty() && batch.expired.is_empty();
            if is_idle && put_at.elapsed() < put_after {
                continue;
            }
            put_at = Instant::now();
            put_after = IDLE_PUT;
            if let Flow::Break(refusal) = self.deliver(batch).await? {
                return Ok(Flow::Break(refusal));
            }

            // After a restart, early commits show whether the task works, and keep its progress from the next one.
            let is_on_trial = committed_at.elapsed() >= IDLE_PUT && run.cause(Subject::Restart).is_some();
            let is_awaited = committed_at.elapsed() >= IDLE_PUT && keeper.wants_commits(&self.consumed);
            if self.task.lock().await.wants_commit()
                || is_on_trial
                || is_awaited
                || committed_at.elapsed() >= interval
            {
                self.commit().await?;
                committed_at = Instant::now();
            }

            let pause = if is_idle { self.task.lock().await.idle_pause() } else { Duration::ZERO };
            if pause >= IDLE_PUT
                && joined_at.elapsed() >= SETTLING_TIME
                && self.consumer.is_caught_up()
                && !keeper.wants_commits(&self.consumed)
            {
                self.consumer.rest(pause).await;
                put_at = Instant::now();
                put_after = WAKING_TIME;
            }
            tokio::task::yield_now().await;
        }
        Ok(Flow::Continue(()))
    }

    async fn deliver(&mut self, Batch { records, reached, expired }: Batch) -> Result<Flow> {
        let mut rest = &records[..];
        loop {
            match self.put(rest).await? {
                Flow::Break(refusal) => return Ok(Flow::Break(refusal)),
                Flow::Continue(count) if count == rest.len() => break,
                Flow::Continue(count) => rest = &rest[count..],
            }
        }
        for (partition, offset) in &reached {
            track_topic(&self.run.worker, &self.run.job, &partition.0);
            self.advance(partition, *offset);
        }

        if !expired.is_empty() {
            retry!(self.run, CONNECTOR, async { self.task.lock().await.resume(&expired).await })?;
            expired.iter().for_each(|(partition, start)| self.advance(partition, start.at.offset));
        }
        self.measure_lag();
        Ok(Flow::Continue(()))
    }

    /// Makes one call of the task with the first records, and returns their number.
    async fn put(&mut self, raw: &[Received]) -> Result<Flow<usize>> {
        let is_measured = raw.iter().map(|one| size(&one.record)).sum::<usize>() > UNMEASURED_BYTES;
        let mut records = Vec::with_capacity(raw.len());
        let mut sources = Vec::new();
        let mut flow = Flow::Continue(());
        let mut count = 0;
        let mut bytes = 0;
        while let Some(source) = raw.get(count).filter(|_| bytes < DECODED_BYTES) {
            match self.pipeline.decode(self.run, source).await? {
                Outcome::Passed(mut record) => match self.find_change(&record).await {
                    Some(fault) => flow = self.handle(source, &fault).await?,
                    None => {
                        record.origin.incarnation =
                            self.incarnations.get(&source.origin.partition.0).cloned().flatten();
                        bytes += if is_measured { record.record.memory() } else { 0 };
                        records.push(record);
                        sources.push(source);
                    }
                },
                Outcome::Filtered => self.count_filtered(&source.origin).await,
                Outcome::Bad(fault) => flow = self.handle(source, &fault).await?,
            }
            // The records before the bad one are delivered, so that the group's offset points at it.
            if flow.is_break() {
                break;
            }
            count += 1;
        }

        // A task can store its own offsets during the call.
        self.flush_dead_letters().await?;
        let mut task = self.task.lock().await;
        let rejected = retry!(self.run, CONNECTOR, self.attempt(task.as_mut(), &records))?;
        if !self.resolved.plugin.keeps_copies() {
            self.count_unavailable(&records);
        }
        let taken = records.len().saturating_sub(rejected.len());
        let mut skipped_rows = Vec::new();
        for Rejected { index, reason, needs } in rejected {
            let SinkRecord { record, origin } = &records[index];
            skipped_rows.extend((!record.value.value.is_null()).then_some(origin));
            let fault = Fault { stage: Stage::Put, class: self.class.to_owned(), error: reason, needs };
            if let Flow::Break(refusal) = self.handle(sources[index], &fault).await? {
                self.flush_dead_letters().await?;
                return Err(refusal);
            }
        }
        self.flush_dead_letters().await?;
        if !skipped_rows.is_empty() && self.resolved.plugin.keeps_copies() {
            retry!(self.run, BROKERS, store_rejections(self.run, &skipped_rows))?;
        }
        store_of_sink(self.run, self.has_repairs()).await?;
        retry!(self.run, BROKERS, self.remarks.save_news())?;

        for part in raw[..count].chunk_by(|one, next| one.origin.partition == next.origin.partition) {
            let last = &part[part.len() - 1].origin;
            self.advance(&last.partition, last.offset + 1);
        }
        self.count(task.as_mut(), count, taken);
        Ok(flow.map_continue(|()| count))
    }

    async fn find_change(&mut self, SinkRecord { record, .. }: &SinkRecord) -> Option<Fault> {
        match self.pipeline.find_changes(record, self.resolved.plugin.keeps_copies()) {
            [Some(of_key), None] => self.task.lock().await.stores_keys(&record.topic).then_some(of_key),
            [_, of_value] => of_value,
        }
    }

    fn count_unavailable(&self, records: &[SinkRecord]) {
        for SinkRecord { record, .. } in records {
            for field in
                header_text(&record.headers, UNCHANGED_HEADER).map(unchanged_fields).unwrap_or_default()
            {
                self.remarks.count_misfits(UNAVAILABLE, &format!("{}.{field}", record.topic), 1);
            }
        }
    }

    async fn count_filtered(&mut self, Origin { partition: (topic, index), offset, .. }: &Origin) {
        self.run.ledger.lock().count_filtered();

        if self.pipeline.has_dropped_truncate() && self.task.lock().await.deletes_rows() {
            self.remarks.record_drift(
                topic,
                Some(DriftKind::Removal),
                "truncate",
                format!("the copy still has the rows that the TRUNCATE at offset {offset} of {topic}-{index} removed"),
                self.consumer.remedy("empty the copy, and let the source send all rows again"),
            );
        }
    }

    fn count(&self, task: &mut dyn SinkTask, read: usize, taken: usize) {
        let skipped = task.take_skipped();
        let metrics = self.run.worker.metrics.of(&self.run.job);
        let mut metrics = metrics.lock();
        metrics.read += read as u64;
        metrics.failures += skipped.len() as u64;
        metrics.skipped += skipped.len() as u64;
        metrics.count_written(taken);

        let delivered = taken.saturating_sub(skipped.len());
        let mut ledger = self.run.ledger.lock();
        for cause in skipped {
            ledger.count_rejected(Stage::Put.name(), cause.0);
        }
        ledger.count_delivered(delivered);
    }

    fn advance(&mut self, partition: &TopicPartition, offset: i64) {
        let before = self.consumed.insert(partition.clone(), offset);
        invariant("an assigned partition moves forward", before.is_some_and(|before| before <= offset));
    }

    /// During a long outage the partitions can go to another task. A late attempt would overwrite its newer rows.
    async fn attempt(&mut self, task: &mut dyn SinkTask, records: &[SinkRecord]) -> Result<Vec<Rejected>> {
        self.consumer.check_ownership()?;
        task.put(records).await
    }

    /// As in Kafka, a record that fails the task becomes a dead letter too.
    async fn handle(&mut self, Received { origin, record, .. }: &Received, fault: &Fault) -> Result<Flow> {
        let Origin { partition, offset, .. } = origin;
        if let Some(dead_letters) = &mut self.dead_letters {
            dead_letters.push(self.run, partition, record, fault).await?;
        }

        let place = format!("offset {offset} of {}-{}", partition.0, partition.1);
        Ok(self.bad_records.admit(self.run, &place, fault).map_or_else(Flow::Break, Flow::Continue))
    }

    async fn flush_dead_letters(&mut self) -> Result<()> {
        match &mut self.dead_letters {
            Some(dead_letters) if !Bug::SkipFlushOfDeadLetters.is_active() => {
                dead_letters.flush(self.run).await
            }
            _ => Ok(()),
        }
    }

    async fn commit(&mut self) -> Result<()> {
        let stored =
            retry!(self.run, CONNECTOR, async { self.task.lock().await.committable(&self.consumed).await })?;
        let stored = if Bug::CommitHeldRecords.is_active() { self.consumed.clone() } else { stored };
        let stored = within(stored, &self.consumed);

        let has_moved = stored.iter().any(|(partition, offset)| *offset > self.started[partition]);
        if has_moved || (stored == self.consumed && self.consumer.is_caught_up()) {
            self.run.confirm_progress();
        }
        self.consumer.commit(&stored).await
    }

    fn measure_lag(&self) {
        let lag = |(partition, end): (&TopicPartition, &i64)| {
            Some((end - self.consumed.get(partition)?).max(0) as u64)
        };
        self.run.worker.metrics.of(&self.run.job).lock().pending =
            self.consumer.ends.iter().filter_map(lag).sum();
    }
}

fn within(offsets: Offsets, consumed: &Offsets) -> Offsets {
    let limited = |(partition, offset): (TopicPartition, i64)| {
        consumed.get(&partition).map(|most| (partition.clone(), offset.min(*most)))
    };
    offsets.into_iter().filter_map(limited).collect()
}
