//! The task: from the partitions of a topic to the commits of its table.

use crate::{
    changes::{Change, Changes},
    config::Config,
    history,
    records::{Spans, widen},
    replay::{BadRecord, Replay},
    restore::Restore,
    rows::{Content, Envelope, Need},
    table::{Table, random},
    topic::{Log, Pinned, Source},
    values::Values,
    writer::{Opener, Writer},
};
use klamm_connect_api::{
    Bookmark, Context, Error, Log as PresentLog, LogId, Logs, Offsets, Origin, Rejected, Relation, Result,
    SinkRecord, SinkTask, Starts, Stored, TopicPartition, async_trait,
};
use klamm_connect_commits::{Admission, Applicant, Descent, Owner, Progress};
use klamm_connect_core::{Data, DataError, Header, Record, Settings, Value};
use klamm_registry_formats::framing::Part;
use std::{collections::BTreeMap, sync::Arc, time::Instant};

/// More rows are committed before their interval ends.
const BUFFER_BYTES: usize = 32 << 20;
const RECORDS_PER_MEASUREMENT: usize = 64;

pub struct TableTask {
    config: Arc<Config>,
    source: Source,
    values: Values,
    restore: Restore,
    writer: Option<Writer>,
    /// The arrival of the oldest record that the table does not have.
    waiting_since: Option<Instant>,
    connector: String,
    /// The right by which the task makes its next commit.
    admission: Admission,
    is_topic_restored: bool,
    /// The records of a `put` that were taken before it had to be repeated.
    taken: usize,
    /// The worker's positions. They also pass the markers of transactions, and filtered records.
    consumed: Offsets,
    has_news: bool,
}

fn bytes(data: &Data) -> Option<&[u8]> {
    match &data.value {
        Value::Bytes(bytes) => Some(bytes),
        Value::String(text) => Some(text.as_bytes()),
        _ => None,
    }
}

/// The log to which the offsets of a table belong.
fn log_of(progress: &Progress) -> LogId {
    let owner = progress.owner.clone().unwrap_or_default();
    LogId { cluster: owner.cluster, topic: progress.topic_id.clone(), generation: owner.generation }
}

impl TableTask {
    pub fn new(config: Config, settings: &Settings, context: &Context) -> Result<Self> {
        let refused = |problems: Vec<_>| {
            Error::Fatal(problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))
        };
        Ok(Self {
            source: Source { cluster: context.cluster.clone(), name: config.topic.as_str().into() },
            config: Arc::new(config),
            values: Values::new(settings).map_err(refused)?,
            restore: Restore::default(),
            writer: None,
            waiting_since: None,
            connector: context.connector.clone(),
            admission: Admission::Owner,
            is_topic_restored: false,
            taken: 0,
            consumed: Offsets::new(),
            has_news: false,
        })
    }

    fn writer(&mut self) -> Result<&mut Writer> {
        self.writer.as_mut().ok_or_else(|| Error::Restart("the table is not open".to_owned()))
    }

    async fn take(&mut self, record: &SinkRecord) -> Result<()> {
        let Origin { partition: (_, partition), offset, leader_epoch, .. } = record.origin;
        let next = self.writer()?.progress.offsets.get(&partition).copied().unwrap_or(offset);
        if offset < next {
            return Err(Error::Restart(format!(
                "partition {partition} went back from offset {next} to {offset}"
            )));
        }

        self.push(&record.record, partition, offset).await?;
        self.writer()?.progress.set_epoch(partition, leader_epoch);
        Ok(())
    }

    async fn push(&mut self, record: &Record, partition: i32, offset: i64) -> Result<()> {
        let key = bytes(&record.key);
        if key.is_none() && !record.key.value.is_null() {
            return Err(Error::Fatal("a table needs the bytes of keys: remove key.converter".to_owned()));
        }
        let headers =
            record.headers.iter().map(|header| (header.name.as_str(), bytes(&header.data))).collect();
        let envelope = Envelope { partition, offset, timestamp_ms: record.timestamp, key, headers };

        let decoded = self.values.decode(&record.topic, Part::Value, &record.value, &envelope.headers).await;
        let mut content = decoded.as_ref().map(|typed| Content::of(typed.as_ref(), bytes(&record.value)));
        let change;
        if let (Ok(value), true) = (content, self.writer()?.changes.is_some()) {
            let typed = self.values.decode(&record.topic, Part::Key, &record.key, &envelope.headers).await;
            change = typed.and_then(|typed| Ok(Change::read(Content::of(typed.as_ref(), key), value)?));
            content = change.as_ref().map(Content::Change);
        }
        let content = match content {
            Ok(content) => Ok(content),
            Err(Error::Data(reason)) => Err(reason.to_string()),
            Err(error) => return Err(error.clone()),
        };

        while let Some(need) = self.writer()?.push(&envelope, content.clone(), bytes(&record.value))? {
            match need {
                Need::Commit => self.commit().await?,
                Need::LargeColumns => self.writer()?.find_large_columns().await?,
            }
        }
        self.waiting_since.get_or_insert_with(Instant::now);
        Ok(())
    }

    /// Each failure starts another task, because this one may hold rows that a second attempt would add again.
    async fn replay(&mut self) -> Result<()> {
        self.replay_once().await.map_err(|error| match error.during("the replay of bad records") {
            Error::Retriable(cause) => Error::Restart(cause),
            other => other,
        })
    }

    async fn replay_once(&mut self) -> Result<()> {
        if self.writer()?.progress.commit != 0 && self.config.has_errors().await? {
            // The table must be ours before that of its bad records changes.
            self.commit().await?;
            let log = self.log().await?;
            let mut replay = Replay::new(self.config.errors().await?);
            if self.writer()?.changes.is_some() {
                return self.replay_changes(replay, &log).await;
            }

            self.writer()?.still_bad = Some(0);
            while let Some(records) = replay.next(self.writer()?, &log).await? {
                for bad in &records {
                    self.push(&self.record_of(bad), bad.stamp.partition, bad.offset).await?;
                }
                if !records.is_empty() {
                    self.commit().await?;
                }
            }
            replay.finish(self.writer()?.still_bad.take().unwrap_or(0)).await?;
            self.waiting_since = Some(Instant::now());
        }

        self.writer()?.progress.replayed = self.config.replay;
        Ok(())
    }

    /// Moves each partition back to its first bad record that is a change event now.
    async fn replay_changes(&mut self, mut replay: Replay, log: &Pinned) -> Result<()> {
        let mut mended = Spans::new();
        let mut still_bad = 0;
        while let Some(records) = replay.next_in_topic(log).await? {
            for bad in &records {
                match self.is_change(bad).await {
                    Ok(true) => widen(&mut mended, &bad.identity()),
                    Ok(false) | Err(Error::Data(_)) => still_bad += 1,
                    Err(error) => return Err(error),
                }
            }
        }
        replay.finish(still_bad).await?;

        // The epochs stay: a log that has the history up to an offset also has that before it.
        for (partition, span) in &mended {
            let offsets = &mut self.writer()?.progress.offsets;
            offsets.entry(*partition).and_modify(|next| *next = span.start.min(*next));
        }
        self.writer()?.progress.replayed = self.config.replay;
        self.commit().await?;

        if mended.is_empty() {
            return Ok(());
        }
        Err(Error::Restart("the table reads its topic again, from the first mended record".to_owned()))
    }

    async fn is_change(&mut self, bad: &BadRecord) -> Result<bool> {
        let record = self.record_of(bad);
        let headers: Vec<_> =
            bad.headers.iter().map(|(name, value)| (name.as_str(), value.as_deref())).collect();
        let key = self.values.decode(&record.topic, Part::Key, &record.key, &headers).await?;
        let value = self.values.decode(&record.topic, Part::Value, &record.value, &headers).await?;

        // Only the schema of its key makes a tombstone bad. Any other empty value was no event, and is none now.
        if bad.value.is_empty() {
            return Ok(key.is_some());
        }

        let key = Content::of(key.as_ref(), bytes(&record.key));
        let change = Change::read(key, Content::of(value.as_ref(), bytes(&record.value)))?;
        Ok(change.is_truncate() || change.key.is_some())
    }

    fn record_of(&self, bad: &BadRecord) -> Record {
        let data = |bytes: Option<&bytes::Bytes>| Data {
            schema: None,
            value: bytes.cloned().map_or(Value::Null, Value::Bytes),
        };
        let headers =
            bad.headers.iter().map(|(name, value)| Header { name: name.clone(), data: data(value.as_ref()) });

        Record {
            topic: self.config.topic.as_str().into(),
            partition: Some(bad.stamp.partition),
            timestamp: Some(bad.stamp.time_ms).filter(|time| *time >= 0),
            key: data(bad.key.as_ref()),
            value: data(Some(&bad.value).filter(|value| !value.is_empty())),
            headers: headers.collect(),
        }
    }

    async fn log(&mut self) -> Result<Pinned> {
        let topic_id = self.writer()?.progress.topic_id.clone();
        self.source.pin(&topic_id).await
    }

    /// Opens the table, unless it belongs to another writer.
    async fn open_writer(&mut self, present: &PresentLog, log: &Pinned) -> Result<Writer> {
        let upserts = match self.config.upserts {
            Some(upserts) => upserts,
            None => self.source.is_compacted(&log.topic).await?,
        };
        let mut table = self.config.table(&self.config.name, self.config.terms.clone()).await?;
        let applicant = self.applicant(&table, present).await?;
        if table.state().progress.commit == 0 {
            // A new topic must not wait for the source of a restore, which may be gone.
            let bounds = log.bounds().await?;
            if present.is_restored() || bounds.values().any(|bounds| bounds.start > 0) {
                self.restore.run(&self.config, &mut table, &present.id.topic, &bounds).await?;
            }
        }

        // The first test keeps a stranger from moving the table. The second is for the version that the writer has.
        let location = table.format.store().location();
        let refused = |refusal| Error::Fatal(format!("{location} {refusal}"));
        table.state().progress.clone().admit(&applicant, 0).map_err(refused)?;
        let mut writer = Writer::open(table, self.config.clone()).await?;
        self.admission = writer.progress.admit(&applicant, random()).map_err(refused)?;
        writer.changes = Changes::open(&writer.table, self.config.has_changes).await?;

        if writer.progress.commit == 0 || self.config.has_changes {
            writer.progress.upserts = upserts;
        } else if writer.progress.upserts != upserts {
            tracing::warn!(topic = self.config.topic, "the table keeps the mode with which it began");
        }
        Ok(writer)
    }

    async fn applicant(&mut self, table: &Table, present: &PresentLog) -> Result<Applicant> {
        let id = &present.id;
        let stored = &table.state().progress;
        let is_unclear = stored.commit != 0 && stored.owner.is_none() && stored.topic_id != id.topic;

        let descent =
            match present.relation_of(&log_of(stored), stored.owner.as_ref().map(|owner| owner.epoch)) {
                Relation::Same => Descent::Same,
                Relation::Ancestor { .. } => Descent::Restored,
                Relation::OtherBranch | Relation::OtherTopic => Descent::Unrelated,
            };

        Ok(Applicant {
            descent,
            owner: Owner {
                cluster: id.cluster.clone(),
                topic: self.config.topic.clone(),
                connector: self.connector.clone(),
                epoch: present.leader_epoch,
                generation: id.generation,
            },
            topic_id: id.topic.clone(),
            takeover: self.config.takeover.clone(),
            sees_stored_topic: is_unclear && self.source.exists(&stored.topic_id).await?,
        })
    }

    async fn trim_tombstones(&mut self) -> Result<()> {
        let log = self.log().await?;
        if log.topic.partitions.iter().any(|partition| partition.leader.is_none()) {
            return Ok(());
        }
        let ends =
            log.bounds().await?.into_iter().map(|(partition, bounds)| (partition, bounds.end)).collect();

        let mut read = self.writer()?.progress.offsets.clone();
        for ((_, partition), consumed) in &self.consumed {
            read.entry(*partition).and_modify(|offset| *offset = *consumed.max(offset));
        }
        self.writer()?.tombstones.trim(ends, &read);
        Ok(())
    }

    async fn commit(&mut self) -> Result<()> {
        if !self.writer()?.tombstones.is_empty()
            && let Err(cause) = self.trim_tombstones().await
        {
            tracing::debug!(%cause, "the tombstones stay until a later commit");
        }

        let base = self.writer()?.table.state().progress.clone();
        let before = base.notices();
        if let Err(failure) = self.writer()?.commit().await {
            let stored = self.writer()?.table.state().progress.clone();
            self.writer = None;

            if self.admission == Admission::Heir && stored.claim == base.claim && stored.commit > base.commit
            {
                return Err(Error::Fatal(
                    "the source of this restored cluster still writes the table: stop it, or set another \
                     table.name"
                        .to_owned(),
                ));
            }
            return Err(failure.into());
        }
        self.admission = Admission::Owner;

        for notice in self.writer()?.progress.notices().iter().filter(|notice| !before.contains(notice)) {
            tracing::warn!(table = self.config.name, "{notice}");
        }
        (self.waiting_since, self.has_news) = (None, true);
        Ok(())
    }
}

#[async_trait]
impl SinkTask for TableTask {
    async fn open(&mut self, partitions: &Logs) -> Result<BTreeMap<TopicPartition, Stored>> {
        let Some(present) = partitions.values().next() else { return Ok(BTreeMap::new()) };
        let log = self.source.pin(&present.id.topic).await?;

        // `close` has committed all rows. The cluster or the topic can be another one now, and so can the owner.
        self.writer = None;
        self.waiting_since = None;
        self.consumed.clear();
        self.is_topic_restored = present.is_restored();
        self.writer = Some(self.open_writer(present, &log).await?);

        let stored = &self.writer()?.table.state().progress;
        let log = Arc::new(log_of(stored));
        let position = |partition: &TopicPartition| {
            let offset = stored.offsets.get(&partition.1).copied().unwrap_or(0);
            let leader_epoch = stored.epochs.get(&partition.1).copied();
            (partition.clone(), Stored::Position(Bookmark { log: log.clone(), offset, leader_epoch }))
        };
        Ok(partitions.keys().map(position).collect())
    }

    async fn resume(&mut self, starts: &Starts) -> Result<()> {
        let Some(first) = starts.values().next() else { return Ok(()) };
        let log = self.source.pin(&first.at.log.topic).await?;
        let admission = self.admission;
        let may_be_copy = admission != Admission::Owner || self.is_topic_restored;
        let writer = self.writer()?;

        let next = history::resume(&mut writer.table, &writer.progress, may_be_copy, starts, &log).await?;
        let is_elsewhere =
            starts.iter().any(|((_, partition), start)| next.offsets[partition] != start.at.offset);
        let has_notice = next.notices() != writer.progress.notices();
        writer.progress = next;
        self.has_news = true;

        // A restored cluster takes the table only with its first record, so a drill that only reads leaves it alone.
        if is_elsewhere || admission == Admission::Takeover {
            self.commit().await?;
        } else if has_notice && admission == Admission::Owner {
            self.waiting_since.get_or_insert_with(Instant::now);
        }

        // Only `open` can give the worker a position.
        if is_elsewhere {
            return Err(Error::Restart("the table continues after the last record that it has".to_owned()));
        }
        Ok(())
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>> {
        if self.writer.as_ref().is_some_and(|writer| writer.progress.replayed < self.config.replay) {
            self.replay().await?;
        }
        while let Some(record) = records.get(self.taken) {
            if self.taken.is_multiple_of(RECORDS_PER_MEASUREMENT) && self.writer()?.bytes() >= BUFFER_BYTES {
                self.commit().await?;
            }
            self.take(record).await?;
            self.taken += 1;
        }
        if self.waiting_since.is_some_and(|since| since.elapsed() >= self.config.commit_interval) {
            self.commit().await?;
        }
        self.taken = 0;
        Ok(Vec::new())
    }

    fn take_skipped(&mut self) -> Vec<DataError> {
        self.writer.iter_mut().flat_map(|writer| writer.rejections.drain(..)).map(DataError).collect()
    }

    /// The group only shows the lag. A task never starts at its offsets.
    async fn committable(&mut self, consumed: &Offsets) -> Result<Offsets> {
        self.has_news = false;
        self.consumed.clone_from(consumed);
        if self.waiting_since.is_none() {
            return Ok(consumed.clone());
        }
        let Some(writer) = &self.writer else { return Ok(Offsets::new()) };
        let (stored, read) = (&writer.table.state().progress, &writer.progress);
        let offset =
            |partition: &TopicPartition| Some((partition.clone(), *stored.offsets.get(&partition.1)?));
        Ok(consumed.keys().filter(|_| stored.topic_id == read.topic_id).filter_map(offset).collect())
    }

    fn wants_commit(&self) -> bool {
        self.has_news
    }

    async fn close(&mut self, _: &[TopicPartition]) -> Result<()> {
        self.taken = 0;
        if self.waiting_since.is_some() && self.writer.is_some() { self.commit().await } else { Ok(()) }
    }
}
