//! Reads tables for verify, as the records that a snapshot would send.

use crate::{
    Config, Database, Limits, Resume, RowReader, TableName, checkpoint::Checkpoints, records::RecordWriter,
    resync::source_table, snapshot::SnapshotRows,
};
use klamm_connect_api::{
    Context, Error, Page, Position, Result, SourceOffsets, SourceTable, TableReader, async_trait,
    ranges::RangeHash,
};
use klamm_connect_core::Record;
use std::sync::Arc;

const PAGE: Limits = Limits { rows: 4096, bytes: 2 << 20 };

pub struct CaptureReader {
    database: Arc<dyn Database>,
    config: Arc<Config>,
    offsets: Arc<dyn SourceOffsets>,
    partition: Arc<Position>,
    checkpoints: Checkpoints,
    writer: RecordWriter,
    /// A failed call drops it.
    rows: Option<Box<dyn RowReader>>,
    tables: Vec<(TableName, SourceTable)>,
}

impl CaptureReader {
    pub async fn open(database: Arc<dyn Database>, config: Arc<Config>, context: &Context) -> Result<Self> {
        let partition = config.partition();
        let checkpoints = Checkpoints::new(context.notes.clone(), &context.connector, &partition);

        Ok(Self {
            writer: RecordWriter::new(&config, partition.clone(), String::new()),
            offsets: context.offsets.clone(),
            database,
            config,
            partition,
            checkpoints,
            rows: None,
            tables: Vec::new(),
        })
    }

    /// The stored state gives the columns the ids that the task gives them.
    async fn connect(&mut self) -> Result<Box<dyn RowReader>> {
        let offset = self.offsets.get(&self.partition).await?.unwrap_or_default();
        let restored = self.checkpoints.restore(&offset).await?;
        let resume = Resume { offset: &offset, state: restored.database.as_deref(), floor: None };
        let mut rows = self.database.open_reader(&self.config, resume).await?;

        let mut listed = rows.tables().await?;
        restored.held_tables(&self.config)?.review(&mut listed)?;
        self.tables.clear();
        for table in listed {
            let mut described = source_table(&self.config, &table);
            for column in table.columns {
                if !self.config.needs_column(&table.name, &column)? {
                    described.excluded.push(column);
                }
            }
            let unknown = self.config.settings.0.get("include.unknown.datatypes");
            if unknown.is_some_and(|flag| flag.trim().eq_ignore_ascii_case("false")) {
                described.excluded.push("any of an unknown type".to_owned());
            }
            self.tables.push((table.name, described));
        }
        Ok(rows)
    }

    async fn take_rows(&mut self, table: &str) -> Result<(Box<dyn RowReader>, TableName)> {
        let rows = match self.rows.take() {
            Some(rows) => rows,
            None => self.connect().await?,
        };

        match self.tables.iter().find(|(_, known)| known.name == table) {
            Some((name, _)) => Ok((rows, name.clone())),
            None => Err(Error::Fatal(format!("the table {table} is not captured"))),
        }
    }
}

#[async_trait]
impl TableReader for CaptureReader {
    async fn list(&mut self) -> Result<Vec<SourceTable>> {
        self.rows = Some(self.connect().await?);
        Ok(self.tables.iter().map(|(_, table)| table.clone()).collect())
    }

    async fn read(&mut self, table: &str, after: Option<&str>, most: usize) -> Result<Page<Record>> {
        let (mut rows, name) = self.take_rows(table).await?;
        let (mut chunk, source) =
            rows.read(&name, after, Limits { rows: most.clamp(1, PAGE.rows), ..PAGE }).await?;
        self.rows = Some(rows);

        let next = chunk.cursor.take().filter(|_| !chunk.is_last);
        self.writer.now_ns = chunk.time_us.saturating_mul(1000);
        self.writer.write_snapshot(SnapshotRows::of(chunk), &source)?;
        Ok(Page { rows: self.writer.take().into_iter().map(|one| one.record).collect(), next })
    }

    async fn hash(&mut self, table: &str, after: Option<&str>, most: usize) -> Result<Option<RangeHash>> {
        let (mut rows, name) = self.take_rows(table).await?;
        let hash = rows.hash(&name, after, most).await?;

        self.rows = Some(rows);
        Ok(hash)
    }

    async fn is_published(&mut self, _: &str) -> Result<bool> {
        let stored = self.offsets.get(&self.partition).await?;
        self.rows.as_ref().zip(stored).map_or(Ok(false), |(rows, stored)| rows.is_before(&stored))
    }
}
