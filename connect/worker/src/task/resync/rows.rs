//! Reads a source's table for verify, and takes each row through the SMTs and converters of both connectors.

use super::{
    engine::SourceRows,
    notes::Request,
    site::{patiently, pipeline_of},
};
use crate::{
    job::Run,
    task::{
        consumer::Received,
        pipeline::{Encoded, Outcome, Pipeline},
    },
    worker::{Resolved, now_ms},
};
use klamm_connect_api::{Error, Origin, Page, Result, SinkRecord, TableReader, async_trait};
use klamm_connect_core::Record;
use klamm_records::Header;
use klamm_types::{Offset, Wall};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const DEFAULT_RATE: u32 = 10_000;
const OUTAGE_MAX: Duration = Duration::from_secs(60);

pub struct TableRows<'a> {
    run: &'a Run,
    request: &'a Request,
    reader: Box<dyn TableReader>,
    of_source: Pipeline,
    of_sink: Pipeline,
    read_at: Instant,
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
        source: &Resolved,
        sink: &Resolved,
        request: &'a Request,
    ) -> Result<Self> {
        let reader =
            patiently!(OUTAGE_MAX, source.plugin.table_reader(&source.settings, &source.context).await);
        let reader =
            reader.map_err(of_source)?.ok_or_else(|| Error::Fatal("the source has no tables".to_owned()))?;

        Ok(Self {
            run,
            request,
            reader,
            of_source: pipeline_of(run, source)?,
            of_sink: pipeline_of(run, sink)?,
            read_at: Instant::now(),
        })
    }

    async fn convey(&mut self, row: Record) -> Result<SinkRecord> {
        let Encoded { topic, timestamp, key, value, headers, .. } =
            passed(self.of_source.encode(self.run, row).await?)?;
        let headers = headers.into_iter().map(|(name, value)| Header { key: name.into(), value }).collect();
        let timestamp = Wall(timestamp.unwrap_or_else(now_ms));

        let received = Received {
            origin: Origin { partition: (topic, 0), ..Origin::default() },
            record: klamm_records::Record { offset: Offset(0), timestamp, key, value, headers },
        };
        passed(self.of_sink.decode(self.run, &received).await?)
    }
}

#[async_trait]
impl SourceRows for TableRows<'_> {
    async fn read_range(&mut self, after: Option<&str>) -> Result<Page<SinkRecord>> {
        sleep_until(self.read_at).await;
        let page = patiently!(OUTAGE_MAX, self.reader.read(&self.request.table.name, after).await)
            .map_err(of_source)?;

        let rate = self.request.rate.unwrap_or(DEFAULT_RATE).max(1);
        self.read_at = Instant::now() + Duration::from_secs(page.rows.len() as u64) / rate;

        let mut rows = Vec::with_capacity(page.rows.len());
        for row in page.rows {
            rows.push(self.convey(row).await?);
        }
        Ok(Page { rows, next: page.next })
    }

    async fn is_published(&mut self) -> Result<bool> {
        patiently!(OUTAGE_MAX, self.reader.is_published(&self.request.table.name).await).map_err(of_source)
    }
}
