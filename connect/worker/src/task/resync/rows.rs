//! Reads a source's table, and takes each row to the form in which the sink's task gets it.
//!
//! A repair writes what the stream would, so its rows pass the SMTs and converters of both connectors. Verify must find
//! what those change, so its values pass only the SMTs, without the settings that allow changed values.

use super::{
    engine::{PATIENCE, SourceRows, Standing},
    notes::{self, Note, Place},
    site::{Target, patiently},
};
use crate::{
    job::Run,
    task::{
        consumer::Received,
        pipeline::{Encoded, Outcome, Pipeline},
    },
    worker::{Resolved, now_ms},
};
use bytes::Bytes;
use klamm_connect_api::{
    Error, LogId, Origin, Page, Result, SinkRecord, SourceTable, TableReader, async_trait, ranges::RangeHash,
};
use klamm_connect_core::{
    Record, Settings,
    common::HiddenFields,
    distortion::without_changes,
    evolution::{COLUMNS_HEADER, Stamp, header_text},
};
use klamm_connect_transforms::Course;
use klamm_records::Header;
use klamm_types::{Offset, Wall};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, sleep_until};

const DEFAULT_RATE: u32 = 10_000;
const OUTAGE_MAX: Duration = Duration::from_secs(60);
const ANSWER_POLL: Duration = Duration::from_millis(100);

pub struct TableRows<'a> {
    run: &'a Run,
    copy: &'a Place,
    pub table: SourceTable,
    reader: Box<dyn TableReader>,
    of_source: Pipeline,
    of_sink: Pipeline,
    is_exact: bool,
    /// Those of the source and of the sink.
    hidden: [HiddenFields; 2],
    /// That of the last rows.
    stamp: Stamp,
    /// No SMT changes a value.
    may_hash: bool,
    /// It limits hashed rows only if a user has set it.
    rate: Option<u32>,
    read_at: Instant,
    /// The time for which it has waited for the database.
    pub reading: Duration,

    topic: String,
    log: Arc<LogId>,
    partitions: usize,
    is_archive: bool,
}

/// No error of the source may restart the sink's task.
fn of_source(error: Error) -> Error {
    Error::Fatal(format!("the source: {error}"))
}

fn passed<T>(outcome: Outcome<T>) -> Result<T> {
    match outcome {
        Outcome::Passed(record) => Ok(record),
        Outcome::Filtered => Err(Error::Fatal("an SMT filters rows".to_owned())),
        Outcome::Bad(fault) => Err(Error::Fatal(format!("{} rejects a row: {}", fault.class, fault.error))),
    }
}

impl<'a> TableRows<'a> {
    pub async fn open(
        run: &'a Run,
        [source, sink]: [&Resolved; 2],
        copy: &'a Place,
        rate: Option<u32>,
        is_exact: bool,
    ) -> Result<Self> {
        let settings =
            |own: &Resolved| if is_exact { without_changes(&own.settings) } else { own.settings.clone() };
        let pipeline = |own: &Resolved| {
            let pipeline =
                Pipeline::new(&run.worker.settings.values, &settings(own), own.plugin.about().takes_bytes);
            pipeline.map(|pipeline| pipeline.serving(&*own.plugin))
        };

        let reader =
            patiently!(OUTAGE_MAX, source.plugin.table_reader(&settings(source), &source.context).await);
        let mut reader =
            reader.map_err(of_source)?.ok_or_else(|| Error::Fatal("the source has no tables".to_owned()))?;
        let tables = patiently!(OUTAGE_MAX, reader.list().await).map_err(of_source)?;
        let table = tables.into_iter().find(|table| table.name == copy.table);
        let table =
            table.ok_or_else(|| klamm_connect_core::DataError("the source no longer reads it".to_owned()))?;

        let keeps_values =
            |own: &Settings, topic: &str| Course::of(own, topic).ok().filter(|one| !one.changes_values);
        let course = keeps_values(&source.settings, &table.topic);

        Ok(Self {
            run,
            copy,
            table,
            reader,
            of_source: pipeline(source)?,
            of_sink: pipeline(sink)?,
            is_exact,
            stamp: Stamp::default(),
            hidden: [source, sink].map(|own| HiddenFields::of(&own.settings)),
            may_hash: course.is_some_and(|course| keeps_values(&sink.settings, &course.topic).is_some()),
            rate,
            read_at: Instant::now(),
            reading: Duration::ZERO,
            topic: String::new(),
            log: Arc::default(),
            partitions: 1,
            is_archive: false,
        })
    }

    /// It must precede the first read.
    pub fn aim_at(&mut self, target: &Target, is_archive: bool) {
        self.topic = target.topics[0].to_string();
        self.log = Arc::new(LogId { topic: target.topic_id.clone(), ..LogId::default() });
        self.partitions = target.partitions.max(1);
        self.is_archive = is_archive;
    }

    async fn convey(&mut self, mut row: Record) -> Result<SinkRecord> {
        // A table orders the records of one partition as they come, and others by their clocks.
        let place = |topic, key: Option<&Bytes>| {
            let index = key.map_or(0, |key| klamm_sdk::partition_of(key, self.partitions));
            Origin {
                partition: (topic, index as i32),
                offset: -1,
                log: self.log.clone(),
                ..Origin::default()
            }
        };
        if self.is_exact {
            row.timestamp.get_or_insert_with(now_ms);
            return passed(self.of_source.hand_over(&mut self.of_sink, self.run, row, place).await?);
        }

        let Encoded { topic, timestamp, key, value, headers, .. } =
            passed(self.of_source.encode(self.run, row).await?)?;
        let headers = headers.into_iter().map(|(name, value)| Header { key: name.into(), value }).collect();
        let timestamp = Wall(timestamp.unwrap_or_else(now_ms));

        let received = Received {
            origin: place(topic, key.as_ref()),
            record: klamm_records::Record { offset: Offset(-1), timestamp, key, value, headers },
        };
        let record = passed(self.of_sink.decode(self.run, &received).await?)?;

        // The stream would stop at such a value, so no repair may write it.
        match self.of_sink.find_changes(&record.record, true) {
            [_, Some(fault)] => passed(Outcome::Bad(fault)),
            _ => Ok(record),
        }
    }

    /// An SMT knows a column by its name, so a repair would copy all values of one that has been renamed.
    fn check_hidden(&self) -> Result<()> {
        let board = notes::read(&self.run.worker);
        let noted = board.renames.get(&self.copy.in_sink("")).into_iter().flatten();
        let first_names = self.stamp.renames().map(|(name, first)| (first, name));
        let renames = Vec::from_iter(noted.map(|(from, to)| (from.as_str(), to.as_str())).chain(first_names));
        let is_hidden = |name: &str| self.hidden.iter().any(|fields| fields.has(name));

        // Each has a hidden name, and a later name of that column.
        let mut heirs = Vec::from_iter(renames.iter().copied().filter(|(from, _)| is_hidden(from)));
        let mut at = 0;
        while let Some(&(hidden, name)) = heirs.get(at) {
            if !is_hidden(name) && self.stamp.has_altered(name) {
                return Err(Error::Fatal(format!(
                    "an SMT hides the column {hidden}, which was renamed to {name}. Add {name} to that SMT, or remove \
                     {hidden} from it"
                )));
            }

            let later = renames.iter().filter(|(from, to)| *from == name && !heirs.contains(&(hidden, to)));
            heirs.extend(Vec::from_iter(later.map(|(_, to)| (hidden, *to))));
            at += 1;
        }
        Ok(())
    }

    fn pace(&mut self, began: Instant, rows: u64, rate: Option<u32>) {
        self.reading += began.elapsed();
        self.read_at = began + rate.map_or(Duration::ZERO, |rate| Duration::from_secs(rows) / rate.max(1));
    }
}

#[async_trait]
impl SourceRows for TableRows<'_> {
    async fn read_range(&mut self, after: Option<&str>, most: usize) -> Result<Page<SinkRecord>> {
        sleep_until(self.read_at).await;
        let began = Instant::now();
        let page = patiently!(OUTAGE_MAX, self.reader.read(&self.table.name, after, most).await)
            .map_err(of_source)?;
        self.pace(began, page.rows.len() as u64, self.rate.or(Some(DEFAULT_RATE)));

        if let Some(first) = page.rows.first().filter(|_| !self.is_exact) {
            self.stamp =
                header_text(&first.headers, COLUMNS_HEADER).and_then(Stamp::parse).unwrap_or_default();
            self.check_hidden()?;
        }
        let mut rows = Vec::with_capacity(page.rows.len());
        for row in page.rows {
            rows.push(self.convey(row).await?);
        }
        Ok(Page { rows, next: page.next })
    }

    async fn hash(&mut self, after: Option<&str>, most: usize) -> Result<Option<RangeHash>> {
        if !self.may_hash {
            return Ok(None);
        }

        sleep_until(self.read_at).await;
        let began = Instant::now();
        let hash = patiently!(OUTAGE_MAX, self.reader.hash(&self.table.name, after, most).await)
            .map_err(of_source)?;
        self.pace(began, hash.as_ref().map_or(0, |hash| hash.rows), self.rate);
        Ok(hash)
    }

    async fn is_published(&mut self) -> Result<bool> {
        patiently!(OUTAGE_MAX, self.reader.is_published(&self.table.name).await).map_err(of_source)
    }

    /// Only the source's task can tell that this is still its database, and PostgreSQL's log has no DDL.
    async fn review(&mut self) -> Result<Standing> {
        let worker = &self.run.worker;
        let id = notes::new_id(worker);
        notes::write(worker, &[(self.copy.clone(), Note::Question(id.clone()))]).await?;

        let began = Instant::now();
        while notes::read(worker).answers.get(self.copy) != Some(&id) {
            if began.elapsed() >= PATIENCE {
                return Err(Error::Retriable("the source's task has not confirmed its table".to_owned()));
            }
            sleep(ANSWER_POLL).await;
        }

        // Other tasks of the sink store their drifts too.
        notes::catch_up(worker).await?;
        self.check_hidden()?;
        Ok(Standing::of(notes::read(worker).open_causes(self.copy, &self.topic), self.is_archive))
    }
}
