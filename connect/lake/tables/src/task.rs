//! The task: from the partitions of a topic to the commits of its table.

use crate::{
    config::Config,
    restore::Restore,
    rows::{Content, Envelope, Need},
    topic::Source,
    values::Values,
    writer::Writer,
};
use klamm_connect_api::{
    Bookmark, Context, Error, Logs, Offsets, Rejected, Result, SinkRecord, SinkTask, Stored, TopicPartition,
    async_trait,
};
use klamm_connect_core::{Data, Settings, Value};
use klamm_sdk::Topic;
use std::{
    collections::BTreeMap,
    ops::Range,
    sync::Arc,
    time::{Duration, Instant},
};

/// More rows are committed before their interval ends.
const BUFFER_BYTES: usize = 32 << 20;
const RECORDS_PER_MEASUREMENT: usize = 64;
/// An idle task asks this often whether its topic was created again.
const IDLE_CHECK: Duration = Duration::from_secs(10);

pub struct TableTask {
    config: Arc<Config>,
    source: Source,
    values: Values,
    restore: Restore,
    writer: Option<Writer>,
    /// The arrival of the oldest record that the table does not have.
    waiting_since: Option<Instant>,
    checked: Instant,
    /// The records of a `put` that were taken before it had to be repeated.
    taken: usize,
    /// For each partition the longest run of offsets without records since the last commit.
    skipped: BTreeMap<i32, Range<i64>>,
    has_news: bool,
}

fn bytes(data: &Data) -> Option<&[u8]> {
    match &data.value {
        Value::Bytes(bytes) => Some(bytes),
        Value::String(text) => Some(text.as_bytes()),
        _ => None,
    }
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
            checked: Instant::now(),
            taken: 0,
            skipped: BTreeMap::new(),
            has_news: false,
        })
    }

    fn writer(&mut self) -> Result<&mut Writer> {
        self.writer.as_mut().ok_or_else(|| Error::Restart("the table is not open".to_owned()))
    }

    async fn take(&mut self, record: &SinkRecord) -> Result<()> {
        let SinkRecord { record, origin } = record;
        let (partition, offset) = (origin.partition.1, origin.offset);
        let next = self.writer()?.progress.offsets.get(&partition).copied().unwrap_or(offset);
        if offset < next {
            return Err(Error::Restart(format!(
                "partition {partition} went back from offset {next} to {offset}"
            )));
        }
        let decoded = match &record.value.value {
            Value::Bytes(bytes) => self.values.decode(&record.topic, bytes).await,
            _ => Ok(None),
        };
        let content = match (&decoded, bytes(&record.value)) {
            (Err(Error::Data(reason)), _) => Err(reason.to_string()),
            (Err(error), _) => return Err(error.clone()),
            (Ok(Some(data)), _) if data.value.is_null() => Ok(Content::Tombstone),
            (Ok(Some(data)), _) => Ok(Content::Data(data)),
            (Ok(None), Some(bytes)) => Ok(Content::Json(bytes)),
            (Ok(None), None) if record.value.value.is_null() => Ok(Content::Tombstone),
            (Ok(None), None) => Ok(Content::Data(&record.value)),
        };
        let key = bytes(&record.key);
        if key.is_none() && !record.key.value.is_null() {
            return Err(Error::Fatal("a table needs the bytes of keys: remove key.converter".to_owned()));
        }
        let headers =
            record.headers.iter().map(|header| (header.name.as_str(), bytes(&header.data))).collect();
        let envelope = Envelope { partition, offset, timestamp_ms: record.timestamp, key, headers };
        while let Some(need) = self.writer()?.push(&envelope, content.clone(), bytes(&record.value))? {
            match need {
                Need::Commit => self.commit().await?,
                Need::LargeColumns => self.writer()?.find_large_columns().await?,
            }
        }
        if offset - next > self.skipped.get(&partition).map_or(0, |run| run.end - run.start) {
            self.skipped.insert(partition, next..offset);
        }
        self.waiting_since.get_or_insert_with(Instant::now);
        Ok(())
    }

    /// Records carry no id of their topic. If the id is still the same, all that were read belong to it.
    async fn check_topic(&mut self) -> Result<Topic> {
        self.checked = Instant::now();
        let topic = self.source.describe().await?;
        if topic.id.to_string() != self.writer()?.progress.topic_id {
            return Err(Error::Restart(format!("the topic {} was created again", topic.name)));
        }
        Ok(topic)
    }

    async fn commit(&mut self) -> Result<()> {
        let topic = self.check_topic().await?;
        // Transactions and compaction leave out offsets too. Those before the start of the log are gone unread.
        if !self.skipped.is_empty() {
            let bounds = self.source.bounds(&topic).await?;
            let start = |partition: i32| bounds.get(&partition).map_or(0, |bounds| bounds.start);
            let runs = std::mem::take(&mut self.skipped).into_iter();
            let missed = runs.map(|(partition, run)| (run.end.min(start(partition)) - run.start).max(0));
            self.writer()?.progress.missed += missed.sum::<i64>();
        }
        let before = self.writer()?.table.state().progress.notices();
        if let Err(failure) = self.writer()?.commit().await {
            self.writer = None;
            return Err(failure.into());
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
        let topic = self.source.describe().await?;
        let bounds = self.source.bounds(&topic).await?;
        let upserts = match self.config.upserts {
            Some(upserts) => upserts,
            None => self.source.is_compacted(&topic).await?,
        };
        if self.writer.is_some() {
            self.check_topic().await?;
        } else {
            let mut table = self.config.table(&self.config.name, self.config.terms.clone()).await?;
            self.restore.run(&self.config, &mut table, &topic.id.to_string(), &bounds).await?;
            self.writer = Some(Writer::open(table, self.config.clone()).await?);
        }
        let progress = &mut self.writer()?.progress;
        if progress.commit == 0 && progress.topic_id.is_empty() {
            progress.upserts = upserts;
        } else if progress.upserts != upserts {
            tracing::warn!(topic = %topic.name, "the table keeps the mode with which it began");
        }
        let before = progress.notices();
        *progress = progress.resume(&topic.id.to_string(), &bounds);
        let offset = |partition: &TopicPartition| {
            let bookmark = Bookmark { offset: *progress.offsets.get(&partition.1)?, ..Bookmark::default() };
            Some((partition.clone(), Stored::Position(bookmark)))
        };
        let offsets: Option<_> = partitions.keys().map(offset).collect();
        if progress.notices() != before {
            self.waiting_since.get_or_insert_with(Instant::now);
        }
        self.has_news = true;
        offsets.ok_or_else(|| Error::Retriable("the brokers do not know all partitions yet".to_owned()))
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>> {
        while let Some(record) = records.get(self.taken) {
            if self.taken.is_multiple_of(RECORDS_PER_MEASUREMENT) && self.writer()?.bytes() >= BUFFER_BYTES {
                self.commit().await?;
            }
            self.take(record).await?;
            self.taken += 1;
        }
        match self.waiting_since {
            Some(since) if since.elapsed() >= self.config.commit_interval => self.commit().await?,
            None if self.checked.elapsed() >= IDLE_CHECK => drop(self.check_topic().await?),
            _ => {}
        }
        self.taken = 0;
        Ok(Vec::new())
    }

    /// The group only shows the lag. A task never starts at its offsets.
    async fn committable(&mut self, consumed: &Offsets) -> Result<Offsets> {
        self.has_news = false;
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
