//! The task: from the partitions of a topic to the commits of its table.

mod copies;
mod replay;

use crate::{
    changes::{Change, Changes},
    comparison::Comparison,
    config::Config,
    history,
    keys::Digest,
    pattern,
    restore::Restore,
    rows::{Content, Envelope, Need},
    scan::Scan,
    table::{Table, random},
    topic::{Log, Pinned, Source},
    values::Values,
    writer::Writer,
};
use klamm_connect_api::{
    Bookmark, Context, Copies, Error, Log as PresentLog, LogId, Logs, MemoryShare, Offsets, Origin, Rejected,
    Relation, Remarks, Result, SinkRecord, SinkTask, Starts, Stored, TopicPartition, async_trait,
};
use klamm_connect_commits::{Admission, Applicant, Descent, Owner, Progress};
use klamm_connect_core::{Data, DataError, Record, Settings, Value};
use klamm_registry_formats::framing::Part;
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

/// More rows are committed before their interval ends, however much memory the worker has.
const BUFFER_BYTES: usize = 32 << 20;
const RECORDS_PER_MEASUREMENT: usize = 64;
/// A smaller table is rewritten so quickly that it gathers the changes of a whole interval.
const SLOW_REWRITE_BYTES: u64 = 8 << 20;
/// The task does not learn when a verify has ended.
const COMPARISON_LIFETIME: Duration = Duration::from_secs(120);
const LONGEST_IDLE_PAUSE: Duration = Duration::from_secs(5);

pub struct TableTask {
    config: Arc<Config>,
    buffer: MemoryShare,
    source: Source,
    values: Values,
    restore: Restore,
    writer: Option<Writer>,
    /// The arrival of the oldest record that the table does not have.
    waiting_since: Option<Instant>,
    /// The last call without records. The next record can have waited in its topic since then.
    idle_since: Option<Instant>,
    connector: String,
    /// The right by which the task makes its next commit.
    admission: Admission,
    is_topic_restored: bool,
    /// The topic can pass from one task of the connector to another.
    is_of_pattern: bool,
    /// The records of a `put` that were taken before it had to be repeated.
    taken: usize,
    /// The worker's positions. They also pass the markers of transactions, and filtered records.
    consumed: Offsets,
    has_news: bool,
    remarks: Remarks,
    scan: Option<Scan>,
    /// The rows that a repair is about to write.
    staged: Vec<SinkRecord>,
    /// With the time of its last use.
    comparison: Option<(Comparison, Instant)>,
}

fn bytes(data: &Data) -> Option<&[u8]> {
    match &data.value {
        Value::Bytes(bytes) => Some(bytes),
        Value::String(text) => Some(text.as_bytes()),
        _ => None,
    }
}

/// Returns it without the place of the record.
fn envelope_of(record: &Record) -> Envelope<'_> {
    let headers = record.headers.iter().map(|header| (header.name.as_str(), bytes(&header.data))).collect();
    Envelope { timestamp_ms: record.timestamp, key: bytes(&record.key), headers, ..Envelope::default() }
}

/// The log to which the offsets of a table belong.
fn log_of(progress: &Progress) -> LogId {
    let owner = progress.owner.clone().unwrap_or_default();
    LogId { cluster: owner.cluster, topic: progress.topic_id.clone(), generation: owner.generation }
}

impl TableTask {
    pub fn new(mut config: Config, settings: &Settings, context: &Context) -> Result<Self> {
        let refused = |problems: Vec<_>| {
            Error::Fatal(problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))
        };
        config.memory = context.memory.clone();
        config.evolution.remarks = context.remarks.clone();

        Ok(Self {
            buffer: context.memory.buffers.join(),
            source: Source {
                cluster: context.cluster.clone(),
                name: config.topic.as_str().into(),
                fetches: context.memory.fetches.clone(),
            },
            config: Arc::new(config),
            values: Values::new(settings).map_err(refused)?,
            restore: Restore::default(),
            writer: None,
            waiting_since: None,
            idle_since: None,
            connector: context.connector.clone(),
            admission: Admission::Owner,
            is_topic_restored: false,
            is_of_pattern: pattern::is_task(settings),
            taken: 0,
            consumed: Offsets::new(),
            has_news: false,
            remarks: context.remarks.clone(),
            scan: None,
            staged: Vec::new(),
            comparison: None,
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
        let envelope = Envelope { partition, offset, ..envelope_of(record) };

        let mut decoded = self.values.decode_value(record, &envelope.headers).await;
        if let (Ok(Some(row)), Some(key), None) = (&mut decoded, key, &self.writer()?.changes)
            && let Some(reader) = self.values.key_reader(&record.topic, key).await?
            && let Some(writer) = &self.writer
        {
            reader.join(key, row, |field| writer.takes_key_field(field));
        }
        let mut content = decoded.as_ref().map(|typed| Content::of(typed.as_ref(), bytes(&record.value)));
        let decoded_key;
        let change;
        if let (Ok(value), true) = (content, self.writer()?.changes.is_some()) {
            decoded_key = self.values.decode(&record.topic, Part::Key, &record.key, &envelope.headers).await;
            let typed = decoded_key.as_ref().map_err(Error::clone);
            change = typed.and_then(|typed| {
                Ok(Change::read(Content::of(typed.as_ref(), key), value)?.with_headers(&envelope))
            });
            content = change.as_ref().map(Content::Change);
        }
        let content = match content {
            Ok(content) => Ok(content),
            Err(Error::Data(reason)) => Err(reason.to_string()),
            Err(error) => return Err(error.clone()),
        };

        while let Some(need) = self.writer()?.push(&envelope, content.clone(), bytes(&record.value))? {
            self.provide(need, &record.topic).await?;
        }
        let idle_since = self.idle_since.take();
        self.waiting_since.get_or_insert_with(|| idle_since.unwrap_or_else(Instant::now));
        Ok(())
    }

    async fn provide(&mut self, need: Need, topic: &str) -> Result<()> {
        match need {
            Need::Commit => self.commit().await?,
            Need::LargeColumns => self.writer()?.find_large_columns().await?,
            Need::Aliases => self.writer()?.follow_keys().await?,
            Need::KeySchema(id) => {
                let schema = self.values.key_schema(topic, id).await?;
                self.writer()?.key_schemas.insert(id, schema);
            }
        }
        Ok(())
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
        writer.remark_on_keys(&self.config.name, &self.remarks);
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

    /// Lets a table without new records erase rows and expire snapshots. That takes no table from its owner.
    async fn maintain_idle_table(&mut self) -> Result<()> {
        let Some(writer) = &mut self.writer else { return Ok(()) };
        if self.waiting_since.is_some() || self.admission != Admission::Owner {
            return Ok(());
        }

        writer.table.remark_upkeep(&self.remarks);
        if writer.alters_columns() || writer.table.needs_upkeep().await? {
            self.commit().await
        } else {
            Ok(())
        }
    }

    /// A rewrite takes no later records along. They would differ after a crash, and so would the rows that they delete
    /// from each file, so that no [receipt](crate::receipts) would fit.
    async fn commit_altered_columns(&mut self) -> Result<()> {
        let writer = self.writer()?;
        if writer.alters_columns() && writer.table.state().bytes() >= SLOW_REWRITE_BYTES {
            self.commit().await?;
        }
        Ok(())
    }

    /// Commits early if the rows exceed the task's share of the worker's memory.
    async fn limit_memory(&mut self) -> Result<()> {
        let Some(writer) = &mut self.writer else { return Ok(()) };
        writer.settle_indexes()?;
        self.comparison.take_if(|(_, used)| used.elapsed() > COMPARISON_LIFETIME);

        // Columns grow by doubling, and a commit copies them.
        let bytes = writer.bytes();
        self.buffer.set_used(2 * bytes);
        if self.waiting_since.is_some() && bytes >= BUFFER_BYTES.min(self.buffer.allowed() / 2) {
            self.commit().await?;
        }
        Ok(())
    }

    async fn commit(&mut self) -> Result<()> {
        self.commit_without(&[]).await
    }

    async fn commit_without(&mut self, deleted: &[Digest]) -> Result<()> {
        if !self.writer()?.tombstones.is_empty()
            && let Err(cause) = self.trim_tombstones().await
        {
            tracing::debug!(%cause, "the tombstones stay until a later commit");
        }

        let base = self.writer()?.table.state().progress.clone();
        let before = base.notices();
        if let Err(failure) = self.writer()?.commit_without(deleted).await {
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
        self.buffer.set_used(0);

        if let Some(writer) = &mut self.writer {
            writer.table.remark_upkeep(&self.remarks);
            writer.remark_on_keys(&self.config.name, &self.remarks);
        }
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
        if self.is_of_pattern && partitions.len() != log.topic.partitions.len() {
            return Err(Error::Restart(format!("another task still reads a part of {}", self.config.topic)));
        }

        // `close` has committed all rows. The cluster or the topic can be another one now, and so can the owner.
        self.writer = None;
        self.waiting_since = None;
        self.idle_since = None;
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
        let jumps = |progress: &Progress| (progress.missed, progress.rewound, progress.recreated);
        let has_jumped = jumps(&next) != jumps(&writer.progress);
        if next.rewound > writer.progress.rewound && starts.values().all(|start| start.gap.is_none()) {
            writer.table.evolution.report_fork();
        }
        writer.progress = next;
        self.has_news = true;

        // A restored cluster takes the table only with its first record, so a drill that only reads leaves it alone.
        if is_elsewhere || admission == Admission::Takeover {
            self.commit().await?;
        } else if has_jumped && admission == Admission::Owner {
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
            if self.taken.is_multiple_of(RECORDS_PER_MEASUREMENT) {
                self.limit_memory().await?;
            }
            self.commit_altered_columns().await?;
            self.take(record).await?;
            self.taken += 1;
        }
        self.limit_memory().await?;
        if self.waiting_since.is_some_and(|since| since.elapsed() >= self.config.commit_interval) {
            self.commit().await?;
        }
        if records.is_empty() {
            self.maintain_idle_table().await?;
            self.idle_since = Some(Instant::now());
        }
        if let (Some(writer), Admission::Owner) = (&mut self.writer, self.admission) {
            writer.maintain_errors(&self.remarks).await;
        }
        self.taken = 0;
        Ok(Vec::new())
    }

    /// The pause counts as a part of the commit interval, so no record reaches the table later for it.
    fn idle_pause(&self) -> Duration {
        match self.waiting_since {
            Some(_) => Duration::ZERO,
            None => LONGEST_IDLE_PAUSE.min(self.config.commit_interval / 2),
        }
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

    fn copies(&mut self) -> Option<&mut dyn Copies> {
        Some(self)
    }

    fn deletes_rows(&self) -> bool {
        self.writer.as_ref().map_or(self.config.upserts == Some(true), |writer| writer.progress.upserts)
    }

    fn wants_commit(&self) -> bool {
        self.has_news
    }

    async fn close(&mut self, _: &[TopicPartition]) -> Result<()> {
        self.taken = 0;
        if self.waiting_since.is_some() && self.writer.is_some() { self.commit().await } else { Ok(()) }
    }
}
