//! Gives the engines the topics and the copy of a running sink task.

use super::{
    engine::{Author, BATCH_ROWS, Batch, PATIENCE, Site, Spans, lag},
    notes::{self, Board},
};
use crate::{
    job::Run,
    settings::clients::error,
    task::{
        consumer::Received,
        member::reads_committed,
        pipeline::{Outcome, Pipeline},
        sink::SharedTask,
    },
    worker::Resolved,
};
use klamm_connect_api::{
    ClaimPage, Copies, CopyTable, Depth, Error, Lookup, MemoryShare, Offsets, Origin, Page, Result, RowId,
    SinkRecord, SinkTask, StoredRow, async_trait,
    ranges::{KeyFilter, KeyRange, RangeHash},
    writer_name,
};
use klamm_connect_core::{
    DataError,
    evolution::{COLUMNS_HEADER, writer_of},
};
use klamm_records::Record;
use klamm_sdk::{Cluster, Fetched, Reader, ReaderSettings};
use klamm_types::{Offset, PartitionIndex, Str};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::{
    sync::MutexGuard,
    time::{Instant, sleep},
};

const BATCH_BYTES: usize = 8 << 20;
/// The longest wait for an open transaction while rows are locked.
const LOCKED_WAIT: Duration = Duration::from_secs(5);

type Records = Box<dyn Iterator<Item = Result<Received>> + Send>;

/// Repeats a call during an outage, for a limited time. Unlike `retry!` it leaves the task's status alone, because the
/// task itself may be fine.
macro_rules! patiently {
    ($limit:expr, $call:expr) => {{
        let deadline = tokio::time::Instant::now() + $limit;
        let mut backoff = $crate::retry::BACKOFF;
        loop {
            match $call {
                Err(klamm_connect_api::Error::Retriable(_)) if tokio::time::Instant::now() < deadline => {}
                outcome => break outcome,
            }
            tokio::time::sleep(backoff.next_pause()).await;
        }
    }};
}
pub(super) use patiently;

/// A copy, and what is known about its writers.
pub struct Target {
    /// The source's topic, and then the other topics of the sink that feed the table.
    pub topics: Vec<Str>,
    /// These two are of the first.
    pub topic_id: String,
    pub partitions: usize,
    /// The first of them after the sink's transformations.
    pub routed: String,
    pub table: CopyTable,
    pub writer: Option<String>,
    pub former_writers: BTreeSet<String>,
}

impl Target {
    fn writer_name(&self) -> String {
        writer_name(&self.topic_id, self.writer.as_deref())
    }
}

pub struct TaskSite<'a> {
    run: &'a Run,
    resolved: &'a Resolved,
    task: &'a SharedTask,
    /// Its position.
    consumed: &'a parking_lot::Mutex<Offsets>,
    target: Target,
    /// It turns false when the work is replaced or withdrawn.
    is_wanted: &'a (dyn Fn(&Board) -> bool + Sync),

    /// The task, while it has locked or staged rows.
    locked: Option<MutexGuard<'a, Box<dyn SinkTask>>>,
    /// It reports nothing, because the task has counted these records already.
    pipeline: Pipeline,
    reader: Reader,
    rest: Option<Records>,
    filter: Option<KeyFilter>,
    /// The last offsets for which the task has committed early.
    flushed: Option<Offsets>,
    memory: MemoryShare,
}

pub fn copies(task: &mut Box<dyn SinkTask>) -> Result<&mut dyn Copies> {
    task.copies().ok_or_else(|| Error::Retriable("the sink's table is not open".to_owned()))
}

fn pipeline_of(run: &Run, Resolved { plugin, settings, .. }: &Resolved) -> Result<Pipeline> {
    Ok(Pipeline::new(&run.worker.settings.values, settings, plugin.about().takes_bytes)?.serving(&**plugin))
}

pub async fn committed(run: &Run, resolved: &Resolved) -> Result<Offsets> {
    let group = run.worker.group_of(&run.job.connector, &resolved.settings);
    let offsets = resolved.context.cluster.committed_offsets(&group).await.map_err(error)?;

    Ok(offsets.iter().map(|((topic, index), offset)| ((topic.into(), index.0), offset.0)).collect())
}

/// A task that buffers records stores them before a lock. Its own interval could outlast each wait for it.
pub async fn flush(task: &SharedTask, routed: &str) -> Result<()> {
    let mut task = task.lock().await;
    if task.writes_through() {
        return Ok(());
    }

    copies(&mut task)?.lock(routed, &[]).await?;
    copies(&mut task)?.delete(routed, &[]).await
}

async fn bounds(cluster: &Cluster, topics: &[Str]) -> Result<Spans> {
    let mut keys = Vec::new();
    for name in topics {
        let topic = cluster.topic(name).await.map_err(error)?;
        keys.extend(topic.partitions.iter().map(|partition| (name.clone(), partition.index)));
    }

    let marks = cluster.all_watermarks(&keys).await.map_err(error)?;
    Ok(marks.iter().map(|((topic, index), one)| ((topic.into(), index.0), one.start.0..one.end.0)).collect())
}

fn unpack(fetched: Fetched) -> Records {
    let partition = (Arc::from(&*fetched.partition.0), fetched.partition.1.0);
    let origin = Origin { partition, ..Origin::default() };

    Box::new(fetched.into_records().map(move |record| {
        let record = record.map_err(error)?;
        let origin = Origin { offset: record.offset.0, ..origin.clone() };
        Ok(Received { origin, record })
    }))
}

impl Target {
    fn author_of(&self, topic: &str, record: &Record) -> Author {
        if *self.topics[0] != *topic {
            return Author::Other;
        }

        let header = record.headers.iter().rfind(|header| *header.key == *COLUMNS_HEADER.as_bytes());
        match header.and_then(|header| writer_of(header.value.as_ref()?)) {
            None => Author::Unknown,
            writer if writer == self.writer => Author::Source,
            Some(writer) if self.former_writers.contains(&writer) => Author::Former,
            Some(_) => Author::Other,
        }
    }
}

impl<'a> TaskSite<'a> {
    pub fn new(
        run: &'a Run,
        resolved: &'a Resolved,
        task: &'a SharedTask,
        consumed: &'a parking_lot::Mutex<Offsets>,
        target: Target,
        is_wanted: &'a (dyn Fn(&Board) -> bool + Sync),
    ) -> Result<Self> {
        // A record that the task never gets proves nothing about a row.
        let reading =
            ReaderSettings { read_committed: reads_committed(run, resolved), ..ReaderSettings::default() };

        Ok(Self {
            run,
            resolved,
            task,
            consumed,
            target,
            is_wanted,
            locked: None,
            pipeline: pipeline_of(run, resolved)?,
            reader: Reader::new(&resolved.context.cluster, reading),
            rest: None,
            filter: None,
            flushed: None,
            memory: resolved.context.memory.fetches.join(),
        })
    }

    /// Nothing is repeated while rows are locked.
    fn patience(&mut self) -> Result<Duration> {
        if !(self.is_wanted)(&notes::read(&self.run.worker)) {
            return Err(Error::Fatal("a later request has replaced it".to_owned()));
        }
        Ok(if self.locked.is_some() { Duration::ZERO } else { PATIENCE })
    }

    fn take_lock(&mut self) -> Result<MutexGuard<'a, Box<dyn SinkTask>>> {
        self.locked.take().ok_or_else(|| Error::Retriable("the rows are not locked".to_owned()))
    }

    /// Leaves half of the time to a task that has records to write.
    async fn give_way(&mut self, began: Instant) {
        let is_behind = self.run.worker.metrics.of(&self.run.job).lock().pending > 0;
        if is_behind {
            sleep(began.elapsed().min(Duration::from_secs(5))).await;
        }
    }
}

#[async_trait]
impl Site for TaskSite<'_> {
    async fn bounds(&mut self) -> Result<Spans> {
        patiently!(self.patience()?, bounds(&self.resolved.context.cluster, &self.target.topics).await)
    }

    async fn committed(&mut self) -> Result<Offsets> {
        let mut offsets = patiently!(self.patience()?, committed(self.run, self.resolved).await)?;
        offsets.retain(|(topic, _), _| self.target.topics.iter().any(|name| **name == **topic));
        Ok(offsets)
    }

    async fn flush(&mut self, ends: &Offsets) -> Result<()> {
        let is_new = self.flushed.as_ref() != Some(ends) && lag(&self.consumed.lock(), ends) == 0;
        if is_new {
            flush(self.task, &self.target.routed).await?;
            self.flushed = Some(ends.clone());
        }
        Ok(())
    }

    fn seek(&mut self, spans: Spans, filter: Option<KeyFilter>) {
        self.filter = filter;
        self.rest = None;
        self.reader.clear();
        for ((topic, index), span) in spans {
            let key = (Str::from(&*topic), PartitionIndex(index));
            self.reader.assign(key, Offset(span.start), Some(Offset(span.end)));
        }
    }

    async fn read(&mut self) -> Result<Option<Batch>> {
        let began = Instant::now();
        while self.rest.is_none() {
            if self.reader.is_finished() {
                return Ok(None);
            }
            if self.reader.is_caught_up() && began.elapsed() > self.patience()?.max(LOCKED_WAIT) {
                return Err(Error::Retriable(
                    "an open transaction holds back records of the topic".to_owned(),
                ));
            }

            self.reader.limit_memory(self.memory.guaranteed());
            let fetched = patiently!(self.patience()?, self.reader.next().await.map_err(error))?;
            if fetched.as_ref().and_then(|one| one.lost.as_ref()).is_some_and(|lost| lost.end < lost.start) {
                return Err(Error::Retriable("the topic has lost its last records".to_owned()));
            }
            self.rest = fetched.map(unpack);
        }

        let mut batch = Batch::default();
        let mut bytes = 0;
        while batch.records.len() < BATCH_ROWS && bytes <= BATCH_BYTES.min(self.memory.guaranteed()) {
            let Some(received) = self.rest.as_mut().and_then(Iterator::next).transpose()? else {
                self.rest = None;
                break;
            };

            let Origin { partition: (topic, index), offset, .. } = &received.origin;
            if let Some(filter) = self.filter.as_ref().filter(|_| **topic == *self.target.topics[0])
                && self.pipeline.peek_key(self.run, &received).await.is_some_and(|key| filter.excludes(&key))
            {
                continue;
            }
            match self.pipeline.decode(self.run, &received).await? {
                Outcome::Passed(record) => {
                    bytes += record.record.memory();
                    batch.records.push(record);
                    batch.authors.push(self.target.author_of(topic, &received.record));
                }
                // The sink has a course, so it filters only deletes.
                Outcome::Filtered => {}
                Outcome::Bad(_) => batch.rejected = Some(format!("offset {offset} of {topic}-{index}")),
            }
        }
        tokio::task::yield_now().await;
        Ok(Some(batch))
    }

    async fn look_up(&mut self, records: &[SinkRecord], depth: Depth) -> Result<Vec<Lookup>> {
        let Some(topic) = records.first().map(|first| &*first.record.topic) else { return Ok(Vec::new()) };

        let lookups = if let Some(mut task) = self.locked.take() {
            let lookups = copies(&mut task)?.look_up(topic, records, depth).await?;
            self.locked = Some(task);
            lookups
        } else {
            let began = Instant::now();
            let lookups = patiently!(self.patience()?, {
                copies(&mut *self.task.lock().await)?.look_up(topic, records, depth).await
            })?;
            self.give_way(began).await;
            lookups
        };

        assert_eq!(lookups.len(), records.len(), "a record without an answer would lose its row");
        Ok(lookups)
    }

    async fn hash(&mut self, of_source: &RangeHash) -> Result<Option<String>> {
        let began = Instant::now();
        let hash = patiently!(self.patience()?, {
            copies(&mut *self.task.lock().await)?.hash(&self.target.routed, of_source).await
        });
        self.give_way(began).await;
        hash
    }

    async fn scan(&mut self, range: &KeyRange, after: Option<&str>) -> Result<Page<StoredRow>> {
        let began = Instant::now();
        let page = patiently!(self.patience()?, {
            copies(&mut *self.task.lock().await)?.scan(&self.target.routed, range, after).await
        });
        self.give_way(began).await;
        page
    }

    async fn lock(&mut self, rows: &[RowId]) -> Result<Vec<RowId>> {
        // The engine's next call then notices a newer snapshot, or a withdrawn consent.
        notes::catch_up(&self.run.worker).await?;

        let mut task = self.task.lock().await;
        let copy = copies(&mut task)?;
        let locked = copy.lock(&self.target.routed, rows).await?;
        if copy.describe(&self.target.routed).await?.as_ref() != Some(&self.target.table) {
            copy.delete(&self.target.routed, &[]).await?;
            return Err(Error::Retriable("the key of the copy has changed".to_owned()));
        }

        self.locked = Some(task);
        Ok(locked)
    }

    async fn delete(&mut self, rows: &[RowId]) -> Result<()> {
        copies(&mut *self.take_lock()?)?.delete(&self.target.routed, rows).await
    }

    async fn claim(&mut self, key_hashes: Vec<u64>) -> Result<()> {
        let writer = self.target.writer_name();
        patiently!(self.patience()?, {
            copies(&mut *self.task.lock().await)?
                .claim(&self.target.routed, &writer, key_hashes.clone())
                .await
        })
    }

    async fn read_claims(&mut self, after: Option<&str>) -> Result<ClaimPage> {
        let writer = self.target.writer_name();
        patiently!(self.patience()?, {
            copies(&mut *self.task.lock().await)?.read_claims(&self.target.routed, &writer, after).await
        })
    }

    async fn release_claims(&mut self, page: &ClaimPage) -> Result<()> {
        patiently!(self.patience()?, {
            copies(&mut *self.task.lock().await)?.release_claims(&self.target.routed, page).await
        })
    }

    async fn stage(&mut self, records: Vec<SinkRecord>) -> Result<()> {
        self.patience()?;
        let mut task = self.task.lock().await;
        copies(&mut task)?.stage(&self.target.routed, records).await?;

        self.locked = Some(task);
        Ok(())
    }

    async fn finish(&mut self, is_wanted: bool) -> Result<Vec<DataError>> {
        copies(&mut *self.take_lock()?)?.finish(is_wanted).await
    }
}
