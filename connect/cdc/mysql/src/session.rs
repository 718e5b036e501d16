//! The stream and the snapshots behind the interface of the CDC task.

use crate::{
    check,
    failure::{Failure, Result},
    server::Server,
    snapshot::Snapshots,
    source::Provenance,
    stream::Stream,
};
use klamm_cdc::{
    Chunk, ChunkRange, ChunkRead, Config, Event, Limits, ListedTable, Resume, Session, TableName,
};
use klamm_cdc_mysql_schema::{self as schema, Flavor};
use klamm_connect_api::{self as api, Position, Remarks, async_trait};
use klamm_connect_core::Struct;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// Each DDL statement causes a listing, which need not ask the server every time.
const REVIEW_INTERVAL: Duration = Duration::from_secs(5);

pub struct BinlogSession {
    stream: Stream,
    snapshots: Snapshots,
    /// It is reported after the events that came before it.
    failure: Option<Failure>,
    review_at: Instant,
}

impl BinlogSession {
    pub async fn open(
        config: &Arc<Config>,
        class: Flavor,
        resume: Option<Resume<'_>>,
        remarks: &Remarks,
    ) -> Result<Self> {
        let (server, mut connection) = Server::discover(config).await?;
        if let Some(problem) = check::check_binlog(&server, &mut connection).await?.pop() {
            return Err(Failure::Refused(problem.message));
        }

        let stream = Stream::open(server.into(), connection, class, resume, remarks).await?;
        Ok(Self {
            stream,
            snapshots: Snapshots::new(config, remarks),
            failure: None,
            review_at: Instant::now(),
        })
    }
}

#[async_trait]
impl Session for BinlogSession {
    async fn read(&mut self, limits: Limits, wait: Duration) -> api::Result<Vec<Event>> {
        if let Some(failure) = self.failure.take() {
            return Err(failure.into());
        }

        self.failure = self.stream.fill(limits, wait).await.err();
        Ok(std::mem::take(&mut self.stream.events))
    }

    fn offset(&self) -> Position {
        self.stream.position.offset.fields()
    }

    fn state(&mut self) -> Option<Arc<str>> {
        Some(self.stream.definitions.encode())
    }

    fn take_floor(&mut self) -> Option<Position> {
        self.stream.floor.take()
    }

    async fn tables(&mut self) -> api::Result<Vec<ListedTable>> {
        let Stream { definitions, connection, position, .. } = &mut self.stream;

        if self.failure.is_none() && Instant::now() >= self.review_at {
            definitions.discover(connection, position).await?;
            definitions.review_cascades(connection).await?;
            self.review_at = Instant::now() + REVIEW_INTERVAL;
        }
        self.snapshots.threads.review();
        definitions.report_coverage()?;
        Ok(definitions.list())
    }

    async fn read_chunk(
        &mut self,
        table: &TableName,
        range: &ChunkRange,
        limits: Limits,
    ) -> api::Result<ChunkRead> {
        if let Some(failure) = self.failure.take() {
            return Err(failure.into());
        }

        let name = schema::TableName::new(&table.namespace, &table.table);
        Ok(self.snapshots.read_chunk(&mut self.stream, &name, range, limits).await?)
    }

    async fn read_small_tables(&mut self, tables: &[TableName], limits: Limits) -> api::Result<Vec<Chunk>> {
        let names =
            Vec::from_iter(tables.iter().map(|name| schema::TableName::new(&name.namespace, &name.table)));
        Ok(self.snapshots.read_small(&mut self.stream, names, limits).await?)
    }

    fn has_passed_chunk(&self) -> bool {
        self.stream.position.passed >= self.snapshots.high_mark
    }

    fn snapshot_source(&self, table: &TableName, time_us: i64) -> Struct {
        let at = self.stream.position.offset.at.clone();
        let provenance = Provenance { at, micros: time_us, ..Provenance::default() };

        self.stream.source.value(&table.namespace, &table.table, &provenance)
    }
}
