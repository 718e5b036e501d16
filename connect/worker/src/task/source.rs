//! Runs a source task.
//!
//! The records of one poll are acknowledged before its offsets are stored, so a kill loses none. The offsets are stored
//! before the records of the next poll are sent, so a kill repeats at most one poll. A stop takes effect between polls.

use super::{
    TopicRules,
    clients::Output,
    errors::{BadRecords, Fault, Stage},
    pipeline::{Encoded, Outcome, Pipeline},
    resync::SnapshotKeeper,
};
use crate::{
    bugs::Bug,
    job::Run,
    progress::Subject,
    retry::{BROKERS, CONNECTOR, Policy, retry},
    settings::{TOPIC_CREATION, clients},
    status::track_topic,
    worker::Resolved,
};
use klamm_connect_api::{Error, Position, Result, SourceRecord, SourceTask, Trace};
use klamm_connect_core::{DataError, Record};
use klamm_types::Offset;
use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};
use tokio::time::Instant;

/// A task whose polls have been empty for this time has nothing to do.
const IDLE: Duration = Duration::from_secs(10);
/// A poll is delivered in parts of this size. With a schema in each record it can be a thousand times its rows.
const UNACKNOWLEDGED_BYTES_MAX: usize = 8 << 20;
/// The most bytes that a batch adds to its only record, and to each header of that.
const BATCH_FRAMING: usize = 100;
const HEADER_FRAMING: usize = 10;

/// The last offset of each source partition.
type Progress = HashMap<Arc<Position>, Option<Position>>;

struct Source<'a> {
    run: &'a Run,
    pipeline: Pipeline,
    output: Box<dyn Output>,
    bad_records: BadRecords,
    record_bytes_max: usize,
    /// Of the topics whose records can be shortened.
    batch_bytes_max: HashMap<Arc<str>, usize>,
    unacknowledged_bytes: usize,
    rules: TopicRules,
    known_topics: BTreeSet<Arc<str>>,
    /// These are known to take records without a key.
    keyless_topics: BTreeSet<Arc<str>>,
    /// The topics of the last poll's rejected records, before the transformations.
    lossy_topics: BTreeSet<Arc<str>>,
}

/// The outcome of a poll.
#[derive(Default)]
struct Sent {
    progress: Progress,
    offsets: Vec<Option<i64>>,
    /// It has ended the poll early. `progress` covers the records before it.
    error: Option<Error>,
}

pub async fn run(
    run: &Run,
    resolved: &Resolved,
    mut task: Box<dyn SourceTask>,
    pipeline: Pipeline,
) -> Result<()> {
    let settings = &resolved.settings;
    let client = run.worker.client_settings(settings, clients::PRODUCER);
    let mut source = Source {
        run,
        pipeline,
        output: run.worker.clients.output(run, resolved)?,
        bad_records: BadRecords::of(settings),
        record_bytes_max: client.read(&clients::RECORD_BYTES),
        batch_bytes_max: HashMap::new(),
        unacknowledged_bytes: 0,
        rules: TopicRules::of(settings)?,
        known_topics: BTreeSet::new(),
        keyless_topics: BTreeSet::new(),
        lossy_topics: BTreeSet::new(),
    };
    let mut snapshots = SnapshotKeeper::new(run, resolved).await?;
    let began = Instant::now();
    let mut last = Sent::default();
    loop {
        snapshots.before_poll(task.as_mut());
        let Sent { progress, offsets, error } = last;
        let progress = Vec::from_iter(progress);
        let has_progress = error.is_none() && !offsets.is_empty();
        let store = async {
            retry!(run, BROKERS, resolved.context.remarks.save_news())?;
            retry!(run, BROKERS, run.worker.clients.store_offsets(run, &progress))?;
            if has_progress {
                run.confirm_progress();
            }
            Ok::<_, Error>(())
        };
        let poll = async {
            error.map_or(Ok(()), Err)?;
            if !offsets.is_empty() {
                retry!(run, CONNECTOR, task.written(&offsets))?;
            }
            let policy =
                if task.may_wait() { Policy { patience: Duration::MAX, ..CONNECTOR } } else { CONNECTOR };
            run.stop.run_until_cancelled(async { retry!(run, policy, task.poll()) }).await.transpose()
        };
        let (stored, polled) = tokio::join!(store, poll);
        stored?;
        for (partition, offset) in &progress {
            offset.iter().for_each(|offset| task.stored(partition, offset));
        }
        let Some(records) = polled?.filter(|_| !run.stop.is_cancelled()) else { return Ok(()) };

        run.show(Subject::Obstacle, task.obstacle().as_deref());
        if let Some((partition, gap)) = task.take_expired() {
            run.ledger.lock().count_expired(&partition, gap);
        }
        if records.is_empty() && began.elapsed() >= IDLE {
            run.confirm_progress();
        }

        let events = task.take_snapshot_events();
        snapshots.store_writers(&records).await?;
        snapshots.before_send(&events).await?;
        snapshots.drifts.store(task.as_mut()).await?;
        last = source.send(records, task.as_mut()).await?;
        let events = if last.error.is_none() { &events[..] } else { &[] };
        snapshots.after_send(events, &std::mem::take(&mut source.lossy_topics)).await?;

        // A source that always has records must not keep the thread.
        tokio::task::yield_now().await;
    }
}

impl Source<'_> {
    async fn send(&mut self, records: Vec<SourceRecord>, task: &mut dyn SourceTask) -> Result<Sent> {
        let mut end = task.take_offset();
        let mut stopped = BTreeSet::new();
        let metrics = self.run.worker.metrics.of(&self.run.job);
        metrics.lock().read += records.len() as u64;
        metrics.lock().pending = records.len() as u64;
        let mut sent = Sent { offsets: vec![None; records.len()], ..Sent::default() };
        let (mut topics, mut records) = (BTreeSet::new(), records.into_iter().zip(0..));
        let mut latest: Option<(Arc<Position>, Option<Position>)> = None;
        let mut written = Vec::new();
        while let (None, Some((SourceRecord { record, partition, offset }, number))) =
            (&sent.error, records.next())
        {
            if self.unacknowledged_bytes >= UNACKNOWLEDGED_BYTES_MAX {
                written.extend(self.flush().await?);
            }

            let table = task.can_stop_table(&record.topic).then(|| record.topic.clone());
            if table.as_ref().is_some_and(|table| stopped.contains(table)) {
                continue;
            }

            let place = offset.as_ref().or(end.as_ref().map(|(_, offset)| offset));
            let outcome = self.push(record, number, &partition, place, table.is_some()).await;
            match (outcome, table.zip(end.as_mut())) {
                (Ok(topic), _) => topics.extend(topic),
                (Err(Error::Fatal(cause)), Some((table, (_, end)))) => {
                    task.stop_table(&table, &cause, end)?;
                    self.lossy_topics.insert(table.clone());
                    stopped.insert(table);
                }
                (Err(error), _) => sent.error = Some(error),
            }
            // Most records have the partition of the one before, and need no hash.
            if sent.error.is_none() && offset.is_some() {
                let before = latest.replace((partition.clone(), offset));
                sent.progress.extend(before.filter(|(other, _)| !Arc::ptr_eq(other, &partition)));
            }
        }
        sent.progress.extend(latest);
        if let (Some((partition, offset)), None) = (end, &sent.error) {
            sent.progress.insert(partition, Some(offset));
        }
        if Bug::StoreBeforeAcknowledgement.is_active() {
            return Ok(sent);
        }

        written.extend(self.flush().await?);
        written.iter().for_each(|(number, offset)| sent.offsets[*number as usize] = Some(offset.0));
        topics.iter().for_each(|topic| track_topic(&self.run.worker, &self.run.job, topic));
        self.run.ledger.lock().count_delivered(written.len());
        let mut metrics = metrics.lock();
        metrics.count_written(written.len());
        metrics.pending = 0;
        Ok(sent)
    }

    async fn flush(&mut self) -> Result<Vec<(u64, Offset)>> {
        self.unacknowledged_bytes = 0;
        self.output.flush(self.run).await
    }

    /// Returns the topic, unless the record is left out.
    async fn push(
        &mut self,
        record: Record,
        number: u64,
        partition: &Position,
        offset: Option<&Position>,
        can_stop_table: bool,
    ) -> Result<Option<Arc<str>>> {
        let topic = record.topic.clone();
        let mut outcome = self.pipeline.encode(self.run, record).await?;
        if let Outcome::Passed(record) = &mut outcome {
            self.create_topic(&record.topic).await?;
            if can_stop_table && record.key.is_none() && !self.keyless_topics.contains(&record.topic) {
                self.output.check_keyless(self.run, &record.topic).await?;
                self.keyless_topics.insert(record.topic.clone());
            }
            self.shorten(record).await?;
        }

        let fault = match outcome {
            Outcome::Passed(record) if record.size() <= self.record_bytes_max => {
                self.unacknowledged_bytes += record.size();
                return self.output.push(self.run, &record, number).await.map(|()| Some(record.topic));
            }
            Outcome::Passed(record) => {
                let error = DataError(format!(
                    "the record has {} bytes, more than producer.override.max.request.size. Raise that, and \
                     max.message.bytes of the topic {}",
                    record.size(),
                    record.topic
                ));
                Fault { stage: Stage::Produce, class: "the producer".to_owned(), error, needs: Trace::Count }
            }
            Outcome::Filtered => {
                self.run.ledger.lock().count_filtered();
                return Ok(None);
            }
            Outcome::Bad(fault) => fault,
        };
        if can_stop_table && !self.bad_records.tolerance.skips(fault.needs) {
            return Err(Error::Fatal(format!("{} ({})", fault.error, fault.class)));
        }
        self.bad_records.admit(self.run, &serde_json::json!([partition, offset]).to_string(), &fault)?;
        self.lossy_topics.insert(topic);
        Ok(None)
    }

    async fn shorten(&mut self, record: &mut Encoded) -> Result<()> {
        if record.values_header().is_none() {
            return Ok(());
        }
        if !self.batch_bytes_max.contains_key(&record.topic) {
            let limit = self.output.batch_bytes_max(self.run, &record.topic).await?;
            self.batch_bytes_max.insert(record.topic.clone(), limit.unwrap_or(self.record_bytes_max));
        }

        let framing = BATCH_FRAMING + HEADER_FRAMING * record.headers.len();
        let room = self.batch_bytes_max[&record.topic].saturating_sub(framing);
        self.pipeline.shorten(record, room.min(self.record_bytes_max))
    }

    async fn create_topic(&mut self, topic: &Arc<str>) -> Result<()> {
        if !self.known_topics.contains(topic) {
            if self.run.worker.settings.values.read(&TOPIC_CREATION)
                && let Some(definition) = self.rules.definition(topic)?
            {
                retry!(self.run, BROKERS, self.output.create_topic(&definition))?;
            }
            self.known_topics.insert(topic.clone());
        }
        Ok(())
    }
}
